//! What a rebuild places, and what it keeps as a gap.

use block::{BlockMeta, SegmentMeta, TenantPart};
use bytes::Bytes;
use control::catalog::{Catalog, GapKind, ObjectName, SKIPPED_ENTRIES};
use model::{ShardCounts, ShardId, Signal, TenantId, TimeRange};
use objects::ObjectStorage;
use ouro_integrity::catalog_copies::save_copy;
use ouro_integrity::compression::compress_json;
use ouro_integrity::{find_returned_segments, judge_lost_blocks, rebuild_catalog};

#[derive(Debug, Clone, Copy)]
enum TestObject {
    /// One row in the log entries after the first number, through the second.
    Segment(u64, u64),
    DamagedSegment(u64, u64),
    EmptySegment(u64, u64),
    /// So many rows, merged from the entries through this index.
    Block(u64, u64),
    ImportedBlock,
    DamagedBlock,
}
use TestObject::*;

fn part(rows: u64) -> TenantPart {
    let sections = vec![(1, Bytes::from_static(b"rows"))];
    TenantPart {
        tenant: TenantId::anonymous(),
        rows,
        raw_bytes: 1,
        series: 0,
        free_rows: 0,
        times: TimeRange::new(1, 2),
        sections,
    }
}

/// `number` is the term of a segment, or the epoch of a block.
fn encode(object: TestObject, number: u64) -> (String, Bytes) {
    let signal = Signal::Logs;
    let shard = ShardId::new(signal, 0);
    let block = |rows, flushed| {
        let meta = BlockMeta { signal, level: 1, epoch: number, created: 0, order: 9, after: 0, shard: 0, flushed };
        let name = ObjectName::block(&TenantId::anonymous(), signal, number, 0);
        (name.to_string(), block::write_block(meta, part(rows)).0)
    };
    let truncate = |(name, data): (String, Bytes), len| (name, data.slice(..len));
    match object {
        Segment(after, through) => {
            let meta = SegmentMeta { shard, level: 0, after, through, term: number, created: 0 };
            let name = ObjectName::Segment { shard, after, through, term: number };
            (name.to_string(), block::write_segment(meta, vec![part(1)]).0)
        }
        DamagedSegment(after, through) => truncate(encode(Segment(after, through), number), 40),
        EmptySegment(after, through) => truncate(encode(Segment(after, through), number), 0),
        Block(rows, through) => block(rows, vec![(0, through)]),
        ImportedBlock => block(1, Vec::new()),
        DamagedBlock => truncate(block(1, Vec::new()), 40),
    }
}

async fn store_with(objects: &[TestObject]) -> (tempfile::TempDir, ObjectStorage) {
    let folder = tempfile::tempdir().expect("a folder");
    let store = ObjectStorage::open(&Default::default(), folder.path()).expect("opens");
    for (object, number) in objects.iter().zip(1..) {
        let (name, data) = encode(*object, number);
        store.put(&name, data).await.expect("written");
    }
    (folder, store)
}

fn describe(catalog: &Catalog) -> String {
    let segments = catalog.segments().map(|segment| format!("{}-{}", segment.after, segment.through));
    let gaps = catalog.gaps().map(|gap| match &gap.kind {
        GapKind::DamagedSegment(own) => format!("damaged {}-{}", own.after, own.through),
        GapKind::MissingSegments(own) | GapKind::SkippedEntries(own) => {
            format!("missing {}-{}", own.after, own.through)
        }
        GapKind::UnlistedBlock { .. } => "block".to_owned(),
        GapKind::UnlistedSegment { .. } => "segment".to_owned(),
        GapKind::LostEntries { .. } => "lost".to_owned(),
    });
    Vec::from_iter(segments.chain(gaps)).join(", ")
}

#[tokio::test]
async fn each_object_is_placed_replaced_or_kept() {
    let cases: &[(&[TestObject], &str)] = &[
        (&[], ""),
        (&[Segment(5, 9), Segment(0, 5)], "0-5, 5-9"),
        (&[Segment(0, 0), Segment(3, 1)], ""),
        // Two leaders have flushed the same entries.
        (&[Segment(0, 7), Segment(0, 5), Segment(5, 9)], "0-5, 5-9"),
        (&[Segment(0, 7), Segment(0, 5)], "0-7"),
        (&[DamagedSegment(0, 5), Segment(0, 5), DamagedSegment(0, 5)], "0-5"),
        // Damage costs only its own rows.
        (&[Segment(0, 5), DamagedSegment(5, 7), Segment(7, 9)], "0-5, 7-9, damaged 5-7"),
        (&[EmptySegment(0, 5), DamagedSegment(5, 7)], "damaged 0-5, damaged 5-7"),
        (&[Segment(0, 5), Segment(6, 9)], "0-5, 6-9, missing 5-6"),
        (&[Segment(0, 5), Segment(3, 9)], "0-5, missing 5-9"),
        (&[Segment(0, 5), Segment(SKIPPED_ENTRIES, SKIPPED_ENTRIES + 1)], "0-5, 4294967296-4294967297"),
        // A block is needed unless its inputs are there.
        (&[Segment(0, 5), Segment(5, 9), Block(2, 9)], "0-5, 5-9"),
        (&[Segment(0, 5), Segment(5, 9), Block(3, 9)], "0-5, 5-9, block"),
        (&[Segment(0, 5), Block(1, 9)], "0-5, block, missing 5-9"),
        (&[Segment(5, 9), Block(1, 5)], "5-9, block, missing 0-5"),
        (&[Segment(0, 5), ImportedBlock], "0-5, block"),
        (&[Segment(0, 5), DamagedBlock], "0-5, block"),
    ];
    for (objects, want) in cases {
        let (_folder, store) = store_with(objects).await;
        let rebuilt = rebuild_catalog(&store).await.expect("rebuilt");
        assert_eq!(describe(&rebuilt.catalog), *want, "{objects:?}");
        assert_eq!(rebuilt.faults.len(), rebuilt.catalog.gaps().count(), "{objects:?}");

        save_copy(&store, &rebuilt.catalog).await.expect("written");
        assert_eq!(describe(&rebuild_catalog(&store).await.expect("rebuilt").catalog), *want, "{objects:?}, again");
    }
}

#[tokio::test]
async fn a_block_is_kept_if_one_of_its_inputs_is_missing() {
    let (_folder, store) = store_with(&[Segment(0, 5), Segment(5, 9)]).await;
    save_copy(&store, &rebuild_catalog(&store).await.expect("rebuilt").catalog).await.expect("written");
    let (name, data) = encode(Block(1, 9), 7);
    store.put(&name, data).await.expect("written");
    store.delete(&encode(Segment(0, 5), 1).0).await.expect("deleted");

    let catalog = rebuild_catalog(&store).await.expect("rebuilt").catalog;
    assert!(catalog.is_in_gap(&name));
    assert_eq!(catalog.epoch(), 7, "no name is used again");
}

#[tokio::test]
async fn a_damaged_copy_is_passed_over_and_an_unknown_one_is_not() {
    let (_folder, store) = store_with(&[Segment(0, 5)]).await;
    let name = "catalog/0000000000000063.json.zst";
    store.put(name, "damaged".into()).await.expect("written");
    let catalog = rebuild_catalog(&store).await.expect("rebuilt").catalog;
    assert_eq!((describe(&catalog).as_str(), catalog.version()), ("0-5", 0x64));

    store.put(name, compress_json(&"another format").expect("packed").into()).await.expect("written");
    let error = rebuild_catalog(&store).await.expect_err("its objects are unknown");
    assert!(error.to_string().contains(name), "{error}");
}

#[tokio::test]
async fn of_late_segments_the_longest_chain_is_taken() {
    let (_folder, store) = store_with(&[Segment(0, 20), Segment(0, 15), Segment(15, 30), DamagedSegment(30, 40)]).await;
    let mut catalog = Catalog::default();
    catalog.skip_entries(ShardCounts::none().with_count(Signal::Logs, 1));

    let listed = store.list("segments").await.expect("listed");
    let returned = find_returned_segments(&store, &catalog, &listed).await.expect("read");
    assert_eq!(Vec::from_iter(returned.iter().map(|segment| (segment.after, segment.through))), [(0, 15), (15, 30)]);
}

#[tokio::test]
async fn a_new_history_deletes_only_what_the_rebuild_has_judged() {
    let (_folder, store) = store_with(&[Segment(0, 7), Segment(0, 5), Segment(5, 9), Block(2, 9)]).await;
    let (of_other_log, data) = encode(Segment(0, 4), 1 << 50);
    store.put(&of_other_log, data).await.expect("written");
    let mut rebuilt = rebuild_catalog(&store).await.expect("rebuilt");
    rebuilt.begin_history(&store).await.expect("begun");

    assert_eq!(describe(&rebuilt.catalog), "0-5, 5-9, segment");
    // The last two reach the bucket after the rebuild.
    for (object, number, want) in
        [(Segment(0, 7), 1, true), (Block(2, 9), 4, true), (Block(2, 9), 3, false), (Segment(0, 2), 1, false)]
    {
        assert_eq!(rebuilt.catalog.is_obsolete(&encode(object, number).0), want, "{object:?} {number}");
    }
}

#[tokio::test]
async fn objects_of_another_installation_are_neither_redundant_nor_placed() {
    const FOREIGN: u64 = 1 << 50;
    let (_folder, store) = store_with(&[Segment(0, 5), Segment(5, 9)]).await;
    save_copy(&store, &rebuild_catalog(&store).await.expect("rebuilt").catalog).await.expect("written");
    let (block, data) = encode(Block(2, 9), FOREIGN);
    store.put(&block, data).await.expect("written");
    let mut rebuilt = rebuild_catalog(&store).await.expect("rebuilt");
    rebuilt.begin_history(&store).await.expect("begun");
    assert!(rebuilt.catalog.is_in_gap(&block));

    rebuilt.catalog.skip_entries(ShardCounts::none());
    for (name, data) in [encode(Segment(9, 12), 1), encode(Segment(12, 20), FOREIGN)] {
        store.put(&name, data).await.expect("written");
    }
    let listed = store.list("segments").await.expect("listed");
    let returned = find_returned_segments(&store, &rebuilt.catalog, &listed).await.expect("read");
    assert_eq!(Vec::from_iter(returned.iter().map(|segment| segment.through)), [12]);
}

#[tokio::test]
async fn a_block_with_entries_beyond_the_catalog_is_not_redundant() {
    let (_folder, store) = store_with(&[Segment(0, 5)]).await;
    let catalog = rebuild_catalog(&store).await.expect("rebuilt").catalog;
    let [merged, later] = [encode(Block(1, 5), 1), encode(Block(1, 9), 2)];
    for (name, data) in [&merged, &later] {
        store.put(name, data.clone()).await.expect("written");
    }

    let verdicts = judge_lost_blocks(&store, &catalog, &store.list("").await.expect("listed")).await.expect("read");
    assert_eq!(verdicts.redundant, [merged.0]);
}
