//! Repeats a read at other ingesters while it has no answer. One that hangs keeps its connections open, so calls to it
//! do not fail.

use futures::stream::{FuturesUnordered, StreamExt};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// Far longer than a confirmation takes between zones.
const HEDGE_DELAY: Duration = Duration::from_millis(300);
/// Each attempt picks an ingester at random. So many miss both others of three about once in 700 times.
const MAX_ATTEMPTS: usize = 6;

/// Returns the first success, or the error after which no attempt is pending.
pub async fn call_hedged<T, E, F: Future<Output = Result<T, E>>>(call: impl Fn() -> F) -> Result<T, E> {
    let mut pending = FuturesUnordered::from_iter([call()]);
    let mut attempts = 1;
    let mut next_attempt = Instant::now() + HEDGE_DELAY;
    loop {
        tokio::select! {
            biased;
            Some(result) = pending.next() => {
                if result.is_ok() || pending.is_empty() {
                    return result;
                }
            }
            () = sleep_until(next_attempt), if attempts < MAX_ATTEMPTS => {
                pending.push(call());
                attempts += 1;
                next_attempt = Instant::now() + HEDGE_DELAY;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;
    use tokio::time::sleep;

    /// One letter for each attempt: `a` answers, `f` fails, and `h` hangs for a minute before it fails.
    #[tokio::test(start_paused = true)]
    async fn an_ingester_that_hangs_costs_one_delay() {
        let minute = Duration::from_mins(1);
        for (ingesters, is_answered, elapsed) in [
            ("a", true, Duration::ZERO),
            ("f", false, Duration::ZERO),
            ("ha", true, HEDGE_DELAY),
            ("hfha", true, 3 * HEDGE_DELAY),
            ("hhhhhh", false, 5 * HEDGE_DELAY + minute),
        ] {
            let attempts = Cell::new(0);
            let begun = Instant::now();
            let result = call_hedged(|| async {
                let ingester = ingesters.as_bytes()[attempts.replace(attempts.get() + 1)];
                if ingester == b'h' {
                    sleep(minute).await;
                }
                if ingester == b'a' { Ok(()) } else { Err(()) }
            });
            assert_eq!(result.await.is_ok(), is_answered, "{ingesters}");
            assert_eq!((attempts.get(), begun.elapsed()), (ingesters.len(), elapsed), "{ingesters}");
        }
    }
}
