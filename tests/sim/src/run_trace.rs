//! Records the events of a run: a hash of all of them, counts, violations, and optionally printed lines.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// Later ones follow from the first, and would fill the pipe to the process that runs many seeds.
const MAX_VIOLATIONS: usize = 20;

/// The events of a run. Clones share them.
#[derive(Clone)]
pub struct RunTrace {
    started: Instant,
    /// Whether lines are printed.
    is_printed: bool,
    state: Arc<Mutex<RunTraceState>>,
}

#[derive(Default)]
struct RunTraceState {
    hash: u64,
    counts: BTreeMap<&'static str, u64>,
    /// Violated invariants.
    violations: Vec<String>,
}

impl RunTrace {
    pub fn new(is_printed: bool) -> RunTrace {
        RunTrace { started: Instant::now(), is_printed, state: Arc::default() }
    }

    /// Records an event: adds it to the hash, and prints it if wanted.
    pub fn record_event(&self, what: impl Display) {
        let line = format!("{:>9.3} {what}", self.started.elapsed().as_secs_f64());
        self.mix_hash(line.as_bytes());
        if self.is_printed {
            println!("{line}");
        }
    }

    /// Records a frequent event: adds it to the hash and the counts, and prints it only at the level `trace`.
    pub fn count_event(&self, kind: &'static str, detail: u64) {
        let at = self.started.elapsed().as_millis() as u64;
        if self.is_printed && tracing::enabled!(tracing::Level::TRACE) {
            println!("{at:>9} {kind} {detail}");
        }
        self.mix_hash([at.to_le_bytes(), detail.to_le_bytes()].as_flattened());
        self.add_count(kind, 1);
    }

    /// Records an event, and counts it as one of `kind`.
    pub fn record_counted(&self, kind: &'static str, what: impl Display) {
        self.record_event(what);
        self.add_count(kind, 1);
    }

    pub fn add_count(&self, kind: &'static str, more: u64) {
        *self.lock().counts.entry(kind).or_default() += more;
    }

    pub fn record_max(&self, kind: &'static str, value: u64) {
        let mut state = self.lock();
        let known = state.counts.entry(kind).or_default();
        *known = value.max(*known);
    }

    /// Records a violated invariant, which fails the run.
    pub fn record_violation(&self, what: impl Display) {
        self.record_event(format!("BROKEN {what}"));
        let mut state = self.lock();
        if state.violations.len() < MAX_VIOLATIONS {
            state.violations.push(what.to_string());
        }
    }

    pub fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    pub fn violations(&self) -> Vec<String> {
        self.lock().violations.clone()
    }

    pub fn counts(&self) -> BTreeMap<&'static str, u64> {
        self.lock().counts.clone()
    }

    pub fn hash(&self) -> u64 {
        self.lock().hash
    }

    /// Adds bytes to the hash, by FNV-1a.
    fn mix_hash(&self, bytes: &[u8]) {
        let mut state = self.lock();
        let mixed = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        state.hash = bytes.iter().fold(state.hash ^ 0xcbf2_9ce4_8422_2325, mixed);
    }

    fn lock(&self) -> MutexGuard<'_, RunTraceState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
