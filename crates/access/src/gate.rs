//! Authenticates every request on the HTTP port, refuses those that their route does not allow, and bounds what the
//! others cost.
//!
//! [`AccessGate`] wraps the routes of a process, and gives handlers a `tenancy::RequestCaller`. In the order of a
//! request:
//!
//! - `route_policy` says who may call the route, and what a call may cost.
//! - `presented` finds the credential in the headers. `sentry_key` does that for the routes of Sentry's SDKs.
//! - `credential_table` looks up tokens and sessions in memory; `providers` verifies signed tokens.
//! - `failures` counts, logs and limits wrong credentials by address.
//! - `cost` applies the limits on body, concurrency, time and memory.
//!
//! `credential_store` keeps the table current. It follows the control group through `credential_client`, and
//! `file_watcher` brings it the `configured` tokens and groups. `credential_names` describes and hashes
//! credentials by their purpose, and `group_name` says which names mean the same group.

mod configured;
mod cost;
mod credential_client;
mod credential_names;
mod credential_store;
mod credential_table;
mod error;
mod failures;
mod file_check;
mod file_watcher;
mod group_name;
mod middleware;
pub mod presented;
mod providers;
mod request_origin;
mod route_policy;
mod sentry_key;
mod settings;

pub(crate) use configured::{CONFIGURED_SOURCE, configured_token_id};
pub use credential_names::{credential_name, credential_noun, invitation_hash, sentry_key_hash};
pub use credential_store::CredentialStore;
#[cfg(test)]
pub(crate) use credential_table::SessionTimeouts;
pub use credential_table::{CredentialTable, KnownCredential};
pub use error::AccessError;
pub(crate) use error::expects_page;
pub use file_check::check_access_files;
pub use group_name::group_key;
pub(crate) use group_name::{GITHUB_PREFIX, OIDC_PREFIX, PLATFORM_PREFIX};
pub use middleware::{AccessGate, trust_callers};
pub use providers::{IdentityProviders, SignedIdentity};
pub use route_policy::{AccessPolicy, CostPolicy, RoutePolicy, RouteWork};
pub use settings::{AccessMode, AccessSettings, ConfiguredToken, GithubSettings, OidcSettings, PlatformSettings};
