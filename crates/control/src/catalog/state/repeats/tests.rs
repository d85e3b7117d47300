//! Recorded repeats against a model with the lines of each object, while commands are committed late.

use super::*;
use crate::catalog::{CatalogCommand, CompactionLease, MergeInputs, RowPlace, SegmentEntry, TenantEntry};
use crate::state::{ControlPart, FeatureVersion};
use model::ShardId;
use proptest::prelude::*;
use std::collections::BTreeSet;

const SHARD: ShardId = ShardId { signal: Signal::Logs, index: 0 };

/// The number of a line is also its time and its position.
type LineSet = BTreeSet<u64>;

struct ModelledCatalog {
    catalog: Catalog,
    tenant: TenantId,
    lines: HashMap<String, LineSet>,
    /// What a repair of each block would read.
    merged_lines: HashMap<String, LineSet>,
}

fn as_repeats(lines: &LineSet) -> PartRepeats {
    PartRepeats::new(&Vec::from_iter(lines.iter().map(|line| *line..line + 1)))
}

impl ModelledCatalog {
    fn new() -> ModelledCatalog {
        let mut catalog = Catalog::default();
        catalog.apply(&CatalogCommand::Lease(CompactionLease { holder: "me".into(), ..Default::default() }).encode());
        ModelledCatalog { catalog, tenant: TenantId::anonymous(), lines: HashMap::new(), merged_lines: HashMap::new() }
    }

    fn names(&self) -> Vec<String> {
        self.catalog.objects(Signal::Logs, &self.tenant, TimeRange::ALL, &[]).expect("no heads")
    }

    fn all_lines(&self, names: &[String]) -> LineSet {
        names.iter().flat_map(|name| &self.lines[name]).copied().collect()
    }

    fn true_repeats(&self, name: &str) -> LineSet {
        let mut order = Vec::from_iter(self.catalog.line_sources(&self.tenant).map(|own| (own.arrival, own.name)));
        order.sort_unstable();
        let earlier = order.iter().map(|(_, name)| name.to_string()).take_while(|other| other != name);
        &self.all_lines(&Vec::from_iter(earlier)) & &self.lines[name]
    }

    fn new_block(&mut self, lines: LineSet, place: RowPlace) -> BlockEntry {
        // Names are in no particular order.
        let name = (self.lines.len() * 7919 % 1009).to_string();
        let block = serde_json::json!({
            "name": name, "signal": Signal::Logs, "tenant": self.tenant, "level": 1, "place": place, "created": 0,
            "rows": lines.len(), "raw_bytes": 1, "bytes": 1, "min": lines.first(), "max": lines.last(), "flushed": [],
        });
        self.lines.insert(name, lines);
        serde_json::from_value(block).expect("a block")
    }

    fn flush(&mut self, lines: LineSet) -> CatalogCommand {
        let BlockEntry { name, tenant, rows, min, max, .. } = self.new_block(lines, RowPlace::of_counts());
        let after = self.catalog.shard(SHARD).through;
        let tenants = vec![TenantEntry { tenant, rows, min, max, size: Default::default() }];
        let segment = SegmentEntry {
            name,
            shard: SHARD,
            level: 0,
            after,
            through: after + 1,
            term: 1,
            created: 0,
            order: 0,
            rows,
            raw_bytes: 1,
            bytes: 1,
            tenants,
        };
        CatalogCommand::Add { segment }
    }

    fn settle(&self, names: &[String]) -> CatalogCommand {
        let parts = names.iter().map(|name| (name.clone(), as_repeats(&self.true_repeats(name)))).collect();
        let comparison = self.catalog.comparison_id(&self.tenant, names);
        CatalogCommand::RecordRepeats { found: FoundRepeats { tenant: self.tenant.clone(), comparison, parts } }
    }

    fn merge(&mut self, names: &[String], expired: &LineSet, is_repair: bool) -> CatalogCommand {
        let mut lines = self.all_lines(names);
        let merged_lines = lines.clone();
        let mut settled = Vec::new();
        if is_repair {
            lines.extend(names.iter().filter_map(|name| self.merged_lines.get(name)).flatten());
        } else if names.iter().all(|name| self.catalog.repeats(&self.tenant, name).is_some()) {
            lines = names.iter().flat_map(|name| &self.lines[name] - &self.true_repeats(name)).collect();
            settled.push((self.tenant.clone(), self.catalog.version()));
        }

        let inputs = MergeInputs::from_names(&self.catalog, names).expect("listed");
        let mut added = Vec::new();
        let halves: (LineSet, LineSet) = (&lines - expired).into_iter().partition(|line| line % 2 == 0);
        for half in [halves.0, halves.1].into_iter().filter(|half| !half.is_empty()) {
            let block = self.new_block(half, inputs.place().expect("a place"));
            self.merged_lines.insert(block.name.clone(), merged_lines.clone());
            added.push(BlockEntry { level: inputs.level(), flushed: inputs.flushed(), ..block });
        }
        CatalogCommand::Replace { epoch: 1, removed: names.to_vec(), added, without: Vec::new(), is_repair, settled }
    }

    /// Checks that only `expired` lines are lost, that all records are true, and that a copy follows.
    fn commit(&mut self, command: &CatalogCommand, expired: &LineSet) -> CatalogReply {
        let before = self.catalog.clone();
        let kept = &self.all_lines(&self.names()) - expired;
        let reply = self.catalog.apply(&command.encode());
        assert!(kept.is_subset(&self.all_lines(&self.names())), "{command:?}");
        for (name, repeats) in self.catalog.settled.parts.values().flatten() {
            assert!(self.catalog.contains(name));
            assert_eq!(repeats.positions(), as_repeats(&self.true_repeats(name)).positions(), "{name}: {command:?}");
        }

        let mut copy = before.clone();
        for change in self.catalog.changes_since(&before) {
            copy.apply_change(change);
        }
        assert_eq!(copy.settled, self.catalog.settled);
        reply
    }

    fn with_segments(segments: &[&[u64]]) -> ModelledCatalog {
        let mut model = ModelledCatalog::new();
        for lines in segments {
            let flush = model.flush(lines.iter().copied().collect());
            model.commit(&flush, &LineSet::new());
        }
        model.commit(&model.settle(&model.names()), &LineSet::new());
        model
    }
}

proptest! {
    #[test]
    fn records_stay_true_and_no_line_is_lost(
        steps in prop::collection::vec(
            (0..14u8, prop::collection::btree_set(0..8u64, 1..4), 0..99usize, 1..4usize, prop::bool::weighted(0.3)),
            0..60,
        ),
    ) {
        let mut model = ModelledCatalog::new();
        let mut delayed = None;
        for (action, lines, first, count, is_delayed) in steps {
            let all = model.names();
            let some = Vec::from_iter(all.iter().skip(first % all.len().max(1)).take(count).cloned());
            let none = LineSet::new();
            let step = match if all.is_empty() { 0 } else { action } {
                0 | 1 => (model.flush(lines), none),
                2 | 3 => {
                    let place = RowPlace::of_import(Signal::Logs, first as u32, model.catalog.version());
                    (CatalogCommand::Import { epoch: 1, block: model.new_block(lines, place) }, none)
                }
                4 => (model.settle(&some), none),
                5..=7 => (model.settle(&all), none),
                8..=10 => (model.merge(&some, &none, false), none),
                11 => (model.merge(&some, &lines, false), lines),
                12 => (model.merge(&some, &none, true), none),
                _ => (CatalogCommand::Remove { names: some.clone(), epoch: None }, model.all_lines(&some)),
            };
            if let Some((command, expired)) = if is_delayed { delayed.replace(step) } else { Some(step) } {
                model.commit(&command, &expired);
            }
        }
    }
}

#[test]
fn merges_need_no_new_comparison() {
    let mut model = ModelledCatalog::with_segments(&[&[1, 2, 5], &[2, 3], &[1, 4], &[3, 4, 6]]);
    for pair in model.names().chunks(2) {
        let merge = model.merge(pair, &LineSet::new(), false);
        model.commit(&merge, &LineSet::new());
        assert!(model.names().iter().all(|name| model.catalog.repeats(&model.tenant, name).is_some()));
    }
    assert_eq!(model.catalog.blocks().map(|block| block.rows).sum::<u64>(), 6);
    assert_eq!(Catalog::decode(&model.catalog.encode()).expect("decodes").settled, model.catalog.settled);
}

#[test]
fn a_reader_without_the_first_copy_keeps_the_second() {
    let model = ModelledCatalog::with_segments(&[&[1, 2], &[2, 3], &[1, 9]]);
    let names = model.names();
    let is_second_usable = |read: &[String]| {
        let read = read.iter().map(String::as_str).collect();
        model.catalog.usable_repeats(&model.tenant, TimeRange::ALL, &read).contains_key(names[1].as_str())
    };
    assert!(is_second_usable(&names[..2]) && !is_second_usable(&names[1..]));
}

#[test]
fn scattered_repeats_are_only_counted() {
    let repeats = as_repeats(&(0..9000).step_by(2).collect());
    assert_eq!((repeats.rows(), repeats.positions()), (4500, None));
}

#[test]
fn older_members_get_no_records() {
    let mut model = ModelledCatalog::with_segments(&[&[1]]);
    let command = model.settle(&model.names()).encode();
    assert!(matches!(model.catalog.apply_at(&command, FeatureVersion(9)), CatalogReply::Refused { .. }));
}
