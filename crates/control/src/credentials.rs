//! Tokens, sessions, sign-in links and groups as the control group stores them: a state machine without I/O.
//!
//! - `secret` creates the texts that clients present, and their hashes. Only hashes are stored.
//! - `record` has what is stored, `scope` the rights of a token or group, and `creator` where they came from.
//! - `purpose` says what a record stands for, and `stored_record` is its JSON.
//! - `state` applies commands.

mod creator;
mod purpose;
mod record;
mod scope;
mod secret;
mod state;
mod stored_record;

pub use creator::{CreatorChain, CreatorId};
pub use purpose::{CredentialKind, CredentialPurpose, InviterProof, LOCAL_OWNER};
pub use record::{CredentialRecord, FirstKey, GroupMapping};
pub use scope::{AccessScope, ScopeError, check_name};
pub use secret::{SecretHash, SecretToken};
pub use state::{CredentialCommand, CredentialError, CredentialReply, CredentialState, SingleUseProof, StoredLimits};
