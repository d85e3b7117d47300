//! The policy for requests to a store: counts them, retries transient failures, and hedges slow reads. Retries and
//! hedged requests are limited to a share of the regular requests.

use crate::connector::is_transient;
use crate::counters::{ReadCosts, StorageCounters, StorageOperation};
use crate::read_latency::ReadLatency;
use crate::request_budget::RequestBudget;
use bytes::Bytes;
use futures::future::{Either, select};
use object_store::Error;
use outbound::backoff::RetryBackoff;
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const RETRY_BACKOFF: RetryBackoff =
    RetryBackoff::new(Duration::from_millis(70), Duration::from_millis(2500)).with_jitter();
/// Reads above this size have their own latency statistics.
const LONG_READ_BYTES: usize = 512 << 10;

pub struct RequestPolicy {
    pub counters: StorageCounters,
    retry_budget: RequestBudget,
    hedge_budget: RequestBudget,
    /// For short and for long reads.
    latencies: [ReadLatency; 2],
}

impl Default for RequestPolicy {
    fn default() -> RequestPolicy {
        RequestPolicy {
            counters: StorageCounters::default(),
            // A tenth of the regular requests. The saved tokens cover a hundred requests while a load balancer
            // restarts.
            retry_budget: RequestBudget::new(0.1, 1.0, 100.0),
            hedge_budget: RequestBudget::new(0.03, 0.0, 10.0),
            latencies: Default::default(),
        }
    }
}

impl RequestPolicy {
    /// Makes a request until it succeeds, fails permanently, or `limit` leaves no time for another retry. All requests
    /// may be repeated, because object names are never reused.
    pub async fn retry<T, F: Future<Output = Result<T, Error>>>(
        &self,
        limit: Duration,
        request: impl Fn() -> F,
    ) -> Result<T, Error> {
        self.retry_budget.earn();
        let begun = Instant::now();
        let mut backoff = RETRY_BACKOFF;
        loop {
            let failed = match request().await {
                Err(error) if is_transient(&error) => error,
                answer => return answer,
            };
            let pause = backoff.next_pause();
            if begun.elapsed() + pause >= limit || !self.may_retry() {
                return Err(failed);
            }
            sleep(pause).await;
        }
    }

    /// Whether a retry is allowed. Counts it, so the caller must retry if it is.
    pub fn may_retry(&self) -> bool {
        let may = self.retry_budget.spend();
        let count = if may { &self.counters.retries } else { &self.counters.refused_retries };
        count.fetch_add(1, Relaxed);
        may
    }

    /// Makes one request and counts it with the bytes that it transfers.
    pub async fn count_request<T>(
        &self,
        operation: StorageOperation,
        bytes: impl Fn(&T) -> usize,
        request: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let counted = self.counters.start_request(operation);
        let answer = request.await;
        counted.finish(&answer, bytes);
        answer
    }

    /// Reads `len` bytes. Sends a second request if the first takes much longer than usual, and returns the first
    /// result.
    pub async fn hedge_read<F: Future<Output = Result<Bytes, Error>>>(
        &self,
        len: usize,
        tally: &ReadCosts,
        request: impl Fn() -> F,
    ) -> Result<Bytes, Error> {
        let begun = Instant::now();
        let pace = &self.latencies[usize::from(len > LONG_READ_BYTES)];
        let ask = || {
            tally.add_request();
            self.count_request(StorageOperation::Read, Bytes::len, request())
        };
        self.hedge_budget.earn();
        let mut first = pin!(ask());
        let mut answer = tokio::select! {
            biased;
            answer = &mut first => Some(answer),
            () = wait_for_hedge_delay(pace.hedge_delay()) => None,
        };
        if answer.is_none() && self.hedge_budget.spend() {
            self.counters.hedges.fetch_add(1, Relaxed);
            // If one of the two fails, the other still counts.
            let (answered, is_second) = match select(first.as_mut(), pin!(ask())).await {
                Either::Left((Err(_), second)) => (second.await, true),
                Either::Left((answer, _)) => (answer, false),
                Either::Right((Err(_), first)) => (first.await, false),
                Either::Right((answer, _)) => (answer, true),
            };
            self.counters.hedges_won.fetch_add(u64::from(is_second && answered.is_ok()), Relaxed);
            answer = Some(answered);
        }
        let answer = match answer {
            Some(answer) => answer,
            None => first.await,
        };
        if let Ok(data) = &answer {
            pace.record(begun.elapsed());
            tally.add_bytes(data.len());
        }
        answer
    }
}

/// Returns after the delay; never without one.
async fn wait_for_hedge_delay(delay: Option<Duration>) {
    match delay {
        Some(delay) => sleep(delay).await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object_store::client::{HttpError, HttpErrorKind};
    use std::cell::Cell;
    use std::io;

    const READ_TIME: Duration = Duration::from_millis(40);

    fn test_error(is_passing: bool) -> Error {
        let source = io::Error::other("on purpose");
        let source: Box<dyn std::error::Error + Send + Sync> = match is_passing {
            true => Box::new(HttpError::new(HttpErrorKind::Connect, source)),
            false => Box::new(source),
        };
        Error::Generic { store: "S3", source }
    }

    /// Fails this many times, then succeeds. Checks the number of requests, and whether the request succeeded within
    /// the limit.
    async fn check(
        is_passing: bool,
        failures: u32,
        limit: Duration,
        asked_want: std::ops::RangeInclusive<u32>,
        want: bool,
    ) {
        let asked = Cell::new(0);
        let requests = RequestPolicy::default();
        let request = || async {
            asked.set(asked.get() + 1);
            if asked.get() <= failures { Err(test_error(is_passing)) } else { Ok(()) }
        };
        let answered = requests.retry(limit, request).await.is_ok();
        assert!(answered == want && asked_want.contains(&asked.get()), "{failures} failures: asked {}", asked.get());
    }

    #[tokio::test(start_paused = true)]
    async fn transient_failures_are_retried_within_the_limit() {
        let limit = Duration::from_secs(30);
        check(true, 0, limit, 1..=1, true).await;
        check(true, 10, limit, 11..=11, true).await;
        check(false, 1, limit, 1..=1, false).await;
        // Delays of about 50, 100, 200 and 400 ms fit in a second.
        check(true, 100, Duration::from_secs(1), 4..=6, false).await;
        check(true, 1, Duration::ZERO, 1..=1, false).await;
    }

    #[tokio::test(start_paused = true)]
    async fn a_failing_store_gets_few_extra_requests() {
        let asked = Cell::new(0);
        let requests = RequestPolicy::default();
        for _ in 0..2000 {
            let request = || async {
                asked.set(asked.get() + 1);
                Err::<(), _>(test_error(true))
            };
            requests.retry(Duration::from_millis(200), request).await.expect_err("on purpose");
        }
        let repeats = requests.counters.retries.load(Relaxed);
        let refused = requests.counters.refused_retries.load(Relaxed);
        assert_eq!(asked.get(), 2000 + repeats);
        assert!((280..420).contains(&repeats) && refused > 1000, "{repeats} repeats, {refused} refused");
    }

    async fn delayed_answer(after: Duration, data: &'static [u8]) -> Result<Bytes, Error> {
        sleep(after).await;
        Ok(data.into())
    }

    async fn policy_with_samples() -> RequestPolicy {
        let requests = RequestPolicy::default();
        for _ in 0..64 {
            requests.hedge_read(1, &ReadCosts::default(), || delayed_answer(READ_TIME, b"-")).await.expect("read");
        }
        requests
    }

    #[tokio::test(start_paused = true)]
    async fn a_hanging_read_is_hedged() {
        let requests = policy_with_samples().await;
        let tally = ReadCosts::default();
        let asked = Cell::new(0);
        let begun = Instant::now();
        let once_hung = || {
            asked.set(asked.get() + 1);
            let after = if asked.get() == 1 { Duration::from_secs(20) } else { READ_TIME };
            delayed_answer(after, b"data")
        };
        assert_eq!(requests.hedge_read(1, &tally, once_hung).await.expect("read"), "data");
        assert_eq!((begun.elapsed().as_millis(), tally.requests(), tally.bytes()), (120, 2, 4));
        // The second request fails, and the first still counts.
        asked.set(0);
        let then_failed = || async {
            asked.set(asked.get() + 1);
            if asked.get() == 1 { delayed_answer(Duration::from_secs(1), b"slow").await } else { Err(test_error(true)) }
        };
        assert_eq!(requests.hedge_read(1, &tally, then_failed).await.expect("read"), "slow");
        let StorageCounters { hedges, hedges_won, .. } = &requests.counters;
        assert_eq!((hedges.load(Relaxed), hedges_won.load(Relaxed)), (2, 1));
    }

    #[tokio::test(start_paused = true)]
    async fn few_reads_are_hedged_when_all_are_slow() {
        let requests = policy_with_samples().await;
        let tally = ReadCosts::default();
        for _ in 0..10 {
            let slow = (0..50).map(|_| requests.hedge_read(1, &tally, || delayed_answer(Duration::from_secs(2), b"-")));
            futures::future::join_all(slow).await;
        }
        assert!(tally.requests() <= 525, "{}", tally.requests());
    }
}
