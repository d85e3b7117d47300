//! The cache returns correct data or nothing, whatever happened to its files, and respects its limit.

use ouro_objects::cache::DiskCache;
use proptest::prelude::*;
use std::fs;
use std::path::{Path, PathBuf};

const LIMIT: u64 = 8 << 20;

fn open_cache(folder: &Path) -> DiskCache {
    DiskCache::open(folder, LIMIT).expect("opens")
}

fn test_data(number: u64, len: usize) -> Vec<u8> {
    (0..len as u64).map(|at| (number * 31 + at * 7) as u8).collect()
}

fn put_range(cache: &DiskCache, number: u64, len: usize) {
    cache.put(&format!("blocks/{number}"), number, &test_data(number, len)).expect("kept");
}

fn has_range(cache: &DiskCache, number: u64, len: usize) -> bool {
    let found = cache.get(&format!("blocks/{number}"), number..number + len as u64);
    assert!(found.as_ref().is_none_or(|found| **found == *test_data(number, len)), "{number} is damaged");
    found.is_some()
}

fn list_files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).expect("listed").map(|entry| entry.expect("an entry").path());
    let mut files: Vec<_> = entries.filter(|path| path.extension().is_some()).collect();
    files.sort();
    files
}

fn total_bytes(folder: &Path) -> u64 {
    list_files(folder).iter().map(|file| file.metadata().expect("there").len()).sum()
}

#[test]
fn ranges_survive_a_restart() {
    let dir = tempfile::tempdir().expect("a folder");
    for round in 0..3u64 {
        let cache = open_cache(dir.path());
        assert!((0..round * 10).all(|number| has_range(&cache, number, 1000)));
        (round * 10..round * 10 + 10).for_each(|number| put_range(&cache, number, 1000));
        assert!((0..round * 10 + 10).all(|number| has_range(&cache, number, 1000)));
        assert!(!has_range(&cache, 3, 999) && !has_range(&cache, 100, 1000));
        assert!(cache.get("blocks/4", 3..1003).is_none());
        assert!(cache.contains("blocks/3", &(3..1003)) && !cache.contains("blocks/3", &(3..1002)));
        assert_eq!(cache.bytes(), total_bytes(dir.path()));
    }
}

#[test]
fn the_oldest_ranges_are_evicted() {
    let dir = tempfile::tempdir().expect("a folder");
    let cache = open_cache(dir.path());
    for number in 0..300 {
        put_range(&cache, number, 100_000);
        assert!(total_bytes(dir.path()) <= LIMIT);
    }
    let there: Vec<u64> = (0..300).filter(|number| has_range(&cache, *number, 100_000)).collect();
    assert!(there.len() >= 60 && there == (300 - there.len() as u64..300).collect::<Vec<_>>(), "{there:?}");
    let is_leaving = |number: &u64| cache.is_evicted_soon(&format!("blocks/{number}"), &(*number..number + 100_000));
    let leaving = there.iter().filter(|number| is_leaving(number)).count();
    assert!((5..there.len() / 2).contains(&leaving) && is_leaving(&there[0]), "{leaving} of {}", there.len());
    drop(cache);
    // A lower limit evicts more at the next start.
    let cache = DiskCache::open(dir.path(), LIMIT / 2).expect("opens");
    assert!(
        total_bytes(dir.path()) <= LIMIT / 2
            && has_range(&cache, 299, 100_000)
            && !has_range(&cache, there[0], 100_000)
    );
    // Ranges that do not fit in a file are skipped.
    put_range(&cache, 1000, 3 << 20);
    assert!(!has_range(&cache, 1000, 3 << 20));
}

fn has_text(folder: &Path, text: &str) -> bool {
    list_files(folder).iter().any(|file| String::from_utf8_lossy(&fs::read(file).expect("read")).contains(text))
}

#[test]
fn unwanted_objects_leave_the_disk() {
    for (restarts, is_damaged) in [(false, false), (true, false), (false, true), (true, true)] {
        let dir = tempfile::tempdir().expect("a folder");
        let mut cache = open_cache(dir.path());
        put_range(&cache, 1, 1000);
        // The second copy replaces the first in the index.
        for _ in 0..2 {
            cache.put("gone", 0, b"hush-hush").expect("kept");
        }
        put_range(&cache, 2, 1000);
        if is_damaged {
            let path = list_files(dir.path()).pop().expect("a file");
            let mut bytes = fs::read(&path).expect("read");
            bytes[0] ^= 1;
            fs::write(path, bytes).expect("written");
        }
        assert!(has_text(dir.path(), "hush-hush"));
        if restarts {
            drop(cache);
            cache = open_cache(dir.path());
        }

        cache.retain_objects(&|name| name != "gone").expect("erases");
        assert!(!has_text(dir.path(), "hush-hush") && !cache.contains("gone", &(0..9)));
        put_range(&cache, 3, 1000);
        assert_eq!(cache.bytes(), total_bytes(dir.path()));
        drop(cache);

        let cache = open_cache(dir.path());
        assert_eq!([1, 2, 3].map(|number| has_range(&cache, number, 1000)), [!is_damaged, !is_damaged, true]);
        cache.retain_objects(&|_| false).expect("erases");
        assert!(list_files(dir.path()).is_empty() && cache.bytes() == 0);
    }
}

#[test]
fn a_folder_is_used_by_one_process() {
    let dir = tempfile::tempdir().expect("a folder");
    let first = open_cache(dir.path());
    assert!(DiskCache::open(dir.path(), LIMIT).is_err());
    drop(first);
    open_cache(dir.path());
}

#[test]
fn a_disk_failure_disables_the_cache() {
    let dir = tempfile::tempdir().expect("a folder");
    let folder = dir.path().join("cache");
    let cache = open_cache(&folder);
    put_range(&cache, 1, 900_000);
    fs::rename(&folder, dir.path().join("away")).expect("moved");
    let why = cache.put("blocks/2", 0, &test_data(2, 900_000)).expect_err("there is no folder").to_string();
    assert!(why.contains("cache"), "{why}");
    assert_eq!(cache.disabled_reason(), Some(why));
    put_range(&cache, 3, 1000);
    assert!(!has_range(&cache, 1, 900_000) && !has_range(&cache, 3, 1000) && cache.bytes() == 0);
    fs::write(&folder, "no folder").expect("written");
    assert!(DiskCache::open(&folder, LIMIT).is_err());
}

proptest! {
    /// A crash may leave any part of the last writes, with zeros or other bytes in it.
    #[test]
    fn damaged_records_are_never_returned(cut in 0..6000u64, spoilt in prop::collection::vec((0..6000usize, 1..=255u8), 0..4)) {
        let dir = tempfile::tempdir().expect("a folder");
        let cache = open_cache(dir.path());
        (0..5).for_each(|number| put_range(&cache, number, 1000));
        let written = cache.bytes();
        let path = list_files(dir.path()).pop().expect("a file");
        let spoil = |path: &Path| {
            let mut bytes = fs::read(path).expect("read");
            for (at, change) in &spoilt {
                if let Some(byte) = bytes.get_mut(*at) {
                    *byte ^= change;
                }
            }
            fs::write(path, &bytes[..bytes.len().min(cut as usize)]).expect("written");
        };
        // Damage while the cache is open.
        spoil(&path);
        (0..5).for_each(|number| {
            has_range(&cache, number, 1000);
        });
        drop(cache);
        // The same after a restart.
        let cache = open_cache(dir.path());
        let there = (0..5).filter(|number| has_range(&cache, *number, 1000)).count() as u64;
        if spoilt.is_empty() {
            prop_assert_eq!(there, 5 * cut.min(written) / written);
        }
        put_range(&cache, 7, 1000);
        prop_assert!(has_range(&cache, 7, 1000));
    }
}
