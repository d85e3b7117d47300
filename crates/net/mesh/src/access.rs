//! Which role may call which path.

use crate::shared_limits::LIMITS_PATH;
use model::Role;

use Role::{Compactor, Distributor, Ingester, Querier, Ruler};

const ALL_ROLES: &[Role] = &Role::ALL;

/// The allowed roles by path prefix. The first matching entry applies; paths without an entry are forbidden.
const ALLOWED_ROLES: &[(&str, &[Role])] = &[
    ("/ouro.v1.Gossip/", ALL_ROLES),
    ("/ouro.v1.Raft/", &[Ingester]),
    ("/ouro.v1.Groups/Status", ALL_ROLES),
    ("/ouro.v1.Groups/Change", &[Ingester]),
    ("/ouro.v1.Groups/Standby", &[Ingester]),
    ("/ouro.v1.Groups/ListGuest", &[Distributor]),
    ("/ouro.v1.Groups/CatchUp", &[Ingester]),
    ("/ouro.v1.Groups/Drain", &[Ingester, Querier]),
    ("/ouro.v1.Groups/RecordRecovery", &[Ingester, Querier]),
    ("/ouro.v1.Groups/ForceLeader", &[Ingester, Querier]),
    ("/ouro.v1.Ingest/Append", &[Distributor]),
    ("/ouro.v1.Ingest/TakeRoute", &[Distributor]),
    ("/ouro.v1.Ingest/RunRouteStep", &[Ingester]),
    ("/ouro.v1.Ingest/Flush", &[Distributor, Querier, Ingester]),
    // Compactors check whether heads still have rows that are to be deleted.
    ("/ouro.v1.Read/", &[Querier, Compactor]),
    ("/ouro.v1.Ranges/", &[Querier]),
    ("/ouro.v1.Slices/", &[Querier]),
    ("/ouro.v1.Counts/", &[Querier]),
    // Each part of the control group has its own rules (`control::state::ControlPart`).
    ("/ouro.v1.ControlPlane/", ALL_ROLES),
    ("/ouro.v1.Control/Delete", &[Ingester, Querier]),
    ("/ouro.v1.Control/RemoveTenant", &[Compactor]),
    ("/ouro.v1.Alerting/Fetch", &[Ruler]),
    // Queriers collect the refusals of all distributors.
    ("/api/v1/ouro/refused", &[Querier]),
    ("/refusals/tenants", &[Querier]),
    // Queriers list and stop each other's queries for an operator.
    ("/api/v1/ouro/queries", &[Querier]),
    // Queriers collect the reports of all members for `ouro doctor`.
    ("/doctor/report", &[Querier]),
    // For members that start with invalid limits.
    (LIMITS_PATH, ALL_ROLES),
    // Distributors tell each other how much of the ingestion rates they have used.
    ("/distributor/", &[Distributor]),
    // Members store their own logs, metrics and spans, always as the tenant `ouro`.
    ("/observe/", ALL_ROLES),
    // The state of rule groups and alerts that another ruler has.
    ("/ruler/", &[Ruler]),
    // Queriers forward users' requests for rules, alerts and silences.
    ("/prometheus/api/v1/rules", &[Querier]),
    ("/prometheus/api/v1/alerts", &[Querier]),
    ("/prometheus/config/v1/rules", &[Querier]),
    ("/loki/api/v1/rules", &[Querier]),
    ("/api/prom/rules", &[Querier]),
    ("/alertmanager/", &[Querier]),
    ("/api/v1/alerts", &[Querier]),
    ("/api/v2/alerts", &[Querier]),
    // Queriers forward the requests of operators.
    ("/snapshot", &[Querier]),
    ("/catalog", &[Querier]),
    ("/compactor/", &[Querier]),
    // Queriers tell each other of changed status pages.
    ("/status_pages/", &[Querier]),
    // Rulers have queriers judge the applications of each tenant.
    ("/health/", &[Ruler]),
    ("/counts/", &[Ruler]),
    // Rule queries and their results use the same API as users.
    ("/loki/api/v1/push", &[Ruler]),
    ("/api/v1/push", &[Ruler]),
    ("/prometheus/", &[Ruler]),
    ("/loki/", &[Ruler]),
];

/// Whether members of this role may call this path.
pub(crate) fn is_allowed(role: Role, path: &str) -> bool {
    ALLOWED_ROLES.iter().find(|(prefix, _)| path.starts_with(prefix)).is_some_and(|(_, roles)| roles.contains(&role))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn roles_are_restricted_to_their_paths() {
        for (role, path, expected) in [
            (Distributor, "/ouro.v1.Ingest/Append", true),
            (Querier, "/ouro.v1.Ingest/Append", false),
            (Querier, "/ouro.v1.Read/Select", true),
            (Distributor, "/ouro.v1.Read/Select", false),
            (Querier, "/ouro.v1.Ranges/Read", true),
            (Compactor, "/ouro.v1.Ranges/Read", false),
            (Querier, "/ouro.v1.Slices/Fold", true),
            (Ingester, "/ouro.v1.Slices/Fold", false),
            (Ruler, "/ouro.v1.Counts/WriteBlock", false),
            (Querier, "/ouro.v1.Control/Delete", true),
            (Distributor, "/ouro.v1.Control/Delete", false),
            (Compactor, "/ouro.v1.Control/RemoveTenant", true),
            (Querier, "/ouro.v1.Control/RemoveTenant", false),
            (Ingester, "/ouro.v1.Raft/Send", true),
            (Distributor, "/ouro.v1.Groups/Drain", false),
            (Ingester, "/ouro.v1.Groups/Standby", true),
            (Querier, "/ouro.v1.Groups/Standby", false),
            (Compactor, "/ouro.v1.Raft/Send", false),
            (Ruler, "/prometheus/api/v1/query", true),
            (Querier, "/prometheus/api/v1/query", false),
            (Querier, "/prometheus/api/v1/rules", true),
            (Distributor, "/prometheus/api/v1/alerts", false),
            (Ruler, "/ouro.v1.Alerting/Fetch", true),
            (Querier, "/doctor/report", true),
            (Distributor, "/doctor/report", false),
            (Querier, "/catalog/adopt", true),
            (Ruler, "/catalog/adopt", false),
            (Ruler, "/snapshot", false),
            (Distributor, "/compactor/delete_tenant", false),
            (Compactor, "/observe/api/v1/push", true),
            (Compactor, "/api/v1/push", false),
            (Ruler, "/ruler/groups", true),
            (Distributor, "/ruler/groups", false),
            (Ingester, "/ouro.v1.Unheard/Of", false),
            (Ingester, "", false),
        ] {
            assert_eq!(is_allowed(role, path), expected, "{role} {path}");
        }
        assert!(Role::ALL.iter().all(|role| is_allowed(*role, "/ouro.v1.Gossip/Tell")));
    }
}
