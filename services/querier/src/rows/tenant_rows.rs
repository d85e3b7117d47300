//! One tenant's rows from heads and objects, each exactly once.
//!
//! The heads are asked first. Each reports the log index where it begins (`flushed`) and the catalog version that lists
//! the segments before that. With a catalog of at least that version, the rows that a head does not have are exactly
//! those in blocks and in the shard's segments that start before `flushed`. A block that has rows of a head means that
//! the head was asked before a flush that has been merged since; then all heads are asked again. The same catalog lists
//! the delete requests that hide rows ([`crate::log_rows::visible_rows`]).
//!
//! A head may list some of its rows as encoded parts. These are read like objects, after all segments and blocks.

use crate::backends::shard_heads::{HeadQuery, HeadStream};
use crate::error::QueryError;
use crate::log_rows::visible_rows;
use crate::metric_rows::closed_range::ClosedRange;
use crate::metric_rows::head_series;
use crate::metric_rows::series_partitions;
use crate::metric_rows::series_pushdown;
use crate::object_cache::head_parts::ListedPart;
use crate::object_cache::object_readers::in_object;
use crate::querier::QueryBackends;
use crate::read_control::partial_response::PartialResponse;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::retention_filter::RetentionFilter;
use crate::tail::TailStart;
use catalog::{Catalog, StaleHead};
use delete_filter::HiddenRows;
use eval::source::{PushdownPlan, SelectHints, SeriesIter, SeriesSource, SourceError};
use model::{Exemplar, Labels, Matcher, MetricMetadata, PackedLabels, Reason, ShardId, Signal, TenantId, TimeRange};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tenancy::TenantLimits;
use tokio::runtime::Handle;
use transport::rows;
use transport::v1::{PartUse, SelectKind, select_reply::Reply};

/// Reads block, so this is used on the read pool only. Cheap to clone.
#[derive(Clone)]
pub struct TenantRows {
    pub backends: Arc<QueryBackends>,
    pub tenant: TenantId,
    pub retention: RetentionFilter,
    pub budget: Arc<ReadBudget>,
    pub partial: Arc<PartialResponse>,
    pub runtime: Handle,
    /// Set if only rows of a closed range are needed.
    pub closed: Option<Arc<ClosedRange>>,
    /// Set by tails: records the log positions up to which this query reads.
    pub tail_start: Option<Arc<TailStart>>,
    pub limits: Arc<TenantLimits>,
    /// Whether each line needs a detected level.
    pub add_levels: bool,
}

/// How often heads are asked again if a block has some of their rows, and the pause in between, which is about the time
/// that a flush needs to be logged after the catalog has it.
pub(crate) const SNAPSHOT_ATTEMPTS: usize = 20;
/// The bytes that a label set takes besides its text.
const LABEL_SET_OVERHEAD_BYTES: usize = 48;
pub(crate) const SNAPSHOT_RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Rows of heads, and the names of the objects and head parts that have the remaining rows, oldest first.
pub(crate) struct RowSnapshot {
    pub heads: HeadReplies,
    pub objects: Vec<String>,
    catalog: Arc<Catalog>,
    /// The time ranges of the head parts among `objects`.
    part_times: HashMap<String, TimeRange>,
    /// The rows of heads and objects that must not be returned.
    pub hidden: Arc<HiddenRows>,
}

impl RowSnapshot {
    /// Returns the time range of a tenant's rows in an object.
    pub(crate) fn object_times(&self, name: &str, tenant: &TenantId) -> TimeRange {
        if let Some(times) = self.part_times.get(name) {
            return *times;
        }
        let segment = self.catalog.segment(name).and_then(|segment| segment.tenant(tenant));
        let block = self.catalog.block(name).map(|block| TimeRange::new(block.min, block.max));
        segment.map(|entry| TimeRange::new(entry.min, entry.max)).or(block).unwrap_or(TimeRange::ALL)
    }

    /// Returns the time of a tenant's newest row in segments and blocks.
    pub(crate) fn newest_stored_time(&self, tenant: &TenantId) -> Option<i64> {
        let stored = self.objects.iter().filter(|name| !self.part_times.contains_key(*name));
        stored.map(|name| self.object_times(name, tenant).max).max()
    }
}

/// The values of a label without duplicates.
struct LabelValues<'r> {
    label: &'r str,
    values: hashbrown::HashSet<Box<str>>,
    budget: &'r ReadBudget,
}

impl LabelValues<'_> {
    /// Adds the values of a series.
    fn add_from_labels(&mut self, labels: PackedLabels<'_>) -> Result<(), QueryError> {
        match labels.get(self.label) {
            Some(value) => self.add_value(value),
            None if self.label.is_empty() => labels.iter().try_for_each(|(name, _)| self.add_value(name)),
            None => Ok(()),
        }
    }

    fn add_value(&mut self, value: &str) -> Result<(), QueryError> {
        if self.values.contains(value) {
            return Ok(());
        }
        self.values.insert(value.into());
        self.budget.hold(value.len() + LABEL_SET_OVERHEAD_BYTES)
    }

    fn into_sorted(self) -> Vec<Box<str>> {
        let mut all: Vec<_> = self.values.into_iter().collect();
        all.sort_unstable();
        all
    }
}

/// Streams the answers of heads, so that they are never all in memory. Blocks.
pub(crate) struct HeadReplies {
    pub heads: Vec<HeadStream>,
    partial: Arc<PartialResponse>,
    runtime: Handle,
    budget: Arc<ReadBudget>,
}

impl HeadReplies {
    fn new(heads: Vec<HeadStream>, rows: &TenantRows) -> HeadReplies {
        let TenantRows { partial, runtime, budget, .. } = rows.clone();
        HeadReplies { heads, partial, runtime, budget }
    }
}

impl HeadReplies {
    /// Skips the rest of the head that answered last.
    pub fn skip_current_head(&mut self) {
        self.heads.pop();
    }

    /// Waits until each head has sent rows or has none, but no longer than `timeout`.
    pub fn wait_for_replies(&mut self, timeout: Duration) {
        let replies = futures::future::join_all(self.heads.iter_mut().map(HeadStream::wait_for_reply));
        let _ = self.runtime.block_on(async { tokio::time::timeout(timeout, replies).await });
    }

    /// Counts bytes of received rows.
    pub fn count_read(&self, bytes: usize) {
        self.budget.count_read(bytes as u64);
    }
}

impl Iterator for HeadReplies {
    type Item = Result<Reply, QueryError>;

    fn next(&mut self) -> Option<Result<Reply, QueryError>> {
        self.next_with_shard().map(|(_, reply)| reply)
    }
}

impl HeadReplies {
    /// Returns the next reply and its shard.
    pub(crate) fn next_with_shard(&mut self) -> Option<(ShardId, Result<Reply, QueryError>)> {
        loop {
            let head = self.heads.last_mut()?;
            let shard = head.shard;
            if let Some(reply) = head.ready() {
                return Some((shard, Ok(reply)));
            }
            if let Err(error) = self.budget.check() {
                self.heads.clear();
                return Some((shard, Err(error)));
            }
            match self.runtime.block_on(head.next_reply()) {
                Ok(Some(reply)) => return Some((shard, Ok(reply))),
                Ok(None) => drop(self.heads.pop()),
                Err(error) => {
                    // The leader failed while it answered: its rows so far are valid but incomplete.
                    if let Err(error) = self.partial.skip_shard(shard, error) {
                        self.heads.clear();
                        return Some((shard, Err(error)));
                    }
                    self.heads.pop();
                }
            }
        }
    }
}

impl TenantRows {
    /// Returns a query to the heads without conditions on lines.
    pub(crate) fn head_query<'a>(
        &'a self,
        kind: SelectKind,
        matchers: &'a [Matcher],
        range: TimeRange,
    ) -> HeadQuery<'a> {
        HeadQuery {
            matchers,
            range,
            max_bytes: self.budget.limit(),
            ..HeadQuery::new(&self.tenant, Signal::Metrics, kind)
        }
    }

    pub(crate) fn snapshot(&self, query: &HeadQuery<'_>) -> Result<RowSnapshot, QueryError> {
        self.runtime.block_on(async {
            for _ in 1..SNAPSHOT_ATTEMPTS {
                if let Ok(snapshot) = self.try_snapshot(query).await? {
                    return Ok(snapshot);
                }
                tokio::time::sleep(SNAPSHOT_RETRY_PAUSE).await;
            }
            let last = self.try_snapshot(query).await?;
            last.map_err(|overtaken| QueryError::new(Reason::Unavailable, overtaken.to_string()))
        })
    }

    pub(crate) async fn try_snapshot(
        &self,
        query: &HeadQuery<'_>,
    ) -> Result<Result<RowSnapshot, StaleHead>, QueryError> {
        let HeadQuery { tenant, signal, range, .. } = *query;
        if let Some(objects) = self.closed.as_ref().and_then(|closed| closed.objects(tenant, range)) {
            let requests = self.closed.iter().flat_map(|closed| closed.delete_requests(tenant, range));
            let requests = requests.chain(self.retention.delete_requests(signal, range));
            let hidden = Arc::new(HiddenRows::from_requests(requests.map(|request| &**request))?);
            return Ok(Ok(RowSnapshot {
                heads: HeadReplies::new(Vec::new(), self),
                objects,
                catalog: Arc::default(),
                part_times: HashMap::new(),
                hidden,
            }));
        }
        let heads = self.backends.heads.query_all(query, &self.partial).await?;
        let version = heads.iter().map(|head| head.catalog_version).max().unwrap_or(0);
        let catalog = self.backends.catalog.at_least(version).await?;
        // If a head is missing, no segment can repeat its rows, so all its segments are read.
        let missing = self.partial.skipped_shards().into_iter().map(|shard| (shard, u64::MAX));
        let flushed: Vec<_> = heads.iter().map(|head| (head.shard, head.flushed)).chain(missing).collect();
        let mut objects = match catalog.objects(signal, tenant, range, &flushed) {
            Ok(objects) => objects,
            Err(stale) => return Ok(Err(stale)),
        };
        objects.retain(|name| !self.partial.is_skipped(name));
        let mut part_times = HashMap::new();
        for part in self.select_parts(query, &heads) {
            objects.push(part.name.to_string());
            part_times.insert(part.name.to_string(), part.times);
        }
        if let Some(begun) = &self.tail_start {
            begun.set_positions(heads.iter().map(|head| (head.shard, head.applied)));
        }
        let asked = heads.iter().map(|head| head.catalog_version).min().unwrap_or(0);
        let hidden = self.hidden_rows(&catalog, signal, range, asked)?;
        Ok(Ok(RowSnapshot { heads: HeadReplies::new(heads, self), objects, catalog, part_times, hidden }))
    }

    /// Returns the parts of heads within a query's range, and keeps them readable until the query ends.
    fn select_parts<'h>(&self, query: &HeadQuery<'_>, heads: &'h [HeadStream]) -> Vec<&'h ListedPart> {
        let readers = &self.backends.object_readers;
        if query.parts != PartUse::Unspecified {
            heads.iter().for_each(|head| readers.forget_dropped_parts(query.tenant, head.shard, &head.parts));
        }
        let all = heads.iter().flat_map(|head| &head.parts);
        let parts: Vec<&ListedPart> = all.filter(|part| part.times.overlaps(query.range)).collect();
        if !parts.is_empty() {
            readers.head_parts.renew_leases(parts.iter().map(|part| part.name.clone()).collect(), &self.budget);
        }
        parts
    }

    /// Like [`RowSnapshot::hidden`], but also for lines outside the range of the snapshot.
    pub(crate) fn all_hidden_lines(&self, snapshot: &RowSnapshot) -> Result<Arc<HiddenRows>, QueryError> {
        let asked = snapshot.heads.heads.iter().map(|head| head.catalog_version).min().unwrap_or(0);
        self.hidden_rows(&snapshot.catalog, Signal::Logs, TimeRange::ALL, asked)
    }

    fn hidden_rows(
        &self,
        catalog: &Catalog,
        signal: Signal,
        range: TimeRange,
        asked: u64,
    ) -> Result<Arc<HiddenRows>, QueryError> {
        let requests = catalog
            .deletes()
            .hiding_requests(&self.tenant, signal, range, asked)
            .chain(self.retention.delete_requests(signal, range));
        Ok(Arc::new(HiddenRows::from_requests(requests.map(|request| &**request))?))
    }

    /// Returns the label sets that have rows within the range.
    pub fn series(
        &self,
        signal: Signal,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<HashSet<Labels>, QueryError> {
        let range = self.retention.clip(signal, range);
        let snapshot = self.snapshot(&HeadQuery { signal, ..self.head_query(SelectKind::Series, matchers, range) })?;
        let hidden = snapshot.hidden.clone();
        let mut all = HashSet::new();
        let mut add = |labels: Labels| {
            let bytes = labels.packed().len() + LABEL_SET_OVERHEAD_BYTES;
            if all.insert(labels) { self.budget.hold(bytes) } else { Ok(()) }
        };
        for reply in snapshot.heads {
            if let Reply::Labels(packed) = reply? {
                add(rows::decode_labels(&packed)?)?;
            }
        }
        self.backends.object_readers.open_all(signal, &snapshot.objects, &self.tenant, &self.budget)?;
        for object in &snapshot.objects {
            self.budget.check()?;
            let found = match signal {
                Signal::Logs => match self.backends.object_readers.logs(object, &self.tenant, &self.budget)? {
                    Some(reader) => reader.series(matchers, range),
                    None => Vec::new(),
                },
                _ => match self.backends.object_readers.metrics(object, &self.tenant, &self.budget)? {
                    Some(reader) => reader.series(matchers, range).map_err(in_object(object))?,
                    None => Vec::new(),
                },
            };
            found.into_iter().try_for_each(&mut add)?;
        }
        self.without_hidden(signal, matchers, range, &hidden, all)
    }

    /// Returns the sorted values of a label. An empty `name` returns the names of all labels. Without matchers, metric
    /// objects answer from their label index.
    pub fn label_values(
        &self,
        signal: Signal,
        name: &str,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<Vec<Box<str>>, QueryError> {
        let range = self.retention.clip(signal, range);
        let query = self.head_query(SelectKind::LabelValues, matchers, range);
        let mut snapshot = self.snapshot(&HeadQuery { signal, argument: name.as_bytes(), ..query })?;
        let mut values = LabelValues { label: name, values: hashbrown::HashSet::new(), budget: &self.budget };
        let mut answers: HashSet<ShardId> = HashSet::new();
        let asked: HashSet<ShardId> = snapshot.heads.heads.iter().map(|head| head.shard).collect();
        while let Some((shard, reply)) = snapshot.heads.next_with_shard() {
            if let Reply::Values(of) = reply? {
                answers.insert(shard);
                of.values.iter().try_for_each(|value| values.add_value(value))?;
            }
        }
        let missing = asked.difference(&answers).any(|shard| !self.partial.skipped_shards().contains(shard));
        if missing || !snapshot.hidden.is_empty() {
            // A leader of an older version does not support this query. Hidden rows also prevent it, because values may
            // belong to series that are completely hidden.
            values.values.clear();
            let series = self.series(signal, matchers, range)?;
            series.iter().try_for_each(|labels| values.add_from_labels(labels.into()))?;
            return Ok(values.into_sorted());
        }
        self.backends.object_readers.open_all(signal, &snapshot.objects, &self.tenant, &self.budget)?;
        for object in &snapshot.objects {
            self.budget.check()?;
            match signal {
                Signal::Logs => {
                    let Some(reader) = self.backends.object_readers.logs(object, &self.tenant, &self.budget)? else {
                        continue;
                    };
                    reader.iter_series(matchers, range).try_for_each(|labels| values.add_from_labels(labels))?;
                }
                _ => {
                    let Some(reader) = self.backends.object_readers.metrics(object, &self.tenant, &self.budget)? else {
                        continue;
                    };
                    let found = if matchers.is_empty() && !name.is_empty() {
                        reader.label_values(name)
                    } else {
                        reader.matching_label_values(name, matchers, range)
                    };
                    found.map_err(in_object(object))?.iter().try_for_each(|value| values.add_value(value))?;
                }
            }
        }
        Ok(values.into_sorted())
    }

    /// Returns the metadata of the tenant's metric families, with the newest entry of each.
    pub fn metadata(&self) -> Result<BTreeMap<String, BTreeSet<MetricMetadata>>, QueryError> {
        let snapshot = self.snapshot(&self.head_query(SelectKind::Metadata, &[], TimeRange::ALL))?;
        let mut all: BTreeMap<String, BTreeSet<MetricMetadata>> = BTreeMap::new();
        let mut add = |metadata: MetricMetadata| {
            all.entry(metadata.family.clone()).or_default().insert(metadata);
        };
        self.backends.object_readers.open_all(Signal::Metrics, &snapshot.objects, &self.tenant, &self.budget)?;
        for object in &snapshot.objects {
            if let Some(reader) = self.backends.object_readers.metrics(object, &self.tenant, &self.budget)? {
                reader.metadata().map_err(in_object(object))?.into_iter().for_each(&mut add);
            }
        }
        for reply in snapshot.heads {
            if let Reply::Metadata(metadata) = reply? {
                add(rows::decode_metadata(metadata));
            }
        }
        Ok(all)
    }

    pub fn exemplars(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<BTreeMap<Labels, Vec<Exemplar>>, QueryError> {
        let range = self.retention.clip(Signal::Metrics, range);
        let snapshot = self.snapshot(&self.head_query(SelectKind::Exemplars, matchers, range))?;
        let hidden = snapshot.hidden.clone();
        let mut all: BTreeMap<Labels, Vec<Exemplar>> = BTreeMap::new();
        self.backends.object_readers.open_all(Signal::Metrics, &snapshot.objects, &self.tenant, &self.budget)?;
        for object in &snapshot.objects {
            if let Some(reader) = self.backends.object_readers.metrics(object, &self.tenant, &self.budget)? {
                for (labels, exemplars) in reader.exemplars(matchers, range).map_err(in_object(object))? {
                    all.entry(labels).or_default().extend(exemplars);
                }
            }
        }
        for reply in snapshot.heads {
            if let Reply::Exemplars(message) = reply? {
                let (labels, exemplars) = rows::decode_exemplars(message)?;
                all.entry(labels).or_default().extend(exemplars);
            }
        }
        all.retain(|labels, exemplars| {
            hidden.remove_exemplars(labels, exemplars);
            !exemplars.is_empty()
        });
        let sizes = all.iter().map(|(labels, of)| labels.packed().len() + of.len() * size_of::<Exemplar>());
        self.budget.hold(sizes.sum())?;
        all.values_mut().for_each(|exemplars| exemplars.sort_by_key(|e| e.time));
        Ok(all)
    }
}

impl SeriesSource for TenantRows {
    fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        let mut runs = self.select_runs(matchers, range, 1)?;
        Ok(runs.pop().unwrap_or_else(|| Box::new(std::iter::empty())))
    }

    fn select_runs(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        ways: usize,
    ) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        self.select_runs_with_hints(matchers, range, ways, &SelectHints::default())
    }

    fn select_runs_with_hints(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        ways: usize,
        interest: &SelectHints,
    ) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        let range = self.retention.clip(Signal::Metrics, range);
        let (snapshot, hints) = self.series_snapshot(matchers, range, interest)?;
        let found = series_pushdown::find_matched_objects(
            &self.backends,
            &self.tenant,
            &snapshot.objects,
            matchers,
            &self.budget,
        )?;
        let (heads, charge) = head_series::read_head_series(snapshot.heads, &self.budget)?;
        let charge = Arc::new(charge);
        let charged = |run| Box::new(charge.clone().hold_during(run)) as SeriesIter<'_>;
        let look = series_partitions::columns_to_read(&hints);
        let runs = series_partitions::partition_series(found, heads, range, ways, self.backends.splits, &look)?
            .into_iter()
            .map(charged);
        Ok(runs.map(|run| visible_rows::filter_series(snapshot.hidden.clone(), run)).collect())
    }

    fn push_down(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        task: &[u8],
    ) -> Result<Option<PushdownPlan<'_>>, SourceError> {
        let range = self.retention.clip(Signal::Metrics, range);
        if let Some(closed) = &self.closed {
            return Ok(self.share_series_with_peers(closed, matchers, range, task)?);
        }
        let in_heads = self.budget.run_until_cancelled(self.fold_series_in_heads(matchers, range, task));
        Ok(self.runtime.block_on(in_heads)?.map(PushdownPlan::finished))
    }

    fn pushdown_start(&self, matchers: &[Matcher], range: TimeRange) -> Option<i64> {
        // If the range is closed, peers can evaluate all of it.
        if self.closed.is_some() {
            return None;
        }
        let range = self.retention.clip(Signal::Metrics, range);
        let newest = self.backends.catalog.last_fetched().newest_time(Signal::Metrics, &self.tenant, range);
        let Some(newest) = newest else { return Some(range.min) };
        (newest < range.max && !self.has_few_samples_after(newest, matchers, range)).then(|| newest + 1)
    }
}
