//! The head of a logs shard: an index over batches, whose lines stay in the log, and encoded parts of them.

use crate::error::IngesterError;
use crate::pushdown;
use crate::settings::IngesterSettings;
use crate::shard_head::{
    AdmittedBatch, EmitReply, HeadReply, PayloadLocation, QueryResources, ShardHead, ShardHeadStats, ShardQuery,
    ValueEmitter, emit_labels, emit_tenants,
};
use block::{HeadPart, HeadPartPool, TenantPart};
use bytes::Bytes;
use metrics::AdmissionLimits;
use model::TenantId;
use std::sync::Arc;
use stored_logs::summaries::add_summaries;
use tenancy::LimitTable;
use tokio::sync::Notify;
use transport::{rows, v1};
use wire::batch::ShardBatch;

/// The most bytes of new lines in one answer to a tail. It ends with a complete log entry, and the querier asks again.
const MAX_TAIL_BYTES: usize = 4 << 20;

pub struct LogShardHead {
    rows: logs::LogHead,
    full_groups: Arc<Notify>,
}

/// The settings of log heads.
#[derive(Clone)]
pub struct LogHeadSettings {
    /// The encoding of segments.
    pub encoding: logs::LogStoreSettings,
    /// Tenants' limits, which say how streams get their `service_name`.
    pub limits: Arc<LimitTable>,
    /// The memory of the encoded parts of all heads.
    pub pool: Arc<HeadPartPool>,
    /// Notified when a row group is full and can be encoded.
    pub full_groups: Arc<Notify>,
}

impl LogHeadSettings {
    pub fn new(settings: &IngesterSettings, limits: Arc<LimitTable>) -> LogHeadSettings {
        let pool = Arc::new(HeadPartPool::new(settings.memory.parts));
        LogHeadSettings { encoding: settings.logs.clone(), limits, pool, full_groups: Arc::default() }
    }
}

impl LogShardHead {
    pub fn rows(&self) -> &logs::LogHead {
        &self.rows
    }
}

fn line_selection(query: &ShardQuery) -> logs::LineSelection {
    let ShardQuery { matchers, range, contains, .. } = query;
    logs::LineSelection { matchers: matchers.clone(), range: *range, contains: contains.clone(), needs_lines: true }
}

impl logs::StoredPayload for PayloadLocation {
    fn read(&self) -> std::io::Result<Bytes> {
        let slice = self.entry.as_ref().ok_or_else(|| std::io::Error::other("the entry is no longer in the log"))?;
        let entry = slice.read().map_err(std::io::Error::other)?;
        if self.range.end > entry.len() {
            return Err(std::io::Error::other("the entry is shorter than its batch"));
        }
        Ok(entry.slice(self.range.clone()))
    }
}

impl ShardHead for LogShardHead {
    type Settings = LogHeadSettings;
    type Frozen = logs::FrozenLogs;
    type View = logs::LogHeadView;
    type Decoded = ();

    fn new(settings: &LogHeadSettings) -> LogShardHead {
        let LogHeadSettings { encoding, limits, pool, full_groups } = settings.clone();
        LogShardHead { rows: logs::LogHead::with_limits(encoding, limits, pool), full_groups }
    }

    /// Lines are accepted in any order and of any age, so there is nothing to check.
    fn admit(&self, batch: ShardBatch, _: &AdmissionLimits) -> Result<AdmittedBatch<()>, IngesterError> {
        Ok(AdmittedBatch { batch: Some(batch), decoded: None, refused: Vec::new() })
    }

    fn apply(&self, index: u64, batch: &ShardBatch, _: Option<()>, rest: PayloadLocation) -> Result<(), IngesterError> {
        if self.rows.apply(index, &batch.header, &batch.payload, Arc::new(rest))? {
            self.full_groups.notify_one();
        }
        Ok(())
    }

    fn freeze(&self, through: u64) -> logs::FrozenLogs {
        self.rows.freeze(through)
    }

    fn encode(frozen: &logs::FrozenLogs) -> Result<Vec<TenantPart>, IngesterError> {
        Ok(frozen.encode().map(|part| part.map(add_summaries)).collect::<Result<_, _>>()?)
    }

    fn drop_frozen(&self, through: u64) {
        self.rows.drop_frozen(through);
    }

    /// Streams are dropped with their generation.
    fn drop_idle_series(&self) {}

    fn view(&self) -> logs::LogHeadView {
        self.rows.view()
    }

    fn stats(&self) -> ShardHeadStats {
        let logs::LogHeadStats { active, frozen } = self.rows.stats();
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

    // Lines are scanned, not held.
    const ROWS_LIMIT: &str = "limits.query_bytes";

    fn may_have_tenant(view: &logs::LogHeadView, tenant: &TenantId) -> bool {
        view.has_tenant(tenant)
    }

    fn split_parts(view: logs::LogHeadView, query: &ShardQuery) -> (Vec<Arc<HeadPart>>, logs::LogHeadView) {
        if query.parts == v1::PartUse::Unspecified {
            return (Vec::new(), view);
        }
        let selection = logs::LineSelection { needs_lines: !query.times_only, ..line_selection(query) };
        if query.parts == v1::PartUse::Encode
            && let Err(error) = view.encode_selected(&query.tenant, &selection)
        {
            tracing::warn!(tenant = %query.tenant, %error, "cannot encode recent lines; queries are slower");
        }
        view.split_parts(&query.tenant)
    }

    fn select(
        view: &logs::LogHeadView,
        question: &ShardQuery,
        means: &QueryResources,
        emit: EmitReply<'_>,
    ) -> Result<(), IngesterError> {
        let ShardQuery { tenant, kind, matchers, range, limit, newest, after_index, .. } = question;
        match kind {
            v1::SelectKind::Series => emit_labels(view.series(tenant, matchers, *range), emit),
            v1::SelectKind::Tenants => emit_tenants(&view.tenants(), emit),
            v1::SelectKind::LabelValues => {
                let mut values = ValueEmitter::new(question, emit);
                view.for_each_series(tenant, matchers, *range, |labels| values.add(labels));
                values.finish();
            }
            v1::SelectKind::Rows => {
                let selection = line_selection(question);
                let mut pages = match (limit, newest) {
                    (None, _) => view.pages(tenant, &selection),
                    (Some(limit), false) => view.oldest_pages(tenant, &selection, *limit),
                    (Some(limit), true) => view.newest_pages(tenant, &selection, *limit),
                };
                while let Some(page) = pages.next() {
                    let page = page?;
                    let size = page.memory_bytes();
                    let page = v1::LogRows { time_bound: pages.time_bound(), ..rows::encode_log_page(page) };
                    if !emit(HeadReply::Logs(page), size) {
                        return Ok(());
                    }
                }
            }
            v1::SelectKind::NewRows => {
                let mut pages = view.pages_after(tenant, &line_selection(question), *after_index);
                let mut sent = 0;
                let mut through = *after_index;
                while let Some(page) = pages.next() {
                    let page = page?;
                    if sent >= MAX_TAIL_BYTES && pages.log_index() != through {
                        emit(HeadReply::Through(through), 0);
                        return Ok(());
                    }
                    (sent, through) = (sent + page.memory_bytes(), pages.log_index());
                    let size = page.memory_bytes();
                    if !emit(HeadReply::Logs(rows::encode_log_page(page)), size) {
                        return Ok(());
                    }
                }
            }
            v1::SelectKind::Pushdown => pushdown::evaluate_logs(view, question, means, emit)?,
            v1::SelectKind::Metadata
            | v1::SelectKind::Exemplars
            | v1::SelectKind::OldestTime
            | v1::SelectKind::Unspecified => {}
        }
        Ok(())
    }
}
