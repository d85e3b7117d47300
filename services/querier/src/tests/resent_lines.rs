//! Summaries and usage count a resent line once, wherever its copies are.

use super::{RUNTIME, Row, SECOND, TestChoices, TestWorld, append_lines, collect_points, seeded_choices};
use super::{append_tenant_lines, default_limits, tenant};
use crate::UsageTenants;
use crate::log_rows::summaries::{summarize_and_count_logs, summarize_logs};
use crate::log_rows::summary_request::SummaryRequest;
use crate::rows::signal_reader::SignalReader;
use insights::SecondsInterval;
use model::{Signal, TenantId, TimeRange};
use stored_logs::rollup::ROLLUP_KIND;

/// The Unix second before which all lines lie.
const END: i64 = 8400;

/// No line lies on a whole second, where windows of LogQL and minutes of summaries differ.
fn request_row(number: usize, second: i64) -> Row {
    let status = [200, 200, 200, 500][number % 4];
    let line = format!("GET /orders/{number} {status} 9ms");
    Row { stream: number % 3, time: second * SECOND + 1_000_000, line, trace: None }
}

/// Returns a line for every ten seconds.
fn ordered_rows(count: usize) -> Vec<Row> {
    (0..count).map(|number| request_row(number, 10 * number as i64)).collect()
}

fn send(world: &TestWorld, shard: u32, rows: &[Row]) {
    for batch in rows.chunks(25) {
        append_lines(world, shard, &Vec::from_iter(batch));
    }
}

fn flush(world: &TestWorld, shard: u32) {
    world.write_segment(shard);
    world.drop_flushed(shard);
}

fn request_since(start: i64) -> SummaryRequest {
    SummaryRequest::new(&[], SecondsInterval { start, end: END }, start, start)
}

fn count_summarized(world: &TestWorld, start: i64) -> u64 {
    let (summaries, _) = summarize_logs(world.log_reader().rows(), &request_since(start), &|| None).expect("summaries");
    summaries.iter().map(|summary| summary.count_lines_since(start)).sum()
}

fn count_by_logql(world: &TestWorld, start: i64) -> u64 {
    let expr = logql::parse(&format!(r#"sum(count_over_time({{app=~".+"}}[{}s]))"#, END - start)).expect("a query");
    let counted = logql::evaluate_range(&world.lines(), &expr, END * SECOND, END * SECOND, SECOND, &Default::default());
    collect_points(counted.expect("counts")).into_values().sum::<f64>() as u64
}

/// Sends the lines of another quarter of an hour, out of order and with equal times, and earlier lines again.
fn send_untidy_lines(world: &TestWorld, shards: u32, rows: &mut Vec<Row>, chance: &mut TestChoices) {
    let first = rows.len();
    for number in first..first + 150 {
        let second = 600 + 6 * number as i64 - chance.choose(200) as i64;
        rows.push(request_row(number, second - second % 10));
    }
    for batch in rows[first..].chunks(75) {
        send(world, chance.choose(shards as usize) as u32, batch);
    }

    for _ in 0..chance.choose(4) {
        let shard = chance.choose(shards as usize) as u32;
        if chance.choose(2) == 0 {
            world.encode_parts(shard);
        }
        let distance = (1 + chance.choose(200)) * [1, 5][chance.choose(2)];
        let again = rows[rows.len().saturating_sub(distance)..].iter().step_by(1 + chance.choose(3));
        send(world, shard, &Vec::from_iter(again.take(1 + chance.choose(120)).cloned()));
    }
}

/// The sources of rollups stay settled, because a folded summary has their repeats until then.
fn move_lines(world: &TestWorld, shards: u32, has_rollups: bool, chance: &mut TestChoices) {
    for shard in 0..shards {
        match chance.choose(6) {
            0 => world.write_segment(shard),
            1 | 2 => flush(world, shard),
            3 | 4 => world.encode_parts(shard),
            _ => {}
        }
    }
    match chance.choose(4) {
        0 => {
            world.merge_objects(chance.choose(4), 2 + chance.choose(2), [2_000, u64::MAX][chance.choose(2)]);
            world.settle_objects(|| has_rollups);
        }
        1 => world.settle_objects(|| chance.choose(2) == 0),
        2 if has_rollups => {
            world.settle_objects(|| true);
            world.derive_object(ROLLUP_KIND);
        }
        _ => {}
    }
}

#[test]
fn summaries_count_the_same_lines_as_logql() {
    let _within = RUNTIME.enter();
    for seed in 0..12 {
        let mut chance = seeded_choices(seed);
        let shards = 1 + u32::from(seed % 3);
        let world = TestWorld::new(Signal::Logs, shards);
        let mut rows = Vec::new();
        for round in 0..8 {
            send_untidy_lines(&world, shards, &mut rows, &mut chance);
            move_lines(&world, shards, seed % 2 == 0, &mut chance);
            if round == 5 && seed >= 8 {
                world.request_delete(r#"{pod="a"} |= " 500 ""#, TimeRange::new(2000 * SECOND, 7500 * SECOND));
            }

            // The last range is short enough to be counted by the second.
            for start in [0, 3000, 7200] {
                let case = format!("seed {seed}, round {round}, since {start}");
                assert_eq!(count_summarized(&world, start), count_by_logql(&world, start), "{case}");
            }
        }
    }
}

#[test]
fn a_source_of_a_rollup_is_opened_only_for_lines_of_its_time() {
    let _within = RUNTIME.enter();
    let world = TestWorld::new(Signal::Logs, 1);
    let rows = ordered_rows(600);
    send(&world, 0, &rows[..400]);
    flush(&world, 0);
    world.settle_objects(|| true);
    world.derive_object(ROLLUP_KIND).expect("a rollup");

    send(&world, 0, &rows[400..]);
    assert_eq!(count_summarized(&world, 0), 600);
    assert!(world.scope().backends.object_readers.is_empty());

    send(&world, 0, &rows[100..]);
    assert_eq!(count_summarized(&world, 0), 600, "pending lines");
    world.encode_parts(0);
    assert_eq!(count_summarized(&world, 0), 600, "parts of the head");
    flush(&world, 0);
    assert_eq!(count_summarized(&world, 0), 600, "an unsettled segment");
    world.settle_objects(|| true);
    world.derive_object(ROLLUP_KIND).expect("a rollup");
    assert_eq!(count_summarized(&world, 0), 600, "a source with repeats");
}

#[test]
fn repeats_that_are_left_out_are_no_late_lines() {
    let _within = RUNTIME.enter();
    let world = TestWorld::new(Signal::Logs, 1);
    // A round that reads everything is followed by one that reads a few minutes. Their counts must agree.
    let check = |expected: u64, case: &str| {
        for start in [0, 3600, 4620] {
            let counted = summarize_and_count_logs(world.log_reader().rows(), &request_since(start), 0, &|| None);
            assert_eq!(counted.expect("summaries").count_lines_before(4800), expected, "{case}, since {start}");
        }
    };
    let rows = ordered_rows(600);
    send(&world, 0, &rows[..500]);
    flush(&world, 0);
    send(&world, 0, &rows[300..]);
    // 480 lines are older, and 180 of them are stored twice.
    check(660, "pending lines");

    world.encode_parts(0);
    send(&world, 0, &rows[480..]);
    check(660, "recent lines are sent again");
    world.encode_parts(0);
    check(660, "parts of the head");
    flush(&world, 0);
    check(660, "an unsettled segment");
    world.settle_objects(|| true);
    check(660, "a settled segment");

    send(&world, 0, &[request_row(600, 4700)]);
    check(661, "a late line");
}

#[test]
fn usage_counts_deleted_lines_and_those_of_each_tenant() {
    let _within = RUNTIME.enter();
    let other = TenantId::new("beta").expect("a name");
    for seed in 0..6 {
        let mut chance = seeded_choices(seed);
        let shards = 1 + u32::from(seed % 3);
        let world = TestWorld::new(Signal::Logs, shards);
        let querier = world.querier(default_limits());
        let mut rows = Vec::new();
        for round in 0..6 {
            send_untidy_lines(&world, shards, &mut rows, &mut chance);
            // The equal lines of another tenant are no copies.
            append_tenant_lines(&world, other.clone(), 0, &Vec::from_iter(&rows[..10]));
            for shard in 0..shards {
                match chance.choose(3) {
                    0 => flush(&world, shard),
                    1 => world.encode_parts(shard),
                    _ => {}
                }
            }
            world.settle_objects(|| chance.choose(4) == 0);
            if round == 3 {
                // Deleted lines stay counted.
                world.request_delete(r#"{pod="a"} |= " 500 ""#, TimeRange::ALL);
            }

            let usage =
                RUNTIME.block_on(querier.read_unflushed_usage(0..=0, 0, None, &UsageTenants::All)).expect("usage");
            assert_eq!(usage.warnings, [""; 0]);
            for (tenant, want) in [(tenant(), rows.len() as u64), (other.clone(), 10)] {
                let compared = usage.days.get(&0).and_then(|all| all.get(&(tenant.clone(), Signal::Logs)));
                let compared = compared.map(|lines| (lines.sent, lines.duplicates));
                let (sent, duplicates) =
                    compared.unwrap_or_else(|| usage.catalog.flushed_usage(&tenant, Signal::Logs, 0));
                assert_eq!(sent.rows - duplicates.rows, want, "seed {seed}, round {round}, {tenant}");
            }
        }
    }
}
