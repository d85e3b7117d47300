//! Finds the tenants and rules that a declaration names, but that do not exist. Saving accepts them, because a file of
//! services may be applied before the first rows arrive.

use crate::declaration::{RequestChoice, ServiceDeclaration};
use crate::directory::ServiceDirectory;
use model::TenantId;
use std::collections::BTreeSet;

impl ServiceDirectory {
    /// Returns those of some tenants that certainly have no rows.
    pub(crate) async fn find_unknown_tenants(&self, mut tenants: BTreeSet<TenantId>) -> BTreeSet<TenantId> {
        for known in self.counts.querier.last_catalog().tenants() {
            tenants.remove(known);
        }
        if tenants.is_empty() {
            return tenants;
        }
        // Only the heads know a tenant before its first flush.
        let (known, is_complete) = self.counts.querier.list_tenants_checked().await;
        if is_complete { &tenants - &known } else { BTreeSet::new() }
    }

    /// Returns a sentence for each wrong name.
    pub(crate) fn describe_unknown_names(
        &self,
        declaration: &ServiceDeclaration,
        unknown_tenants: &BTreeSet<TenantId>,
    ) -> Vec<String> {
        let own = BTreeSet::from_iter(declaration.list_tenants().filter(|tenant| unknown_tenants.contains(*tenant)));
        let mut sentences = Vec::from_iter(own.into_iter().map(describe_unknown_tenant));

        if let Some(RequestChoice::Rule { tenant, metric, bytes_metric, .. }) = &declaration.requests {
            let catalog = self.counts.querier.last_catalog();
            for name in [metric].into_iter().chain(bytes_metric) {
                if !counts::figures::is_recorded_by_rule(&catalog, tenant, name) {
                    sentences.push(format!("No exact rule of the tenant {tenant} records {name}. Check its name."));
                }
            }
        }
        sentences
    }
}

pub(crate) fn describe_unknown_tenant(tenant: &TenantId) -> String {
    format!("The tenant {tenant} has no data. Check its name.")
}
