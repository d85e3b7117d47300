//! Finds where elements and arrays end, in text whose quotes and brackets may be wrong.
//!
//! In doubt it ends an element: a damaged one may become two lines, but should not take a sound one with it.

use encoding::json_scanner::find_closing_quote;
use memchr::memchr_iter;

/// A list within a damaged element counts as cut off if it has more objects. This bounds how often text is searched.
const MAX_NESTED_OBJECTS: usize = 32;

/// The answer depends on bytes that have not arrived.
pub struct NeedsInput;

/// The input from the current element on.
#[derive(Clone, Copy)]
pub struct ArrayText<'a> {
    pub bytes: &'a [u8],
    /// Whether to answer as if nothing followed.
    pub is_complete: bool,
}

/// Whether an element starts at some place.
#[derive(PartialEq, Eq)]
enum ElementStart {
    No,
    /// Unless the place is within a list.
    Possible,
    /// The object has the first key of other elements.
    Likely,
}

impl<'a> ArrayText<'a> {
    pub fn complete_if(self, is_complete: bool) -> ArrayText<'a> {
        ArrayText { is_complete: self.is_complete || is_complete, ..self }
    }

    /// Returns the answer of a search that has reached the end of the bytes.
    fn answer_at_end<T>(self, answer: T) -> Result<T, NeedsInput> {
        if self.is_complete { Ok(answer) } else { Err(NeedsInput) }
    }

    /// Returns the first byte from `from` on that is no whitespace, with its index.
    fn next_token(self, from: usize) -> Result<Option<(usize, u8)>, NeedsInput> {
        let rest = self.bytes[from..].trim_ascii_start();
        match rest.first() {
            Some(byte) => Ok(Some((self.bytes.len() - rest.len(), *byte))),
            None => self.answer_at_end(None),
        }
    }

    fn is_followed_by(self, at: usize, tokens: &[u8]) -> Result<bool, NeedsInput> {
        Ok(self.next_token(at + 1)?.is_some_and(|(_, byte)| tokens.contains(&byte)))
    }

    fn previous_token(self, at: usize) -> Option<u8> {
        self.bytes[..at].trim_ascii_end().last().copied()
    }

    fn starts_line(self, at: usize) -> bool {
        self.bytes[self.bytes[..at].trim_ascii_end().len()..at].contains(&b'\n')
    }

    pub fn starts_array(self) -> Result<bool, NeedsInput> {
        let Some((bracket, b'[')) = self.next_token(0)? else { return Ok(false) };
        let Some((brace, b'{')) = self.next_token(bracket + 1)? else { return Ok(false) };
        if self.is_followed_by(brace, b"\"}")? {
            return Ok(true);
        }

        // The first object may be damaged. A plain line such as `[{main}] started` closes its bracket instead.
        for at in brace..self.bytes.len() {
            match self.bytes[at] {
                b']' => return Ok(false),
                b'"' if self.is_followed_by(at, b":")? && self.bytes[at - 1] != b'\\' => return Ok(true),
                _ => {}
            }
        }
        self.answer_at_end(false)
    }

    /// Returns the quoted key if `{"key":` or `[{"key":` stands at `at`. That of an empty object is `}`.
    pub fn first_key(self, at: usize) -> Result<Option<&'a [u8]>, NeedsInput> {
        let from = at + usize::from(self.bytes[at] == b'[');
        let Some((brace, b'{')) = self.next_token(from)? else { return Ok(None) };
        match self.next_token(brace + 1)? {
            Some((end, b'}')) if self.is_followed_by(end, b",]")? => Ok(Some(&self.bytes[end..=end])),
            Some((start, b'"')) => match find_closing_quote(self.bytes, start + 1) {
                Some(end) if self.is_followed_by(end, b":")? => Ok(Some(&self.bytes[start..=end])),
                Some(_) => Ok(None),
                None => self.answer_at_end(None),
            },
            _ => Ok(None),
        }
    }

    /// Whether the value of `len` bytes is a whole element. A stray `"}` ends a value too early.
    pub fn ends_element(self, len: usize) -> Result<bool, NeedsInput> {
        match self.next_token(len)? {
            None | Some((_, b',')) => Ok(true),
            Some((at, b']')) => self.closes_array(at),
            Some((at, b'{' | b'[')) if self.first_key(at)?.is_some() => Ok(true),
            Some((at, _)) => Ok(self.starts_line(at)),
        }
    }

    /// Whether the value of `len` bytes is no element, but the next array after one that was cut off.
    pub fn is_further_array(self, len: usize) -> Result<bool, NeedsInput> {
        Ok(self.bytes[..len].starts_with(b"[") && !self.is_followed_by(len - 1, b",]")?)
    }

    /// Whether the `]` at `bracket` ends the array. After a stray one, JSON goes on.
    pub fn closes_array(self, bracket: usize) -> Result<bool, NeedsInput> {
        match self.next_token(bracket + 1)? {
            None | Some((_, b'[')) => return Ok(true),
            Some((_, b',' | b'}' | b']')) => return Ok(false),
            Some(_) => {}
        }
        for at in bracket + 1..self.bytes.len() {
            match self.bytes[at] {
                b'\n' | b'\r' => return Ok(true),
                b'{' | b']' => return Ok(false),
                b'"' if self.is_followed_by(at, b",:}")? => return Ok(false),
                _ => {}
            }
        }
        self.answer_at_end(true)
    }

    /// Whether the text has a list of objects that begin like elements.
    pub fn lists_entries(self, usual_key: &[u8]) -> bool {
        let own_key = if self.bytes[0] == b'{' { self.first_key(0).ok().flatten() } else { None };
        let keys = [usual_key, own_key.unwrap_or_default()];
        let mut listed = memchr_iter(b'{', self.bytes).filter(|at| self.previous_token(*at) == Some(b','));
        listed.any(|at| matches!(self.classify_start(at, keys), Ok(ElementStart::Likely)))
    }

    /// Returns the length of the damaged element with which the text begins. It is at least 1.
    pub fn find_end_of_damage(self, usual_key: &[u8]) -> Result<usize, NeedsInput> {
        let before = self.bytes[..self.find_next_start(usual_key)?].trim_ascii_end();
        let is_last = self.bytes[before.len()..].trim_ascii_start().first().is_none_or(|next| *next == b']');
        let element = if is_last { before } else { before.strip_suffix(b",").unwrap_or(before) };
        Ok(element.len().max(1))
    }

    /// Returns the index of the next element, or else of the end of the array or the text.
    fn find_next_start(self, usual_key: &[u8]) -> Result<usize, NeedsInput> {
        let keys = [usual_key, self.first_key(0)?.unwrap_or_default()];
        let mut open_lists = 0usize;
        // The first possible start within a list. It counts unless the list closes properly.
        let mut nested_start = None;
        let mut nested_objects = 0;

        for at in 1..self.bytes.len() {
            let start = self.classify_start(at, keys)?;
            if start != ElementStart::No {
                let (first, _) = *nested_start.get_or_insert((at, open_lists));
                nested_objects += 1;
                if start == ElementStart::Likely || open_lists == 0 || nested_objects > MAX_NESTED_OBJECTS {
                    return Ok(first);
                }
            }

            match self.bytes[at] {
                b'[' if open_lists > 0 || self.previous_token(at) == Some(b':') => open_lists += 1,
                b']' if open_lists > 0 => {
                    open_lists -= 1;
                    if let Some((first, _)) = nested_start.take_if(|(_, lists)| *lists > open_lists)
                        && !(self.previous_token(at) == Some(b'}') && self.is_followed_by(at, b",}]")?)
                    {
                        return Ok(first);
                    }
                }
                b']' if self.may_end_damage(at)? && self.closes_array(at)? => return Ok(at),
                _ => {}
            }
        }
        self.answer_at_end(nested_start.map_or(self.bytes.len(), |(first, _)| first))
    }

    /// Excludes the brackets in the texts of an object, as in `a[0][1]`.
    fn may_end_damage(self, bracket: usize) -> Result<bool, NeedsInput> {
        match self.next_token(bracket + 1)? {
            None => Ok(true),
            Some((next, _)) if self.starts_line(next) => Ok(true),
            Some((next, b'[')) => Ok(self.first_key(next)?.is_some()),
            Some(_) => Ok(self.bytes[0] != b'{'),
        }
    }

    fn classify_start(self, at: usize, keys: [&[u8]; 2]) -> Result<ElementStart, NeedsInput> {
        let byte = self.bytes[at];
        if !matches!(byte, b'{' | b'[') {
            // Plain lines can follow an array that was cut off.
            let is_plain_line = self.bytes[at - 1] == b'\n' && (byte.is_ascii_alphanumeric() || byte == b'<');
            return Ok(if is_plain_line { ElementStart::Possible } else { ElementStart::No });
        }

        let previous = self.previous_token(at);
        let is_array_on_own_line = byte == b'[' && self.bytes[at - 1] == b'\n';
        if matches!(previous, Some(b':' | b'[')) && !is_array_on_own_line {
            return Ok(ElementStart::No);
        }
        Ok(match self.first_key(at)? {
            Some(key) if keys.contains(&key) => ElementStart::Likely,
            Some(_) if previous == Some(b',') || self.starts_line(at) => ElementStart::Possible,
            _ => ElementStart::No,
        })
    }
}
