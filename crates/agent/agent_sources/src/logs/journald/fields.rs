//! Reads and decompresses the fields of entries.

use super::file::{JournalObject, JournaldFile};
use super::format::{DATA_OBJECT, EntryHeader, JournalFileError, read_number};
use std::sync::Arc;
use wire::lines::{HTTP_WINDOW_LOG, InputCompression, StreamInflater};

/// Longer fields are truncated. A field can hold a core dump.
const MAX_FIELD_BYTES: usize = 1 << 20;
/// Once an entry has this size, its further fields are truncated to [`MAX_SMALL_FIELD_BYTES`].
const LARGE_ENTRY_BYTES: usize = 2 << 20;
const MAX_SMALL_FIELD_BYTES: usize = 512;
/// LZ4 blocks can only be decompressed as a whole.
const MAX_LZ4_BYTES: u64 = 8 << 20;
const CACHE_SLOTS: usize = 2048;
const LZ4_FLAG: u8 = 2;
const ZSTD_FLAG: u8 = 4;

/// An entry with its fields.
#[derive(Debug, Clone, Default)]
pub struct JournaldEntry {
    /// Unix nanoseconds.
    pub time: i64,
    /// Each is `NAME=value`.
    pub fields: Vec<Arc<str>>,
}

impl JournaldEntry {
    /// The names and values. A name can occur several times.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.fields.iter().filter_map(|field| field.split_once('='))
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.fields.iter().find_map(|field| field.strip_prefix(name)?.strip_prefix('='))
    }
}

/// Caches small fields, because entries share most of theirs.
#[derive(Default)]
pub struct FieldReader {
    slots: Vec<Option<CachedField>>,
}

#[derive(Clone)]
struct CachedField {
    file_id: u128,
    offset: u64,
    text: Arc<str>,
}

impl FieldReader {
    /// Leaves out a field that cannot be decoded, unless it may be the message.
    pub fn read_entry(&mut self, file: &JournaldFile, header: &EntryHeader) -> Result<JournaldEntry, JournalFileError> {
        let time = i64::try_from(header.realtime).unwrap_or(i64::MAX).saturating_mul(1000);
        let mut entry = JournaldEntry { time, fields: Vec::with_capacity(header.field_offsets.len()) };
        let mut entry_bytes = 0;
        let mut failure = None;
        for offset in &header.field_offsets {
            let max_bytes = if entry_bytes < LARGE_ENTRY_BYTES { MAX_FIELD_BYTES } else { MAX_SMALL_FIELD_BYTES };
            match self.read_field(file, *offset, max_bytes) {
                Ok(field) => {
                    entry_bytes += field.len();
                    entry.fields.push(field);
                }
                Err(error) if error.is_transient() || file.is_deleted() => return Err(error),
                Err(error) => failure = Some(error),
            }
        }
        match failure {
            Some(error) if entry.get("MESSAGE").is_none() => Err(error),
            _ => Ok(entry),
        }
    }

    fn read_field(&mut self, file: &JournaldFile, offset: u64, max_bytes: usize) -> Result<Arc<str>, JournalFileError> {
        self.slots.resize(CACHE_SLOTS, None);
        let file_id = file.header.file_id;
        let slot = &mut self.slots[(offset / 8) as usize % CACHE_SLOTS];
        if let Some(cached) = slot.as_ref().filter(|cached| cached.offset == offset && cached.file_id == file_id) {
            return Ok(Arc::clone(&cached.text));
        }
        let header_bytes = file.header.data_header_bytes();
        let mut object = file.read_object(offset, DATA_OBJECT, header_bytes, header_bytes + MAX_FIELD_BYTES)?;
        object.bytes.drain(..header_bytes);
        let payload = decompress(object, offset, max_bytes)?;
        let text: Arc<str> = String::from_utf8_lossy(&payload[..payload.len().min(max_bytes)]).into();
        if text.len() < MAX_SMALL_FIELD_BYTES {
            *slot = Some(CachedField { file_id, offset, text: Arc::clone(&text) });
        }
        Ok(text)
    }
}

/// May stop once it has `wanted_bytes`.
fn decompress(payload: JournalObject, offset: u64, wanted_bytes: usize) -> Result<Vec<u8>, JournalFileError> {
    let bytes = match payload.flags {
        0 => Some(payload.bytes),
        LZ4_FLAG => decompress_lz4(&payload.bytes),
        ZSTD_FLAG => decompress_zstd(&payload.bytes, wanted_bytes),
        flags => return Err(JournalFileError::UnknownCompression(flags)),
    };
    bytes.filter(|bytes| bytes.contains(&b'=')).ok_or(JournalFileError::Damaged(offset))
}

fn decompress_lz4(payload: &[u8]) -> Option<Vec<u8>> {
    let (size, block) = payload.split_at_checked(8)?;
    let size = Some(read_number(size)).filter(|size| *size <= MAX_LZ4_BYTES)?;
    lz4_flex::block::decompress(block, size as usize).ok()
}

fn decompress_zstd(mut payload: &[u8], wanted_bytes: usize) -> Option<Vec<u8>> {
    let mut inflater = StreamInflater::new(InputCompression::Zstd, HTTP_WINDOW_LOG).ok()?;
    let mut bytes = Vec::new();
    while bytes.len() < wanted_bytes && inflater.inflate(&mut payload, &mut bytes).ok()? {}
    Some(bytes)
}
