//! Measures what each tenant sends to the shards that this node leads, and asks for more shards if that is too much.
//!
//! Loads are bytes of uncompressed batches per second. `control::placement::tenant_spread` has the rules.

use crate::control::ControlReplica;
use control::placement::{MAX_SHARD_LOAD, PlacementCommand, plan_more_shards};
use control::state::FeatureVersion;
use model::{ShardId, TenantId, lock};
use signals::SignalProfile;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tenancy::LimitTable;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};
use wire::batch::BatchHeader;

/// A sample ends with this many bytes, so that a flood is noticed at once. No smaller burst spreads a tenant.
const SAMPLE_BYTES: u64 = 16 << 20;
/// It also ends when it can no longer show too much load.
const MAX_SAMPLE_TIME: Duration = Duration::from_secs(SAMPLE_BYTES / MAX_SHARD_LOAD);
/// A tenant without a batch for this long has no load.
const IDLE_TIME: Duration = Duration::from_secs(60);
/// A reported load is the mean of at least this time, so that a single batch is no flood.
const MIN_REPORTED_TIME: Duration = Duration::from_secs(1);
/// A request that fails is made again after the next sample.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

pub struct TenantLoads {
    control: ControlReplica,
    limits: Arc<LimitTable>,
    meters: Mutex<HashMap<ShardId, HashMap<TenantId, LoadMeter>>>,
    /// At most one for each meter.
    requests: Mutex<HashMap<(ShardId, TenantId), PlacementCommand>>,
    requested: Notify,
}

/// The load of a shard.
#[derive(Default)]
pub struct LoadReport {
    pub total: u64,
    /// That of each tenant that is spread by its load.
    pub spread_tenants: HashMap<String, u64>,
}

impl TenantLoads {
    pub fn new(control: ControlReplica, limits: Arc<LimitTable>) -> TenantLoads {
        TenantLoads { control, limits, meters: Mutex::default(), requests: Mutex::default(), requested: Notify::new() }
    }

    /// Takes the result of [`weigh_batch`]. Also for a batch that is refused: a tenant that must slow down needs more
    /// shards most.
    pub fn record_batch(&self, shard: ShardId, tenant: &TenantId, bytes: u64) {
        if !self.control.is_in_cluster() {
            return;
        }
        let signal = shard.signal;
        let table = self.control.table().borrow().clone();
        let shards = table.shards_by_load(tenant, signal);
        let now = Instant::now();
        let mut meters = lock(&self.meters);
        let meter =
            meters.entry(shard).or_default().entry(tenant.clone()).or_insert_with(|| LoadMeter::new(shards, now));
        let Some(load) = meter.record(bytes, shards, now) else { return };
        drop(meters);

        let Some(command @ PlacementCommand::Spread { to, .. }) = plan_more_shards(&table, tenant, signal, load) else {
            return;
        };
        let limits = self.limits.tenant_limits(tenant);
        let has_effect = limits.count_shards(signal, to) > limits.count_shards(signal, shards);
        if has_effect && self.control.feature_version() >= FeatureVersion::SPREAD_TENANTS {
            lock(&self.requests).insert((shard, tenant.clone()), command);
            self.requested.notify_one();
        }
    }

    pub fn report(&self, shard: ShardId) -> LoadReport {
        let table = self.control.table().borrow().clone();
        let now = Instant::now();
        let mut report = LoadReport::default();
        for (tenant, meter) in lock(&self.meters).get(&shard).into_iter().flatten() {
            let load = meter.recent_load(now);
            report.total += load;
            if table.shards_by_load(tenant, shard.signal) > 1 {
                report.spread_tenants.insert(tenant.to_string(), load);
            }
        }
        report
    }

    /// Commits the requests for more shards, for which no push waits, and drops idle meters.
    pub async fn run(self: Arc<Self>) {
        loop {
            let _ = timeout(IDLE_TIME, self.requested.notified()).await;
            let requests = std::mem::take(&mut *lock(&self.requests));
            for command in requests.into_values() {
                let committed = timeout(COMMIT_TIMEOUT, self.control.commit_spread(&command)).await;
                if !matches!(committed, Ok(Ok(()))) {
                    tracing::debug!(?command, ?committed, "cannot spread a tenant; will retry");
                }
            }
            for meters in lock(&self.meters).values_mut() {
                meters.retain(|_, meter| meter.current.begun.elapsed() < IDLE_TIME);
            }
        }
    }
}

/// Returns the bytes that a batch adds to the load.
pub fn weigh_batch(header: &BatchHeader, profile: SignalProfile) -> u64 {
    u64::from(header.body_len).max(u64::from(header.rows) * profile.min_row_load_bytes)
}

/// The load of one tenant in one shard.
struct LoadMeter {
    current: LoadSample,
    previous: LoadSample,
    /// The tenant's number of shards during the current sample.
    shards: u32,
}

#[derive(Clone, Copy)]
struct LoadSample {
    begun: Instant,
    bytes: u64,
}

impl LoadMeter {
    fn new(shards: u32, now: Instant) -> LoadMeter {
        let empty = LoadSample { begun: now, bytes: 0 };
        LoadMeter { current: empty, previous: empty, shards }
    }

    /// Returns the load of the current sample, if these bytes complete it.
    fn record(&mut self, bytes: u64, shards: u32, now: Instant) -> Option<u64> {
        // What the shard got before a change says nothing about the new number.
        if shards != self.shards || now - self.current.begun >= MAX_SAMPLE_TIME {
            self.shards = shards;
            self.begin_sample(now);
        }
        self.current.bytes += bytes;
        if self.current.bytes < SAMPLE_BYTES {
            return None;
        }
        let load = per_second(self.current.bytes, now - self.current.begun);
        self.begin_sample(now);
        Some(load)
    }

    fn begin_sample(&mut self, now: Instant) {
        self.previous = self.current;
        self.current = LoadSample { begun: now, bytes: 0 };
    }

    fn recent_load(&self, now: Instant) -> u64 {
        per_second(self.previous.bytes + self.current.bytes, MIN_REPORTED_TIME.max(now - self.previous.begun))
    }
}

fn per_second(bytes: u64, time: Duration) -> u64 {
    bytes * 1000 / (time.as_millis() as u64).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// Records batches of 1 MiB at these milliseconds, with this many shards. Returns the complete samples in MiB/s.
    fn record_batches(batches: impl Iterator<Item = (u64, u32)>) -> Vec<u64> {
        let begun = Instant::now();
        let mut meter = LoadMeter::new(1, begun);
        let loads =
            batches.filter_map(|(millis, shards)| meter.record(MIB, shards, begun + Duration::from_millis(millis)));
        loads.map(|load| load / MIB).collect()
    }

    #[test]
    fn only_a_high_load_completes_a_sample() {
        assert_eq!(record_batches((1..=1000).map(|n| (n * 600, 1))), [0; 0]);
        assert_eq!(record_batches((1..=15).map(|_| (0, 1))), [0; 0]);
        assert_eq!(record_batches((1..=48).map(|n| (n * 100, 1))), [10, 10, 10]);
        // A quiet time does not hide a later flood.
        assert_eq!(record_batches((0..17).map(|n| (if n == 0 { 0 } else { 60_000 + n * 10 }, 1))), [106]);
    }

    #[test]
    fn a_change_of_shards_begins_a_new_sample() {
        assert_eq!(record_batches((1..=30).map(|n| (n * 100, if n < 16 { 1 } else { 3 }))), [0; 0]);
    }

    #[test]
    fn the_reported_load_falls_when_batches_stop() {
        let begun = Instant::now();
        let mut meter = LoadMeter::new(1, begun);
        for second in 1..=30 {
            meter.record(MIB, 1, begun + Duration::from_secs(second));
        }
        let load_at = |second| meter.recent_load(begun + Duration::from_secs(second));
        assert!((MIB..MIB * 9 / 8).contains(&load_at(30)) && load_at(90) < MIB / 4, "{} {}", load_at(30), load_at(90));
    }
}
