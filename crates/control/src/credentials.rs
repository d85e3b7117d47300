//! Tokens, sessions, sign-in links and groups as the control group stores them: a state machine without I/O.
//!
//! - `secret` creates the texts that clients present, and their hashes. Only hashes are stored.
//! - `record` has what is stored, `scope` the rights of a token or group, and `creator` where they came from.
//! - `state` applies commands.

mod creator;
mod record;
mod scope;
mod secret;
mod state;

pub use creator::{CreatorChain, CreatorId};
pub use record::{CredentialKind, CredentialRecord, FirstKey, GroupMapping};
pub use scope::{AccessScope, ScopeError, check_name};
pub use secret::{SecretHash, SecretToken};
pub use state::{CredentialCommand, CredentialError, CredentialReply, CredentialState, SingleUseProof};
