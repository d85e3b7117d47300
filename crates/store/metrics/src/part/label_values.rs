//! The sorted values of one label. Each is stored without the prefix that it shares with the one before.
//!
//! Restored, the values can be thousands of times as long as their encoding. So only short prefixes are copied into
//! memory. A long one stays a reference to an earlier value, and is restored when its value is read.

use crate::error::{MetricStoreError, corrupt};
use encoding::cursor::ByteCursor;
use std::borrow::Cow;

/// Enough for the names of pods and the paths of cgroups, which most queries return.
const MAX_COPIED_PREFIX_BYTES: usize = 256;
/// For all prefixes of a label together.
const MAX_COPIED_BYTES: usize = 64 << 20;

pub struct StoredLabelValues {
    /// Each value without its entry in `prefixes`.
    text: String,
    /// End of each value in `text`.
    ends: Vec<u32>,
    /// By value. It ends with the last value that is not whole in `text`.
    prefixes: Vec<SharedPrefix>,
}

/// The bytes that a value lacks in the text. They end between two characters.
#[derive(Clone, Copy, Default)]
struct SharedPrefix {
    len: u32,
    /// The index of the last value before it that lacks fewer bytes. It begins with the same ones.
    source: u32,
}

impl StoredLabelValues {
    pub fn decode(cursor: &mut ByteCursor<'_>) -> Result<StoredLabelValues, MetricStoreError> {
        let count = cursor.read_count(2)?;
        let mut values =
            StoredLabelValues { text: String::new(), ends: Vec::with_capacity(count), prefixes: Vec::new() };
        // A vector that grows is briefly held twice. Reserved pages that are never touched cost nothing.
        let mut bytes = Vec::with_capacity(cursor.len());
        let mut value = Vec::new();
        let mut copied_bytes = 0;
        for _ in 0..count {
            let shared = cursor.read_at_most(value.len())?;
            let mut left_out = 0;
            if shared <= MAX_COPIED_PREFIX_BYTES && copied_bytes + shared <= MAX_COPIED_BYTES {
                copied_bytes += shared;
            } else {
                left_out = find_character_start(&value, shared);
            }
            value.truncate(shared);
            value.extend_from_slice(cursor.read_bytes()?);

            bytes.extend_from_slice(&value[left_out..]);
            let Ok(end) = u32::try_from(bytes.len()) else { return corrupt("a label's values are too long") };
            if left_out > 0 {
                values.push_prefix(left_out as u32);
            }
            values.ends.push(end);
        }

        bytes.shrink_to_fit();
        match String::from_utf8(bytes) {
            Ok(text) if values.ends.iter().all(|&end| text.is_char_boundary(end as usize)) => {
                Ok(StoredLabelValues { text, ..values })
            }
            _ => corrupt("a label value is not UTF-8"),
        }
    }

    /// Notes that the next value lacks its first `len` bytes, which the one before it has too.
    fn push_prefix(&mut self, len: u32) {
        self.prefixes.resize(self.ends.len(), SharedPrefix::default());
        let mut source = self.ends.len() - 1;
        while self.prefixes[source].len >= len {
            source = self.prefixes[source].source as usize;
        }
        self.prefixes.push(SharedPrefix { len, source: source as u32 });
    }

    pub fn count(&self) -> usize {
        self.ends.len()
    }

    /// Returns the value at an index, or the empty text if there is none.
    #[inline]
    pub fn get(&self, at: usize) -> Cow<'_, str> {
        match self.prefixes.get(at) {
            Some(prefix) if prefix.len > 0 => Cow::Owned(self.restore(at)),
            _ => Cow::Borrowed(self.own_text(at)),
        }
    }

    fn restore(&self, at: usize) -> String {
        let mut pieces = vec![self.own_text(at)];
        let mut prefix = self.prefixes[at];
        while prefix.len > 0 {
            let source = prefix.source as usize;
            let before = self.prefixes[source];
            pieces.push(&self.own_text(source)[..(prefix.len - before.len) as usize]);
            prefix = before;
        }
        pieces.reverse();
        pieces.concat()
    }

    #[inline]
    fn own_text(&self, at: usize) -> &str {
        let Some(&end) = self.ends.get(at) else { return "" };
        let start = if at == 0 { 0 } else { self.ends[at - 1] };
        &self.text[start as usize..end as usize]
    }

    pub fn memory_bytes(&self) -> usize {
        self.text.len() + size_of_val(&self.ends[..]) + size_of_val(&self.prefixes[..])
    }
}

/// Returns the start of the character at `position`, which may be the end of the text.
fn find_character_start(text: &[u8], position: usize) -> usize {
    let is_start = |at: &usize| text.get(*at).is_none_or(|byte| byte & 0xc0 != 0x80);
    // A character has at most four bytes. Other texts are refused later.
    (position.saturating_sub(3)..=position).rev().find(is_start).unwrap_or(position)
}

#[cfg(test)]
mod tests {
    use super::*;
    use encoding::varint::{put_bytes, put_varint};
    use proptest::prelude::*;

    /// Each value is the length of its shared prefix, and its rest.
    fn decode(values: &[(usize, Vec<u8>)]) -> Result<StoredLabelValues, MetricStoreError> {
        let mut out = Vec::new();
        put_varint(&mut out, values.len() as u64);
        for (shared, rest) in values {
            put_varint(&mut out, *shared as u64);
            put_bytes(&mut out, rest);
        }
        StoredLabelValues::decode(&mut ByteCursor::new(&out))
    }

    #[test]
    fn memory_does_not_grow_with_the_restored_length() {
        for (prefix_bytes, count, max_bytes) in
            [(4000, 70_000, 2 << 20), (1 << 20, 5000, 2 << 20), (250, 400_000, 75 << 20)]
        {
            let prefix = "x".repeat(prefix_bytes);
            let mut stored = vec![(0, prefix.clone().into_bytes())];
            stored.extend((1..count).map(|at| (prefix_bytes, format!("{at:06}").into_bytes())));
            let values = decode(&stored).expect("decodes");
            for at in [1, count / 2, count - 1] {
                assert_eq!(values.get(at), format!("{prefix}{at:06}"));
            }
            assert!(values.memory_bytes() < max_bytes, "{} bytes", values.memory_bytes());
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        /// The prefixes end around the length that is copied, and within characters.
        #[test]
        fn values_come_back(endings in prop::collection::btree_set("[aäö€₭]{0,8}", 1..60), start in 245usize..260) {
            let all: Vec<String> = endings.iter().map(|ending| "x".repeat(start) + ending).collect();
            let mut stored = Vec::new();
            let mut last = "";
            for value in &all {
                let shared = last.bytes().zip(value.bytes()).take_while(|(a, b)| a == b).count();
                stored.push((shared, value.as_bytes()[shared..].to_vec()));
                last = value;
            }
            let values = decode(&stored).expect("decodes");
            prop_assert_eq!((0..values.count()).map(|at| values.get(at)).collect::<Vec<_>>(), all);
        }

        #[test]
        fn only_valid_values_are_accepted(
            changes in prop::collection::vec((0usize..4, prop::sample::select(vec![&b"a"[..], b"\xc3\xa4", b"\xa4", b"\xc3", b""])), 1..6),
        ) {
            let mut value = "ä".repeat(130).into_bytes();
            let mut stored = vec![(0, value.clone())];
            let mut want = vec![String::from_utf8(value.clone()).ok()];
            for (removed, rest) in changes {
                value.truncate(value.len() - removed);
                stored.push((value.len(), rest.to_vec()));
                value.extend_from_slice(rest);
                want.push(String::from_utf8(value.clone()).ok());
            }
            let got = decode(&stored).ok().map(|values| (0..values.count()).map(|at| values.get(at).into_owned()).collect());
            prop_assert_eq!(got, want.into_iter().collect::<Option<Vec<String>>>());
        }
    }
}
