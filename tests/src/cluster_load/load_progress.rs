//! Records when the requests of a cluster load succeeded, and which ones failed.

use crate::recovery::RequestCounts;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The number of errors of each kind that are kept.
const MAX_KEPT_ERRORS: usize = 200;

/// Shared by all senders and readers of a load.
pub struct LoadProgress(Mutex<LoadProgressState>);

struct LoadProgressState {
    senders: Vec<ClientProgress>,
    readers: Vec<ClientProgress>,
    pushes: RequestCounts,
    queries: RequestCounts,
    push_errors: Vec<String>,
    query_errors: Vec<String>,
    /// Answers that contradict what was acked. None is tolerated.
    violations: Vec<String>,
}

/// The successes of one sender or reader.
#[derive(Clone, Copy)]
struct ClientProgress {
    /// When its last successful request started, and when it was answered.
    last_begun: Instant,
    last_answered: Instant,
    /// The longest time between two successes since `reset_pauses`.
    longest_pause: Duration,
}

impl ClientProgress {
    fn record_success(&mut self, begun: Instant) {
        let now = Instant::now();
        self.longest_pause = self.longest_pause.max(now - self.last_answered);
        (self.last_begun, self.last_answered) = (begun, now);
    }
}

impl LoadProgress {
    pub fn new(lanes: usize) -> LoadProgress {
        let now = Instant::now();
        let track = ClientProgress { last_begun: now, last_answered: now, longest_pause: Duration::ZERO };
        let readers = vec![track; model::Signal::INITIAL.len()];
        LoadProgress(Mutex::new(LoadProgressState {
            senders: vec![track; lanes],
            readers,
            pushes: RequestCounts::default(),
            queries: RequestCounts::default(),
            push_errors: Vec::new(),
            query_errors: Vec::new(),
            violations: Vec::new(),
        }))
    }

    pub fn record_ack(&self, lane: usize, begun: Instant) {
        let mut state = self.lock_state();
        state.pushes.done += 1;
        state.senders[lane].record_success(begun);
    }

    pub fn record_read(&self, reader: usize, begun: Instant) {
        let mut state = self.lock_state();
        state.queries.done += 1;
        state.readers[reader].record_success(begun);
    }

    pub fn record_push_failure(&self, why: String) {
        let mut state = self.lock_state();
        state.pushes.failed += 1;
        push_bounded(&mut state.push_errors, why);
    }

    pub fn record_query_failure(&self, why: String) {
        let mut state = self.lock_state();
        state.queries.failed += 1;
        push_bounded(&mut state.query_errors, why);
    }

    pub fn record_violation(&self, what: String) {
        push_bounded(&mut self.lock_state().violations, what);
    }

    #[track_caller]
    pub fn assert_no_violations(&self) {
        let untrue = self.lock_state().violations.clone();
        assert!(untrue.is_empty(), "{untrue:#?}");
    }

    /// Resets the longest pauses. A pause that has already begun counts in full.
    pub fn reset_pauses(&self) {
        let mut state = self.lock_state();
        let LoadProgressState { senders, readers, .. } = &mut *state;
        senders.iter_mut().chain(readers).for_each(|track| track.longest_pause = Duration::ZERO);
    }

    /// Returns the longest pause of all senders, and of all readers.
    pub fn longest_pauses(&self) -> (Duration, Duration) {
        let state = self.lock_state();
        let longest =
            |tracks: &[ClientProgress]| tracks.iter().map(|track| track.longest_pause).max().unwrap_or_default();
        (longest(&state.senders), longest(&state.readers))
    }

    pub fn mark(&self) -> Instant {
        Instant::now()
    }

    /// Whether each sender and reader has succeeded with a request that started after the mark.
    pub fn all_succeeded_since(&self, mark: Instant) -> bool {
        let state = self.lock_state();
        state.senders.iter().chain(&state.readers).all(|track| track.last_begun > mark)
    }

    pub fn errors(&self) -> (Vec<String>, Vec<String>) {
        let state = self.lock_state();
        (state.push_errors.clone(), state.query_errors.clone())
    }

    pub fn request_counts(&self) -> (RequestCounts, RequestCounts) {
        let state = self.lock_state();
        (state.pushes, state.queries)
    }

    fn lock_state(&self) -> MutexGuard<'_, LoadProgressState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn push_bounded(texts: &mut Vec<String>, text: String) {
    if texts.len() < MAX_KEPT_ERRORS {
        texts.push(text);
    }
}
