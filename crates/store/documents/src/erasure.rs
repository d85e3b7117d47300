//! Applies delete requests to the documents that quote rows, once the requests have begun to destroy rows.

use crate::document::DocumentsById;
use crate::edit::DocumentEdit;
use crate::error::DocumentError;
use crate::kind::DocumentKind;
use crate::store::SavedDocuments;
use control::catalog::Catalog;
use control::deletes::{DeleteProgress, DeleteRequest};
use control::document_records::{DocumentOwner, DocumentRecord, DocumentRecords, ERASURE_KIND, RecordBody, RecordKey};
use model::TenantId;
use model::clock::unix_millis;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;

/// Looks at a tenant's rows for the store. A request deletes all documents that quote rows, except those that this spares.
pub trait QuoteCheck: Send + Sync + 'static {
    type Error: From<DocumentError> + Display + Send + Sync + 'static;

    /// The kind of which it can spare documents.
    const KIND: DocumentKind;

    /// Returns a catalog that is at most a few seconds old.
    fn catalog(&self) -> Arc<Catalog>;

    /// Returns the ids of the documents that have no text which only the request's rows had. Queries hide these rows
    /// already. The request may be of any signal, and much older than a document. After an error, it is called again.
    fn find_unaffected(
        &self,
        tenant: &TenantId,
        request: &DeleteRequest,
        documents: &DocumentsById,
    ) -> impl Future<Output = Result<BTreeSet<String>, Self::Error>> + Send;
}

/// Returns the first request that is still to be applied. The removal of a whole tenant takes all its documents anyway.
pub fn find_due_request(catalog: &Catalog, records: &DocumentRecords, tenant: &TenantId) -> Option<Arc<DeleteRequest>> {
    let owner = DocumentOwner::tenant(tenant);
    for request in catalog.deletes().tenant_requests(tenant) {
        let is_applied = records.find_record(&owner, ERASURE_KIND, &request.id()).is_some();
        if request.progress != DeleteProgress::Received && !request.is_whole_tenant() && !is_applied {
            return Some(request.clone());
        }
    }
    None
}

impl SavedDocuments {
    /// Applies the tenant's first due request, unless one of its documents is saved meanwhile.
    pub(crate) async fn erase_quotes<C: QuoteCheck>(&self, check: &C, tenant: &TenantId) -> Result<(), C::Error> {
        let owner = DocumentOwner::tenant(tenant);
        let catalog = check.catalog();
        let checked = self.confirm().await?;
        let Some(request) = find_due_request(&catalog, &checked, tenant) else { return Ok(()) };
        let documents = self.view_of(checked.clone()).read_all(&owner, C::KIND).await?;
        let spared = check.find_unaffected(tenant, &request, &documents).await?;

        // The check takes queries, so saves of other kinds must not repeat it.
        let records = self.confirm().await?;
        if records.records_of_kind(&owner, C::KIND.name()) != checked.records_of_kind(&owner, C::KIND.name()) {
            return Ok(());
        }
        let mut edit = DocumentEdit::new(self, &owner, self.view_of(records.clone()));
        for kind in DocumentKind::ALL.into_iter().filter(|kind| kind.rules().quotes_rows) {
            for (key, _) in records.records_of_kind(&owner, kind.name()) {
                if kind != C::KIND || !spared.contains(&*key.id) {
                    edit.delete(kind, &key.id);
                }
            }
        }

        let applied = DocumentRecord::new(unix_millis(), RecordBody::Text(String::new()));
        let mut changes = vec![(RecordKey::new(ERASURE_KIND, &request.id()), Some(Arc::new(applied)))];
        let listed = BTreeSet::from_iter(catalog.deletes().tenant_requests(tenant).iter().map(|request| request.id()));
        for (key, _) in records.records_of_kind(&owner, ERASURE_KIND) {
            if !listed.contains(&*key.id) {
                changes.push((key.clone(), None));
            }
        }
        edit.commit_with(changes).await?;
        Ok(())
    }
}
