//! Logs. A head is an index over batches, whose lines stay in the log, and encoded parts of them.

mod merge;
mod pushdown;
mod rollup;
mod select;

use crate::deleted_rows::has_deleted_lines;
use crate::error::BuiltinSignalError;
use crate::period_index::PeriodIndexKind;
use block::{HeadPart, PartDamage, PartSections, TenantPart};
use bytes::Bytes;
use control::deletes::DeleteRequest;
use control::state::FeatureVersion;
use logs::{FrozenLogs, LogHead, LogHeadView, LogPartReader, LogStoreSettings};
use merge::CheckedLogMerge;
use model::{Matcher, Signal, TenantId};
use signals::{
    AdmittedBatch, DerivedKind, EmitReply, HeadContext, MergeRequest, PartContents, PartTask, PayloadLocation,
    QueryResources, ShardHeadStats, ShardQuery, SignalProfile, SignalStore,
};
use std::sync::Arc;
use stored_logs::rollup::FrameLimit;
use stored_logs::summaries::read_summary;
use tenancy::{SeriesShare, TenantLimits};
use transport::v1;
use wire::batch::ShardBatch;

pub struct LogSignal(pub LogStoreSettings);

pub struct LogShardHead {
    rows: LogHead,
    wake_part_worker: Arc<dyn Fn() + Send + Sync>,
}

struct JournalPayload(PayloadLocation);

impl logs::StoredPayload for JournalPayload {
    fn read(&self) -> std::io::Result<Bytes> {
        self.0.read()
    }
}

impl SignalStore for LogSignal {
    const PROFILE: SignalProfile = SignalProfile {
        signal: Signal::Logs,
        min_version: FeatureVersion::FLOOR,
        admits_inline: true,
        encodes_parts: true,
        merge_holds_inputs: false,
        // Lines are scanned, not held.
        rows_limit: "limits.query_bytes",
        min_row_load_bytes: 0,
        keeps_receive_order: true,
        // Compactors settle lines instead, which decodes only those with equal times.
        visits_rows: false,
        repeats_within_part: true,
    };

    type Head = LogShardHead;
    type Decoded = ();
    type Frozen = FrozenLogs;
    type View = LogHeadView;
    type Reader = LogPartReader;
    type Merge = CheckedLogMerge;
    type Error = BuiltinSignalError;

    fn derived_kinds(&self) -> Vec<Arc<dyn DerivedKind>> {
        let memory = self.0.row_group;
        vec![Arc::new(PeriodIndexKind::Logs(memory)), Arc::new(rollup::RollupKind(FrameLimit::new(memory)))]
    }

    fn new_head(&self, context: &HeadContext) -> LogShardHead {
        let HeadContext { limits, pool, wake_part_worker, .. } = context.clone();
        let rows = LogHead::with_limits(self.0.clone(), limits, pool).with_annotator(stored_logs::new_annotator);
        LogShardHead { rows, wake_part_worker }
    }

    /// Lines are accepted in any order and of any age, so there is nothing to check.
    fn admit(
        _: &LogShardHead,
        batch: ShardBatch,
        _: &TenantLimits,
        _: SeriesShare,
    ) -> Result<AdmittedBatch<()>, Self::Error> {
        Ok(AdmittedBatch::unchanged(batch))
    }

    fn apply(
        head: &LogShardHead,
        index: u64,
        batch: &ShardBatch,
        _: Option<()>,
        location: PayloadLocation,
    ) -> Result<(), Self::Error> {
        let has_full_group =
            head.rows.apply(index, &batch.header, &batch.payload, Arc::new(JournalPayload(location)))?;
        if has_full_group {
            (head.wake_part_worker)();
        }
        Ok(())
    }

    fn stats(head: &LogShardHead) -> ShardHeadStats {
        let logs::LogHeadStats { active, frozen } = head.rows.stats();
        ShardHeadStats {
            rows: active.rows + frozen.rows,
            raw_bytes: active.raw_bytes + frozen.raw_bytes,
            memory_bytes: active.memory_bytes + frozen.memory_bytes,
            flushed_bytes: active.memory_bytes + frozen.memory_bytes,
            series: 0,
            active_rows: active.rows,
            active_raw_bytes: active.raw_bytes,
        }
    }

    fn freeze(head: &LogShardHead, through: u64) -> FrozenLogs {
        head.rows.freeze(through)
    }

    fn encode(frozen: &FrozenLogs) -> Result<Vec<TenantPart>, Self::Error> {
        Ok(frozen.encode().collect::<Result<_, _>>()?)
    }

    fn drop_frozen(head: &LogShardHead, through: u64) {
        head.rows.drop_frozen(through);
    }

    fn view(head: &LogShardHead) -> LogHeadView {
        head.rows.view()
    }

    fn may_have_tenant(view: &LogHeadView, tenant: &TenantId) -> bool {
        view.has_tenant(tenant)
    }

    fn select(
        view: &LogHeadView,
        query: &ShardQuery,
        resources: &QueryResources,
        emit: EmitReply<'_>,
    ) -> Result<(), Self::Error> {
        select::answer_query(view, query, resources, emit)
    }

    fn tick(head: &LogShardHead) {
        head.rows.tick();
    }

    fn part_tasks(head: &LogShardHead) -> Vec<PartTask> {
        let erase = |task: logs::PartTask| PartTask {
            due: task.due.clone(),
            run: Box::new(move || task.run().map_err(|error| BuiltinSignalError::Logs(error).into())),
        };
        head.rows.part_tasks().into_iter().map(erase).collect()
    }

    fn part_bytes(head: &LogShardHead) -> u64 {
        head.rows.part_bytes()
    }

    fn find_backlog(view: &LogHeadView, query: &ShardQuery) -> Option<u64> {
        match query.parts {
            v1::PartUse::Encode => view.find_backlog(&query.tenant, &select::line_selection(query)),
            v1::PartUse::Existing => view.find_searched_backlog(&query.tenant, &select::line_selection(query)),
            v1::PartUse::Unspecified => None,
        }
    }

    fn end_view_at(view: &mut LogHeadView, index: u64) {
        view.end_at(index);
    }

    fn split_parts(view: LogHeadView, query: &ShardQuery) -> (Vec<Arc<HeadPart>>, LogHeadView) {
        if query.parts == v1::PartUse::Unspecified {
            return (Vec::new(), view);
        }
        let selection = logs::LineSelection { needs_lines: !query.times_only, ..select::line_selection(query) };
        if query.parts == v1::PartUse::Encode
            && let Err(error) = view.encode_selected(&query.tenant, &selection)
        {
            tracing::warn!(tenant = %query.tenant, %error, "cannot encode recent lines; queries are slower");
        }
        view.split_parts(&query.tenant)
    }

    fn release_idle_buffers() {
        logs::release_idle_buffers();
    }

    fn open_part(sections: Arc<dyn PartSections>) -> Result<LogPartReader, Self::Error> {
        Ok(LogPartReader::open(sections)?)
    }

    fn verify(reader: &LogPartReader) -> Result<u64, Self::Error> {
        reader.verify()?;
        for group in 0..reader.group_row_counts().count() {
            read_summary(reader, group)?;
        }
        Ok(reader.rows())
    }

    fn find_damage(sections: Arc<dyn PartSections>) -> Result<Option<PartDamage>, Self::Error> {
        Ok(LogPartReader::find_damage(sections)?)
    }

    fn describe(reader: &LogPartReader) -> Result<PartContents, Self::Error> {
        Ok(PartContents { series: reader.streams().len() as u64, sizes: reader.sizes()? })
    }

    fn may_have_deleted_rows(reader: &Self::Reader, request: &DeleteRequest) -> Result<bool, Self::Error> {
        has_deleted_lines(reader, request)
    }

    fn merge(&self, inputs: &[LogPartReader], request: &MergeRequest<'_>) -> Result<CheckedLogMerge, Self::Error> {
        CheckedLogMerge::new(inputs, request, &self.0)
    }

    fn parse_selector(selector: &str) -> Result<Vec<Matcher>, Self::Error> {
        Ok(delete_filter::parse_matchers(Signal::Logs, selector)?)
    }
}
