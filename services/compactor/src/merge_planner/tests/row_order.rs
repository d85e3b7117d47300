//! Rows stay in the order in which the catalog got their segments, whichever jobs are planned.

use super::*;
use crate::test_catalogs::{catalog_with, replace_by_block, segment_entry, tenant_entry, test_planner};
use control::catalog::{CatalogCommand, CatalogReply, ObjectName};
use control::deletes::DeleteCommand;
use model::ByteSize;
use proptest::prelude::*;
use std::collections::HashMap;

const ROWS_PER_SEGMENT: usize = 6;

#[derive(Debug, Clone)]
enum CatalogEvent {
    Flush {
        shard: u32,
    },
    Delete,
    /// A compactor begins the next job.
    Plan {
        prefers_deletes: bool,
    },
    /// One of the running jobs ends with this many blocks.
    Commit {
        job: usize,
        blocks: usize,
    },
}

fn any_event() -> impl Strategy<Value = CatalogEvent> {
    prop_oneof![
        5 => (0..3u32).prop_map(|shard| CatalogEvent::Flush { shard }),
        1 => Just(CatalogEvent::Delete),
        5 => any::<bool>().prop_map(|prefers_deletes| CatalogEvent::Plan { prefers_deletes }),
        5 => (0..3usize, 1..4usize).prop_map(|(job, blocks)| CatalogEvent::Commit { job, blocks }),
    ]
}

/// A catalog whose objects have numbered rows of one time.
struct NumberedRows {
    catalog: Catalog,
    rows: HashMap<String, Vec<usize>>,
    row_count: usize,
    running: Vec<MergeJob>,
}

impl NumberedRows {
    fn apply(&mut self, event: &CatalogEvent, now: i64) {
        match *event {
            CatalogEvent::Flush { shard } => {
                let after = self.catalog.shard(model::ShardId::new(Signal::Logs, shard)).through;
                // The clocks of the leaders differ.
                let segment = segment_entry(Signal::Logs, shard, after, now - 40 * i64::from(shard));
                self.rows.insert(segment.name.clone(), (self.row_count..).take(ROWS_PER_SEGMENT).collect());
                self.row_count += ROWS_PER_SEGMENT;
                self.catalog.apply(&CatalogCommand::Add { segment }.encode());
            }
            CatalogEvent::Delete => {
                let tenant = tenant_entry("a").tenant;
                let query = format!("{{a=\"{now}\"}}");
                let command =
                    DeleteCommand::Request { tenant, signal: Signal::Logs, query, start: 0, end: 1, created: 0 };
                self.catalog.apply(&CatalogCommand::Delete { command, epoch: None }.encode());
            }
            CatalogEvent::Plan { prefers_deletes } => self.plan(prefers_deletes, now),
            CatalogEvent::Commit { job, blocks } => {
                if !self.running.is_empty() {
                    let job = self.running.remove(job % self.running.len());
                    self.commit(&job, blocks);
                }
            }
        }
    }

    fn plan(&mut self, prefers_deletes: bool, now: i64) {
        let settings = CompactorSettings {
            segment_age: Duration::from_millis(20),
            window: Duration::from_millis(300),
            fan_in: 3,
            job_bytes: ByteSize(50),
            ..CompactorSettings::default()
        };
        let due = Arc::new(DueDeletes::new(self.catalog.deletes(), |_| true));
        let leased = &self.running.iter().flat_map(MergeJob::names).collect();
        let planner = MergePlanner { leased, prefers_deletes, ..test_planner(&self.catalog, &settings, now, &due) };
        let job = planner.next_job();
        self.running.extend(job);
    }

    fn commit(&mut self, job: &MergeJob, block_count: usize) {
        let tenant = tenant_entry("a").tenant;
        let removed = job.names();
        let rows = Vec::from_iter(removed.iter().flat_map(|name| self.rows[name].clone()));
        let merged = replace_by_block(self.catalog.clone(), "a", &Vec::from_iter(removed.iter().map(String::as_str)));
        let model = merged.blocks().find(|block| !self.catalog.contains(&block.name)).expect("a new block");
        let requests = job.due.requests_for(&job.inputs, Signal::Logs, &tenant);
        let versions = Vec::from_iter(requests.iter().map(|request| request.version));

        let mut added = Vec::new();
        for own in rows.chunks(rows.len().div_ceil(block_count)) {
            // Later names sort last, as those of later epochs do.
            let name = ObjectName::block(&tenant, Signal::Logs, 1, 1000 + self.rows.len() as u32).to_string();
            self.rows.insert(name.clone(), own.to_vec());
            added.push(BlockEntry { name, without: versions.clone(), ..BlockEntry::clone(model) });
        }
        let without = versions.iter().map(|version| (tenant.clone(), *version)).collect();
        let replace =
            CatalogCommand::Replace { epoch: 1, removed, added, without, is_repair: false, settled: Vec::new() };
        let reply = self.catalog.apply(&replace.encode());
        assert!(matches!(reply, CatalogReply::Done { .. }), "{reply:?}");
    }

    fn read_rows(&self) -> Vec<usize> {
        let names = self.catalog.objects(Signal::Logs, &tenant_entry("a").tenant, TimeRange::ALL, &[]);
        names.expect("no heads").iter().flat_map(|name| self.rows[name].clone()).collect()
    }
}

proptest! {
    #[test]
    fn merges_and_rewrites_keep_the_order_of_rows(events in prop::collection::vec(any_event(), 0..120)) {
        let mut all = NumberedRows { catalog: catalog_with([]), rows: HashMap::new(), row_count: 0, running: Vec::new() };
        for (step, event) in (0..).zip(&events) {
            all.apply(event, 1000 + 10 * step);
            prop_assert_eq!(all.read_rows(), Vec::from_iter(0..all.row_count), "after step {}", step);
        }
    }
}
