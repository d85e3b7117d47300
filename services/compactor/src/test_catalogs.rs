//! Catalogs for tests.

use crate::due_deletes::DueDeletes;
use crate::merge_planner::MergePlanner;
use crate::settings::CompactorSettings;
use control::catalog::counts::{CountChange, CountCommand, CountDefinition, CountOutput, CountProgress};
use control::catalog::{
    BlockEntry, Catalog, CatalogCommand, CatalogReply, CompactionLease, MergeInputs, ObjectName, SegmentEntry,
    TenantEntry,
};
use model::{ShardId, Signal, TenantId};
use std::collections::HashSet;
use std::sync::{Arc, LazyLock};

/// Returns an entry with rows up to time 1.
pub fn tenant_entry(name: &str) -> TenantEntry {
    TenantEntry { tenant: TenantId::new(name).expect("a name"), rows: 1, min: 0, max: 1, size: Default::default() }
}

/// Returns a segment with one log entry of tenant `a` and 10 raw bytes.
pub fn segment_entry(signal: Signal, shard: u32, after: u64, created: i64) -> SegmentEntry {
    let shard = ShardId::new(signal, shard);
    let through = after + 1;
    let term = 1;
    SegmentEntry {
        name: ObjectName::Segment { shard, after, through, term }.to_string(),
        shard,
        level: 0,
        after,
        through,
        term,
        created,
        order: 0,
        rows: 1,
        raw_bytes: 10,
        bytes: 1,
        tenants: vec![tenant_entry("a")],
    }
}

pub fn catalog_with(segments: impl IntoIterator<Item = SegmentEntry>) -> Catalog {
    let mut catalog = Catalog::default();
    apply_command(
        &mut catalog,
        &CatalogCommand::Lease(CompactionLease { holder: "me".into(), ..CompactionLease::default() }),
    );
    segments.into_iter().for_each(|segment| apply_command(&mut catalog, &CatalogCommand::Add { segment }));
    catalog
}

/// Replaces objects by one block of a tenant with 10 raw bytes.
pub fn replace_by_block(mut catalog: Catalog, owner: &str, removed: &[&str]) -> Catalog {
    let removed: Vec<String> = removed.iter().map(|name| (*name).to_owned()).collect();
    let inputs = MergeInputs::from_names(&catalog, &removed).expect("they are there");
    let serial = catalog.version() as u32;
    let tenant = tenant_entry(owner).tenant;
    let signal = inputs.place().expect("a place").shard.signal;
    let added = BlockEntry {
        name: ObjectName::block(&tenant, signal, 1, serial).to_string(),
        signal,
        tenant,
        level: inputs.level(),
        place: inputs.place().expect("a place"),
        created: inputs.created(),
        rows: 1,
        raw_bytes: 10,
        bytes: 1,
        min: 0,
        max: 1,
        flushed: inputs.flushed(),
        without: Vec::new(),
        shortened: Vec::new(),
        imports: Vec::new(),
        arrival: None,
        counts: None,
    };
    apply_command(
        &mut catalog,
        &CatalogCommand::Replace {
            epoch: 1,
            removed,
            added: vec![added],
            without: Vec::new(),
            is_repair: false,
            settled: Vec::new(),
        },
    );
    catalog
}

/// Gives tenant `a` a count that has the lines of the first segments.
pub fn count_segments(mut catalog: Catalog, counted: i64) -> Catalog {
    let outputs = vec![CountOutput { record: "lines".into(), labels: Default::default(), expr: String::new() }];
    let progress = CountProgress::new(CountDefinition::new(1, outputs), 0);
    let change = CountChange {
        name: "lines".into(),
        revision: None,
        fork_count: catalog.fork_count(),
        progress: CountProgress { cursor: counted + 1, ..progress },
        is_last: false,
        sources: Vec::new(),
        removed: Vec::new(),
        added: Vec::new(),
        epoch: None,
    };
    let command = CountCommand::Commit(Box::new(change));
    apply_command(&mut catalog, &CatalogCommand::Count { tenant: tenant_entry("a").tenant, command });
    catalog
}

/// Plans without other compactors and without retention.
pub fn test_planner<'a>(
    catalog: &'a Catalog,
    settings: &'a CompactorSettings,
    now: i64,
    due: &'a Arc<DueDeletes>,
) -> MergePlanner<'a> {
    static NONE: LazyLock<HashSet<String>> = LazyLock::new(HashSet::new);
    MergePlanner {
        catalog,
        settings,
        signals: &Signal::INITIAL,
        held_signals: &[Signal::Metrics],
        ordered_signals: &[Signal::Logs],
        now,
        unmergeable: &NONE,
        leased: &NONE,
        due,
        prefers_deletes: true,
        retention: &|_, _| None,
    }
}

pub fn apply_command(catalog: &mut Catalog, command: &CatalogCommand) {
    let reply = catalog.apply(&command.encode());
    assert!(matches!(reply, CatalogReply::Done { .. } | CatalogReply::Lease { .. }), "{reply:?}");
}
