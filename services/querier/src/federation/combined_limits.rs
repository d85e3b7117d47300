//! The limits of a query of several tenants.

use std::sync::Arc;
use tenancy::{ReadAccess, TenantAccess, TenantLimits};

/// Combines the limits of all tenants of a query: the strictest value of each limit.
pub fn combine_limits(admitted: &[TenantAccess<ReadAccess>]) -> Arc<TenantLimits> {
    let all = || admitted.iter().map(|admitted| &**admitted.limits());
    let Some(first) = admitted.first().filter(|_| admitted.len() > 1) else {
        return admitted.first().map(|only| only.limits().clone()).unwrap_or_default();
    };
    let mut limits = (**first.limits()).clone();
    for other in all() {
        limits.query_memory = limits.query_memory.min(other.query_memory);
        limits.query_bytes = limits.query_bytes.min(other.query_bytes);
        limits.query_timeout = limits.query_timeout.min(other.query_timeout);
        limits.max_query_range = limits.max_query_range.into_iter().chain(other.max_query_range).min();
        limits.max_log_rows = limits.max_log_rows.min(other.max_log_rows);
    }
    limits.promql_experimental = all().all(|limits| limits.promql_experimental);
    limits.delayed_name_removal = all().all(|limits| limits.delayed_name_removal);
    Arc::new(limits)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::TenantId;
    use std::time::Duration;
    use tenancy::{LimitOverrides, LimitTable};

    #[test]
    fn the_strictest_of_each_limit_applies() {
        let mut overrides = LimitOverrides::default();
        for (name, own) in
            [("a", r#"{"max_log_rows": 10}"#), ("b", r#"{"max_query_range": "1h", "promql_experimental": true}"#)]
        {
            let tenant = TenantId::new(name).expect("a name");
            overrides.set(tenant, serde_json::from_str(own).expect("a map")).expect("limits");
        }
        let table = LimitTable::new(&overrides);
        let of = |org: &str| {
            combine_limits(&tenancy::admit_reads(&table, &tenancy::RequestCaller::trusted_for(org)).expect("admitted"))
        };
        assert_eq!((of("a|b").max_log_rows, of("a|b").max_query_range), (10, Some(Duration::from_secs(3600))));
        assert!(of("b").promql_experimental && !of("a|b").promql_experimental);
        assert_eq!((of("b").max_log_rows, of("a").max_query_range), (TenantLimits::default().max_log_rows, None));
    }
}
