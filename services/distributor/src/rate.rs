//! Limits a tenant's bytes per second, with a burst.

use model::lock;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;
use tokio::time::Instant;

/// Other distributors report the tokens that they took at most this much later.
const REPORT_DELAY_SECONDS: f64 = 0.5;

/// A token bucket that fills at the rate, up to the burst. A push larger than the burst is accepted when the bucket is
/// full, and leaves it negative. Otherwise its agent would retry for ever; the average rate still holds.
#[derive(Debug)]
pub struct TokenBucket(Mutex<TokenBucketState>);

#[derive(Debug)]
struct TokenBucketState {
    /// Bytes. Negative after a push larger than the burst.
    tokens: f64,
    /// Recent tokens that did not fit. They would have, had those that other distributors took been known at once.
    overflow: f64,
    /// Bytes that were taken here, and that other distributors do not know of yet.
    unreported: f64,
    updated_at: Instant,
}

impl TokenBucket {
    /// Starts full.
    pub fn new(burst: u64) -> TokenBucket {
        TokenBucket(Mutex::new(TokenBucketState {
            tokens: burst as f64,
            overflow: 0.0,
            unreported: 0.0,
            updated_at: Instant::now(),
        }))
    }

    /// Takes `bytes`, or returns how long to wait before they are available. Rate and burst may change between calls.
    pub fn take_tokens(&self, bytes: u64, rate: u64, burst: u64) -> Result<(), Duration> {
        let bytes = bytes as f64;
        let rate = (rate as f64).max(1e-3);
        let burst = burst as f64;
        let mut state = self.refill(rate, burst);
        let needed = bytes.min(burst);
        if state.tokens >= needed {
            state.tokens -= bytes;
            state.unreported += bytes;
            return Ok(());
        }
        // Cap the wait at one day: a rate near 0 would overflow.
        Err(Duration::from_secs_f64(((needed - state.tokens) / rate).min(86_400.0)))
    }

    pub fn take_unreported(&self) -> u64 {
        std::mem::take(&mut lock(&self.0).unreported) as u64
    }

    /// Removes the tokens that another one of `distributors` took. The debt is limited to what all of them can take at
    /// once: it would grow without end while two others cannot reach each other.
    pub fn charge_reported(&self, bytes: u64, rate: u64, burst: u64, distributors: usize) {
        let bytes = bytes as f64;
        let rate = rate as f64;
        let burst = burst as f64;
        let mut state = self.refill(rate, burst);
        let covered = state.overflow.min(bytes);
        let floor = state.tokens.min(-(burst.max(bytes) + rate) * distributors as f64);
        state.overflow -= covered;
        state.tokens = (state.tokens - (bytes - covered)).max(floor);
    }

    fn refill(&self, rate: f64, burst: f64) -> MutexGuard<'_, TokenBucketState> {
        let mut state = lock(&self.0);
        let now = Instant::now();
        let tokens = state.tokens + rate * now.duration_since(state.updated_at).as_secs_f64();
        state.tokens = tokens.min(burst);
        state.overflow = (state.overflow + tokens - state.tokens).min(rate * REPORT_DELAY_SECONDS);
        state.updated_at = now;
        state
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn distributors_share_one_rate_however_pushes_are_spread() {
        const RATE: u64 = 10_000;
        // The bytes that each distributor is offered 100 times a second, and the accepted rate of all.
        for (offered, burst, want) in [
            (&[500; 8][..], 10_000, 9_900..=11_000),
            (&[500; 8], 1_000, 9_900..=11_000),
            (&[900, 5, 0], 10_000, 9_900..=10_200),
            (&[90, 0, 0], 10_000, 9_000..=9_000),
            (&[30, 30, 30], 1_000, 9_000..=9_000),
        ] {
            let buckets: Vec<_> = offered.iter().map(|_| TokenBucket::new(burst)).collect();
            let mut accepted = 0;
            for tick in 0..10_000 {
                tokio::time::advance(Duration::from_millis(10)).await;
                for (at, bucket) in buckets.iter().enumerate() {
                    accepted += bucket.take_tokens(offered[at], RATE, burst).map_or(0, |()| offered[at]);
                    if tick % 25 == at {
                        let bytes = bucket.take_unreported();
                        let peers = buckets.iter().filter(|peer| !std::ptr::eq(*peer, bucket));
                        peers.for_each(|peer| peer.charge_reported(bytes, RATE, burst, buckets.len()));
                    }
                }
            }
            assert!(want.contains(&(accepted / 100)), "{offered:?} with a burst of {burst}: {accepted} in 100 s");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_average_rate_holds() {
        let bucket = TokenBucket::new(100);
        let take = |bytes| bucket.take_tokens(bytes, 10, 100);
        assert_eq!(take(60), Ok(()));
        assert_eq!(take(60), Err(Duration::from_secs(2)));
        tokio::time::advance(Duration::from_secs(2)).await;
        assert_eq!(take(60), Ok(()));
        assert_eq!(take(200), Err(Duration::from_secs(10)), "a push over the burst needs a full bucket");
        tokio::time::advance(Duration::from_secs(3600)).await;
        assert_eq!(take(200), Ok(()));
        assert_eq!(take(1), Err(Duration::from_millis(10_100)), "the bucket is negative afterwards");
        assert_eq!(bucket.take_tokens(1, 0, 100), Err(Duration::from_secs(86_400)));
    }
}
