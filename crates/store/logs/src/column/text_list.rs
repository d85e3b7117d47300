//! Encoded lists of byte strings: the pages of text columns, and the entries of dictionaries.

use super::dictionary::TextDictionary;
use crate::error::LogStoreError;
use crate::short_text::append_range;
use block::codecs::frame::{self, FrameCompressor};
use block::codecs::ints;
use encoding::cursor::ByteCursor;
use encoding::varint;
use log_columns::ValueSearch;
use std::ops::Range;
use std::sync::OnceLock;

/// Each value ends with a newline. Used if no value contains one.
const LAYOUT_NEWLINES: u8 = 0;
/// The lengths of all values come first.
const LAYOUT_LENGTHS: u8 = 1;
/// Distinct texts, and for each value the index of its text. Used in pages only.
const LAYOUT_REPEATED: u8 = 2;
/// With more matches, a search splits and checks all values at once.
const MAX_VALUES_PER_MATCH: usize = 6;

/// Appends a list: one byte for its layout, then the packed bytes.
pub fn pack<'a>(
    values: impl Iterator<Item = &'a [u8]> + Clone,
    compressor: &mut FrameCompressor,
    scratch: &mut Vec<u8>,
    out: &mut Vec<u8>,
) -> Result<(), LogStoreError> {
    scratch.clear();
    let mut count = 0;
    for value in values.clone() {
        count += 1;
        scratch.extend_from_slice(value);
        scratch.push(b'\n');
    }
    let newline = count_newlines(scratch) > count;
    if newline {
        scratch.clear();
        for value in values.clone() {
            varint::put_varint(scratch, value.len() as u64);
        }
        values.for_each(|value| scratch.extend_from_slice(value));
    }
    out.push(if newline { LAYOUT_LENGTHS } else { LAYOUT_NEWLINES });
    Ok(compressor.pack(out, scratch)?)
}

/// Appends the values of a page. If at most half of them are distinct, stores each text once. Returns the stored
/// texts.
pub fn pack_page<'a>(
    values: impl ExactSizeIterator<Item = &'a [u8]> + Clone,
    texts: &'a mut TextDictionary,
    compressor: &mut FrameCompressor,
    scratch: &mut Vec<u8>,
    out: &mut Vec<u8>,
) -> Result<Vec<&'a [u8]>, LogStoreError> {
    let max_distinct = values.len() / 2;
    texts.clear();
    let mut numbers = Vec::with_capacity(values.len());
    for value in values.clone() {
        numbers.push(i64::from(texts.intern(value)));
        if texts.len() > max_distinct {
            return pack(values.clone(), compressor, scratch, out).map(|()| values.collect());
        }
    }
    out.push(LAYOUT_REPEATED);
    varint::put_varint(out, texts.len() as u64);
    varint::put_bytes(out, &ints::pack_page(&numbers));
    pack(texts.iter(), compressor, scratch, out)?;
    Ok(texts.iter().collect())
}

/// A decoded list.
#[derive(Debug, Default, Clone)]
pub struct TextList {
    text: Vec<u8>,
    count: usize,
    /// Whether each value ends with one.
    has_newlines: bool,
    /// Start and end of each value. Values that end with newlines are split on first use: a search does not need that.
    spans: OnceLock<Vec<(u32, u32)>>,
    is_utf8: OnceLock<bool>,
}

impl TextList {
    /// Reads `count` values that `pack_page` wrote. If texts are shared, `numbers` gets the index of each value's text;
    /// otherwise it is empty.
    pub fn unpack_page(data: &[u8], count: usize, numbers: &mut Vec<i64>) -> Result<TextList, LogStoreError> {
        numbers.clear();
        let mut cursor = ByteCursor::new(data);
        if cursor.read_u8()? != LAYOUT_REPEATED {
            return TextList::unpack(data, count);
        }
        let texts = cursor.read_at_most(count)?;
        ints::unpack_page(cursor.read_bytes()?, (count, count), numbers)?;
        // One of the terms is negative for a number out of range. Unlike comparisons, this is vectorized on any CPU.
        if numbers.iter().fold(0, |all, number| all | number | (texts as i64 - 1).wrapping_sub(*number)) < 0 {
            return Err(LogStoreError::corrupt("a value refers to an unknown text"));
        }
        TextList::unpack(cursor.rest(), texts)
    }

    /// The memory that it takes once its values are split.
    pub fn memory_bytes(&self) -> usize {
        size_of::<TextList>() + self.text.capacity() + self.count * size_of::<(u32, u32)>()
    }

    /// Reads `count` values that `pack` wrote.
    pub fn unpack(data: &[u8], count: usize) -> Result<TextList, LogStoreError> {
        let (kind, packed) = data.split_first().ok_or(LogStoreError::Corrupt { why: "a list of texts is empty" })?;
        let text = frame::unpack(packed)?;
        // Each value takes at least one byte.
        if count > text.len() {
            return Err(LogStoreError::corrupt("a list has fewer texts than stated"));
        }
        let spans = match *kind {
            LAYOUT_NEWLINES if text.last().is_some_and(|last| *last != b'\n') => {
                return Err(LogStoreError::corrupt("the last text of a list has no newline"));
            }
            LAYOUT_NEWLINES if count_newlines(&text) != count => {
                return Err(LogStoreError::corrupt("a list has more or fewer texts than stated"));
            }
            LAYOUT_NEWLINES => OnceLock::new(),
            LAYOUT_LENGTHS => read_spans(&text, count)?.into(),
            _ => return Err(LogStoreError::corrupt("a list of texts has an unknown layout")),
        };
        Ok(TextList { text, count, has_newlines: *kind == LAYOUT_NEWLINES, spans, is_utf8: OnceLock::new() })
    }

    pub fn from_ends(text: Vec<u8>, ends: &[u32]) -> TextList {
        let spans: Vec<_> = [0].iter().chain(ends).copied().zip(ends.iter().copied()).collect();
        TextList { text, count: ends.len(), has_newlines: false, spans: spans.into(), is_utf8: OnceLock::new() }
    }

    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        (0..self.count).filter_map(|at| self.get(at))
    }

    /// Whether each value is. Only the first call reads them.
    #[inline]
    pub fn is_utf8(&self) -> bool {
        let is_valid = |text| simdutf8::basic::from_utf8(text).is_ok();
        *self.is_utf8.get_or_init(|| if self.has_newlines { is_valid(&self.text) } else { self.iter().all(is_valid) })
    }

    /// Returns the positions of the matching values in ascending order.
    pub fn find_matches(&self, search: &dyn ValueSearch) -> Vec<u32> {
        let offsets = search.find_candidates(&self.text);
        let are_many = offsets.as_ref().is_none_or(|offsets| offsets.len() > self.count / MAX_VALUES_PER_MATCH);
        let spans = if are_many { self.spans() } else { &[] };
        let checked = are_many.then(|| simdutf8::basic::from_utf8(&self.text).ok()).flatten();
        let matches = |value: Range<usize>| {
            let text =
                checked.and_then(|all| all.get(value.clone())).or_else(|| str::from_utf8(&self.text[value]).ok());
            text.is_some_and(|text| search.matches(text))
        };
        let Some(offsets) = offsets else {
            let found = (0..).zip(spans).filter(|(_, (start, end))| matches(*start as usize..*end as usize));
            return found.map(|(at, _)| at).collect();
        };

        let mut found = Vec::new();
        // The value at `position` is the first one that begins at `from` or later.
        let mut from = 0;
        let mut position = 0;
        for offset in offsets {
            if offset < from {
                continue;
            }
            let Some((passed, value)) = self.value_at(offset, from, position) else { break };
            position += passed;
            found.extend(matches(value.clone()).then_some(position as u32));
            from = value.end + usize::from(self.has_newlines);
            position += 1;
        }
        found
    }

    /// Returns the value in which an offset is, and how many values lie between `position` and it.
    fn value_at(&self, offset: usize, from: usize, position: usize) -> Option<(usize, Range<usize>)> {
        if let Some(spans) = self.spans.get() {
            let later = spans.get(position..)?;
            let passed = later.iter().take_while(|(_, end)| *end as usize <= offset).count();
            return later.get(passed).map(|(start, end)| (passed, *start as usize..*end as usize));
        }
        let start = memchr::memrchr(b'\n', &self.text[..offset]).map_or(0, |newline| newline + 1);
        Some((count_newlines(&self.text[from..start]), start..offset + memchr::memchr(b'\n', &self.text[offset..])?))
    }

    #[inline]
    pub fn get(&self, at: usize) -> Option<&[u8]> {
        let (start, end) = *self.spans().get(at)?;
        self.text.get(start as usize..end as usize)
    }

    /// Returns `None` if there is no such value.
    #[inline(always)]
    pub fn append(&self, at: usize, out: &mut Vec<u8>) -> Option<()> {
        let (start, end) = *self.spans().get(at)?;
        append_range(&self.text, start as usize..end as usize, out);
        Some(())
    }

    /// The text to which [`TextList::spans`] refer.
    pub fn text(&self) -> &[u8] {
        &self.text
    }

    /// The start and end of each value.
    #[inline]
    pub fn spans(&self) -> &[(u32, u32)] {
        self.spans.get_or_init(|| self.split_at_newlines())
    }

    fn split_at_newlines(&self) -> Vec<(u32, u32)> {
        let mut spans = Vec::with_capacity(self.count);
        let mut start = 0;
        for end in memchr::memchr_iter(b'\n', &self.text) {
            spans.push((start, end as u32));
            start = end as u32 + 1;
        }
        spans
    }
}

/// `memchr` counts with vector instructions, without visiting each match.
fn count_newlines(text: &[u8]) -> usize {
    memchr::memchr_iter(b'\n', text).count()
}

/// Returns the start and end of each value of a list that begins with their lengths.
fn read_spans(text: &[u8], count: usize) -> Result<Vec<(u32, u32)>, LogStoreError> {
    let mut cursor = ByteCursor::new(text);
    let lengths = (0..count).map(|_| cursor.read_varint()).collect::<Result<Vec<_>, _>>()?;
    let mut spans = Vec::with_capacity(count);
    let mut start = (text.len() - cursor.len()) as u64;
    for len in lengths {
        let end = start.saturating_add(len);
        if end > text.len() as u64 {
            return Err(LogStoreError::corrupt("a list of texts ends too early"));
        }
        spans.push((start as u32, end as u32));
        start = end;
    }
    Ok(spans)
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Contains(&'static str);

    impl ValueSearch for Contains {
        fn id(&self) -> usize {
            0
        }

        fn find_candidates(&self, values: &[u8]) -> Option<Vec<usize>> {
            Some((0..values.len()).filter(|at| values[*at..].starts_with(self.0.as_bytes())).collect())
        }

        fn may_match(&self, _: &log_columns::ValueShape) -> bool {
            true
        }

        fn min_digit_run(&self) -> usize {
            0
        }

        fn matches(&self, value: &str) -> bool {
            value.contains(self.0)
        }
    }

    #[test]
    fn lists_round_trip() {
        let mut compressor = FrameCompressor::new().expect("a context");
        let lists = [
            vec![],
            vec![""],
            vec!["a", "", "b\nc", "d"],
            vec!["a", "b", "", "", "aab", "ba", "ab"],
            vec!["same"; 5000],
            vec!["\n", "\n\n"],
        ];
        for values in lists {
            let mut out = Vec::new();
            let bytes = values.iter().map(|v| v.as_bytes());
            pack(bytes, &mut compressor, &mut Vec::new(), &mut out).expect("packs");
            let texts = TextList::unpack(&out, values.len()).expect("unpacks");
            let check_searches = || {
                for needle in ["a", "\n", "a\n", "\nb", "c\nd", "ab", "same", "zz"] {
                    let containing = values.iter().enumerate().filter(|(_, value)| value.contains(needle));
                    let want: Vec<_> = containing.map(|(at, _)| at as u32).collect();
                    assert_eq!(texts.find_matches(&Contains(needle)), want, "{needle:?} in {values:?}");
                }
            };
            check_searches();
            assert_eq!(texts.get(values.len()), None);
            for (at, value) in values.iter().enumerate() {
                assert_eq!(texts.get(at), Some(value.as_bytes()));
            }
            // Now the values are split.
            check_searches();
            assert!(TextList::unpack(&out, values.len() + 1).is_err());
            for len in 0..out.len() {
                let _ = TextList::unpack(&out[..len], values.len());
            }
        }
    }

    #[test]
    fn values_must_refer_to_known_texts() {
        let mut compressor = FrameCompressor::new().expect("a context");
        for (number, is_known) in [(0, true), (1, true), (2, false), (-1, false), (i64::MIN, false), (i64::MAX, false)]
        {
            let mut page = vec![LAYOUT_REPEATED, 2];
            varint::put_bytes(&mut page, &ints::pack_page(&[0, number, 1]));
            pack([&b"a"[..], b"b"].into_iter(), &mut compressor, &mut Vec::new(), &mut page).expect("packs");
            assert_eq!(TextList::unpack_page(&page, 3, &mut Vec::new()).is_ok(), is_known, "{number}");
        }
    }

    #[test]
    fn repeated_texts_are_stored_once() {
        let mut compressor = FrameCompressor::new().expect("a context");
        let mut texts = TextDictionary::default();
        for (distinct, is_repeated) in [(1, true), (50, true), (51, false), (100, false)] {
            let values: Vec<String> = (0..100).map(|at| format!("value\n{}", at % distinct)).collect();
            let bytes = values.iter().map(|value| value.as_bytes());
            let mut out = Vec::new();
            pack_page(bytes, &mut texts, &mut compressor, &mut Vec::new(), &mut out).expect("packs");
            let mut numbers = vec![7];
            let read = TextList::unpack_page(&out, 100, &mut numbers).expect("unpacks");
            assert_eq!((numbers.len(), out[0] == LAYOUT_REPEATED), if is_repeated { (100, true) } else { (0, false) });
            for (at, value) in values.iter().enumerate() {
                let position = numbers.get(at).map_or(at, |number| *number as usize);
                assert_eq!(read.get(position), Some(value.as_bytes()));
            }
            for len in 0..out.len() {
                let _ = TextList::unpack_page(&out[..len], 100, &mut numbers);
            }
            for at in 0..out.len().min(60) {
                out[at] ^= 0x55;
                let _ = TextList::unpack_page(&out, 100, &mut numbers);
                out[at] ^= 0x55;
            }
        }
    }
}
