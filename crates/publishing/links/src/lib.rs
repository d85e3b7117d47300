//! Public links. A link is a copy of a dashboard with the only queries that it may run.
//!
//! A module uses only those listed below it.
//!
//! - `installations` visits what other installations have published, for pages and reports.
//! - `managing` creates, lists and revokes links. `origins` lists who made them, for an offboarding.
//! - `results` evaluates what visitors see.
//! - `visits` finds the document behind a secret, also for the links of reports.
//! - `stored_link` is that document. A `usage_link` shows use and cost instead of a `public_dashboard`.
//! - `error` says why a link cannot be made or opened.

mod error;
mod installations;
mod managing;
mod origins;
mod public_dashboard;
mod results;
mod stored_link;
#[cfg(test)]
mod tests;
mod usage_link;
mod visits;

pub use error::PublicLinkError;
pub use installations::{InstallationError, OtherInstallations};
pub use managing::{CreatedLink, TenantLinks, revoke_link};
pub use origins::{LinkOrigin, list_link_origins};
pub use public_dashboard::PublicDashboard;
pub use results::LinkResults;
pub use stored_link::{LinkSummary, StoredLink, link_id};
pub use usage_link::{PublicUsage, UsageLinkRequest};
pub use visits::{OpenedLink, VisitedDocuments, decode_if_intact};
