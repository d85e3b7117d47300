//! Merges a tenant's spans: drops those that are expired, deleted or sampled out, counts them, and checks that none is lost.

use super::counts::{encode_counts, read_counts};
use super::sampling::{MergeSampler, is_weighed};
use crate::error::BuiltinSignalError;
use block::TenantPart;
use delete_filter::HiddenSpans;
use model::{TenantId, TimeRange};
use signals::MergeRequest;
use span_metrics::{SpanCounts, SpanCountsBuilder};
use spans::{RowLevel, SpanColumns, SpanTable};
use traces::{
    EncodedRowGroup, FragmentJoiner, JoinedTraces, RowGroupPacker, StoredSpans, TracePartReader, TracePartWriter,
    TraceStoreSettings, WEIGHED_SECTION, add_span_counts, encode_row_group,
};

pub struct TraceMerge {
    tenant: TenantId,
    dimensions: Vec<String>,
    retained: TimeRange,
    hidden: HiddenSpans,
    joiner: FragmentJoiner,
    sampler: Option<MergeSampler>,
    is_weighed: bool,
    packer: RowGroupPacker,
    /// The counts of the spans that earlier merges have sampled out. The last part gets them.
    earlier_sampled_out: SpanCounts,
    part_bytes: u64,
    expected_rows: Option<u64>,
    /// Spans that were written or sampled out.
    merged_rows: u64,
    is_finished: bool,
}

/// The part that is being written.
struct MergedSpanPart {
    writer: TracePartWriter,
    counts: SpanCountsBuilder,
    raw_bytes: u64,
}

impl MergedSpanPart {
    fn push(&mut self, group: EncodedRowGroup, table: &dyn SpanTable) -> Result<(), BuiltinSignalError> {
        self.counts.add_table(table)?;
        self.raw_bytes += group.meta().raw_bytes;
        self.writer.push(group);
        Ok(())
    }

    fn write_table(&mut self, table: &dyn SpanTable) -> Result<(), BuiltinSignalError> {
        self.push(encode_row_group(table)?, table)
    }

    /// Returns `None` if it has neither spans nor counts.
    fn finish(self, tenant: &TenantId, is_weighed: bool) -> Result<Option<TenantPart>, BuiltinSignalError> {
        let counts = self.counts.finish();
        let mut part = self.writer.finish(tenant.clone())?;
        if counts.has_sampled_out() {
            part.times = part.times.union(counts.sampled_out_starts());
            // Otherwise a sampled block would look small, and merges would hold the counts of too many.
            // Queriers also recognize such a block by it.
            part.raw_bytes += counts.memory_bytes() as u64;
        } else if part.rows == 0 {
            return Ok(None);
        }
        part.sections.extend(is_weighed.then(|| (WEIGHED_SECTION, vec![0].into())));
        if let Some(encoded) = encode_counts(&counts)? {
            add_span_counts(&mut part, &encoded)?;
        }
        Ok(Some(part))
    }
}

impl TraceMerge {
    pub fn new(
        inputs: &[TracePartReader],
        request: &MergeRequest<'_>,
        settings: &TraceStoreSettings,
    ) -> Result<TraceMerge, BuiltinSignalError> {
        let hidden = HiddenSpans::from_requests(request.deletes.iter().map(|request| &**request))?;
        let dimensions = request.limits.traces.dimensions.clone();
        let sampler = MergeSampler::for_merge(inputs, request)?;
        Ok(TraceMerge {
            tenant: request.tenant.clone(),
            retained: request.range,
            joiner: FragmentJoiner::new(inputs, settings)?,
            is_weighed: is_weighed(inputs, sampler.as_ref())?,
            sampler,
            packer: RowGroupPacker::new(settings),
            earlier_sampled_out: read_sampled_out(inputs, &hidden, request.range)?,
            part_bytes: request.part_bytes,
            expected_rows: request.expected_rows,
            merged_rows: 0,
            is_finished: false,
            dimensions,
            hidden,
        })
    }

    fn merge_part(&mut self) -> Result<Option<TenantPart>, BuiltinSignalError> {
        let counts = SpanCountsBuilder::new(&self.dimensions);
        let mut part = MergedSpanPart { writer: TracePartWriter::new(), counts, raw_bytes: 0 };
        while let Some(joined) = self.join_next()? {
            self.add_traces(joined, &mut part)?;
            if part.raw_bytes >= self.part_bytes.max(1) && !self.joiner.is_finished() {
                self.merged_rows += part.writer.rows();
                return part.finish(&self.tenant, self.is_weighed);
            }
        }
        self.is_finished = true;
        self.write_pending(&mut part)?;
        part.counts.add_counts(&self.earlier_sampled_out);
        self.merged_rows += part.writer.rows();
        self.check_rows()?;
        part.finish(&self.tenant, self.is_weighed)
    }

    fn join_next(&mut self) -> Result<Option<JoinedTraces>, BuiltinSignalError> {
        Ok(self.joiner.join_next(&|table: &StoredSpans| self.hidden.visible_runs(table, self.retained))?)
    }

    fn add_traces(&mut self, joined: JoinedTraces, part: &mut MergedSpanPart) -> Result<(), BuiltinSignalError> {
        let JoinedTraces { mut table, mut unchanged } = joined;
        if let Some(sampler) = &self.sampler
            && let Some(sampled) = sampler.sample(&table, |id| self.joiner.is_whole(id))?
        {
            part.counts.add_sampled_out(&sampled.dropped)?;
            self.merged_rows += sampled.dropped.row_count(RowLevel::Span)? as u64;
            table = sampled.kept;
            unchanged = None;
        }
        if let Some(group) = unchanged.filter(|group| self.packer.is_worth_copying(group, &*table)) {
            // Spans from before and after this row group would make one with a long time range.
            self.write_pending(part)?;
            return part.push(group, &*table);
        }
        self.packer.push(table)?.iter().try_for_each(|table| part.write_table(&**table))
    }

    fn write_pending(&mut self, part: &mut MergedSpanPart) -> Result<(), BuiltinSignalError> {
        self.packer.take_pending()?.map_or(Ok(()), |table| part.write_table(&*table))
    }

    fn check_rows(&self) -> Result<(), BuiltinSignalError> {
        let found = self.merged_rows + self.joiner.duplicates() + self.packer.duplicates();
        match self.expected_rows {
            Some(rows) if rows != found => Err(BuiltinSignalError::RowCountMismatch { rows, found }),
            _ => Ok(()),
        }
    }
}

impl Iterator for TraceMerge {
    type Item = Result<TenantPart, BuiltinSignalError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.is_finished {
            return None;
        }
        self.merge_part().inspect_err(|_| self.is_finished = true).transpose()
    }
}

fn read_sampled_out(
    inputs: &[TracePartReader],
    hidden: &HiddenSpans,
    retained: TimeRange,
) -> Result<SpanCounts, BuiltinSignalError> {
    let mut sampled_out = SpanCountsBuilder::new(&[]);
    for input in inputs {
        if let Some(counts) = read_counts(input)? {
            sampled_out.add_counts(&counts.visible_sampled_out(hidden.selections(), retained)?);
        }
    }
    Ok(sampled_out.finish())
}
