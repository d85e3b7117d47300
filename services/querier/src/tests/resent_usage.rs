//! Usage counts each row once, on the day of its first flush, whether or not a compactor has checked its copies.

use super::{RUNTIME, Row, SECOND, TestChoices, TestWorld, append_lines, append_samples, batch_header, seeded_choices};
use super::{default_limits, tenant};
use crate::{Querier, UsageTenants};
use control::catalog::usage::{DAY_MS, SignalUsage};
use model::{Labels, ShardId, Signal, TimeRange};
use spans::fixture::{PlainSpan, encode_request};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use wire::batch::BodyFormat;

/// The number of a stream, series or trace, and a second.
type NumberedRow = (usize, i64);

/// Sends the rows of one signal, and counts them plainly.
struct ResendingAgent {
    world: TestWorld,
    signal: Signal,
    /// In the order in which they were first sent.
    sent: Vec<NumberedRow>,
    /// By shard.
    unflushed: Vec<BTreeSet<NumberedRow>>,
    flushed: BTreeSet<NumberedRow>,
    /// The last day is today.
    flushed_by_day: Vec<u64>,
    /// The new rows of each segment that is not checked yet.
    unchecked: Vec<(String, u64)>,
}

fn append_rows(world: &TestWorld, signal: Signal, shard: u32, rows: &[NumberedRow]) {
    match signal {
        Signal::Logs => {
            let line = |&(number, second): &NumberedRow| Row {
                stream: number % 3,
                time: second * SECOND,
                line: format!("GET /orders/{number} 200"),
                trace: None,
            };
            append_lines(world, shard, &Vec::from_iter(&Vec::from_iter(rows.iter().map(line))));
        }
        Signal::Metrics => {
            let labels =
                Vec::from_iter(rows.iter().map(|row| Labels::from_pairs([("__name__", format!("m{}", row.0))])));
            let samples = labels.iter().zip(rows).map(|(labels, row)| (labels, row.1 * 1000, 1.0));
            append_samples(world, shard, &Vec::from_iter(samples));
        }
        _ => {
            // Spans of one trace can start together, and one span id occurs in many traces.
            let span = |&(number, second): &NumberedRow| {
                let id = (2 * second as usize + number % 2) as u64;
                PlainSpan::new(1 + number as u128 / 2, id, 0, "get").at(second * SECOND, 5)
            };
            let body = encode_request(&Vec::from_iter(rows.iter().map(span)));
            let header = batch_header(BodyFormat::Opaque(signal), rows.len(), &body, TimeRange::ALL, Vec::new());
            world.append(shard, &header, &body);
        }
    }
}

fn read_usage(querier: &Querier, signal: Signal, days: RangeInclusive<i64>, today: i64) -> Vec<SignalUsage> {
    let usage = RUNTIME.block_on(querier.read_unflushed_usage(days.clone(), today, None, &UsageTenants::All));
    let usage = usage.expect("usage");
    assert_eq!(usage.warnings, [""; 0]);

    let mut by_day = Vec::new();
    for day in days {
        let (sent, duplicates) = match usage.days.get(&day).and_then(|all| all.get(&(tenant(), signal))) {
            Some(rows) => (rows.sent, rows.duplicates),
            None => usage.catalog.flushed_usage(&tenant(), signal, day),
        };
        by_day.push(SignalUsage { rows: sent.rows - duplicates.rows, ..sent });
    }
    by_day
}

impl ResendingAgent {
    fn new(signal: Signal, shards: u32) -> ResendingAgent {
        ResendingAgent {
            world: TestWorld::new(signal, shards),
            signal,
            sent: Vec::new(),
            unflushed: vec![BTreeSet::new(); shards as usize],
            flushed: BTreeSet::new(),
            flushed_by_day: vec![0],
            unchecked: Vec::new(),
        }
    }

    fn send(&mut self, rows: &[NumberedRow], chance: &mut TestChoices) {
        let shard = chance.choose(self.unflushed.len());
        for batch in rows.chunks(25) {
            append_rows(&self.world, self.signal, shard as u32, batch);
        }
        self.unflushed[shard].extend(rows);
        if chance.choose(2) == 0 {
            self.world.encode_parts(shard as u32);
        }
    }

    /// New rows share their times and come late. Resent ones come from far back, and mixed with new ones.
    fn send_untidy_rows(&mut self, chance: &mut TestChoices) {
        let first = self.sent.len();
        for number in first..first + 120 {
            let second = 600 + 2 * number as i64 - chance.choose(200) as i64;
            self.sent.push((chance.choose(12), second - second % 10));
        }
        for batch in self.sent[first..].to_vec().chunks(60) {
            self.send(batch, chance);
        }

        for _ in 0..chance.choose(4) {
            let distance = (1 + chance.choose(200)) * [1, 5][chance.choose(2)];
            let again = self.sent[self.sent.len().saturating_sub(distance)..].iter().step_by(1 + chance.choose(3));
            let again = Vec::from_iter(again.take(1 + chance.choose(120)).copied());
            self.send(&again, chance);
        }
    }

    fn flush(&mut self, shard: usize) {
        let rows = std::mem::take(&mut self.unflushed[shard]);
        if rows.is_empty() {
            return;
        }
        let new_rows = rows.difference(&self.flushed).count() as u64;
        self.flushed.extend(rows);
        *self.flushed_by_day.last_mut().expect("today") += new_rows;

        self.world.write_segment(shard as u32);
        self.world.drop_flushed(shard as u32);
        self.unchecked.push((self.world.newest_segment(), new_rows));
    }

    /// A compactor checks all inputs before a merge.
    fn compact(&mut self, chance: &mut TestChoices) {
        if self.signal == Signal::Logs {
            self.world.settle_objects(|| chance.choose(4) == 0);
        }
        let merges = chance.choose(3) == 0;
        for (name, new_rows) in self.unchecked.extract_if(.., |_| merges || chance.choose(4) == 0) {
            self.world.record_check(&name, new_rows);
        }
        if merges {
            self.world.merge_objects(chance.choose(3), 2 + chance.choose(4), [2_000, u64::MAX][chance.choose(2)]);
        }
    }

    fn count_by_day(&self) -> Vec<u64> {
        let in_heads = BTreeSet::from_iter(self.unflushed.iter().flatten().copied());
        let mut by_day = self.flushed_by_day.clone();
        *by_day.last_mut().expect("today") += in_heads.difference(&self.flushed).count() as u64;
        by_day
    }
}

fn check_resent_rows(signal: Signal) {
    let _within = RUNTIME.enter();
    for seed in 0..6 {
        let mut chance = seeded_choices(seed);
        let shards = 1 + u32::from(seed % 3);
        let mut agent = ResendingAgent::new(signal, shards);
        let querier = agent.world.querier(default_limits());
        for round in 0..9 {
            let today = round / 3;
            agent.world.set_clock(today * DAY_MS);
            agent.flushed_by_day.resize(1 + today as usize, 0);
            agent.send_untidy_rows(&mut chance);
            for shard in 0..shards as usize {
                if chance.choose(2) == 0 {
                    agent.flush(shard);
                }
            }
            agent.compact(&mut chance);

            let want = agent.count_by_day();
            for last_day in 0..=today {
                let used = read_usage(&querier, signal, 0..=last_day, today);
                let got = Vec::from_iter(used.iter().map(|day| day.rows));
                assert_eq!(got, want[..=last_day as usize], "seed {seed}, round {round}");
            }
        }
    }
}

#[test]
fn each_line_counts_once() {
    check_resent_rows(Signal::Logs);
}

#[test]
fn each_sample_counts_once() {
    check_resent_rows(Signal::Metrics);
}

#[test]
fn each_span_counts_once() {
    check_resent_rows(Signal::Traces);
}

#[test]
fn series_with_one_sample_count_once_in_several_heads() {
    let _within = RUNTIME.enter();
    let world = TestWorld::new(Signal::Metrics, 3);
    for (shard, numbers) in [(0, 0..40), (1, 30..60), (2, 60..70)] {
        append_rows(&world, Signal::Metrics, shard, &Vec::from_iter(numbers.map(|number| (number, 60))));
    }
    let used = read_usage(&world.querier(default_limits()), Signal::Metrics, 0..=0, 0)[0];
    assert_eq!((used.rows, used.series), (70, 70));
}

#[tokio::test(start_paused = true)]
async fn usage_needs_only_the_leaders_of_its_tenants() {
    let home = control::ring::home_shard(&tenant(), Signal::Logs, 2).expect("a shard");
    let other = ShardId::new(Signal::Logs, 1 - home.index);
    let listed = UsageTenants::Listed([tenant()].into());

    for (lost, tenants, is_complete) in
        [(other, &listed, true), (home, &listed, false), (other, &UsageTenants::All, false)]
    {
        let world = TestWorld::new(Signal::Logs, 2);
        world.enable_home_shard();
        world.remove_leader(lost);
        let querier = world.querier(default_limits());

        let error = querier.read_unflushed_usage(0..=0, 0, None, tenants).await.err();
        assert_eq!(error.is_none(), is_complete, "{error:?}");
        assert!(error.is_none_or(|error| error.is_transient() && error.text.contains("partial_response=true")));
        let warnings = querier.read_unflushed_usage(0..=0, 0, Some(true), tenants).await.expect("the rest").warnings;
        assert_eq!(warnings.len(), usize::from(!is_complete), "{warnings:?}");
        assert!(warnings.iter().all(|text| text.contains(&format!("partial: rows of shard {lost}"))), "{warnings:?}");
    }
}
