//! One tenant's log lines for the LogQL engine, and the pushdown of LogQL metric queries: shard leaders evaluate the
//! lines in their heads, and other queriers evaluate row groups of objects. Each querier preferably gets the objects
//! that the ring assigns to it, because it may have them in its cache.

use crate::backends::shard_heads::HeadQuery;
use crate::error::QueryError;
use crate::log_rows::duplicate_rows::{self, StoredStreams};
use crate::log_rows::ordered_pages::{OrderedPages, PageSelection, PendingObject};
use crate::log_rows::row_group_ranges::{RowGroupRange, RowGroupView, assign_row_groups, split_into_producers};
use crate::object_cache::head_parts::HeadPartName;
use crate::pushdown::head_pushdown::LogHeadPartials;
use crate::pushdown::peer_tasks::{PeerTasks, ReplySender, collect_partial_result, read_cost};
use crate::querier::{Querier, QueryBackends};
use crate::read_control::parallel_reads::map_in_parallel;
use crate::read_control::read_budget::ReadBudget;
use crate::read_control::read_counters::ReadCounters;
use crate::rows::tenant_rows::{HeadReplies, RowSnapshot, TenantRows};
use bytes::Bytes;
use catalog::ObjectName;
use delete_filter::HiddenRows;
use eval::source::{
    LogDirection, LogSelection, LogSource, PageIter, PageScans, PartialResult, PushdownPlan, RemoteResults,
    RowProducer, SourceError, chain_producers, produce_pages,
};
use logql::LogqlOptions;
use model::{ByteSize, LogPage, ShardId, Signal, TenantId, TimeCutoff, TimeGrid, TimeRange};
use std::sync::Arc;
use transport::v1::slices_client::SlicesClient;
use transport::v1::{self, LogTaskRequest, PartUse, PeerTaskReply, SelectKind, select_reply::Reply};
use transport::{ServiceLink, link::MAX_MESSAGE_BYTES, rows};

impl QueryBackends {
    /// Returns the row groups of some objects that may have rows of a selection.
    pub(super) fn select_row_groups(
        &self,
        tenant: &TenantId,
        objects: &[String],
        selection: &logs::LineSelection,
        reading: &Arc<ReadBudget>,
    ) -> Result<Vec<RowGroupRange>, QueryError> {
        let is_far = |name: &String| !self.object_readers.has_logs(name, tenant);
        let opened = map_in_parallel(objects, is_far, |name| {
            reading.check()?;
            let reader = self.object_readers.logs(name, tenant, reading)?;
            Ok(reader.and_then(|reader| RowGroupRange::select(name, reader, selection)))
        })?;
        Ok(opened.into_iter().flatten().collect())
    }
}

impl TenantRows {
    /// Returns a query to the heads for all lines of a selection.
    pub(crate) fn line_query<'a>(&'a self, kind: SelectKind, selection: &'a LogSelection) -> HeadQuery<'a> {
        let range = self.retention.clip(Signal::Logs, selection.range);
        HeadQuery {
            signal: Signal::Logs,
            contains: &selection.contains,
            parts: PartUse::Encode,
            times_only: !selection.needs_lines,
            ..self.head_query(kind, &selection.matchers, range)
        }
    }

    /// Returns the rows of heads, the objects that may have selected rows, and the selection and limit for these
    /// objects.
    fn log_snapshot(
        &self,
        selection: &LogSelection,
    ) -> Result<(RowSnapshot, logs::LineSelection, Option<usize>), QueryError> {
        let LogSelection { matchers, direction, limit, cutoff: horizon, .. } = selection;
        let newest = *direction == LogDirection::Backward;
        // Without a limit, heads must still return rows in the query's order.
        let in_order = |limit: Option<usize>| limit.or(horizon.as_ref().map(|_| usize::MAX));
        // These rows are streamed, not held, so they count as read bytes.
        let max_bytes = self.budget.remaining_read();
        let parts = match (&self.tail_start, in_order(*limit)) {
            // A tail continues after the log index of the view, and parts may reach beyond it.
            (Some(_), _) => PartUse::Unspecified,
            (None, Some(_)) => PartUse::Existing,
            (None, None) => PartUse::Encode,
        };
        let query = HeadQuery {
            limit: in_order(*limit),
            newest,
            max_bytes,
            parts,
            ..self.line_query(SelectKind::Rows, selection)
        };
        let mut snapshot = self.snapshot(&query)?;
        let mut limit = *limit;
        if limit.is_some() && snapshot.hidden.may_hide_selection(matchers) {
            // Lines that are hidden here would be missing from the limit.
            limit = None;
            snapshot = self.snapshot(&HeadQuery { limit: in_order(limit), ..query })?;
        }
        let wanted = self.object_selection(selection, &snapshot.hidden);
        Ok((snapshot, wanted, limit))
    }

    /// Returns an index of the streams in objects, which finds duplicate lines.
    fn stored_streams(
        &self,
        snapshot: &RowSnapshot,
        wanted: &logs::LineSelection,
    ) -> Result<StoredStreams<'_>, QueryError> {
        let pieces = self.backends.select_row_groups(&self.tenant, &snapshot.objects, wanted, &self.budget)?;
        StoredStreams::new(&self.tenant, &self.backends.object_readers, &self.budget, pieces, wanted.range)
    }

    /// Returns all selected lines without duplicates, in any order.
    fn all_lines(&self, selection: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        let (snapshot, wanted, _) = self.log_snapshot(selection)?;
        let mut stored = self.stored_streams(&snapshot, &wanted)?;
        let (pieces, repeated) = stored.split_duplicates()?;
        let view = self.row_group_view(wanted, snapshot.hidden, false, TimeGrid::ALL);
        let heads = duplicate_rows::remove_stored_from_pages(stored, head_pages(snapshot.heads, None));
        let objects = view.line_pages(pieces).chain(view.deduplicated_pages(repeated));
        Ok(Box::new(objects.chain(view.filter_pages(heads))))
    }

    /// Returns the selection for objects.
    fn object_selection(&self, selection: &LogSelection, hidden: &HiddenRows) -> logs::LineSelection {
        let LogSelection { matchers, range, contains, needs_lines, .. } = selection.clone();
        let needs_lines = needs_lines || self.add_levels || hidden.needs_lines();
        logs::LineSelection { matchers, range: self.retention.clip(Signal::Logs, range), contains, needs_lines }
    }

    pub(super) fn row_group_view(
        &self,
        selection: logs::LineSelection,
        hidden: Arc<HiddenRows>,
        as_templates: bool,
        ticks: TimeGrid,
    ) -> RowGroupView {
        RowGroupView {
            selection,
            hidden,
            as_templates,
            time_grid: ticks,
            level_limits: self.add_levels.then(|| self.limits.clone()),
            partials: None,
            rows_per_thread: self.backends.splits.rows_per_thread,
        }
    }

    /// Returns the view for a metric query.
    fn metric_view(&self, selection: &LogSelection, hidden: Arc<HiddenRows>, as_templates: bool) -> RowGroupView {
        let view =
            self.row_group_view(self.object_selection(selection, &hidden), hidden, as_templates, selection.time_grid);
        view.with_partial_cache(self.backends.results.as_ref(), &self.tenant, selection.partials.as_ref())
    }

    /// Sends some of the row groups to other queriers. Returns the rest, which this querier evaluates.
    fn share_with_peers(
        &self,
        pieces: Vec<RowGroupRange>,
        range: TimeRange,
        work: &[u8],
    ) -> (Vec<RowGroupRange>, PeerTasks<Vec<RowGroupRange>>) {
        let mut others = PeerTasks::new();
        // Peers read only segments and blocks.
        let is_stored = |piece: &RowGroupRange| HeadPartName::parse(&piece.name).is_none();
        let total: u64 = pieces.iter().filter(|piece| is_stored(piece)).map(RowGroupRange::row_count).sum();
        let mut peers = self.backends.peers.available();
        peers.truncate((total / self.backends.splits.rows_per_peer).saturating_sub(1) as usize);
        if peers.is_empty() {
            return (pieces, others);
        }
        let ways = 1 + peers.len();
        // A querier can get a quarter more than its share of the objects that the ring assigns to it, because it may
        // have them in its cache.
        let max_rows = total / ways as u64 * 5 / 4;
        let owner = |name: &str| match self.backends.peers.owner(name) {
            Some((owner, _)) => peers.iter().position(|(peer, _)| *peer == owner).map(|peer| 1 + peer),
            None => Some(0),
        };
        let (stored, in_heads): (Vec<_>, Vec<_>) = pieces.into_iter().partition(is_stored);
        let mut parts = assign_row_groups(stored, ways, max_rows, owner).into_iter();
        let mut own = parts.next().unwrap_or_default();
        own.extend(in_heads);
        for (part, (name, link)) in parts.zip(peers).filter(|(part, _)| !part.is_empty()) {
            let piece = |piece: &RowGroupRange| {
                let groups = piece.groups();
                v1::RowGroupSpan { object: piece.name.to_string(), start: groups.start as u32, end: groups.end as u32 }
            };
            let request = LogTaskRequest {
                tenant: self.tenant.to_string(),
                row_groups: part.iter().map(piece).collect(),
                min_time: range.min,
                max_time: range.max,
                task: Bytes::copy_from_slice(work),
                max_bytes: self.budget.limit(),
                max_read: self.budget.remaining_read(),
            };
            others.spawn(self, name, part, request_fold_lines(link, request, self.budget.clone()));
        }
        (own, others)
    }
}

async fn request_fold_lines(
    link: ServiceLink,
    request: LogTaskRequest,
    reading: Arc<ReadBudget>,
) -> Result<PartialResult, QueryError> {
    let mut client = SlicesClient::new(link).max_decoding_message_size(MAX_MESSAGE_BYTES);
    collect_partial_result(client.fold_lines(request).await?.into_inner(), &reading).await
}

impl LogSource for TenantRows {
    fn select(&self, selection: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        Ok(chain_scans(self.select_scans(selection)?))
    }

    fn select_scans(&self, selection: &LogSelection) -> Result<PageScans<'_>, SourceError> {
        if selection.limit.is_none() && selection.cutoff.is_none() {
            return Ok(single_scan(self.all_lines(selection)?));
        }
        // Log queries with a limit remove duplicates themselves. A tail must see every row that the query reads, so the
        // horizon does not apply to it.
        let horizon = selection.cutoff.clone().filter(|_| self.tail_start.is_none());
        let order = selection.direction;
        let (mut snapshot, wanted, limit) = self.log_snapshot(selection)?;
        let names = std::mem::take(&mut snapshot.objects).into_iter();
        let object = |(ordinal, name): (u64, String)| PendingObject {
            times: snapshot.object_times(&name, &self.tenant),
            name,
            ordinal,
        };
        let mut objects: Vec<PendingObject> = (0..).zip(names).map(object).collect();
        if order == LogDirection::Backward {
            objects.reverse();
            // The heads come first. If they take long, a second thread should search the objects meanwhile, and the
            // engine starts one only between two scans.
            snapshot.heads.wait_for_replies(logql::PARALLEL_SEARCH_AFTER);
        }
        let view = self.row_group_view(wanted.clone(), snapshot.hidden, false, TimeGrid::ALL);
        let heads = single_scan(head_pages(snapshot.heads, horizon.clone()));
        let segments = OrderedPages::new(
            self,
            PageSelection { selection: wanted, order, limit, cutoff: horizon },
            objects.into_iter(),
        );
        let scans: PageScans<'_> = match order {
            LogDirection::Backward => Box::new(heads.chain(segments)),
            LogDirection::Forward => Box::new(segments.chain(heads)),
        };
        let scans = match &self.tail_start {
            Some(begun) => single_scan(begun.record_pages(chain_scans(scans), limit)),
            None => scans,
        };
        Ok(Box::new(scans.map(move |scan| Ok(view.filter_pages(scan?)))))
    }

    fn select_rows(
        &self,
        selection: &LogSelection,
        as_templates: bool,
        ways: usize,
    ) -> Result<Vec<RowProducer<'_>>, SourceError> {
        let all = LogSelection { limit: None, cutoff: None, ..selection.clone() };
        let (snapshot, wanted, _) = self.log_snapshot(&all)?;
        let mut stored = self.stored_streams(&snapshot, &wanted)?;
        let (pieces, repeated) = stored.split_duplicates()?;
        let view = self.metric_view(selection, snapshot.hidden, as_templates);
        let mut runs = split_into_producers(pieces, ways, &view);
        let heads = duplicate_rows::remove_stored_from_pages(stored, head_pages(snapshot.heads, None));
        let rest = produce_pages(Box::new(view.deduplicated_pages(repeated).chain(view.filter_pages(heads))));
        // Heads have few lines outside of row groups, so these share a thread if no other is idle.
        let last = if runs.len() < ways { None } else { runs.pop() };
        runs.push(chain_producers(last.into_iter().chain([rest]).collect()));
        Ok(runs)
    }

    fn push_down(
        &self,
        selection: &LogSelection,
        as_templates: bool,
        task: &[u8],
    ) -> Result<Option<PushdownPlan<'_, RowProducer<'_>>>, SourceError> {
        if self.add_levels || self.tail_start.is_some() {
            return Ok(None);
        }
        let range = self.retention.clip(Signal::Logs, selection.range);
        let in_heads = self.budget.run_until_cancelled(self.fold_lines_in_heads(selection, task));
        let Some(LogHeadPartials { partials, lines, snapshot }) = self.runtime.block_on(in_heads)? else {
            return Ok(None);
        };
        let wanted = self.object_selection(selection, &snapshot.hidden);
        let mut stored = self.stored_streams(&snapshot, &wanted)?;
        let (pieces, repeated) = stored.split_duplicates()?;
        let lines = lines.into_iter().map(|page| stored.remove_stored(page)).collect::<Result<Vec<_>, _>>()?;
        let (own, tasks) = self.share_with_peers(pieces, range, task);
        let view = self.metric_view(selection, snapshot.hidden, as_templates);
        let declined_view = view.clone();
        let divide = move |ways: usize| {
            let lines = view.filter_pages(Box::new(lines.into_iter().map(Ok)));
            let rest = produce_pages(Box::new(view.deduplicated_pages(repeated).chain(lines)));
            let mut all = split_into_producers(own, ways, &view);
            // These are few, so they do not need a thread of their own.
            let last = all.pop().into_iter().chain([rest]).collect();
            all.push(chain_producers(last));
            Ok(all)
        };
        let wait = move || {
            let (results, unfinished) = tasks.join_all(self)?;
            let declined = unfinished.into_iter().flat_map(|part| split_into_producers(part, 1, &declined_view));
            Ok(RemoteResults { results, declined: declined.collect() })
        };
        Ok(Some(PushdownPlan { local: Some(Box::new(divide)), finished: partials, remote: Some(Box::new(wait)) }))
    }
}

fn single_scan(pages: PageIter<'_>) -> PageScans<'_> {
    Box::new(std::iter::once(Ok(pages)))
}

fn chain_scans<'a>(scans: PageScans<'a>) -> PageIter<'a> {
    Box::new(scans.flat_map(|scan| scan.unwrap_or_else(|error| Box::new(std::iter::once(Err(error))))))
}

/// The ordinal of the first head. Heads come after all objects, because these have older rows of each shard.
const FIRST_HEAD_ORDINAL: u64 = 1 << 32;

/// Decodes a page of a shard's head, which was received after all rows in objects.
pub fn decode_head_page(shard: ShardId, message: v1::LogRows) -> Result<LogPage, QueryError> {
    let mut page = rows::decode_log_page(message)?;
    page.receive_order.0 = FIRST_HEAD_ORDINAL + u64::from(shard.index);
    Ok(page)
}

/// Returns the pages of heads. A head is skipped as soon as all its remaining rows are beyond the horizon.
pub(super) fn head_pages<'a>(mut heads: HeadReplies, horizon: Option<TimeCutoff>) -> PageIter<'a> {
    let is_beyond = move |reach: Option<i64>| match (&horizon, reach) {
        (Some(horizon), Some(reach)) if horizon.wants_newest() => {
            horizon.clip(TimeRange::new(i64::MIN, reach)).is_empty()
        }
        (Some(horizon), Some(reach)) => horizon.clip(TimeRange::new(reach, i64::MAX)).is_empty(),
        _ => false,
    };
    Box::new(std::iter::from_fn(move || {
        loop {
            let (shard, reply) = heads.next_with_shard()?;
            match reply {
                Ok(Reply::Logs(message)) if is_beyond(message.time_bound) => heads.skip_current_head(),
                Ok(Reply::Logs(message)) => {
                    heads.count_read(message.text.len() + message.metadata.iter().map(Bytes::len).sum::<usize>());
                    return Some(decode_head_page(shard, message).map_err(SourceError::from));
                }
                Ok(_) => {}
                Err(error) => return Some(Err(error.into())),
            }
        }
    }))
}

/// Row groups that another querier wants to have evaluated.
struct PeerLogSource<'q> {
    backends: &'q QueryBackends,
    tenant: TenantId,
    row_groups: Vec<v1::RowGroupSpan>,
    range: TimeRange,
    budget: Arc<ReadBudget>,
    counters: ReadCounters,
}

impl LogSource for PeerLogSource<'_> {
    fn select(&self, _: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        Err(QueryError::bad_input("peer tasks support only metric queries").into())
    }

    fn select_rows(
        &self,
        selection: &LogSelection,
        as_templates: bool,
        ways: usize,
    ) -> Result<Vec<RowProducer<'_>>, SourceError> {
        let LogSelection { matchers, range, contains, needs_lines, .. } = selection.clone();
        let wanted = logs::LineSelection { matchers, range: range.intersect(self.range), contains, needs_lines };
        let mut pieces = Vec::with_capacity(self.row_groups.len());
        for v1::RowGroupSpan { object, start, end } in &self.row_groups {
            let found =
                self.backends.select_row_groups(&self.tenant, std::slice::from_ref(object), &wanted, &self.budget)?;
            pieces.extend(found.into_iter().filter_map(|piece| piece.intersect_groups(*start as usize..*end as usize)));
        }
        let view = RowGroupView {
            selection: wanted,
            hidden: Arc::default(),
            as_templates,
            time_grid: selection.time_grid,
            level_limits: None,
            partials: None,
            rows_per_thread: self.backends.splits.rows_per_thread,
        };
        let view = view.with_partial_cache(self.backends.results.as_ref(), &self.tenant, selection.partials.as_ref());
        let runs = split_into_producers(pieces, ways, &view).into_iter();
        Ok(runs.map(|run| self.counters.wrap_producer(run, &self.budget)).collect())
    }
}

impl Querier {
    /// Evaluates a part of another querier's LogQL metric query.
    pub(crate) fn answer_fold_lines(&self, request: LogTaskRequest, replies: &ReplySender) -> Result<(), QueryError> {
        let tenant = TenantId::new(&request.tenant).map_err(|e| QueryError::bad_input(e.to_string()))?;
        if let Some(strange) = request.row_groups.iter().find(|piece| ObjectName::parse(&piece.object).is_none()) {
            return Err(QueryError::bad_input(format!("{:?} is not the name of a segment or block", strange.object)));
        }
        let gone = replies.clone();
        let is_cancelled: Arc<dyn Fn() -> bool + Send + Sync> = Arc::new(move || gone.is_closed());
        let shared_memory = Some(self.state.compute.memory().new_query());
        let max_bytes = ByteSize(request.max_bytes);
        let max_read = ByteSize(request.max_read);
        let source = PeerLogSource {
            backends: &self.state.backends,
            tenant,
            row_groups: request.row_groups,
            range: TimeRange::new(request.min_time, request.max_time),
            budget: ReadBudget::with_shared_memory(shared_memory.clone(), max_bytes, max_read, is_cancelled.clone()),
            counters: ReadCounters::default(),
        };
        let max_memory = usize::try_from(request.max_bytes).unwrap_or(usize::MAX);
        let spare_threads = self.state.compute.spare_core_fn();
        let options =
            LogqlOptions { max_memory, shared_memory, is_cancelled, spare_threads, ..LogqlOptions::default() };
        logql::evaluate_task(&source, &request.task, &options, &mut |message| replies.send_partial(message))?;
        let PeerLogSource { counters, budget, .. } = source;
        let pages = counters.pages();
        let lines = counters.lines();
        let bytes = counters.bytes();
        Ok(replies.send(PeerTaskReply { pages, lines, bytes, ..read_cost(&budget) })?)
    }
}
