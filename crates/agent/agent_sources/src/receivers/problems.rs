//! Shows on the status board why input of a tenant was refused.

use agent_core::status::{SourceStatus, StatusBoard};
use model::{TenantId, lock};
use std::collections::HashMap;
use std::fmt::Display;
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// A problem stays this long after it last occurred. Valid input does not resolve it: senders mix both kinds, and each
/// change would be a line in the agent's log.
const PROBLEM_LIFETIME: Duration = Duration::from_secs(300);
const MIN_UPDATE_INTERVAL: Duration = Duration::from_secs(1);
const MAX_TENANTS: usize = 1000;

pub struct TenantProblems {
    board: StatusBoard,
    kind: &'static str,
    /// With the time of the last update.
    open: Mutex<HashMap<Option<TenantId>, (SourceStatus, Instant)>>,
}

impl TenantProblems {
    pub fn new(board: &StatusBoard, kind: &'static str) -> TenantProblems {
        TenantProblems { board: board.clone(), kind, open: Mutex::default() }
    }

    /// The tenant gets to see the text.
    pub fn report(&self, tenant: Option<&TenantId>, problem: impl Display) {
        let tenant = tenant.cloned();
        let mut open = lock(&self.open);
        let status = match open.get(&tenant) {
            Some((_, updated)) if updated.elapsed() < MIN_UPDATE_INTERVAL => return,
            Some((status, _)) => status.clone(),
            None if open.len() >= MAX_TENANTS => return,
            None => self.board.register(self.kind, self.kind, "refused input", tenant.clone()),
        };
        status.record_error(problem);
        open.insert(tenant, (status, Instant::now()));
    }

    pub fn remove_old(&self) {
        lock(&self.open).retain(|_, (_, updated)| updated.elapsed() < PROBLEM_LIFETIME);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_problem_is_shown_until_it_has_not_occurred_for_a_while() {
        let board = StatusBoard::default();
        let problems = TenantProblems::new(&board, "statsd");
        for (problem, shown) in [(Some("a"), Some("a")), (Some("b"), Some("b")), (None, None)] {
            problem.inspect(|problem| problems.report(None, problem));
            tokio::time::advance(PROBLEM_LIFETIME / 2).await;
            problems.remove_old();
            let error = board.sources().pop().and_then(|source| source.last_error);
            assert_eq!(error.map(|error| error.text).as_deref(), shown);
        }
    }
}
