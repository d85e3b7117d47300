//! Makes up for missed evaluations of recording rules.
//!
//! The times of a group's evaluations are not saved, which would take a commit each time. A ruler that takes a group
//! over finds them in the recorded series.

use crate::counters::increment;
use crate::error::RulerError;
use crate::evaluate::{GroupEvaluation, LOOKBACK_MS, RuleEvaluator};
use crate::group::{RuleGroup, RuleSpec};
use crate::memory::GroupMemory;
use crate::record::recorded_labels;
use crate::schedule::GroupSchedule;
use crate::slot_lease::SlotLease;
use crate::storage::QueryTenants;
use model::duration::saturating_millis;
use model::{RuleLanguage, quoted};
use std::collections::{BTreeSet, HashSet};
use std::time::Duration;
use tokio::time::Instant;

/// The default of `limits.out_of_order_window`. Older samples would be refused.
const MAX_GAP_MS: i64 = 3_600_000;
/// Gaps of this age are found even if the group has been evaluated since.
const RECENT_GAP_MS: i64 = 10 * 60_000;
const MAX_MISSED_EVALUATIONS: i64 = 720;
const MAX_AGENT_WAIT: Duration = Duration::from_secs(120);

#[derive(Default)]
pub struct GroupBackfill {
    /// When this ruler took the group over, until the gap before that is known.
    unsearched_before: Option<i64>,
    missed: BTreeSet<i64>,
    /// The missed times from here on come first.
    resume_at: i64,
    not_before: Option<Instant>,
    /// The series of the previous step in the same gap.
    memory: Option<GroupMemory>,
}

impl GroupBackfill {
    pub fn search_gap_before(&mut self, time: i64) {
        self.unsearched_before = Some(time);
    }

    /// Adds the evaluations between two times, which are excluded.
    pub fn add_missed(&mut self, group: &RuleGroup, schedule: GroupSchedule, after: i64, before: i64) {
        if recording_rules(group).next().is_some() {
            let interval = schedule.interval_ms;
            let oldest = before - MAX_GAP_MS.min(MAX_MISSED_EVALUATIONS * interval);
            self.missed.extend((schedule.next_after(after.max(oldest))..before).step_by(interval as usize));
            self.missed.retain(|time| *time > oldest);
        }
    }

    /// After an outage, agents first have to send the rows that they have buffered.
    pub fn wait_for_agents(&mut self, group: &RuleGroup) {
        self.not_before = Some(Instant::now() + (2 * group.interval).min(MAX_AGENT_WAIT));
    }

    pub fn is_due(&self) -> bool {
        (self.unsearched_before.is_some() || !self.missed.is_empty()) && self.not_before < Some(Instant::now())
    }

    /// Searches the gap, or evaluates a missed time. Returns false if the step must be repeated later.
    pub async fn step(
        &mut self,
        evaluator: &RuleEvaluator,
        group: &RuleGroup,
        schedule: GroupSchedule,
        lease: &SlotLease,
        live: &mut GroupMemory,
    ) -> bool {
        if let Some(taken_over) = self.unsearched_before {
            match find_evaluations(evaluator, group, schedule, taken_over).await {
                Ok(done) => {
                    self.add_missed(group, schedule, done.first().copied().unwrap_or(taken_over), taken_over + 1);
                    self.missed.retain(|time| !done.contains(time));
                }
                Err(error) if error.is_transient() => return false,
                Err(error) => tracing::debug!(%error, "failed to find the last evaluations of a group"),
            }
            self.unsearched_before = None;
            return true;
        }

        let Some(time) = self.next_time() else { return true };
        let memory = self.memory.get_or_insert_with(|| GroupMemory::restore(group, None));
        let is_done = GroupEvaluation { evaluator, group, lease: Some(lease), memory, saved_checkpoint: &mut None }
            .backfill(time)
            .await;
        if is_done {
            increment(&evaluator.counters.backfilled_groups);
        }
        if !self.advance(time, is_done, saturating_millis(group.interval))
            && let Some(memory) = self.memory.take()
        {
            // The next regular evaluation ends those that it does not have.
            live.ended_series.extend(memory.rules.into_iter().filter_map(|rule| rule.last_series).flatten());
        }
        is_done
    }

    fn next_time(&self) -> Option<i64> {
        self.missed.range(self.resume_at..).next().or(self.missed.first()).copied()
    }

    /// Chooses the time after an attempt. Returns whether it is in the same gap.
    fn advance(&mut self, time: i64, is_done: bool, interval_ms: i64) -> bool {
        if is_done {
            self.missed.remove(&time);
            let continues = self.missed.contains(&(time + interval_ms));
            self.resume_at = if continues { time } else { i64::MIN };
            return continues;
        }

        // The rows of some times can be unreadable until an operator acts. Later gaps must not wait for that.
        self.resume_at = time;
        while self.missed.contains(&self.resume_at) {
            self.resume_at += interval_ms;
        }
        self.next_time() == Some(time)
    }
}

fn recording_rules(group: &RuleGroup) -> impl DoubleEndedIterator<Item = &RuleSpec> {
    group.rules.iter().filter(|rule| rule.alerting.is_none())
}

/// Returns the due times of recent evaluations, sorted. Begins with the last rule, so that an evaluation that was interrupted
/// is repeated. One with an empty result is repeated too, which does no harm.
async fn find_evaluations(
    evaluator: &RuleEvaluator,
    group: &RuleGroup,
    schedule: GroupSchedule,
    before: i64,
) -> Result<BTreeSet<i64>, RulerError> {
    let tenants = QueryTenants { owner: &group.tenant, sources: &[] };
    let offset = saturating_millis(group.query_offset);
    let interval = schedule.interval_ms;
    // Imported samples can be newer than the last due time. Steps beside the due times need a lookback that reaches these.
    let end = if interval <= LOOKBACK_MS { before } else { schedule.latest(before) } - offset;
    let selectors = recorded_selectors(group);
    let find = async |query: String, steps| {
        let memory = &mut evaluator.result_memory(group);
        evaluator.storage.query_earlier_series(tenants, RuleLanguage::PromQl, &query, steps, memory).await
    };
    for window in [RECENT_GAP_MS, MAX_GAP_MS] {
        let start = end - (window / interval + 1).min(MAX_MISSED_EVALUATIONS) * interval;
        for (position, selector) in selectors.iter().enumerate() {
            let query = format!("count_values('time', round(1000 * max(timestamp({selector}))))");
            let found = find(query, [start, end, interval]).await?;
            if !found.is_empty() {
                let times = found.iter().filter_map(|labels| labels.get("time")?.parse::<f64>().ok());
                return Ok(times.map(|time| schedule.same_interval(time as i64 + offset)).collect());
            }
            // A new group would otherwise search twice for each of its rules.
            if (window, position) == (RECENT_GAP_MS, 0)
                && find(any_sample_query(group), [end, end, interval]).await.is_ok_and(|found| found.is_empty())
            {
                return Ok(BTreeSet::new());
            }
        }
    }
    Ok(BTreeSet::new())
}

/// Returns the different selectors for the series of the recording rules, the last rule's first.
fn recorded_selectors(group: &RuleGroup) -> Vec<String> {
    let selector = |rule| {
        let labels = recorded_labels(rule, &Default::default());
        let matchers: Vec<_> =
            labels.iter().map(|(name, value)| format!("{}={}", quoted(name), quoted(value))).collect();
        format!("{{{}}}", matchers.join(","))
    };
    let mut seen = HashSet::new();
    recording_rules(group).rev().map(selector).filter(|selector| seen.insert(selector.clone())).collect()
}

/// Returns a query that has a result if a series with the name of a recording rule has a sample that the search can find.
fn any_sample_query(group: &RuleGroup) -> String {
    let names: BTreeSet<String> = recording_rules(group).map(|rule| regex_syntax::escape(&rule.name)).collect();
    let names = Vec::from_iter(names).join("|");
    let window = MAX_GAP_MS + saturating_millis(group.interval) + LOOKBACK_MS;
    format!("count(last_over_time({{__name__=~{names:?}}}[{window}ms]))")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_that_keeps_failing_holds_up_only_its_own_gap() {
        let mut backfill = GroupBackfill { missed: [10, 20, 50, 60, 90].into(), ..GroupBackfill::default() };
        let mut attempts = Vec::new();
        for _ in 0..7 {
            let time = backfill.next_time().expect("a missed time");
            attempts.push((time, backfill.advance(time, time != 10, 10)));
        }
        assert_eq!(attempts, [(10, false), (50, true), (60, false), (10, false), (90, false), (10, true), (10, true)]);
        assert_eq!(backfill.missed, [10, 20].into());
    }
}
