//! Removes the lines that delete requests and short retentions hide.

use delete_filter::HiddenRows;
use eval::source::{PageIter, RowBatch, RowSink, SourceError};
use model::TimeRange;
use std::ops::ControlFlow;
use std::sync::Arc;

/// Removes hidden rows from pages.
pub fn filter_pages<'a>(hidden: Arc<HiddenRows>, all: PageIter<'a>) -> PageIter<'a> {
    if hidden.is_empty() {
        return all;
    }
    let shown = move |page: Result<_, _>| page.map(|page| hidden.remove_hidden(page));
    Box::new(all.map(shown).filter(|page| !page.as_ref().is_ok_and(|page| page.is_empty())))
}

/// Forwards visible rows to a sink.
pub struct VisibleRows<'t> {
    hidden: Arc<HiddenRows>,
    sink: RowSink<'t>,
    result: Result<(), SourceError>,
}

impl<'t> VisibleRows<'t> {
    pub fn new(hidden: Arc<HiddenRows>, sink: RowSink<'t>) -> VisibleRows<'t> {
        VisibleRows { hidden, sink, result: Ok(()) }
    }

    /// Forwards a batch. Rows stored as templates stay so, unless some of them may be hidden.
    pub fn take(&mut self, rows: RowBatch<'_>) -> ControlFlow<()> {
        let page = match rows {
            RowBatch::Lines(page) => page,
            // These are requested only if no rows are hidden.
            RowBatch::Counted(_) | RowBatch::Partial(_) => return (self.sink)(rows),
            RowBatch::Templated(part) => {
                let times = part.times();
                let first = times.first().copied();
                let last = times.last().copied();
                let range = TimeRange::new(first.unwrap_or(i64::MAX), last.unwrap_or(i64::MIN));
                if !self.hidden.may_hide(part.labels(), range) {
                    return (self.sink)(RowBatch::Templated(part));
                }
                let all: Vec<usize> = (0..times.len()).collect();
                match part.read_lines(&all) {
                    Ok(page) => page,
                    Err(error) => {
                        self.result = Err(error);
                        return ControlFlow::Break(());
                    }
                }
            }
        };
        let shown = self.hidden.remove_hidden(page);
        if shown.is_empty() { ControlFlow::Continue(()) } else { (self.sink)(RowBatch::Lines(shown)) }
    }

    /// Returns the error that ended reading, if there was one.
    pub fn ended(self) -> Result<(), SourceError> {
        self.result
    }
}
