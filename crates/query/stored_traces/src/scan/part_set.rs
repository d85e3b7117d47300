//! The parts that one scan reads, and the threads that read them.

use crate::budget::TraceBudget;
use crate::error::ReadResult;
use crate::part::TracePart;
use crate::part::index_lookup::WantedTraces;
use crate::part::readahead::SectionReadahead;
use crate::source::{TraceJoinLimits, TracePeers, TraceSource};
use eval::budget::EvalBudget;
use eval::source::SourceError;
use eval::threads::run_parallel;
use model::{MemoryReservation, TimeRange, lock};
use serde::{Deserialize, Serialize};
use spans::{SpanTable, TraceId};
use std::cmp::Reverse;
use std::sync::atomic::{AtomicI64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use traces::SpanGroupMeta;

/// How many row groups are read and prefetched together. The number grows, because a search often ends early.
const FIRST_BATCH_GROUPS: usize = 1;
pub(crate) const MAX_BATCH_GROUPS: usize = 64;
pub(crate) const BATCH_GROWTH: usize = 4;
/// Work that ends sooner is not worth starting threads.
const SINGLE_THREAD_TIME: Duration = Duration::from_micros(500);

/// What a query has inspected.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceScanStats {
    pub parts: u64,
    pub row_groups: u64,
    pub traces: u64,
    pub spans: u64,
}

/// A row group of a [`PartSet`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct SpanGroupId {
    part: u32,
    group: u32,
}

/// The earliest start of the spans and traces that a query still needs. Its visitor raises it to end the scan.
pub(crate) struct StartCutoff(AtomicI64);

impl Default for StartCutoff {
    fn default() -> StartCutoff {
        StartCutoff(AtomicI64::new(i64::MIN))
    }
}

impl StartCutoff {
    pub fn admits(&self, start: i64) -> bool {
        start >= self.0.load(Relaxed)
    }

    pub fn get(&self) -> i64 {
        self.0.load(Relaxed)
    }

    pub fn raise(&self, start: i64) {
        self.0.fetch_max(start, Relaxed);
    }
}

pub(crate) struct PartSet<'s> {
    source: &'s dyn TraceSource,
    parts: Vec<Arc<TracePart>>,
    readahead: Arc<SectionReadahead>,
    stats: Mutex<TraceScanStats>,
    pub budget: Arc<dyn TraceBudget>,
    pub eval_budget: EvalBudget<'s>,
    pub limits: TraceJoinLimits,
    pub cutoff: StartCutoff,
}

impl<'s> PartSet<'s> {
    pub fn new(source: &'s dyn TraceSource, parts: Vec<Arc<TracePart>>) -> PartSet<'s> {
        PartSet {
            stats: Mutex::new(TraceScanStats { parts: parts.len() as u64, ..TraceScanStats::default() }),
            readahead: Arc::default(),
            budget: source.budget(),
            eval_budget: source.eval_budget(),
            limits: source.join_limits(),
            cutoff: StartCutoff::default(),
            source,
            parts,
        }
    }

    /// Opens the parts that have the spans which start in a range.
    pub fn for_spans(source: &'s dyn TraceSource, range: TimeRange) -> ReadResult<PartSet<'s>> {
        Ok(PartSet::new(source, source.parts(range)?))
    }

    /// Opens the parts that have any span of the traces in a range.
    pub fn for_traces(source: &'s dyn TraceSource, range: TimeRange) -> ReadResult<PartSet<'s>> {
        PartSet::for_spans(source, widen(range, source.max_trace_duration()))
    }

    /// Like [`Self::for_traces`], for one trace.
    pub fn for_trace(source: &'s dyn TraceSource, id: TraceId, range: TimeRange) -> ReadResult<PartSet<'s>> {
        Ok(PartSet::new(source, source.parts_of_trace(id, widen(range, source.max_trace_duration()))?))
    }

    /// Returns the range that the spans of a trace overlap if it has one within `range`.
    pub fn trace_window(&self, range: TimeRange) -> TimeRange {
        widen(range, self.source.max_trace_duration())
    }

    pub fn new_charge(&self) -> MemoryReservation {
        MemoryReservation::new(self.budget.account())
    }

    pub fn stats(&self) -> TraceScanStats {
        *lock(&self.stats)
    }

    /// Adds what another querier has inspected of the same parts.
    pub fn add_inspected(&self, more: TraceScanStats) {
        let mut stats = lock(&self.stats);
        stats.row_groups += more.row_groups;
        stats.traces += more.traces;
        stats.spans += more.spans;
    }

    pub fn parts(&self) -> &[Arc<TracePart>] {
        &self.parts
    }

    pub fn has_group(&self, id: SpanGroupId) -> bool {
        self.parts.get(id.part as usize).is_some_and(|part| (id.group as usize) < part.row_groups().len())
    }

    pub fn meta(&self, id: SpanGroupId) -> &SpanGroupMeta {
        &self.parts[id.part as usize].row_groups()[id.group as usize]
    }

    pub fn count_spans(&self, groups: &[SpanGroupId]) -> usize {
        groups.iter().map(|id| self.meta(*id).spans as usize).sum()
    }

    /// Returns the number of queriers for which some row groups are enough work.
    pub fn worthwhile_queriers(&self, groups: &[SpanGroupId], peers: &TracePeers<'_>) -> usize {
        (self.count_spans(groups) / peers.spans_per_querier).min(groups.len()).min(peers.querier_count)
    }

    /// Takes up to `count` shares from the start of `groups`. Each has at least `share_spans` spans, unless it ends them.
    /// Shares are consecutive in time, so that few traces are in two.
    pub fn take_shares<'g>(
        &self,
        groups: &mut &'g [SpanGroupId],
        count: usize,
        share_spans: usize,
    ) -> Vec<&'g [SpanGroupId]> {
        let mut shares = Vec::new();
        while shares.len() < count && !groups.is_empty() {
            let mut length = 1;
            let mut spans = self.count_spans(&groups[..1]);
            while length < groups.len() && spans < share_spans {
                spans += self.meta(groups[length]).spans as usize;
                length += 1;
            }
            let (share, rest) = groups.split_at(length);
            shares.push(share);
            *groups = rest;
        }
        shares
    }

    /// Returns the chosen row groups that the cutoff admits, those with the latest start first.
    pub fn newest_groups(&self, is_chosen: &dyn Fn(&SpanGroupMeta) -> bool) -> Vec<SpanGroupId> {
        let mut groups = Vec::new();
        for (part, opened) in (0..).zip(&self.parts) {
            let all = (0..).zip(opened.row_groups());
            let chosen = all.filter(|(_, meta)| self.cutoff.admits(meta.starts.max) && is_chosen(meta));
            groups.extend(chosen.map(|(group, _)| SpanGroupId { part, group }));
        }
        groups.sort_by_key(|id| Reverse(self.meta(*id).starts.max));
        groups
    }

    /// Divides the result of [`Self::newest_groups`] into batches, up to the cutoff. Each is announced when it is taken.
    pub fn batches<'g>(&'g self, mut groups: &'g [SpanGroupId]) -> impl Iterator<Item = &'g [SpanGroupId]> {
        let mut size = FIRST_BATCH_GROUPS;
        std::iter::from_fn(move || {
            let admitted = groups.iter().take(size).take_while(|id| self.cutoff.admits(self.meta(**id).starts.max));
            let batch = groups.split_off(..admitted.count()).filter(|batch| !batch.is_empty())?;
            size = MAX_BATCH_GROUPS.min(size * BATCH_GROWTH);
            self.announce(batch.to_vec());
            self.count_inspected(batch);
            Some(batch)
        })
    }

    fn count_inspected(&self, groups: &[SpanGroupId]) {
        let mut stats = lock(&self.stats);
        stats.row_groups += groups.len() as u64;
        stats.traces += groups.iter().map(|id| u64::from(self.meta(*id).traces)).sum::<u64>();
        stats.spans += self.count_spans(groups) as u64;
    }

    /// Tells the readahead which row groups are opened next.
    pub fn announce(&self, mut groups: Vec<SpanGroupId>) {
        groups.sort_unstable();
        groups.dedup();
        let runs = groups.chunk_by(|a, b| a.part == b.part && a.group + 1 == b.group).map(|run| {
            let first = run[0].group as usize;
            (self.parts[run[0].part as usize].reader().clone(), first..first + run.len())
        });
        self.readahead.announce(runs.collect());
    }

    /// Starts reading all columns of a row group.
    pub fn prefetch_all_columns(&self, id: SpanGroupId) {
        self.parts[id.part as usize].reader().prefetch_row_group(id.group as usize);
    }

    pub fn open(&self, id: SpanGroupId) -> ReadResult<Arc<dyn SpanTable>> {
        self.parts[id.part as usize].open_row_group(id.group as usize, &self.readahead)
    }

    /// Returns for each trace the row groups that may have it, sorted. Searches the parts that overlap `times`.
    pub fn locate(&self, ids: &[TraceId], times: TimeRange) -> ReadResult<Vec<Vec<SpanGroupId>>> {
        let wanted = WantedTraces::new(ids);
        let parts = || (0..).zip(&self.parts).filter(|(_, part)| part.times().overlaps(times));
        parts().for_each(|(_, part)| part.prefetch_traces(&wanted));
        let memory = self.new_charge();
        let mut located = vec![Vec::new(); ids.len()];
        for (part, opened) in parts() {
            let mut count = 0;
            opened.find_traces(&wanted, &mut |position, group| {
                located[position].push(SpanGroupId { part, group: group as u32 });
                count += 1;
            })?;
            memory.add(count * size_of::<SpanGroupId>())?;
        }
        for groups in &mut located {
            groups.sort_unstable();
            groups.dedup();
        }
        Ok(located)
    }

    /// Calls `work` with each number below `count`, also on idle threads. Stops at the first error.
    pub fn run_tasks(&self, count: usize, work: &(dyn Fn(usize) -> ReadResult<()> + Sync)) -> ReadResult<()> {
        let next = AtomicUsize::new(0);
        let take = || Some(next.fetch_add(1, Relaxed)).filter(|task| *task < count);
        let started = Instant::now();
        while started.elapsed() < SINGLE_THREAD_TIME {
            let Some(task) = take() else { return Ok(()) };
            work(task)?;
        }
        let remaining = count - next.load(Relaxed);
        let split = |threads: usize| Ok::<_, SourceError>(vec![(); threads.min(remaining)]);
        let run = |()| std::iter::from_fn(take).try_for_each(work).inspect_err(|_| next.store(count, Relaxed));
        run_parallel(self.source.spare_threads(), split, run)?.into_iter().collect()
    }
}

fn widen(range: TimeRange, margin: Duration) -> TimeRange {
    let margin = i64::try_from(margin.as_nanos()).unwrap_or(i64::MAX);
    TimeRange::new(range.min.saturating_sub(margin), range.max.saturating_add(margin))
}
