//! The errors of reading and checking objects.

use model::{Reason, Signal, TenantId};
use signals::SignalError;

pub(crate) const UNDECODABLE_ADVICE: &str =
    "the stored bytes are intact and stay; please report this bug, and upgrade to a release that mends it";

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
    /// The signal is not implemented, so nothing is known about the rows.
    #[error(transparent)]
    UnknownSignal(SignalError),
    #[error("{signal} of tenant {tenant}: {source}")]
    Part { signal: Signal, tenant: TenantId, source: SignalError },
    /// The only fault of the object: this program refuses bytes whose checksums are right.
    #[error("this release cannot decode {signal} of tenant {tenant} ({source}); {UNDECODABLE_ADVICE}")]
    Undecodable { signal: Signal, tenant: TenantId, source: SignalError },
    #[error("tenant {tenant} has {found} rows, its directory says {rows}")]
    Rows { tenant: TenantId, rows: u64, found: u64 },
    #[error("it marks {rows} rows of {object} as lost")]
    LossMarker { object: String, rows: u64 },
    #[error("the object is named {name}, but contains {is}")]
    Name { name: String, is: String },
    #[error("cannot read {name}, which a newer release may have written: {why}")]
    UnreadableCopy { name: String, why: String },
    #[error("{name} is damaged or missing. Put it back, or delete {folder}/ to continue without what it has")]
    DamagedPartCopy { name: String, folder: String },
    #[error("the rebuilt catalog has refused a change: {0:?}")]
    RebuildRefused(Box<control::catalog::CatalogReply>),
    #[error(transparent)]
    ControlState(#[from] control::state::ControlStateError),
    #[error(transparent)]
    Catalog(#[from] control::catalog::CatalogError),
}

impl IntegrityError {
    pub fn reason(&self) -> Reason {
        match self {
            IntegrityError::Store(error) => error.reason(),
            IntegrityError::Block(error) => error.reason(),
            IntegrityError::UnknownSignal(source) | IntegrityError::Part { source, .. } => source.reason(),
            _ => Reason::Internal,
        }
    }
}
