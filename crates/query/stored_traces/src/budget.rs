//! Bounds the memory and the time of a query.

use eval::source::SourceError;
use model::QueryMemory;
use std::sync::Arc;

/// The limits of one query.
pub trait TraceBudget: Send + Sync {
    /// Fails if the query was cancelled or has read too much.
    fn check(&self) -> Result<(), SourceError>;

    /// Returns the account of the request.
    fn account(&self) -> &Arc<QueryMemory>;
}
