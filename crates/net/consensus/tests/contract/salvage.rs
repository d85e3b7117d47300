//! A single node with damage anywhere in its files, against a plain list of where each entry is stored.

use crate::damage::{damage_text, find_text, flip_bits, list_files, long_entry};
use crate::world::{ME, SingleNode, deadline, open_recorded, propose, settings, wait_for_leadership};
use model::{ByteSize, GroupId};
use ouro_consensus::{ConsensusError, ConsensusSettings, LogLoss, LogSalvage};
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

const GROUPS: [GroupId; 2] = [GroupId(1), GroupId(2)];
const ENTRIES: usize = 70;
/// The first group's entries up to this one are in its snapshot.
const LAST_IN_SNAPSHOT: usize = 4;
const RECORD_HEADER_BYTES: usize = 56;

/// The files of a node that was killed after its last entry.
struct DiskImage {
    files: BTreeMap<PathBuf, Vec<u8>>,
    entries: Vec<PlacedEntry>,
}

struct PlacedEntry {
    group: GroupId,
    index: u64,
    file: PathBuf,
    payload: Range<usize>,
}

fn new_node() -> SingleNode {
    // Without ticks, no record is moved.
    let mut settings = ConsensusSettings { tick: Duration::from_secs(3600), ..settings() };
    settings.journal.segment_size = ByteSize(16 << 10);
    settings.journal.reserve = ByteSize(0);
    settings.journal.sync = false;
    SingleNode::new(settings)
}

impl DiskImage {
    async fn record() -> DiskImage {
        let node = new_node();
        let host = node.open_host();
        let groups = GROUPS.map(|id| open_recorded(&host, id, &[ME]).expect("opens"));
        let mut indexes = Vec::new();
        for number in 0..ENTRIES {
            let (group, recorder) = &groups[number % 2];
            wait_for_leadership(group).await;
            let index = propose(group, long_entry(number)).await;
            if number == LAST_IN_SNAPSHOT {
                group.truncate_log(index, recorder.snapshot(index)).await.expect("is cut");
            }
            indexes.push(index);
        }

        let dir = node.dir.path();
        let read =
            |path: PathBuf| (path.strip_prefix(dir).expect("inside").to_owned(), fs::read(&path).expect("reads"));
        let files: BTreeMap<_, _> = list_files(dir).into_iter().map(read).collect();
        let place = |(number, index): (usize, u64)| {
            let text = long_entry(number);
            let found = files.iter().rev().find_map(|(file, bytes)| Some((file.clone(), find_text(bytes, &text)?)));
            let (file, start) = found.expect("is stored");
            PlacedEntry { group: GROUPS[number % 2], index, file, payload: start..start + text.len() }
        };
        let entries = indexes.into_iter().enumerate().map(place).collect();
        DiskImage { files, entries }
    }

    fn restore(&self) -> SingleNode {
        let node = new_node();
        for (name, bytes) in &self.files {
            let path = node.dir.path().join(name);
            fs::create_dir_all(path.parent().expect("a folder"))
                .and_then(|()| fs::write(&path, bytes))
                .expect("writes");
        }
        node
    }

    /// One bit costs an entry only in its payload. Wider damage also does in its header, or anywhere in its snapshot.
    fn expect_lost(&self, file: &Path, damaged: Range<usize>, is_one_bit: bool) -> BTreeSet<usize> {
        let is_lost = |entry: &PlacedEntry| {
            if file.starts_with("snapshots") {
                return !is_one_bit;
            }
            let start = entry.payload.start - if is_one_bit { 0 } else { RECORD_HEADER_BYTES };
            damaged.start < entry.payload.end && start < damaged.end
        };
        (0..ENTRIES).filter(|number| self.entries[*number].file == file && is_lost(&self.entries[*number])).collect()
    }

    /// Checks that exactly these entries are lost, that the salvage says so, and that the node does not start before.
    async fn check_salvage(&self, node: &SingleNode, lost: &BTreeSet<usize>, case: &str) {
        let losses = match node.try_open_host() {
            Ok(_) => Vec::new(),
            Err(ConsensusError::JournalCorrupt(_)) => salvage(node),
            Err(error) => panic!("{case}: {error}"),
        };
        for entry in lost.iter().map(|number| &self.entries[*number]) {
            let names_it = |loss: &LogLoss| match loss {
                LogLoss::Entry { group, index, .. } => (*group, *index) == (entry.group, entry.index),
                LogLoss::Snapshot { group } => *group == entry.group && entry.file.starts_with("snapshots"),
                LogLoss::Gap(gap) => gap.bytes.contains(&(entry.payload.start as u32)),
            };
            assert!(losses.iter().any(names_it), "{case}: entry {} is not in {losses:?}", entry.index);
        }
        assert!(salvage(node).is_empty(), "{case}: a second salvage loses more");
        check_entries(node, lost, case).await;
    }
}

fn salvage(node: &SingleNode) -> Vec<LogLoss> {
    let salvage = LogSalvage::plan(node.dir.path(), ME, false).expect("plans");
    let losses = salvage.losses();
    salvage.apply().expect("salvages");
    losses
}

async fn check_entries(node: &SingleNode, lost: &BTreeSet<usize>, case: &str) {
    let host = node.open_host();
    for (first, id) in GROUPS.into_iter().enumerate() {
        let (group, recorder) = open_recorded(&host, id, &[ME]).expect(case);
        group.read_index(deadline()).await.expect(case);
        let expected: Vec<_> = (first..ENTRIES).step_by(2).filter(|n| !lost.contains(n)).map(long_entry).collect();
        assert!(recorder.entries() == expected, "{case}: {} entries instead of {}", recorder.count(), expected.len());
        propose(&group, "goes on").await;
    }
}

#[tokio::test]
async fn damage_anywhere_costs_only_the_entries_that_it_touches() {
    let image = DiskImage::record().await;
    // Without most bytes of payloads and of unused space, so that headers, states and indexes are hit often.
    let mut places = Vec::new();
    for (file, bytes) in &image.files {
        let is_varied = |at: &usize| bytes[*at..].iter().take(16).any(|byte| *byte != bytes[*at]);
        places.extend((0..bytes.len()).filter(is_varied).map(|at| (file, at)));
    }
    let beginnings: Vec<_> = places.iter().copied().filter(|(_, at)| *at < 400).collect();

    let mut runner = TestRunner::deterministic();
    let cases = (any::<Index>(), any::<bool>(), any::<bool>(), 0..8u8, 1..1500usize);
    for _ in 0..150 {
        let (place, is_early, is_one_bit, bit, len) = cases.new_tree(&mut runner).expect("a case").current();
        let (file, at) = *place.get(if is_early { &beginnings } else { &places });
        let mask = if is_one_bit { vec![1u8 << bit] } else { vec![0xa7; len.min(image.files[file].len() - at)] };
        let case = format!("{} bytes at {at} of {}", mask.len(), file.display());

        let node = image.restore();
        flip_bits(&node.dir.path().join(file), at, &mask);
        let lost = image.expect_lost(file, at..at + mask.len(), is_one_bit);
        image.check_salvage(&node, &lost, &case).await;
        let is_replaced = node.dir.path().join("damaged").exists();
        assert!(!is_one_bit || is_replaced != lost.is_empty(), "{case}");
    }
}

#[tokio::test]
async fn a_damaged_last_round_is_no_torn_write() {
    let image = DiskImage::record().await;
    let last = &image.entries[ENTRIES - 1];
    let lost = BTreeSet::from([ENTRIES - 1]);
    // A power loss may cost the note of the last sync. Only wide damage without it is a torn write.
    for (mask, has_note, is_torn) in [(1, true, false), (0xff, true, false), (1, false, false), (0xff, false, true)] {
        let node = image.restore();
        flip_bits(&node.dir.path().join(&last.file), last.payload.start, &[mask]);
        if !has_note {
            fs::remove_file(node.dir.path().join("journal/synced")).expect("removes");
        }
        match is_torn {
            true => check_entries(&node, &lost, "torn").await,
            false => image.check_salvage(&node, &lost, "damaged").await,
        }
    }
}

#[tokio::test]
async fn a_missing_file_costs_only_its_entries() {
    let image = DiskImage::record().await;
    for file in image.files.keys() {
        let node = image.restore();
        fs::remove_file(node.dir.path().join(file)).expect("removes");
        image.check_salvage(&node, &image.expect_lost(file, 0..usize::MAX, false), &file.to_string_lossy()).await;
    }
}

#[tokio::test]
async fn an_interrupted_salvage_continues_and_keeps_the_original() {
    let image = DiskImage::record().await;
    let file = &image.entries[30].file;
    let last_renames = [("journal", "journal.new"), ("damaged/journal-1", "journal")];
    for undone in 0..=last_renames.len() {
        let node = image.restore();
        let dir = node.dir.path();
        damage_text(dir, &long_entry(30), 0);
        let original = fs::read(dir.join(file)).expect("reads");
        salvage(&node);
        for (from, to) in &last_renames[..undone] {
            fs::rename(dir.join(from), dir.join(to)).expect("renames");
        }

        salvage(&node);
        check_entries(&node, &BTreeSet::from([30]), "interrupted").await;
        let kept = dir.join("damaged/journal-1").join(file.file_name().expect("a name"));
        assert!(fs::read(kept).expect("is kept") == original);
    }
}

#[tokio::test]
async fn the_last_entry_of_a_file_without_a_trailer_is_reported_with_its_remains() {
    let image = DiskImage::record().await;
    let oldest = &image.entries[1].file;
    let last = image.entries.iter().rfind(|entry| entry.file == *oldest).expect("an entry");
    let mut bytes = image.files[oldest].clone();
    for at in [last.payload.end - 1, bytes.len() - 1] {
        bytes[at] ^= 0x10;
    }
    // A record of another kind may follow the entry.
    let trailer_start = bytes.len() - 32;
    bytes[last.payload.end.next_multiple_of(8)..trailer_start].fill(0);
    let node = image.restore();
    fs::write(node.dir.path().join(oldest), bytes).expect("writes");

    let losses = salvage(&node);

    let [LogLoss::Entry { index, remains, .. }] = &losses[..] else { panic!("{losses:?}") };
    assert_eq!((*index, remains.is_empty()), (last.index, false));
}
