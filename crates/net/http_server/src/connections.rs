//! All open connections: limits their number, and closes those that exceed a timeout.

use crate::connection::{CloseReason, ConnectionState, ConnectionTimeouts};
use model::lock;
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use telemetry::Exposition;
use tokio::sync::watch;
use tokio::time::Instant;

/// Minimum and maximum interval between checks for timeouts.
const CHECK_INTERVALS: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(1));

#[derive(Debug)]
pub struct ConnectionTable {
    limit: usize,
    timeouts: ConnectionTimeouts,
    is_stopping: AtomicBool,
    open: Mutex<HashMap<u64, Arc<ConnectionState>>>,
    next_id: AtomicU64,
    count: watch::Sender<usize>,
    closed: [AtomicU64; CloseReason::ALL.len()],
    pub accept_errors: AtomicU64,
}

impl ConnectionTable {
    pub fn new(limit: usize, timeouts: ConnectionTimeouts) -> ConnectionTable {
        ConnectionTable {
            limit,
            timeouts,
            is_stopping: AtomicBool::new(false),
            open: Mutex::default(),
            next_id: AtomicU64::new(0),
            count: watch::Sender::new(0),
            closed: Default::default(),
            accept_errors: AtomicU64::new(0),
        }
    }

    pub fn limit(&self) -> usize {
        self.limit
    }

    pub fn is_full(&self) -> bool {
        *self.count.borrow() >= self.limit
    }

    /// Waits until the number of connections is below the limit.
    pub async fn wait_for_room(&self) {
        // The sender lives as long as `self`.
        let mut count = self.count.subscribe();
        let _ = count.wait_for(|count| *count < self.limit).await;
    }

    /// Counts a connection until the returned guard is dropped.
    pub fn register(self: &Arc<ConnectionTable>) -> OpenConnection {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let state = Arc::<ConnectionState>::default();
        lock(&self.open).insert(id, state.clone());
        self.count.send_modify(|count| *count += 1);
        OpenConnection { connections: self.clone(), id, state }
    }

    /// Closes the connection that has waited longest for a request, if there is one.
    pub fn make_room(&self) {
        let now = Instant::now();
        let open = lock(&self.open);
        let ranked = open.values().filter_map(|state| Some((state.waiting_rank(now)?, state)));
        if let Some((_, state)) = ranked.min_by_key(|(rank, _)| *rank) {
            self.close(state, CloseReason::Full);
        }
    }

    fn close(&self, state: &ConnectionState, reason: CloseReason) {
        self.closed[reason as usize].fetch_add(1, Ordering::Relaxed);
        state.close();
    }

    /// From now on, connections without a request are closed within a second.
    pub fn stop(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }

    /// Closes connections that exceed a timeout. Never returns.
    pub async fn close_overdue(&self) {
        let (min, max) = CHECK_INTERVALS;
        loop {
            node::sleep_aligned((self.timeouts.shortest() / 8).clamp(min, max)).await;
            let is_stopping = self.is_stopping.load(Ordering::Relaxed);
            let timeouts = if is_stopping { self.timeouts.when_stopping() } else { self.timeouts };
            let now = Instant::now();
            for state in lock(&self.open).values() {
                if let Some(reason) = state.overdue(timeouts, now) {
                    self.close(state, reason);
                }
            }
        }
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        out.gauge("ouro_http_connections", "Open HTTP connections.", &[], *self.count.borrow() as f64);
        let help = "Maximum number of HTTP connections (http.max_connections).";
        out.gauge("ouro_http_connections_limit", help, &[], self.limit as f64);
        for (reason, name) in CloseReason::ALL {
            let help = "HTTP connections closed by the server, by the setting that caused it.";
            let closed = count(&self.closed[reason as usize]);
            out.counter("ouro_http_connections_closed_total", help, &[("reason", name)], closed);
        }
        let help = "Connections that could not be accepted, usually because of too few file descriptors.";
        out.counter("ouro_http_accept_errors_total", help, &[], count(&self.accept_errors));
    }
}

/// An open connection, counted until it is dropped.
#[derive(Debug)]
pub struct OpenConnection {
    connections: Arc<ConnectionTable>,
    id: u64,
    pub state: Arc<ConnectionState>,
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        lock(&self.connections.open).remove(&self.id);
        self.connections.count.send_modify(|count| *count -= 1);
    }
}
