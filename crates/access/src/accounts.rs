//! The routes by which people sign in and look after their tenants. `gate` decides who may call them.
//!
//! - `issuing` creates and revokes credentials, each time with an audit line.
//! - `delegation` bounds how long they last.
//! - `creator` records who created them, `creator_text` describes that, and `departure` finds them by it.
//! - `key_replacement` keeps a person the same when they get a new link.
//! - `ownership` says whom a link or a page belongs to, and when it ends.
//! - `lasting_access` tells whether the owner of a subscription still has access.
//! - `token_api`, `people_api` and `group_api` manage tokens, sessions, invited people and groups.
//! - `declared` changes the people, groups and limits that project files declare.
//! - `sentry_key_api` gives out the keys of DSNs, also on an open server.
//! - `sign_in` starts and ends sessions; `page` is what a browser shows.
//! - `login_socket` lets the owner of the data folder in as the administrator.
//! - `refusal_api` tells tenants why their rows were not stored.

mod creator;
mod creator_text;
pub mod declared;
mod delegation;
mod departure;
mod group_api;
mod issuing;
mod key_replacement;
mod lasting_access;
pub mod login_socket;
mod ownership;
mod page;
mod people_api;
mod refusal_api;
mod sentry_key_api;
mod sign_in;
mod token_api;

pub use creator::new_creator_chain;
pub use creator_text::describe_creator;
pub use delegation::{latest_expiry, watch_invitations};
pub use departure::{
    CreationSummary, DEPARTURE_WARNING_HEADER, DepartureSearch, FoundCreations, ManagedLink, PublicDocument,
};
pub use group_api::GroupSummary;
pub use issuing::{check_revocable, issue_link, revoke_credential};
pub use lasting_access::{AccessHolder, NewestSessions};
pub use ownership::{LastingOwner, confirm_manager};
pub use people_api::{IssuedInvitation, PersonSummary};
pub use refusal_api::{RefusalReport, list_refused_tenants, refusal_router, refused_tenants_router};
pub use sentry_key_api::{IssuedSentryKey, SentryKeyRequest};
pub use token_api::{CredentialSummary, TokenRequest};

use crate::gate::{AccessError, AccessGate};
use axum::Router;
use axum::extract::{DefaultBodyLimit, Request};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http_server::{limit_bodies, wrap_routes};
use std::sync::Arc;

const MAX_BODY_BYTES: usize = 256 << 10;

/// The routes under `/auth`, and those for tokens, sessions, people and groups.
pub fn router(gate: Arc<AccessGate>) -> Router {
    let mut api = token_api::routes(gate.clone())
        .merge(people_api::routes(gate.clone()))
        .merge(group_api::routes(gate.clone()))
        .merge(sign_in::routes(gate.clone()));
    if gate.is_open() {
        api = wrap_routes(api, refuse_in_open_mode);
    }

    let routes = api.merge(sentry_key_api::routes(gate.clone())).merge(page::routes(gate));
    let routes = limit_bodies(routes, DefaultBodyLimit::max(MAX_BODY_BYTES));
    wrap_routes(routes, page::add_browser_restrictions)
}

/// Otherwise anyone could create a token now that stays valid once the mode is `tokens`.
async fn refuse_in_open_mode(_: Request, _: Next) -> Response {
    let why = "access.mode is open, so there are no tokens or sessions; set it to tokens";
    AccessError::Forbidden(why.into()).into_response()
}
