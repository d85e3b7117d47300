//! Connects the store with the span counts that its parts carry.

use crate::error::BuiltinSignalError;
use block::{EncodingForm, PartSections};
use bytes::Bytes;
use model::{Signal, TenantId};
use span_metrics::{SpanCounts, SpanCountsBuilder, SpanCountsError};
use spans::{ColumnResult, SpanColumnError, SpanTable};
use std::sync::Arc;
use tenancy::LimitTable;
use traces::{SpanCounter, TracePartReader, TraceStoreError};

/// Counts by the dimensions in each tenant's limits.
pub struct TenantSpanCounter(pub Arc<LimitTable>);

impl SpanCounter for TenantSpanCounter {
    fn count(&self, tenant: &TenantId, table: &dyn SpanTable) -> ColumnResult<Option<Bytes>> {
        let mut counts = SpanCountsBuilder::new(&self.0.tenant_limits(tenant).traces.dimensions);
        counts.add_table(table)?;
        encode_counts(&counts.finish()).map_err(column_error)
    }

    fn combine(&self, counts: &[Bytes]) -> ColumnResult<Option<Bytes>> {
        let mut combined = SpanCountsBuilder::new(&[]);
        for bytes in counts {
            combined.add_counts(&SpanCounts::decode(bytes).map_err(column_error)?);
        }
        encode_counts(&combined.finish()).map_err(column_error)
    }
}

fn column_error(error: SpanCountsError) -> SpanColumnError {
    SpanColumnError(error.into())
}

/// Returns `None` if the counts do not read back. The plain form of a part has none, and queriers count its rows.
///
/// # Errors
/// They do not read back, and are all that would be left of spans that were sampled out.
pub fn encode_counts(counts: &SpanCounts) -> Result<Option<Bytes>, SpanCountsError> {
    block::encode_with_fallback(Signal::Traces, |form| match form {
        EncodingForm::Compact => Ok(Some(counts.encode_and_compare()?.into())),
        EncodingForm::Plain if counts.has_sampled_out() => Err(SpanCountsError::ReadBackDiffers),
        EncodingForm::Plain => Ok(None),
    })
}

pub fn read_counts(reader: &TracePartReader) -> Result<Option<SpanCounts>, BuiltinSignalError> {
    Ok(reader.span_counts_section()?.map(|bytes| SpanCounts::decode(&bytes)).transpose()?)
}

/// Whether the stored counts are refused. `salvaged` must hide counts whose checksum is wrong.
pub fn are_undecodable(salvaged: Arc<dyn PartSections>) -> Result<bool, BuiltinSignalError> {
    match TracePartReader::open(salvaged)?.span_counts_section() {
        Err(TraceStoreError::Corrupt { .. }) => Ok(true),
        stored => Ok(stored?.is_some_and(|bytes| SpanCounts::decode(&bytes).is_err())),
    }
}
