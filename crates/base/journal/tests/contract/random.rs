//! Compares the journal with a map under random rounds, compactions and reopens.

use crate::{opened, payload, small};
use bytes::Bytes;
use model::{ByteSize, GroupId};
use ouro_journal::{GroupLog, Journal, JournalRound, JournalSettings};
use proptest::prelude::*;
use std::collections::BTreeMap;

#[derive(Debug, Clone)]
enum JournalStep {
    /// (group, number of entries, offset back from the end, bytes of each), all in one round.
    Append(Vec<(u64, u64, u64, usize)>),
    HardState(u64, usize),
    Truncate(u64, u64),
    Reset(u64, u64),
    Compact(u64, u64),
    Remove(u64),
    Shrink,
    Reopen,
}

#[derive(Debug, Default, Clone)]
struct ModelLog {
    hard_state: Option<Bytes>,
    first: u64,
    last: u64,
    entries: BTreeMap<u64, (u64, Bytes)>,
}

fn new_log() -> ModelLog {
    ModelLog { first: 1, ..ModelLog::default() }
}

fn step() -> impl Strategy<Value = JournalStep> {
    let group = 1u64..5;
    let part =
        (group.clone(), 1u64..6, prop_oneof![9 => Just(0u64), 1 => 1u64..8], prop_oneof![0usize..100, 0usize..3000]);
    prop_oneof![
        12 => prop::collection::vec(part, 1..5).prop_map(JournalStep::Append),
        2 => (group.clone(), 0usize..64).prop_map(|(group, len)| JournalStep::HardState(group, len)),
        1 => (group.clone(), 0u64..6).prop_map(|(group, back)| JournalStep::Truncate(group, back)),
        1 => (group.clone(), 1u64..60).prop_map(|(group, next)| JournalStep::Reset(group, next)),
        4 => (group.clone(), 0u64..30).prop_map(|(group, count)| JournalStep::Compact(group, count)),
        1 => group.prop_map(JournalStep::Remove),
        2 => Just(JournalStep::Shrink),
        2 => Just(JournalStep::Reopen),
    ]
}

fn run(journal: &mut Journal, model: &mut BTreeMap<GroupId, ModelLog>, step: &JournalStep, term: u64) {
    match step {
        JournalStep::Append(parts) => {
            let mut round = JournalRound::new();
            for (group, count, back, len) in parts {
                let group = GroupId(*group);
                let log = model.entry(group).or_insert_with(new_log);
                let start = (log.last + 1).saturating_sub(*back).max(log.first);
                for index in start..start + count {
                    let bytes = payload(group, index, term, *len);
                    round.push_entry(group, index, term, (index % 3) as u8, bytes.clone());
                    log.entries.split_off(&index);
                    log.entries.insert(index, (term, bytes));
                    log.last = index;
                }
            }
            journal.append(round).unwrap();
        }
        JournalStep::HardState(group, len) => {
            let state = payload(GroupId(*group), 0, term, *len);
            let mut round = JournalRound::new();
            round.set_hard_state(GroupId(*group), state.clone());
            journal.append(round).unwrap();
            model.entry(GroupId(*group)).or_insert_with(new_log).hard_state = Some(state);
        }
        JournalStep::Truncate(group, back) => {
            let Some(log) = model.get_mut(&GroupId(*group)) else { return };
            let from = (log.last + 1).saturating_sub(*back).max(log.first);
            let mut round = JournalRound::new();
            round.truncate_from(GroupId(*group), from);
            journal.append(round).unwrap();
            log.entries.split_off(&from);
            log.last = log.last.min(from - 1);
        }
        JournalStep::Reset(group, next) => {
            let mut round = JournalRound::new();
            round.reset_log(GroupId(*group), *next);
            journal.append(round).unwrap();
            let log = model.entry(GroupId(*group)).or_insert_with(new_log);
            (log.first, log.last) = (*next, next - 1);
            log.entries.clear();
        }
        JournalStep::Compact(group, count) => {
            let Some(log) = model.get_mut(&GroupId(*group)) else { return };
            let through = log.first - 1 + count;
            journal.compact(GroupId(*group), through);
            log.first = through.min(log.last) + 1;
            log.entries = log.entries.split_off(&log.first);
        }
        JournalStep::Remove(group) => {
            journal.remove_group(GroupId(*group));
            model.remove(&GroupId(*group));
        }
        JournalStep::Shrink => journal.shrink().unwrap(),
        JournalStep::Reopen => {}
    }
}

fn compare(journal: &Journal, model: &BTreeMap<GroupId, ModelLog>) {
    for (group, log) in model {
        assert_eq!((journal.first_index(*group), journal.last_index(*group)), (log.first, log.last), "{group:?}");
        for (index, (term, bytes)) in &log.entries {
            let record = journal.read(*group, *index).unwrap();
            assert_eq!((record.index, record.term, record.kind), (*index, *term, (*index % 3) as u8));
            assert_eq!(record.payload, *bytes);
            assert_eq!(journal.term(*group, *index), Some(*term));
        }
        for outside in [log.first - 1, log.last + 1] {
            assert!(journal.read(*group, outside).is_err());
            assert_eq!(journal.term(*group, outside), None);
        }
    }
    let stats = journal.stats();
    assert_eq!(stats.groups, model.len() as u64);
    assert_eq!(stats.entries, model.values().map(|log| log.entries.len() as u64).sum::<u64>());
}

fn check(file_bytes: u64, steps: &[JournalStep]) {
    let dir = tempfile::tempdir().unwrap();
    let settings = JournalSettings { segment_size: ByteSize(file_bytes), reserve: ByteSize(16 << 10), ..small() };
    let mut journal = opened(dir.path(), settings.clone()).journal;
    let mut model = BTreeMap::new();
    for (at, step) in steps.iter().enumerate() {
        run(&mut journal, &mut model, step, at as u64 / 3);
        if matches!(step, JournalStep::Reopen) {
            // A compaction that frees no file is written with the next round. Append one, so that the result is known.
            let mut round = JournalRound::new();
            round.set_hard_state(GroupId(9), Bytes::from_static(b"x"));
            journal.append(round).unwrap();
            model.entry(GroupId(9)).or_insert_with(new_log).hard_state = Some(Bytes::from_static(b"x"));
            drop(journal);
            let opened = opened(dir.path(), settings.clone());
            let expected: BTreeMap<GroupId, GroupLog> = model
                .iter()
                .map(|(group, log): (&GroupId, &ModelLog)| {
                    (*group, GroupLog { hard_state: log.hard_state.clone(), first: log.first, last: log.last })
                })
                .collect();
            assert_eq!(opened.groups, expected);
            journal = opened.journal;
            compare(&journal, &model);
        }
    }
    compare(&journal, &model);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..ProptestConfig::default() })]
    #[test]
    fn the_journal_is_a_map_that_survives(
        file_bytes in prop_oneof![Just(16u64 << 10), Just(32 << 10)],
        mut steps in prop::collection::vec(step(), 1..80),
    ) {
        steps.push(JournalStep::Reopen);
        check(file_bytes, &steps);
    }
}

/// The file with the entries 8 to 13 of a group was removed, because a record in the last file replaced 8.
#[test]
fn a_replaced_middle_may_be_gone() {
    check(
        16 << 10,
        &[
            JournalStep::Append(vec![(1, 2, 0, 0), (1, 3, 0, 2553), (1, 2, 0, 881)]),
            JournalStep::Append(vec![(1, 3, 0, 2473), (2, 5, 0, 1073), (1, 3, 0, 25)]),
            JournalStep::Compact(2, 5),
            JournalStep::Append(vec![(3, 1, 0, 89), (1, 1, 0, 81), (3, 4, 0, 41), (2, 2, 0, 1)]),
            JournalStep::Append(vec![(1, 1, 7, 0)]),
            JournalStep::Reopen,
        ],
    );
}
