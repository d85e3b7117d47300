//! Reads the lines of a log query and runs its stages, on all idle threads if that takes long.

use super::top_lines::TopLines;
use crate::error::LogqlError;
use crate::options::{LinePreview, LogqlOptions};
use crate::pipeline::LogPipeline;
use crate::row::PipelineRow;
use eval::budget::EvalBudget;
use eval::source::{LogDirection, LogRead, LogSource, PageIter, PageScans, SearchOptions, SourceError};
use eval::threads;
use model::{LogPage, TimeCutoff, TimeRange, lock};
use std::iter::Peekable;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

/// What the threads of a log query share.
struct LineSearch<'s, 'b> {
    scans: Mutex<Peekable<PageScans<'s>>>,
    pipeline: &'s LogPipeline,
    range: TimeRange,
    cutoff: TimeCutoff,
    best: Mutex<TopLines<'b>>,
    budget: &'b EvalBudget<'b>,
    has_failed: AtomicBool,
    preview: Option<LinePreview>,
    last_preview: Mutex<Instant>,
}

/// Reads the selected lines and keeps the first `limit` in query order.
pub(super) fn find_top_lines<'b>(
    source: &dyn LogSource,
    read: &LogRead,
    search: &SearchOptions,
    pipeline: &LogPipeline,
    best: TopLines<'b>,
    options: &LogqlOptions,
) -> Result<TopLines<'b>, LogqlError> {
    let started = Instant::now();
    let cutoff = TimeCutoff::new(search.direction == LogDirection::Backward);
    let scans = source.search_lines(read, &SearchOptions { cutoff: Some(cutoff.clone()), ..search.clone() })?;
    let search = LineSearch {
        scans: Mutex::new(scans.peekable()),
        pipeline,
        range: read.selection.range,
        cutoff,
        budget: best.budget(),
        best: Mutex::new(best),
        has_failed: AtomicBool::new(false),
        preview: options.preview.clone(),
        last_preview: Mutex::new(started),
    };
    search.read_scans_while(|| started.elapsed() < options.parallel_after)?;
    if lock(&search.scans).peek().is_some() {
        let one_each = |ways| Ok::<_, LogqlError>(vec![(); ways]);
        let results = threads::run_parallel(&*options.spare_threads, one_each, |()| search.read_scans_while(|| true))?;
        results.into_iter().collect::<Result<(), _>>()?;
    }
    Ok(search.best.into_inner().unwrap_or_else(PoisonError::into_inner))
}

impl LineSearch<'_, '_> {
    fn read_scans_while(&self, continues: impl Fn() -> bool) -> Result<(), LogqlError> {
        while continues() && !self.has_failed.load(Relaxed) {
            let Some(scan) = lock(&self.scans).next() else { break };
            self.read_scan(scan).inspect_err(|_| self.has_failed.store(true, Relaxed))?;
            self.show_preview();
        }
        Ok(())
    }

    fn show_preview(&self) {
        let Some(preview) = &self.preview else { return };
        let mut last = lock(&self.last_preview);
        if last.elapsed() < preview.interval {
            return;
        }

        let Some(lines) = lock(&self.best).take_preview(preview.max_bytes) else { return };
        (preview.show)(lines);
        *last = Instant::now();
    }

    fn read_scan(&self, scan: Result<PageIter<'_>, SourceError>) -> Result<(), LogqlError> {
        for page in scan? {
            let page = page?;
            self.budget.check_cancelled()?;
            self.add_page(&page)?;
            self.show_preview();
        }
        Ok(())
    }

    fn add_page(&self, page: &LogPage) -> Result<(), LogqlError> {
        let labels: Vec<(&str, &str)> = page.labels.iter().collect();
        let mut row = PipelineRow::new(&labels);
        let rows = self.pipeline.candidate_rows(page);
        let count = rows.as_ref().map_or(page.len(), Vec::len);
        for next in 0..count {
            self.budget.check_cancelled()?;
            // Start with the best rows, so that most of the others can be skipped.
            let next = if self.cutoff.wants_newest() { count - 1 - next } else { next };
            let at = rows.as_ref().map_or(next, |rows| rows[next]);
            if !self.cutoff.clip(self.range).contains(page.times[at]) || !self.pipeline.passes_line_filters(page, at) {
                continue;
            }
            row.load(page, at);
            if self.pipeline.run(&mut row) {
                let mut best = lock(&self.best);
                best.push(&row, page, at)?;
                best.cutoff_time().into_iter().for_each(|time| self.cutoff.tighten(time));
            }
        }
        // A cancelled search in the last row has found nothing.
        Ok(self.budget.check_cancelled()?)
    }
}
