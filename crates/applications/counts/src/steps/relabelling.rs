//! Hands a count over to a rule that differs only in its static labels.
//!
//! If the new rule counted its history, a sum over the metric would have those lines twice. So the two divide the time.
//! The former one ends with its last finished sample, and goes on counting the late and deleted lines of its intervals.

use crate::step_context::{StepContext, interval_at};
use control::catalog::counts::{CountDefinition, CountProgress};
use model::Signal;

/// Each takes a step after every flush, and a label can change with every deploy.
const MAX_FORMER_RULES: usize = 4;

/// Returns the last interval that a removed rule keeps counting, if a new one takes over after it.
pub fn find_handover(context: &StepContext, progress: &CountProgress) -> Option<i64> {
    let counts = context.catalog.tenant_counts(&context.tenant)?;
    // Members of 0.4.0 would forget the end.
    if progress.until_ms.is_some() || !counts.allows_several_writers {
        return None;
    }
    let has_successor = counts.rules.iter().any(|(name, rule)| {
        is_relabelled(&progress.definition, rule) && !counts.progress.get(name).is_some_and(|own| own.follows(rule))
    });
    let last_ms = find_last_interval(context, &context.name, progress);
    if has_successor && last_ms > i64::MIN { Some(last_ms) } else { None }
}

/// Whether a new rule must wait until a removed one has ended or handed over.
pub fn awaits_handover(context: &StepContext, rule: &CountDefinition) -> bool {
    let Some(counts) = context.catalog.tenant_counts(&context.tenant) else { return false };
    counts.progress.iter().any(|(name, other)| {
        other.until_ms.is_none() && !counts.rules.contains_key(name) && is_relabelled(&other.definition, rule)
    })
}

/// Whether a removed rule goes on: it has kept some intervals, its metric is still recorded, and its lines have not expired.
pub fn counts_late_lines(context: &StepContext, progress: &CountProgress) -> bool {
    let Some(counts) = context.catalog.tenant_counts(&context.tenant) else { return false };
    let is_newer = |other: &&CountProgress| {
        other.until_ms > progress.until_ms
            && has_kept_intervals(other)
            && is_relabelled(&other.definition, &progress.definition)
    };
    has_kept_intervals(progress)
        && counts.rules.values().any(|rule| has_same_metric(rule, &progress.definition))
        && progress.line_times().max >= context.limits.retention.oldest_time(Signal::Logs, context.now_ms)
        && counts.progress.values().filter(is_newer).count() < MAX_FORMER_RULES
}

/// Returns the time after which a starting rule counts, or `i64::MIN`. `before` is its progress under another definition.
pub fn find_start(context: &StepContext, rule: &CountDefinition, before: Option<&CountProgress>) -> i64 {
    let Some(counts) = context.catalog.tenant_counts(&context.tenant) else { return i64::MIN };
    let mut start_ms = i64::MIN;
    for (name, other) in counts.progress.iter().chain(&counts.ended) {
        if counts.rules.contains_key(name) {
            continue;
        }
        let end_ms = other.until_ms.unwrap_or_else(|| find_last_interval(context, name, other));
        let has_taken_over =
            has_same_metric(&other.definition, rule) && before.is_some_and(|own| own.since_ms >= end_ms);
        if has_taken_over || is_relabelled(&other.definition, rule) {
            start_ms = start_ms.max(end_ms);
        }
    }

    // A change that is undone before the other labels have a finished sample leaves the rule all its intervals.
    match before {
        Some(own) if own.until_ms >= Some(start_ms) && own.definition.counts_like(rule) => own.since_ms,
        _ => start_ms,
    }
}

/// Returns the end of the last finished interval with samples, of a count or of those before it. Otherwise `i64::MIN`.
fn find_last_interval(context: &StepContext, name: &str, progress: &CountProgress) -> i64 {
    let interval_ms = progress.definition.interval_ms.max(1);
    // A former definition can have had shorter intervals.
    let ends = context.catalog.count_blocks(&context.tenant, name).map(|block| interval_at(block.max, interval_ms).max);
    let open_ms = context.now_ms - context.now_ms.rem_euclid(interval_ms);
    ends.map(|end_ms| end_ms.min(open_ms)).fold(progress.since_ms, i64::max)
}

fn has_kept_intervals(progress: &CountProgress) -> bool {
    progress.until_ms.is_some_and(|until_ms| until_ms > progress.since_ms)
}

fn is_relabelled(one: &CountDefinition, other: &CountDefinition) -> bool {
    one.outputs
        .iter()
        .zip(&other.outputs)
        .any(|(a, b)| a.record == b.record && a.expr == b.expr && a.labels != b.labels)
}

fn has_same_metric(one: &CountDefinition, other: &CountDefinition) -> bool {
    one.outputs.iter().zip(&other.outputs).any(|(a, b)| a.record == b.record)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{commit_progress, define_rules, new_context};
    use control::catalog::counts::CountOutput;

    const MIN: i64 = i64::MIN;

    /// The first letter is the static label, and the name of the count. The second is the expression.
    fn define(rule: &str) -> (String, CountDefinition) {
        let (label, expr) = rule.split_at(1);
        let output = CountOutput { record: "m".into(), labels: [("v".into(), label.into())].into(), expr: expr.into() };
        (label.to_owned(), CountDefinition::new(10, vec![output]))
    }

    /// Each count has a rule, `since_ms` and `until_ms`.
    fn with_counts(counts: &[(&str, i64, Option<i64>)], rule: &str) -> StepContext {
        let mut context = new_context(1);
        for &(rule, since_ms, until_ms) in counts {
            let (name, definition) = define(rule);
            context.name = name;
            commit_progress(&mut context, CountProgress { since_ms, until_ms, ..CountProgress::new(definition, 0) });
        }
        define_rules(&mut context, [define(rule)].into());
        context
    }

    #[test]
    fn a_rule_begins_where_other_labels_have_ended() {
        for (counts, rule, start_ms) in [
            (&[("ax", MIN, Some(10))][..], "bx", 10),
            (&[("ax", MIN, Some(10))], "by", MIN),
            (&[("ax", MIN, Some(10)), ("bx", 10, Some(20))], "cx", 20),
            // An edit, also if the former rule has no recorded end.
            (&[("ax", MIN, Some(10)), ("bx", 10, None)], "by", 10),
            (&[("ax", 10, None), ("bx", 10, None)], "by", 10),
            // The labels return, after the others have got a sample and before.
            (&[("ax", MIN, Some(10)), ("bx", 10, Some(20))], "ax", 20),
            (&[("ax", MIN, Some(10)), ("bx", 10, Some(10))], "ax", MIN),
        ] {
            let context = with_counts(counts, rule);
            let (name, definition) = define(rule);
            let before = context.catalog.count_progress(&context.tenant, &name);
            assert_eq!(find_start(&context, &definition, before), start_ms, "{counts:?} {rule}");
        }
    }

    #[test]
    fn a_rule_without_samples_passes_on_its_start() {
        let context = with_counts(&[("ax", MIN, Some(10)), ("by", 10, None)], "cy");
        assert!(awaits_handover(&context, &define("cy").1));
        assert_eq!(find_handover(&context, context.progress().expect("started")), Some(10));
    }

    #[test]
    fn the_last_four_former_rules_with_intervals_go_on() {
        let rules = ["ax", "bx", "cx", "dx", "ex"];
        let mut counts = Vec::from_iter((0..).zip(rules).map(|(at, rule)| (rule, 10 * at, Some(10 * at + 10))));
        counts.push(("fx", 40, Some(40)));
        let context = with_counts(&counts, "gx");
        let all = &context.catalog.tenant_counts(&context.tenant).expect("counts").progress;
        let going_on = all.iter().filter(|(_, own)| counts_late_lines(&context, own)).map(|(name, _)| name.as_str());
        assert_eq!(String::from_iter(going_on), "bcde");
    }
}
