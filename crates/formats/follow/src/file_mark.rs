//! Recognizes a file by its inode and its text. The order of the fields is part of the agent's format on disk.

use crate::log_file::{FileIdentity, HEAD_BYTES};
use crate::open_file::{MAX_COMPARED_BYTES, OpenFile, TAIL_BYTES, hash_bytes, modified_nanos, read_range, tail_range};
use serde::{Deserialize, Serialize};
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::time::UNIX_EPOCH;

/// What is known of a file, and how much of it was read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileMark {
    pub identity: FileIdentity,
    pub offset: u64,
    /// The text has at least this many bytes.
    pub length: u64,
    /// The hash of the bytes before `length`.
    tail_hash: Option<u64>,
    pub first_line_hash: u64,
    /// Unix nanoseconds.
    pub modified: i64,
    /// Tells a reused inode, where the file system has this time.
    created: Option<u64>,
}

impl FileMark {
    pub fn of(file: &OpenFile) -> FileMark {
        FileMark {
            identity: FileIdentity::new(&file.about, &file.head),
            offset: 0,
            length: file.length,
            tail_hash: Some(hash_bytes(&file.tail)),
            first_line_hash: hash_first_line(&file.head),
            modified: modified_nanos(&file.about),
            created: created_nanos(&file.about),
        }
    }

    pub fn at_offset(identity: FileIdentity, offset: u64) -> FileMark {
        FileMark { identity, offset, length: offset, ..FileMark::default() }
    }

    /// Of a file whose text is not known yet.
    pub fn without_text(about: &Metadata) -> FileMark {
        let identity = FileIdentity::new(about, &[]);
        FileMark { identity, modified: modified_nanos(about), created: created_nanos(about), ..FileMark::default() }
    }

    /// Returns false where the file system has no such time.
    pub fn is_created_after(&self, about: &Metadata) -> bool {
        self.created.zip(created_nanos(about)).is_some_and(|(own, other)| own > other)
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
        let is_too_costly = file.has_more && self.length.min(file.length) >= MAX_COMPARED_BYTES;
        is_too_costly || file.text_at(tail_range(self.length)).is_ok_and(|tail| self.is_tail(&tail))
    }

    /// Returns whether the texts begin alike, as far as the hashes tell.
    pub fn starts_like(&self, file: &OpenFile) -> bool {
        match file.head.len() < self.identity.head_len {
            true => hash_first_line(&file.head) == self.first_line_hash,
            false => self.identity.is_start_of(&file.head),
        }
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

pub fn hash_first_line(head: &[u8]) -> u64 {
    hash_bytes(head.split(|byte| *byte == b'\n').next().unwrap_or_default())
}
