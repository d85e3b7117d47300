//! Finds the route of a push, and brings its batches to shards that have taken that route.

use crate::budget::InflightClaim;
use crate::checked_push::CheckedPush;
use crate::distributor::Distributor;
use crate::error::PushError;
use crate::shard_batches::BatchBuilder;
use crate::shard_queues::{AppendOutcome, SendTiming};
use crate::tenant_route::{BodyShard, RoutedBatch, TenantRoute};
use futures::future::join_all;
use model::{Signal, lock};
use std::sync::Arc;
use tenancy::{ShardSetting, TenantAccess, WriteAccess};
use tokio::time::Instant;
use wire::batch::BodyFormat;

impl Distributor {
    /// Counts the streams of a push, and divides it among the tenant's shards.
    pub(crate) fn route_push(
        &self,
        admitted: &TenantAccess<WriteAccess>,
        push: CheckedPush,
        body_shard: Option<&BodyShard>,
    ) -> Result<Vec<RoutedBatch>, PushError> {
        if !push.streams.is_empty() {
            self.count_streams(admitted, &push)?;
        }
        self.divide_push(admitted, push, body_shard)
    }

    fn count_streams(&self, admitted: &TenantAccess<WriteAccess>, push: &CheckedPush) -> Result<(), PushError> {
        let limits = admitted.limits();
        let shards = self.find_shards(admitted, push.format.signal())?.len();
        let sizes = wire::loki::streams(&push.body).flatten().map(|stream| stream.message().len() as u64);
        let streams = Vec::from_iter(push.streams.iter().map(|stream| stream.key).zip(sizes));

        let tenant = self.tenant_states().get_or_create(admitted.tenant(), limits.ingestion_burst.0);
        let mut busy = lock(&tenant.busy_streams);
        busy.record_push(&streams, shards, limits.shards == ShardSetting::Auto, Instant::now());
        if busy.has_announcements() {
            self.tenant_states().has_news.notify_one();
        }
        Ok(())
    }

    fn divide_push(
        &self,
        admitted: &TenantAccess<WriteAccess>,
        push: CheckedPush,
        body_shard: Option<&BodyShard>,
    ) -> Result<Vec<RoutedBatch>, PushError> {
        let route = self.find_route(admitted, push.format)?;
        let limits = admitted.limits();
        let has_order = !push.streams.is_empty() && body_shard.is_none();
        let has_limit = !push.series.is_empty() && limits.max_series.or(limits.max_series_per_metric).is_some();
        let id = if has_order || has_limit { route.id() } else { 0 };

        let queues = self.shard_queues();
        let builder = BatchBuilder { admitted, compression: queues.compression(), queues };
        let batches = builder.build_batches(&route, body_shard, push)?;
        Ok(batches.into_iter().map(|(shard, batch)| RoutedBatch { shard, batch, route: id }).collect())
    }

    fn find_route(&self, admitted: &TenantAccess<WriteAccess>, format: BodyFormat) -> Result<TenantRoute, PushError> {
        let shards = self.find_shards(admitted, format.signal())?;
        let mut busy_streams = Vec::new();
        if shards.len() > 1 && format == BodyFormat::LokiPush {
            let tenant = self.tenant_states().get_or_create(admitted.tenant(), admitted.limits().ingestion_burst.0);
            busy_streams = lock(&tenant.busy_streams).list(Instant::now());
        }
        Ok(TenantRoute { shards, busy_streams })
    }

    fn find_shards(&self, admitted: &TenantAccess<WriteAccess>, signal: Signal) -> Result<Vec<u32>, PushError> {
        let counts = self.shard_queues().shards();
        let has_initial_shards = || Signal::INITIAL.iter().any(|initial| counts.count(*initial) > 0);
        let total = match counts.count(signal) {
            0 if !signal.is_initial() && has_initial_shards() => return Err(PushError::SignalNotStarted { signal }),
            0 => return Err(PushError::NoShards { signal }),
            total => total,
        };
        let tenant = admitted.tenant();
        let count = admitted.limits().count_shards(signal, self.shard_queues().shards_by_load(tenant, signal));
        Ok(control::ring::tenant_shards(tenant, signal, total, count))
    }

    /// Appends all batches concurrently. If one shard stores its part and another fails, the push fails. When the
    /// client retries it, the first shard recognizes its batch by the content hash.
    pub(crate) async fn deliver_batches(
        self: &Arc<Self>,
        admitted: &TenantAccess<WriteAccess>,
        mut batches: Vec<RoutedBatch>,
        claim: &Arc<InflightClaim>,
        send_at: Option<Instant>,
    ) -> Result<Vec<AppendOutcome>, PushError> {
        let queues = self.shard_queues();
        let deadline = queues.new_deadline();
        let mut timing = SendTiming { send_at, deadline, is_piece: batches.len() > 1 };
        let mut outcomes = Vec::with_capacity(batches.len());
        while !batches.is_empty() {
            let answers =
                join_all(batches.into_iter().map(|routed| queues.append(routed, claim.clone(), timing))).await;
            let mut returned = Vec::new();
            for answer in answers {
                match answer.map_err(PushError::Append)? {
                    (outcome, routed) if outcome.needs_route => returned.push(routed),
                    (outcome, _) => outcomes.push(outcome),
                }
            }

            batches = Vec::new();
            for routed in join_all(returned.into_iter().map(|routed| self.reroute(admitted, routed, deadline))).await {
                batches.extend(routed?);
            }
            timing.send_at = None;
        }
        Ok(outcomes)
    }

    /// Returns what to send in place of a batch whose shard has another route.
    async fn reroute(
        self: &Arc<Self>,
        admitted: &TenantAccess<WriteAccess>,
        routed: RoutedBatch,
        deadline: Instant,
    ) -> Result<Vec<RoutedBatch>, PushError> {
        let route = self.find_route(admitted, routed.batch.header.format)?;
        if route.id() == routed.route {
            let taking = self.shard_queues().take_route(routed.shard, route.encode_change(&routed), deadline);
            taking.await.map_err(PushError::Append)?;
            return Ok(vec![routed]);
        }

        let this = Arc::clone(self);
        let access = admitted.clone();
        let divide =
            move || this.divide_push(&access, CheckedPush::of_batch(routed.batch).map_err(PushError::Body)?, None);
        self.run_check(Some(admitted.tenant()), divide).await
    }
}
