//! What the planner and the status make of a catalog.

use crate::figures::HOUR_MS;
use crate::planner::{CountStep, plan_step};
use crate::status::{list_rules, rule_statuses};
use crate::step_context::{NANOS_PER_MILLI, StepContext, StepPacing};
use crate::steps::lines::MAX_STEP_ROWS;
use control::catalog::counts::{
    CountChange, CountCommand, CountDefinition, CountDefinitions, CountOutput, CountProgress, CountStatus,
};
use control::catalog::{Catalog, CatalogCommand, CatalogReply, SegmentEntry, TenantEntry};
use control::deletes::{DeleteCommand, DeleteReply};
use model::{ShardId, Signal, TenantId};
use std::sync::Arc;

const NAME: &str = "downloads";
const MINUTE_MS: i64 = 60_000;
/// The time of all lines, and of their flush.
const FLUSH_MS: i64 = 10 * MINUTE_MS;
const PACING: StepPacing = StepPacing { max_delay_ms: 2 * HOUR_MS, is_resting: false };

fn define(interval_ms: i64) -> CountDefinition {
    let output = CountOutput { record: NAME.into(), labels: Default::default(), expr: String::new() };
    CountDefinition::new(interval_ms, vec![output])
}

/// The catalog has one segment, whose arrival is 1.
pub fn new_context(rows: u64) -> StepContext {
    let tenant = TenantId::anonymous();
    let time = FLUSH_MS * NANOS_PER_MILLI;
    let segment = SegmentEntry {
        name: "1".into(),
        shard: ShardId::new(Signal::Logs, 0),
        level: 0,
        after: 0,
        through: 1,
        term: 1,
        created: FLUSH_MS,
        order: 0,
        rows,
        raw_bytes: 1,
        bytes: 1,
        tenants: vec![TenantEntry { tenant: tenant.clone(), rows, min: time, max: time, size: Default::default() }],
    };
    let mut catalog = Catalog::default();
    catalog.apply(&CatalogCommand::Add { segment }.encode());
    StepContext {
        tenant,
        name: NAME.into(),
        catalog: Arc::new(catalog),
        limits: Arc::default(),
        now_ms: FLUSH_MS,
        failures: 0,
        halvings: 0,
    }
}

fn apply(context: &mut StepContext, command: CountCommand) {
    let command = CatalogCommand::Count { tenant: context.tenant.clone(), command };
    let reply = Arc::make_mut(&mut context.catalog).apply(&command.encode());
    assert!(matches!(reply, CatalogReply::Done { .. }), "{reply:?}");
}

/// Starts an hourly count if there is none.
fn change_progress(context: &mut StepContext, change: impl FnOnce(&mut CountProgress)) {
    let mut progress = context.progress().cloned().unwrap_or_else(|| CountProgress::new(define(HOUR_MS), 0));
    change(&mut progress);
    commit_progress(context, progress);
}

pub fn define_rules(context: &mut StepContext, rules: CountDefinitions) {
    apply(context, CountCommand::Define(rules));
}

pub fn commit_progress(context: &mut StepContext, progress: CountProgress) {
    let commit = CountChange {
        name: context.name.clone(),
        revision: context.progress().map(|before| before.revision),
        fork_count: 0,
        progress,
        is_last: false,
        sources: Vec::new(),
        removed: Vec::new(),
        added: Vec::new(),
        epoch: None,
    };
    apply(context, CountCommand::Commit(Box::new(commit)));
}

/// Returns the version of the request.
fn request_deletion(context: &mut StepContext, end: i64) -> u64 {
    let tenant = context.tenant.clone();
    let query = r#"{app="shop"}"#.to_owned();
    let command = DeleteCommand::Request { tenant, signal: Signal::Logs, query, start: 0, end, created: 0 };
    match Arc::make_mut(&mut context.catalog).apply(&CatalogCommand::Delete { command, epoch: None }.encode()) {
        CatalogReply::Delete { reply: DeleteReply::Accepted { request }, .. } => request.version,
        other => panic!("{other:?}"),
    }
}

fn plan_subtraction(context: &StepContext) -> Option<u64> {
    match plan_step(context, Some(&define(HOUR_MS)), PACING) {
        Some(CountStep::SubtractLines(request)) => Some(request.version),
        _ => None,
    }
}

fn read_status(context: &StepContext, now_ms: i64) -> CountStatus {
    rule_statuses(&context.catalog, &context.tenant, now_ms).remove(NAME).expect("a status").1
}

#[test]
fn a_count_starts_and_ends_with_its_definition() {
    let mut context = new_context(1);
    assert_eq!(plan_step(&context, None, PACING), None);
    assert_eq!(plan_step(&context, Some(&define(HOUR_MS)), PACING), Some(CountStep::Start(define(HOUR_MS))));

    change_progress(&mut context, |_| ());
    for (wanted, expected) in [
        (Some(define(HOUR_MS)), None),
        (Some(CountDefinition { applies_from_now: true, ..define(HOUR_MS) }), None),
        (Some(define(MINUTE_MS)), Some(CountStep::Start(define(MINUTE_MS)))),
        (None, Some(CountStep::End)),
    ] {
        assert_eq!(plan_step(&context, wanted.as_ref(), PACING), expected, "{wanted:?}");
    }
}

#[test]
fn lines_wait_for_the_end_of_their_interval_the_delay_or_a_full_step() {
    let hasty = StepPacing { max_delay_ms: MINUTE_MS, ..PACING };
    let resting = StepPacing { is_resting: true, ..PACING };
    for (rows, halvings, now_ms, pacing, is_due) in [
        (1, 0, HOUR_MS - 1, PACING, false),
        (1, 0, HOUR_MS, PACING, true),
        (1, 0, FLUSH_MS + MINUTE_MS - 1, hasty, false),
        (1, 0, FLUSH_MS + MINUTE_MS, hasty, true),
        // The clock of the ingester is ahead.
        (1, 0, FLUSH_MS - MINUTE_MS, hasty, true),
        (MAX_STEP_ROWS - 1, 0, HOUR_MS, resting, false),
        (MAX_STEP_ROWS, 0, FLUSH_MS, resting, true),
        (MAX_STEP_ROWS / 4, 2, FLUSH_MS, resting, true),
    ] {
        let mut context = StepContext { now_ms, halvings, ..new_context(rows) };
        change_progress(&mut context, |_| ());
        let step = plan_step(&context, Some(&define(HOUR_MS)), pacing);
        assert_eq!(step, is_due.then_some(CountStep::AddLines), "{rows} rows at {now_ms}, {pacing:?}");

        change_progress(&mut context, |progress| progress.cursor = 2);
        assert_eq!(plan_step(&context, Some(&define(HOUR_MS)), pacing), None);
    }
}

#[test]
fn lines_from_before_the_start_do_not_wait() {
    let mut context = new_context(1);
    change_progress(&mut context, |progress| progress.started_version = 1);
    assert_eq!(plan_step(&context, Some(&define(HOUR_MS)), PACING), Some(CountStep::AddLines));
}

#[test]
fn begun_deletions_come_before_new_lines_and_a_partly_subtracted_one_first() {
    let mut context = new_context(MAX_STEP_ROWS);
    change_progress(&mut context, |_| ());
    let first = request_deletion(&mut context, 10);
    let second = request_deletion(&mut context, 20);
    assert_eq!(plan_subtraction(&context), None, "they can still be cancelled");

    for request in [first, second] {
        apply(&mut context, CountCommand::BeginDelete { request, is_overdue: false });
    }
    assert_eq!(plan_subtraction(&context), Some(first));
    for (request, until, next) in [(second, 5, Some(second)), (second, i64::MAX, Some(first)), (first, i64::MAX, None)]
    {
        change_progress(&mut context, |progress| progress.set_subtracted(request, until));
        assert_eq!(plan_subtraction(&context), next);
    }
}

#[test]
fn a_rule_lags_from_the_end_of_an_uncounted_interval() {
    let mut context = new_context(7);
    apply(&mut context, CountCommand::Define([(NAME.to_owned(), define(HOUR_MS))].into()));
    change_progress(&mut context, |_| ());
    for (now_ms, lag_ms) in [(FLUSH_MS, 0), (HOUR_MS, 0), (HOUR_MS + 5, 5)] {
        let expected =
            CountStatus { lag_ms, uncounted_lines: 7, oldest_uncounted_ms: Some(FLUSH_MS), ..Default::default() };
        assert_eq!(read_status(&context, now_ms), expected);
    }

    change_progress(&mut context, |progress| progress.cursor = 2);
    assert_eq!(read_status(&context, 2 * HOUR_MS), CountStatus::default());
}

#[test]
fn a_changed_rule_has_counted_nothing_and_keeps_the_last_error() {
    let mut context = new_context(7);
    change_progress(&mut context, |progress| progress.cursor = 2);
    change_progress(&mut context, |progress| progress.error = Some("too costly".into()));
    // Like a built-in count, this one has no rule so far.
    assert!(list_rules(&context.catalog).is_empty());
    assert!(rule_statuses(&context.catalog, &context.tenant, 0).is_empty());

    apply(&mut context, CountCommand::Define([(NAME.to_owned(), define(MINUTE_MS))].into()));
    assert_eq!(list_rules(&context.catalog)[&context.tenant][NAME], define(MINUTE_MS));
    let status = read_status(&context, 2 * HOUR_MS);
    assert_eq!((status.uncounted_lines, status.lag_ms, status.error.as_deref()), (7, 0, Some("too costly")));
}
