//! Checks a finished part with the reader of queries.
//!
//! The values of each page were compared when it was written, and its checksum is of those bytes. So they are not
//! decoded again. What is left is whether each series leads to its labels, its times and its page.

use super::extras::PartExtras;
use super::label_columns::series_identity;
use super::reader::MetricPartReader;
use super::section;
use crate::error::{MetricStoreError, changed, corrupt};
use block::MemorySections;
use bytes::Bytes;
use model::{Labels, TimeRange};
use std::hash::Hash;
use std::sync::Arc;
use xxhash_rust::xxh3::{Xxh3Default, xxh3_64};

/// Hashes the labels and times of numbered series. The hashes are sums, so a reader can add column after column.
#[derive(Default, PartialEq, Eq)]
pub struct SeriesDigest {
    labels: u128,
    float_times: u64,
    histogram_times: u64,
}

impl SeriesDigest {
    pub fn add_series(&mut self, series: u32, labels: &Labels, float_times: &[i64], histogram_times: &[i64]) {
        self.add_labels(series, series_identity(labels));
        self.add_times(series, hash_times(float_times), hash_times(histogram_times));
    }

    fn add_labels(&mut self, series: u32, identity: u128) {
        self.labels = self.labels.wrapping_add(identity.wrapping_mul(weigh_series(series).into()));
    }

    fn add_times(&mut self, series: u32, float_hash: u64, histogram_hash: u64) {
        let weight = weigh_series(series);
        self.float_times = self.float_times.wrapping_add(float_hash.wrapping_mul(weight));
        self.histogram_times = self.histogram_times.wrapping_add(histogram_hash.wrapping_mul(weight));
    }
}

/// Ties a hash to its series. The factor is odd, so that no bit of the hash is lost.
fn weigh_series(series: u32) -> u64 {
    xxh3_64(&series.to_le_bytes()) | 1
}

fn hash_times(times: &[i64]) -> u64 {
    if times.is_empty() {
        return 0;
    }
    let mut hasher = Xxh3Default::new();
    i64::hash_slice(times, &mut hasher);
    hasher.digest()
}

/// Fails unless the sections have these series and extras.
pub fn check_part(
    sections: &[(u8, Bytes)],
    series: &SeriesDigest,
    extras: &PartExtras,
) -> Result<(), MetricStoreError> {
    let reader = MetricPartReader::open(Arc::new(MemorySections(sections.to_vec())))?;
    let mut digest = SeriesDigest::default();
    read_times(&reader, &mut digest)?;
    read_labels(&reader, &mut digest)?;
    if digest != *series {
        return changed("labels or times");
    }

    let has_extras = match sections.iter().find(|(kind, _)| *kind == section::EXTRAS) {
        Some((_, data)) => extras.equals_encoded(data)?,
        None => extras.is_empty(),
    };
    if has_extras { Ok(()) } else { changed("exemplars or metadata") }
}

#[derive(Clone, Copy)]
struct VectorSummary {
    hash: u64,
    rows: u64,
    range: TimeRange,
}

/// Also checks the checksums of all pages, and what the directory says of their samples.
fn read_times(reader: &MetricPartReader, digest: &mut SeriesDigest) -> Result<(), MetricStoreError> {
    let mut vectors = Vec::new();
    for page in 0..reader.directory.times.len() {
        for times in reader.times_page(page)?.iter() {
            let range = TimeRange::new(times[0], times[times.len() - 1]);
            vectors.push(VectorSummary { hash: hash_times(times), rows: times.len() as u64, range });
        }
    }

    let mut pages = reader.read_series((0..reader.directory.series).collect(), TimeRange::ALL);
    let mut rows = 0;
    for (entry, place) in reader.directory.pages.iter().zip(&reader.pages_places) {
        let mut range = TimeRange::EMPTY;
        for (number, series) in place.numbers.clone().zip(&pages.next_layout()?.all_series) {
            let floats = find_vector(&vectors, series.times)?;
            let histograms = find_vector(&vectors, series.histogram_times)?;
            digest.add_times(number, floats.hash, histograms.hash);
            rows += floats.rows + histograms.rows;
            range = range.union(floats.range).union(histograms.range);
        }
        if range != entry.times {
            return changed("time ranges of pages");
        }
    }
    if rows == reader.rows() { Ok(()) } else { changed("numbers of samples") }
}

fn find_vector(vectors: &[VectorSummary], number: Option<u32>) -> Result<VectorSummary, MetricStoreError> {
    let Some(number) = number else { return Ok(VectorSummary { hash: 0, rows: 0, range: TimeRange::EMPTY }) };
    vectors.get(number as usize).copied().map_or_else(|| corrupt("a series refers to an unknown time vector"), Ok)
}

/// Visits only the series that have a label, because a tenant can have thousands of rare ones.
fn read_labels(reader: &MetricPartReader, digest: &mut SeriesDigest) -> Result<(), MetricStoreError> {
    reader.for_each_column(
        |_| true,
        |column| {
            let has_label: Vec<bool> = (0..=column.value_count()).map(|number| number > 0).collect();
            let series = column.filter(None, reader.directory.series, &has_label);
            let mut identities = vec![0; series.len()];
            column.add_identities(&series, &mut identities);
            for (number, identity) in series.into_iter().zip(identities) {
                digest.add_labels(number, identity);
            }
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MetricStoreSettings;
    use crate::part::tests::encode;
    use model::{Exemplar, SeriesSamples};

    type Pods = [(&'static str, [i64; 2]); 2];

    #[test]
    fn only_the_labels_times_and_exemplars_of_the_input_pass() {
        let to_labels = |pod| Labels::from_pairs([("pod", pod)]);
        let stored: Pods = [("a", [1, 2]), ("b", [1, 3])];
        let all = stored.map(|(pod, times)| SeriesSamples {
            times: times.to_vec().into(),
            values: vec![1.0, 2.0],
            ..SeriesSamples::new(to_labels(pod))
        });
        let part = encode(&all, &MetricStoreSettings::default());
        let passes = |pods: Pods, value: f64| {
            let mut digest = SeriesDigest::default();
            for (number, (pod, times)) in (0..).zip(pods) {
                digest.add_series(number, &to_labels(pod), &times, &[]);
            }
            let exemplar = Exemplar { labels: Labels::from_pairs([("trace_id", "abc")]), value, time: 1 };
            let extras = PartExtras { metadata: Vec::new(), exemplars: vec![(1, vec![exemplar])] };
            check_part(&part.sections, &digest, &extras).is_ok()
        };
        assert!(passes(stored, 1.0));
        assert!(!passes(stored, 2.0));
        assert!(!passes([("b", [1, 2]), ("a", [1, 3])], 1.0));
        assert!(!passes([("a", [1, 3]), ("b", [1, 2])], 1.0));
    }
}
