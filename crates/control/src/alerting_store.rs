//! The rule groups, notification configurations and silences that tenants save through the API. A pure state machine
//! that the control group replicates.
//!
//! Documents are texts that rulers have validated. A change names the version on which it was planned, so rulers can
//! check limits without a lock, and it applies whole or not at all. Rulers may encrypt a notification configuration,
//! whose text is then an `envelope`.

mod documents;
mod envelope;
mod state;

pub use documents::{DocumentChange, DocumentKey, TenantDocuments};
pub use envelope::DocumentEnvelope;
pub use state::{AlertingChange, AlertingCommand, AlertingStore, AlertingUpdate};
