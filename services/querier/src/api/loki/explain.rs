//! The parameter `explain=true`, which adds to the response how the query ran. It changes nothing about that.

use crate::api::response_data::ResponseData;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use crate::log_execution::read_observers::UnitDescription;
use crate::log_reader::PlannedLogs;
use logql::LogqlExpr;
use serde::Serialize;
use serde_json::json;
use std::sync::Arc;

#[derive(Serialize)]
struct ExplainedUnits {
    #[serde(flatten)]
    description: UnitDescription,
    count: u64,
}

/// Returns the lines of a query's tenants. If `is_explained`, they record their units for [`add_explanation`].
pub fn observed_lines(context: &QueryContext, is_explained: bool) -> PlannedLogs {
    let mut lines = context.logs.lines();
    if is_explained {
        lines.observers.units = Some(Arc::default());
    }
    lines
}

/// Adds the field `explain` to the JSON object `data` after the query has run, if `lines` have recorded their units.
pub fn add_explanation(
    mut data: ResponseData,
    context: &QueryContext,
    expr: &LogqlExpr,
    lines: &PlannedLogs,
) -> Result<ResponseData, QueryError> {
    let Some(units) = &lines.observers.units else { return Ok(data) };
    let reads: Vec<_> =
        units.totals().into_iter().map(|(description, count)| ExplainedUnits { description, count }).collect();
    let counts = context.scan_stats.counts();
    let explanation = json!({
        "plans": logql::explain(expr)?,
        "reads": reads,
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
    let end = data.end_mut();
    end.insert_str(end.len() - 1, &field);
    Ok(data)
}
