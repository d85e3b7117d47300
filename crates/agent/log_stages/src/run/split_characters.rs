//! A container runtime splits a long line at a number of bytes, which may be inside a character.

use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use wire::loki::parse_cri_line;

/// For stdout and stderr, the bytes of a character with which the last partial line has ended.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct SplitCharacters([Vec<u8>; 2]);

impl SplitCharacters {
    /// Converts a CRI line to text. The start of a split character moves to the next part.
    pub fn decode<'l>(&mut self, line: &'l [u8]) -> Cow<'l, str> {
        if self.0.iter().all(Vec::is_empty)
            && let Ok(text) = str::from_utf8(line)
        {
            return Cow::Borrowed(text);
        }
        let message = line.splitn(4, |byte| *byte == b' ').nth(3).unwrap_or_default();
        let prefix = &line[..line.len() - message.len()];
        let parsed = str::from_utf8(prefix).ok().filter(|prefix| prefix.ends_with(' ')).and_then(parse_cri_line);
        let Some(parsed) = parsed else { return decode_lossy(line) };
        let carried = &mut self.0[usize::from(parsed.output == "stderr")];
        let mut bytes = [prefix, carried, message].concat();
        let tail_bytes = if parsed.is_partial { incomplete_tail_bytes(&bytes) } else { 0 };
        *carried = bytes.split_off(bytes.len() - tail_bytes);
        Cow::Owned(decode_lossy(&bytes).into_owned())
    }
}

/// The strict check is much quicker than the lossy conversion, and nearly always enough.
pub(super) fn decode_lossy(line: &[u8]) -> Cow<'_, str> {
    str::from_utf8(line).map_or_else(|_| String::from_utf8_lossy(line), Cow::Borrowed)
}

fn incomplete_tail_bytes(bytes: &[u8]) -> usize {
    let tail = bytes.utf8_chunks().last().map_or(&[][..], |chunk| chunk.invalid());
    let is_incomplete = str::from_utf8(tail).is_err_and(|error| error.error_len().is_none());
    if is_incomplete { tail.len() } else { 0 }
}
