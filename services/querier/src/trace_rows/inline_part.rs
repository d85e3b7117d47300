//! Opens a part that a leader has sent in its reply, because its pool of head parts was full.

use crate::error::QueryError;
use crate::read_control::read_budget::ReadBudget;
use block::SegmentReader;
use bytes::Bytes;
use integrity::LoadedObject;
use model::{Reason, TenantId};
use std::fmt::Display;
use traces::TracePartReader;

/// `block` is charged until the query ends. Returns `None` if it has no spans of the tenant.
pub fn open_inline_part(
    block: Bytes,
    tenant: &TenantId,
    budget: &ReadBudget,
) -> Result<Option<TracePartReader>, QueryError> {
    budget.hold(block.len())?;
    budget.count_read(block.len() as u64);
    let block = LoadedObject { name: "head reply".into(), data: block };
    let sections = SegmentReader::open(block).map_err(malformed)?.tenant_sections(tenant);
    sections.map(|sections| TracePartReader::open(sections).map_err(malformed)).transpose()
}

/// Names no object, since the query cannot run again without this part.
fn malformed(error: impl Display) -> QueryError {
    QueryError::new(Reason::Internal, format!("a shard's leader sent spans that cannot be read: {error}"))
}
