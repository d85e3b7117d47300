//! Evaluates PromQL aggregations on shard leaders and on other queriers.
//!
//! A series must be evaluated as a whole. A leader can do that if no object has samples of the same time range, and if
//! the series is in only one shard. It can be in two: the shard depends on the bytes that were sent, and two senders may
//! encode the same labels differently. If rows may be hidden, they are read instead.
//!
//! Otherwise each querier evaluates one partition of the series. Objects do not change, so a peer gets only their names.
//! Heads do, so the first querier reads them once, and sends each peer the samples of its partition.

use crate::backends::shard_heads::HeadQuery;
use crate::error::QueryError;
use crate::metric_rows::count_partitions::find_finest_partition;
use crate::metric_rows::object_series::{find_matched_objects, milliseconds};
use crate::metric_rows::open_series::OpenSeries;
use crate::metric_rows::series_partitions::{SeriesPartition, divide_series, worthwhile_queriers};
use crate::object_cache::object_alias::is_alias;
use crate::pushdown::head_pushdown::collect_head_answers;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use bytes::Bytes;
use eval::source::PartialResult;
use metrics::{IdentifiedSeries, SeriesPageWriter};
use model::{Labels, Matcher, TimeRange};
use std::sync::atomic::Ordering::Relaxed;
use transport::ServiceLink;
use transport::rows::encode_matchers;
use transport::v1::{SelectKind, SeriesTaskRequest};

/// The steps that read only heads can be pushed down separately. That visits each series twice, so it is done only if
/// their samples would take more memory than this, or more than one part in this many of the query's limit.
const MAX_FETCHED_BYTES: u64 = 32 << 20;
const MEMORY_LIMIT_DIVISOR: u64 = 16;

/// Who evaluates an aggregation for one tenant. Each series is in exactly one part.
#[derive(Default)]
pub struct SeriesPlan {
    pub local: Option<OpenSeries>,
    /// The results of shard leaders.
    pub finished: Vec<PartialResult>,
    pub remote: Vec<PeerPartition>,
}

/// What another querier is to evaluate.
pub struct PeerPartition {
    pub peer: String,
    pub link: ServiceLink,
    pub request: SeriesTaskRequest,
}

/// The end of a range, in which only heads have samples of a tenant.
pub struct HeadPeriod {
    start: i64,
    /// What the selected samples took in the same length of time before it.
    expected_bytes: f64,
}

/// Returns the partial results of all leaders that have matching series, or `None` if the series must be read.
pub async fn evaluate_in_heads(
    rows: &TenantRows,
    matchers: &[Matcher],
    range: TimeRange,
    task: &[u8],
) -> Result<Option<Vec<PartialResult>>, QueryError> {
    if rows.newest_known_time(matchers, range).is_some() {
        return Ok(None);
    }
    let query = HeadQuery { argument: task, ..rows.head_query(SelectKind::Pushdown, matchers, range) };
    let Ok(RowSnapshot { heads, objects, hidden, .. }) = rows.try_snapshot(&query).await? else { return Ok(None) };
    if !objects.is_empty() || !hidden.is_empty() {
        return Ok(None);
    }
    let Some(all) = collect_head_answers(rows, heads.heads).await? else { return Ok(None) };
    rows.backends.pushdown_counters.evaluated_in_heads.fetch_add(1, Relaxed);
    Ok(Some(all.into_iter().map(|answer| answer.partial).collect()))
}

/// Returns `None` if objects have none of a range, or reach its end.
pub fn find_head_period(rows: &TenantRows, matchers: &[Matcher], range: TimeRange) -> Option<HeadPeriod> {
    if rows.partial.skips_objects {
        return None;
    }
    let newest = rows.newest_known_time(matchers, range).filter(|newest| *newest < range.max)?;
    let length = range.max.saturating_sub(newest);
    let before = TimeRange::new(newest.saturating_sub(length), newest).intersect(range);
    let catalog = rows.backends.catalog.last_fetched();
    let mut objects = catalog.objects(rows.signal, &rows.tenant, before, &[]).unwrap_or_default();
    objects.retain(|name| catalog.may_match(name, matchers));
    if find_finest_partition(&catalog, &objects).is_some() {
        return None;
    }

    // The query reads these objects too, and reports their errors.
    let found = find_matched_objects(&rows.backends, &rows.tenant, &objects, matchers, &rows.budget);
    let samples: f64 = found.iter().flatten().map(|object| object.estimated_samples(before)).sum();
    let expected_bytes = samples * (length as f64 / milliseconds(before)) * metrics::RAW_SAMPLE_BYTES as f64;
    Some(HeadPeriod { start: newest + 1, expected_bytes })
}

/// Returns the time that is in the periods of all tenants, unless their samples are expected to be few enough to be
/// fetched. Without earlier samples, nothing is known.
pub fn choose_pushdown_start(periods: &[HeadPeriod], memory_limit: u64) -> Option<i64> {
    let bytes: f64 = periods.iter().map(|period| period.expected_bytes).sum();
    if bytes > 0.0 && bytes <= MAX_FETCHED_BYTES.min(memory_limit / MEMORY_LIMIT_DIVISOR) as f64 {
        return None;
    }
    periods.iter().map(|period| period.start).max()
}

/// Assigns partitions of some series to other queriers, as far as that pays.
pub fn share_with_peers(
    rows: &TenantRows,
    mut series: OpenSeries,
    matchers: &[Matcher],
    task: &[u8],
) -> Result<SeriesPlan, QueryError> {
    let peers = rows.backends.peers.available();
    let count = worthwhile_queriers(&series.objects, &series.heads, series.range, series.splits).min(1 + peers.len());
    if count < 2 || !can_peers_read(&series, matchers) {
        return Ok(SeriesPlan { local: Some(series), ..SeriesPlan::default() });
    }

    let whole = SeriesTaskRequest {
        tenant: rows.tenant.to_string(),
        objects: series.objects.iter().map(|object| object.name.clone()).collect(),
        matchers: encode_matchers(matchers),
        min_time: series.range.min,
        max_time: series.range.max,
        task: Bytes::copy_from_slice(task),
        max_bytes: rows.budget.tenant_limit(),
        max_read: rows.budget.remaining_read(),
        ..SeriesTaskRequest::default()
    };
    let mut partitions = divide_series(series.objects, series.heads, count, &series.projection)?.into_iter().peekable();
    let own = partitions.next().expect("there are at least two partitions");
    series.objects = own.objects;
    series.heads = own.heads;

    let mut remote = Vec::new();
    for (peer, link) in peers {
        let Some(SeriesPartition { start, heads, .. }) = partitions.next() else { break };
        let request = SeriesTaskRequest {
            start: start.as_ref().map(encode_bound),
            end: partitions.peek().and_then(|next| next.start.as_ref()).map(encode_bound),
            head_series: encode_head_series(heads),
            ..whole.clone()
        };
        remote.push(PeerPartition { peer, link, request });
    }
    Ok(SeriesPlan { local: Some(series), finished: Vec::new(), remote })
}

/// A peer only merges stored objects and the samples that it gets.
pub(super) fn can_peers_read(series: &OpenSeries, matchers: &[Matcher]) -> bool {
    series.of_count.is_none()
        && series.computed.is_none()
        && !series.hidden.may_hide_selection(matchers)
        && !series.objects.iter().any(|object| is_alias(&object.name))
}

fn encode_bound(labels: &Labels) -> Bytes {
    Bytes::copy_from_slice(labels.packed())
}

pub(super) fn encode_head_series(heads: Vec<IdentifiedSeries>) -> Bytes {
    let mut page = SeriesPageWriter::default();
    for series in heads {
        page.push(series);
    }
    page.take().into()
}
