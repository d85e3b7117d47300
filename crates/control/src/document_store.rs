//! The state machine for all that people save. It knows nothing of the documents' contents.
//!
//! A change names the version of its owner's documents on which it was planned. Members can therefore check limits
//! without a lock, and the change applies whole or not at all.
//!
//! The store has a part for each [`DocumentFamily`], so that a role gets no copy of the secrets of another.

mod documents;
mod family;
mod state;

pub use documents::OwnedDocuments;
pub use family::DocumentFamily;
pub use state::{DocumentCommand, DocumentStore, DocumentStoreChange};
