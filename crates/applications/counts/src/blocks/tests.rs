//! Random changes to tiny blocks, compared with a map.

use super::layout::{BlockLayout, CountSlice, group_into_slices};
use super::partition_task::PartitionTask;
use super::partition_writer::{BlockIdentity, read_series, write_partition};
use super::series_limit::IntervalRoom;
use super::*;
use bytes::Bytes;
use control::catalog::BlockEntry;
use control::catalog::usage::DAY_MS;
use integrity::LoadedObject;
use model::{Matcher, TenantId};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;

const LAYOUT: BlockLayout =
    BlockLayout { window_ms: 12, open_slice_samples: 6, joined_slice_samples: 60, partition_series: 3 };
const SUBTRACT: SampleEffect = SampleEffect::Subtract { can_be_negative: false };

type SampleMap = BTreeMap<(Labels, i64), f64>;

#[derive(Default)]
struct StoredCount {
    blocks: BTreeMap<String, (Arc<BlockEntry>, Bytes)>,
    epoch: u64,
    /// `LAYOUT` by default.
    layout: Option<BlockLayout>,
}

impl StoredCount {
    fn slices(&self) -> Vec<CountSlice> {
        group_into_slices(self.blocks.values().map(|(entry, _)| entry), "downloads")
    }

    fn load(&self, name: &str) -> LoadedObject {
        LoadedObject { name: name.into(), data: self.blocks[name].1.clone() }
    }

    /// Returns how many blocks it has written.
    fn apply(&mut self, change: SampleChange) -> usize {
        let mut next = self.blocks.clone();
        let layout = self.layout.unwrap_or(LAYOUT);
        let slices = layout.assign_to_slices(self.slices(), change, 0);
        let rewrites = Vec::from_iter(slices.into_iter().flat_map(|slice| layout.assign_to_partitions(slice)));
        let written = rewrites.len();
        for rewrite in rewrites {
            let inputs = Vec::from_iter(rewrite.inputs.iter().map(|block| self.load(&block.entry.name)));
            next.retain(|name, _| inputs.iter().all(|input| input.name != *name));
            self.epoch += 1;
            let tenant = TenantId::anonymous();
            let identity =
                BlockIdentity { tenant, count: "downloads".into(), interval_ms: 1, epoch: self.epoch, serial: 0 };
            let task = PartitionTask { identity, rewrite };
            assert_eq!(task.encode(0).is_some(), task.rewrite.samples.is_empty());
            let request = task.encode(usize::MAX).expect("it fits");
            let PartitionTask { identity, rewrite } = PartitionTask::decode(&request).expect("decoded");
            if let Some((entry, data)) = write_partition(identity, rewrite, inputs).expect("written") {
                next.insert(entry.name.clone(), (Arc::new(entry), data));
            }
        }
        self.blocks = next;
        written
    }

    fn add(&mut self, samples: impl IntoIterator<Item = CountSample>) -> usize {
        self.apply(SampleChange { samples: samples.into_iter().collect(), ..SampleChange::default() })
    }

    /// Also checks that each sample is stored once, and where queries look for it.
    fn read(&self) -> SampleMap {
        let mut all = SampleMap::new();
        for (name, (entry, _)) in &self.blocks {
            for series in read_series(&entry.tenant, vec![self.load(name)]).expect("opened") {
                let series = series.expect("read");
                let matchers = Vec::from_iter(series.labels().iter().map(|(name, value)| Matcher::equal(name, value)));
                assert!(entry.may_match(&matchers) && !entry.may_match(&[Matcher::equal("__name__", "up")]));
                for (time_ms, value) in series.times.iter().zip(&series.values) {
                    assert!(entry.counts.as_ref().is_some_and(|cell| cell.times().contains(*time_ms)));
                    assert!(entry.counted_days().contains(*time_ms));
                    assert_eq!(all.insert((series.labels(), *time_ms), *value), None);
                }
            }
        }
        all
    }
}

fn sample(project: u8, version: u8, time_ms: i64, value: f64, effect: SampleEffect) -> CountSample {
    let values = ["downloads".to_owned(), project.to_string(), version.to_string()];
    CountSample {
        labels: Labels::from_pairs(["__name__", "project", "version"].into_iter().zip(values)),
        time_ms,
        value,
        effect,
    }
}

fn download(project: u8, time_ms: i64) -> CountSample {
    sample(project, 0, time_ms, 1.0, SampleEffect::Add)
}

fn any_change() -> impl Strategy<Value = SampleChange> {
    let rows = prop::collection::vec((0..5u8, 0..4u8, 0..4i64, 1..4u8), 0..30);
    (rows, 0..20i64, 0..8u8).prop_map(|(rows, start_ms, kind)| {
        let effect = if kind < 2 { SUBTRACT } else { SampleEffect::Add };
        let samples =
            rows.into_iter().map(|row| sample(row.0, row.1, start_ms + row.2, row.3.into(), effect)).collect();
        let cleared = if kind == 2 { TimeRange::new(start_ms, start_ms + 5) } else { TimeRange::EMPTY };
        SampleChange { cleared: cleared.into(), samples, joined: None }
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn blocks_have_the_sums_through_splits_and_joins(changes in prop::collection::vec(any_change(), 20)) {
        let mut stored = StoredCount::default();
        let mut want = SampleMap::new();
        for change in changes {
            want.retain(|(_, time_ms), _| !change.cleared.contains(*time_ms));
            for own in &change.samples {
                let sign = if own.effect == SUBTRACT { -1.0 } else { 1.0 };
                *want.entry((own.labels.clone(), own.time_ms)).or_default() += sign * own.value;
            }
            want.retain(|_, value| *value > 0.0);

            stored.apply(change);
            while let Some(times) = LAYOUT.find_join(&stored.slices(), 0) {
                stored.apply(SampleChange { joined: Some(times), ..SampleChange::default() });
            }
            prop_assert_eq!(&stored.read(), &want);
        }
    }
}

#[test]
fn a_late_line_and_a_query_for_one_project_touch_one_block() {
    let mut stored = StoredCount::default();
    assert!(stored.add((0..24).map(|project| download(project, 1))) > 4);
    assert_eq!(stored.add([download(7, 1)]), 1);
    let matching = stored.blocks.values().filter(|(entry, _)| entry.may_match(&[Matcher::equal("project", "7")]));
    assert_eq!(matching.count(), 1);
}

#[test]
fn eight_slices_are_joined_once_two_newer_ones_exist() {
    let mut stored = StoredCount::default();
    for time_ms in 1..=10 {
        assert_eq!(LAYOUT.find_join(&stored.slices(), 0), None);
        stored.add((0..7).map(|project| download(project, time_ms)));
    }
    assert_eq!(LAYOUT.find_join(&stored.slices(), 0), Some(TimeRange::new(1, 8)));
}

#[test]
fn subtracting_everything_leaves_no_series() {
    let effect = SampleEffect::Subtract { can_be_negative: true };
    for (added, subtracted, want) in [(0.1 + 0.2, 0.3, None), (5e12, 5e12 - 1.0, Some(1.0)), (1.0, 3.0, Some(-2.0))] {
        let mut stored = StoredCount::default();
        stored.add([sample(0, 0, 1, added, SampleEffect::Add)]);
        stored.add([sample(0, 0, 1, subtracted, effect)]);
        assert_eq!(stored.read().into_values().next(), want);
    }
}

#[test]
fn a_full_interval_goes_on_counting_its_series() {
    let mut stored = StoredCount::default();
    stored.add([download(0, 1), download(1, 1)]);
    let samples = vec![download(3, 1), download(2, 1), download(1, 1), download(3, 2)];
    let mut rewrite =
        LAYOUT.assign_to_slices(stored.slices(), SampleChange { samples, ..Default::default() }, 0).remove(0);

    let mut limit = IntervalRoom::new(&rewrite, 3).expect("it can be reached");
    let objects = stored.blocks.keys().map(|name| stored.load(name)).collect();
    limit.add_stored(read_series(&TenantId::anonymous(), objects).expect("opened")).expect("read");
    assert_eq!(limit.drop_excess(&mut rewrite.samples), [1].into());
    assert_eq!(rewrite.samples, [download(1, 1), download(2, 1), download(3, 2)]);
}

#[test]
fn a_finished_day_keeps_its_object_until_it_has_settled() {
    let layout = BlockLayout::new(&Default::default());
    let mut stored = StoredCount { layout: Some(layout), ..StoredCount::default() };
    for day in 0..10 {
        let backed_up = Vec::from_iter(stored.blocks.keys().cloned());
        for quarter in 1..=4 {
            stored.add([download(0, day * DAY_MS + quarter * DAY_MS / 4)]);
        }
        assert!(backed_up.iter().all(|name| stored.blocks.contains_key(name)));
        assert_eq!(stored.blocks.len(), backed_up.len() + 1);
    }

    let written_ms = stored.blocks.values().map(|(entry, _)| entry.created).max().expect("blocks");
    let joins = [1, 2].map(|days| layout.find_join(&stored.slices(), written_ms + days * DAY_MS));
    assert_eq!(joins, [None, Some(TimeRange::new(DAY_MS / 4, 8 * DAY_MS))]);
}

#[test]
fn a_block_names_its_days_without_a_sample() {
    let layout = BlockLayout::new(&Default::default());
    let mut stored = StoredCount { layout: Some(layout), ..StoredCount::default() };
    let days = [-100, -99, -90];
    stored.add(days.map(|day| download(0, day * DAY_MS)));

    let blocks = Vec::from_iter(stored.blocks.values().map(|(entry, _)| entry.counted_days()));
    assert_eq!(blocks.len(), 1);
    assert_eq!(Vec::from_iter((-105..-85).filter(|day| blocks[0].contains(day * DAY_MS))), days);
}
