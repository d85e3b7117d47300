//! The errors of reading and checking objects.

use model::TenantId;

#[derive(Debug, thiserror::Error)]
pub enum AuditError {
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
    #[error("the backup has an unknown format")]
    BackupFormat(#[from] serde_json::Error),
    #[error("{name} in the repository is damaged or missing")]
    DamagedBackup { name: String },
    #[error("{store} is not empty, it has {name}; restore to a new bucket, prefix or folder")]
    NotEmpty { store: String, name: String },
    #[error("the restore of backup {id} is unfinished; continue it with `ouro restore --id {id}`")]
    UnfinishedRestore { id: String },
}
