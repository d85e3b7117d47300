//! Opens a part that a leader has sent in its reply, because its pool of head parts was full.

use crate::error::QueryError;
use crate::read_control::read_budget::ReadBudget;
use block::{ObjectSource, SegmentReader};
use bytes::Bytes;
use model::{Reason, TenantId};
use objects::{ObjectStorageError, ReadCosts};
use std::fmt::Display;
use std::ops::Range;
use std::sync::Arc;
use traces::TracePartReader;

/// `block` is charged until the query ends. Returns `None` if it has no spans of the tenant.
pub fn open_inline_part(
    block: Bytes,
    tenant: &TenantId,
    budget: &ReadBudget,
) -> Result<Option<TracePartReader>, QueryError> {
    budget.hold(block.len())?;
    budget.count_read(block.len() as u64);
    let sections = SegmentReader::open(InlineBlock(block)).map_err(malformed)?.tenant_sections(tenant);
    sections.map(|sections| TracePartReader::open(sections).map_err(malformed)).transpose()
}

/// Names no object, since the query cannot run again without this part.
fn malformed(error: impl Display) -> QueryError {
    QueryError::new(Reason::Internal, format!("a shard's leader sent spans that cannot be read: {error}"))
}

struct InlineBlock(Bytes);

impl ObjectSource for InlineBlock {
    fn name(&self) -> &str {
        "head reply"
    }

    fn size(&self) -> Result<u64, ObjectStorageError> {
        Ok(self.0.len() as u64)
    }

    fn read(&self, range: Range<u64>) -> Result<Bytes, ObjectStorageError> {
        let bytes = self.0.get(range.start as usize..range.end as usize);
        bytes
            .map(|bytes| self.0.slice_ref(bytes))
            .ok_or_else(|| ObjectStorageError::NotFound { name: self.name().into() })
    }

    fn has_cheap_reads(&self) -> bool {
        true
    }

    fn with_costs(self: Arc<Self>, _: &Arc<ReadCosts>) -> Arc<dyn ObjectSource> {
        self
    }
}
