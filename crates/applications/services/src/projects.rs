//! Reads figures that a report can add up: no request is in two of their entries, as far as Ouro can tell.

use crate::ServiceDirectory;
use crate::claims::narrow_choice;
use crate::declaration::{RequestChoice, ServiceDeclaration, ServiceDeclarations};
use crate::error::ServiceError;
use crate::unknown_names::describe_unknown_tenant;
use counts::figures::{FigureQuery, FigureStep, SourceTotal, TenantFigures};
use model::{TenantId, lock};
use requests::SourceSelection;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

/// A doubt names no more applications.
const MAX_NAMED: usize = 8;

/// The services of all tenants of one report.
pub struct ProjectFigures<'d> {
    directory: &'d ServiceDirectory,
    pub(crate) declarations: BTreeMap<TenantId, ServiceDeclarations>,
    /// Those of the report and of its sources that have no rows.
    unknown_tenants: BTreeSet<TenantId>,
    /// Their order decides which of two services gets a site that both name.
    tenants: Vec<TenantId>,
    /// By the tenant and the start of the time. Many tenants have their sources at one proxy.
    source_totals: Mutex<BTreeMap<(TenantId, i64), SharedTotals>>,
}

type SharedTotals = Arc<[SourceTotal]>;

impl ServiceDirectory {
    pub async fn open_projects(&self, tenants: &[TenantId]) -> Result<ProjectFigures<'_>, ServiceError> {
        let view = self.documents.current().await?;
        let mut declarations = BTreeMap::new();
        for tenant in tenants {
            declarations.insert(tenant.clone(), self.decode_all(&view, tenant).await?);
        }
        let sources = declarations.values().flat_map(BTreeMap::values).flat_map(ServiceDeclaration::list_tenants);
        let mut named = BTreeSet::from_iter(sources.cloned());
        // A tenant with services needs no rows of its own.
        for tenant in tenants {
            if self.decode_with_resources(&view, tenant).await?.is_empty() {
                named.insert(tenant.clone());
            }
        }
        let unknown_tenants = self.find_unknown_tenants(named).await;
        Ok(ProjectFigures {
            directory: self,
            declarations,
            unknown_tenants,
            tenants: tenants.to_vec(),
            source_totals: Mutex::default(),
        })
    }
}

impl ProjectFigures<'_> {
    /// Lists a tenant, and those in which its services have their sources.
    pub fn list_source_tenants(&self, tenant: &TenantId) -> BTreeSet<TenantId> {
        let declarations = self.declarations.get(tenant).into_iter().flat_map(BTreeMap::values);
        declarations.flat_map(|declaration| declaration.list_tenants()).chain([tenant]).cloned().collect()
    }

    /// A tenant with services is counted by these alone. Any other is counted by its sites, without those that a service
    /// of the report has chosen. Also returns sentences for the author about what may be wrong.
    pub async fn read_tenant(
        &self,
        tenant: &TenantId,
        query: &FigureQuery,
    ) -> Result<(TenantFigures, Vec<String>), ServiceError> {
        let admitted = self.directory.admit(tenant)?;
        let mut figures = self.directory.counts.read_site_figures(&admitted, query, self.list_claimed(tenant)).await?;
        if self.declarations.get(tenant).is_none_or(BTreeMap::is_empty) {
            return Ok((figures, Vec::from_iter(self.unknown_tenants.get(tenant).map(describe_unknown_tenant))));
        }
        let (declarations, mut doubts) = self.narrow_services(tenant, query).await?;

        let mut left_out = Vec::new();
        for (name, application) in &mut figures.applications {
            if application.total.requests > 0 {
                left_out.push(name.clone());
            }
            *application = application.without_served();
        }
        self.directory.add_services(&declarations, query, &mut figures).await?;

        // A service takes the place of an application with its name.
        left_out.retain(|name| figures.applications[name].total.requests == 0);
        if !left_out.is_empty() {
            let names = format_names(&Vec::from_iter(&left_out));
            doubts
                .push(format!("The tenant {tenant} is counted by its services. The requests of {names} are left out."));
        }
        for (name, declaration) in &declarations {
            for problem in self.directory.describe_unknown_names(declaration, &self.unknown_tenants) {
                doubts.push(format!("The service {name} of {tenant} has a wrong source. {problem}"));
            }
            let total = &figures.applications[name].total;
            if total.requests == 0 && (declaration.requests.is_some() || total.availability.is_none()) {
                doubts.push(format!("The service {name} of {tenant} has no requests in this month. Check its source."));
            }
        }
        Ok((figures, doubts))
    }

    fn list_claimed(&self, tenant: &TenantId) -> Vec<SourceSelection> {
        let requests = self.list_requests().filter(|(.., requests)| requests.tenant() == tenant);
        requests.filter_map(|(.., requests)| requests.to_selection()).collect()
    }

    fn list_requests(&self) -> impl Iterator<Item = (&TenantId, &String, &RequestChoice)> {
        self.tenants.iter().flat_map(|tenant| {
            self.declarations[tenant]
                .iter()
                .filter_map(move |(name, declaration)| Some((tenant, name, declaration.requests.as_ref()?)))
        })
    }

    /// Returns the services of a tenant without the names that earlier ones have, and sentences for the author.
    async fn narrow_services(
        &self,
        tenant: &TenantId,
        query: &FigureQuery,
    ) -> Result<(ServiceDeclarations, Vec<String>), ServiceError> {
        let mut declarations = self.declarations[tenant].clone();
        let mut doubts = Vec::new();
        let all = Vec::from_iter(self.list_requests());
        for (at, (_, name, requests)) in all.iter().enumerate().filter(|(_, (own, ..))| *own == tenant) {
            let earlier = Vec::from_iter(all[..at].iter().filter(|(.., other)| other.tenant() == requests.tenant()));
            let totals = self.read_source_totals(requests.tenant(), query).await?;
            let narrowed = narrow_choice(requests, &Vec::from_iter(earlier.iter().map(|(.., other)| *other)), &totals);

            let service = format!("The service {name} of {tenant}");
            for claimed in &narrowed.claimed {
                doubts.push(format!("{service} names {claimed}, which counts only for another service."));
            }
            let Some(choice) = narrowed.choice else {
                declarations.remove(*name);
                continue;
            };
            // A service without any request gets a doubt of its own.
            if narrowed.silent.len() < choice.names().len() {
                for silent in &narrowed.silent {
                    doubts.push(format!("{service} names {silent}, which has no requests in this month."));
                }
            }

            let overlaps =
                |other| compare_names(&choice, other).unwrap_or_else(|| share_source(&choice, other, &totals));
            if let Some((other, other_name, _)) = earlier.iter().find(|(.., other)| overlaps(other)) {
                doubts.push(format!(
                    "The services {name} of {tenant} and {other_name} of {other} may count the same requests."
                ));
            }
            if let Some(declaration) = declarations.get_mut(*name) {
                declaration.requests = Some(choice);
            }
        }
        Ok((declarations, doubts))
    }

    pub(crate) async fn read_source_totals(
        &self,
        tenant: &TenantId,
        query: &FigureQuery,
    ) -> Result<SharedTotals, ServiceError> {
        let key = (tenant.clone(), query.start_ms);
        if let Some(totals) = lock(&self.source_totals).get(&key) {
            return Ok(totals.clone());
        }
        let whole = FigureQuery { step: FigureStep::Whole, ..query.clone() };
        let read = self.directory.counts.read_source_totals(&self.directory.admit(tenant)?, &whole).await;
        let totals = SharedTotals::from(read.map_err(|error| ServiceError::of_source(tenant, &error))?);
        lock(&self.source_totals).insert(key, totals.clone());
        Ok(totals)
    }
}

/// Whether two choices in one tenant overlap. `None` if one has only sites, and the other only applications.
fn compare_names(one: &RequestChoice, other: &RequestChoice) -> Option<bool> {
    let intersects = |a: &[String], b: &[String]| a.iter().any(|name| b.contains(name));
    let (Some(a), Some(b)) = (one.to_selection(), other.to_selection()) else { return Some(one == other) };
    if !a.sites.is_empty() && !b.sites.is_empty() {
        return Some(intersects(&a.sites, &b.sites));
    }
    if a.applications.is_empty() || b.applications.is_empty() {
        return None;
    }
    Some(intersects(&a.applications, &b.applications))
}

fn share_source(one: &RequestChoice, other: &RequestChoice, totals: &[SourceTotal]) -> bool {
    let [one, other] = [one, other].map(|choice| {
        let selection = choice.to_selection().unwrap_or_default();
        BTreeSet::from_iter(totals.iter().filter(|total| selection.matches(&total.key)).map(|total| &total.site))
    });
    !one.is_disjoint(&other)
}

pub(crate) fn format_names(names: &[&String]) -> String {
    let mut named = Vec::from_iter(names.iter().take(MAX_NAMED).map(|name| (*name).clone()));
    if names.len() > MAX_NAMED {
        named.push(format!("{} more", names.len() - MAX_NAMED));
    }
    match named.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => named.concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use requests::{LINE_SOURCE, SourceKey};
    use serde_json::{from_value, json};

    #[test]
    fn sources_overlap_by_a_site_or_an_application() {
        let lines = |applications: &[&str], sites: &[&str]| -> RequestChoice {
            from_value(json!({"source": "lines", "tenant": "edge", "applications": applications, "sites": sites}))
                .expect("valid")
        };
        let www = lines(&[], &["www"]);
        for (one, other, expected) in [
            (&www, lines(&[], &["www", "wiki"]), Some(true)),
            (&www, lines(&["traefik"], &["wiki"]), Some(false)),
            (&www, lines(&["traefik"], &[]), None),
            (&lines(&["traefik"], &["www"]), lines(&["traefik"], &[]), Some(true)),
        ] {
            assert_eq!(compare_names(one, &other), expected, "{other:?}");
        }

        let key = SourceKey { router: "www".into(), ..SourceKey::new("traefik", LINE_SOURCE) };
        let totals = [SourceTotal { key, site: "www".into(), figures: Default::default() }];
        assert!(share_source(&www, &lines(&["traefik"], &[]), &totals));
        assert!(!share_source(&www, &lines(&["wiki"], &[]), &totals));
    }
}
