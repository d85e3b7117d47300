//! Replacements that are accepted or refused, and what readers see before and after.

use super::*;
use crate::catalog::command::{CatalogCommand, CatalogReply};
use crate::catalog::compaction_lease::CompactionLease;
use crate::catalog::entry::TenantEntry;
use crate::catalog::object_selection::StaleHead;
use model::TimeRange;

fn test_tenant(name: &str) -> TenantId {
    TenantId::new(name).expect("a name")
}

/// Creates segments named `shard-after` with two log entries each, in this order.
fn test_catalog(segments: &[(u32, u64, &[&str])]) -> Catalog {
    let mut catalog = Catalog::default();
    for (shard, after, tenants) in segments {
        let entry =
            |name: &&str| TenantEntry { tenant: test_tenant(name), rows: 1, min: 0, max: 9, size: Default::default() };
        let segment = SegmentEntry {
            name: format!("{shard}-{after}"),
            shard: ShardId::new(Signal::Metrics, *shard),
            level: 0,
            after: *after,
            through: after + 2,
            term: 1,
            created: *after as i64,
            order: 0,
            rows: 1,
            raw_bytes: 1,
            bytes: 1,
            tenants: tenants.iter().map(entry).collect(),
        };
        let reply = catalog.apply(&CatalogCommand::Add { segment }.encode());
        assert!(matches!(reply, CatalogReply::Done { .. }), "{reply:?}");
    }
    catalog.apply(&CatalogCommand::Lease(test_lease("me", 0)).encode());
    catalog
}

fn test_lease(holder: &str, epoch: u64) -> CompactionLease {
    CompactionLease { holder: holder.into(), epoch, ..CompactionLease::default() }
}

fn merged_block(catalog: &Catalog, name: &str, owner: &str, removed: &[&str]) -> BlockEntry {
    let removed: Vec<String> = removed.iter().map(|name| (*name).to_owned()).collect();
    let inputs = MergeInputs::from_names(catalog, &removed).expect("they are there");
    BlockEntry {
        name: name.into(),
        signal: Signal::Metrics,
        tenant: test_tenant(owner),
        level: inputs.level(),
        place: inputs.place().expect("a place"),
        created: inputs.created(),
        rows: 1,
        raw_bytes: 1,
        bytes: 1,
        min: 0,
        max: 9,
        flushed: inputs.flushed(),
        without: Vec::new(),
        shortened: Vec::new(),
        imports: Vec::new(),
        arrival: None,
        counts: None,
    }
}

fn replace(catalog: &mut Catalog, removed: &[&str], added: Vec<BlockEntry>) -> CatalogReply {
    let removed = removed.iter().map(|name| (*name).to_owned()).collect();
    catalog.apply(
        &CatalogCommand::Replace {
            epoch: 1,
            removed,
            added,
            without: Vec::new(),
            is_repair: false,
            settled: Vec::new(),
        }
        .encode(),
    )
}

fn names(catalog: &Catalog, owner: &str, heads: &[(u32, u64)]) -> Result<Vec<String>, StaleHead> {
    let heads: Vec<_> = heads.iter().map(|(shard, at)| (ShardId::new(Signal::Metrics, *shard), *at)).collect();
    catalog.objects(Signal::Metrics, &test_tenant(owner), TimeRange::ALL, &heads)
}

#[test]
fn blocks_replace_segments() {
    let mut catalog = test_catalog(&[(0, 0, &["a", "b"]), (1, 0, &["a"]), (0, 2, &["a"]), (0, 4, &["a"])]);
    let heads = [(0, 6), (1, 2)];
    assert_eq!(names(&catalog, "a", &heads), Ok(["0-0", "1-0", "0-2", "0-4"].map(String::from).to_vec()));
    assert_eq!(names(&catalog, "a", &[(0, 0)]), Ok(vec!["1-0".into()]), "the head of shard 1 was not asked");
    let removed = ["0-0", "1-0", "0-2"];
    let added = vec![merged_block(&catalog, "x", "a", &removed), merged_block(&catalog, "y", "b", &removed)];
    let shards = [0, 1].map(|index| ShardId::new(Signal::Metrics, index));
    assert_eq!((added[0].level, &added[0].flushed), (1, &vec![(shards[0], 4), (shards[1], 2)]));
    assert_eq!(replace(&mut catalog, &removed, added), CatalogReply::Done { version: 5 });
    assert_eq!(names(&catalog, "a", &heads), Ok(["x", "0-4"].map(String::from).to_vec()), "the block is older");
    assert_eq!(names(&catalog, "b", &heads), Ok(vec!["y".into()]));
    // A reader that read the head of shard 0 before it was flushed to 4 would get rows twice.
    let overtaken = StaleHead { shard: shards[0], flushed: 2, block: "x".into(), through: 4 };
    assert_eq!(names(&catalog, "a", &[(0, 2), (1, 2)]), Err(overtaken));
    assert_eq!(names(&catalog, "a", &[(0, 4), (1, 9)]), Ok(vec!["x".into()]));
    assert_eq!(Catalog::decode(&catalog.encode()).expect("reads"), catalog);

    let second = merged_block(&catalog, "z", "a", &["x", "0-4"]);
    assert_eq!(second.level, 2);
    assert_eq!(replace(&mut catalog, &["x", "0-4"], vec![second]), CatalogReply::Done { version: 6 });
    assert_eq!(names(&catalog, "a", &heads), Ok(vec!["z".into()]));
    let remove = |epoch| CatalogCommand::Remove { names: vec!["z".into()], epoch: Some(epoch) }.encode();
    assert_eq!(catalog.apply(&remove(0)), CatalogReply::Fenced { epoch: 1 });
    assert_eq!(catalog.apply(&remove(1)), CatalogReply::Done { version: 7 });
    assert_eq!(names(&catalog, "a", &heads), Ok(Vec::new()));
}

#[test]
fn replacements_that_could_harm_rows_are_refused() {
    let start = test_catalog(&[(0, 0, &["a"]), (1, 0, &["a", "c"]), (0, 2, &["a", "b"]), (0, 4, &["b"])]);
    let good = |removed: &[&str]| merged_block(&start, "x", "a", removed);
    let check = |removed: &[&str], added: Vec<BlockEntry>, word: &str| {
        let mut catalog = start.clone();
        match replace(&mut catalog, removed, added) {
            CatalogReply::Refused { why } => assert!(why.contains(word), "{word:?} is not in {why:?}"),
            other => panic!("{word}: {other:?}"),
        }
        assert_eq!(catalog, start, "{word}");
    };
    let pair = ["0-0", "1-0"];
    check(&["0-0", "gone"], vec![good(&pair)], "gone is no longer in the catalog");
    check(&["0-0", "0-0"], vec![good(&pair)], "twice");
    check(&[], vec![good(&pair)], "nothing");
    check(&["0-0", "0-2"], vec![good(&["0-0", "0-2"])], "1-0 lies between");
    check(&pair, vec![good(&["0-0"])], "does not fit");
    check(&pair, vec![BlockEntry { level: 2, ..good(&pair) }], "does not fit");
    check(&pair, vec![BlockEntry { flushed: Vec::new(), ..good(&pair) }], "does not fit");
    check(&pair, vec![BlockEntry { tenant: test_tenant("b"), ..good(&pair) }], "of b");
    check(&pair, vec![BlockEntry { signal: Signal::Logs, ..good(&pair) }], "logs of a");
    check(&pair, vec![good(&pair), good(&pair)], "already exists");
    check(&pair, vec![BlockEntry { name: "0-4".into(), ..good(&pair) }], "already exists");
    // Objects in between do no harm if they only have rows of other tenants.
    let mut catalog = start.clone();
    let added = vec![merged_block(&start, "x", "b", &["0-2", "0-4"])];
    assert_eq!(replace(&mut catalog, &["0-2", "0-4"], added), CatalogReply::Done { version: 5 });
}

#[test]
fn an_old_epoch_changes_nothing() {
    let mut catalog = test_catalog(&[(0, 0, &["a"])]);
    let added = vec![merged_block(&catalog, "x", "a", &["0-0"])];
    catalog.apply(&CatalogCommand::Lease(test_lease("other", 1)).encode());
    let before = catalog.clone();
    assert_eq!(replace(&mut catalog, &["0-0"], added.clone()), CatalogReply::Fenced { epoch: 2 });
    catalog.apply(&CatalogCommand::Lease(test_lease("", 2)).encode());
    let command = CatalogCommand::Replace {
        epoch: 3,
        removed: vec!["0-0".into()],
        added,
        without: Vec::new(),
        is_repair: false,
        settled: Vec::new(),
    };
    assert_eq!(catalog.apply(&command.encode()), CatalogReply::Fenced { epoch: 3 }, "nobody has the lease");
    assert_eq!((catalog.segments().count(), catalog.version()), (1, before.version()));
}

/// The recorded merges, as text: the blocks of each tenant and their inputs.
fn recorded_merges(catalog: &Catalog) -> Vec<String> {
    let all = catalog.merge_records().iter();
    all.flat_map(|record| record.blocks.values().map(|names| format!("{} of {}", names.join(" "), record.of.join(" "))))
        .collect()
}

#[test]
fn the_inputs_of_blocks_are_remembered_until_the_blocks_are_verified() {
    let mut catalog = test_catalog(&[(0, 0, &["a", "b"]), (0, 2, &["a", "b"]), (0, 4, &["a"])]);
    let first = ["0-0", "0-2"];
    let added =
        [("x", "a"), ("y", "a"), ("z", "b")].map(|(name, owner)| merged_block(&catalog, name, owner, &first)).to_vec();
    replace(&mut catalog, &first, added);
    assert_eq!(recorded_merges(&catalog), ["x y of 0-0 0-2", "z of 0-0 0-2"]);
    let version = catalog.merge_records()[0].version;

    // Blocks that were merged again have the same inputs as before.
    let added = ["x2", "y2"].map(|name| merged_block(&catalog, name, "a", &["x", "y"])).to_vec();
    let removed = vec!["x".into(), "y".into()];
    let mut again = catalog.clone();
    let repair =
        CatalogCommand::Replace { epoch: 1, removed, added, without: Vec::new(), is_repair: true, settled: Vec::new() };
    assert!(matches!(again.apply(&repair.encode()), CatalogReply::Done { .. }));
    assert_eq!(recorded_merges(&again), ["z of 0-0 0-2", "x2 y2 of 0-0 0-2"]);

    // One of the two blocks was merged further, so it was readable; the other cannot be merged again alone.
    let mut merged = catalog.clone();
    let added = vec![merged_block(&merged, "m", "a", &["x"])];
    replace(&mut merged, &["x"], added);
    assert_eq!(recorded_merges(&merged), ["z of 0-0 0-2", "m of x"]);

    // Rows that are deleted for good must not return.
    let mut deleted = catalog.clone();
    let done = vec![(test_tenant("a"), 0), (test_tenant("b"), 0)];
    deleted.apply(
        &CatalogCommand::Delete { command: crate::deletes::DeleteCommand::Finish { done }, epoch: None }.encode(),
    );
    assert_eq!(deleted.merge_records(), []);

    let mut merging = catalog.clone();
    merging
        .apply(&CatalogCommand::Lease(CompactionLease { inputs: vec!["z".into()], ..test_lease("other", 0) }).encode());
    for (mut catalog, epoch, left) in [(merging, 1, 2), (catalog.clone(), 9, 2), (catalog, 1, 0)] {
        catalog.apply(&CatalogCommand::Settle { version, epoch }.encode());
        assert_eq!(recorded_merges(&catalog).len(), left, "{epoch}");
    }
}
