//! Builds Loki pushes from entries. Divides the input at the same places however it arrived, and assigns times to
//! entries without one.

use super::{LineEntry, RepeatWindow};
use crate::discover::DETECTED_LEVEL;
use crate::loki::{count_unfinished_lines, discover_in_labels, entry_len, put_entry_with, put_stream_header};
use encoding::protobuf::{field_len, put_uint};
use tenancy::DiscoverySettings;

/// The most entries in one push.
pub const MAX_ENTRIES_PER_PUSH: usize = 10_000;
/// The estimated size of an entry in a push, without its line.
const ENTRY_OVERHEAD_BYTES: usize = 24;
/// The field `hash` of a stream in Loki's push format. No reader uses it.
const STREAM_HASH_FIELD: u32 = 3;

/// Entries of one push.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EntryBatch {
    pub entries: Vec<LineEntry>,
}

impl EntryBatch {
    /// Removes the first entries from `pending`, until their push has at least `bytes`. Returns `None` if there are not
    /// enough, unless the input is `complete`.
    ///
    /// A full batch leaves out the first parts of a line that a container runtime has divided. The server joins and
    /// redacts such a line only within one push. If the line fills the batch, the batch grows up to `max_bytes`.
    pub fn take(pending: &mut Vec<LineEntry>, bytes: usize, max_bytes: usize, complete: bool) -> Option<EntryBatch> {
        let len = match find_full_len(pending, bytes) {
            Some(full_len) => choose_len(pending, full_len, max_bytes, complete)?,
            None if complete => pending.len(),
            None => return None,
        };
        let later = pending.split_off(len);
        let entries = std::mem::replace(pending, later);
        (!entries.is_empty()).then_some(EntryBatch { entries })
    }

    /// Assigns a time to each entry without one, and returns how many got the time of arrival. The time is that of the
    /// previous entry (kept in `previous` between batches), else that of the first entry in the batch that has one,
    /// else `now` in Unix nanoseconds plus 1 ns for each such entry. `window` has the earlier lines of the input, and
    /// makes equal lines of one time distinct.
    pub fn assign_times(&mut self, previous: &mut Option<i64>, now: i64, window: &mut RepeatWindow) -> u64 {
        let mut known = previous.or_else(|| self.entries.iter().find_map(|entry| entry.time));
        let mut arrived = 0;
        if known.is_some() {
            window.reserve(self.entries.len());
        }
        for entry in &mut self.entries {
            known = entry.time.or(known);
            match known {
                Some(time) => window.place_entry(entry, time),
                None => {
                    entry.time = now.checked_add(arrived);
                    arrived += 1;
                }
            }
        }
        *previous = known;
        arrived as u64
    }

    /// Removes the entries at the end that have the same time, unless there are no others. It removes more where
    /// that keeps the parts of a container's line together.
    pub fn split_off_last_time(&mut self) -> EntryBatch {
        let unfinished = count_unfinished_lines(self.entries.iter().map(|entry| entry.line.as_str()));
        let may_split = |len: &usize| unfinished[len - 1] == 0 && self.entries[len - 1].time != self.entries[*len].time;
        match (1..self.entries.len()).rfind(may_split) {
            Some(len) => EntryBatch { entries: self.entries.split_off(len) },
            None => EntryBatch::default(),
        }
    }

    /// The size by which [`take`](Self::take) divides an input.
    pub fn estimated_bytes(&self) -> usize {
        self.entries.iter().map(|entry| entry.line.len() + ENTRY_OVERHEAD_BYTES).sum()
    }

    /// Encodes an uncompressed Loki push. Shards drop repeated batches by their content; a different `id` makes batches
    /// with equal lines and times distinct.
    pub fn encode_push(&self, labels: &str, id: Option<u64>) -> Vec<u8> {
        let mut last_fields = Vec::new();
        if let Some(id) = id {
            put_uint(&mut last_fields, STREAM_HASH_FIELD, id);
        }
        self.encode_stream(labels, &[], &last_fields)
    }

    /// Encodes a push that already has what [`add_discovered_fields`](crate::loki::add_discovered_fields) would add.
    pub fn encode_discovered_push(&self, labels: &str, settings: &DiscoverySettings) -> Vec<u8> {
        let Some((labels, of_stream)) = discover_in_labels(labels, settings) else {
            return self.encode_push(labels, None);
        };
        if !settings.levels {
            return self.encode_push(&labels, None);
        }

        let mut detectors = vec![of_stream; self.entries.len()];
        let mut levels = Vec::with_capacity(self.entries.len());
        for (entry, detector) in self.entries.iter().zip(&mut detectors) {
            for (name, value) in &entry.metadata {
                detector.add_field(name, value);
            }
            levels.push(detector.detect(&entry.line));
        }
        self.encode_stream(&labels, &levels, &[])
    }

    /// The length of what [`encode_push`](Self::encode_push) returns without an id.
    pub fn push_len(&self, labels: &str) -> usize {
        field_len(field_len(labels.len()) + self.entries_len(&[]))
    }

    /// Computes the length first, so that each line is copied once. `levels` has one for each entry, or is empty.
    fn encode_stream(&self, labels: &str, levels: &[Option<&str>], last_fields: &[u8]) -> Vec<u8> {
        let mut body = Vec::new();
        put_stream_header(&mut body, labels, self.entries_len(levels) + last_fields.len());
        for (index, entry) in self.entries.iter().enumerate() {
            let metadata = metadata_with_level(entry, levels.get(index).copied().flatten());
            put_entry_with(&mut body, entry.time.unwrap_or(0), &entry.line, metadata);
        }
        body.extend_from_slice(last_fields);
        body
    }

    fn entries_len(&self, levels: &[Option<&str>]) -> usize {
        let mut len = 0;
        for (index, entry) in self.entries.iter().enumerate() {
            let metadata = metadata_with_level(entry, levels.get(index).copied().flatten());
            len += field_len(entry_len(entry.time.unwrap_or(0), &entry.line, metadata));
        }
        len
    }
}

/// Returns how many entries fill a push of `bytes`, if there are so many.
fn find_full_len(entries: &[LineEntry], bytes: usize) -> Option<usize> {
    let mut sum = 0;
    for (entry, len) in entries.iter().zip(1..) {
        sum += entry.line.len() + ENTRY_OVERHEAD_BYTES;
        if sum >= bytes || len == MAX_ENTRIES_PER_PUSH {
            return Some(len);
        }
    }
    None
}

/// Returns the length of a batch that `full_len` entries fill. `None` if that depends on entries that are yet to come.
fn choose_len(pending: &[LineEntry], full_len: usize, max_bytes: usize, complete: bool) -> Option<usize> {
    let count_unfinished = |len| count_unfinished_lines(pending[..len].iter().map(|entry| entry.line.as_str()));
    if let Some(last) = count_unfinished(full_len).iter().rposition(|count| *count == 0) {
        return Some(last + 1);
    }

    let max_len = find_full_len(pending, max_bytes);
    let unfinished = count_unfinished(max_len.unwrap_or(pending.len()).max(full_len));
    if let Some(last) = unfinished.iter().position(|count| *count == 0) {
        return Some(last + 1);
    }
    if max_len.is_none() {
        return complete.then_some(pending.len());
    }
    // The line is longer still, or its process has ended before it did. The lines of the other output can still stay
    // whole. Half of the entries stay in any case, or two endless lines would give batches of one entry.
    (full_len.div_ceil(2)..=full_len).rev().min_by_key(|len| unfinished[len - 1])
}

fn metadata_with_level<'e>(
    entry: &'e LineEntry,
    level: Option<&'e str>,
) -> impl Iterator<Item = (&'e str, &'e str)> + Clone {
    let own = entry.metadata.iter().map(|(name, value)| (*name, value.as_str()));
    own.chain(level.map(|level| (DETECTED_LEVEL, level)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::loki::{add_discovered_fields, streams};

    fn entry(time: Option<i64>, line: &str) -> LineEntry {
        LineEntry { time, precision_nanos: 1, line: line.into(), metadata: Vec::new(), end_offset: 0, line_number: 0 }
    }

    #[test]
    fn batches_are_limited_by_bytes() {
        let mut pending: Vec<LineEntry> = ["aaaa", "bb", "c", "dddd"].map(|line| entry(None, line)).into();
        let mut take = |complete| {
            let batch = EntryBatch::take(&mut pending, 5 + 2 * ENTRY_OVERHEAD_BYTES, 0, complete);
            batch.map(|batch| batch.entries.iter().map(|entry| entry.line.as_str()).collect::<String>())
        };
        assert_eq!(take(false).as_deref(), Some("aaaabb"));
        assert_eq!(take(false).as_deref(), Some("cdddd"));
        assert_eq!((take(false), take(true)), (None, None));
        let mut pending = vec![entry(None, "a"); 10_003];
        assert_eq!(EntryBatch::take(&mut pending, 1 << 20, 0, false).map(|batch| batch.entries.len()), Some(10_000));
        assert_eq!(EntryBatch::take(&mut pending, 1 << 20, 0, false), None);
        assert_eq!(EntryBatch::take(&mut pending, 1 << 20, 0, true).map(|batch| batch.entries.len()), Some(3));
    }

    /// `o` and `e` stand for parts of stdout and stderr that continue, and capitals for the ends of their lines.
    fn cri_entries(letters: &str) -> Vec<LineEntry> {
        let mut entries = Vec::new();
        for (letter, time) in letters.chars().zip(0..) {
            let output = if letter.eq_ignore_ascii_case(&'o') { "stdout" } else { "stderr" };
            let tag = if letter.is_lowercase() { "P" } else { "F" };
            entries.push(entry(Some(time), &format!("2026-01-02T03:04:05Z {output} {tag} {letter}")));
        }
        entries
    }

    fn letters_of(batch: &EntryBatch) -> String {
        batch.entries.iter().filter_map(|entry| entry.line.chars().last()).collect()
    }

    #[test]
    fn the_parts_of_a_line_stay_in_one_batch() {
        let four_entries = EntryBatch { entries: cri_entries("OOOO") }.estimated_bytes();
        for expected in ["OOOO O", "OOO oO", "OO ooOE", "OO oEO", "O oeOE", "OOO o", "oooo oO", "eOO oO", "oeoe oeoe"] {
            let mut pending = cri_entries(&expected.replace(' ', ""));
            let batches = std::iter::from_fn(|| EntryBatch::take(&mut pending, four_entries, four_entries, true));
            assert_eq!(Vec::from_iter(batches.map(|batch| letters_of(&batch))).join(" "), expected);
        }
        // `?` stands for entries that wait for more.
        for expected in ["oooooO OOOO", "ooooeOE OO?", "ooooooo?", "oooo ooooO"] {
            let mut pending = cri_entries(&expected.replace([' ', '?'], ""));
            let batches = std::iter::from_fn(|| EntryBatch::take(&mut pending, four_entries, 2 * four_entries, false));
            let mut found = Vec::from_iter(batches.map(|batch| letters_of(&batch)));
            if !pending.is_empty() {
                found.push(letters_of(&EntryBatch { entries: pending }) + "?");
            }
            assert_eq!(found.join(" "), expected);
        }
        for (letters, expected) in [("OOO", "O"), ("OoEO", "oEO"), ("ooO", "")] {
            assert_eq!(letters_of(&EntryBatch { entries: cri_entries(letters) }.split_off_last_time()), expected);
        }
    }

    #[test]
    fn entries_without_a_time_get_one() {
        let date = |times: &[Option<i64>], mut previous| {
            let mut batch = EntryBatch { entries: times.iter().map(|time| entry(*time, "x")).collect() };
            let arrived = batch.assign_times(&mut previous, 100, &mut RepeatWindow::default());
            (batch.entries.iter().map(|entry| entry.time.unwrap_or(0)).collect::<Vec<_>>(), arrived, previous)
        };
        assert_eq!(date(&[None, None], None), (vec![100, 101], 2, None));
        assert_eq!(date(&[None, Some(5), None, Some(9)], None), (vec![5, 6, 7, 9], 0, Some(9)));
        assert_eq!(date(&[None, Some(5)], Some(3)), (vec![3, 5], 0, Some(5)));
    }

    #[test]
    fn an_id_makes_equal_batches_distinct() {
        let batch = EntryBatch { entries: vec![entry(Some(5), "x")] };
        let one = batch.encode_push("{a=\"b\"}", Some(1));
        let two = batch.encode_push("{a=\"b\"}", Some(2));
        assert_ne!(one, two);
        for body in [one, batch.encode_push("{a=\"b\"}", None)] {
            let [stream] = <[_; 1]>::try_from(streams(&body).collect::<Vec<_>>()).expect("one stream");
            let stream = stream.expect("reads");
            let entries: Vec<_> = stream.entries().map(|entry| entry.map(|entry| (entry.time, entry.line))).collect();
            assert_eq!((stream.labels, entries), ("{a=\"b\"}", vec![Ok((5, "x"))]));
        }
    }

    #[test]
    fn fields_are_discovered_as_in_other_pushes() {
        let mut entries = vec![entry(Some(-5), "plain"), entry(Some(i64::MAX), &"an error ".repeat(20))];
        for (name, value) in [("severity", "notice"), ("severity", "warn"), (DETECTED_LEVEL, "own"), ("host", "a")] {
            entries.push(LineEntry { metadata: vec![(name, value.to_owned())], ..entry(Some(5), "level=debug") });
        }
        let batch = EntryBatch { entries };

        for labels in [r#"{job="a"}"#, r#"{service_name="a",level="info"}"#, "invalid"] {
            let plain = batch.encode_push(labels, None);
            assert_eq!(batch.push_len(labels), plain.len());
            for levels in [true, false] {
                let settings = DiscoverySettings { levels, ..DiscoverySettings::default() };
                let body = batch.encode_discovered_push(labels, &settings);
                assert_eq!(body.capacity(), body.len(), "the body is allocated once");
                assert_eq!(Ok(body), add_discovered_fields(&plain, &settings, usize::MAX), "{labels}");
            }
        }
    }
}
