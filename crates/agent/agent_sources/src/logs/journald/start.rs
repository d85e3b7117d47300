//! Where a job begins in files that it has never read: at `max_age` before its first start, or at Promtail's cursor.

use super::format::EntryHeader;
use agent_core::config::read_foreign_positions;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;

/// Decided at the first start and then saved, so that a long stop skips nothing. Times are in Unix microseconds.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct JournalStart {
    pub min_realtime: u64,
    pub cursor: Option<JournalCursor>,
}

/// The last entry that another reader has taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalCursor {
    seqnum_id: u128,
    seqnum: u64,
    realtime: u64,
}

impl JournalStart {
    /// Whether an entry of a file with this `seqnum_id` is before the start.
    pub fn skips(&self, seqnum_id: u128, entry: &EntryHeader) -> bool {
        let is_taken = match self.cursor {
            Some(cursor) if cursor.seqnum_id == seqnum_id => entry.seqnum <= cursor.seqnum,
            Some(cursor) => entry.realtime <= cursor.realtime,
            None => false,
        };
        is_taken || entry.realtime < self.min_realtime
    }
}

impl JournalCursor {
    /// Parses `s=…;i=…;b=…;m=…;t=…;x=…`, whose numbers are hexadecimal.
    pub fn parse(text: &str) -> Option<JournalCursor> {
        let part = |name: &str| text.split(';').find_map(|part| part.strip_prefix(name));
        Some(JournalCursor {
            seqnum_id: u128::from_str_radix(part("s=")?, 16).ok()?,
            seqnum: u64::from_str_radix(part("i=")?, 16).ok()?,
            realtime: u64::from_str_radix(part("t=")?, 16).ok()?,
        })
    }

    /// Reads a job's cursor from the positions of Promtail or Alloy, if both exist.
    pub fn import(path: &Path, job: &str) -> io::Result<Option<JournalCursor>> {
        let positions = match read_foreign_positions(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            result => result?,
        };

        // Older versions of Promtail use the second key. Alloy uses its component, with which the job's name begins.
        let component = job.split('>').next().unwrap_or(job);
        let keys = [format!("cursor-{job}"), format!("journal-{job}"), format!("cursor-{component}")];
        // Alloy updates the entry with an empty text as labels. That with `{}` is a copy of Promtail's.
        let entries_of = |key| positions.iter().filter(move |entry| entry.name == key);
        let cursor =
            keys.into_iter().find_map(|key: String| entries_of(key).min_by_key(|entry| entry.labels.as_deref()));
        cursor
            .map(|entry| JournalCursor::parse(&entry.value).ok_or_else(|| io::Error::other("invalid cursor")))
            .transpose()
    }
}
