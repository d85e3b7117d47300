//! The queries that run or wait in this process, so that an operator can see them and stop one.

use crate::execution::query_context::QueryContext;
use crate::execution::request_scope::{self, RequestKind, RequestOrigin};
use crate::read_control::read_budget::ReadBudget;
use model::{QueryMemory, lock};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex};
use std::task::Waker;
use std::time::Instant;
use tokio::sync::Notify;

const MAX_SHOWN_QUERY_BYTES: usize = 4096;

pub struct RunningQueries {
    by_id: Mutex<HashMap<u64, Arc<QueryControl>>>,
    /// It begins at random, so an id names one query in the whole cluster.
    next_id: AtomicU64,
}

struct QueryControl {
    tenant: String,
    origin: Arc<RequestOrigin>,
    started: Instant,
    budget: Arc<ReadBudget>,
    memory: Arc<QueryMemory>,
    has_permit: AtomicBool,
    is_stopped: AtomicBool,
    /// Ends the evaluation, and the wait for a permit.
    cancellation: Waker,
    stopped: Notify,
}

/// Lists a query until it is dropped.
pub struct QueryRegistration<'r> {
    registry: &'r RunningQueries,
    id: u64,
    control: Arc<QueryControl>,
}

#[derive(Serialize, Deserialize)]
pub struct ListedQuery {
    pub id: String,
    /// Empty in a single process.
    pub member: String,
    pub tenant: String,
    pub caller: Option<String>,
    pub dashboard: Option<String>,
    pub route: Option<String>,
    pub query: Option<String>,
    pub range: String,
    pub seconds: f64,
    pub is_waiting: bool,
    pub read_bytes: u64,
    pub memory_bytes: u64,
}

impl Default for RunningQueries {
    fn default() -> RunningQueries {
        RunningQueries { by_id: Mutex::default(), next_id: mesh::random_id().into() }
    }
}

impl RunningQueries {
    /// Work in the background is not listed: it would only begin again.
    pub fn register(&self, context: &QueryContext, cancellation: Waker) -> QueryRegistration<'_> {
        let id = self.next_id.fetch_add(1, Relaxed);
        let control = Arc::new(QueryControl {
            tenant: context.tenant_names(),
            origin: request_scope::request_origin(),
            started: Instant::now(),
            budget: context.budget.clone(),
            memory: context.memory.clone(),
            has_permit: AtomicBool::new(false),
            is_stopped: AtomicBool::new(false),
            cancellation,
            stopped: Notify::new(),
        });
        if request_scope::request_kind() != RequestKind::Background {
            lock(&self.by_id).insert(id, control.clone());
        }
        QueryRegistration { registry: self, id, control }
    }

    pub fn list(&self, member: &str) -> Vec<ListedQuery> {
        let all = lock(&self.by_id).clone();
        all.iter().map(|(id, control)| control.describe(*id, member)).collect()
    }

    /// Returns false if this process has no such query.
    pub fn stop(&self, id: &str) -> bool {
        let found = u64::from_str_radix(id, 16).ok().and_then(|id| lock(&self.by_id).get(&id).cloned());
        let Some(control) = found else { return false };
        control.is_stopped.store(true, Relaxed);
        control.cancellation.wake_by_ref();
        control.stopped.notify_one();
        true
    }
}

impl QueryControl {
    fn describe(&self, id: u64, member: &str) -> ListedQuery {
        let RequestOrigin { caller, dashboard, route, query, range, .. } = &*self.origin;
        ListedQuery {
            id: format!("{id:016x}"),
            member: member.to_owned(),
            tenant: self.tenant.clone(),
            caller: caller.clone(),
            dashboard: dashboard.clone(),
            route: route.as_ref().map(|route| route.as_str().to_owned()),
            query: query.as_ref().map(|text| text[..text.floor_char_boundary(MAX_SHOWN_QUERY_BYTES)].to_owned()),
            range: range.clone(),
            seconds: self.started.elapsed().as_secs_f64(),
            is_waiting: !self.has_permit.load(Relaxed),
            read_bytes: self.budget.read(),
            memory_bytes: self.memory.held(),
        }
    }
}

impl QueryRegistration<'_> {
    pub fn note_permit(&self) {
        self.control.has_permit.store(true, Relaxed);
    }

    pub fn is_stopped(&self) -> bool {
        self.control.is_stopped.load(Relaxed)
    }

    pub async fn wait_until_stopped(&self) {
        self.control.stopped.notified().await;
    }
}

impl Drop for QueryRegistration<'_> {
    fn drop(&mut self) {
        lock(&self.registry.by_id).remove(&self.id);
    }
}
