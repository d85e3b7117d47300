//! Leaves out the rows of row groups that are deleted or past a shorter retention. The other rows stay columns.

use crate::error::in_object;
use delete_filter::{HiddenRowFinder, HiddenRows};
use eval::source::{RowBatch, RowProducer, RowSink};
use log_columns::RowView;
use logs::LogPageIter;
use model::TimeGrid;
use std::ops::ControlFlow;
use std::sync::Arc;
use stored_logs::row_batches::produce_rows;

#[derive(Default)]
pub struct RowMask {
    hidden: Option<HiddenRowFinder>,
}

impl RowMask {
    pub fn new(hidden: Option<Arc<HiddenRows>>) -> RowMask {
        RowMask { hidden: hidden.map(HiddenRowFinder::new) }
    }

    fn is_empty(&self) -> bool {
        self.hidden.is_none()
    }

    /// Starts to prefetch the pages of an object, and returns their other rows. For `time_grid`, see
    /// [`eval::source::ScanOptions`].
    pub fn read<'a>(mut self, object: Arc<str>, pages: LogPageIter, time_grid: TimeGrid) -> RowProducer<'a> {
        // Rows are left out one by one, by their exact times. The store then returns no counts either.
        let mut pages = pages.with_time_grid(if self.is_empty() { time_grid } else { TimeGrid::ALL });
        let started = pages.start_prefetch();

        Box::new(move |sink| {
            let flow = started.and_then(|()| produce_rows(pages, &mut |batch| self.pass_visible(batch, sink)));
            Ok(flow.map(drop).map_err(in_object(&object))?)
        })
    }

    fn pass_visible(&mut self, batch: RowBatch<'_>, sink: RowSink<'_>) -> ControlFlow<()> {
        let RowBatch::Stored(rows) = batch else {
            assert!(self.is_empty(), "counts cannot be masked");
            return sink(batch);
        };
        let Some(hidden) = &mut self.hidden else { return sink(RowBatch::Stored(rows)) };
        // The store keeps the cause of a failure, and returns it.
        let Ok(mut masked) = hidden.find_rows(rows) else { return ControlFlow::Break(()) };
        if masked.is_empty() {
            return sink(RowBatch::Stored(rows));
        }

        masked.sort_unstable();
        let all = 0..rows.times().len() as u32;
        let visible: Vec<u32> = all.filter(|row| masked.binary_search(row).is_err()).collect();
        if visible.is_empty() {
            return ControlFlow::Continue(());
        }
        sink(RowBatch::Stored(&mut RowView::with_rows(rows, visible)))
    }
}
