//! Chooses exemplars that are spread over time and over the groups, and have the greatest values there.

use super::series::MetricsExemplar;
use spans::{ColumnResult, SpanTable};

const MAX_EXEMPLARS: usize = 1_000;
/// Groups share this many candidates in each period.
const CANDIDATES_PER_PERIOD: usize = 8;

pub(super) struct ExemplarCandidates {
    max_exemplars: usize,
    /// A period has 2 to this power of steps.
    period_shift: u32,
    /// For each candidate, its value or negative infinity.
    values: Vec<f64>,
    /// Each has its group.
    candidates: Vec<Option<(u32, MetricsExemplar)>>,
}

impl ExemplarCandidates {
    pub fn new(max_exemplars: usize, step_count: usize) -> ExemplarCandidates {
        let max_exemplars = max_exemplars.min(MAX_EXEMPLARS);
        let period = step_count.div_ceil(max_exemplars.max(1)).next_power_of_two();
        let len = step_count.div_ceil(period) * CANDIDATES_PER_PERIOD;
        ExemplarCandidates {
            max_exemplars,
            period_shift: period.ilog2(),
            values: vec![f64::NEG_INFINITY; len],
            candidates: vec![None; len],
        }
    }

    #[inline]
    fn position(&self, group: u32, step: usize) -> usize {
        (step >> self.period_shift) * CANDIDATES_PER_PERIOD + group as usize % CANDIDATES_PER_PERIOD
    }

    /// Takes the row, group, step and value of spans. Ids are read only if one of them becomes a candidate.
    pub fn offer_rows(
        &mut self,
        table: &dyn SpanTable,
        starts: &[i64],
        spans: impl Iterator<Item = (u32, u32, usize, f64)>,
    ) -> ColumnResult<()> {
        if self.max_exemplars == 0 {
            return Ok(());
        }
        for (row, group, step, value) in spans {
            if value > self.values[self.position(group, step)] {
                let fragments = table.fragments()?;
                let trace_id = fragments[fragments.partition_point(|fragment| fragment.rows.end <= row)].id;
                self.offer(group, step, MetricsExemplar { trace_id, time: starts[row as usize], value });
            }
        }
        Ok(())
    }

    pub fn offer(&mut self, group: u32, step: usize, exemplar: MetricsExemplar) {
        self.offer_at(self.position(group, step), group, exemplar);
    }

    fn offer_at(&mut self, position: usize, group: u32, exemplar: MetricsExemplar) {
        if exemplar.value > self.values[position] {
            self.values[position] = exemplar.value;
            self.candidates[position] = Some((group, exemplar));
        }
    }

    pub fn merge(&mut self, other: ExemplarCandidates) {
        for (position, candidate) in other.candidates.into_iter().enumerate() {
            candidate.into_iter().for_each(|(group, exemplar)| self.offer_at(position, group, exemplar));
        }
    }

    /// Returns all candidates with their groups.
    pub fn into_candidates(self) -> Vec<(u32, MetricsExemplar)> {
        self.candidates.into_iter().flatten().collect()
    }

    /// Returns the exemplars with their groups. Each period gets one before any gets a second, and groups take turns.
    pub fn finish(self) -> Vec<(u32, MetricsExemplar)> {
        let mut ranked = Vec::new();
        for (period, candidates) in self.candidates.chunks(CANDIDATES_PER_PERIOD).enumerate() {
            let present: Vec<_> = candidates.iter().flatten().collect();
            ranked
                .extend(present.iter().enumerate().map(|(at, candidate)| ((at + period) % present.len(), **candidate)));
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        ranked.into_iter().take(self.max_exemplars).map(|(_, candidate)| candidate).collect()
    }
}
