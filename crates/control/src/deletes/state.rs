//! The state machine: all delete requests by tenant.

use crate::deletes::command::{DeleteCommand, DeleteReply};
use crate::deletes::request::{DeleteProgress, DeleteRequest};
use model::{ShardCounts, Signal, TenantId, TimeRange};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most bytes of a selector.
pub const MAX_SELECTOR_BYTES: usize = 2048;
/// The most open requests of a tenant. Each of its queries evaluates all of them.
pub const MAX_OPEN_REQUESTS: usize = 100;
/// The most processed requests of a tenant that are kept for listing.
const MAX_PROCESSED_REQUESTS: usize = 100;
/// The most requests of all tenants. They take a few megabytes, which every reader of the catalog fetches.
const MAX_REQUESTS: usize = 2000;

#[derive(Clone, Copy)]
struct RequestLimits {
    per_tenant: usize,
    total: usize,
}

/// Clones share the requests.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct DeleteRequests {
    /// The catalog version of the last change.
    changed: u64,
    /// By tenant, oldest first.
    tenants: BTreeMap<TenantId, Vec<Arc<DeleteRequest>>>,
    /// The latest end of the requests that have removed rows and are no longer in `tenants`, in Unix milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    unlisted_end_ms: Option<i64>,
}

impl DeleteRequests {
    /// The catalog version of the last change. A reader with an older catalog may show rows that should be hidden.
    pub fn changed_version(&self) -> u64 {
        self.changed
    }

    /// Makes readers wait for this catalog version, as after a new request. For rows that no head announces.
    pub(crate) fn require_version(&mut self, version: u64) {
        self.changed = version;
    }

    /// A tenant's requests, oldest first.
    pub fn tenant_requests(&self, tenant: &TenantId) -> &[Arc<DeleteRequest>] {
        self.tenants.get(tenant).map_or(&[], Vec::as_slice)
    }

    /// Those that have requests, whether open or processed.
    pub fn tenants(&self) -> impl Iterator<Item = &TenantId> {
        self.tenants.keys()
    }

    /// Whether a request belongs to the deletion of the tenant itself. That has one request for each signal that has
    /// `shards`, and ends when one of them is cancelled.
    pub fn deletes_tenant(&self, tenant: &TenantId, request: &DeleteRequest, shards: ShardCounts) -> bool {
        let own = self.tenant_requests(tenant);
        let has_request = |signal: Signal| {
            own.iter()
                .any(|other| other.is_whole_tenant() && other.created == request.created && other.signal == signal)
        };
        request.is_whole_tenant() && shards.signals().all(has_request)
    }

    /// All requests that are not processed.
    pub fn open_requests(&self) -> impl Iterator<Item = (&TenantId, &Arc<DeleteRequest>)> {
        let all = self.tenants.iter().flat_map(|(tenant, own)| own.iter().map(move |request| (tenant, request)));
        all.filter(|(_, request)| request.is_open())
    }

    /// The catalog version in which a listed request was last processed.
    pub fn last_processed_version(&self) -> Option<u64> {
        let processed_in = |request: &DeleteRequest| match request.progress {
            DeleteProgress::Processed(version) => Some(version),
            DeleteProgress::Received | DeleteProgress::Begun => None,
        };
        self.all_requests().filter_map(processed_in).max()
    }

    /// Whether a request may have removed rows of a tenant within a range from objects.
    pub(crate) fn may_have_removed(&self, tenant: &TenantId, signal: Signal, times: TimeRange) -> bool {
        let oldest_ms = times.min.div_euclid(signal.units_per_milli());
        if self.unlisted_end_ms.is_some_and(|end_ms| oldest_ms <= end_ms) {
            return true;
        }
        let mut own = self.tenant_requests(tenant).iter();
        own.any(|request| request.has_removed_rows() && request.signal == signal && request.range().overlaps(times))
    }

    /// Records the requests of `earlier` that have been cancelled by force, or dropped from the list.
    pub(crate) fn record_unlisted(&mut self, earlier: &DeleteRequests) {
        let listed: BTreeSet<u64> = self.all_requests().map(|request| request.version).collect();
        for request in earlier.all_requests() {
            if request.has_removed_rows() && !listed.contains(&request.version) {
                let end_ms = request.end.div_euclid(request.signal.units_per_milli());
                self.unlisted_end_ms = self.unlisted_end_ms.max(Some(end_ms));
            }
        }
    }

    fn all_requests(&self) -> impl Iterator<Item = &DeleteRequest> {
        self.tenants.values().flatten().map(Arc::as_ref)
    }

    /// The requests whose rows a reader must hide. `asked` is the catalog version when the reader read the heads: a
    /// request that was processed later still applies, because the heads had its rows.
    pub fn hiding_requests<'a>(
        &'a self,
        tenant: &TenantId,
        signal: Signal,
        range: TimeRange,
        asked: u64,
    ) -> impl Iterator<Item = &'a Arc<DeleteRequest>> {
        self.tenant_requests(tenant).iter().filter(move |request| {
            let hides = match request.progress {
                DeleteProgress::Received | DeleteProgress::Begun => true,
                DeleteProgress::Processed(version) => asked < version,
            };
            hides && request.signal == signal && request.range().overlaps(range)
        })
    }

    /// Applies a command. `version` is the catalog version if this is a change.
    pub fn apply(&mut self, command: DeleteCommand, version: u64) -> DeleteReply {
        self.apply_within(command, version, RequestLimits { per_tenant: MAX_OPEN_REQUESTS, total: MAX_REQUESTS })
    }

    /// Like `apply`, for the requests of operators, which those of tenants must not prevent.
    pub fn apply_without_limits(&mut self, command: DeleteCommand, version: u64) -> DeleteReply {
        self.apply_within(command, version, RequestLimits { per_tenant: usize::MAX, total: usize::MAX })
    }

    /// Drops a tenant's processed requests that have a selector.
    pub fn drop_processed_selectors(&mut self, tenant: &TenantId, version: u64) {
        if let Some(own) = self.tenants.get_mut(tenant) {
            own.retain(|request| request.is_open() || request.is_whole_tenant());
            self.changed = version;
        }
        self.tenants.retain(|_, own| !own.is_empty());
    }

    fn apply_within(&mut self, command: DeleteCommand, version: u64, limits: RequestLimits) -> DeleteReply {
        let reply = match command {
            DeleteCommand::Request { tenant, signal, query, start, end, created } => {
                let progress = DeleteProgress::Received;
                self.add_request(
                    tenant,
                    DeleteRequest { version, signal, query, start, end, created, progress },
                    limits,
                )
            }
            DeleteCommand::Cancel { tenant, signal, request, force } => self.cancel(&tenant, signal, request, force),
            DeleteCommand::Finish { done } => {
                for (tenant, request) in done {
                    self.set_progress(&tenant, request, DeleteProgress::Processed(version));
                    self.drop_excess_processed(&tenant);
                }
                DeleteReply::Done
            }
        };
        let is_new = match &reply {
            DeleteReply::Accepted { request } => request.version == version,
            other => *other == DeleteReply::Done,
        };
        if is_new {
            self.changed = version;
        }
        reply
    }

    fn add_request(&mut self, tenant: TenantId, asked: DeleteRequest, limits: RequestLimits) -> DeleteReply {
        if asked.query.len() > MAX_SELECTOR_BYTES {
            return DeleteReply::Refused {
                why: format!("a delete request's selector has at most {MAX_SELECTOR_BYTES} bytes"),
            };
        }
        if asked.end < asked.start {
            return DeleteReply::Refused { why: "a delete request ends before it begins".into() };
        }
        let own = self.tenant_requests(&tenant);
        let is_same = |other: &&Arc<DeleteRequest>| {
            let of = |r: &DeleteRequest| (r.signal, r.start, r.end);
            other.is_open() && of(other) == of(&asked) && other.query == asked.query
        };
        if let Some(same) = own.iter().find(is_same) {
            return DeleteReply::Accepted { request: same.clone() };
        }
        let open = own.iter().filter(|request| request.is_open()).count();
        if open >= limits.per_tenant {
            return DeleteReply::Full { open: open as u64, limit: MAX_OPEN_REQUESTS as u64 };
        }
        if self.tenants.values().map(Vec::len).sum::<usize>() >= limits.total && !self.drop_oldest_processed() {
            return DeleteReply::Refused {
                why: format!("{MAX_REQUESTS} delete requests are open, which is the limit"),
            };
        }
        let request = Arc::new(asked);
        self.tenants.entry(tenant).or_default().push(request.clone());
        DeleteReply::Accepted { request }
    }

    fn cancel(&mut self, tenant: &TenantId, signal: Signal, version: u64, force: bool) -> DeleteReply {
        let Some(own) = self.tenants.get_mut(tenant) else { return DeleteReply::Unknown };
        let Some(at) = own.iter().position(|r| r.version == version && r.signal == signal) else {
            return DeleteReply::Unknown;
        };
        match own[at].progress {
            DeleteProgress::Processed(_) => return DeleteReply::Processed,
            DeleteProgress::Begun if !force => return DeleteReply::Begun,
            DeleteProgress::Begun | DeleteProgress::Received => drop(own.remove(at)),
        }
        if own.is_empty() {
            self.tenants.remove(tenant);
        }
        DeleteReply::Done
    }

    /// Whether all these requests exist and are not processed.
    pub fn are_open(&self, requests: &[(TenantId, u64)]) -> bool {
        let is_open = |(tenant, version): &(TenantId, u64)| {
            self.tenant_requests(tenant).iter().any(|request| request.version == *version && request.is_open())
        };
        requests.iter().all(is_open)
    }

    /// Marks requests as begun: some objects were rewritten without their rows.
    pub fn mark_begun(&mut self, requests: &[(TenantId, u64)], version: u64) {
        for (tenant, request) in requests {
            if self.set_progress(tenant, *request, DeleteProgress::Begun) {
                self.changed = version;
            }
        }
    }

    /// Sets the progress of an open request. Returns false if nothing changed.
    fn set_progress(&mut self, tenant: &TenantId, version: u64, progress: DeleteProgress) -> bool {
        let own = self.tenants.get_mut(tenant).map_or(&mut [][..], Vec::as_mut_slice);
        let found = own.iter_mut().find(|r| r.version == version && r.is_open() && r.progress != progress);
        found.map(|request| Arc::make_mut(request).progress = progress).is_some()
    }

    /// Drops the oldest processed request. Returns false if all are open.
    fn drop_oldest_processed(&mut self) -> bool {
        let done = self.tenants.values().flatten().filter(|request| !request.is_open());
        let Some(oldest) = done.map(|request| request.version).min() else { return false };
        self.tenants.values_mut().for_each(|own| own.retain(|request| request.version != oldest));
        self.tenants.retain(|_, own| !own.is_empty());
        true
    }

    fn drop_excess_processed(&mut self, tenant: &TenantId) {
        let Some(own) = self.tenants.get_mut(tenant) else { return };
        let mut over = own.iter().filter(|request| !request.is_open()).count().saturating_sub(MAX_PROCESSED_REQUESTS);
        own.retain(|request| {
            let goes = over > 0 && !request.is_open();
            over -= usize::from(goes);
            !goes
        });
    }
}

#[cfg(test)]
mod tests;
