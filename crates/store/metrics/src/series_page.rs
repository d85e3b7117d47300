//! The form in which a leader sends series of its head to a querier. Series share their labels and times where they
//! did in memory, and carry their identity, because they may lack labels that the query ignores.
//!
//! A page is a sequence of series, with the building blocks of FORMAT.md. Each has:
//! - `u128`: its identity.
//! - Its labels: the varint index of a set that the page has already, or the next index and packed labels as *bytes*.
//! - The times of its floats, likewise: a known index, or the next one, a varint count and signed differences.
//! - An `f64` for each float.
//! - varint: 0, or the number of floats; then as many signed differences of start timestamps.
//! - varint: number of histograms; for each its signed time, its signed start timestamp, and the histogram.

use crate::error::{MetricStoreError, corrupt};
use crate::histogram;
use encoding::cursor::ByteCursor;
use encoding::varint::{put_bytes, put_signed, put_varint};
use hashbrown::HashMap;
use model::rows::HistogramSample;
use model::{Labels, SeriesSamples, SharedTimes};
use std::sync::Arc;

/// A series that may lack labels, and the [`series_identity`](crate::series_identity) of all its labels.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct IdentifiedSeries {
    pub identity: u128,
    pub series: SeriesSamples,
}

impl From<SeriesSamples> for IdentifiedSeries {
    /// The series must have all its labels.
    fn from(series: SeriesSamples) -> IdentifiedSeries {
        IdentifiedSeries { identity: series.labels.as_ref().map_or(0, crate::series_identity), series }
    }
}

/// Collects series in a page.
#[derive(Default)]
pub struct SeriesPageWriter {
    out: Vec<u8>,
    labels: WrittenValues<Labels>,
    times: WrittenValues<SharedTimes>,
}

/// The indexes of written values by their place in memory. The values are kept, so that no other takes their place.
struct WrittenValues<T> {
    indexes: HashMap<(usize, usize), usize>,
    values: Vec<T>,
}

impl<T> Default for WrittenValues<T> {
    fn default() -> WrittenValues<T> {
        WrittenValues { indexes: HashMap::new(), values: Vec::new() }
    }
}

impl<T> WrittenValues<T> {
    /// Writes the index of a value. Returns its content if that is new and must follow.
    fn put_index<E>(&mut self, out: &mut Vec<u8>, value: T, content: impl Fn(&T) -> &[E]) -> Option<&[E]> {
        let place = content(&value);
        let next = self.values.len();
        let index = *self.indexes.entry((place.as_ptr().addr(), place.len())).or_insert(next);
        put_varint(out, index as u64);
        if index < next {
            return None;
        }
        self.values.push(value);
        self.values.last().map(content)
    }
}

impl SeriesPageWriter {
    pub fn push(&mut self, IdentifiedSeries { identity, series }: IdentifiedSeries) {
        let SeriesSamples { labels, times, values, starts, histograms, .. } = series;
        let out = &mut self.out;
        out.extend_from_slice(&identity.to_le_bytes());
        if let Some(packed) = self.labels.put_index(out, labels.unwrap_or_else(Labels::empty), Labels::packed) {
            put_bytes(out, packed);
        }
        if let Some(times) = self.times.put_index(out, times, |times| &times[..]) {
            put_times(out, times);
        }
        put_floats(out, &values);
        put_times(out, &starts);
        put_varint(out, histograms.len() as u64);
        for sample in &histograms {
            put_signed(out, sample.time);
            put_signed(out, sample.start);
            histogram::encode(&sample.value, out);
        }
    }

    /// The size of the page in bytes.
    pub fn bytes(&self) -> usize {
        self.out.len()
    }

    /// Returns the page and starts a new one.
    pub fn take(&mut self) -> Vec<u8> {
        std::mem::take(self).out
    }
}

fn put_floats(out: &mut Vec<u8>, values: &[f64]) {
    let from = out.len();
    out.resize(from + size_of_val(values), 0);
    for (bytes, value) in out[from..].as_chunks_mut().0.iter_mut().zip(values) {
        *bytes = value.to_le_bytes();
    }
}

fn put_times(out: &mut Vec<u8>, times: &[i64]) {
    put_varint(out, times.len() as u64);
    let mut last = 0i64;
    for &time in times {
        put_signed(out, time.wrapping_sub(last));
        last = time;
    }
}

/// Appends the series of a page to `out`.
///
/// # Errors
/// The bytes are not a page.
pub fn read_series_page(page: &[u8], out: &mut Vec<IdentifiedSeries>) -> Result<(), MetricStoreError> {
    let mut cursor = ByteCursor::new(page);
    let mut label_sets: Vec<Labels> = Vec::new();
    let mut time_vectors: Vec<Arc<[i64]>> = Vec::new();
    while !cursor.is_empty() {
        let identity = u128::from_le_bytes(cursor.read_array()?);
        let labels = read_indexed(&mut cursor, &mut label_sets, read_labels)?;
        let times = read_indexed(&mut cursor, &mut time_vectors, |cursor| read_times(cursor).map(Arc::from))?;
        let (values, _) = cursor.read_slice(size_of::<f64>() * times.len())?.as_chunks();
        let starts = read_times(&mut cursor)?;
        if !starts.is_empty() && starts.len() != times.len() {
            return corrupt("the start timestamps of a series do not match its samples");
        }
        let series = SeriesSamples {
            labels: Some(labels.clone()),
            times: SharedTimes::shared(times, 0..times.len()),
            values: values.iter().copied().map(f64::from_le_bytes).collect(),
            starts,
            histograms: read_histograms(&mut cursor)?,
            repeat_ms: 0,
        };
        out.push(IdentifiedSeries { identity, series });
    }
    Ok(())
}

/// Reads an index into `known`, and before that the value if it is new.
fn read_indexed<'k, T>(
    cursor: &mut ByteCursor<'_>,
    known: &'k mut Vec<T>,
    read_new: impl FnOnce(&mut ByteCursor<'_>) -> Result<T, MetricStoreError>,
) -> Result<&'k T, MetricStoreError> {
    let index = cursor.read_u32()? as usize;
    if index == known.len() {
        known.push(read_new(cursor)?);
    }
    known.get(index).map_or_else(|| corrupt("a series refers to unknown labels or times"), Ok)
}

fn read_labels(cursor: &mut ByteCursor<'_>) -> Result<Labels, MetricStoreError> {
    Labels::from_packed(cursor.read_bytes()?).map_or_else(|| corrupt("the labels of a series are invalid"), Ok)
}

fn read_times(cursor: &mut ByteCursor<'_>) -> Result<Vec<i64>, MetricStoreError> {
    let mut times = vec![0; cursor.read_count(1)?];
    let mut last = 0i64;
    for time in &mut times {
        last = last.wrapping_add(cursor.read_signed()?);
        *time = last;
    }
    Ok(times)
}

fn read_histograms(cursor: &mut ByteCursor<'_>) -> Result<Vec<HistogramSample>, MetricStoreError> {
    let mut all = Vec::new();
    for _ in 0..cursor.read_count(2)? {
        let time = cursor.read_signed()?;
        let start = cursor.read_signed()?;
        all.push(HistogramSample { time, start, value: Arc::new(histogram::decode(cursor)?) });
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Histogram;
    use proptest::prelude::*;

    /// The first two share labels and times.
    fn example() -> Vec<IdentifiedSeries> {
        let times: Arc<[i64]> = [i64::MIN, -1, 15_000, i64::MAX].into();
        let shared = SeriesSamples {
            times: SharedTimes::shared(&times, 0..4),
            values: vec![1.0, -0.0, 0.1, f64::INFINITY],
            ..SeriesSamples::new(Labels::from_pairs([("job", "a")]))
        };
        let histogram = Histogram { count: 3.0, sum: 1.5, zero_count: 3.0, ..Histogram::default() };
        let all = [
            shared.clone(),
            SeriesSamples { starts: vec![0, 5, 5, -7], ..shared.clone() },
            SeriesSamples { times: SharedTimes::shared(&times, 0..1), values: vec![2.0], ..shared },
            SeriesSamples {
                histograms: vec![HistogramSample { time: 9, start: 1, value: Arc::new(histogram) }],
                ..SeriesSamples::new(Labels::empty())
            },
        ];
        (u128::MAX - 4..).zip(all).map(|(identity, series)| IdentifiedSeries { identity, series }).collect()
    }

    fn example_page(writer: &mut SeriesPageWriter) -> Vec<u8> {
        example().into_iter().for_each(|series| writer.push(series));
        writer.take()
    }

    #[test]
    fn series_round_trip_and_keep_what_they_share() {
        let mut writer = SeriesPageWriter::default();
        for _ in 0..2 {
            let mut got = Vec::new();
            read_series_page(&example_page(&mut writer), &mut got).expect("reads");
            assert_eq!(got, example());
            assert!(got[0].series.times.ptr_eq(&got[1].series.times));
            assert!(got[0].series.labels().ptr_eq(&got[1].series.labels()));
        }
    }

    proptest! {
        #[test]
        fn damaged_pages_give_errors_or_whole_series(at: prop::sample::Index, byte: u8, cut: bool) {
            let mut page = example_page(&mut SeriesPageWriter::default());
            let at = at.index(page.len());
            page[at] = byte;
            page.truncate(if cut { at } else { page.len() });
            let mut got = Vec::new();
            let _ = read_series_page(&page, &mut got);
            for IdentifiedSeries { series, .. } in got {
                prop_assert_eq!(series.times.len(), series.values.len());
                prop_assert!(series.starts.is_empty() || series.starts.len() == series.times.len());
            }
        }
    }
}
