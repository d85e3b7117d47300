//! Limits the bytes of each tenant that wait for the encoders.
//!
//! A tenant that has kept up may send a large burst. Its queries wait for that backlog, so the limit falls while the
//! tenant stays behind. It falls more slowly than the rows are encoded, so a burst that fits at first fits to its end.
//! Once the tenant has sent more than a whole burst, as after an outage, its backlog may grow no further.

use super::TenantSignal;
use crate::error::IngesterError;
use crate::settings::IngesterSettings;
use model::ByteSize;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// A burst may be this fraction of the journal before compression. By default that is 4 GiB, which holds two minutes
/// of 58,000 lines a second.
const BURST_JOURNAL_DIVISOR: u64 = 4;
/// About two seconds of work, so that no encoder idles while senders wait for their `Retry-After`.
const MIN_BYTES_PER_THREAD: u64 = 128 << 20;
/// The limit falls by this fraction of what is encoded. Over 90 % of the encoders' rate is thus still admitted.
const REPAYMENT_DIVISOR: u64 = 12;
/// A tenant that has sent a whole burst may still fill this fraction of one, so that a short lag refuses nothing.
const SPENT_BURST_DIVISOR: u64 = 4;
/// A tenant has caught up once its backlog has been within the lowest limit for this long.
const CATCH_UP_TIME: Duration = Duration::from_secs(5);
/// Longer than one thread takes for a segment. A backlog that does not shrink for this long waits for the object store
/// or the control group.
const STALL_TIME: Duration = Duration::from_secs(30);

pub struct TenantBacklogs {
    min_limit: u64,
    burst_limit: u64,
    tenants: HashMap<TenantSignal, TenantBacklog>,
}

struct TenantBacklog {
    bytes: u64,
    limit: u64,
    /// What the tenant may still send as a burst.
    burst_left: u64,
    last_shrunk: Instant,
    last_behind: Instant,
}

impl TenantBacklogs {
    pub fn new(settings: &IngesterSettings, threads: usize) -> TenantBacklogs {
        // With large row groups, each thread needs one to encode and one that waits.
        let per_thread = MIN_BYTES_PER_THREAD.max(settings.logs.row_group.0.saturating_mul(2));
        let min_limit = per_thread.saturating_mul(threads as u64);
        let burst_limit = min_limit.max(settings.consensus.journal.max_size.0 / BURST_JOURNAL_DIVISOR);
        TenantBacklogs { min_limit, burst_limit, tenants: HashMap::new() }
    }

    pub fn update(&mut self, current: HashMap<TenantSignal, u64>, is_store_away: bool, now: Instant) {
        let TenantBacklogs { min_limit, burst_limit, .. } = *self;
        let mut previous = std::mem::take(&mut self.tenants);
        for (sender, bytes) in current {
            let new = TenantBacklog {
                bytes: 0,
                limit: burst_limit,
                burst_left: burst_limit,
                last_shrunk: now,
                last_behind: now,
            };
            let mut backlog = previous.remove(&sender).unwrap_or(new);
            if bytes < backlog.bytes {
                backlog.limit =
                    backlog.limit.saturating_sub((backlog.bytes - bytes) / REPAYMENT_DIVISOR).max(min_limit);
                backlog.last_shrunk = now;
            } else if backlog.burst_left > 0 {
                backlog.burst_left = backlog.burst_left.saturating_sub(bytes - backlog.bytes);
                if backlog.burst_left == 0 {
                    backlog.limit = backlog.limit.min(bytes.max(burst_limit / SPENT_BURST_DIVISOR)).max(min_limit);
                }
            }
            if bytes > min_limit {
                backlog.last_behind = now;
            } else if now - backlog.last_behind >= CATCH_UP_TIME {
                backlog.limit = burst_limit;
                backlog.burst_left = burst_limit;
            }

            // The journal absorbs an outage, and a replay brings back what it has absorbed. The limit then falls from
            // that size, or the tenant would be refused until all of it is encoded.
            let is_replayed = bytes.saturating_sub(backlog.bytes) > burst_limit;
            if is_store_away || is_replayed || now - backlog.last_shrunk >= STALL_TIME {
                backlog.limit = backlog.limit.max(bytes.saturating_add(min_limit));
            }
            self.tenants.insert(sender, TenantBacklog { bytes, ..backlog });
        }
    }

    pub fn check(&self, sender: &TenantSignal) -> Result<(), IngesterError> {
        let Some(backlog) = self.tenants.get(sender).filter(|backlog| backlog.bytes > backlog.limit) else {
            return Ok(());
        };
        let (tenant, signal) = sender.clone();
        Err(IngesterError::TenantBacklog {
            tenant,
            signal,
            bytes: ByteSize(backlog.bytes),
            limit: ByteSize(backlog.limit),
        })
    }

    pub fn is_stalled(&self, sender: &TenantSignal, now: Instant) -> bool {
        self.tenants.get(sender).is_some_and(|backlog| now - backlog.last_shrunk >= STALL_TIME)
    }

    pub fn total_bytes(&self) -> u64 {
        self.tenants.values().map(|backlog| backlog.bytes).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Signal, TenantId};

    /// Bytes a second: 58,000 lines of 535 bytes, each with its time.
    const RATE: u64 = 58_000 * 555;

    struct TestSender {
        backlogs: TenantBacklogs,
        bytes: u64,
        is_store_away: bool,
        now: Instant,
    }

    impl TestSender {
        fn with_replayed(bytes: u64) -> TestSender {
            let backlogs = TenantBacklogs::new(&IngesterSettings::default(), 2);
            TestSender { backlogs, bytes, is_store_away: false, now: Instant::now() }
        }

        fn is_admitted(&mut self) -> bool {
            let sender = (TenantId::anonymous(), Signal::Logs);
            self.backlogs.update(HashMap::from([(sender.clone(), self.bytes)]), self.is_store_away, self.now);
            assert!(self.backlogs.check(&(TenantId::ouro(), Signal::Logs)).is_ok());
            self.backlogs.check(&sender).is_ok()
        }

        /// Each second, sends `pushes` of `RATE` bytes and encodes `encoded` bytes. Returns the admitted pushes.
        fn run(&mut self, seconds: u64, pushes: u64, encoded: u64) -> u64 {
            let mut admitted = 0;
            for _ in 0..seconds {
                for _ in 0..pushes {
                    if self.is_admitted() {
                        admitted += 1;
                        self.bytes += RATE;
                    }
                }
                self.is_admitted();
                self.bytes = self.bytes.saturating_sub(encoded);
                self.now += Duration::from_secs(1);
            }
            admitted
        }
    }

    #[test]
    fn a_regular_burst_of_two_minutes_passes() {
        let mut sender = TestSender::with_replayed(0);
        for _ in 0..30 {
            assert_eq!(sender.run(1, 120, RATE), 120);
            sender.run(119, 0, RATE);
        }
    }

    #[test]
    fn twice_the_load_is_admitted_at_the_rate_of_the_encoders_and_its_backlog_shrinks() {
        let mut sender = TestSender::with_replayed(0);
        for _ in 0..20 {
            assert!(sender.run(100, 2, RATE) >= 90);
            assert!(sender.bytes <= (2 << 30) + (256 << 20), "half a burst above the lowest limit");
        }
        assert!(sender.bytes <= 256 << 20);
    }

    #[test]
    fn an_outage_is_absorbed_and_stops_no_pushes_afterwards() {
        for is_reported in [true, false] {
            let mut sender = TestSender { is_store_away: is_reported, ..TestSender::with_replayed(0) };
            assert_eq!(sender.run(1000, 1, 0), 1000);
            sender.is_store_away = false;
            assert_eq!(TestSender::with_replayed(sender.bytes).run(100, 1, 2 * RATE), 100);
            assert_eq!(sender.run(100, 1, 2 * RATE), 100);
        }
    }
}
