//! A tenant's dashboards, in Grafana's JSON, and its saved searches. They are stored as they were sent, and only a few
//! keys are read. The caller checks the rights for the tenant.
//!
//! - `body` reads what a client sends: a dashboard, or Grafana's wrapper around one.
//! - `history` saves a dashboard if nobody else has changed it, and keeps its `versions`.
//! - `shared_links` finds the public links that are deleted with a dashboard.
//! - `grafana` has the calls of provisioning scripts.
//! - `v2` converts Grafana's V2 format to the classic one.
//! - `searches` keeps queries of the Logs page.
//! - `listing` describes dashboards or searches in the order of their titles.

mod body;
mod error;
mod grafana;
mod history;
mod listing;
mod queries;
mod searches;
mod shared_links;
#[cfg(test)]
mod tests;
mod v2;
mod versions;

pub use body::{DashboardBody, SaveCondition, check_title};
pub use error::DashboardError;
pub use grafana::{DashboardSearch, GrafanaDashboard};
pub use history::{DashboardSave, TenantDashboards, VersionSummary};
pub use listing::DocumentDescriptions;
pub use queries::disambiguate_queries;
pub use searches::{check_search, delete_search, list_searches, save_search};
pub use shared_links::LinkSource;
pub use v2::to_classic_dashboard;
pub use versions::content_hash;
