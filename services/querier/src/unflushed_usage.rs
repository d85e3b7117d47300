//! Finds the usage that the catalog does not have yet.
//!
//! The leaders of shards count their rows. They cannot tell which rows are stored elsewhere too, so `sent_rows` then
//! compares those of each tenant, as far as time allows. `sent_lines` and `keyed_rows` read the rows for it.

mod keyed_rows;
mod sent_lines;
mod sent_rows;

pub use sent_rows::SentRows;

use crate::backends::shard_heads::{HeadQuery, LEADER_TIMEOUT, ShardHeads};
use crate::error::QueryError;
use crate::execution::QueryOptions;
use crate::execution::query_context::QueryContext;
use crate::querier::Querier;
use crate::read_control::partial_response::PartialResponse;
use crate::rows::signal_reader::SignalReader;
use builtin_signals::{decode_usage_reply, encode_usage_request};
use control::catalog::Catalog;
use control::catalog::usage::SignalUsage;
use futures::future::join_all;
use futures::{StreamExt, TryStreamExt, stream};
use model::{Reason, ShardId, Signal, TenantId, TimeRange};
use sent_rows::{HeadTotals, UsageComparison};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;
use tenancy::{RequestCaller, admit_reads};
use tokio::time::{Instant, sleep, timeout_at};
use transport::v1::SelectKind;
use transport::v1::select_reply::Reply;

/// For all calls to leaders together. An election can precede each of the two calls to a shard.
const HEADS_TIMEOUT: Duration = Duration::from_secs(20);
/// A head drops its flushed rows one log entry after the catalog has got them.
const FLUSH_RETRY_PAUSE: Duration = Duration::from_millis(50);
/// For the comparisons of all tenants together. The next request finds their objects open, and gets further.
const MAX_COMPARISON_TIME: Duration = Duration::from_secs(5);
const MAX_CONCURRENT_COMPARISONS: usize = 4;
const MAX_CONCURRENT_SHARD_LOOKUPS: usize = 16;

/// Whose usage is read.
pub enum UsageTenants {
    /// Needs the leaders of all shards.
    All,
    /// Needs only the leaders of their own shards.
    Listed(BTreeSet<TenantId>),
}

/// A catalog, and what it lacks of the usage of recent days.
#[derive(Default)]
pub struct UnflushedUsage {
    pub catalog: Arc<Catalog>,
    /// By day since 1970, the totals of which the catalog lacks rows or copies.
    pub days: BTreeMap<i64, BTreeMap<(TenantId, Signal), SentRows>>,
    pub warnings: Vec<String>,
}

struct ShardUsageAnswer {
    shard: ShardId,
    flushed: u64,
    catalog_version: u64,
    /// A leader of 0.4.0 only lists its tenants.
    tenants: Vec<(TenantId, Option<SignalUsage>)>,
}

impl UsageTenants {
    pub fn contains(&self, tenant: &TenantId) -> bool {
        match self {
            UsageTenants::All => true,
            UsageTenants::Listed(tenants) => tenants.contains(tenant),
        }
    }
}

impl Querier {
    /// Runs one query for each tenant and signal with rows in heads or in unchecked segments. Heads are asked only if
    /// `days` include `today`, for which their rows count. `accepts_partial` is the client's `partial_response`.
    ///
    /// # Errors
    /// The catalog cannot be read, or a leader cannot be asked and the answer must be complete.
    pub async fn read_unflushed_usage(
        &self,
        days: RangeInclusive<i64>,
        today: i64,
        accepts_partial: Option<bool>,
        tenants: &UsageTenants,
    ) -> Result<UnflushedUsage, QueryError> {
        let partial = PartialResponse::new(accepts_partial != Some(true)).by_default(accepts_partial.is_none());
        let (catalog, answers) = if days.contains(&today) {
            self.ask_leaders(&partial, tenants).await?
        } else {
            (self.newest_catalog().await?, Vec::new())
        };
        let mut usage = UnflushedUsage { catalog, days: BTreeMap::new(), warnings: partial.warnings() };

        let mut comparisons = Vec::new();
        let mut uncompared = BTreeSet::new();
        let skipped = partial.skipped_shards();
        for ((tenant, signal), heads) in usage.list_compared_rows(answers, &days, tenants) {
            let catalog = usage.catalog.clone();
            let comparison = UsageComparison { tenant, signal, days: days.clone(), catalog, heads, today };
            if heads.is_some() {
                usage.set_rows(today, &comparison, comparison.add_up_today());
            }
            // Each comparison of a tenant on such a shard would use up the time.
            if heads.is_some() && skipped.iter().any(|shard| shard.signal == signal) {
                uncompared.insert(comparison.tenant);
            } else if Signal::BUILT_IN.contains(&signal) {
                comparisons.push(Arc::new(comparison));
            }
        }

        uncompared.extend(self.compare_all(comparisons, &mut usage).await);
        if let Some(first) = uncompared.first() {
            let count = uncompared.len();
            let others = if count > 1 { format!(" and {} more", count - 1) } else { String::new() };
            usage.warnings.push(format!(
                "the usage of {first}{others} may count resent rows twice, because the newest rows could not be \
                 compared within {MAX_COMPARISON_TIME:?}"
            ));
        }
        Ok(usage)
    }

    /// Returns a catalog, and answers that have none of its rows.
    async fn ask_leaders(
        &self,
        partial: &PartialResponse,
        tenants: &UsageTenants,
    ) -> Result<(Arc<Catalog>, Vec<ShardUsageAnswer>), QueryError> {
        let backends = self.backends();
        let mut due = list_needed_shards(&backends.heads, partial, tenants).await?;
        // A shard is no longer needed once it has flushed the tenant's rows, so the catalog must be newer than the list.
        let newest_version = backends.catalog.newest().await?.version();

        let deadline = Instant::now() + HEADS_TIMEOUT;
        let mut answers: Vec<ShardUsageAnswer> = Vec::new();
        loop {
            let mut calls = Vec::new();
            for shard in &due {
                calls.push(timeout_at(deadline, ask_leader(&backends.heads, *shard, tenants)));
            }
            for (shard, answer) in due.into_iter().zip(join_all(calls).await) {
                match answer.unwrap_or_else(|_| Err(late_leader(shard))) {
                    Ok(answer) => answers.push(answer),
                    Err(error) => partial.skip_shard(shard, error)?,
                }
            }

            let version = answers.iter().map(|answer| answer.catalog_version).fold(newest_version, u64::max);
            let flushed: Vec<(ShardId, u64)> = answers.iter().map(|answer| (answer.shard, answer.flushed)).collect();
            let catalog = backends.catalog.with_flushes(version, &flushed).await?;

            due = remove_outdated(&mut answers, &catalog);
            if due.is_empty() || Instant::now() >= deadline {
                for shard in due {
                    partial.skip_shard(shard, late_leader(shard))?;
                }
                return Ok((catalog, answers));
            }
            sleep(FLUSH_RETRY_PAUSE).await;
        }
    }

    /// Returns the tenants of which a comparison fails, or does not end in time.
    async fn compare_all(
        &self,
        mut comparisons: Vec<Arc<UsageComparison>>,
        usage: &mut UnflushedUsage,
    ) -> Vec<TenantId> {
        // The smallest heads come first, so that a few large ones cannot take the time of all.
        comparisons.sort_by_key(|comparison| comparison.heads.unwrap_or_default().usage.rows);
        let deadline = Instant::now() + MAX_COMPARISON_TIME;
        let mut queries = Vec::new();
        for comparison in comparisons {
            queries.push(async move { (self.compare_rows(comparison.clone(), deadline).await, comparison) });
        }

        let mut failed = Vec::new();
        let mut results = stream::iter(queries).buffer_unordered(MAX_CONCURRENT_COMPARISONS);
        while let Some((days, comparison)) = results.next().await {
            let Some(days) = days else {
                failed.push(comparison.tenant.clone());
                continue;
            };
            for (day, rows) in days {
                usage.set_rows(day, &comparison, rows);
            }
        }
        failed
    }

    async fn compare_rows(
        &self,
        comparison: Arc<UsageComparison>,
        deadline: Instant,
    ) -> Option<BTreeMap<i64, SentRows>> {
        let time_left = deadline.checked_duration_since(Instant::now())?;
        let caller = RequestCaller::trusted_for(comparison.tenant.as_str());
        let admitted = admit_reads(&self.state.limits, &caller).ok()?.pop()?;
        // The rows of a damaged object count by the catalog, so the warnings of the query do not apply.
        let options = QueryOptions { needs_heads: true, timeout: Some(time_left), ..QueryOptions::default() };
        let work = move |context: &QueryContext| {
            let all = TimeRange::ALL;
            match comparison.signal {
                Signal::Logs => context.logs.map_tenants(all, |reader| comparison.count_sent_rows(reader.rows())),
                Signal::Metrics => context.metrics.map_tenants(all, |reader| comparison.count_sent_rows(reader.rows())),
                _ => context.traces.map_tenants(all, |reader| comparison.count_sent_rows(reader.rows())),
            }
        };
        self.run_query(vec![admitted.for_own_reads()], options, work).await.ok()?.0.pop()
    }
}

impl UnflushedUsage {
    fn set_rows(&mut self, day: i64, comparison: &UsageComparison, rows: SentRows) {
        self.days.entry(day).or_default().insert((comparison.tenant.clone(), comparison.signal), rows);
    }

    /// Returns the tenants and signals with rows in unchecked segments or in heads, and the totals of the latter.
    fn list_compared_rows(
        &mut self,
        answers: Vec<ShardUsageAnswer>,
        days: &RangeInclusive<i64>,
        tenants: &UsageTenants,
    ) -> BTreeMap<(TenantId, Signal), Option<HeadTotals>> {
        let mut compared: BTreeMap<_, Option<HeadTotals>> = BTreeMap::new();
        for segment in self.catalog.unchecked_segments().filter(|segment| days.contains(&segment.usage_day())) {
            for part in segment.tenants.iter().filter(|part| tenants.contains(&part.tenant)) {
                compared.insert((part.tenant.clone(), segment.shard.signal), None);
            }
        }

        for ShardUsageAnswer { shard, tenants, .. } in answers {
            // The comparison of lines and spans counts those of such a leader.
            if shard.signal == Signal::Metrics && tenants.iter().any(|(_, usage)| usage.is_none()) {
                self.warnings
                    .push(format!("today's usage lacks the unflushed rows of shard {shard}: its leader runs 0.4.0"));
            }
            for (tenant, usage) in tenants.into_iter().filter(|(_, usage)| usage.is_none_or(|usage| usage.rows > 0)) {
                let usage = usage.unwrap_or_default();
                let totals = compared.entry((tenant, shard.signal)).or_default().get_or_insert_default();
                totals.usage.rows += usage.rows;
                totals.usage.raw_bytes += usage.raw_bytes;
                totals.usage.series = totals.usage.series.max(usage.series);
                totals.shards += 1;
            }
        }
        compared
    }
}

/// Returns the shards whose heads may have rows of the tenants. Those that `partial` skips are left out.
async fn list_needed_shards(
    heads: &ShardHeads,
    partial: &PartialResponse,
    tenants: &UsageTenants,
) -> Result<Vec<ShardId>, QueryError> {
    let all = heads.list_shards();
    if all.is_empty() {
        return Err(QueryError::new(Reason::Unavailable, "no shard is known yet, because no ingester has answered"));
    }
    let UsageTenants::Listed(tenants) = tenants else { return Ok(all) };

    let signals = BTreeSet::from_iter(all.iter().map(|shard| shard.signal));
    let mut lookups = Vec::new();
    for tenant in tenants {
        for signal in &signals {
            lookups.push(find_tenant_shards(heads, partial, tenant, *signal));
        }
    }
    let found: Vec<_> = stream::iter(lookups).buffer_unordered(MAX_CONCURRENT_SHARD_LOOKUPS).try_collect().await?;
    Ok(BTreeSet::from_iter(found.into_iter().flatten()).into_iter().collect())
}

/// Asks as any query does, but for a time without rows.
async fn find_tenant_shards(
    heads: &ShardHeads,
    partial: &PartialResponse,
    tenant: &TenantId,
    signal: Signal,
) -> Result<Vec<ShardId>, QueryError> {
    let range = TimeRange::new(i64::MIN, i64::MIN);
    let query = HeadQuery { range, ..HeadQuery::new(tenant, signal, SelectKind::Series) };
    Ok(heads.query_all(&query, partial).await?.iter().map(|head| head.shard).collect())
}

/// Lists the tenants of a head first, so that it counts only the wanted ones.
async fn ask_leader(heads: &ShardHeads, shard: ShardId, asked: &UsageTenants) -> Result<ShardUsageAnswer, QueryError> {
    let malformed = || QueryError::new(Reason::Internal, format!("shard {shard} answered without its usage"));
    let nobody = TenantId::anonymous();
    let listing = HeadQuery::new(&nobody, shard.signal, SelectKind::Tenants);
    let mut head = heads.query_shard(shard, &listing, LEADER_TIMEOUT).await?;
    let mut wanted: Vec<TenantId> = match head.next_reply().await? {
        Some(Reply::Values(names)) => names.values.iter().filter_map(|name| TenantId::new(name).ok()).collect(),
        Some(_) => return Err(malformed()),
        None => Vec::new(),
    };
    wanted.retain(|tenant| asked.contains(tenant));
    wanted.sort();
    wanted.dedup();

    let mut tenants = Vec::new();
    if !wanted.is_empty() {
        let argument = encode_usage_request(&wanted);
        let counting = HeadQuery { argument: &argument, ..listing };
        head = heads.query_shard(shard, &counting, LEADER_TIMEOUT).await?;
        if let Some(Reply::Encoded(encoded)) = head.next_reply().await? {
            let counts = decode_usage_reply(&encoded).filter(|all| all.len() == wanted.len()).ok_or_else(malformed)?;
            tenants.extend(wanted.into_iter().zip(counts.into_iter().map(Some)));
        } else {
            tenants.extend(wanted.into_iter().map(|tenant| (tenant, None)));
        }
    }
    Ok(ShardUsageAnswer { shard, flushed: head.flushed, catalog_version: head.catalog_version, tenants })
}

fn late_leader(shard: ShardId) -> QueryError {
    let text = format!("the leader of shard {shard} has not counted its rows within {HEADS_TIMEOUT:?}");
    QueryError::new(Reason::Unavailable, text)
}

/// Whether a head that begins after the log index `flushed` still has the rows of a segment.
fn has_flushed_rows(catalog: &Catalog, shard: ShardId, flushed: u64) -> bool {
    catalog.shard(shard).through > flushed
}

/// Removes the answers that may have rows of a segment in the catalog, and returns their shards.
fn remove_outdated(answers: &mut Vec<ShardUsageAnswer>, catalog: &Catalog) -> Vec<ShardId> {
    let is_outdated = |answer: &mut ShardUsageAnswer| {
        !answer.tenants.is_empty() && has_flushed_rows(catalog, answer.shard, answer.flushed)
    };
    answers.extract_if(.., is_outdated).map(|answer| answer.shard).collect()
}
