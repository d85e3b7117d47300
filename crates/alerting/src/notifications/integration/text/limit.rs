//! Limits on the length of texts, in the units in which services count.

use serde_json::Value;

pub(super) const ELLIPSIS: char = '…';
/// As long as `&quot;` without its end.
const MAX_PARTIAL_ENTITY_BYTES: usize = 5;
/// Keys, ids and names of schemas are shorter, and must stay whole.
const MIN_SHRUNK_BYTES: usize = 100;

#[derive(Clone, Copy)]
pub enum TextLimit {
    Chars(usize),
    /// Most emoji count twice.
    Utf16(usize),
    Bytes(usize),
    /// Bytes as a JSON string, without the quotes.
    JsonBytes(usize),
}

impl TextLimit {
    pub fn max(self) -> usize {
        let (Self::Chars(max) | Self::Utf16(max) | Self::Bytes(max) | Self::JsonBytes(max)) = self;
        max
    }

    pub fn measure(self, text: &str) -> usize {
        text.chars().map(|character| self.width(character)).sum()
    }

    pub fn allows(self, text: &str) -> bool {
        self.measure(text) <= self.max()
    }

    /// A text that is too long ends in an ellipsis, and not within an escape.
    pub fn cut(self, mut text: String) -> String {
        if self.allows(&text) {
            return text;
        }
        let mut used = self.width(ELLIPSIS);
        let first_beyond = text.char_indices().find(|(_, character)| {
            used += self.width(*character);
            used > self.max()
        });
        let kept = &text[..first_beyond.map_or(0, |(at, _)| at)];
        text.truncate(without_partial_escape(kept).len());
        text.push(ELLIPSIS);
        text
    }

    pub(super) fn width(self, character: char) -> usize {
        match (self, character) {
            (Self::Chars(_), _) => 1,
            (Self::Utf16(_), _) => character.len_utf16(),
            (Self::JsonBytes(_), '"' | '\\' | '\n' | '\r' | '\t' | '\u{8}' | '\u{c}') => 2,
            (Self::JsonBytes(_), '\0'..' ') => r"\u0000".len(),
            (Self::Bytes(_) | Self::JsonBytes(_), _) => character.len_utf8(),
        }
    }
}

fn without_partial_escape(text: &str) -> &str {
    let before_name = text.trim_end_matches(|last: char| last.is_ascii_alphanumeric() || last == '#');
    let text = match before_name.strip_suffix('&') {
        Some(before) if text.len() - before.len() <= MAX_PARTIAL_ENTITY_BYTES => before,
        _ => text,
    };
    let backslashes = text.len() - text.trim_end_matches('\\').len();
    &text[..text.len() - backslashes % 2]
}

/// Cuts the longest strings of a value to one length, so that it has at most `max_bytes` as JSON. Returns whether that
/// was enough.
pub fn shrink_json(value: &mut Value, max_bytes: usize) -> bool {
    let excess = value.to_string().len().saturating_sub(max_bytes);
    if excess == 0 {
        return true;
    }
    let mut strings = Vec::new();
    collect_strings(value, &mut strings);
    let sizes: Vec<usize> = strings.iter().map(|text| TextLimit::JsonBytes(max_bytes).measure(text)).collect();
    let saves_enough = |cap: usize| sizes.iter().map(|size| size.saturating_sub(cap)).sum::<usize>() >= excess;
    let mut cap = MIN_SHRUNK_BYTES;
    let mut too_high = max_bytes + 1;
    while cap + 1 < too_high {
        let middle = cap.midpoint(too_high);
        if saves_enough(middle) { cap = middle } else { too_high = middle }
    }
    for text in strings {
        *text = TextLimit::JsonBytes(cap).cut(std::mem::take(text));
    }
    saves_enough(cap)
}

fn collect_strings<'v>(value: &'v mut Value, strings: &mut Vec<&'v mut String>) {
    match value {
        Value::String(text) => strings.push(text),
        Value::Array(items) => items.iter_mut().for_each(|item| collect_strings(item, strings)),
        Value::Object(fields) => fields.values_mut().for_each(|field| collect_strings(field, strings)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::TextLimit::*;
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn texts_are_cut_in_the_unit_of_the_service() {
        for (limit, text, want) in [
            (Chars(3), "🔥🔥🔥", "🔥🔥🔥"),
            (Chars(3), "🔥🔥🔥🔥", "🔥🔥…"),
            (Utf16(4), "🔥🔥🔥", "🔥…"),
            (Bytes(8), "ääääää", "ää…"),
            (JsonBytes(8), "\"\n\0", "\"\n…"),
            (Chars(5), "a&amp;b", "a…"),
            (Chars(5), r"a\\\*b", r"a\\…"),
        ] {
            assert_eq!(limit.cut(text.into()), want);
        }
    }

    proptest! {
        #[test]
        fn shrunk_values_fit_and_keep_their_short_strings(texts in prop::collection::vec("[a\"\\x01\n🔥]{0,150}", 0..5)) {
            let mut value = serde_json::json!({ "key": "short", "texts": texts });
            prop_assert!(shrink_json(&mut value, 600) && value.to_string().len() <= 600 && value["key"] == "short");
        }
    }
}
