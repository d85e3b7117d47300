//! Finds the route of a push, and brings its batches to shards that have taken that route.

use crate::budget::InflightClaim;
use crate::checked_push::CheckedPush;
use crate::distributor::Distributor;
use crate::error::PushError;
use crate::routed_batch::{BodyShard, RoutedBatch};
use crate::shard_batches::BatchBuilder;
use crate::shard_queues::{AppendOutcome, SendTiming};
use crate::tenant_states::TenantState;
use control::ring::{home_shard, tenant_shards};
use control::tenant_route::TenantRoute;
use futures::future::join_all;
use model::{ShardId, Signal, lock};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tenancy::{ShardSetting, TenantAccess, WriteAccess};
use tokio::time::{Instant, timeout};
use wire::batch::BodyFormat;

/// An append takes longer only if its shard is overloaded or has no leader.
const SILENT_SHARD_WAIT: Duration = Duration::from_secs(2);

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

        let tenant = self.find_tenant_state(admitted);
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

        let builder = BatchBuilder { admitted, queues: self.shard_queues() };
        let batches = builder.build_batches(&route, body_shard, push)?;
        Ok(batches.into_iter().map(|(shard, batch)| RoutedBatch { shard, batch, route: id }).collect())
    }

    fn find_tenant_state(&self, admitted: &TenantAccess<WriteAccess>) -> Arc<TenantState> {
        self.tenant_states().get_or_create(admitted.tenant(), admitted.limits().ingestion_burst.0)
    }

    fn find_route(&self, admitted: &TenantAccess<WriteAccess>, format: BodyFormat) -> Result<TenantRoute, PushError> {
        let own = self.find_own_route(admitted, format)?;
        let tenant = self.find_tenant_state(admitted);
        Ok(lock(&tenant.adopted_routes).choose_route(format.signal(), own, Instant::now()))
    }

    /// Returns the route that this distributor's settings and its view of the load ask for.
    fn find_own_route(
        &self,
        admitted: &TenantAccess<WriteAccess>,
        format: BodyFormat,
    ) -> Result<TenantRoute, PushError> {
        let shards = self.find_shards(admitted, format.signal())?;
        let mut busy_streams = Vec::new();
        if shards.len() > 1 && format == BodyFormat::LokiPush {
            busy_streams = lock(&self.find_tenant_state(admitted).busy_streams).list(Instant::now());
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
        Ok(tenant_shards(tenant, signal, total, count))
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
        if let Some(routed) = batches.first() {
            self.retry_own_route(admitted, routed.batch.header.format)?;
        }

        let queues = self.shard_queues();
        let deadline = queues.new_deadline();
        let mut timing = SendTiming { send_at, deadline, is_piece: batches.len() > 1 };
        let mut outcomes = Vec::with_capacity(batches.len());
        while !batches.is_empty() {
            let routed_format =
                batches.iter().find(|routed| routed.route != 0).map(|routed| routed.batch.header.format);
            let mut appending =
                pin!(join_all(batches.into_iter().map(|routed| queues.append(routed, claim.clone(), timing))));
            let answers = match routed_format {
                None => appending.await,
                Some(format) => match timeout(SILENT_SHARD_WAIT, &mut appending).await {
                    Ok(answers) => answers,
                    Err(_) => {
                        self.check_route(admitted, format)?;
                        appending.await
                    }
                },
            };

            let mut returned = Vec::new();
            for answer in answers {
                match answer.map_err(PushError::Append)? {
                    (outcome, routed) if outcome.needs_route => returned.push(routed),
                    (outcome, _) => outcomes.push(outcome),
                }
            }

            batches = self.reroute(admitted, returned, deadline).await?;
            timing.send_at = None;
        }
        Ok(outcomes)
    }

    /// Returns what to send in place of the batches of a push whose shards have another route.
    async fn reroute(
        self: &Arc<Self>,
        admitted: &TenantAccess<WriteAccess>,
        returned: Vec<RoutedBatch>,
        deadline: Instant,
    ) -> Result<Vec<RoutedBatch>, PushError> {
        let Some(format) = returned.first().map(|routed| routed.batch.header.format) else { return Ok(returned) };
        let route = self.find_route(admitted, format)?;
        let asked = route.id();
        let shards = returned.iter().filter(|routed| routed.route == asked).map(|routed| routed.shard);
        let answers = join_all(shards.map(|shard| self.request_route(admitted, shard, &route, deadline))).await;

        // A shard that fails does not matter if another has named the route in force.
        let newest = self.find_route(admitted, format)?.id();
        if newest == asked {
            for answer in answers {
                answer?;
            }
        }

        let (mut batches, outdated): (Vec<_>, Vec<_>) = returned.into_iter().partition(|routed| routed.route == newest);
        for routed in outdated {
            let this = Arc::clone(self);
            let access = admitted.clone();
            let divide =
                move || this.divide_push(&access, CheckedPush::of_batch(routed.batch).map_err(PushError::Body)?, None);
            batches.extend(self.run_check(Some(admitted.tenant()), divide).await?);
        }
        Ok(batches)
    }

    /// Returns whether the route is in force now. If not, adopts the one that is.
    async fn request_route(
        &self,
        admitted: &TenantAccess<WriteAccess>,
        shard: ShardId,
        route: &TenantRoute,
        deadline: Instant,
    ) -> Result<bool, PushError> {
        let taking = self.shard_queues().take_route(shard, admitted.tenant(), route, deadline);
        let in_force = taking.await.map_err(PushError::Append)?;
        if in_force == *route {
            return Ok(true);
        }
        lock(&self.find_tenant_state(admitted).adopted_routes).adopt(shard, in_force, Instant::now());
        Ok(false)
    }

    /// Asks the tenant's home for the route in force. A shard that does not answer may not be one of its shards, and the
    /// next pushes then do without it.
    fn check_route(
        self: &Arc<Self>,
        admitted: &TenantAccess<WriteAccess>,
        format: BodyFormat,
    ) -> Result<(), PushError> {
        let signal = format.signal();
        let route = self.find_route(admitted, format)?;
        let Some(home) = home_shard(admitted.tenant(), signal, self.shard_queues().shards().count(signal)) else {
            return Ok(());
        };
        let tenant = self.find_tenant_state(admitted);
        if route.shards == [home.index] || !lock(&tenant.adopted_routes).begin_check(signal, Instant::now()) {
            return Ok(());
        }

        let this = Arc::clone(self);
        let access = admitted.clone();
        tokio::spawn(
            async move { this.request_route(&access, home, &route, this.shard_queues().new_deadline()).await },
        );
        Ok(())
    }

    /// While the distributor uses an adopted route, asks for its own from time to time. No push waits for that.
    fn retry_own_route(
        self: &Arc<Self>,
        admitted: &TenantAccess<WriteAccess>,
        format: BodyFormat,
    ) -> Result<(), PushError> {
        let tenant = self.find_tenant_state(admitted);
        let Some(shard) = lock(&tenant.adopted_routes).begin_retry(format.signal(), Instant::now()) else {
            return Ok(());
        };
        let own = self.find_own_route(admitted, format)?;
        let this = Arc::clone(self);
        let access = admitted.clone();
        tokio::spawn(async move {
            let deadline = this.shard_queues().new_deadline();
            if matches!(this.request_route(&access, shard, &own, deadline).await, Ok(true)) {
                lock(&tenant.adopted_routes).forget(shard.signal);
            }
        });
        Ok(())
    }
}
