//! Removes the lines that delete requests and short retentions hide.

use delete_filter::HiddenRows;
use eval::source::{PageIter, RowBatch, RowSink};
use log_columns::StoredRows;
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

/// Passes on the visible rows of a batch. They stay columns, unless some of them may be hidden.
pub fn pass_visible(hidden: &HiddenRows, rows: RowBatch<'_>, sink: RowSink<'_>) -> ControlFlow<()> {
    let may_hide = |batch: &dyn StoredRows| {
        let ends = batch.times().first().zip(batch.times().last());
        ends.is_some_and(|(first, last)| hidden.may_hide(batch.labels(), TimeRange::new(*first, *last)))
    };
    let page = match rows {
        RowBatch::Lines(page) => page,
        RowBatch::Stored(batch) if may_hide(batch) => {
            let all: Vec<u32> = (0..batch.times().len() as u32).collect();
            let Ok(page) = batch.read_rows(&all) else { return ControlFlow::Break(()) };
            page
        }
        // Counts and partial results are requested only if no rows are hidden.
        _ => return sink(rows),
    };
    let shown = hidden.remove_hidden(page);
    if shown.is_empty() { ControlFlow::Continue(()) } else { sink(RowBatch::Lines(shown)) }
}
