//! Distributes aggregations over closed time ranges among the queriers. Each evaluates one partition of the series in
//! all objects. Closed ranges do not change, so the names of the objects define what to read.
//!
//! If a querier is busy, fails or runs another version, the caller evaluates its partition itself.

use crate::backends::split_thresholds::SplitThresholds;
use crate::error::QueryError;
use crate::metric_rows::closed_range::ClosedRange;
use crate::metric_rows::series_partitions::{self, MatchedObject, MatchedObjects};
use crate::pushdown::peer_tasks::{PeerTasks, ReplySender, collect_partial_result, read_cost};
use crate::querier::{Querier, QueryBackends};
use crate::read_control::parallel_reads::map_in_parallel;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::tenant_rows::TenantRows;
use bytes::Bytes;
use catalog::ObjectName;
use eval::source::{PushdownPlan, RemoteResults, SelectHints, SeriesIter, SeriesSource, SourceError};
use metrics::SeriesProjection;
use model::{ByteSize, Labels, Matcher, TenantId, TimeRange};
use promql::PromqlOptions;
use std::sync::{Arc, Mutex, PoisonError};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};
use transport::v1::slices_client::SlicesClient;
use transport::v1::slices_server::{Slices, SlicesServer};
use transport::v1::{LogTaskRequest, PeerTaskReply, SeriesTaskRequest};
use transport::{link::MAX_MESSAGE_BYTES, rows};

impl TenantRows {
    /// Sends partitions to other queriers. Returns `None` if there are no others, or the query is too small.
    pub(crate) fn share_series_with_peers(
        &self,
        closed: &ClosedRange,
        matchers: &[Matcher],
        range: TimeRange,
        task: &[u8],
    ) -> Result<Option<PushdownPlan<'_>>, QueryError> {
        let peers = self.backends.peers.available();
        let hides = closed.delete_requests(&self.tenant, range).next().is_some();
        let Some(objects) = closed.objects(&self.tenant, range).filter(|_| !peers.is_empty() && !hides) else {
            return Ok(None);
        };
        let mut rest = find_matched_objects(&self.backends, &self.tenant, &objects, matchers, &self.budget)?;
        let splits = self.backends.splits;
        let bounds = series_partitions::partition_bounds(&rest, 1 + peers.len(), splits)?;
        let Some(first) = bounds.first() else { return Ok(None) };
        let own = series_partitions::split_off_before(&mut rest, first)?;
        let mut tasks = PeerTasks::new();
        for (number, (from, (name, link))) in bounds.iter().zip(peers).enumerate() {
            let before = bounds.get(number + 1);
            let partition = match before {
                Some(before) => series_partitions::split_off_before(&mut rest, before)?,
                None => std::mem::take(&mut rest),
            };
            let packed = |labels: &Labels| Bytes::copy_from_slice(labels.packed());
            let request = SeriesTaskRequest {
                tenant: self.tenant.to_string(),
                objects: objects.clone(),
                matchers: rows::encode_matchers(matchers),
                min_time: range.min,
                max_time: range.max,
                start: Some(packed(from)),
                end: before.map(packed),
                task: Bytes::copy_from_slice(task),
                max_bytes: self.budget.limit(),
                max_read: self.budget.remaining_read(),
            };
            let reading = self.budget.clone();
            tasks.spawn(self, name, partition, async move {
                let mut client = SlicesClient::new(link).max_decoding_message_size(MAX_MESSAGE_BYTES);
                collect_partial_result(client.fold(request).await?.into_inner(), &reading).await
            });
        }
        let read = move |partition, ways| {
            series_partitions::partition_series(
                partition,
                Vec::new(),
                range,
                ways,
                splits,
                &SeriesProjection::default(),
            )
        };
        let wait = move || {
            let (results, unfinished) = tasks.join_all(self)?;
            let mut declined = Vec::new();
            for partition in unfinished {
                declined.extend(read(partition, 1)?);
            }
            Ok(RemoteResults { results, declined })
        };
        Ok(Some(PushdownPlan {
            local: Some(Box::new(move |ways| Ok(read(own, ways)?))),
            finished: Vec::new(),
            remote: Some(Box::new(wait)),
        }))
    }
}

/// Returns the tenant's series in some objects that match all matchers.
pub fn find_matched_objects(
    backends: &QueryBackends,
    tenant: &TenantId,
    objects: &[String],
    matchers: &[Matcher],
    reading: &Arc<ReadBudget>,
) -> Result<MatchedObjects, QueryError> {
    let is_far = |name: &String| !backends.object_readers.has_metrics(name, tenant);
    let catalog = backends.catalog.last_fetched();
    let times = |name: &str| {
        let segment = catalog.segment(name).and_then(|segment| segment.tenant(tenant));
        let block = || catalog.block(name).map(|block| TimeRange::new(block.min, block.max));
        segment.map(|entry| TimeRange::new(entry.min, entry.max)).or_else(block).unwrap_or(TimeRange::ALL)
    };
    let found = map_in_parallel(objects, is_far, |name| {
        reading.check()?;
        let reader = backends.object_readers.metrics(name, tenant, reading)?;
        reader.map(|reader| MatchedObject::find_series(&reader, name, times(name), matchers, reading)).transpose()
    })?;
    Ok(found.into_iter().flatten().collect())
}

/// The partition that another querier wants to have evaluated. It can be read once.
struct PeerSeriesSource {
    found: Mutex<MatchedObjects>,
    range: TimeRange,
    splits: SplitThresholds,
}

impl SeriesSource for PeerSeriesSource {
    fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        Ok(self.select_runs(matchers, range, 1)?.pop().unwrap_or_else(|| Box::new(std::iter::empty())))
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
        _: &[Matcher],
        range: TimeRange,
        ways: usize,
        interest: &SelectHints,
    ) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        let found = std::mem::take(&mut *self.found.lock().unwrap_or_else(PoisonError::into_inner));
        Ok(series_partitions::partition_series(
            found,
            Vec::new(),
            range.intersect(self.range),
            ways,
            self.splits,
            &series_partitions::columns_to_read(interest),
        )?)
    }
}

impl Querier {
    /// Returns the gRPC service with which other queriers start tasks.
    pub(crate) fn peer_task_service(&self) -> SlicesServer<Querier> {
        SlicesServer::new(self.clone())
    }

    fn answer_fold_series(&self, request: SeriesTaskRequest, replies: &ReplySender) -> Result<(), QueryError> {
        let bad = |why: &dyn std::fmt::Display| QueryError::bad_input(why.to_string());
        let tenant = TenantId::new(&request.tenant).map_err(|e| bad(&e))?;
        if let Some(strange) = request.objects.iter().find(|name| ObjectName::parse(name).is_none()) {
            return Err(QueryError::bad_input(format!("{strange:?} is not the name of a segment or block")));
        }
        let matchers = rows::decode_matchers(request.matchers)?;
        let channel = replies.clone();
        let is_cancelled: Arc<dyn Fn() -> bool + Send + Sync> = Arc::new(move || channel.is_closed());
        let shared_memory = Some(self.state.compute.memory().new_query());
        let most = ByteSize(request.max_bytes);
        let most_read = ByteSize(request.max_read);
        let reading = ReadBudget::with_shared_memory(shared_memory.clone(), most, most_read, is_cancelled.clone());
        let mut found = find_matched_objects(&self.state.backends, &tenant, &request.objects, &matchers, &reading)?;
        if let Some(from) = request.start {
            series_partitions::split_off_before(&mut found, &rows::decode_labels(&from)?)?;
        }
        if let Some(before) = request.end {
            found = series_partitions::split_off_before(&mut found, &rows::decode_labels(&before)?)?;
        }
        let options = PromqlOptions {
            max_memory: usize::try_from(request.max_bytes).unwrap_or(usize::MAX),
            shared_memory,
            is_cancelled,
            spare_threads: self.state.compute.spare_core_fn(),
            ..PromqlOptions::default()
        };
        let slice = PeerSeriesSource {
            found: Mutex::new(found),
            range: TimeRange::new(request.min_time, request.max_time),
            splits: self.state.backends.splits,
        };
        promql::evaluate_task(&slice, &request.task, &options, &mut |message| replies.send_partial(message))?;
        Ok(replies.send(read_cost(&reading))?)
    }
}

#[tonic::async_trait]
impl Slices for Querier {
    type FoldStream = ReceiverStream<Result<PeerTaskReply, Status>>;

    async fn fold(&self, request: Request<SeriesTaskRequest>) -> Result<Response<Self::FoldStream>, Status> {
        let request = request.into_inner();
        self.run_peer_task(&request.tenant.clone(), move |querier, replies| {
            querier.answer_fold_series(request, replies)
        })
    }

    type FoldLinesStream = Self::FoldStream;

    async fn fold_lines(&self, request: Request<LogTaskRequest>) -> Result<Response<Self::FoldStream>, Status> {
        let request = request.into_inner();
        self.run_peer_task(&request.tenant.clone(), move |querier, replies| querier.answer_fold_lines(request, replies))
    }
}
