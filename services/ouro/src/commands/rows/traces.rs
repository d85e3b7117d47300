//! `ouro query` for traces: lists those that TraceQL finds, shows one by its id, or prints the series of a metrics query.

use crate::args::QueryArgs;
use crate::commands::rows::result_table::format_data;
use crate::commands::rows::trace_tree::format_trace;
use crate::output::table::format_table;
use anyhow::{Context, bail};
use client::http::ApiClient;
use client::query_response::{QueryData, to_matrix_series};
use client::trace_lines::format_nanos;
use printing::format_local_time;
use spans::TraceId;
use spans::api::Message;
use spans::api::tempo::{TempoRangeResponse, TempoSearchResponse, TempoTraceMatch, TempoTraceResponse};
use traceql::{SpansetStage, TraceqlBody};

type QueryParams<'p> = &'p [(&'p str, String)];

pub async fn run_trace_query(client: &ApiClient, args: &QueryArgs) -> anyhow::Result<()> {
    if let Some(id) = TraceId::from_hex(args.query.trim()) {
        return show_trace(client, id, args.json).await;
    }
    let query = traceql::parse(&args.query).context("invalid TraceQL query")?;
    let range = args.range.resolve()?;
    // The API takes whole seconds.
    let end = range.end.as_secs() + u64::from(range.end.subsec_nanos() > 0);
    let mut params =
        vec![("q", args.query.clone()), ("start", range.start.as_secs().to_string()), ("end", end.to_string())];
    let TraceqlBody::Search(pipeline) = query.body else {
        params.push(("exemplars", "0".to_owned()));
        return show_series(client, &params, args.json).await;
    };
    params.push(("limit", args.limit.to_string()));
    if args.json {
        return print_json(client, "/tempo/api/search", &params).await;
    }
    let TempoSearchResponse { traces, metrics } = fetch_message(client, "/tempo/api/search", &params).await?;
    if metrics.is_some_and(|metrics| metrics.completed_jobs < metrics.total_jobs) {
        eprintln!("ouro: some spans cannot be read now, so traces may be missing");
    }
    let Some(newest) = traces.first() else {
        eprintln!("ouro: {} has no such traces {}", client.describe_tenant(), args.range.describe_empty());
        println!("no traces");
        return Ok(());
    };
    let has_select = pipeline.stages().iter().any(|stage| matches!(stage, SpansetStage::Select(_)));
    print!("{}", format_matches(&traces, has_select));
    let id = format!("{:0>32}", newest.trace_id);
    eprintln!("\nto see a trace:  {}", args.server.client_command("query --traces", &id));
    Ok(())
}

/// Fails if the trace does not exist.
pub async fn show_trace(client: &ApiClient, id: TraceId, is_json: bool) -> anyhow::Result<()> {
    let path = format!("/tempo/api/v2/traces/{id}");
    let response: TempoTraceResponse = fetch_message(client, &path, &[]).await?;
    warn(&response.message);
    if response.trace.is_empty() {
        bail!("{} has no trace {id}", client.describe_tenant());
    }
    match is_json {
        true => print_json(client, &path, &[]).await,
        false => {
            print!("{}", format_trace(&response.trace)?);
            Ok(())
        }
    }
}

async fn show_series(client: &ApiClient, params: QueryParams<'_>, is_json: bool) -> anyhow::Result<()> {
    let path = "/tempo/api/metrics/query_range";
    if is_json {
        return print_json(client, path, params).await;
    }
    let response: TempoRangeResponse = fetch_message(client, path, params).await?;
    warn(&response.message);
    print!("{}", format_data(QueryData::Matrix(response.series.iter().map(to_matrix_series).collect())));
    Ok(())
}

async fn fetch_message<M: Message + Default>(
    client: &ApiClient,
    path: &str,
    params: QueryParams<'_>,
) -> anyhow::Result<M> {
    let body = client.get_bytes(path, params, ("Accept", "application/protobuf")).await?;
    M::decode(body).context("cannot parse the response")
}

async fn print_json(client: &ApiClient, path: &str, params: QueryParams<'_>) -> anyhow::Result<()> {
    let text = client.get(path, params).await?;
    printing::print_json(&text);
    Ok(())
}

fn warn(message: &str) {
    if !message.is_empty() {
        eprintln!("ouro: {message}");
    }
}

/// The newest trace comes last, like the newest log line. `shows_attributes` adds those of its first matching span.
fn format_matches(traces: &[TempoTraceMatch], shows_attributes: bool) -> String {
    let row = |trace: &TempoTraceMatch| {
        let services = || trace.service_stats.values();
        let mut cells = vec![
            format_local_time(trace.start_time_unix_nano as i64),
            format!("{:0>32}", trace.trace_id),
            match trace.duration_ms {
                0 => "<1ms".to_owned(),
                millis => format_nanos(i64::from(millis) * 1_000_000),
            },
            services().map(|service| u64::from(service.span_count)).sum::<u64>().to_string(),
            services().map(|service| u64::from(service.error_count)).sum::<u64>().to_string(),
            format!("{}  {}", trace.root_service_name, trace.root_trace_name).replace('\n', " "),
        ];
        cells.extend(shows_attributes.then(|| format_attributes(trace)));
        cells
    };
    let rows: Vec<Vec<String>> = traces.iter().rev().map(row).collect();
    let mut header = vec!["start", "trace", "duration", "spans", "errors", "root"];
    header.extend(shows_attributes.then_some("first match"));
    format_table(&header, &rows)
}

fn format_attributes(trace: &TempoTraceMatch) -> String {
    let first_span = trace.span_sets.iter().flat_map(|set| &set.spans).take(1);
    let attributes = first_span.flat_map(|span| &span.attributes);
    attributes.map(|attribute| format!("{}={:?}", attribute.key, attribute.value_text())).collect::<Vec<_>>().join(" ")
}
