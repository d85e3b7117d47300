//! Where a follower is in a log. The order of the fields is part of the agent's format on disk.

use crate::log_file::{FileIdentity, HEAD_BYTES};
use crate::open_file::{OpenFile, TAIL_BYTES, modified_nanos, read_range, tail_range};
use model::labels::batch_id;
use serde::{Deserialize, Serialize};
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::time::UNIX_EPOCH;

/// At most this much of a compressed file is decompressed to compare its end.
const MAX_COMPARED_BYTES: u64 = 64 << 20;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPosition {
    /// The files that are not finished, oldest first.
    pub(crate) unfinished: Vec<FileMark>,
    /// The last files that are finished.
    pub(crate) finished: Vec<FileMark>,
    /// Rotated files that were last modified before this time, in Unix nanoseconds, are not looked at. `None` stands
    /// for the time of the first unfinished file.
    pub(crate) since: Option<i64>,
}

impl LogPosition {
    /// The start of a log, including the files that were rotated at or after `since`, in Unix nanoseconds.
    pub fn start(since: i64) -> LogPosition {
        LogPosition { since: Some(since), ..LogPosition::default() }
    }

    /// A position in a file that may have been rotated since.
    pub fn in_file(identity: FileIdentity, offset: u64) -> LogPosition {
        let mark = FileMark { identity, offset, length: offset, ..FileMark::default() };
        LogPosition { unfinished: vec![mark], ..LogPosition::default() }
    }
}

/// What is known of a file, and how much of it was read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileMark {
    pub identity: FileIdentity,
    pub offset: u64,
    /// The text has at least this many bytes.
    pub length: u64,
    /// The hash of the bytes before `length`.
    tail_hash: Option<u64>,
    first_line_hash: u64,
    /// Unix nanoseconds.
    pub modified: i64,
    /// Tells a reused inode, where the file system has this time.
    created: Option<u64>,
}

impl FileMark {
    pub fn of(file: &OpenFile) -> FileMark {
        let length = if file.is_compressed { file.head.len() as u64 } else { file.about.len() };
        FileMark {
            identity: FileIdentity::new(&file.about, &file.head),
            offset: 0,
            length,
            tail_hash: Some(hash_bytes(&file.tail)),
            first_line_hash: hash_first_line(&file.head),
            modified: modified_nanos(&file.about),
            created: created_nanos(&file.about),
        }
    }

    pub fn has_inode_of(&self, about: &Metadata) -> bool {
        (about.dev(), about.ino()) == (self.identity.device, self.identity.inode)
            && (self.created.is_none() || self.created == created_nanos(about))
    }

    /// Returns whether `file` has all the text that is known, whatever its name and inode.
    pub fn is_contained_in(&self, file: &OpenFile) -> bool {
        if !self.identity.is_start_of(&file.head) {
            return false;
        }
        let is_too_costly = file.is_compressed && self.length > MAX_COMPARED_BYTES;
        is_too_costly || file.text_at(tail_range(self.length)).is_ok_and(|tail| self.is_tail(&tail))
    }

    /// Returns whether `file` is this one, or was made by compressing it.
    pub fn is_same_as(&self, file: &OpenFile) -> bool {
        // A short text, such as the header of a table, may also be the start of a later file.
        let is_compressed_copy = file.is_compressed && file.head.len() == self.identity.head_len;
        (is_compressed_copy || self.has_inode_of(&file.about)) && self.is_contained_in(file)
    }

    /// Returns whether `file` may be a copy that was made before the last known bytes were written.
    pub fn has_early_copy_in(&self, file: &OpenFile) -> bool {
        let has_same_start = match file.head.len() < self.identity.head_len {
            true => hash_first_line(&file.head) == self.first_line_hash,
            false => self.identity.is_start_of(&file.head),
        };
        has_same_start && file.text_at(self.length.saturating_sub(1)..self.length).is_ok_and(|last| last.is_empty())
    }

    /// Returns whether a plain file still has the text that is known.
    pub fn is_intact(&self, file: &File) -> io::Result<bool> {
        let tail = read_range(file, tail_range(self.length))?;
        Ok(self.is_tail(&tail) && self.identity.is_start_of(&read_range(file, 0..self.identity.head_len as u64)?))
    }

    /// Takes in what was added to a plain file. Returns false, and changes nothing, if it was truncated.
    pub fn extend(&mut self, file: &File, about: &Metadata) -> io::Result<bool> {
        let length = about.len();
        let head_len = length.min(HEAD_BYTES as u64);
        let head = (head_len > self.identity.head_len as u64).then(|| read_range(file, 0..head_len)).transpose()?;
        let tail = read_range(file, tail_range(length))?;
        // This check comes last, so that it also notices a truncation during the reads above.
        if length < self.length || !self.is_intact(file)? {
            return Ok(false);
        }
        if let Some(head) = head {
            self.identity = FileIdentity::new(about, &head);
            self.first_line_hash = hash_first_line(&head);
        }
        self.length = length;
        self.tail_hash = Some(hash_bytes(&tail));
        self.modified = modified_nanos(about);
        Ok(true)
    }

    /// Moves past text of a compressed file, whose length is not known in advance.
    pub fn advance_over(&mut self, text: &[u8]) {
        self.offset += text.len() as u64;
        if let Some(tail) = text.last_chunk::<TAIL_BYTES>().filter(|_| self.offset > self.length) {
            self.length = self.offset;
            self.tail_hash = Some(hash_bytes(tail));
        }
    }

    pub fn unread_bytes(&self) -> u64 {
        self.length.saturating_sub(self.offset)
    }

    /// For a file whose inode may now hold other text, even with the same lines.
    pub fn forget_inode(&mut self) {
        self.identity.inode = 0;
    }

    fn is_tail(&self, tail: &[u8]) -> bool {
        tail.len() as u64 == self.length.min(TAIL_BYTES as u64)
            && self.tail_hash.is_none_or(|hash| hash == hash_bytes(tail))
    }
}

fn created_nanos(about: &Metadata) -> Option<u64> {
    Some(about.created().ok()?.duration_since(UNIX_EPOCH).ok()?.as_nanos() as u64)
}

fn hash_first_line(head: &[u8]) -> u64 {
    hash_bytes(head.split(|byte| *byte == b'\n').next().unwrap_or_default())
}

fn hash_bytes(bytes: &[u8]) -> u64 {
    batch_id("", bytes).0 as u64
}
