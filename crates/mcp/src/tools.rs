//! The tools. `lines` and `series` format the results of queries.

mod changes;
mod errors;
mod health;
mod lines;
mod names;
mod operations;
mod query;
mod query_shape;
mod search;
mod series;
mod traces;

use crate::api::CallerApi;
use crate::arguments::{SECOND_NANOS, ToolArguments};
use crate::call::ToolCall;
use crate::catalog::{PARTIAL_ARGUMENT, ToolKind, ToolSpec};
use crate::error::ToolError;
use model::clock::unix_seconds;
use serde_json::{Map, Value};

pub async fn run_tool(
    tool: &ToolSpec,
    arguments: Map<String, Value>,
    api: CallerApi,
    origin: String,
) -> Result<String, ToolError> {
    // The next whole second is short to print, and includes the newest rows.
    let now_nanos = (unix_seconds() as i64 + 1) * SECOND_NANOS;
    let mut call = ToolCall { api, arguments: ToolArguments::parse(tool, arguments, now_nanos)?, origin };
    call.api.accepts_partial = call.arguments.get(PARTIAL_ARGUMENT) == Some("true");

    let covers_all_tenants = matches!(tool.kind, ToolKind::Health) || call.arguments.get("of") == Some("tenants");
    call.choose_tenant(!covers_all_tenants).await?;

    let answer = match tool.kind {
        ToolKind::Health => health::report_health(&call).await,
        ToolKind::Errors => errors::list_errors(&call).await,
        ToolKind::Changes => changes::report_changes(&call).await,
        ToolKind::Search => search::search_lines(&call).await,
        ToolKind::Query => query::run_query(&call).await,
        ToolKind::Trace => match call.arguments.get("id") {
            Some(id) => traces::show_trace(&call, id).await,
            None => operations::list_operations(&call).await,
        },
        ToolKind::Names => names::list_names(&call).await,
    }?;
    match call.warn_of_unknown_tenants().await? {
        Some(warning) => Ok(format!("{answer}\n{warning}")),
        None => Ok(answer),
    }
}
