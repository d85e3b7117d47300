//! Merges the series of several sorted sources. Holds one series of each source in memory.

use crate::series_joiner::SeriesJoiner;
use crate::series_order::compare_labels;
use model::{Labels, SeriesSamples};
use std::cmp::Ordering;
use std::collections::BinaryHeap;

/// Returns each series once, in the order of [`compare_labels`]. Sources must be given oldest first. If two have a
/// sample of the same time, that of the older source wins.
pub struct SeriesMerge<I, E> {
    sources: Vec<I>,
    queue: BinaryHeap<QueuedSeries>,
    failed: Option<E>,
    joiner: SeriesJoiner,
}

struct QueuedSeries {
    labels: Labels,
    source: usize,
    series: SeriesSamples,
}

impl<I: Iterator<Item = Result<SeriesSamples, E>>, E> SeriesMerge<I, E> {
    pub fn new(sources: Vec<I>) -> SeriesMerge<I, E> {
        let mut merge =
            SeriesMerge { queue: BinaryHeap::new(), failed: None, joiner: SeriesJoiner::default(), sources };
        (0..merge.sources.len()).for_each(|source| merge.queue_next(source));
        merge
    }

    fn queue_next(&mut self, source: usize) {
        match self.sources[source].next() {
            Some(Ok(series)) => self.queue.push(QueuedSeries { labels: series.labels(), source, series }),
            Some(Err(error)) => self.failed = Some(error),
            None => {}
        }
    }
}

impl<I: Iterator<Item = Result<SeriesSamples, E>>, E> Iterator for SeriesMerge<I, E> {
    type Item = Result<SeriesSamples, E>;

    fn next(&mut self) -> Option<Result<SeriesSamples, E>> {
        if let Some(error) = self.failed.take() {
            self.queue.clear();
            return Some(Err(error));
        }
        let QueuedSeries { labels, source, series } = self.queue.pop()?;
        self.joiner.push(series);
        self.queue_next(source);
        while self.queue.peek().is_some_and(|next| next.labels == labels) {
            let Some(other) = self.queue.pop() else { break };
            self.queue_next(other.source);
            self.joiner.push(other.series);
        }
        self.joiner.finish().map(Ok)
    }
}

// The heap returns the greatest element first, so the order is reversed.
impl Ord for QueuedSeries {
    fn cmp(&self, other: &QueuedSeries) -> Ordering {
        compare_labels(&other.labels, &self.labels).then(other.source.cmp(&self.source))
    }
}

impl PartialOrd for QueuedSeries {
    fn partial_cmp(&self, other: &QueuedSeries) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for QueuedSeries {
    fn eq(&self, other: &QueuedSeries) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for QueuedSeries {}

#[cfg(test)]
mod tests {
    use super::*;

    fn series(name: &str, times: &[i64], value: f64) -> Result<SeriesSamples, String> {
        let labels = Some(Labels::from_pairs([("n", name)]));
        Ok(SeriesSamples {
            labels,
            times: times.to_vec().into(),
            values: vec![value; times.len()],
            ..SeriesSamples::default()
        })
    }

    #[test]
    fn series_are_merged_and_older_samples_win() {
        let old = vec![series("a", &[1, 2], 1.0), series("c", &[1], 1.0)];
        let new = vec![series("a", &[2, 3], 2.0), series("b", &[9], 2.0)];
        let merge = SeriesMerge::new(vec![old.into_iter(), new.into_iter()]);
        let all: Vec<SeriesSamples> = merge.collect::<Result<_, _>>().expect("no error");
        let got: Vec<_> =
            all.iter().map(|s| (s.labels().value("n").to_owned(), s.times.to_vec(), s.values.clone())).collect();
        let want = [
            ("a".to_owned(), vec![1, 2, 3], vec![1.0, 1.0, 2.0]),
            ("b".to_owned(), vec![9], vec![2.0]),
            ("c".to_owned(), vec![1], vec![1.0]),
        ];
        assert_eq!(got, want);
    }

    #[test]
    fn an_error_ends_the_merge() {
        let bad = vec![series("a", &[1], 1.0), Err("broken".to_owned()), series("z", &[1], 1.0)];
        let got: Vec<_> = SeriesMerge::new(vec![bad.into_iter()]).collect();
        assert_eq!(got.len(), 2, "the series before the error, then the error, then nothing");
        assert_eq!(got[1].as_ref().err().map(String::as_str), Some("broken"));
    }
}
