//! Lets a tenant's rows change their shards without losing their order, or their places within a limit of series.
//!
//! A distributor names the **route** of each batch: a hash of all that decides which shard gets which rows. A shard stores
//! the batches of one route at a time, and takes another in these steps:
//!
//! 1. It asks the tenant's home shard to yield, and then all shards that the home names.
//! 2. Each of them stops storing other routes. It flushes the lines that they have left, which then precede all later
//!    ones. It names the series that move to the asking shard.
//! 3. The shard keeps room for these series, and stores the route's batches.
//!
//! The home knows every shard that has taken a route, because each has asked it. A new leader of the home knows those with
//! unflushed rows, from `guest_tenants`.

use crate::append::REPLAY_TIMEOUT;
use crate::control::ControlReplica;
use crate::error::{IngesterError, bad_request};
use crate::open_shards::OpenShards;
use crate::peers::IngesterPeers;
use crate::select::CONFIRM_TIMEOUT;
use crate::shard::{CurrentRoute, LocalShard, RoutePermit, RouteVerdict};
use control::ring::home_shard;
use control::shard_tenants::ShardTenants;
use futures::future::join_all;
use model::{ShardId, TenantId, lock};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tenancy::{LimitTable, SeriesShare};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};
use transport::{rows, v1};

/// Pushes go on without a shard that has had no leader, or no object store, for this long. Agents give up after ten seconds.
const MAX_OUTAGE_WAIT: Duration = Duration::from_secs(6);
/// They wait this long for a shard that is busy encoding. Some time out meanwhile, and are sent again.
const MAX_FLUSH_WAIT: Duration = Duration::from_secs(60);
/// A distributor with an outdated route looks for a newer one after this pause.
const OUTDATED_PAUSE: Duration = Duration::from_millis(50);

pub struct RouteChanges {
    pub control: ControlReplica,
    pub shards: Arc<OpenShards>,
    pub peers: IngesterPeers,
    pub limits: Arc<LimitTable>,
}

/// A route that one shard takes.
pub struct TakenRoute {
    pub shard: ShardId,
    pub tenant: TenantId,
    pub id: u64,
    /// The series that the shard gets by it.
    pub share: SeriesShare,
}

impl TakenRoute {
    pub fn decode(change: v1::RouteChange) -> Result<TakenRoute, tonic::Status> {
        let position = Some(change.position as usize);
        Ok(TakenRoute {
            shard: rows::decode_shard(change.shard).map_err(bad_request)?,
            tenant: TenantId::new(&change.tenant).map_err(bad_request)?,
            id: change.route,
            share: SeriesShare { shards: change.shard_count as usize, position, ..SeriesShare::default() },
        })
    }

    fn encode(&self) -> v1::RouteChange {
        v1::RouteChange {
            shard: Some(rows::encode_shard(self.shard)),
            tenant: self.tenant.to_string(),
            route: self.id,
            shard_count: self.share.shards as u32,
            position: self.share.position.unwrap_or(0) as u32,
        }
    }
}

/// Some shard has left the route for a newer one.
struct OutdatedRoute;

impl RouteChanges {
    /// A batch with route 0 is always stored.
    pub fn admit(&self, shard: &LocalShard, tenant: &TenantId, route: u64) -> RouteVerdict {
        if route == 0 {
            return RouteVerdict::Store(RoutePermit::default());
        }
        let now = Instant::now();
        // Most tenants have only their home, and need no call.
        let is_new = !lock(&shard.routes).knows(tenant);
        if is_new && self.list_shards(shard, tenant).iter().all(|index| *index == shard.id.index) {
            let earlier_rows_through = shard.tenant_rows_through(tenant);
            lock(&shard.routes).take_first(tenant, route, earlier_rows_through, now);
        }
        lock(&shard.routes).admit(tenant, route, now)
    }

    /// Also returns without an error if the route is outdated. Its batches are then refused again.
    pub async fn take_route(self: Arc<Self>, route: TakenRoute) -> Result<(), IngesterError> {
        let shard = self.shards.find(route.shard)?;
        shard.wait_until_serving(REPLAY_TIMEOUT).await?;
        let current = lock(&shard.routes).change(&route.tenant, route.id, shard.id.index, Instant::now());

        // A task of its own, so that the change ends although each caller may give up earlier.
        let taking = tokio::spawn(async move {
            let current = current.ok_or(OutdatedRoute)?;
            current.taken.get_or_try_init(|| self.collect_yields(&shard, &route, &current)).await.copied()
        });
        if !matches!(taking.await, Ok(Ok(_))) {
            sleep(OUTDATED_PAUSE).await;
        }
        Ok(())
    }

    async fn collect_yields(
        &self,
        shard: &Arc<LocalShard>,
        route: &TakenRoute,
        current: &Arc<CurrentRoute>,
    ) -> Result<Option<SeriesShare>, OutdatedRoute> {
        let tenant = &route.tenant;
        current.end_earlier_appends(|| shard.tenant_rows_through(tenant)).await;

        let mut asked = BTreeSet::from([shard.id.index]);
        let mut known = self.list_shards(shard, tenant);
        let mut series = Vec::new();
        let home = self.find_home(shard.id, tenant);
        loop {
            // The home comes first, so that it decides between two routes that are taken at once.
            let next = if asked.contains(&home) { &known - &asked } else { BTreeSet::from([home]) };
            if !lock(&shard.routes).is_current(tenant, current) {
                return Err(OutdatedRoute);
            }
            if next.is_empty() {
                break;
            }
            for reply in join_all(next.iter().map(|index| self.request_yield(*index, route))).await {
                if reply.is_outdated {
                    return Err(OutdatedRoute);
                }
                known.extend(reply.shards);
                series.extend(reply.series);
            }
            asked.extend(next);
        }

        node::run_blocking(|| shard.head().expect_series(tenant, route.share, series));
        Ok(Some(route.share))
    }

    /// The reply of a shard that fails is empty.
    async fn request_yield(&self, index: u32, route: &TakenRoute) -> v1::YieldRouteReply {
        let shard = ShardId::new(route.shard.signal, index);
        let deadline = Instant::now() + MAX_FLUSH_WAIT;
        let reply = if self.peers.is_cluster() {
            let table = self.control.table().borrow().clone();
            let request = v1::YieldRouteRequest { index, change: Some(route.encode()) };
            self.peers.request_yield(table, shard, request, MAX_OUTAGE_WAIT, deadline).await
        } else {
            let reply = timeout_at(deadline, self.yield_route(index, route)).await;
            reply
                .unwrap_or(Err(IngesterError::FlushLate { shard, waited: MAX_FLUSH_WAIT }))
                .map_err(tonic::Status::from)
        };
        reply.unwrap_or_else(|error| {
            tracing::warn!(%shard, tenant = %route.tenant, error = error.message(), "a tenant changes its shards without this one");
            v1::YieldRouteReply::default()
        })
    }

    /// Step 2, for the shard with this index.
    pub async fn yield_route(&self, index: u32, route: &TakenRoute) -> Result<v1::YieldRouteReply, IngesterError> {
        let tenant = &route.tenant;
        let shard = self.shards.find(ShardId::new(route.shard.signal, index))?;
        shard.wait_until_serving(REPLAY_TIMEOUT).await?;
        let Some(current) = lock(&shard.routes).change(tenant, route.id, route.shard.index, Instant::now()) else {
            return Ok(v1::YieldRouteReply { is_outdated: true, ..v1::YieldRouteReply::default() });
        };
        let through = current.end_earlier_appends(|| shard.tenant_rows_through(tenant)).await;
        // A newer leader may have rows that are missing here.
        shard.confirm_leadership(CONFIRM_TIMEOUT).await?;

        if shard.profile().keeps_receive_order && through > *shard.flushed_through.borrow() {
            shard.flush_requested.notify_one();
            tokio::select! {
                flushed = shard.wait_for_flush(through) => flushed?,
                () = wait_for_blocked_flush(shard.flush_blocked_since.subscribe()) => {
                    tracing::warn!(shard = %shard.id, %tenant, "a tenant changes its shards although this one cannot flush");
                }
            }
        }
        Ok(v1::YieldRouteReply {
            is_outdated: false,
            shards: self.list_shards(&shard, tenant).into_iter().collect(),
            series: node::run_blocking(|| shard.head().list_series_keys(tenant, route.share)),
        })
    }

    /// Returns the shards that may have the tenant's unflushed rows or its route, as far as this one knows.
    fn list_shards(&self, shard: &LocalShard, tenant: &TenantId) -> BTreeSet<u32> {
        let signal = shard.id.signal;
        let table = self.control.table().borrow().clone();
        let count = table.writable().count(signal);
        let mut shards = lock(&shard.routes).other_shards(tenant);
        shards.insert(self.find_home(shard.id, tenant));

        let state = self.control.state();
        let guests = state.part::<ShardTenants>();
        if !self.control.is_in_cluster() {
            // Its own shards may still be replaying their rows.
            shards.extend(table.tenant_shards(tenant, signal, &self.limits.tenant_limits(tenant)));
            let has_rows = |id| self.shards.find(id).is_ok_and(|other| other.tenant_rows_through(tenant) > 0);
            shards.extend((0..count).filter(|index| has_rows(ShardId::new(signal, *index))));
        } else if guests.is_in_use(signal) {
            shards.extend(guests.find_shards(tenant, signal, count));
        }
        shards
    }

    fn find_home(&self, shard: ShardId, tenant: &TenantId) -> u32 {
        let count = self.control.table().borrow().readable().count(shard.signal);
        home_shard(tenant, shard.signal, count).unwrap_or(shard).index
    }
}

/// Returns once a flush has waited for `MAX_OUTAGE_WAIT`. One outage thus delays only one change.
async fn wait_for_blocked_flush(mut blocked_since: watch::Receiver<Option<Instant>>) {
    loop {
        let deadline = blocked_since.borrow_and_update().map(|since| since + MAX_OUTAGE_WAIT);
        match deadline {
            Some(deadline) if timeout_at(deadline, blocked_since.changed()).await.is_err() => return,
            Some(_) => {}
            None => drop(blocked_since.changed().await),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::timeout;

    #[tokio::test(start_paused = true)]
    async fn only_a_flush_that_stays_blocked_ends_the_wait() {
        let blocked_since = watch::Sender::new(None);
        let mut waiting = Box::pin(wait_for_blocked_flush(blocked_since.subscribe()));
        for (is_blocked, time) in [(false, MAX_FLUSH_WAIT), (true, MAX_OUTAGE_WAIT / 2), (false, MAX_FLUSH_WAIT)] {
            blocked_since.send_replace(if is_blocked { Some(Instant::now()) } else { None });
            assert!(timeout(time, &mut waiting).await.is_err());
        }

        let begun = Instant::now();
        blocked_since.send_replace(Some(begun));
        waiting.await;
        wait_for_blocked_flush(blocked_since.subscribe()).await;
        assert_eq!(begun.elapsed(), MAX_OUTAGE_WAIT, "the second change does not wait again");
    }
}
