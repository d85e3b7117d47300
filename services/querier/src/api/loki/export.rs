//! The route `export`: all lines of a query, oldest first.
//!
//! An export is a series of pages. Each is a query of its own, with its own permit, deadline and memory. One response has
//! all pages, or one of them if the client passes `cursor`, so that it can continue after a failure.

mod line_format;
mod page_body;

use super::request::{LokiRequest, failure, parse_logql};
use crate::error::QueryError;
use crate::execution::QueryOptions;
use crate::execution::query_context::QueryContext;
use crate::execution::request_scope::{RequestOrigin, continue_request, request_origin};
use crate::federation::combined_limits::combine_limits;
use axum::body::Body;
use axum::http::{HeaderValue, Version, header};
use axum::response::Response;
use futures::{StreamExt, TryStreamExt, stream};
use line_format::ExportFormat;
use logql::ast::PipelineStage;
use logql::{LogqlExpr, LogqlOptions, TextLayout, WrittenLines};
use model::{Reason, Signal, TimeRange};
use page_body::PageBody;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tenancy::TenantRight;
use wire::discover::DETECTED_LEVEL;

/// The row groups at both ends of a page are decoded twice, so a page is larger than they are.
const MAX_PAGE_BYTES: u64 = 64 << 20;
/// A page takes this part of the query's memory, and of its time.
const PAGE_SHARE_DIVISOR: u32 = 8;
/// The first page covers about so many stored bytes. Times and labels double them.
const FIRST_STORED_BYTES: u64 = MAX_PAGE_BYTES / 2;
const MIN_FIRST_WIDTH_NS: i64 = 60_000_000_000;
/// A page that exceeds a limit is tried again with this part of its range, until that is a second.
const RETRY_DIVISOR: i64 = 16;
const MIN_RETRIED_WIDTH_NS: i64 = 1_000_000_000;
/// Such an attempt has this part of the time, which leaves some for the next ones.
const ATTEMPT_TIME_DIVISOR: u32 = 4;
const MAX_GROWTH: f64 = 64.0;

struct LineExport {
    request: LokiRequest,
    origin: Arc<RequestOrigin>,
    expr: Arc<LogqlExpr>,
    format: ExportFormat,
    end_ns: i64,
}

/// Where a page begins, and the range that probably fills it.
#[derive(Clone, Copy)]
struct PageCursor {
    start_ns: i64,
    width_ns: i64,
}

pub async fn export_lines(request: LokiRequest) -> Response {
    start_export(request).await.unwrap_or_else(|error| failure(&error))
}

async fn start_export(request: LokiRequest) -> Result<Response, QueryError> {
    let (start_ns, end_ns) = request.time_range()?;
    let is_paged = request.params.get("cursor").is_some();
    if !is_paged && request.version < Version::HTTP_11 {
        let text =
            "HTTP/1.0 cannot tell a broken export from a whole one: let the proxy use HTTP/1.1, or pass cursor=first";
        return Err(QueryError::bad_input(text));
    }
    let cursor = request.params.get("cursor").filter(|text| *text != "first").map(PageCursor::parse).transpose()?;
    let export = LineExport::parse(request, end_ns)?;
    let heading = if cursor.is_none() { export.format.format_header() } else { String::new() };

    // The first page comes before the status, so that most failures have one.
    let (lines, next) = export.read_page(cursor.map_or_else(|| export.first_cursor(start_ns), Ok)?).await?;
    let line_count = lines.count();
    let first = PageBody::new(&export.format, heading, lines);
    let mut headers = header::HeaderMap::new();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(export.format.content_type()));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    if is_paged {
        headers.insert("x-ouro-lines", line_count.into());
        headers.insert("x-ouro-bytes", first.count_bytes().into());
        if let Some(Ok(cursor)) = next.map(|next| format!("{}_{}", next.start_ns, next.width_ns).try_into()) {
            headers.insert("x-ouro-cursor", cursor);
        }
    }

    // An error breaks the connection off, so that no client takes the file for complete.
    let later = stream::try_unfold((export, if is_paged { None } else { next }), async |(export, cursor)| {
        let Some(cursor) = cursor else { return Ok::<_, QueryError>(None) };
        let (lines, next) = continue_request(export.origin.clone(), export.read_page(cursor)).await?;
        Ok(Some((stream::iter(PageBody::new(&export.format, String::new(), lines)).map(Ok), (export, next))))
    });
    let mut response =
        Response::new(Body::from_stream(stream::iter(first).map(Ok::<_, QueryError>).chain(later.try_flatten())));
    *response.headers_mut() = headers;
    Ok(response)
}

impl PageCursor {
    fn parse(text: &str) -> Result<PageCursor, QueryError> {
        match text.split_once('_').map(|(start, width)| (start.parse(), width.parse())) {
            Some((Ok(start_ns), Ok(width_ns @ 1..))) => Ok(PageCursor { start_ns, width_ns }),
            _ => {
                Err(QueryError::bad_input("invalid cursor: write first, or the header X-Ouro-Cursor of the last page"))
            }
        }
    }
}

impl LineExport {
    fn parse(request: LokiRequest, end_ns: i64) -> Result<LineExport, QueryError> {
        let params = &request.params;
        let columns = params.get_all("column").map(str::to_owned).collect();
        let format = ExportFormat::parse(params.get("format").unwrap_or("jsonl"), columns)?;
        let LogqlExpr::Log(mut log) = parse_logql(params.get_required("query")?)? else {
            return Err(QueryError::bad_input("this route exports lines; send a metric query to query or query_range"));
        };
        if matches!(&format, ExportFormat::Csv(columns) if !columns.is_empty()) {
            log.stages.push(PipelineStage::ExtractFields);
        }
        Ok(LineExport { request, origin: request_origin(), expr: Arc::new(LogqlExpr::Log(log)), format, end_ns })
    }

    /// Assumes that the stored lines are spread evenly, and that all match. If the page gets too long, it ends earlier.
    fn first_cursor(&self, start_ns: i64) -> Result<PageCursor, QueryError> {
        let catalog = self.request.querier.last_catalog();
        let range = TimeRange::new(start_ns, self.end_ns);
        let mut stored_bytes = 0;
        for access in self.request.admit_tenants()? {
            let tenant = access.tenant();
            let segments = catalog.segments().filter(|segment| segment.shard.signal == Signal::Logs);
            let parts =
                segments.filter(|segment| segment.has_rows(tenant, range)).filter_map(|segment| segment.tenant(tenant));
            stored_bytes += parts.map(|part| part.size.raw_bytes).sum::<u64>();
            let blocks =
                catalog.tenant_blocks(tenant, Signal::Logs).iter().filter(|block| block.has_rows(tenant, range));
            stored_bytes += blocks.map(|block| block.raw_bytes).sum::<u64>();
        }

        let share = FIRST_STORED_BYTES as f64 / stored_bytes.max(1) as f64;
        let width_ns = (self.end_ns.saturating_sub(start_ns) as f64 * share) as i64;
        Ok(PageCursor { start_ns, width_ns: width_ns.max(MIN_FIRST_WIDTH_NS) })
    }

    /// Also returns the cursor of the next page, if there is one.
    async fn read_page(&self, cursor: PageCursor) -> Result<(WrittenLines, Option<PageCursor>), QueryError> {
        let admitted = self.request.admit_tenants()?;
        for access in &admitted {
            self.request.caller.recheck(access.tenant(), TenantRight::Read)?;
        }
        let limits = combine_limits(&admitted);
        let max_width_ns = limits.max_query_range.and_then(|max| max.as_nanos().try_into().ok()).unwrap_or(i64::MAX);

        let start_ns = cursor.start_ns;
        let mut end_ns = self.end_ns.min(start_ns.saturating_add(cursor.width_ns.min(max_width_ns).max(1)));
        loop {
            let expr = self.expr.clone();
            let format = self.format.clone();
            let work = Arc::new(move |context: &QueryContext| write_page(context, &expr, &format, start_ns..end_ns));
            let width_ns = end_ns.saturating_sub(start_ns);
            let may_retry = width_ns > MIN_RETRIED_WIDTH_NS;
            let timeout = may_retry.then_some(limits.query_timeout / ATTEMPT_TIME_DIVISOR);
            let options = QueryOptions { require_complete: true, timeout, ..QueryOptions::default() };
            match self.request.querier.executor().run_query(admitted.clone(), options, work).await {
                Ok(((lines, growth), _)) => {
                    let width_ns = ((lines.end_ns.saturating_sub(start_ns) as f64 * growth) as i64).max(1);
                    let next = PageCursor { start_ns: lines.end_ns, width_ns };
                    return Ok((lines, if next.start_ns < self.end_ns { Some(next) } else { None }));
                }
                Err(error) if may_retry && is_over_limit(&error) => {
                    end_ns = start_ns + width_ns / RETRY_DIVISOR;
                }
                Err(error) => return Err(error),
            }
        }
    }
}

fn is_over_limit(error: &QueryError) -> bool {
    matches!(error.reason, Reason::Timeout | Reason::Unprocessable | Reason::OverLimit) && !error.is_stopped()
}

/// Also returns the factor for the range of the next page.
fn write_page(
    context: &QueryContext,
    expr: &LogqlExpr,
    format: &ExportFormat,
    range_ns: std::ops::Range<i64>,
) -> Result<(WrittenLines, f64), QueryError> {
    let begun = Instant::now();
    let needs_levels = match format {
        ExportFormat::JsonLines | ExportFormat::Records => true,
        ExportFormat::Csv(columns) => columns.iter().any(|name| name == DETECTED_LEVEL),
        ExportFormat::Text => false,
    };
    let options = LogqlOptions { needs_levels, ..context.logql_options() };
    let target_bytes = MAX_PAGE_BYTES.min(context.budget.limit() / u64::from(PAGE_SHARE_DIVISOR)) as usize;
    let layout = TextLayout {
        write_stream: &|line, out| format.write_stream(line, out),
        write_labels: &|line, out| format.write_labels(line, out),
        write_line: &|line, out| format.write_line(line, out),
    };
    let source = super::explain::observed_lines(context, false);
    let lines = logql::write_lines(&source, expr, range_ns, target_bytes, &options, &layout)?;

    let target_time: Duration = context.limits.query_timeout / PAGE_SHARE_DIVISOR;
    let share = (lines.size() as f64 / target_bytes as f64).max(begun.elapsed().div_duration_f64(target_time));
    Ok((lines, share.recip().min(MAX_GROWTH)))
}
