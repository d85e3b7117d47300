//! A service has a name, one source of requests, and optionally a probe. Pages, objectives and reports show services.
//!
//! All sources are measured all the time (`counts::figures`). A service only chooses among them when it is read, so it has
//! its history as soon as it is declared. An application without a declaration is a service with a default choice.
//!
//! - `declaration` is what a person saves, and `storage` keeps it as a document of the tenant that runs the service.
//!   It also has the names from before `renames`.
//! - `figures` reads the figures of services, with those of an exact rule from `rule_source`. `projects` reads them so
//!   that they can be added up: `claims` gives each stored count to one service, and `double_counts` finds the
//!   requests that were recorded twice. Both move `request_amounts`.
//! - `resources` reads the core hours and memory hours of the namespaces or hosts that they name.
//! - `states` reads the latest minutes, and `objectives` judges the error budgets.
//! - `candidates` lists the sources of a tenant and proposes services, and `listing` shows the declared ones, with
//!   their `unknown_names`.

mod candidates;
mod claims;
mod declaration;
mod double_counts;
mod error;
mod figures;
mod listing;
pub mod objectives;
mod projects;
mod renames;
mod request_amounts;
mod resources;
mod rule_source;
mod states;
mod storage;
mod unknown_names;

pub use candidates::TenantCandidates;
pub use declaration::{ProbeChoice, RequestChoice, ResourceChoice, ServiceDeclaration, ServiceDeclarations};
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
pub use storage::ServiceChanges;

use counts::CountKeeper;
use documents::SavedDocuments;
use model::TenantId;
use tenancy::{ReadAccess, TenantAccess};

/// Cheap to clone. Its callers check the rights for the tenants that they name. The sources of a saved service need no
/// further right, because its author had one.
#[derive(Clone)]
pub struct ServiceDirectory {
    pub documents: SavedDocuments,
    pub counts: CountKeeper,
}

impl ServiceDirectory {
    fn admit(&self, tenant: &TenantId) -> Result<TenantAccess<ReadAccess>, ServiceError> {
        Ok(counts::admit_trusted_read(&self.counts.limits, tenant)?)
    }
}
