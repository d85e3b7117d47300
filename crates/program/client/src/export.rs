//! `ouro export`: writes the lines or samples of a time range to a Parquet file, or its spans as OTLP. All but spans
//! can be CSV too, and lines JSON Lines. Uses only public APIs.

mod aggregates;
mod args;
mod column_chunk;
mod label_table;
mod line_pages;
mod line_table;
pub(crate) mod logs;
mod metrics;
mod page_buffer;
mod parquet_table;
pub(crate) mod progress;
pub(crate) mod range;
mod span_lines;
mod target;
mod windows;

pub use args::ExportArgs;

use crate::http::ApiClient;
use crate::interrupts::InterruptSignals;
use crate::language::{QueryLanguage, choose_language, is_traceql};
use aggregates::AggregateQuery;
use anyhow::{Context, anyhow, bail, ensure};
use bytes::BytesMut;
use label_table::{LabelTable, TableFormat};
use line_pages::LinePages;
use line_table::LineTable;
use model::clock::unix_nanos;
use model::{ByteSize, Matcher};
use parquet_table::{ParquetTable, TableRow};
use printing::format_time;
use progress::ExportProgress;
use std::io::Write;
use std::ops::Range;
use std::time::Instant;
use target::{ExportTarget, is_stdout};

const INTERRUPTED: &str = "it was interrupted; run it again, with a shorter range if it takes too long";

/// The rows to export.
enum ExportSelection {
    Lines,
    Samples(Vec<Matcher>),
    Aggregate(AggregateQuery),
    /// TraceQL, which the server checks.
    Spans(String),
}

/// The result of a successful export.
struct ExportSummary {
    rows: u64,
    name: &'static str,
    bytes: u64,
}

pub async fn export_rows(args: ExportArgs) -> anyhow::Result<()> {
    let rows = parse_selection(&args)?;
    let range = match &rows {
        ExportSelection::Aggregate(query) if query.is_instant() => range::parse_instant(&args, unix_nanos())?,
        _ => range::parse_range(&args, unix_nanos())?,
    };
    let client = ApiClient::new(&args.server)?;
    // From here on, signals end the export in an orderly way, so that the temporary file is removed.
    let mut signals = InterruptSignals::listen().context("cannot install signal handlers")?;
    let target = ExportTarget::new(args.output_path(), args.force)?;
    let started = Instant::now();
    let done = tokio::select! {
        done = write_rows(&client, rows, range, target, &args) => done,
        () = signals.wait() => Err(anyhow!(INTERRUPTED)),
    };
    let done = done.with_context(|| match is_stdout(args.output_path()) {
        true => "the output is incomplete".to_owned(),
        false => format!("{} is not written", args.output_path().display()),
    })?;
    eprintln!("{}", format_summary(&done, &args, started.elapsed().as_secs_f64()));
    Ok(())
}

fn parse_selection(args: &ExportArgs) -> anyhow::Result<ExportSelection> {
    let query = args.query_text();
    if args.otlp.is_some() {
        return Ok(ExportSelection::Spans(query.to_owned()));
    }
    if !args.logs && !args.metrics && is_traceql(query) {
        bail!("{query} selects spans; export them with --otlp FILE instead of --parquet");
    }

    let language = choose_language(query, args.logs, args.metrics);
    if language == QueryLanguage::Logs {
        logs::parse_log_query(query)?;
        ensure!(
            args.step.is_none(),
            "{query} selects lines; export them without --step, or count them with count_over_time"
        );
        return Ok(ExportSelection::Lines);
    }
    ensure!(
        args.jsonl.is_none() && args.column.is_empty(),
        "--jsonl and --column are for lines, but {query} gives numbers"
    );
    if language == QueryLanguage::Metrics {
        if args.step.is_none()
            && let Ok(matchers) = promql::parse_selector(query)
        {
            return Ok(ExportSelection::Samples(matchers));
        }
        let expr = promql::parse(query).with_context(|| format!("cannot parse {query}"))?;
        ensure!(
            args.step.is_none() || aggregates::has_independent_steps(&expr),
            "a range is exported in parts, so the query cannot use start(), end(), range() or info()"
        );
    }
    Ok(ExportSelection::Aggregate(AggregateQuery::new(query, language, args.step.as_deref())?))
}

/// Returns the metadata that is stored in the file.
fn file_metadata(args: &ExportArgs, range: &Range<i64>) -> Vec<(String, String)> {
    [
        ("ouro.query", args.query_text().to_owned()),
        ("ouro.tenant", args.server.tenant_name().unwrap_or_default().to_owned()),
        ("ouro.from", format_time(range.start)),
        ("ouro.to", format_time(range.end)),
    ]
    .map(|(name, value)| (name.to_owned(), value))
    .into()
}

async fn write_rows(
    client: &ApiClient,
    rows: ExportSelection,
    range: Range<i64>,
    target: ExportTarget,
    args: &ExportArgs,
) -> anyhow::Result<ExportSummary> {
    let notes = file_metadata(args, &range);
    match rows {
        ExportSelection::Lines => write_lines(client, &range, target, args, notes).await,
        ExportSelection::Samples(matchers) => {
            // Rounds up to whole milliseconds.
            let millis = |nanos: i64| nanos.div_euclid(1_000_000) + i64::from(nanos.rem_euclid(1_000_000) > 0);
            let range = millis(range.start)..millis(range.end);
            let mut progress = ExportProgress::new(&range, metrics::ExportedSample::NAME);
            if args.csv.is_some() {
                let mut table = LabelTable::new(target, TableFormat::Csv)?;
                metrics::export_samples(client, &matchers, &range, &mut table, &mut progress).await?;
                return finish_label_table(table, metrics::ExportedSample::NAME).await;
            }
            let mut table = ParquetTable::<metrics::ExportedSample>::new(target, notes);
            metrics::export_samples(client, &matchers, &range, &mut table, &mut progress).await?;
            finish_table(table).await
        }
        ExportSelection::Aggregate(query) => {
            let format = if args.csv.is_some() { TableFormat::Csv } else { TableFormat::Parquet(notes) };
            let mut table = LabelTable::new(target, format)?;
            query.export(client, &range, &mut table).await?;
            finish_label_table(table, aggregates::ROW_NAME).await
        }
        ExportSelection::Spans(query) => {
            let mut progress = ExportProgress::new(&range, span_lines::ROW_NAME);
            let rows = span_lines::export_spans(client, &query, &range, &mut target.writer(), &mut progress).await?;
            Ok(ExportSummary { rows, name: span_lines::ROW_NAME, bytes: target.persist()? })
        }
    }
}

async fn write_lines(
    client: &ApiClient,
    range: &Range<i64>,
    target: ExportTarget,
    args: &ExportArgs,
    notes: Vec<(String, String)>,
) -> anyhow::Result<ExportSummary> {
    let format = match (&args.csv, &args.parquet) {
        (Some(_), _) => "csv",
        (_, Some(_)) => "records",
        _ => "jsonl",
    };
    let mut params = vec![("query", args.query_text().to_owned()), ("format", format.to_owned())];
    params.extend(args.column.iter().map(|name| ("column", name.clone())));
    let mut pages = LinePages::new(client, params, range);

    let mut writer = target.writer();
    if args.parquet.is_some() {
        let mut table = LineTable::new(writer, notes)?;
        while pages.read_page(&mut table).await? {
            table.write_page()?;
        }
        table.finish()?;
    } else if is_stdout(args.output_path()) {
        // A pipe cannot take back the first part of a page that fails.
        let mut buffer = BytesMut::new();
        while pages.read_page(&mut buffer).await? {
            writer.write_all(&buffer.split()).context("cannot write")?;
        }
    } else {
        while pages.read_page(&mut writer).await? {}
    }
    Ok(ExportSummary { rows: pages.line_count, name: line_pages::ROW_NAME, bytes: target.persist()? })
}

async fn finish_table<R: TableRow>(table: ParquetTable<R>) -> anyhow::Result<ExportSummary> {
    let rows = table.count();
    let bytes = table.finish().await?.persist()?;
    Ok(ExportSummary { rows, name: R::NAME, bytes })
}

async fn finish_label_table(table: LabelTable, name: &'static str) -> anyhow::Result<ExportSummary> {
    let rows = table.count();
    let bytes = table.finish().await?.persist()?;
    Ok(ExportSummary { rows, name, bytes })
}

fn format_summary(done: &ExportSummary, args: &ExportArgs, seconds: f64) -> String {
    let ExportSummary { rows, name, bytes } = done;
    let place =
        if is_stdout(args.output_path()) { "standard output".into() } else { args.output_path().display().to_string() };
    if *rows == 0 {
        return format!(
            "{} has no {name} for {} in this time range; {place} is {}",
            args.server.describe_tenant(),
            args.query_text(),
            if args.otlp.is_some() || args.jsonl.is_some() { "empty" } else { "an empty table" },
        );
    }
    format!("exported {rows} {name} to {place}: {} in {seconds:.1} s", ByteSize(*bytes))
}
