//! The figures of services: the hours of their chosen source, joined with those of their probe.

use crate::declaration::{RequestChoice, ServiceDeclarations};
use crate::directory::ServiceDirectory;
use crate::error::ServiceError;
use counts::figures::{ApplicationFigures, FigureGrid, FigureListing, FigureQuery, SelectedHours};
use counts::figures::{SourceTotal, TenantFigures};
use model::clock::unix_millis;
use model::{QueryMemory, TenantId};
use requests::{HourMinutes, PROBE_SOURCE, SourceSelection};
use std::collections::BTreeMap;
use tenancy::{ReadAccess, TenantAccess};

impl ServiceDirectory {
    /// Returns the figures of a tenant's services, and of its applications with other names. A failed or partial read is an
    /// error. Several entries can have the same requests.
    pub async fn read_figures(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        query: &FigureQuery,
    ) -> Result<TenantFigures, ServiceError> {
        let mut declarations = self.read_current_declarations(admitted.tenant()).await?;
        if let Some(names) = &query.applications {
            declarations.retain(|name, _| names.contains(name));
        }
        let mut figures = self.counts.read_figures(admitted, query).await?;
        let undeclared = |name: &String| !declarations.contains_key(name);
        self.counts.add_named_sites(admitted, query, undeclared, &mut figures).await?;
        self.add_services(&declarations, query, &mut figures).await?;
        Ok(figures)
    }

    /// The listing and its text are charged to `memory`.
    pub async fn list_figures(
        &self,
        admitted: &[TenantAccess<ReadAccess>],
        query: &FigureQuery,
        memory: &QueryMemory,
    ) -> Result<FigureListing, ServiceError> {
        let mut listing = FigureListing::default();
        for access in admitted {
            listing.add_tenant(access.tenant(), self.read_figures(access, query).await?, memory)?;
        }
        Ok(listing)
    }

    /// Returns the sources that each of some choices selects in the time of `query`. All are choices in `tenant`.
    pub async fn read_chosen_sources(
        &self,
        tenant: &TenantId,
        choices: &[&RequestChoice],
        query: &FigureQuery,
    ) -> Result<Vec<Vec<SourceTotal>>, ServiceError> {
        let read = self.counts.read_source_totals(&self.admit(tenant)?, query).await;
        let totals = read.map_err(|error| ServiceError::of_source(tenant, &error))?;

        let mut all = Vec::new();
        for choice in choices {
            let mut own = Vec::new();
            if let Some(selection) = choice.to_selection() {
                own.extend(totals.iter().filter(|total| selection.matches(&total.key)).cloned());
            }
            all.push(own);
        }
        Ok(all)
    }

    /// A service takes the place of what an application of its name has served.
    pub(crate) async fn add_services(
        &self,
        declarations: &ServiceDeclarations,
        query: &FigureQuery,
        figures: &mut TenantFigures,
    ) -> Result<(), ServiceError> {
        if declarations.is_empty() {
            return Ok(());
        }
        let grid = FigureGrid::new(query, unix_millis())?;
        let mut hours = self.read_hours(declarations, query, figures).await?;

        for (name, declaration) in declarations {
            let mut own = hours.remove(name).unwrap_or_default();
            if let Some(rule @ RequestChoice::Rule { .. }) = &declaration.requests {
                self.add_rule_hours(rule, grid, &mut own, figures).await?;
            }
            let mut service = node::run_blocking(|| self.add_up(name, declaration.requests.as_ref(), grid, own))?;
            service.is_service = true;
            if let Some(application) = figures.applications.get(name) {
                service.add_sent_rows(application);
            }
            figures.applications.insert(name.clone(), service);
        }
        Ok(())
    }

    pub(crate) fn add_up(
        &self,
        name: &str,
        requests: Option<&RequestChoice>,
        grid: FigureGrid,
        hours: SelectedHours,
    ) -> Result<ApplicationFigures, ServiceError> {
        let hides_minutes = requests.is_some_and(|requests| !requests.shows_availability());
        let mut figures = grid.new_figures(name, &self.counts.compute.memory().new_query())?;
        for (end_ms, mut hour) in hours {
            if hides_minutes {
                hour.requests.minutes = HourMinutes::default();
            }
            grid.add_served(&mut figures, end_ms, &hour);
        }
        Ok(figures)
    }

    /// Reads each tenant once, and notes in `figures` what its own lack.
    async fn read_hours<'d>(
        &self,
        declarations: &'d ServiceDeclarations,
        query: &FigureQuery,
        figures: &mut TenantFigures,
    ) -> Result<BTreeMap<&'d String, SelectedHours>, ServiceError> {
        let mut all: BTreeMap<&String, SelectedHours> = BTreeMap::new();
        for (tenant, wanted) in group_by_tenant(declarations) {
            let selections = Vec::from_iter(wanted.iter().map(|(_, selection)| selection.clone()));
            let read = self.counts.read_selected_hours(&self.admit(tenant)?, query, selections).await;
            let (limits, found) = read.map_err(|error| ServiceError::of_source(tenant, &error))?;
            figures.add_limits_of(&limits);

            for ((name, selection), hours) in wanted.into_iter().zip(found) {
                let own = all.entry(name).or_default();
                for (end_ms, hour) in hours {
                    let known = own.entry(end_ms).or_default();
                    if selection.source == PROBE_SOURCE {
                        known.probes = hour.probes;
                    } else {
                        known.source = hour.source;
                        known.requests = hour.requests;
                        known.is_of_proxy_chain = hour.is_of_proxy_chain;
                    }
                }
            }
        }
        Ok(all)
    }
}

/// Returns the measured sources in each tenant, with the names of their services.
pub(crate) fn group_by_tenant(
    declarations: &ServiceDeclarations,
) -> BTreeMap<&TenantId, Vec<(&String, SourceSelection)>> {
    let mut groups: BTreeMap<&TenantId, Vec<_>> = BTreeMap::new();
    for (name, declaration) in declarations {
        for (tenant, selection) in declaration.list_selections() {
            groups.entry(tenant).or_default().push((name, selection));
        }
    }
    groups
}
