//! Parses the structures of a journal file. The layout is that of systemd's "Journal File Format"; all numbers are
//! little-endian.

use std::io;

pub const SIGNATURE: &[u8] = b"LPKSHHRH";
/// The part of the header that every version has.
pub const HEADER_BYTES: usize = 208;
const STATE_ARCHIVED: u8 = 2;
/// The incompatible flags XZ, LZ4, keyed hash, zstd and compact.
const KNOWN_FLAGS: u64 = 0x1f;
const COMPACT_FLAG: u64 = 0x10;

pub const DATA_OBJECT: u8 = 1;
pub const ENTRY_OBJECT: u8 = 3;
pub const ARRAY_OBJECT: u8 = 6;
/// Where the items of an entry array begin.
pub const ARRAY_HEADER_BYTES: usize = 24;
/// Where the items of an entry begin.
pub const ENTRY_HEADER_BYTES: usize = 64;

#[derive(Debug, thiserror::Error)]
pub enum JournalFileError {
    #[error("permission denied; add the agent's user to the group systemd-journal, or give it CAP_DAC_READ_SEARCH")]
    PermissionDenied,
    #[error(transparent)]
    Io(io::Error),
    #[error("this is not a journal file, or its header is damaged")]
    NoJournal,
    #[error("the file has a newer format (incompatible flags {0:#x}); upgrade the agent")]
    UnknownFlags(u64),
    #[error("a field has the compression flags {0:#x}; only zstd and LZ4 are supported, XZ is not")]
    UnknownCompression(u8),
    #[error("the file is damaged at offset {0}")]
    Damaged(u64),
}

impl From<io::Error> for JournalFileError {
    fn from(error: io::Error) -> JournalFileError {
        match error.kind() {
            io::ErrorKind::PermissionDenied => JournalFileError::PermissionDenied,
            _ => JournalFileError::Io(error),
        }
    }
}

impl JournalFileError {
    /// Whether the same read may succeed later.
    pub fn is_transient(&self) -> bool {
        matches!(self, JournalFileError::PermissionDenied | JournalFileError::Io(_))
    }
}

#[derive(Debug, Clone, Copy)]
pub struct FileHeader {
    /// Stays the same when the file is renamed.
    pub file_id: u128,
    /// Sequence numbers are comparable among files that share this.
    pub seqnum_id: u128,
    pub is_archived: bool,
    /// Whether offsets in items have 32 bits.
    pub is_compact: bool,
    /// journald raises this after it has written an entry completely.
    pub entries: u64,
    pub first_array_offset: u64,
}

impl FileHeader {
    pub fn parse(bytes: &[u8]) -> Result<FileHeader, JournalFileError> {
        if bytes.len() < HEADER_BYTES || !bytes.starts_with(SIGNATURE) {
            return Err(JournalFileError::NoJournal);
        }
        let flags = read_number(&bytes[12..16]);
        if flags & !KNOWN_FLAGS != 0 {
            return Err(JournalFileError::UnknownFlags(flags));
        }
        Ok(FileHeader {
            file_id: read_id(&bytes[24..40]),
            seqnum_id: read_id(&bytes[72..88]),
            is_archived: bytes[16] == STATE_ARCHIVED,
            is_compact: flags & COMPACT_FLAG != 0,
            entries: read_number(&bytes[152..160]),
            first_array_offset: read_number(&bytes[176..184]),
        })
    }

    /// The size of an offset in an entry array or an entry.
    pub fn offset_bytes(&self) -> usize {
        if self.is_compact { 4 } else { 8 }
    }

    /// The size of an item of an entry, which begins with the offset of a data object.
    pub fn entry_item_bytes(&self) -> usize {
        if self.is_compact { 4 } else { 16 }
    }

    /// Where the payload of a data object begins.
    pub fn data_header_bytes(&self) -> usize {
        if self.is_compact { 72 } else { 64 }
    }
}

/// An entry without its fields. Times are in microseconds.
#[derive(Debug, Clone)]
pub struct EntryHeader {
    pub seqnum: u64,
    pub realtime: u64,
    /// The time since the boot.
    pub monotonic: u64,
    pub boot_id: u128,
    pub field_offsets: Vec<u64>,
}

impl EntryHeader {
    /// `object` has at least [`ENTRY_HEADER_BYTES`].
    pub fn parse(object: &[u8], file: &FileHeader) -> EntryHeader {
        let items = object[ENTRY_HEADER_BYTES..].chunks_exact(file.entry_item_bytes());
        EntryHeader {
            seqnum: read_number(&object[16..24]),
            realtime: read_number(&object[24..32]),
            monotonic: read_number(&object[32..40]),
            boot_id: read_id(&object[40..56]),
            field_offsets: items.map(|item| read_number(&item[..file.offset_bytes()])).collect(),
        }
    }

    /// Within one boot, the order does not depend on the wall clock.
    pub fn is_before(&self, other: &EntryHeader) -> bool {
        if self.boot_id == other.boot_id { self.monotonic < other.monotonic } else { self.realtime < other.realtime }
    }
}

/// Reads a number of up to eight bytes.
pub fn read_number(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

/// Reads an id so that its hexadecimal form is the one that systemd prints.
fn read_id(bytes: &[u8]) -> u128 {
    bytes.iter().fold(0, |id, byte| id << 8 | u128::from(*byte))
}
