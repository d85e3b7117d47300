//! `ouro query`: runs a PromQL, LogQL or TraceQL query and prints the result as a table.

use crate::args::QueryArgs;
use crate::commands::rows::empty_result::{EmptyResult, search_advice};
use crate::commands::rows::query_plan::format_explanation;
use crate::commands::rows::result_table::format_data;
use crate::commands::rows::search_progress::search_lines;
use crate::commands::rows::traces::{run_trace_query, show_trace};
use crate::output::time_range::{LookbackRange, format_seconds};
use anyhow::bail;
use client::http::{ApiClient, parse_response};
use client::language::{
    QueryLanguage, as_trace_id, choose_language, is_plain_text, is_traceql, resembles_traceql, with_double_quotes,
};
use client::query_response::QueryResponse;
use model::clock::unix_time;
use std::time::Duration;

/// Maximum number of points in a range query.
const MAX_POINTS: u64 = 120;

pub async fn run_query(mut args: QueryArgs) -> anyhow::Result<()> {
    let client = ApiClient::new(&args.server)?.accept_partial(args.partial);
    // Only LogQL queries have plans.
    args.logs |= args.explain;
    let is_chosen = args.logs || args.metrics;
    let trace_id = as_trace_id(&args.query).filter(|_| !is_chosen);
    if args.traces || !is_chosen && is_traceql(&args.query) || trace_id.is_some() && is_plain_text(&args.query) {
        return run_trace_query(&client, &args).await;
    }
    if is_plain_text(&args.query) {
        bail!("{:?} is not a query. {}", args.query, search_advice(&args.query));
    }
    if let Some(changed) = with_double_quotes(&args.query).filter(|_| !args.metrics) {
        eprintln!("ouro: LogQL needs double quotes; running {changed}");
        args.query = changed;
    }
    if !is_chosen && resembles_traceql(&args.query) {
        eprintln!("ouro: to query traces, add --traces; attributes need a scope there, as in resource.service.name");
    }
    let language = choose_language(&args.query, args.logs, args.metrics);
    let now = unix_time();
    // Rollups answer only for windows that end at whole seconds.
    let now = if language == QueryLanguage::LogMetrics { Duration::from_secs(now.as_secs() + 1) } else { now };
    let range = args.range.resolve_at(now)?;
    let text = send_query(&client, &args, language, range).await?;
    // The text is valid PromQL, so it is a trace id only if no metric has that name.
    if let Some(id) = trace_id
        && parse_response::<QueryResponse>(text.as_bytes()).is_ok_and(|answer| answer.data.is_empty())
    {
        return show_trace(&client, id, args.json).await;
    }
    if args.json {
        printing::print_json(text.trim_end());
        return Ok(());
    }
    let answer: QueryResponse = parse_response(text.as_bytes())?;
    for warning in answer.warnings.iter().chain(&answer.infos) {
        eprintln!("ouro: {warning}");
    }
    if args.explain {
        print!("{}", format_explanation(&text)?);
        return Ok(());
    }

    let is_empty = answer.data.is_empty();
    print!("{}", format_data(answer.data));
    // The reasons would mistake unreadable rows for absent ones.
    if is_empty && (!args.partial || answer.warnings.is_empty()) {
        let since = range.end - range.start;
        let empty = EmptyResult { client: &client, language, query: &args.query, now: range.end, since };
        // The reasons would mistake a tenant with only later rows for an empty one.
        if !args.range.ends_now() {
            eprintln!("ouro: nothing matches {}", args.range.describe_empty());
        } else if let Some(reason) = empty.find_reason().await {
            eprintln!("ouro: {reason}");
        }
        if !is_chosen && traceql::parse(&args.query).is_ok() {
            eprintln!("ouro: to query traces instead, add --traces");
        }
    }
    Ok(())
}

async fn send_query(
    client: &ApiClient,
    args: &QueryArgs,
    language: QueryLanguage,
    range: LookbackRange,
) -> anyhow::Result<String> {
    let base = if language == QueryLanguage::Metrics { "/prometheus/api/v1" } else { "/loki/api/v1" };
    let mut params = vec![("query", args.query.clone())];
    if args.explain {
        params.push(("explain", "true".to_owned()));
    }

    if language != QueryLanguage::Logs && !args.range.has_start() {
        if !args.range.ends_now() {
            params.push(("time", format_seconds(range.end)));
        }
        return client.get(&format!("{base}/query"), &params).await;
    }

    let step = ((range.end - range.start).as_secs() / MAX_POINTS).max(1);
    params.extend(range.params());
    params.extend([("step", step.to_string()), ("limit", args.limit.to_string())]);

    let path = format!("{base}/query_range");
    let prints_lines = language == QueryLanguage::Logs && !args.json && !args.explain;
    if prints_lines { search_lines(client, &path, params).await } else { client.get(&path, &params).await }
}
