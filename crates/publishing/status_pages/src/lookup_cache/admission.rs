//! Bounds what the look-ups of all visitors cost a querier: one runs at a time, and for half of the time at most.

use crate::error::PageError;
use model::lock;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Mutex;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep_until, timeout_at};

const MAX_WAITING: usize = 256;
const MAX_WAIT: Duration = Duration::from_secs(10);
/// A read uses up this many times its duration.
const COST_FACTOR: u32 = 2;
/// What an idle querier has saved up.
const BURST: Duration = Duration::from_secs(20);
/// So that one crawler leaves room for other visitors.
const MAX_CLIENT_READS: u32 = 120;
const CLIENT_PERIOD: Duration = Duration::from_mins(1);

pub struct LookupAdmission {
    places: Semaphore,
    /// The time until which reads have used up their share.
    used_until: tokio::sync::Mutex<Instant>,
    /// With the start of the period. It has no more entries than places were given.
    client_reads: Mutex<(Instant, HashMap<IpAddr, u32>)>,
}

pub struct LookupTurn<'a> {
    used_until: tokio::sync::MutexGuard<'a, Instant>,
    begun: Instant,
}

/// One subscriber has all addresses of an IPv6 network.
fn network_of(client: IpAddr) -> IpAddr {
    match client.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
        address => address,
    }
}

fn start_of_burst(now: Instant) -> Instant {
    now.checked_sub(BURST).unwrap_or(now)
}

impl LookupAdmission {
    pub fn new() -> LookupAdmission {
        let now = Instant::now();
        LookupAdmission {
            places: Semaphore::new(MAX_WAITING),
            used_until: tokio::sync::Mutex::new(start_of_burst(now)),
            client_reads: Mutex::new((now, HashMap::new())),
        }
    }

    /// Returns a place in the queue.
    pub fn enter(&self, client: IpAddr) -> Result<SemaphorePermit<'_>, PageError> {
        let mut reads = lock(&self.client_reads);
        if reads.0.elapsed() >= CLIENT_PERIOD {
            *reads = (Instant::now(), HashMap::new());
        }
        let place = self.places.try_acquire().map_err(|_| PageError::TooManyLookups)?;
        // Counted before the wait, so that one client cannot take all places.
        let count = reads.1.entry(network_of(client)).or_default();
        if *count >= MAX_CLIENT_READS {
            return Err(PageError::TooManyLookups);
        }
        *count += 1;
        Ok(place)
    }

    pub async fn take_turn(&self) -> Result<LookupTurn<'_>, PageError> {
        let wait = async {
            let used_until = self.used_until.lock().await;
            if *used_until > Instant::now() {
                sleep_until(*used_until).await;
            }
            LookupTurn { used_until, begun: Instant::now() }
        };
        timeout_at(Instant::now() + MAX_WAIT, wait).await.map_err(|_| PageError::TooManyLookups)
    }
}

impl Drop for LookupTurn<'_> {
    fn drop(&mut self) {
        *self.used_until = (*self.used_until).max(start_of_burst(self.begun)) + self.begun.elapsed() * COST_FACTOR;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn reads_take_half_of_the_time_after_a_burst() {
        let admission = LookupAdmission::new();
        let begun = Instant::now();
        for _ in 0..100 {
            let _turn = admission.take_turn().await.expect("a turn");
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        assert!(begun.elapsed() >= Duration::from_secs(199) - BURST, "{:?}", begun.elapsed());
    }

    #[tokio::test(start_paused = true)]
    async fn a_crawler_leaves_room_for_others() {
        let admission = LookupAdmission::new();
        let [crawler, neighbour, other] =
            ["2001:db8::1", "2001:db8::2", "192.0.2.1"].map(|text| text.parse::<IpAddr>().expect("an address"));
        let places = Vec::from_iter((0..MAX_WAITING).filter_map(|_| admission.enter(crawler).ok()));
        assert_eq!(places.len(), MAX_CLIENT_READS as usize);
        assert!(admission.enter(neighbour).is_err() && admission.enter(other).is_ok());
        tokio::time::sleep(CLIENT_PERIOD).await;
        assert!(admission.enter(crawler).is_ok());
    }
}
