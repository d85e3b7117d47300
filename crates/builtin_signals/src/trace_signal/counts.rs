//! Connects the store with the span counts that its parts carry.

use crate::error::BuiltinSignalError;
use bytes::Bytes;
use model::TenantId;
use span_metrics::{SpanCounts, SpanCountsBuilder};
use spans::{ColumnResult, SpanColumnError, SpanTable};
use std::sync::Arc;
use tenancy::LimitTable;
use traces::{SpanCounter, TracePartReader};

/// Counts by the dimensions in each tenant's limits.
pub struct TenantSpanCounter(pub Arc<LimitTable>);

impl SpanCounter for TenantSpanCounter {
    fn count(&self, tenant: &TenantId, table: &dyn SpanTable) -> ColumnResult<Bytes> {
        let mut counts = SpanCountsBuilder::new(&self.0.tenant_limits(tenant).traces.dimensions);
        counts.add_table(table)?;
        Ok(counts.finish().encode().into())
    }

    fn combine(&self, counts: &[Bytes]) -> ColumnResult<Bytes> {
        let mut combined = SpanCountsBuilder::new(&[]);
        for bytes in counts {
            combined.add_counts(&SpanCounts::decode(bytes).map_err(|error| SpanColumnError(error.into()))?);
        }
        Ok(combined.finish().encode().into())
    }
}

pub fn read_counts(reader: &TracePartReader) -> Result<Option<SpanCounts>, BuiltinSignalError> {
    Ok(reader.span_counts_section()?.map(|bytes| SpanCounts::decode(&bytes)).transpose()?)
}
