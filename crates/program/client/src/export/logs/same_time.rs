//! Reads the lines of one time, also if there are more than fit into a page. Filters then divide them.

use super::page::PageFetcher;
use super::split_filters::{MAX_FILTERS, split_by_label, split_by_text};
use super::{ExportedLine, LineSink};
use crate::export::progress::ExportProgress;
use anyhow::bail;
use eval::source::LogDirection;
use logql::ast::{LabelFilterExpr, LogExpr, PipelineStage};
use model::Labels;
use printing::format_time;

pub async fn write_lines_at(
    pages: &mut PageFetcher,
    query: &LogExpr,
    time: i64,
    sink: &mut dyn LineSink,
    progress: &mut ExportProgress,
) -> anyhow::Result<()> {
    let mut parts = vec![query.clone()];
    while let Some(part) = parts.pop() {
        let (lines, is_whole) = fetch_largest_page(pages, &part, time, progress).await?;
        if is_whole {
            sink.add_lines(lines).await?;
            progress.set_rows(sink.line_count());
            continue;
        }

        let filters = if part.stages.len() < MAX_FILTERS { choose_filters(&lines) } else { None };
        let Some(filters) = filters else {
            bail!(
                "{} or more lines have the same time, {}, and no filter divides them; allow more lines in a response \
                 (limits.max_log_rows, or Loki's max_entries_limit_per_query)",
                lines.len(),
                format_time(time),
            );
        };
        for filter in filters.into_iter().rev() {
            let mut part = part.clone();
            part.stages.push(filter);
            parts.push(part);
        }
    }
    Ok(())
}

/// Also returns whether these are all lines of the time.
async fn fetch_largest_page(
    pages: &mut PageFetcher,
    query: &LogExpr,
    time: i64,
    progress: &mut ExportProgress,
) -> anyhow::Result<(Vec<ExportedLine>, bool)> {
    let mut may_grow = true;
    loop {
        // A request also covers the nanosecond before. Forward, its lines could fill the page.
        let request = pages.request(query, time..time + 1, LogDirection::Backward);
        let limit = request.limit;
        match pages.receive(request).await {
            Ok(page) if page.cut_time.is_some() && may_grow && pages.limit() > limit + limit / 8 => {}
            Ok(page) => return Ok((page.lines, page.cut_time.is_none())),
            Err(_) if pages.has_shrunk() => may_grow = false,
            Err(error) => {
                progress.wait_to_retry(error).await?;
                may_grow = true;
            }
        }
    }
}

/// Dividing by stream comes first, because it keeps the order within each stream.
fn choose_filters(lines: &[ExportedLine]) -> Option<[PipelineStage; 2]> {
    let by_label = |labels_of: fn(&ExportedLine) -> Labels| {
        let matchers = split_by_label(&Vec::from_iter(lines.iter().map(labels_of)))?;
        Some(matchers.map(|matcher| PipelineStage::Label(LabelFilterExpr::Text(matcher))))
    };
    let texts: Vec<&str> = lines.iter().map(ExportedLine::text).collect();
    by_label(ExportedLine::stream)
        .or_else(|| Some(split_by_text(&texts)?.map(PipelineStage::Line)))
        .or_else(|| by_label(ExportedLine::metadata))
}
