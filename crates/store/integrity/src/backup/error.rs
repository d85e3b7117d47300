//! The errors of backups and restores.

#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error(transparent)]
    Store(#[from] objects::ObjectStorageError),
    #[error(transparent)]
    Catalog(#[from] control::catalog::CatalogError),
    #[error(transparent)]
    ControlState(#[from] control::state::ControlStateError),
    #[error(transparent)]
    CatalogCopy(#[from] crate::IntegrityError),
    #[error("cannot compress the manifest: {0}")]
    Compress(#[from] std::io::Error),
    #[error("the backup has an unknown format")]
    BackupFormat(#[from] serde_json::Error),
    #[error("{name} in the repository is damaged or missing")]
    DamagedBackup { name: String },
    #[error(
        "the manifest of backup {id} is damaged, so the copies that it needs are unknown; put it back, or give it up with `ouro restore --delete {id}`"
    )]
    UnknownCopies { id: String },
    #[error("backup {by_id} has the latest id, but {by_catalog} has a later catalog; choose one with --id")]
    UnclearOrder { by_id: String, by_catalog: String },
    #[error("{store} is not empty, it has {name}; restore to a new bucket, prefix or folder")]
    NotEmpty { store: String, name: String },
    #[error("the restore of backup {id} is unfinished; continue it with `ouro restore --id {id}`")]
    UnfinishedRestore { id: String },
}
