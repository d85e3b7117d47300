//! Divides a long search among queriers.
//!
//! Each finds the candidates of some row groups, and evaluates their whole traces from all parts. A trace with
//! candidates in two shares gives the same match twice, and is kept once.
//!
//! The row groups are shared in growing rounds, newest first, because most searches end early. If a share fails, the
//! matches of all rounds are dropped, and the scan goes on alone.

use super::trace_match::TraceMatch;
use super::{FirstTraces, TraceSearchOptions, TraceSearchResult};
use crate::error::{ReadResult, invalid_message};
use crate::scan::part_set::{BATCH_GROWTH, MAX_BATCH_GROUPS, PartSet, SpanGroupId, TraceScanStats};
use crate::scan::whole_traces::{CandidateRule, ShareOutcome, WholeTraceScan};
use crate::source::{TracePeers, TraceSource};
use eval::source::SourceError;
use serde::{Deserialize, Serialize};
use spans::SpanTable;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use traceql::SpansetPipeline;

/// In a round, each querier scans up to this many times the spans that all have scanned before.
const ROUND_GROWTH: usize = 2;

#[derive(Serialize, Deserialize)]
struct SearchShare {
    options: TraceSearchOptions,
    /// Newest first.
    groups: Vec<SpanGroupId>,
    rule: CandidateRule,
    cutoff: i64,
}

#[derive(Serialize, Deserialize)]
struct SearchShareResult {
    matches: Vec<TraceMatch>,
    has_candidates: bool,
    stats: TraceScanStats,
}

/// Returns the same traces as [`crate::search()`]. Peers take part once the next batch is expected to end later than
/// `share_after`. They pass their tasks to [`evaluate_search_task`].
pub fn search_with_peers(
    source: &dyn TraceSource,
    pipeline: &SpansetPipeline,
    options: &TraceSearchOptions,
    peers: &TracePeers<'_>,
    share_after: Duration,
) -> Result<TraceSearchResult, SourceError> {
    if options.limit == 0 {
        return Ok(TraceSearchResult::default());
    }
    let parts = PartSet::for_traces(source, options.range)?;
    let first = FirstTraces::new(&parts, pipeline, options);
    let shared = SharedTraceSearch {
        first: &first,
        peers,
        share_after,
        started: Instant::now(),
        has_failed: AtomicBool::new(false),
    };

    let visit = |table: &dyn SpanTable, positions: &[u32]| first.evaluate(table, positions);
    let sharer = |groups: &[SpanGroupId], rule: CandidateRule| shared.offer(groups, rule);
    let scan = WholeTraceScan::new(&parts, Some(pipeline), options.range, &visit);
    scan.expecting(options.limit).shared_by(&sharer).run()?;
    Ok(TraceSearchResult { traces: first.finish(), stats: parts.stats() })
}

/// Evaluates one share of [`search_with_peers`], and returns its encoded result.
pub fn evaluate_search_task(
    source: &dyn TraceSource,
    pipeline: &SpansetPipeline,
    task: &[u8],
) -> Result<Vec<u8>, SourceError> {
    let SearchShare { options, groups, rule, cutoff } = postcard::from_bytes(task).map_err(invalid_message)?;
    let parts = PartSet::for_traces(source, options.range)?;
    if !groups.iter().all(|group| parts.has_group(*group)) {
        return Err(invalid_message("a row group is not in its part"));
    }
    parts.cutoff.raise(cutoff);

    let first = FirstTraces::new(&parts, pipeline, &options);
    let visit = |table: &dyn SpanTable, positions: &[u32]| first.evaluate(table, positions);
    let scan = WholeTraceScan::new(&parts, Some(pipeline), options.range, &visit);
    let has_candidates = scan.expecting(options.limit).run_share(&groups, rule)?;
    let result = SearchShareResult { matches: first.into_matches(), has_candidates, stats: parts.stats() };
    postcard::to_vec(&result).map_err(invalid_message)
}

struct SharedTraceSearch<'s> {
    first: &'s FirstTraces<'s>,
    peers: &'s TracePeers<'s>,
    share_after: Duration,
    started: Instant,
    has_failed: AtomicBool,
}

impl SharedTraceSearch<'_> {
    fn offer(&self, groups: &[SpanGroupId], rule: CandidateRule) -> ReadResult<ShareOutcome> {
        if self.has_failed.load(Relaxed) || !self.takes_long() {
            return Ok(ShareOutcome::Declined);
        }
        let groups = self.admitted(groups, self.first.parts.cutoff.get());
        if self.first.parts.worthwhile_queriers(groups, self.peers) < 2 {
            return Ok(ShareOutcome::Declined);
        }

        let outcome = self.scan_in_rounds(groups, rule)?;
        self.has_failed.store(matches!(outcome, ShareOutcome::Declined), Relaxed);
        Ok(outcome)
    }

    fn takes_long(&self) -> bool {
        let scanned = self.first.parts.stats().row_groups as usize;
        if scanned == 0 {
            return false;
        }
        let after_next_batch = scanned + MAX_BATCH_GROUPS.min(scanned * BATCH_GROWTH);
        self.started.elapsed().mul_f64(after_next_batch as f64 / scanned as f64) >= self.share_after
    }

    fn admitted<'g>(&self, groups: &'g [SpanGroupId], cutoff: i64) -> &'g [SpanGroupId] {
        &groups[..groups.partition_point(|group| self.first.parts.meta(*group).starts.max >= cutoff)]
    }

    fn scan_in_rounds(&self, mut groups: &[SpanGroupId], rule: CandidateRule) -> ReadResult<ShareOutcome> {
        let FirstTraces { parts, pipeline, options, .. } = *self.first;
        let found = FirstTraces::new(parts, pipeline, options);
        let mut cutoff = parts.cutoff.get();
        let mut has_candidates = false;
        while !groups.is_empty() {
            let mut tasks = Vec::new();
            for share in self.take_round(&mut groups) {
                let task = SearchShare { options: *options, groups: share.to_vec(), rule, cutoff };
                tasks.push(postcard::to_vec(&task).map_err(invalid_message)?);
            }
            let Some(results) = (self.peers.run_tasks)(parts.parts(), tasks)? else {
                return Ok(ShareOutcome::Declined);
            };

            for result in results {
                let result: SearchShareResult = postcard::from_bytes(&result).map_err(invalid_message)?;
                has_candidates |= result.has_candidates;
                parts.add_inspected(result.stats);
                for trace in result.matches {
                    cutoff = cutoff.max(found.keep(trace)?);
                }
            }
            groups = self.admitted(groups, cutoff);
        }

        for trace in found.into_matches() {
            self.first.insert(trace)?;
        }
        Ok(ShareOutcome::Scanned { has_candidates })
    }

    /// Takes the shares of the next round from the start of `groups`.
    fn take_round<'g>(&self, groups: &mut &'g [SpanGroupId]) -> Vec<&'g [SpanGroupId]> {
        let parts = self.first.parts;
        let count = parts.worthwhile_queriers(groups, self.peers).max(1);
        let max_spans = self.peers.spans_per_querier.max(ROUND_GROWTH * parts.stats().spans as usize);
        let share_spans = max_spans.min(parts.count_spans(groups).div_ceil(count));
        parts.take_shares(groups, count, share_spans)
    }
}
