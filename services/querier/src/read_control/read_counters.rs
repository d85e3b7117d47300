//! Counts the rows that a query reads, for the statistics of its answer.

use eval::source::{PartialResult, RowBatch, SourceError};
use model::{LogPage, SeriesSamples};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Counts rows between the store and the engine.
#[derive(Debug, Default)]
pub struct ReadCounters {
    lines: AtomicU64,
    bytes: AtomicU64,
    pages: AtomicU64,
    samples: AtomicU64,
    series: AtomicU64,
}

impl ReadCounters {
    /// Rows stored as templates are counted without decoding their lines, so their bytes are unknown.
    pub fn count_rows(&self, rows: &RowBatch<'_>) {
        match rows {
            RowBatch::Lines(page) => self.count_lines(page),
            RowBatch::Counted(counted) => {
                add_count(&self.pages, 1);
                add_count(&self.lines, counted.counts.iter().map(|(_, count)| *count as usize).sum());
            }
            RowBatch::Summed(summed) => {
                add_count(&self.pages, 1);
                add_count(&self.lines, summed.row_count() as usize);
            }
            RowBatch::Stored(part) => {
                add_count(&self.pages, 1);
                add_count(&self.lines, part.times().len());
            }
        }
    }

    /// Adds the counts of a partial result from another member.
    pub fn add_partial_result(&self, result: &PartialResult) {
        for (count, more) in [(&self.pages, result.pages), (&self.lines, result.lines), (&self.bytes, result.bytes)] {
            count.fetch_add(more, Relaxed);
        }
    }

    pub fn count_lines(&self, page: &LogPage) {
        add_count(&self.pages, 1);
        add_count(&self.lines, page.len());
        add_count(&self.bytes, page.text.len() + page.metadata.iter().map(|m| m.packed().len()).sum::<usize>());
    }

    /// Counts series and adds the sums at the end, so that concurrent threads do not contend for the counters.
    pub fn counting_series<'a>(
        &'a self,
        all: impl Iterator<Item = Result<SeriesSamples, SourceError>> + 'a,
    ) -> impl Iterator<Item = Result<SeriesSamples, SourceError>> + 'a {
        let mut seen = SeriesCounter { counters: self, series: 0, samples: 0 };
        all.inspect(move |series| seen.count(series))
    }

    /// Returns the number of log lines that the engine received.
    pub fn lines(&self) -> u64 {
        self.lines.load(Relaxed)
    }

    /// Returns the bytes of these lines and their structured metadata.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    /// Returns the number of pages that had these lines. A page has lines of one stream.
    pub fn pages(&self) -> u64 {
        self.pages.load(Relaxed)
    }

    /// Returns the number of samples that the engine received. A sample that two selectors match counts twice.
    pub fn samples(&self) -> u64 {
        self.samples.load(Relaxed)
    }

    pub fn series(&self) -> u64 {
        self.series.load(Relaxed)
    }
}

struct SeriesCounter<'l> {
    counters: &'l ReadCounters,
    series: usize,
    samples: usize,
}

impl SeriesCounter<'_> {
    fn count(&mut self, series: &Result<SeriesSamples, SourceError>) {
        if let Ok(series) = series {
            self.series += 1;
            self.samples += series.times.len() + series.histograms.len();
        }
    }
}

impl Drop for SeriesCounter<'_> {
    fn drop(&mut self) {
        add_count(&self.counters.series, self.series);
        add_count(&self.counters.samples, self.samples);
    }
}

fn add_count(count: &AtomicU64, more: usize) {
    count.fetch_add(more as u64, Relaxed);
}
