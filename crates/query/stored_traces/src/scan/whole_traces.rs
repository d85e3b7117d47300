//! Passes each trace that has a span in a range to a visitor, once and with all its spans.
//!
//! Row groups are scanned for candidates: fragments with a span that a match needs. The trace indexes then tell where
//! else their traces are. The newest come first. A trace starts no later than any of its fragments, so candidates and
//! row groups before the cutoff can be skipped.
//!
//! A trace that is longer than the maximum duration can be passed in pieces, but none of its spans is passed twice.

use super::join_plan::{JoinBatch, LocatedTrace, plan_joins};
use super::part_set::{BATCH_GROWTH, MAX_BATCH_GROUPS, PartSet, SpanGroupId};
use crate::error::{ReadResult, column_error, traceql_error};
use eval::source::SourceError;
use model::{MemoryReservation, Reason, TimeRange, lock};
use serde::{Deserialize, Serialize};
use spans::{NumberField, SpanTable, TraceFragment, TraceId};
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::sync::{Mutex, PoisonError};
use traceql::SpansetPipeline;
use traces::SpanGroupMeta;

/// Looking up all traces of a row group costs about as much as filtering this many row groups.
const FILTERED_GROUPS_PER_LOOKUP: usize = 8;
/// The same for a filter that has matched nothing, which text filters and attribute keys usually decide.
const SKIPPED_GROUPS_PER_LOOKUP: usize = 32;
/// The memory of a candidate until it has been visited.
const CANDIDATE_BYTES: usize = 160;

/// Takes a table and ascending positions of its fragments, at least one. Each is a whole trace.
pub(crate) type WholeTraceVisitor<'v> = dyn Fn(&dyn SpanTable, &[u32]) -> ReadResult<()> + Sync + 'v;

/// Is offered the remaining row groups of a scan before each batch.
pub(crate) type ScanSharer<'v> = dyn Fn(&[SpanGroupId], CandidateRule) -> ReadResult<ShareOutcome> + Sync + 'v;

pub(crate) enum ShareOutcome {
    Declined,
    /// All row groups were scanned, and their traces visited.
    Scanned {
        has_candidates: bool,
    },
}

/// A fragment of a trace that may match.
#[derive(Clone, Copy)]
struct TraceCandidate {
    id: TraceId,
    group: SpanGroupId,
    times: TimeRange,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum CandidateRule {
    /// The fragments that pass the candidate filter.
    Filtered,
    /// The traces in the range that continue in a row group outside of it.
    ContinuedOutside,
}

pub(crate) struct WholeTraceScan<'s> {
    parts: &'s PartSet<'s>,
    /// Has a candidate filter.
    pipeline: Option<&'s SpansetPipeline>,
    required_id: Option<TraceId>,
    range: TimeRange,
    visit: &'s WholeTraceVisitor<'s>,
    /// How many candidates are visited before the cutoff is first checked again.
    first_candidates: usize,
    has_candidates: bool,
    sharer: Option<&'s ScanSharer<'s>>,
    /// Whether other scans have the other row groups of the query.
    is_share: bool,
    /// Row groups whose traces other shares visit, with the ids of their candidates once these are needed.
    ceded: HashMap<(SpanGroupId, CandidateRule), Option<HashSet<TraceId>>>,
    /// The fragments that were joined with others. One that has no other near it is found only once anyway.
    joined: HashSet<(TraceId, SpanGroupId)>,
    joined_memory: MemoryReservation,
}

impl<'s> WholeTraceScan<'s> {
    /// Traces that `pipeline` cannot match may be left out. `parts` must come from [`PartSet::for_traces`].
    pub fn new(
        parts: &'s PartSet<'s>,
        pipeline: Option<&'s SpansetPipeline>,
        range: TimeRange,
        visit: &'s WholeTraceVisitor<'s>,
    ) -> WholeTraceScan<'s> {
        WholeTraceScan {
            pipeline: pipeline.and_then(candidate_filter),
            required_id: pipeline.and_then(SpansetPipeline::required_trace_id),
            first_candidates: usize::MAX,
            has_candidates: false,
            sharer: None,
            is_share: false,
            ceded: HashMap::new(),
            joined: HashSet::new(),
            joined_memory: parts.new_charge(),
            parts,
            range,
            visit,
        }
    }

    /// For a visitor that may raise the cutoff after this many traces.
    pub fn expecting(self, traces: usize) -> WholeTraceScan<'s> {
        WholeTraceScan { first_candidates: traces.max(1), ..self }
    }

    /// For a visitor to which it makes no difference if a trace is passed twice. Several shares can find the same one.
    pub fn shared_by(self, sharer: &'s ScanSharer<'s>) -> WholeTraceScan<'s> {
        WholeTraceScan { sharer: Some(sharer), ..self }
    }

    /// Leaves out the traces that have a candidate in these row groups, so that only one share visits each trace.
    pub fn ceding(self, groups: &[(SpanGroupId, CandidateRule)]) -> WholeTraceScan<'s> {
        WholeTraceScan { ceded: groups.iter().map(|group| (*group, None)).collect(), ..self }
    }

    /// Scans some of the row groups of a query. Returns whether they have candidates.
    ///
    /// # Errors
    /// A trace would be passed in pieces that depend on the other shares.
    pub fn run_share(mut self, groups: &[SpanGroupId], rule: CandidateRule) -> ReadResult<bool> {
        self.is_share = true;
        self.scan(groups, rule)?;
        Ok(self.has_candidates)
    }

    pub fn run(mut self) -> ReadResult<()> {
        let range = self.range;
        if let Some(id) = self.required_id {
            let groups = self.parts.locate(&[id], TimeRange::ALL)?.concat();
            return self.visit_located(Vec::from_iter((!groups.is_empty()).then_some(LocatedTrace { id, groups })));
        }
        self.scan(&inside_groups(self.parts, range), CandidateRule::Filtered)?;
        if self.pipeline.is_some() {
            let (groups, rule) = plan_outside(self.parts, range, self.has_candidates);
            self.scan(&groups, rule)?;
        }
        Ok(())
    }

    /// Like [`Self::run`], for the traces that have a candidate in the chosen row groups.
    pub fn run_on(mut self, is_chosen: &dyn Fn(&SpanGroupMeta) -> bool) -> ReadResult<()> {
        self.scan(&self.parts.newest_groups(is_chosen), CandidateRule::Filtered)
    }

    fn scan(&mut self, groups: &[SpanGroupId], rule: CandidateRule) -> ReadResult<()> {
        let parts = self.parts;
        let mut batches = parts.batches(groups);
        let mut rest = groups;
        loop {
            if let Some(sharer) = self.sharer
                && let ShareOutcome::Scanned { has_candidates } = sharer(rest, rule)?
            {
                self.has_candidates |= has_candidates;
                return Ok(());
            }
            let Some(groups) = batches.next() else { return Ok(()) };
            rest = &rest[groups.len()..];

            let memory = parts.new_charge();
            let candidates = Mutex::new(Vec::new());
            parts.run_tasks(groups.len(), &|task| {
                let found = self.find_candidates(groups[task], rule)?;
                memory.add(found.len() * CANDIDATE_BYTES)?;
                lock(&candidates).extend(found);
                Ok(())
            })?;
            self.visit_newest(candidates.into_inner().unwrap_or_else(PoisonError::into_inner), rule)?;
        }
    }

    fn find_candidates(&self, group: SpanGroupId, rule: CandidateRule) -> ReadResult<Vec<TraceCandidate>> {
        let table = self.parts.open(group)?;
        let rows = match self.pipeline.filter(|_| rule == CandidateRule::Filtered) {
            Some(pipeline) => pipeline.candidate_rows(&*table, &self.parts.eval_budget).map_err(traceql_error)?,
            None => None,
        };
        if rows.as_ref().is_some_and(|rows| rows.is_empty()) {
            return Ok(Vec::new());
        }
        let is_candidate = |fragment: &&TraceFragment| match rule {
            CandidateRule::Filtered => rows.as_ref().is_none_or(|rows| rows.has_any_in(fragment.rows.clone())),
            CandidateRule::ContinuedOutside => fragment.times.overlaps(self.range),
        };
        let fragments = table.fragments().map_err(column_error)?.iter().filter(is_candidate);
        Ok(fragments.map(|fragment| TraceCandidate { id: fragment.id, group, times: fragment.times }).collect())
    }

    /// Visits more and more candidates at a time, up to the cutoff.
    fn visit_newest(&mut self, mut candidates: Vec<TraceCandidate>, rule: CandidateRule) -> ReadResult<()> {
        self.has_candidates |= !candidates.is_empty();
        candidates.sort_unstable_by_key(|candidate| Reverse(candidate.times.min));
        let mut rest = &candidates[..];
        let mut count = self.first_candidates;
        loop {
            let admitted = rest.partition_point(|candidate| self.parts.cutoff.admits(candidate.times.min));
            if admitted == 0 {
                return Ok(());
            }
            let (newest, older) = rest.split_at(admitted.min(count));
            let traces = self.locate_new_traces(newest.to_vec(), rule)?;
            self.visit_located(traces)?;
            rest = older;
            count = count.saturating_mul(BATCH_GROWTH);
        }
    }

    fn visit_located(&self, traces: Vec<LocatedTrace>) -> ReadResult<()> {
        let parts = self.parts;
        let joins = plan_joins(parts, traces)?;
        for joins in joins.chunks(MAX_BATCH_GROUPS) {
            parts.announce(joins.iter().flat_map(JoinBatch::groups).take(2 * MAX_BATCH_GROUPS).collect());
            parts.run_tasks(joins.len(), &|task| {
                joins[task].run(parts, |table, fragments| self.visit_in_range(table, fragments))
            })?;
        }
        Ok(())
    }

    /// Adds to each candidate the other fragments in row groups near its own. Leaves out the fragments that were visited
    /// before, and the traces that cannot have a span in the range.
    fn locate_new_traces(
        &mut self,
        mut candidates: Vec<TraceCandidate>,
        rule: CandidateRule,
    ) -> ReadResult<Vec<LocatedTrace>> {
        let parts = self.parts;
        // This relation is symmetric, so no fragment is visited alone and then joined with another.
        let window_of = |candidate: &TraceCandidate| parts.trace_window(parts.meta(candidate.group).times);
        candidates.retain(|candidate| !self.joined.contains(&(candidate.id, candidate.group)));
        candidates.sort_by_key(|candidate| candidate.id);
        let by_trace = || candidates.chunk_by(|a, b| a.id == b.id);
        let ids: Vec<TraceId> = by_trace().map(|fragments| fragments[0].id).collect();
        let Some(window) = candidates.iter().map(window_of).reduce(TimeRange::union) else { return Ok(Vec::new()) };

        // A very long span also holds together the fragments that lie within it.
        let times_of = |group: &SpanGroupId| parts.meta(*group).times;
        // A share also needs the fragments that are near those of a trace.
        let searched = |times| if self.is_share { parts.trace_window(times) } else { times };
        let mut located = parts.locate(&ids, searched(window))?;
        let reach = located.iter().flatten().map(times_of).fold(window, TimeRange::union);
        if reach != window {
            located = parts.locate(&ids, searched(reach))?;
        }

        let mut traces = Vec::new();
        for (fragments, located) in by_trace().zip(located) {
            for candidate in fragments {
                let is_new = |group: &SpanGroupId| !self.joined.contains(&(candidate.id, *group));
                if !is_new(&candidate.group) {
                    continue;
                }
                let window = window_of(candidate);
                let new_groups = || located.iter().filter(|group| is_new(group));
                let near = new_groups().map(times_of).filter(|times| times.overlaps(window));
                let reach = near.fold(window, TimeRange::union);
                if self.is_share {
                    self.check_one_piece(&located, reach)?;
                }
                let groups = new_groups().filter(|group| times_of(group).overlaps(reach)).copied().collect();
                let trace = LocatedTrace { id: candidate.id, groups };
                if self.is_needed(candidate, &trace.groups, rule) && !self.is_ceded(&trace)? {
                    self.remember_joined(&trace)?;
                    traces.push(trace);
                }
            }
        }
        Ok(traces)
    }

    /// Checks that the row groups of a trace within and near `reach` are all near each other. A scan then joins the same
    /// fragments, whichever of them it finds first.
    fn check_one_piece(&self, groups: &[SpanGroupId], reach: TimeRange) -> ReadResult<()> {
        let around = self.parts.trace_window(reach);
        let times = groups.iter().map(|group| self.parts.meta(*group).times).filter(|times| times.overlaps(around));
        let first_end = times.clone().map(|times| times.max).min().unwrap_or(i64::MAX);
        let last_start = times.map(|times| times.min).max().unwrap_or(i64::MIN);
        if last_start <= self.parts.trace_window(TimeRange::new(first_end, first_end)).max {
            return Ok(());
        }
        Err(SourceError::new(Reason::Unprocessable, "a trace is longer than limits.traces.max_duration"))
    }

    fn is_needed(&self, candidate: &TraceCandidate, groups: &[SpanGroupId], rule: CandidateRule) -> bool {
        let is_inside = |group: &SpanGroupId| self.parts.meta(*group).times.overlaps(self.range);
        match rule {
            CandidateRule::Filtered if groups.len() == 1 => candidate.times.overlaps(self.range),
            CandidateRule::Filtered => groups.iter().any(is_inside),
            CandidateRule::ContinuedOutside => !groups.iter().all(is_inside),
        }
    }

    fn is_ceded(&mut self, trace: &LocatedTrace) -> ReadResult<bool> {
        if self.ceded.is_empty() || trace.groups.len() == 1 {
            return Ok(false);
        }
        for group in &trace.groups {
            for rule in [CandidateRule::Filtered, CandidateRule::ContinuedOutside] {
                let key = (*group, rule);
                if matches!(self.ceded.get(&key), Some(None)) {
                    let candidates = self.find_candidates(*group, rule)?;
                    self.joined_memory.add(candidates.len() * 2 * size_of::<TraceId>())?;
                    self.ceded.insert(key, Some(candidates.iter().map(|candidate| candidate.id).collect()));
                }
                if matches!(self.ceded.get(&key), Some(Some(ids)) if ids.contains(&trace.id)) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    fn remember_joined(&mut self, trace: &LocatedTrace) -> ReadResult<()> {
        if trace.groups.len() > 1 {
            self.joined_memory.add(trace.groups.len() * 2 * size_of::<(TraceId, SpanGroupId)>())?;
            self.joined.extend(trace.groups.iter().map(|group| (trace.id, *group)));
        }
        Ok(())
    }

    fn visit_in_range(&self, table: &dyn SpanTable, positions: Vec<u32>) -> ReadResult<()> {
        let fragments = table.fragments().map_err(column_error)?;
        let mut in_range = Vec::with_capacity(positions.len());
        for position in positions {
            if has_span_in(table, &fragments[position as usize], self.range)? {
                in_range.push(position);
            }
        }
        if in_range.is_empty() { Ok(()) } else { (self.visit)(table, &in_range) }
    }
}

/// Returns the pipeline if it can rule out fragments.
pub(crate) fn candidate_filter(pipeline: &SpansetPipeline) -> Option<&SpansetPipeline> {
    Some(pipeline).filter(|pipeline| pipeline.has_candidate_filter() && !pipeline.matches_all())
}

/// Returns the row groups that are scanned first.
pub(crate) fn inside_groups(parts: &PartSet<'_>, range: TimeRange) -> Vec<SpanGroupId> {
    parts.newest_groups(&|meta| meta.times.overlaps(range))
}

/// Returns the cheaper scan for the traces whose only candidate fragments are in row groups outside of the range.
/// `has_candidates` is about the row groups inside.
pub(crate) fn plan_outside(
    parts: &PartSet<'_>,
    range: TimeRange,
    has_candidates: bool,
) -> (Vec<SpanGroupId>, CandidateRule) {
    let window = parts.trace_window(range);
    let inside = inside_groups(parts, range);
    let outside = parts.newest_groups(&|meta| !meta.times.overlaps(range) && meta.times.overlaps(window));
    let lookup_cost = if has_candidates { FILTERED_GROUPS_PER_LOOKUP } else { SKIPPED_GROUPS_PER_LOOKUP };
    match parts.count_spans(&outside) <= parts.count_spans(&inside) * lookup_cost {
        true => (outside, CandidateRule::Filtered),
        false => (inside, CandidateRule::ContinuedOutside),
    }
}

/// Whether a span of the fragment overlaps the range. A pause between its spans does not count.
fn has_span_in(table: &dyn SpanTable, fragment: &TraceFragment, range: TimeRange) -> ReadResult<bool> {
    if range.contains(fragment.times.min) || range.contains(fragment.times.max) {
        return Ok(true);
    }
    let starts = table.numbers(NumberField::Start).map_err(column_error)?;
    let durations = table.numbers(NumberField::Duration).map_err(column_error)?;
    let times_of = |row: usize| TimeRange::new(starts[row], starts[row].saturating_add(durations[row].max(0)));
    Ok(fragment.rows.clone().any(|row| times_of(row as usize).overlaps(range)))
}
