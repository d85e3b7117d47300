//! Limits retries and hedged requests to a share of the regular requests, so that a failing store does not get a
//! multiple of the load.

use model::lock;
use std::sync::Mutex;
use tokio::time::Instant;

/// A token bucket. Each regular request adds a part of a token, each extra request takes one.
pub struct RequestBudget {
    tokens_per_request: f64,
    /// Tokens added per second, for processes with few requests.
    tokens_per_second: f64,
    max_tokens: f64,
    tokens: Mutex<(f64, Instant)>,
}

impl RequestBudget {
    /// Starts with `most` tokens.
    pub fn new(tokens_per_request: f64, tokens_per_second: f64, max_tokens: f64) -> RequestBudget {
        RequestBudget {
            tokens_per_request,
            tokens_per_second,
            max_tokens,
            tokens: Mutex::new((max_tokens, Instant::now())),
        }
    }

    /// Counts a regular request.
    pub fn earn(&self) {
        self.update(|tokens| tokens + self.tokens_per_request);
    }

    /// Takes a token for an extra request. Returns false if there is none.
    pub fn spend(&self) -> bool {
        let mut is_there = false;
        self.update(|tokens| {
            is_there = tokens >= 1.0;
            if is_there { tokens - 1.0 } else { tokens }
        });
        is_there
    }

    fn update(&self, change: impl FnOnce(f64) -> f64) {
        let mut now = lock(&self.tokens);
        let since = now.1.elapsed().as_secs_f64();
        let tokens = (now.0 + since * self.tokens_per_second).min(self.max_tokens);
        *now = (change(tokens).min(self.max_tokens), Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn spent(budget: &RequestBudget) -> usize {
        (0..1000).take_while(|_| budget.spend()).count()
    }

    #[tokio::test(start_paused = true)]
    async fn extra_requests_are_a_share_of_regular_ones() {
        let budget = RequestBudget::new(0.125, 2.0, 10.0);
        assert_eq!(spent(&budget), 10);
        (0..32).for_each(|_| budget.earn());
        assert_eq!(spent(&budget), 4);
        tokio::time::advance(Duration::from_secs(3)).await;
        assert_eq!(spent(&budget), 6);
        tokio::time::advance(Duration::from_secs(300)).await;
        assert_eq!(spent(&budget), 10);
    }
}
