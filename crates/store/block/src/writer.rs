//! Assembles segments and blocks.

use crate::directory::{BlockMeta, ContainerDirectory, ContainerMeta, PartEntry, SectionEntry, SegmentMeta};
use crate::part::{ObjectSource, TenantPart};
use bytes::{BufMut, Bytes, BytesMut};
use objects::ObjectStorageError;
use std::cmp::Reverse;
use xxhash_rust::xxh3::Xxh3;

pub(crate) const HEADER_MAGIC: &[u8; 8] = b"OUROSEG1";
pub(crate) const TRAILER_MAGIC: &[u8; 8] = b"OUROEND1";
/// The container version of blocks, which is the newest. Segments have version 1.
pub(crate) const VERSION: u16 = 2;
const SEGMENT_VERSION: u16 = 1;
pub(crate) const TRAILER_BYTES: usize = 32;
const HASH_BYTES: usize = 6;
const HASHED_PIECE_BYTES: u64 = 1 << 20;

/// Writes a segment. Each tenant may have only one part. Returns its bytes and its directory.
pub fn write_segment(meta: SegmentMeta, parts: Vec<TenantPart>) -> (Bytes, ContainerDirectory) {
    let (pieces, directory) = write_segment_pieces(meta, parts);
    (pieces.concat().into(), directory)
}

/// Like [`write_segment`], but returns consecutive pieces, without copying the sections.
pub fn write_segment_pieces(meta: SegmentMeta, mut parts: Vec<TenantPart>) -> (Vec<Bytes>, ContainerDirectory) {
    parts.sort_by(|a, b| a.tenant.cmp(&b.tenant));
    assemble(ContainerMeta::Segment(meta), parts)
}

/// Writes a block. Returns its bytes and its directory.
pub fn write_block(meta: BlockMeta, part: TenantPart) -> (Bytes, ContainerDirectory) {
    let (pieces, directory) = assemble(ContainerMeta::Block(meta), vec![part]);
    (pieces.concat().into(), directory)
}

/// Returns the bytes of a block in consecutive pieces, without copying its sections.
pub fn write_block_pieces(meta: BlockMeta, part: TenantPart) -> Vec<Bytes> {
    assemble(ContainerMeta::Block(meta), vec![part]).0
}

/// Returns whether a whole segment or block matches the hash in its trailer. Releases up to 0.4.0 wrote none. Blocks on
/// I/O.
pub fn has_written_hash(object: &dyn ObjectSource) -> Result<bool, ObjectStorageError> {
    let size = object.size()?;
    let Some(hash_at) = size.checked_sub((HASH_BYTES + TRAILER_MAGIC.len()) as u64) else { return Ok(false) };
    let hash = hash_prefix(object, hash_at)?.to_le_bytes();
    Ok(object.read(hash_at..size)? == [&hash[..HASH_BYTES], TRAILER_MAGIC].concat())
}

/// Returns the XXH3-64 of an object's first `len` bytes, which it reads in pieces. Blocks on I/O.
pub fn hash_prefix(object: &dyn ObjectSource, len: u64) -> Result<u64, ObjectStorageError> {
    let mut hasher = Xxh3::new();
    for start in (0..len).step_by(HASHED_PIECE_BYTES as usize) {
        hasher.update(&object.read(start..len.min(start + HASHED_PIECE_BYTES))?);
    }
    Ok(hasher.digest())
}

pub(crate) fn container_version(meta: &ContainerMeta) -> u16 {
    if matches!(meta, ContainerMeta::Segment(_)) { SEGMENT_VERSION } else { VERSION }
}

fn assemble(meta: ContainerMeta, parts: Vec<TenantPart>) -> (Vec<Bytes>, ContainerDirectory) {
    let version = container_version(&meta);
    let mut pieces = vec![Bytes::from_static(HEADER_MAGIC)];
    let mut offset = HEADER_MAGIC.len() as u64;
    let mut entries = Vec::with_capacity(parts.len());
    for mut part in parts {
        // Short sections are read first. In a block they lie just before the directory, so that the first read contains
        // them.
        part.sections.sort_by_key(|(_, data)| Reverse(data.len()));
        let mut sections = Vec::with_capacity(part.sections.len());
        for (kind, data) in part.sections {
            sections.push(SectionEntry { kind, offset, len: data.len() as u64 });
            offset += data.len() as u64;
            pieces.push(data);
        }
        let TenantPart { tenant, rows, raw_bytes, times, .. } = part;
        entries.push(PartEntry { tenant, rows, raw_bytes, times, sections });
    }

    let directory = ContainerDirectory { meta, parts: entries };
    let encoded = directory.encode();
    let mut out = BytesMut::with_capacity(encoded.len() + TRAILER_BYTES);
    out.put_slice(&encoded);
    out.put_u64_le(offset);
    out.put_u32_le(encoded.len() as u32);
    out.put_u32_le(crc32c::crc32c(&encoded));
    out.put_u16_le(version);

    let mut hasher = Xxh3::new();
    for piece in &pieces {
        hasher.update(piece);
    }
    hasher.update(&out);
    out.put_slice(&hasher.digest().to_le_bytes()[..HASH_BYTES]);
    out.put_slice(TRAILER_MAGIC);
    pieces.push(out.freeze());
    (pieces, directory)
}
