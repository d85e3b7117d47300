//! Usage counts a row once, however often its segment is checked. Each row has ten bytes.

use super::*;
use crate::catalog::usage::{DAY_MS, DayUsage};
use crate::catalog::{CatalogCommand, CompactionLease, MergeInputs};
use crate::state::{ControlPart, FeatureVersion};
use model::ShardId;
use serde_json::json;
use std::collections::BTreeMap;

const DAY: i64 = 7;

struct UsageStory {
    catalog: Catalog,
    signal: Signal,
    tenant: TenantId,
    features: FeatureVersion,
    /// The reports in the bucket, which are saved after each command.
    reports: BTreeMap<i64, String>,
}

impl UsageStory {
    fn new(signal: Signal) -> UsageStory {
        let mut catalog = Catalog::default();
        catalog.apply(&CatalogCommand::Lease(CompactionLease { holder: "me".into(), ..Default::default() }).encode());
        let features = FeatureVersion::SPREAD_TENANTS;
        UsageStory { catalog, signal, tenant: TenantId::anonymous(), features, reports: BTreeMap::new() }
    }

    fn commit(&mut self, command: &CatalogCommand) {
        let before = self.catalog.clone();
        let reply = self.catalog.apply_at(&command.encode(), self.features);
        assert!(matches!(reply, CatalogReply::Done { .. }), "{reply:?}");

        let mut copy = before.clone();
        for change in self.catalog.changes_since(&before) {
            copy.apply_change(change);
        }
        assert_eq!(copy.intake, self.catalog.intake);
        self.catalog = Catalog::decode(&self.catalog.encode()).expect("decodes");

        for day in [DAY, DAY + 1] {
            let mut report = self.report(day);
            self.catalog.update_usage(&mut report, day, day);
            self.reports.insert(day, serde_json::to_string(&report).expect("encodes"));
        }
    }

    fn report(&self, day: i64) -> DayUsage {
        self.reports.get(&day).map(|json| serde_json::from_str(json).expect("decodes")).unwrap_or_default()
    }

    fn used_rows(&self, day: i64) -> u64 {
        let usage = self.report(day)[&self.tenant].get(self.signal);
        assert_eq!(usage.raw_bytes, if self.signal == Signal::Metrics { 0 } else { 10 * usage.rows });
        usage.rows
    }

    fn flush(&mut self, name: &str, day: i64, rows: u64) {
        let shard = ShardId::new(self.signal, 0);
        let after = self.catalog.shard(shard).through;
        let segment = json!({
            "name": name, "shard": shard, "level": 0, "after": after, "through": after + 1, "term": 1,
            "created": day * DAY_MS, "rows": rows, "raw_bytes": 10 * rows, "bytes": 1,
            "tenants": [{"tenant": self.tenant, "rows": rows, "min": 0, "max": 9}],
        });
        self.commit(&CatalogCommand::Add { segment: serde_json::from_value(segment).expect("a segment") });
    }

    fn check(&mut self, name: &str, rows: u64) {
        let copies = vec![(self.tenant.clone(), DuplicateUsage { rows, raw_bytes: 10 * rows })];
        self.commit(&CatalogCommand::RecordCopies { segment: name.to_owned(), copies });
    }

    fn merge(&mut self, names: &[&str], rows: u64) {
        let removed = Vec::from_iter(names.iter().map(|name| (*name).to_owned()));
        let inputs = MergeInputs::from_names(&self.catalog, &removed).expect("listed");
        let block = json!({
            "name": "block", "signal": self.signal, "tenant": self.tenant, "level": 1, "place": inputs.place(),
            "created": inputs.created(), "rows": rows, "raw_bytes": 10 * rows, "bytes": 1, "min": 0, "max": 9,
            "flushed": inputs.flushed(),
        });
        let added = vec![serde_json::from_value(block).expect("a block")];
        let without = Vec::new();
        let settled = Vec::new();
        self.commit(&CatalogCommand::Replace { epoch: 1, removed, added, without, is_repair: false, settled });
    }

    fn list_unchecked(&self) -> Vec<&str> {
        self.catalog.unchecked_parts(&self.tenant, self.signal).iter().map(|part| part.name).collect()
    }

    /// The second segment has the 200 rows of the first, and ten more.
    fn with_resent_rows(signal: Signal, second_day: i64) -> UsageStory {
        let mut story = UsageStory::new(signal);
        story.flush("first", DAY, 200);
        story.flush("second", second_day, 210);
        story
    }
}

#[test]
fn copies_are_taken_off_once() {
    for signal in Signal::BUILT_IN {
        let mut story = UsageStory::with_resent_rows(signal, DAY);
        assert_eq!((story.used_rows(DAY), story.list_unchecked()), (410, vec!["first", "second"]));
        story.check("second", 200);
        story.check("second", 200);
        assert_eq!((story.used_rows(DAY), story.list_unchecked()), (210, vec!["first"]));

        // The rows that a merge drops stay counted, and a late check changes nothing.
        story.check("first", 0);
        story.merge(&["first", "second"], 150);
        story.check("second", 200);
        story.flush("third", DAY, 5);
        assert_eq!((story.used_rows(DAY), story.list_unchecked()), (215, vec!["third"]));

        // A rebuilt catalog may know the segments, but not their checks.
        let mut report = story.report(DAY);
        UsageStory::with_resent_rows(signal, DAY).catalog.update_usage(&mut report, DAY, DAY + 1);
        assert_eq!(report, story.report(DAY));
    }
}

#[test]
fn a_copy_is_taken_off_the_day_that_counted_it() {
    let mut story = UsageStory::with_resent_rows(Signal::Metrics, DAY + 1);
    story.check("second", 200);
    assert_eq!([story.used_rows(DAY), story.used_rows(DAY + 1)], [200, 10]);
}

#[test]
fn nothing_new_is_stored_while_a_replica_would_ignore_it() {
    let mut story = UsageStory::new(Signal::Logs);
    story.features = FeatureVersion::EMPTIED_FOLDERS;
    story.flush("first", DAY, 200);
    assert_eq!(story.list_unchecked(), [""; 0]);

    let command = CatalogCommand::RecordCopies { segment: "first".to_owned(), copies: Vec::new() };
    let reply = story.catalog.apply_at(&command.encode(), story.features);
    assert!(matches!(reply, CatalogReply::Refused { .. }), "{reply:?}");
}
