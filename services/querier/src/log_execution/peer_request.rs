//! Units as requests to another querier. Each is sent in the oldest request that can express it.

use crate::error::QueryError;
use crate::log_plan::placement::task_envelope;
use crate::log_plan::scan_plan::{ScanPlan, ScanUnit, UnitScope, UnitSource};
use crate::log_plan::time_slices::join_objects;
use crate::log_rows::pending_object::PendingObject;
use crate::pushdown::peer_tasks::{TaskCall, task_client};
use model::{TenantId, TimeRange};
use stored_logs::added_labels::AddedLabels;
use stored_logs::task_envelope::TaskEnvelope;
use transport::ServiceLink;
use transport::v1::{LogTaskRequest, RowGroupSpan, SearchTaskRequest};

#[derive(Clone)]
pub enum PeerRequest {
    /// Row groups without duplicates.
    RowGroups(LogTaskRequest),
    /// A time slice of a scan, or a batch of a search.
    Objects(SearchTaskRequest),
}

impl PeerRequest {
    /// Returns as few requests as possible for a share of a scan, each with its tenant.
    pub fn for_scan(plan: &ScanPlan, task: &[u8]) -> Result<Vec<(TenantId, PeerRequest)>, QueryError> {
        let mut requests = Vec::new();
        for units in plan.units.chunk_by(fit_one_request) {
            let range = units.iter().fold(TimeRange::EMPTY, |all, unit| all.union(unit.scope.range));
            let hidden = units.iter().find_map(|unit| unit.scope.hidden.clone());
            let scope = UnitScope { range, hidden, ..units[0].scope.clone() };
            let task = task_envelope(&scope)?.wrap(task)?;

            let request = if units[0].object_set().is_some() {
                let objects = join_objects(units.iter().filter_map(ScanUnit::object_set).flat_map(|set| &set.objects));
                PeerRequest::Objects(object_request(&scope, objects.iter(), task))
            } else {
                PeerRequest::RowGroups(row_group_request(&scope, units, task))
            };
            requests.push((scope.tenant.rows.tenant.clone(), request));
        }
        Ok(requests)
    }

    /// The lines of the answer have the label with their tenant if `adds_tenant`.
    pub fn for_search<'o>(
        scope: &UnitScope,
        objects: impl Iterator<Item = &'o PendingObject>,
        task: &[u8],
        adds_tenant: bool,
    ) -> Result<PeerRequest, QueryError> {
        // This request has had fields for the rest since before there were envelopes.
        let TaskEnvelope { added, hiding_requests } = task_envelope(scope)?;
        let only_tenant = AddedLabels { has_tenant: adds_tenant, level_fields: None };
        let task = TaskEnvelope { added: only_tenant, ..TaskEnvelope::default() }.wrap(task)?;

        Ok(PeerRequest::Objects(SearchTaskRequest {
            hiding_requests: if hiding_requests.is_empty() { "[]".into() } else { hiding_requests.into() },
            adds_levels: added.level_fields.is_some(),
            level_fields: added.level_fields.unwrap_or_default(),
            ..object_request(scope, objects, task)
        }))
    }

    /// Returns what must be done to the rows, and the task for the engine.
    pub fn open_task(&self) -> Result<(TaskEnvelope, &[u8]), QueryError> {
        let request = match self {
            PeerRequest::RowGroups(request) => return Ok(TaskEnvelope::open(&request.task)?),
            PeerRequest::Objects(request) => request,
        };

        let (mut envelope, task) = TaskEnvelope::open(&request.task)?;
        if request.adds_levels {
            envelope.added.level_fields = Some(request.level_fields.clone());
        }
        if !request.hiding_requests.is_empty() {
            envelope.hiding_requests = request.hiding_requests.to_vec();
        }
        Ok((envelope, task))
    }

    pub fn range(&self) -> TimeRange {
        match self {
            PeerRequest::RowGroups(request) => TimeRange::new(request.min_time, request.max_time),
            PeerRequest::Objects(request) => TimeRange::new(request.min_time, request.max_time),
        }
    }

    pub async fn send(self, link: ServiceLink) -> TaskCall {
        match self {
            PeerRequest::RowGroups(request) => task_client(link).fold_lines(request).await,
            PeerRequest::Objects(request) => task_client(link).search_lines(request).await,
        }
    }
}

/// A request has one tenant and one range.
fn fit_one_request(before: &ScanUnit, next: &ScanUnit) -> bool {
    let range = before.scope.range;
    let next_range = next.scope.range;
    before.scope.has_same_tenant(&next.scope)
        && match (&before.source, &next.source) {
            (UnitSource::RowGroups(_), UnitSource::RowGroups(_)) => range == next_range,
            (UnitSource::Objects(_), UnitSource::Objects(_)) => range.max.checked_add(1) == Some(next_range.min),
            _ => false,
        }
}

fn row_group_request(scope: &UnitScope, units: &[ScanUnit], task: Vec<u8>) -> LogTaskRequest {
    let mut row_groups = Vec::new();
    for unit in units {
        if let UnitSource::RowGroups(scan) = &unit.source {
            let groups = scan.groups.groups();
            let object = scan.groups.name.to_string();
            let is_looked_up = !scan.groups.reader.reads_key_tables();
            row_groups.push(RowGroupSpan { object, start: groups.start as u32, end: groups.end as u32, is_looked_up });
        }
    }

    let rows = &scope.tenant.rows;
    LogTaskRequest {
        tenant: rows.tenant.to_string(),
        row_groups,
        min_time: scope.range.min,
        max_time: scope.range.max,
        task: task.into(),
        max_bytes: rows.budget.tenant_limit(),
        max_read: rows.budget.remaining_read(),
    }
}

fn object_request<'o>(
    scope: &UnitScope,
    objects: impl Iterator<Item = &'o PendingObject>,
    task: Vec<u8>,
) -> SearchTaskRequest {
    let rows = &scope.tenant.rows;
    SearchTaskRequest {
        tenant: rows.tenant.to_string(),
        objects: objects.map(PendingObject::encode).collect(),
        min_time: scope.range.min,
        max_time: scope.range.max,
        task: task.into(),
        max_bytes: rows.budget.tenant_limit(),
        max_read: rows.budget.remaining_read(),
        ..SearchTaskRequest::default()
    }
}
