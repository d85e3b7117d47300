//! The state of a connection, and its timeouts.

use crate::request_target::RequestPhase;
use crate::settings::HttpSettings;
use model::lock;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;

/// A connection is not closed in favour of another one before it has waited this long for a request.
const MIN_WAIT: Duration = Duration::from_secs(1);
/// Timeout for connections without a request while the process stops.
const WAIT_WHEN_STOPPING: Duration = Duration::from_secs(1);

/// Why the server closed a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CloseReason {
    HeaderTimeout,
    IdleTimeout,
    StallTimeout,
    /// Closed in favour of another connection.
    Full,
}

impl CloseReason {
    pub const ALL: [(CloseReason, &'static str); 4] = [
        (CloseReason::HeaderTimeout, "header_timeout"),
        (CloseReason::IdleTimeout, "idle_timeout"),
        (CloseReason::StallTimeout, "stall_timeout"),
        (CloseReason::Full, "max_connections"),
    ];
}

/// The timeouts of connections.
#[derive(Debug, Clone, Copy)]
pub struct ConnectionTimeouts {
    pub header: Duration,
    pub idle: Duration,
    pub stall: Duration,
}

impl ConnectionTimeouts {
    pub fn new(settings: &HttpSettings) -> ConnectionTimeouts {
        ConnectionTimeouts {
            header: settings.header_timeout,
            idle: settings.idle_timeout,
            stall: settings.stall_timeout,
        }
    }

    pub fn when_stopping(self) -> ConnectionTimeouts {
        let header = self.header.min(WAIT_WHEN_STOPPING);
        let idle = self.idle.min(WAIT_WHEN_STOPPING);
        ConnectionTimeouts { header, idle, ..self }
    }

    pub fn shortest(self) -> Duration {
        self.header.min(self.idle).min(self.stall)
    }
}

/// The state of one connection, updated by its stream and its requests.
#[derive(Debug)]
pub struct ConnectionState {
    progress: Mutex<ConnectionProgress>,
    close: Notify,
}

#[derive(Debug)]
struct ConnectionProgress {
    phase: RequestPhase,
    /// Whether a complete request head was received.
    has_request: bool,
    /// Number of requests whose response is not completely sent.
    pending_requests: usize,
    /// When `phase` began, the last bytes of a body arrived, or the last response was sent.
    since: Instant,
    /// Since when the client has not accepted any written data.
    blocked_since: Option<Instant>,
    is_upgraded: bool,
    is_closing: bool,
}

impl Default for ConnectionState {
    fn default() -> ConnectionState {
        let progress = ConnectionProgress {
            phase: RequestPhase::Between,
            has_request: false,
            pending_requests: 0,
            since: Instant::now(),
            blocked_since: None,
            is_upgraded: false,
            is_closing: false,
        };
        ConnectionState { progress: Mutex::new(progress), close: Notify::new() }
    }
}

impl ConnectionState {
    /// Records that data was read; the connection is in `phase` now.
    pub fn on_read(&self, phase: RequestPhase) {
        let mut progress = lock(&self.progress);
        if phase != progress.phase || phase == RequestPhase::Body {
            (progress.phase, progress.since) = (phase, Instant::now());
        }
    }

    pub fn on_write(&self, is_blocked: bool) {
        let mut progress = lock(&self.progress);
        match is_blocked {
            true => _ = progress.blocked_since.get_or_insert_with(Instant::now),
            false => progress.blocked_since = None,
        }
    }

    /// Records the upgrade to a WebSocket, whose handler has its own timeouts.
    pub fn on_upgrade(&self) {
        lock(&self.progress).is_upgraded = true;
    }

    /// Records a complete request head. The response counts as sent when the returned guard is dropped.
    pub fn begin_request(self: &Arc<ConnectionState>) -> PendingRequest {
        let mut progress = lock(&self.progress);
        progress.has_request = true;
        progress.pending_requests += 1;
        PendingRequest(self.clone())
    }

    /// Why the connection has to be closed now, if it has exceeded a timeout.
    pub fn overdue(&self, timeouts: ConnectionTimeouts, now: Instant) -> Option<CloseReason> {
        let progress = lock(&self.progress);
        let has_passed = |since: Instant, limit: Duration| now.saturating_duration_since(since) >= limit;
        let is_blocked = progress.blocked_since.is_some_and(|since| has_passed(since, timeouts.stall));
        if progress.is_upgraded || progress.is_closing {
            None
        } else if is_blocked || progress.phase == RequestPhase::Body && has_passed(progress.since, timeouts.stall) {
            Some(CloseReason::StallTimeout)
        } else if progress.pending_requests > 0 {
            None
        } else if progress.is_half_open() {
            has_passed(progress.since, timeouts.header).then_some(CloseReason::HeaderTimeout)
        } else {
            has_passed(progress.since, timeouts.idle).then_some(CloseReason::IdleTimeout)
        }
    }

    /// The order in which connections are closed when there are too many: half-open ones first, then the longest idle
    /// one. `None` for connections in use.
    pub fn waiting_rank(&self, now: Instant) -> Option<(bool, Instant)> {
        let progress = lock(&self.progress);
        let is_waiting = !progress.is_upgraded && !progress.is_closing && progress.pending_requests == 0;
        let is_old = now.saturating_duration_since(progress.since) >= MIN_WAIT;
        (is_waiting && is_old).then_some((!progress.is_half_open(), progress.since))
    }

    /// Makes [`closed`](ConnectionState::closed) resolve.
    pub fn close(&self) {
        lock(&self.progress).is_closing = true;
        self.close.notify_one();
    }

    pub async fn closed(&self) {
        self.close.notified().await;
    }
}

impl ConnectionProgress {
    /// Whether the client still has to send the rest of a request, or its first one. Idle gRPC connections do not
    /// count.
    fn is_half_open(&self) -> bool {
        match self.phase {
            RequestPhase::Between => !self.has_request,
            RequestPhase::Head | RequestPhase::Body => true,
            RequestPhase::Opaque => false,
        }
    }
}

/// A request whose response is not completely sent.
#[derive(Debug)]
pub struct PendingRequest(Arc<ConnectionState>);

impl Drop for PendingRequest {
    fn drop(&mut self) {
        let mut progress = lock(&self.0.progress);
        progress.pending_requests -= 1;
        progress.since = Instant::now();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    const TIMEOUTS: ConnectionTimeouts = ConnectionTimeouts {
        header: Duration::from_secs(10),
        idle: Duration::from_secs(900),
        stall: Duration::from_secs(60),
    };

    /// After how many seconds the connection is closed, and why.
    fn closes(state: &ConnectionState) -> Option<(u64, CloseReason)> {
        let at = |seconds: u64| state.overdue(TIMEOUTS, Instant::now() + Duration::from_secs(seconds));
        (0..2000).find_map(|seconds| at(seconds).map(|reason| (seconds, reason)))
    }

    #[tokio::test(start_paused = true)]
    async fn each_phase_has_its_timeout() {
        let state = Arc::new(ConnectionState::default());
        assert_eq!(closes(&state), Some((10, CloseReason::HeaderTimeout)));
        advance(Duration::from_secs(4)).await;
        state.on_read(RequestPhase::Head);
        advance(Duration::from_secs(4)).await;
        // Sending single bytes does not extend the timeout.
        state.on_read(RequestPhase::Head);
        assert_eq!(closes(&state), Some((6, CloseReason::HeaderTimeout)));

        state.on_read(RequestPhase::Body);
        let unanswered = state.begin_request();
        advance(Duration::from_secs(50)).await;
        state.on_read(RequestPhase::Body);
        assert_eq!(closes(&state), Some((60, CloseReason::StallTimeout)));
        state.on_read(RequestPhase::Between);
        assert_eq!(closes(&state), None, "a query may take long");

        state.on_write(true);
        advance(Duration::from_secs(20)).await;
        state.on_write(true);
        assert_eq!(closes(&state), Some((40, CloseReason::StallTimeout)));
        state.on_write(false);
        drop(unanswered);
        assert_eq!(closes(&state), Some((900, CloseReason::IdleTimeout)));
        state.on_upgrade();
        assert_eq!(closes(&state), None);
    }

    #[tokio::test(start_paused = true)]
    async fn half_open_connections_are_closed_first() {
        let states: Vec<Arc<ConnectionState>> = (0..4).map(|_| Arc::default()).collect();
        let [idle, half_open, busy, fresh] = &states[..] else { unreachable!() };
        drop(idle.begin_request());
        let _unanswered = busy.begin_request();
        advance(Duration::from_secs(2)).await;
        half_open.on_read(RequestPhase::Head);
        advance(Duration::from_secs(2)).await;
        fresh.on_read(RequestPhase::Head);
        let rank = |state: &Arc<ConnectionState>| state.waiting_rank(Instant::now());
        assert!(rank(half_open) < rank(idle));
        assert_eq!((rank(busy), rank(fresh)), (None, None));
        half_open.close();
        assert_eq!(rank(half_open), None);
    }
}
