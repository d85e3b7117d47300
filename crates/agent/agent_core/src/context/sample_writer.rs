//! Collects the samples of many sources into few requests.

use super::sample_request::{LABEL_FIELD, NAME_FIELD, SERIES_FIELD, SampleRequest, put_label};
use crate::context::ended_series::{EndedSeries, PlannedMarker};
use crate::context::route::OutputRoute;
use crate::outbox::{BodyFormat, Outbox, OutboxCommit, OverflowPolicy, RequestBody, RequestEncoding};
use crate::status::StatusBoard;
use encoding::protobuf::{for_each_field, put_bytes};
use model::clock::unix_millis;
use model::{TenantId, lock};
use node::StopSignal;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tenancy::{RelabelOutcome, RelabelRules};
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::Instant;

/// The size of a request before compression. A source writes at most about this much at once.
pub const SAMPLE_BATCH_BYTES: usize = 512 << 10;
/// How long a sample may wait for others.
const SAMPLE_BATCH_WAIT: Duration = Duration::from_secs(1);

pub type TenantRequests = Vec<(Option<TenantId>, SampleRequest)>;

/// Cheap to clone. The samples of one caller stay in order.
#[derive(Clone)]
pub struct SampleWriter(Arc<SharedBatches>);

struct SharedBatches {
    outbox: Outbox,
    status: StatusBoard,
    routes: Mutex<Arc<[OutputRoute]>>,
    ended: Mutex<EndedSeries>,
    batches: Mutex<HashMap<Option<TenantId>, SampleRequest>>,
    /// Held from taking batches until they are committed, so that a later batch cannot overtake them.
    commit_turn: AsyncMutex<()>,
}

/// The series that a source has written last. Two intervals after this is dropped, those that no other source has
/// continued get a staleness marker, unless the agent has stopped.
pub struct LiveSeries {
    writer: SampleWriter,
    interval: Duration,
    requests: TenantRequests,
}

impl LiveSeries {
    /// Writes the samples of one interval. Their series replace the earlier ones.
    pub async fn write(&mut self, requests: TenantRequests) {
        for (tenant, request) in &requests {
            self.writer.write(tenant.as_ref(), &request.bytes, request.samples).await;
        }
        self.replace(requests);
    }

    /// For series that were written in another way. Only their labels matter.
    pub fn replace(&mut self, requests: TenantRequests) {
        self.requests = requests;
    }
}

impl Drop for LiveSeries {
    fn drop(&mut self) {
        // The last samples may have the current time.
        let marker = PlannedMarker { time: unix_millis() + 1, due: Instant::now() + 2 * self.interval };
        let mut ended = lock(&self.writer.0.ended);
        self.requests.iter().for_each(|(tenant, request)| ended.add(tenant.as_ref(), &request.bytes, marker));
    }
}

impl SampleWriter {
    pub fn new(outbox: Outbox, status: StatusBoard, routes: Arc<[OutputRoute]>) -> SampleWriter {
        SampleWriter(Arc::new(SharedBatches {
            outbox,
            status,
            routes: Mutex::new(routes),
            ended: Mutex::default(),
            batches: Mutex::default(),
            commit_turn: AsyncMutex::new(()),
        }))
    }

    /// Applies to all samples that are not committed yet.
    pub fn set_routes(&self, routes: Arc<[OutputRoute]>) {
        *lock(&self.0.routes) = routes;
    }

    /// For a source that writes all its series once an `interval`.
    pub fn live_series(&self, interval: Duration) -> LiveSeries {
        LiveSeries { writer: self.clone(), interval, requests: Vec::new() }
    }

    /// Adds fields of an uncompressed remote write 1.0 request: series with sorted labels, and metadata. Waits only
    /// while a full batch is written to disk.
    pub async fn write(&self, tenant: Option<&TenantId>, request: &[u8], samples: u64) {
        lock(&self.0.ended).remove_continued(tenant, request);
        let tenant = tenant.cloned();
        loop {
            {
                let mut batches = lock(&self.0.batches);
                let batch = batches.entry(tenant.clone()).or_default();
                if batch.bytes.is_empty() || batch.bytes.len() + request.len() <= SAMPLE_BATCH_BYTES {
                    batch.bytes.extend_from_slice(request);
                    batch.samples += samples;
                    return;
                }
            }
            self.commit_batches(|other| *other == tenant).await;
        }
    }

    /// Commits all batches.
    pub async fn flush(&self) {
        self.commit_batches(|_| true).await;
    }

    /// Flushes every second. The owner flushes once more after the sources have stopped.
    pub async fn flush_until(self, mut stop: StopSignal) {
        while tokio::time::timeout(SAMPLE_BATCH_WAIT, stop.wait()).await.is_err() {
            let markers = lock(&self.0.ended).take_due_markers(Instant::now());
            for (tenant, marker) in markers {
                self.write(tenant.as_ref(), &marker, 1).await;
            }
            self.flush().await;
        }
    }

    async fn commit_batches(&self, is_wanted: impl Fn(&Option<TenantId>) -> bool) {
        let _turn = self.0.commit_turn.lock().await;
        let batches: Vec<_> = lock(&self.0.batches).extract_if(|tenant, _| is_wanted(tenant)).collect();
        let routes = Arc::clone(&lock(&self.0.routes));
        let mut bodies = Vec::new();
        let mut bytes = 0;
        for (tenant, batch) in batches {
            for body in routes.iter().filter_map(|route| build_body(route, tenant.as_ref(), &batch)) {
                if body.bytes.len() > crate::outbox::MAX_BODY_BYTES - SAMPLE_BATCH_BYTES {
                    self.0.status.count_lost_rows(tenant.as_ref(), "too_large", body.rows);
                    continue;
                }
                bytes += body.bytes.len();
                bodies.push(body);
                if bytes >= SAMPLE_BATCH_BYTES {
                    self.commit(std::mem::take(&mut bodies)).await;
                    bytes = 0;
                }
            }
        }
        self.commit(bodies).await;
    }

    async fn commit(&self, bodies: Vec<RequestBody>) {
        if !bodies.is_empty() {
            // This fails only if the outbox has ended, and then the agent stops.
            let _ = self.0.outbox.commit(OutboxCommit { bodies, positions: Vec::new() }).await;
        }
    }
}

fn build_body(route: &OutputRoute, tenant: Option<&TenantId>, batch: &SampleRequest) -> Option<RequestBody> {
    let relabeled = (!route.sample_rules.is_empty()).then(|| relabel_batch(batch, &route.sample_rules));
    let SampleRequest { bytes: request, samples } = relabeled.as_ref().unwrap_or(batch);
    (!request.is_empty()).then(|| RequestBody {
        queue: route.queue(tenant, BodyFormat::RemoteWrite, OverflowPolicy::DropOldest),
        encoding: RequestEncoding::SnappyProtobuf,
        rows: *samples,
        bytes: encoding::snappy::compress(request),
    })
}

fn relabel_batch(batch: &SampleRequest, rules: &RelabelRules) -> SampleRequest {
    let mut result = SampleRequest { bytes: Vec::with_capacity(batch.bytes.len()), samples: batch.samples };
    for_each_field(&batch.bytes, |field, raw| {
        let Some(series) = field.bytes().ok().filter(|_| field.number == SERIES_FIELD) else {
            return result.bytes.extend_from_slice(raw);
        };
        let (labels, mut message) = split_series(series);
        match rules.apply(&labels) {
            RelabelOutcome::Unchanged => result.bytes.extend_from_slice(raw),
            RelabelOutcome::Dropped => result.samples = result.samples.saturating_sub(1),
            RelabelOutcome::Changed(labels) => {
                let samples = std::mem::take(&mut message);
                for (name, value) in labels {
                    put_label(&mut message, &name, &value);
                }
                message.extend(samples);
                put_bytes(&mut result.bytes, SERIES_FIELD, &message);
            }
        }
    });
    result
}

/// Returns the labels of a series, and its other fields.
fn split_series(series: &[u8]) -> (Vec<(&str, &str)>, Vec<u8>) {
    let mut labels = Vec::new();
    let mut others = Vec::new();
    for_each_field(series, |field, raw| {
        let Some(label) = field.bytes().ok().filter(|_| field.number == LABEL_FIELD) else {
            return others.extend_from_slice(raw);
        };
        let mut pair = ("", "");
        for_each_field(label, |part, _| match part.number {
            NAME_FIELD => pair.0 = part.text().unwrap_or_default(),
            _ => pair.1 = part.text().unwrap_or_default(),
        });
        labels.push(pair);
    });
    (labels, others)
}
