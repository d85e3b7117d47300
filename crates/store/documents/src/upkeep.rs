//! The periodic jobs of the store.

use crate::bodies::REPLACED_KIND;
use crate::erasure::{QuoteCheck, find_due_request};
use crate::error::DocumentError;
use crate::migration::are_documents_imported;
use crate::store::SavedDocuments;
use control::document_records::{DocumentOwner, DocumentRecords, RecordKey};
use mesh::Mesh;
use model::TenantId;
use model::clock::unix_millis;
use model::duration::saturating_millis;
use node::ProcessNode;
use scheduler::{JobPolicy, NextTurn, PeriodicJob, start_job};
use std::cmp::Reverse;
use std::time::Duration;

/// The listings of these jobs read only memory.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// For each owner. Beyond these, the oldest replaced bodies get no grace, so that repeated saves cannot fill the bucket.
const MAX_REPLACED_BODIES: usize = 5000;
const MAX_REPLACED_BYTES: u64 = 256 << 20;

pub(crate) struct ReplacedBodyJob {
    pub documents: SavedDocuments,
    pub grace: Duration,
}

struct ErasureJob<C> {
    documents: SavedDocuments,
    check: C,
}

impl SavedDocuments {
    /// Follows the control group, and starts the jobs. `mesh` is `None` in a single process. `grace` is how long a
    /// replaced body stays.
    pub fn start(&self, node: &ProcessNode, mesh: Option<Mesh>, grace: Duration, check: impl QuoteCheck) {
        node.spawn_until_stop("documents", self.clone().follow());

        let policy = JobPolicy::new("replaced_documents", CHECK_INTERVAL);
        start_job(node, mesh.clone(), policy, ReplacedBodyJob { documents: self.clone(), grace });
        let policy = JobPolicy::new("document_erasure", CHECK_INTERVAL);
        start_job(node, mesh, policy, ErasureJob { documents: self.clone(), check });
    }
}

impl ReplacedBodyJob {
    fn list_due(&self, records: &DocumentRecords, owner: &DocumentOwner) -> Vec<RecordKey> {
        let mut replaced = Vec::from_iter(records.records_of_kind(owner, REPLACED_KIND));
        replaced.sort_by_key(|(_, record)| Reverse(record.saved_ms));

        let mut due = Vec::new();
        let mut bytes = 0;
        for (count, (key, record)) in replaced.into_iter().enumerate() {
            bytes += record.body.bytes();
            let is_old = unix_millis() - record.saved_ms >= saturating_millis(self.grace);
            if is_old || count >= MAX_REPLACED_BODIES || bytes > MAX_REPLACED_BYTES {
                due.push(key.clone());
            }
        }
        due
    }
}

impl PeriodicJob for ReplacedBodyJob {
    type Subject = DocumentOwner;
    type State = ();
    type Error = DocumentError;

    fn owner_key(owner: &DocumentOwner) -> Option<&str> {
        Some(owner.folder())
    }

    async fn list_subjects(&self) -> Result<Vec<DocumentOwner>, DocumentError> {
        let records = self.documents.last_records();
        Ok(records.owners().filter(|owner| !self.list_due(&records, owner).is_empty()).cloned().collect())
    }

    async fn run_turn(&self, owner: &DocumentOwner, _: &mut ()) -> Result<NextTurn, DocumentError> {
        let records = self.documents.confirm().await?;
        let mut changes = Vec::new();
        for key in self.list_due(&records, owner) {
            self.documents.bodies.bucket.delete(&key.id).await?;
            changes.push((key, None));
        }
        // These changes hold on any version. If a save comes first all the same, the next turn repeats them.
        self.documents.commit_records(owner, &self.documents.last_records(), changes).await?;
        Ok(NextTurn::AfterListing)
    }
}

impl<C: QuoteCheck> PeriodicJob for ErasureJob<C> {
    type Subject = TenantId;
    type State = ();
    type Error = C::Error;

    fn owner_key(tenant: &TenantId) -> Option<&str> {
        Some(tenant.as_str())
    }

    async fn list_subjects(&self) -> Result<Vec<TenantId>, C::Error> {
        let records = self.documents.last_records();
        if !are_documents_imported(&records) {
            return Ok(Vec::new());
        }
        let catalog = self.check.catalog();
        let due = catalog.deletes().tenants().filter(|tenant| find_due_request(&catalog, &records, tenant).is_some());
        Ok(due.cloned().collect())
    }

    async fn run_turn(&self, tenant: &TenantId, _: &mut ()) -> Result<NextTurn, C::Error> {
        self.documents.erase_quotes(&self.check, tenant).await?;
        Ok(NextTurn::AfterListing)
    }
}
