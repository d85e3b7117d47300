//! Admits requests for a tenant. Only this module creates a `TenantAccess`.

use crate::caller::RequestCaller;
use crate::error::TenancyError;
use crate::grants::TenantRight;
use crate::limit_table::LimitTable;
use crate::limits::TenantLimits;
use model::TenantId;
use std::marker::PhantomData;
use std::sync::Arc;

/// Permission to store rows.
#[derive(Debug, Clone, Copy)]
pub struct WriteAccess;

/// Permission to read rows.
#[derive(Debug, Clone, Copy)]
pub struct ReadAccess;

/// Permission to change dashboards and other documents.
#[derive(Debug, Clone, Copy)]
pub struct EditAccess;

/// Permission to delete rows.
#[derive(Debug, Clone, Copy)]
pub struct ManageAccess;

/// Proof that a request may do `A` for this tenant, with the limits at the time of admission.
#[derive(Debug, Clone)]
pub struct TenantAccess<A> {
    tenant: TenantId,
    limits: Arc<TenantLimits>,
    access: PhantomData<A>,
}

impl<A> TenantAccess<A> {
    fn new(tenant: TenantId, limits: &LimitTable) -> TenantAccess<A> {
        let limits = limits.tenant_limits(&tenant);
        TenantAccess { tenant, limits, access: PhantomData }
    }

    pub fn tenant(&self) -> &TenantId {
        &self.tenant
    }

    pub fn limits(&self) -> &Arc<TenantLimits> {
        &self.limits
    }
}

impl TenantAccess<ReadAccess> {
    /// For what Ouro itself reads in the tenant. Limits of queries apply only if they are above the defaults.
    pub fn for_own_reads(self) -> TenantAccess<ReadAccess> {
        let defaults = TenantLimits::default();
        let limits = TenantLimits {
            query_memory: self.limits.query_memory.max(defaults.query_memory),
            query_bytes: self.limits.query_bytes.max(defaults.query_bytes),
            query_timeout: self.limits.query_timeout.max(defaults.query_timeout),
            max_query_range: None,
            ..TenantLimits::clone(&self.limits)
        };
        TenantAccess { limits: Arc::new(limits), ..self }
    }
}

impl TenantAccess<WriteAccess> {
    /// For series that Ouro computes from stored rows. Their labels are redacted already, and would be hashed twice.
    pub fn for_derived_series(mut self) -> TenantAccess<WriteAccess> {
        if self.limits.redact.covers(model::Signal::Metrics) {
            Arc::make_mut(&mut self.limits).redact.metrics = false;
        }
        self
    }

    /// For rows that Ouro itself stores in the tenant. No rate or relabeling applies to them.
    pub fn for_own_rows(self) -> TenantAccess<WriteAccess> {
        let defaults = TenantLimits::default();
        let limits = TenantLimits {
            shards: self.limits.shards,
            // These bound the number of shards.
            max_series: self.limits.max_series,
            max_series_per_metric: self.limits.max_series_per_metric,
            retention: self.limits.retention.clone(),
            max_label_value_length: self.limits.max_label_value_length.max(defaults.max_label_value_length),
            ..defaults
        };
        TenantAccess { limits: Arc::new(limits), ..self }
    }
}

/// Admits a push, which is for one tenant.
pub fn admit_write(limits: &LimitTable, caller: &RequestCaller) -> Result<TenantAccess<WriteAccess>, TenancyError> {
    admit_one(limits, caller, TenantRight::Write)
}

/// Admits a change of one tenant's documents.
pub fn admit_edit(limits: &LimitTable, caller: &RequestCaller) -> Result<TenantAccess<EditAccess>, TenancyError> {
    admit_one(limits, caller, TenantRight::Edit)
}

/// Admits a request that manages one tenant.
pub fn admit_manage(limits: &LimitTable, caller: &RequestCaller) -> Result<TenantAccess<ManageAccess>, TenancyError> {
    admit_one(limits, caller, TenantRight::Manage)
}

/// Admits a read for all tenants of the request, or for none. The result is sorted and has no duplicates.
pub fn admit_reads(limits: &LimitTable, caller: &RequestCaller) -> Result<Vec<TenantAccess<ReadAccess>>, TenancyError> {
    let tenants = caller.select_tenants(TenantRight::Read)?;
    Ok(tenants.into_iter().map(|tenant| TenantAccess::new(tenant, limits)).collect())
}

/// The value of `X-Scope-OrgID` with which a member passes an admitted read on to another one.
pub fn join_tenants(admitted: &[TenantAccess<ReadAccess>]) -> String {
    admitted.iter().map(|access| access.tenant.as_str()).collect::<Vec<_>>().join("|")
}

fn admit_one<A>(
    limits: &LimitTable,
    caller: &RequestCaller,
    right: TenantRight,
) -> Result<TenantAccess<A>, TenancyError> {
    match <[TenantId; 1]>::try_from(caller.select_tenants(right)?) {
        Ok([tenant]) => Ok(TenantAccess::new(tenant, limits)),
        Err(tenants) => Err(TenancyError::ManyTenants { count: tenants.len() }),
    }
}

#[cfg(test)]
mod tests;
