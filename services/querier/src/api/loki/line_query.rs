//! Log queries of the route `query_range`.

use super::entry_levels::EntryLevels;
use super::explain::{add_explanation, observed_lines};
use super::interval::entries_at_interval;
use super::progress::SearchProgress;
use super::request::{LokiRequest, check_query_range};
use crate::api::loki_json::{self, EntryDetail, LokiStats};
use crate::api::response_data::ResponseData;
use crate::error::QueryError;
use crate::execution::answer_size;
use crate::execution::query_context::{QueryContext, QueryWork};
use crate::federation::combined_limits::combine_limits;
use crate::log_reader::PlannedLogs;
use eval::source::LogDirection;
use logql::{LogqlExpr, StreamEntries};
use std::sync::Arc;
use std::time::Instant;

struct LineQuery {
    expr: LogqlExpr,
    range_ns: (i64, i64),
    is_explained: bool,
    limit: usize,
    order: LogDirection,
    detail: EntryDetail,
    interval_ns: i64,
    begun: Instant,
    progress: Option<Arc<SearchProgress>>,
}

pub fn prepare_lines(
    request: &LokiRequest,
    expr: LogqlExpr,
    range_ns: (i64, i64),
    progress: Option<Arc<SearchProgress>>,
) -> Result<QueryWork<ResponseData>, QueryError> {
    let query = LineQuery {
        expr,
        range_ns,
        is_explained: request.wants_explanation()?,
        limit: request.limit(combine_limits(&request.admit_tenants()?).max_log_rows)?,
        order: request.order()?,
        detail: request.entry_detail(),
        interval_ns: request.interval()?,
        begun: Instant::now(),
        progress,
    };
    Ok(Arc::new(move |context| query.answer(context)))
}

impl LineQuery {
    fn answer(&self, context: &QueryContext) -> Result<ResponseData, QueryError> {
        check_query_range(&context.limits, self.range_ns.0, self.range_ns.1)?;
        let mut lines = observed_lines(context, self.is_explained);
        if let Some(progress) = &self.progress {
            progress.follow(context);
            lines.observers.searched = Some(progress.searched.clone());
        }
        let found = self.find_lines(context, &lines)?;

        let entries = found.iter().map(|stream| stream.entries.len() as u64).sum();
        let fields_bytes = if self.detail == EntryDetail::Fields { answer_size::line_fields_bytes(&found) } else { 0 };
        context.reserve_answer(answer_size::streams_bytes(&found) + fields_bytes)?;
        let data = loki_json::stream_data(&found, self.detail, LokiStats::new(context, self.begun, entries));
        add_explanation(data.into(), context, &self.expr, &lines)
    }

    /// Returns the streams of the response.
    fn find_lines(&self, context: &QueryContext, lines: &PlannedLogs) -> Result<Vec<StreamEntries>, QueryError> {
        let LineQuery { ref expr, range_ns: (start, end), limit, order, detail, interval_ns, .. } = *self;
        let categorize = detail.is_categorized();
        let mut options = context.logql_options();
        let levels = if categorize { EntryLevels::plan(expr, lines, &mut options) } else { EntryLevels::default() };
        let arrange = move |mut found: Vec<StreamEntries>| {
            levels.add_to(&mut found);
            if categorize { loki_json::group_by_stream(found, order) } else { found }
        };

        if interval_ns > 0 {
            return Ok(arrange(entries_at_interval(lines, expr, (start, end), limit, order, interval_ns, &options)?));
        }
        options.preview = self.progress.clone().map(|progress| progress.preview(detail, arrange.clone()));
        Ok(arrange(logql::select_entries(lines, expr, start, end, limit, order, &options)?))
    }
}
