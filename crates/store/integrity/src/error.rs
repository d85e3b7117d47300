//! The errors of reading and checking objects.

use model::TenantId;

#[derive(Debug, thiserror::Error)]
pub enum IntegrityError {
    #[error(transparent)]
    Store(#[from] objects::ObjectStorageError),
    #[error(transparent)]
    Block(#[from] block::BlockError),
    #[error("cannot compress a copy of the catalog: {0}")]
    Pack(#[from] std::io::Error),
    #[error("reading an object failed: {why}")]
    Ended { why: String },
    #[error("logs of tenant {tenant}: {source}")]
    Logs { tenant: TenantId, source: logs::LogStoreError },
    #[error("metrics of tenant {tenant}: {source}")]
    Metrics { tenant: TenantId, source: metrics::MetricStoreError },
    #[error("tenant {tenant} has {found} rows, its directory says {rows}")]
    Rows { tenant: TenantId, rows: u64, found: u64 },
    #[error("the object is named {name}, but contains {is}")]
    Name { name: String, is: String },
    #[error(transparent)]
    Catalog(#[from] catalog::CatalogError),
}
