//! A page is a JSON array of a part's changes, in one Zstandard frame unless it is short.

use crate::state::error::ControlStateError;
use crate::state::part::ControlPart;
use bytes::Bytes;

/// A page ends with the change that exceeds this length of JSON. It is decoded in about a millisecond.
const PAGE_BYTES: usize = 256 << 10;
const MIN_COMPRESSED_BYTES: usize = 2 << 10;
pub(crate) const ZSTD_LEVEL: i32 = 1;

/// Returns the pages that make `older` equal to `newer`. Each is encoded when it is needed.
pub fn encode_pages<'a, P: ControlPart>(
    older: &'a P,
    newer: &'a P,
) -> impl Iterator<Item = Result<Bytes, ControlStateError>> + Send + 'a {
    let mut changes = newer.changes_since(older).fuse();
    std::iter::from_fn(move || encode_page(&mut changes).transpose())
}

fn encode_page(changes: impl Iterator<Item = impl serde::Serialize>) -> Result<Option<Bytes>, ControlStateError> {
    let mut json = Vec::new();
    for change in changes {
        json.push(if json.is_empty() { b'[' } else { b',' });
        serde_json::to_writer(&mut json, &change)?;
        if json.len() >= PAGE_BYTES {
            break;
        }
    }
    if json.is_empty() {
        return Ok(None);
    }
    json.push(b']');
    let page = if json.len() < MIN_COMPRESSED_BYTES { json } else { zstd::bulk::compress(&json, ZSTD_LEVEL)? };
    Ok(Some(page.into_boxed_slice().into()))
}

/// Applies all changes of a page, or none.
#[inline(never)] // Fully optimized crates share only the generic functions that are marked so.
pub fn apply_page<P: ControlPart>(part: &mut P, page: &[u8]) -> Result<(), ControlStateError> {
    let changes: Vec<P::Change> = match page.first() {
        Some(b'[') => serde_json::from_slice(page)?,
        _ => serde_json::from_slice(&zstd::decode_all(page)?)?,
    };
    changes.into_iter().for_each(|change| part.apply_change(change));
    Ok(())
}
