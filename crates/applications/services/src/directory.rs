//! What services are read from.

use crate::error::ServiceError;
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
    pub(crate) fn admit(&self, tenant: &TenantId) -> Result<TenantAccess<ReadAccess>, ServiceError> {
        Ok(counts::admit_trusted_read(&self.counts.limits, tenant)?)
    }
}
