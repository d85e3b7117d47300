//! Traces. A head is a list of batches, whose spans stay in the log, and encoded parts of them.

mod counts;
mod merge;
mod sampling;
mod select;

use crate::deleted_rows::has_deleted_spans;
use crate::error::BuiltinSignalError;
use crate::period_index::PeriodIndexKind;
use block::{HeadPart, PartDamage, PartSections, TenantPart, UnreadableCause};
use control::deletes::DeleteRequest;
use control::state::FeatureVersion;
use counts::TenantSpanCounter;
use merge::TraceMerge;
use model::{InvalidSetting, Matcher, Signal, TenantId, TimeRange};
use select::TraceShardView;
use signals::{
    AdmittedBatch, DerivedKind, EmitReply, HeadContext, MergeRequest, PartContents, PartTask, PayloadLocation,
    QueryResources, RowKeyVisitor, SamplingRule, ShardHeadStats, ShardQuery, SignalProfile, SignalStore,
};
use std::sync::Arc;
use tenancy::{SeriesShare, TenantLimits};
use traces::{FrozenSpans, SpanEncoder, SpanGroupTask, TraceHead, TracePartReader, TraceStoreSettings};
use transport::v1::SelectKind;
use wire::batch::ShardBatch;

pub struct TraceSignal(pub TraceStoreSettings);

pub struct TraceShardHead {
    spans: TraceHead,
    wake_part_worker: Arc<dyn Fn() + Send + Sync>,
}

impl SignalStore for TraceSignal {
    const PROFILE: SignalProfile = SignalProfile {
        signal: Signal::Traces,
        min_version: FeatureVersion::FLOOR,
        admits_inline: true,
        encodes_parts: true,
        merge_holds_inputs: false,
        rows_limit: "limits.query_memory",
        min_row_load_bytes: 0,
        keeps_receive_order: false,
        visits_rows: true,
        repeats_within_part: true,
    };

    type Head = TraceShardHead;
    type Decoded = ();
    type Frozen = FrozenSpans;
    type View = TraceShardView;
    type Reader = TracePartReader;
    type Merge = TraceMerge;
    type Error = BuiltinSignalError;

    fn derived_kinds(&self) -> Vec<Arc<dyn DerivedKind>> {
        // By default, that is as much as an index of logs gets.
        vec![Arc::new(PeriodIndexKind::Traces(model::ByteSize(self.0.row_group.0.saturating_mul(4))))]
    }

    fn new_head(&self, context: &HeadContext) -> TraceShardHead {
        let HeadContext { limits, pool, wake_part_worker, .. } = context.clone();
        let encoder = SpanEncoder { settings: self.0.clone(), pool, counter: Box::new(TenantSpanCounter(limits)) };
        TraceShardHead { spans: TraceHead::new(encoder), wake_part_worker }
    }

    /// Spans are accepted in any order and of any age, so there is nothing to check.
    fn admit(
        _: &TraceShardHead,
        batch: ShardBatch,
        _: &TenantLimits,
        _: SeriesShare,
    ) -> Result<AdmittedBatch<()>, Self::Error> {
        Ok(AdmittedBatch::unchanged(batch))
    }

    fn apply(
        head: &TraceShardHead,
        index: u64,
        batch: &ShardBatch,
        _: Option<()>,
        location: PayloadLocation,
    ) -> Result<(), Self::Error> {
        let has_full_group = head.spans.apply(index, &batch.header, Box::new(move || location.read()))?;
        if has_full_group {
            (head.wake_part_worker)();
        }
        Ok(())
    }

    fn stats(head: &TraceShardHead) -> ShardHeadStats {
        let active = head.spans.active_counts();
        let total = head.spans.total_counts();
        ShardHeadStats {
            rows: total.spans,
            raw_bytes: total.raw_bytes,
            memory_bytes: total.memory_bytes,
            flushed_bytes: total.memory_bytes,
            series: 0,
            active_rows: active.spans,
            active_raw_bytes: active.raw_bytes,
        }
    }

    fn freeze(head: &TraceShardHead, through: u64) -> FrozenSpans {
        head.spans.freeze(through)
    }

    fn encode(frozen: &FrozenSpans) -> Result<Vec<TenantPart>, Self::Error> {
        Ok(frozen.encode()?)
    }

    fn drop_frozen(head: &TraceShardHead, through: u64) {
        head.spans.drop_frozen(through);
    }

    fn view(head: &TraceShardHead) -> TraceShardView {
        TraceShardView { spans: head.spans.view(), pending: Vec::new() }
    }

    fn may_have_tenant(view: &TraceShardView, tenant: &TenantId) -> bool {
        view.spans.has_tenant(tenant)
    }

    fn select(
        view: &TraceShardView,
        query: &ShardQuery,
        resources: &QueryResources,
        emit: EmitReply<'_>,
    ) -> Result<(), Self::Error> {
        view.answer_query(query, resources, emit)
    }

    fn part_tasks(head: &TraceShardHead) -> Vec<PartTask> {
        let erase = |(due, task): (_, SpanGroupTask)| PartTask {
            due,
            run: Box::new(move || task().map_err(|error| BuiltinSignalError::Traces(error).into())),
        };
        head.spans.group_tasks().into_iter().map(erase).collect()
    }

    fn part_bytes(head: &TraceShardHead) -> u64 {
        head.spans.part_bytes()
    }

    fn find_backlog(view: &TraceShardView, query: &ShardQuery) -> Option<u64> {
        if query.kind == SelectKind::Rows { view.spans.find_backlog(&query.tenant, query.range) } else { None }
    }

    fn end_view_at(view: &mut TraceShardView, index: u64) {
        view.spans.end_at(index);
    }

    fn split_parts(view: TraceShardView, query: &ShardQuery) -> (Vec<Arc<HeadPart>>, TraceShardView) {
        view.split_parts(query)
    }

    fn open_part(sections: Arc<dyn PartSections>) -> Result<TracePartReader, Self::Error> {
        Ok(TracePartReader::open(sections)?)
    }

    fn verify(reader: &TracePartReader) -> Result<u64, Self::Error> {
        reader.verify()?;
        counts::read_counts(reader)?;
        Ok(reader.rows())
    }

    fn find_damage(sections: Arc<dyn PartSections>) -> Result<Option<PartDamage>, Self::Error> {
        let Some(mut damage) = TracePartReader::find_damage(sections.clone())? else { return Ok(None) };
        if !damage.is_wholly_undecodable() && counts::are_undecodable(damage.apply(sections))? {
            // They cannot be computed again, because they include the spans that were sampled out.
            damage.mark_unusable(traces::SPAN_COUNTS_SECTION, 0);
            damage.add_loss(UnreadableCause::Undecodable, 0, TimeRange::ALL);
        }
        Ok(Some(damage))
    }

    fn describe(reader: &TracePartReader) -> Result<PartContents, Self::Error> {
        let fragments = reader.row_groups().iter().map(|group| u64::from(group.traces)).sum();
        Ok(PartContents { series: fragments, sizes: reader.sizes()? })
    }

    fn visit_rows(reader: &Self::Reader, range: TimeRange, visit: RowKeyVisitor<'_>) -> Result<(), Self::Error> {
        Ok(reader.visit_span_starts(range, visit)?)
    }

    fn may_have_deleted_rows(reader: &Self::Reader, request: &DeleteRequest) -> Result<bool, Self::Error> {
        has_deleted_spans(reader, request)
    }

    fn merge(&self, inputs: &[TracePartReader], request: &MergeRequest<'_>) -> Result<TraceMerge, Self::Error> {
        TraceMerge::new(inputs, request, &self.0)
    }

    /// Spans have no labels, so there are no matchers.
    fn parse_selector(selector: &str) -> Result<Vec<Matcher>, Self::Error> {
        delete_filter::check_span_selector(selector)?;
        Ok(Vec::new())
    }

    fn check_limits(limits: &TenantLimits) -> Result<(), InvalidSetting> {
        sampling::SamplingPolicy::parse(&limits.traces.sampling).map(drop)
    }

    fn sampling_rule(limits: &TenantLimits) -> Option<SamplingRule> {
        sampling::sampling_rule(&limits.traces)
    }
}
