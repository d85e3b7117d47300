//! Log queries of the route `query_range`.

use super::explain::add_explanation;
use super::interval::entries_at_interval;
use super::progress::SearchProgress;
use super::request::{LokiRequest, check_query_range, query_options, rows_for, rows_for_entries};
use crate::api::loki_json::{self, LokiStats};
use crate::error::QueryError;
use crate::execution::answer_size;
use crate::execution::query_context::{QueryContext, QueryWork};
use crate::federation::combined_limits::combine_limits;
use crate::log_rows::detected_levels;
use crate::log_rows::shared_search::SearchQuery;
use eval::source::LogDirection;
use logql::{LogqlExpr, LogqlOptions, StreamEntries};
use std::sync::Arc;
use std::time::Instant;

struct LineQuery {
    expr: LogqlExpr,
    range_ns: (i64, i64),
    is_explained: bool,
    limit: usize,
    order: LogDirection,
    categorize: bool,
    interval_ns: i64,
    begun: Instant,
    progress: Option<Arc<SearchProgress>>,
}

pub fn prepare_lines(
    request: &LokiRequest,
    expr: LogqlExpr,
    range_ns: (i64, i64),
    progress: Option<Arc<SearchProgress>>,
) -> Result<QueryWork<String>, QueryError> {
    let query = LineQuery {
        expr,
        range_ns,
        is_explained: request.wants_explanation()?,
        limit: request.limit(combine_limits(&request.admit_tenants()?).max_log_rows)?,
        order: request.order()?,
        categorize: request.wants_categorized_labels(),
        interval_ns: request.interval()?,
        begun: Instant::now(),
        progress,
    };
    Ok(Arc::new(move |context| query.answer(context)))
}

impl LineQuery {
    fn answer(&self, context: &QueryContext) -> Result<String, QueryError> {
        check_query_range(&context.limits, self.range_ns.0, self.range_ns.1)?;
        self.progress.iter().for_each(|progress| progress.follow(context));
        let found = self.find_lines(context)?;

        let entries = found.iter().map(|stream| stream.entries.len() as u64).sum();
        context.reserve_answer(answer_size::streams_bytes(&found))?;
        let data = loki_json::stream_data(&found, self.categorize, LokiStats::new(context, self.begun, entries));
        if self.is_explained { add_explanation(data, context, &self.expr) } else { Ok(data) }
    }

    /// Returns the streams of the response.
    fn find_lines(&self, context: &QueryContext) -> Result<Vec<StreamEntries>, QueryError> {
        let LineQuery { ref expr, range_ns: (start, end), limit, order, categorize, interval_ns, .. } = *self;
        let (mut rows, add_levels) =
            if categorize { rows_for_entries(context, expr) } else { (rows_for(context, expr), false) };
        let limits = context.limits.clone();
        let arrange = move |mut found: Vec<StreamEntries>| {
            if add_levels {
                detected_levels::add_to_entries(&mut found, &limits.discover);
            }
            if categorize { loki_json::group_by_stream(found, order) } else { found }
        };

        let options = query_options(context);
        if interval_ns > 0 {
            return Ok(arrange(entries_at_interval(&rows, expr, (start, end), limit, order, interval_ns, &options)?));
        }

        // Other queriers do not report the counts of an explanation.
        if !self.is_explained {
            let searched = self.progress.as_ref().map(|progress| progress.searched.clone());
            rows = rows.with_search(SearchQuery { expr: expr.clone(), limit, now: options.now, searched });
        }
        let preview = self.progress.clone().map(|progress| progress.preview(categorize, arrange.clone()));
        let options = LogqlOptions { preview, ..options };
        Ok(arrange(logql::select_entries(&rows, expr, start, end, limit, order, &options)?))
    }
}
