//! Stored labels. Each label name has its sorted values, and a column with the value of each series.

use super::frame::FrameWriter;
use super::label_values::StoredLabelValues;
use crate::error::{MetricStoreError, corrupt};
use block::EncodingForm;
use encoding::cursor::ByteCursor;
use encoding::varint::{put_bytes, put_varint};
use hashbrown::HashMap;
use model::Labels;
use std::borrow::Cow;
use std::cmp::Ordering;
use std::ops::Range;
use std::sync::Arc;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128_with_seed};

/// Columns are added to a frame until it has this many bytes.
const MIN_FRAME_BYTES: usize = 32 << 10;
/// A label that fewer than one in this many series have is stored as a list of these series.
const SPARSE_RATIO: usize = 8;

const KIND_ALL_FIRST: u8 = 0;
const KIND_PLANES: u8 = 1;
const KIND_LIST: u8 = 2;

/// Collects the labels of series, in their order.
#[derive(Default)]
pub struct LabelColumnsWriter {
    names: HashMap<Box<str>, usize>,
    columns: Vec<LabelColumnBuilder>,
    series: u32,
    value_bytes: usize,
}

#[derive(Default)]
struct LabelColumnBuilder {
    values: HashMap<Box<str>, u32>,
    /// The last value and its number.
    last: (Box<str>, u32),
    /// Series and value numbers.
    entries: Vec<(u32, u32)>,
}

/// Directory entry of a column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ColumnEntry {
    pub name: Box<str>,
    pub frame: u32,
    /// Position in the frame.
    pub offset: u32,
}

/// Length and checksum of a frame of columns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FrameEntry {
    pub len: u64,
    pub crc: u32,
}

/// All encoded columns, sorted by label name.
pub struct EncodedLabelColumns {
    pub entries: Vec<ColumnEntry>,
    pub frames: Vec<FrameEntry>,
    pub bytes: Vec<u8>,
}

impl LabelColumnsWriter {
    pub fn push(&mut self, labels: &Labels) {
        for (name, value) in labels {
            let at = match self.names.get(name) {
                Some(&at) => at,
                None => {
                    self.names.insert(name.into(), self.columns.len());
                    self.columns.push(LabelColumnBuilder::default());
                    self.columns.len() - 1
                }
            };
            let column = &mut self.columns[at];
            let known_values = column.values.len();
            let number = column.value_number(value);
            column.entries.push((self.series, number));
            if column.values.len() > known_values {
                self.value_bytes += value.len();
            }
        }
        self.series += 1;
    }

    /// The length of the distinct values of all labels.
    pub fn value_bytes(&self) -> usize {
        self.value_bytes
    }

    pub fn encode(
        &self,
        form: EncodingForm,
        frames: &mut FrameWriter,
    ) -> Result<EncodedLabelColumns, MetricStoreError> {
        let mut names: Vec<(Box<str>, usize)> = self.names.iter().map(|(name, at)| (name.clone(), *at)).collect();
        names.sort();
        let mut entries = Vec::new();
        let mut frame_entries = Vec::new();
        let mut out = Vec::new();
        let mut raw = Vec::new();
        for (name, at) in names {
            entries.push(ColumnEntry { name, frame: frame_entries.len() as u32, offset: raw.len() as u32 });
            self.columns[at].encode(self.series, form, &mut raw);
            if raw.len() >= MIN_FRAME_BYTES {
                put_frame(&raw, form, frames, &mut out, &mut frame_entries)?;
                raw.clear();
            }
        }
        if !raw.is_empty() {
            put_frame(&raw, form, frames, &mut out, &mut frame_entries)?;
        }
        Ok(EncodedLabelColumns { entries, frames: frame_entries, bytes: out })
    }
}

fn put_frame(
    raw: &[u8],
    form: EncodingForm,
    frames: &mut FrameWriter,
    out: &mut Vec<u8>,
    entries: &mut Vec<FrameEntry>,
) -> Result<(), MetricStoreError> {
    let from = out.len();
    frames.put(raw, form, out)?;
    let data = &out[from..];
    entries.push(FrameEntry { len: data.len() as u64, crc: crc32c::crc32c(data) });
    Ok(())
}

impl LabelColumnBuilder {
    fn value_number(&mut self, value: &str) -> u32 {
        if !self.entries.is_empty() && *self.last.0 == *value {
            return self.last.1;
        }
        let next = self.values.len() as u32;
        let number = match self.values.get(value) {
            Some(&number) => number,
            None => {
                self.values.insert(value.into(), next);
                next
            }
        };
        self.last = (value.into(), number);
        number
    }

    /// Appends the number of values, the values without the prefix they share with the one before, and the column.
    /// The plain form shares no prefixes, and lists the series.
    fn encode(&self, series: u32, form: EncodingForm, out: &mut Vec<u8>) {
        let is_compact = form == EncodingForm::Compact;
        let mut values: Vec<(&str, u32)> = self.values.iter().map(|(value, number)| (&**value, *number)).collect();
        values.sort_unstable();
        let mut ranks = vec![0u32; values.len()];
        put_varint(out, values.len() as u64);
        let mut last = "";
        for (rank, (value, number)) in (1u32..).zip(&values) {
            ranks[*number as usize] = rank;
            let shared = last.bytes().zip(value.bytes()).take_while(|(a, b)| a == b).count();
            put_varint(out, shared as u64);
            put_bytes(out, &value.as_bytes()[shared..]);
            if is_compact {
                last = value;
            }
        }
        if is_compact && values.len() == 1 && self.entries.len() == series as usize {
            out.push(KIND_ALL_FIRST);
        } else if !is_compact || self.entries.len() < series as usize / SPARSE_RATIO {
            out.push(KIND_LIST);
            put_varint(out, self.entries.len() as u64);
            let mut last = 0;
            for &(series, _) in &self.entries {
                put_varint(out, u64::from(series - last));
                last = series;
            }
            self.entries.iter().for_each(|&(_, number)| put_varint(out, u64::from(ranks[number as usize])));
        } else {
            out.push(KIND_PLANES);
            let mut column = vec![0u32; series as usize];
            self.entries.iter().for_each(|&(series, number)| column[series as usize] = ranks[number as usize]);
            for plane in 0..number_width(values.len()) {
                out.extend(column.iter().map(|rank| (rank >> (8 * plane)) as u8));
            }
        }
    }
}

/// Bytes per value number. 0 means that a series does not have the label.
fn number_width(values: usize) -> usize {
    match values {
        0..=0xff => 1,
        0x100..=0xffff => 2,
        0x1_0000..=0xff_ffff => 3,
        _ => 4,
    }
}

/// One label, for all series of a part.
pub struct LabelColumn {
    pub name: Box<str>,
    values: StoredLabelValues,
    index: ValueIndex,
}

enum ValueIndex {
    AllFirst,
    /// End of each run of series with the same value, and the number of that value.
    Runs(Vec<(u32, u32)>),
    Bytes(Vec<u8>),
    Shorts(Vec<u16>),
    Words(Vec<u32>),
    List(Vec<u32>, Vec<u32>),
}

impl LabelColumn {
    /// Reads a column from the beginning of `data`. `series` is the number of series in the part.
    pub fn decode(name: Box<str>, data: &[u8], series: u32) -> Result<LabelColumn, MetricStoreError> {
        let mut cursor = ByteCursor::new(data);
        let values = StoredLabelValues::decode(&mut cursor)?;
        let index = ValueIndex::decode(&mut cursor, series as usize, values.count())?;
        Ok(LabelColumn { name, values, index })
    }

    /// Number of values. They are numbered from 1.
    pub fn value_count(&self) -> usize {
        self.values.count()
    }

    /// Returns a value by its number. 0 is the empty text.
    #[inline]
    pub fn value(&self, number: u32) -> Cow<'_, str> {
        (number as usize).checked_sub(1).map_or(Cow::Borrowed(""), |at| self.values.get(at))
    }

    /// Returns the number of a value, if any series has it. The empty text is 0.
    pub fn find(&self, value: &str) -> Option<u32> {
        let mut low = 0;
        let mut high = self.value_count() as u32;
        while low <= high {
            let middle = low + (high - low) / 2;
            match (*self.value(middle)).cmp(value) {
                Ordering::Equal => return Some(middle),
                Ordering::Less => low = middle + 1,
                Ordering::Greater => high = middle.checked_sub(1)?,
            }
        }
        None
    }

    /// Returns the number of a series' value, or 0 if it lacks the label.
    pub fn value_number(&self, series: u32) -> u32 {
        self.value_run(series, &mut 0).0
    }

    /// Returns the number of a series' value, and a range of series around it with the same value. `near` speeds up
    /// ascending lookups: it keeps the position of the last one and starts at 0.
    fn value_run(&self, series: u32, near: &mut usize) -> (u32, Range<u32>) {
        let alone = |number: u32| (number, series..series.saturating_add(1));
        let at = series as usize;
        match &self.index {
            ValueIndex::AllFirst => (1, 0..u32::MAX),
            ValueIndex::Runs(runs) => {
                let begin = |at: usize| at.checked_sub(1).and_then(|before| runs.get(before)).map_or(0, |run| run.0);
                let has = |at: &usize| begin(*at) <= series && runs.get(*at).is_some_and(|(end, _)| series < *end);
                let next = (*near..near.saturating_add(2)).find(has);
                *near = next.unwrap_or_else(|| runs.partition_point(|(end, _)| *end <= series));
                runs.get(*near).map_or((0, begin(*near)..u32::MAX), |(end, value)| (*value, begin(*near)..*end))
            }
            ValueIndex::Bytes(all) => alone(all.get(at).map_or(0, |&n| u32::from(n))),
            ValueIndex::Shorts(all) => alone(all.get(at).map_or(0, |&n| u32::from(n))),
            ValueIndex::Words(all) => alone(all.get(at).copied().unwrap_or(0)),
            ValueIndex::List(series_with, values) => match series_with.binary_search(&series) {
                Ok(at) => alone(values.get(at).copied().unwrap_or(0)),
                Err(at) => (0, series..series_with.get(at).copied().unwrap_or(u32::MAX)),
            },
        }
    }

    /// Adds the contribution of this label to the identities of some series, given in ascending order.
    pub fn add_identities(self: &Arc<LabelColumn>, series: &[u32], identities: &mut [u128]) {
        // With many series, each value is hashed only once.
        let mut hashes = vec![0u128; if self.value_count() < series.len() { self.value_count() + 1 } else { 0 }];
        let mut cursor = LabelCursor::new(self.clone());
        let mut last = (0, 0);
        for (series, identity) in series.iter().zip(identities) {
            let number = cursor.value_number(*series);
            if number != last.0 {
                let hash = match hashes.get(number as usize) {
                    _ if number == 0 => 0,
                    Some(0) | None => label_identity(&self.name, &self.value(number)),
                    Some(hash) => *hash,
                };
                if let Some(known) = hashes.get_mut(number as usize) {
                    *known = hash;
                }
                last = (number, hash);
            }
            *identity = identity.wrapping_add(last.1);
        }
    }

    /// Returns whether the column stores a number for each series.
    pub fn is_dense(&self) -> bool {
        matches!(self.index, ValueIndex::Bytes(_) | ValueIndex::Shorts(_) | ValueIndex::Words(_))
    }

    /// Returns the series in `chosen` (or of all `count`, if `None`) whose value has `keep` set.
    pub fn filter(&self, chosen: Option<Vec<u32>>, count: u32, keep: &[bool]) -> Vec<u32> {
        let is_kept = |number: u32| keep.get(number as usize).copied().unwrap_or(false);
        match (chosen, &self.index) {
            (Some(mut chosen), _) => {
                let mut near = 0;
                let mut run = 0..0;
                let mut keeps = false;
                chosen.retain(|series| {
                    if !run.contains(series) {
                        let (number, around) = self.value_run(*series, &mut near);
                        (run, keeps) = (around, is_kept(number));
                    }
                    keeps
                });
                chosen
            }
            (None, ValueIndex::AllFirst) if is_kept(1) => (0..count).collect(),
            (None, ValueIndex::AllFirst) => Vec::new(),
            (None, ValueIndex::Runs(runs)) => {
                let begins = std::iter::once(0).chain(runs.iter().map(|(end, _)| *end));
                let wanted = begins.zip(runs).filter(|(_, (_, value))| is_kept(*value));
                wanted.flat_map(|(begin, (end, _))| begin..*end).collect()
            }
            (None, ValueIndex::Bytes(all)) => flagged_series(all.iter().map(|&n| is_kept(u32::from(n)))),
            (None, ValueIndex::Shorts(all)) => flagged_series(all.iter().map(|&n| is_kept(u32::from(n)))),
            (None, ValueIndex::Words(all)) => flagged_series(all.iter().map(|&n| is_kept(n))),
            (None, ValueIndex::List(with, values)) if !is_kept(0) => {
                with.iter().zip(values).filter(|(_, value)| is_kept(**value)).map(|(series, _)| *series).collect()
            }
            (None, ValueIndex::List(..)) => (0..count).filter(|&series| is_kept(self.value_number(series))).collect(),
        }
    }

    pub fn memory_bytes(&self) -> usize {
        let index = match &self.index {
            ValueIndex::AllFirst => 0,
            ValueIndex::Runs(runs) => 8 * runs.len(),
            ValueIndex::Bytes(all) => all.len(),
            ValueIndex::Shorts(all) => 2 * all.len(),
            ValueIndex::Words(all) => 4 * all.len(),
            ValueIndex::List(with, _) => 8 * with.len(),
        };
        self.values.memory_bytes() + index + 96
    }
}

fn flagged_series(flags: impl Iterator<Item = bool>) -> Vec<u32> {
    (0u32..).zip(flags).filter(|(_, keep)| *keep).map(|(series, _)| series).collect()
}

/// Size of a run in bytes.
const RUN_BYTES: usize = 8;

/// Looks up the values of a column for ascending series.
pub struct LabelCursor {
    column: Arc<LabelColumn>,
    run_hint: usize,
    /// Range of series with the current value.
    run: Range<u32>,
    current_number: u32,
    /// The last value that the column had to restore.
    restored: String,
}

impl LabelCursor {
    pub fn new(column: Arc<LabelColumn>) -> LabelCursor {
        LabelCursor { column, run_hint: 0, run: 0..0, current_number: 0, restored: String::new() }
    }

    /// Returns the number of a series' value, or 0 if it lacks the label.
    #[inline]
    pub fn value_number(&mut self, series: u32) -> u32 {
        if !self.run.contains(&series) {
            (self.current_number, self.run) = self.column.value_run(series, &mut self.run_hint);
        }
        self.current_number
    }

    /// Returns the label name and the series' value, which is empty if the series lacks the label.
    pub fn label(&mut self, series: u32) -> (&str, &str) {
        let number = self.value_number(series);
        match self.column.value(number) {
            Cow::Borrowed(value) => (&self.column.name, value),
            Cow::Owned(value) => {
                self.restored = value;
                (&self.column.name, &self.restored)
            }
        }
    }
}

/// Hashes the labels of a series to identify it within its tenant. The result is a sum over the labels, so it can be
/// computed column by column.
pub fn series_identity(labels: &Labels) -> u128 {
    labels.iter().fold(0, |sum, (name, value)| sum.wrapping_add(label_identity(name, value)))
}

fn label_identity(name: &str, value: &str) -> u128 {
    xxh3_128_with_seed(value.as_bytes(), xxh3_64(name.as_bytes()))
}

impl ValueIndex {
    /// Builds runs from the value numbers of all series. `expected` is their expected number.
    fn runs(numbers: impl Iterator<Item = u32>, expected: usize) -> ValueIndex {
        let mut runs: Vec<(u32, u32)> = Vec::with_capacity(expected);
        for (series, number) in (1u32..).zip(numbers) {
            match runs.last_mut() {
                Some((end, value)) if *value == number => *end = series,
                _ => runs.push((series, number)),
            }
        }
        ValueIndex::Runs(runs)
    }

    fn decode(cursor: &mut ByteCursor<'_>, series: usize, values: usize) -> Result<ValueIndex, MetricStoreError> {
        match cursor.read_u8()? {
            KIND_ALL_FIRST if values >= 1 => Ok(ValueIndex::AllFirst),
            KIND_PLANES => {
                let mut planes = [&[][..]; 4];
                let width = number_width(values);
                for plane in planes.iter_mut().take(width) {
                    *plane = cursor.read_slice(series)?;
                }
                let changes = |plane: &[u8]| plane.windows(2).filter(|pair| pair[0] != pair[1]).count();
                // The bytes of the numbers, added up by plane, change at least as often as the numbers do.
                let max_runs = 1 + planes.iter().map(|plane| changes(plane)).sum::<usize>();
                let [a, b, c, d] = planes;
                if series > 0 && max_runs * RUN_BYTES <= series * width {
                    let at = |plane: &[u8], at: usize| plane.get(at).copied().unwrap_or(0);
                    let number = |n: usize| u32::from_le_bytes([at(a, n), at(b, n), at(c, n), at(d, n)]);
                    return Ok(ValueIndex::runs((0..series).map(number), max_runs));
                }
                Ok(match width {
                    1 => ValueIndex::Bytes(a.to_vec()),
                    2 => ValueIndex::Shorts(a.iter().zip(b).map(|(&a, &b)| u16::from_le_bytes([a, b])).collect()),
                    _ => {
                        let at = |plane: &[u8], at: usize| plane.get(at).copied().unwrap_or(0);
                        ValueIndex::Words(
                            (0..series).map(|n| u32::from_le_bytes([a[n], b[n], c[n], at(d, n)])).collect(),
                        )
                    }
                })
            }
            KIND_LIST => {
                let count = cursor.read_count(2)?;
                let mut with = Vec::with_capacity(count);
                let mut last = 0u32;
                for at in 0..count {
                    let step = cursor.read_u32()?;
                    last = last.saturating_add(step);
                    if last as usize >= series || (at > 0 && step == 0) {
                        return corrupt("a label's list of series is not sorted");
                    }
                    with.push(last);
                }
                let values = (0..count).map(|_| cursor.read_u32()).collect::<Result<_, _>>()?;
                Ok(ValueIndex::List(with, values))
            }
            _ => corrupt("a label's column has an unknown kind"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn check(sets: &[Labels]) {
        let mut frames = FrameWriter::new(3).expect("zstd");
        let mut writer = LabelColumnsWriter::default();
        sets.iter().for_each(|labels| writer.push(labels));
        let EncodedLabelColumns { entries, frames: frame_entries, bytes } =
            writer.encode(EncodingForm::Compact, &mut frames).expect("writes");
        let mut at = 0;
        let opened: Vec<Vec<u8>> = frame_entries
            .iter()
            .map(|entry| {
                at += entry.len as usize;
                crate::part::frame::open(&bytes[at - entry.len as usize..at]).expect("opens").into_owned()
            })
            .collect();
        let column = |e: &ColumnEntry| {
            let data = &opened[e.frame as usize][e.offset as usize..];
            LabelColumn::decode(e.name.clone(), data, sets.len() as u32).expect("decodes")
        };
        let columns: Vec<LabelColumn> = entries.iter().map(column).collect();
        for (series, labels) in (0u32..).zip(sets) {
            let pairs = columns.iter().map(|column| (&*column.name, column.value(column.value_number(series))));
            assert_eq!(&Labels::from_pairs(pairs), labels);
        }
        for column in &columns {
            for number in 0..=column.value_count() as u32 {
                let keep: Vec<bool> = (0..=column.value_count() as u32).map(|n| n == number).collect();
                let want: Vec<u32> = (0..sets.len() as u32).filter(|&s| column.value_number(s) == number).collect();
                assert_eq!(column.filter(None, sets.len() as u32, &keep), want);
                assert_eq!(column.filter(Some((0..sets.len() as u32).collect()), sets.len() as u32, &keep), want);
            }
        }
        // Ascending, with gaps, and again from the beginning.
        let mut walks: Vec<LabelCursor> =
            columns.into_iter().map(|column| LabelCursor::new(Arc::new(column))).collect();
        for step in [1, 3, 40] {
            for (series, labels) in (0u32..).zip(sets).step_by(step) {
                let pairs = walks.iter_mut().map(|walk| walk.label(series));
                assert_eq!(Labels::from_sorted(pairs).as_ref(), Some(labels));
            }
        }
    }

    #[test]
    fn columns_of_all_kinds_round_trip() {
        let set = |at: u32| {
            let mut pairs = vec![
                ("job", "a".to_owned()),
                ("slow", (at / 100).to_string()),
                ("wide", format!("{:x}", at.wrapping_mul(0x9e37_79b9))),
            ];
            pairs.push(("long", format!("{}{}", "ö".repeat(200), at % 20)));
            pairs.push(("few", (at % 3).to_string()));
            if at % 50 == 7 {
                pairs.push(("rare", format!("ä{}", at % 4)));
            }
            Labels::from_pairs(pairs)
        };
        check(&[]);
        check(&[set(7)]);
        check(&(0..1000).map(set).collect::<Vec<_>>());
        check(&(0..70_000).map(|at| Labels::from_pairs([("n", at.to_string())])).take(300).collect::<Vec<_>>());
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..100), series in 0u32..50) {
            if let Ok(column) = LabelColumn::decode("n".into(), &bytes, series) {
                (0..series).for_each(|s| { column.value(column.value_number(s)); });
            }
        }
    }
}
