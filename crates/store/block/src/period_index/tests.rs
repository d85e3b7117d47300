//! An index answers like plain lists of keys however it was made, is small, reads little, and detects damage.

use super::*;
use bytes::Bytes;
use std::cell::Cell;

/// The keys of each row group.
type PlainSource = Vec<Vec<u64>>;

fn random_key(seed: u64) -> u64 {
    xxhash_rust::xxh3::xxh3_64(&seed.to_le_bytes()) >> 24
}

/// Has unique, repeated and extreme keys, and sources without row groups.
fn plain_sources(count: u64, keys: u64) -> Vec<PlainSource> {
    let group = |seed: u64| {
        let unique = (0..keys).map(move |at| random_key(seed << 32 | at));
        unique.chain([0, 0, random_key(seed) % 16, u64::MAX - seed % 3]).collect()
    };
    (0..count).map(|source| (0..source % 5).map(|at| group(source * 5 + at)).collect()).collect()
}

fn build(sources: &[PlainSource], run_postings: usize) -> Bytes {
    let scratch = tempfile::tempdir().unwrap();
    let mut builder = PeriodIndexBuilder::new(scratch.path());
    builder.run_postings = run_postings;
    for source in sources {
        builder.begin_source(source.len());
        for (group, keys) in source.iter().enumerate() {
            builder.add_keys(group, keys.clone()).unwrap();
        }
    }
    let mut out = Vec::new();
    builder.finish(&mut out).unwrap();
    out.into()
}

fn meets(query: &KeyQuery, own: &[u64]) -> bool {
    match query {
        KeyQuery::Range { keys, bits } => own.iter().any(|key| keys.contains(key) && key & bits == *bits),
        KeyQuery::All(parts) => parts.iter().all(|part| meets(part, own)),
        KeyQuery::Any(parts) => parts.iter().any(|part| meets(part, own)),
    }
}

#[test]
fn lookups_agree_with_plain_lists() {
    let sources = plain_sources(20, 500);
    let index = PeriodIndex::from_bytes(build(&sources, usize::MAX)).unwrap();
    for seed in 0..40 {
        let unique = KeyQuery::key(random_key(seed << 32));
        let range = KeyQuery::Range { keys: seed % 9..=11, bits: seed % 4 };
        let both = KeyQuery::All(vec![range, KeyQuery::key(u64::MAX - seed % 4)]);
        let query = KeyQuery::Any(vec![unique, both]);
        let found = index.find_groups(&query, &[true; 20]).unwrap().concat();
        assert_eq!(found, Vec::from_iter(sources.iter().flatten().map(|own| meets(&query, own))), "{query:?}");
    }
    assert!(index.find_groups(&KeyQuery::key(0), &[true; 19]).is_err());
}

#[test]
fn spills_and_merges_give_the_same_bytes() {
    let sources = plain_sources(40, 1500);
    assert_eq!(build(&sources, 70), build(&sources, usize::MAX));

    let open = |some| (PeriodIndex::from_bytes(build(some, usize::MAX)).unwrap(), vec![true, false, true, false]);
    let mut merged = Vec::new();
    merge_indexes(&Vec::from_iter(sources.chunks(4).map(open)), &mut merged).unwrap();
    assert_eq!(merged, build(&Vec::from_iter(sources.iter().step_by(2).cloned()), usize::MAX));
}

#[test]
fn row_groups_inherit_in_any_order_and_leave_the_others_behind() {
    const FINGERPRINTS: std::ops::RangeInclusive<u64> = 1 << 50..=1 << 51;
    // All row groups share some keys, whose postings therefore cross pages and steps.
    let keys_of = |id: u64| vec![FINGERPRINTS.start() + id, random_key(id), 1, 2, 3, 4, 5, 6, u64::MAX];
    let index_of = |ids: &[u64]| build(&[ids.iter().copied().map(keys_of).collect()], usize::MAX);
    let scratch = tempfile::tempdir().unwrap();
    let mut builder = PeriodIndexBuilder::new(scratch.path());
    for ids in [0..2000, 2000..2100, 5000..5010] {
        builder.add_ancestor(PeriodIndex::from_bytes(index_of(&Vec::from_iter(ids))).unwrap(), &FINGERPRINTS).unwrap();
    }

    let ids = Vec::from_iter((100..2102).rev().chain([100]));
    let mut without_ancestor = Vec::new();
    builder.begin_source(ids.len());
    for (group, id) in ids.iter().enumerate() {
        if !builder.inherit_keys(group, keys_of(*id)[0]) {
            without_ancestor.push(*id);
            builder.add_keys(group, keys_of(*id)).unwrap();
        }
    }
    let mut inherited = Vec::new();
    builder.finish(&mut inherited).unwrap();
    assert_eq!(without_ancestor, [2101, 2100, 100]);
    assert_eq!(inherited, index_of(&ids));
}

#[test]
fn a_build_has_every_posting() {
    let sources = plain_sources(9, 3000);
    let mut postings = std::collections::BTreeSet::new();
    for (keys, group) in sources.iter().flatten().zip(0..) {
        postings.extend(keys.iter().map(|key| Posting { key: *key, group }));
    }
    let mut expected = Vec::new();
    let mut writer = PeriodIndexWriter::new(&mut expected).unwrap();
    for posting in postings {
        writer.add(posting).unwrap();
    }
    writer.finish(&Vec::from_iter(sources.iter().map(Vec::len))).unwrap();
    assert_eq!(build(&sources, 20_000), expected);
}

#[test]
fn a_key_is_found_across_pages_and_directories() {
    let mut out = Vec::new();
    let mut writer = PeriodIndexWriter::new(&mut out).unwrap();
    writer.page_postings = 2;
    (0..1200u32).for_each(|at| writer.add(Posting { key: (at / 5).into(), group: at % 5 }).unwrap());
    assert!(writer.add(Posting { key: 0, group: 0 }).is_err());
    writer.finish(&[5, 1]).unwrap();

    let index = PeriodIndex::from_bytes(out.into()).unwrap();
    let find = |query| index.find_groups(&query, &[true; 2]).unwrap();
    for key in 0..250 {
        assert_eq!(find(KeyQuery::key(key)), [vec![key < 240; 5], vec![false]], "{key}");
    }
    // Lookups that would cost too much rule out nothing.
    assert_eq!(find(KeyQuery::Range { keys: 0..=99, bits: 0 })[1], [true]);
    assert_eq!(find(KeyQuery::Any((0..99).map(KeyQuery::key).collect()))[1], [true]);
}

#[test]
fn an_id_takes_under_four_bytes_and_two_reads() {
    let bytes = build(&plain_sources(3, 30_000), usize::MAX);
    assert!(bytes.len() < 4 * 90_000, "{}", bytes.len());

    let reads = Cell::new(0);
    let index = PeriodIndex::open(bytes.len() as u64, |range| {
        assert!(range.end - range.start < 32 << 10);
        reads.set(reads.get() + 1);
        Ok(bytes.slice(range.start as usize..range.end as usize))
    });
    reads.set(0);
    let found = index.unwrap().find_groups(&KeyQuery::key(random_key(10 << 32)), &[true; 3]).unwrap();
    assert_eq!((found.concat(), reads.get()), (vec![false, true, false], 2));
}

#[test]
fn every_changed_or_missing_byte_is_detected() {
    let bytes = build(&plain_sources(4, 10), usize::MAX);
    let find = |bytes| PeriodIndex::from_bytes(bytes)?.find_groups(&KeyQuery::key(0), &[true; 4]);
    for at in 0..bytes.len() {
        let mut damaged = bytes.to_vec();
        damaged[at] ^= 1 << (at % 8);
        assert!(find(damaged.into()).is_err() && find(bytes.slice(..at)).is_err(), "{at}");
    }
}
