//! Reads figures that a report can add up: no request is in two of their entries, as far as Ouro can tell.

use crate::claims::{NarrowedChoice, ReportedService, SourceClaims, SourceDays, list_rule_rivals};
use crate::declaration::{RequestChoice, ServiceDeclaration, ServiceDeclarations};
use crate::directory::ServiceDirectory;
use crate::error::ServiceError;
use crate::request_amounts::{RequestAmounts, count_requests};
use crate::unknown_names::describe_unknown_tenant;
use counts::figures::{FigureGrid, FigureQuery, SourceTotal, TenantFigures};
use model::clock::unix_millis;
use model::{TenantId, lock};
use requests::SourceSelection;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

/// A doubt names no more applications.
const MAX_NAMED: usize = 8;

/// The services of all tenants of one report. Its queries are those of a month, by day.
pub struct ProjectFigures<'d> {
    pub(crate) directory: &'d ServiceDirectory,
    pub(crate) declarations: BTreeMap<TenantId, ServiceDeclarations>,
    /// Those of the report and of its sources that have no rows.
    unknown_tenants: BTreeSet<TenantId>,
    /// In the order of the report, which decides between two services if neither is narrower.
    pub(crate) services: Vec<ReportedService>,
    /// By the tenant and the start of the time. Many tenants have their sources at one proxy.
    claims: Mutex<BTreeMap<(TenantId, i64), Arc<SourceClaims>>>,
}

/// The services of a tenant without what others have.
#[derive(Default)]
struct NarrowedServices {
    declarations: ServiceDeclarations,
    /// By service: what its declaration still selects of the requests of others, by day.
    taken: BTreeMap<String, Vec<RequestAmounts>>,
    doubts: Vec<String>,
}

impl ServiceDirectory {
    pub async fn open_projects(&self, tenants: &[TenantId]) -> Result<ProjectFigures<'_>, ServiceError> {
        let view = self.documents.current().await?;
        let mut declarations: BTreeMap<TenantId, ServiceDeclarations> = BTreeMap::new();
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

        let mut services = Vec::new();
        for tenant in tenants {
            for (name, declaration) in &declarations[tenant] {
                if let Some(choice) = declaration.requests.clone() {
                    services.push(ReportedService { tenant: tenant.clone(), name: name.clone(), choice });
                }
            }
        }
        Ok(ProjectFigures { directory: self, declarations, unknown_tenants, services, claims: Mutex::default() })
    }
}

impl<'d> ProjectFigures<'d> {
    /// For comparing the sources of some services, without reading the figures of their tenants.
    pub(crate) fn of_services(directory: &'d ServiceDirectory, services: Vec<ReportedService>) -> ProjectFigures<'d> {
        ProjectFigures {
            directory,
            declarations: BTreeMap::new(),
            unknown_tenants: BTreeSet::new(),
            services,
            claims: Mutex::default(),
        }
    }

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
        let query = &FigureQuery { adds_proxies: true, ..query.clone() };
        let admitted = self.directory.admit(tenant)?;
        let mut figures = self.directory.counts.read_site_figures(&admitted, query, self.list_claimed(tenant)).await?;
        if self.declarations.get(tenant).is_none_or(BTreeMap::is_empty) {
            return Ok((figures, Vec::from_iter(self.unknown_tenants.get(tenant).map(describe_unknown_tenant))));
        }
        let NarrowedServices { declarations, taken, mut doubts } = self.narrow_services(tenant, query).await?;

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

        for (name, days) in taken {
            let Some(service) = figures.applications.get_mut(&name) else { continue };
            for (step, day) in service.steps.iter_mut().zip(days) {
                day.subtract_from(step);
                day.subtract_from(&mut service.total);
            }
        }
        Ok((figures, doubts))
    }

    fn list_claimed(&self, tenant: &TenantId) -> Vec<SourceSelection> {
        let services = self.services.iter().filter(|service| service.choice.tenant() == tenant);
        services.filter_map(|service| service.choice.to_selection()).collect()
    }

    async fn narrow_services(&self, tenant: &TenantId, query: &FigureQuery) -> Result<NarrowedServices, ServiceError> {
        let mut all = NarrowedServices { declarations: self.declarations[tenant].clone(), ..Default::default() };
        for (at, ReportedService { tenant: own_tenant, name, .. }) in self.services.iter().enumerate() {
            if own_tenant != tenant {
                continue;
            }
            let narrowed = self.narrow_service(at, query).await?;

            let service = format!("The service {name} of {tenant}");
            for claimed in &narrowed.claimed {
                all.doubts.push(format!("{service} names {claimed}, which counts only for another service."));
            }
            let Some(choice) = narrowed.choice else {
                all.declarations.remove(name);
                continue;
            };
            // A service without any request gets a doubt of its own.
            if narrowed.silent.len() < choice.names().len() {
                for silent in &narrowed.silent {
                    all.doubts.push(format!("{service} names {silent}, which has no requests in this month."));
                }
            }

            let taken = count_requests(&narrowed.taken);
            if taken > 0 {
                all.doubts.push(format!("{service} includes {taken} requests that count only for other services."));
                all.taken.insert(name.clone(), narrowed.taken);
            }
            if let Some(declaration) = all.declarations.get_mut(name) {
                declaration.requests = Some(choice);
            }
        }
        Ok(all)
    }

    async fn narrow_service(&self, service: usize, query: &FigureQuery) -> Result<NarrowedChoice, ServiceError> {
        let choice = &self.services[service].choice;
        let RequestChoice::Rule { metric, labels, .. } = choice else {
            return Ok(self.read_claims(choice.tenant(), query).await?.narrow_choice(service, choice));
        };

        let rivals = list_rule_rivals(service, &self.services);
        if rivals.iter().any(|rival| matches!(rival, RequestChoice::Rule { labels: other, .. } if other == labels)) {
            return Ok(NarrowedChoice { claimed: vec![metric.clone()], ..NarrowedChoice::default() });
        }
        let grid = FigureGrid::new(query, unix_millis())?;
        let taken = self.directory.read_taken_amounts(choice, &rivals, grid).await?;
        Ok(NarrowedChoice { choice: Some(choice.clone()), taken, ..NarrowedChoice::default() })
    }

    /// Returns the same sources, at the same positions, each time that it is asked for a tenant's month.
    pub(crate) async fn read_claims(
        &self,
        tenant: &TenantId,
        query: &FigureQuery,
    ) -> Result<Arc<SourceClaims>, ServiceError> {
        let month = (tenant.clone(), query.start_ms);
        if let Some(claims) = lock(&self.claims).get(&month) {
            return Ok(claims.clone());
        }

        let mut sources = Vec::new();
        let totals = self.read_source_totals(tenant, query).await?;
        for SourceTotal { key, site, figures, .. } in totals {
            if !key.is_probe() {
                let days = Vec::from_iter(figures.steps.iter().map(RequestAmounts::of_period));
                sources.push(SourceDays { key, site, days });
            }
        }
        let claims = node::run_blocking(|| Arc::new(SourceClaims::new(tenant, sources, &self.services)));
        // Another read may have finished first.
        let mut known = lock(&self.claims);
        Ok(known.entry(month).or_insert(claims).clone())
    }

    pub(crate) async fn read_source_totals(
        &self,
        tenant: &TenantId,
        query: &FigureQuery,
    ) -> Result<Vec<SourceTotal>, ServiceError> {
        let read = self.directory.counts.read_source_totals(&self.directory.admit(tenant)?, query).await;
        read.map_err(|error| ServiceError::of_source(tenant, &error))
    }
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
