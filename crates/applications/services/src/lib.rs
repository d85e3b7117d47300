//! A service has a name, one source of requests, and optionally a probe. Pages, objectives and reports show services.
//!
//! All sources are measured all the time (`counts::figures`). A service only chooses among them when it is read, so it has
//! its history as soon as it is declared. An application without a declaration is a service with a default choice.
//!
//! A module uses only those listed below it.
//!
//! - `listing` shows the declared services. `candidates` lists the sources of a tenant, and proposes services.
//! - `objectives` judges the error budgets, and `states` reads the latest minutes.
//! - `resources` reads the core hours and memory hours of the namespaces or hosts that services name.
//! - `double_counts` finds the requests that were recorded twice, for reports and status pages.
//! - `projects` reads figures so that they can be added up, and `claims` gives each stored count to one service.
//! - `figures` reads the figures of services, with those of an exact rule from `rule_source`.
//! - `unknown_names` points out what a declaration has misspelt.
//! - `storage` keeps each service as a document of its tenant, with the names from before `renames`.
//! - `changes` are what a person sends, and a `declaration` is what is saved.
//! - `directory`, `recent_days`, `request_amounts` and `error` have the shared types.

mod candidates;
mod changes;
mod claims;
mod declaration;
mod directory;
mod double_counts;
mod error;
mod figures;
mod listing;
pub mod objectives;
mod projects;
mod recent_days;
mod renames;
mod request_amounts;
mod resources;
mod rule_source;
mod states;
mod storage;
mod unknown_names;

pub use candidates::TenantCandidates;
pub use changes::ServiceChanges;
pub use declaration::{ProbeChoice, RequestChoice, ResourceChoice, ServiceDeclaration, ServiceDeclarations};
pub use directory::ServiceDirectory;
pub use double_counts::{CountedEntry, CountedSide, DoubleCounts, EntryName, LeftOutRequests};
pub use double_counts::{OverlapEvidence, PairChoice, SuspectedPair, describe_entries};
pub use error::ServiceError;
pub use listing::ListedService;
pub use projects::ProjectFigures;
pub use renames::FormerNames;
pub use request_amounts::RequestAmounts;
pub use requests::{MinuteOutcomes, RecentMinutes, STATE_MINUTES, ServiceState};
pub use resources::periods::ServiceResources;
pub use resources::{DividedResources, ProjectResources, ResourceFigures};
pub use states::{MinuteRows, ServiceMinutes};
