//! The inputs of jobs that have failed. They wait, so that they do not block other jobs.

use outbound::backoff::RetryBackoff;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// The longest pause, in units of the first one.
const MAX_PAUSE_FACTOR: u32 = 128;

struct FailedInput {
    retry_at: Instant,
    failures: u32,
}

#[derive(Default)]
pub struct FailedInputs(HashMap<String, FailedInput>);

impl FailedInputs {
    /// The pause doubles with each failure. Returns how often the input has failed.
    pub fn retry_later(&mut self, input: String, first_pause: Duration) -> u32 {
        let backoff = RetryBackoff::new(first_pause, first_pause.saturating_mul(MAX_PAUSE_FACTOR));
        let failures = self.0.get(&input).map_or(1, |last| last.failures + 1);
        self.0.insert(input, FailedInput { retry_at: Instant::now() + backoff.pause_after(failures), failures });
        failures
    }

    pub fn retain(&mut self, exists: impl Fn(&str) -> bool) {
        self.0.retain(|input, _| exists(input));
    }

    pub fn waiting(&self) -> impl Iterator<Item = String> {
        self.0.iter().filter(|(_, input)| Instant::now() < input.retry_at).map(|(input, _)| input.clone())
    }
}
