//! Tests the guarantees of the journal through crashes, full disks and invalid bytes.

#![allow(clippy::unwrap_used)]

mod crash;
mod operation;
mod random;
mod reclaim;
mod space;

use bytes::Bytes;
use model::{ByteSize, GroupId};
use ouro_journal::{Journal, JournalError, JournalRound, JournalSettings, OpenedJournal};
use std::path::Path;

pub const A: GroupId = GroupId(1);
pub const B: GroupId = GroupId(2);

/// Small files, so that tests fill many of them.
pub fn small() -> JournalSettings {
    JournalSettings {
        segment_size: ByteSize(16 << 10),
        max_size: ByteSize(64 << 20),
        reserve: ByteSize(0),
        sync: false,
    }
}

pub fn open(dir: &Path, settings: JournalSettings) -> Journal {
    opened(dir, settings).journal
}

pub fn opened(dir: &Path, settings: JournalSettings) -> OpenedJournal {
    Journal::open(dir, settings).unwrap()
}

/// The payload of an entry; unique for its group, index and term.
pub fn payload(group: GroupId, index: u64, term: u64, len: usize) -> Bytes {
    let seed = (group.0 << 40) ^ (term << 20) ^ index;
    let byte = |at: usize| (seed.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(at as u32) >> 8) as u8;
    let period: Vec<u8> = (0..len.min(64)).map(byte).collect();
    Bytes::from(period.repeat(len.div_ceil(64))).slice(..len)
}

pub fn round(entries: &[(GroupId, u64, u64, usize)]) -> JournalRound {
    let mut round = JournalRound::new();
    for (group, index, term, len) in entries {
        round.push_entry(*group, *index, *term, 0, payload(*group, *index, *term, *len));
    }
    round
}

/// Appends `count` entries, one per round.
pub fn fill(journal: &mut Journal, group: GroupId, count: u64, len: usize) -> Result<(), JournalError> {
    for _ in 0..count {
        let last = journal.last_index(group);
        journal.append(round(&[(group, last + 1, 1, len)]))?;
    }
    Ok(())
}
