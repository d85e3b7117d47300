//! Reads the stored figures, with the `open_hours`. Of stored figures, it opens only the blocks of the built-in counts,
//! so a client cannot push any.

use super::answer::{FigureQuery, HOUR_MS, TenantFigures};
use super::definitions::SERIES_HISTORY_MS;
use super::grid::FigureGrid;
use super::open_hours::{OpenHours, USUAL_FLUSH_AGE_MS};
use super::pending::{PendingRows, times_in_millis};
use super::resources::TenantResources;
use super::sums::{FigureRead, FiguresByName, SelectedHours, SourceTotal};
use crate::keeper::CountKeeper;
use control::catalog::counts::{CountDefinition, IncompleteRange, changes_counts};
use control::catalog::{BlockEntry, Catalog};
use control::deletes::DeleteProgress;
use integrity::loss_marker::is_loss_marker;
use model::clock::unix_millis;
use model::{Signal, TenantId, TimeRange};
use querier::figure_names::{LINE_COUNT, MEASURED_COUNT};
use querier::{CountBlockReader, QueryError};
use requests::SourceSelection;
use std::collections::{BTreeMap, BTreeSet};
use tenancy::{ReadAccess, TenantAccess};

/// All reads fail if the range is invalid, a block cannot be read, or the answer exceeds the memory of a query.
impl CountKeeper {
    /// Returns the figures of a tenant's applications. The empty name has the series that belong to none.
    pub async fn read_figures_with_unnamed(
        &self,
        access: &TenantAccess<ReadAccess>,
        query: &FigureQuery,
    ) -> Result<TenantFigures, QueryError> {
        let (figures, applications) = self.run_read(access, query, FigureRead::add_up_applications).await?;
        Ok(TenantFigures { applications, ..figures })
    }

    /// Like [`Self::read_figures_with_unnamed`], for applications alone. Several can have the same requests.
    pub async fn read_figures(
        &self,
        access: &TenantAccess<ReadAccess>,
        query: &FigureQuery,
    ) -> Result<TenantFigures, QueryError> {
        let mut figures = self.read_figures_with_unnamed(access, query).await?;
        figures.applications.remove("");
        Ok(figures)
    }

    /// Adds the sites that `query` selects. Each takes the place of an application with its name, whose own sources count
    /// where the proxy's log does not.
    pub async fn add_named_sites(
        &self,
        access: &TenantAccess<ReadAccess>,
        query: &FigureQuery,
        may_be_site: impl Fn(&String) -> bool,
        figures: &mut TenantFigures,
    ) -> Result<(), QueryError> {
        let names = query.applications.as_ref();
        let names = names.map(|names| BTreeSet::from_iter(names.iter().filter(|name| may_be_site(name)).cloned()));
        if names.as_ref().is_some_and(BTreeSet::is_empty) {
            return Ok(());
        }

        let whole = FigureQuery { applications: None, ..query.clone() };
        let work = move |read: &FigureRead, reader: &CountBlockReader<'_>| {
            if !read.may_have_sites(reader, names.as_ref())? {
                return Ok(FiguresByName::new());
            }
            read.add_up_sites(reader, &[], |site| names.as_ref().is_none_or(|names| names.contains(site)))
        };
        let (limits, mut sites) = self.run_read(access, &whole, work).await?;
        sites.retain(|name, site| site.proxy.is_some() && may_be_site(name));
        if !sites.is_empty() {
            figures.counted_until_ms = figures.counted_until_ms.min(limits.counted_until_ms);
        }
        figures.applications.extend(sites);
        Ok(())
    }

    /// Like [`Self::read_figures`], but by site, so that no request is in two entries as far as names show it. Leaves
    /// out the requests of each site that has a `claimed` source.
    pub async fn read_site_figures(
        &self,
        access: &TenantAccess<ReadAccess>,
        query: &FigureQuery,
        claimed: Vec<SourceSelection>,
    ) -> Result<TenantFigures, QueryError> {
        let work =
            move |read: &FigureRead, reader: &CountBlockReader<'_>| read.add_up_sites(reader, &claimed, |_| true);
        let (figures, mut applications) = self.run_read(access, query, work).await?;
        applications.remove("");
        Ok(TenantFigures { applications, ..figures })
    }

    /// Returns the hours of each selection, and figures without applications that say how complete these are.
    pub async fn read_selected_hours(
        &self,
        access: &TenantAccess<ReadAccess>,
        query: &FigureQuery,
        selections: Vec<SourceSelection>,
    ) -> Result<(TenantFigures, Vec<SelectedHours>), QueryError> {
        let mut query = FigureQuery { applications: None, ..query.clone() };
        if selections.iter().all(|selection| !selection.applications.is_empty()) {
            query.applications = Some(selections.iter().flat_map(|selection| selection.applications.clone()).collect());
        }
        let work = move |read: &FigureRead, reader: &CountBlockReader<'_>| read.select_hours(reader, &selections);
        let (mut limits, (hours, without_sites_until_ms)) = self.run_read(access, &query, work).await?;
        limits.first_counted_ms = limits.first_counted_ms.max(without_sites_until_ms);
        Ok((limits, hours))
    }

    /// Returns the figures of each source alone.
    pub async fn read_source_totals(
        &self,
        access: &TenantAccess<ReadAccess>,
        query: &FigureQuery,
    ) -> Result<Vec<SourceTotal>, QueryError> {
        Ok(self.run_read(access, query, FigureRead::add_up_sources).await?.1)
    }

    /// Returns what each namespace and each host of a tenant has used.
    pub async fn read_resources(
        &self,
        access: &TenantAccess<ReadAccess>,
        query: &FigureQuery,
    ) -> Result<TenantResources, QueryError> {
        let grid = FigureGrid::new(query, unix_millis())?;
        let work = FigureRead::add_up_resources;
        let (limits, steps) = self.run_read_with(access, query, grid, OpenHours::default(), work).await?;
        Ok(TenantResources { limits, steps })
    }

    /// Returns figures without applications, which say how complete the stored samples of an exact rule are. `None` if
    /// no rule has ever recorded the metric.
    pub async fn read_rule_limits(
        &self,
        tenant: &TenantId,
        metric: &str,
        grid: FigureGrid,
    ) -> Result<Option<TenantFigures>, QueryError> {
        let catalog = self.querier.newest_catalog().await?;
        let Some(counts) = catalog.tenant_counts(tenant) else { return Ok(None) };
        if !is_recorded_by_rule(&catalog, tenant, metric) {
            return Ok(None);
        }

        // A reader of stored figures asks the heads itself.
        let flushed_until_ms = if grid.is_stored_only { grid.now_ms } else { grid.now_ms - USUAL_FLUSH_AGE_MS };
        let mut limits = TenantFigures { counted_until_ms: Some(flushed_until_ms), ..TenantFigures::default() };
        for (name, progress) in counts.progress.iter().filter(|(_, progress)| records(&progress.definition, metric)) {
            let uncounted = catalog.count_sources(tenant, Signal::Logs).filter(|source| !progress.has_counted(source));
            let until_ms = uncounted.map(|source| times_in_millis(source.times, Signal::Logs).min - 1).min();
            let incomplete = list_incomplete(&catalog, tenant, &[name], grid);
            limits.add_limits_of(&TenantFigures {
                incomplete,
                counted_until_ms: Some(until_ms.unwrap_or(grid.now_ms)),
                ..TenantFigures::default()
            });
        }
        Ok(Some(limits))
    }

    async fn run_read<T: Send + 'static>(
        &self,
        access: &TenantAccess<ReadAccess>,
        query: &FigureQuery,
        work: impl Fn(&FigureRead, &CountBlockReader<'_>) -> Result<T, QueryError> + Send + Sync + 'static,
    ) -> Result<(TenantFigures, T), QueryError> {
        let grid = FigureGrid::new(query, unix_millis())?;
        let open = self.measure_open_hours(access, query, grid).await;
        self.run_read_with(access, query, grid, open, work).await
    }

    async fn run_read_with<T: Send + 'static>(
        &self,
        access: &TenantAccess<ReadAccess>,
        query: &FigureQuery,
        grid: FigureGrid,
        open: OpenHours,
        work: impl Fn(&FigureRead, &CountBlockReader<'_>) -> Result<T, QueryError> + Send + Sync + 'static,
    ) -> Result<(TenantFigures, T), QueryError> {
        let tenant = access.tenant();
        let catalog = self.querier.newest_catalog().await?;
        let blocks = catalog.tenant_blocks(tenant, Signal::Metrics).iter().filter(|block| may_have_figures(block));
        let mut blocks = Vec::from_iter(blocks.cloned());
        blocks.sort_by_key(|block| (block.place, catalog.is_set_aside(block)));

        let first_counted_ms =
            blocks.iter().map(|block| block.min).chain(open.first_end()).min().map(|end| end - HOUR_MS);
        // A damaged block does not matter for the hours that were counted again.
        let hours = TimeRange::new(grid.start_ms + 1, grid.end_ms);
        for progress in [LINE_COUNT, MEASURED_COUNT].iter().filter_map(|name| catalog.count_progress(tenant, name)) {
            let damaged = &progress.recount.damaged_blocks;
            blocks.retain(|block| damaged.get(&block.name).is_none_or(|missing| missing.overlaps(hours)));
        }
        let counted_until_ms =
            if self.options.keeps_figures { find_counted_until(&catalog, tenant, &open, grid.now_ms) } else { None };
        let started_ms = catalog.count_progress(tenant, MEASURED_COUNT).map_or(0, |progress| progress.started_ms);
        let oldest_ms = self.limits.tenant_limits(tenant).retention.oldest_time(Signal::Metrics, grid.now_ms);
        let figures = TenantFigures {
            start_ms: grid.start_ms,
            end_ms: grid.end_ms,
            step_ms: grid.step_ms,
            applications: BTreeMap::new(),
            incomplete: list_incomplete(&catalog, tenant, &[LINE_COUNT, MEASURED_COUNT], grid),
            first_counted_ms,
            series_since_ms: oldest_ms.max(started_ms - SERIES_HISTORY_MS),
            counted_until_ms,
        };

        let has_unmeasured_lines = self.options.keeps_figures
            && PendingRows::find(&catalog, tenant).is_some_and(|pending| pending.is_measuring_next());
        let applications = query.applications.clone();
        let adds_proxies = query.adds_proxies;
        let read = FigureRead { catalog, blocks, grid, applications, adds_proxies, has_unmeasured_lines, open };
        let admitted = access.clone().for_own_reads();
        Ok((figures, self.querier.read_count_blocks(admitted, move |reader| work(&read, reader)).await?))
    }
}

/// Whether an exact rule of the tenant records a metric, or has ever done so.
pub fn is_recorded_by_rule(catalog: &Catalog, tenant: &TenantId, metric: &str) -> bool {
    let Some(counts) = catalog.tenant_counts(tenant) else { return false };
    let started = counts.progress.values().chain(counts.ended.values()).map(|own| &own.definition);
    counts.rules.values().chain(started).any(|definition| records(definition, metric))
}

fn records(definition: &CountDefinition, metric: &str) -> bool {
    definition.outputs.iter().any(|output| output.record == metric)
}

/// A rebuilt catalog may not know the count of a block.
fn may_have_figures(block: &BlockEntry) -> bool {
    let is_built_in = match &block.counts {
        Some(cell) => [LINE_COUNT, MEASURED_COUNT].contains(&cell.count.as_str()),
        None => block.has_counts(),
    };
    is_built_in && !is_loss_marker(&block.name)
}

fn list_incomplete(catalog: &Catalog, tenant: &TenantId, counts: &[&str], grid: FigureGrid) -> Vec<IncompleteRange> {
    let mut all = Vec::new();
    for name in counts {
        let Some(mut progress) = catalog.count_progress(tenant, name).cloned() else { continue };
        catalog.mark_open_losses(tenant, name, &mut progress);
        catalog.mark_lag(tenant, name, &mut progress, grid.now_ms);
        for range in &progress.incomplete {
            let start_ms = range.start_ms.max(grid.start_ms);
            let end_ms = range.end_ms.min(grid.end_ms);
            if start_ms < end_ms {
                all.push(IncompleteRange { start_ms, end_ms, ..*range });
            }
        }
    }
    all.sort_by_key(|range| range.start_ms);
    all.dedup();
    all
}

fn find_counted_until(catalog: &Catalog, tenant: &TenantId, open: &OpenHours, now_ms: i64) -> Option<i64> {
    let Some(pending) = PendingRows::find(catalog, tenant) else {
        let has_rows = catalog.tenants().into_iter().any(|other| other == tenant);
        return if has_rows { None } else { Some(now_ms.min(open.unmeasured_since_ms)) };
    };

    let mut until_ms = now_ms.min(open.unmeasured_since_ms);
    for source in pending.sources.iter().filter(|source| !open.has_rows_of(source)) {
        until_ms = until_ms.min(times_in_millis(source.times, source.signal).min - 1);
    }
    for request in catalog.deletes().tenant_requests(tenant) {
        let has_begun = changes_counts(request) && request.progress == DeleteProgress::Begun;
        if has_begun && !pending.lines.has_subtracted(request.version) {
            until_ms = until_ms.min(times_in_millis(request.range(), Signal::Logs).min - 1);
        }
    }
    Some(until_ms.max(0))
}
