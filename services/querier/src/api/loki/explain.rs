//! The parameter `explain=true`, which adds a query's plans and the counts of its scans to the response.

use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use crate::federation::FederatedRows;
use crate::log_rows::log_reader::LogReader;
use eval::source::{LogSelection, LogSource, PageIter, RowProducer, SourceError};
use logql::LogqlExpr;
use serde_json::json;

/// Rows of a metric query that this querier evaluates alone, because other members do not report their scans.
pub struct RowsWithoutPushdown(pub FederatedRows<LogReader>);

impl LogSource for RowsWithoutPushdown {
    fn select(&self, selection: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        self.0.select(selection)
    }

    fn select_rows(&self, selection: &LogSelection, ways: usize) -> Result<Vec<RowProducer<'_>>, SourceError> {
        self.0.select_rows(selection, ways)
    }
}

/// Adds the field `explain` to the JSON object `data`, after the query has run.
pub fn add_explanation(mut data: String, context: &QueryContext, expr: &LogqlExpr) -> Result<String, QueryError> {
    let plans = logql::explain(expr)?;
    let counts = context.scan_stats.counts();
    let explanation = json!({
        "plans": plans,
        "counts": {
            "objects_skipped": counts.objects_skipped,
            "groups_skipped": counts.groups_skipped,
            "groups_read": counts.groups_read,
            "rows_skipped": counts.rows_skipped,
            "rows_counted": counts.rows_counted,
            "rows_read": counts.rows_read,
            "lines_built": counts.lines_built,
            "bytes_decoded": counts.bytes_decoded,
        },
    });

    let field = format!(",\"explain\":{explanation}");
    context.reserve_answer(field.len())?;
    data.insert_str(data.len() - 1, &field);
    Ok(data)
}
