//! Reads the figures and the usage of a report's projects, and finds what prevents closing it.

use crate::archive::{ReportArchive, ReportId, StoredReport, owner_hash};
use crate::content::{ProjectContent, ReportContent, list_prices};
use crate::counting_once::{apply_double_counts, describe_doubt, describe_obstacle};
use crate::definition::{ReportDefinition, ReportProject};
use crate::error::ReportError;
use crate::period::ReportPeriod;
use crate::totals::{MonthTally, MonthTotals};
use control::catalog::Catalog;
use counts::figures::{DAY_MS, FigureQuery, FigureStep, TenantFigures};
use documents::{SavedDocuments, was_deleted_since};
use futures::{StreamExt, TryStreamExt, stream};
use integrity::usage_reports::parse_day;
use model::{Reason, Signal, TenantId, TimeRange};
use objects::{ObjectStorage, ObjectStorageError};
use page_html::format::format_time;
use querier::Querier;
use serde::Serialize;
use services::{CountedEntry, ProjectFigures, ProjectResources, ServiceDirectory, ServiceError, SuspectedPair};
use std::collections::{BTreeSet, HashMap};
use usage::{HostingPrices, UsagePrices, UsageViewer, read_rows};

const COUNTED_SIGNALS: [Signal; 3] = [Signal::Logs, Signal::Metrics, Signal::Traces];
const MAX_CONCURRENT_TENANTS: usize = 4;
const MAX_LISTED_OBSTACLES: usize = 5;

/// What a report is read from.
pub struct ReportBackends<'a> {
    pub documents: &'a SavedDocuments,
    pub querier: &'a Querier,
    pub services: &'a ServiceDirectory,
    pub store: &'a ObjectStorage,
    pub installations: &'a links::OtherInstallations,
    pub prices: &'a UsagePrices,
    pub hosting_prices: HostingPrices,
    pub viewer: UsageViewer,
    /// The setting `web.usage_by_application`.
    pub are_requests_counted: bool,
    /// The name of a member of the cluster that knows only reports on months.
    pub old_member: Option<String>,
}

/// What the figures of a period that is over are read from. Those of the running one need no flush.
#[derive(Clone, Copy, PartialEq)]
pub enum FigureBasis {
    /// Only such a report can be closed.
    StoredCounts,
    /// Also the rows that are not flushed or not counted yet.
    AllRows,
}

struct ReportCollector<'a> {
    backends: &'a ReportBackends<'a>,
    catalog: &'a Catalog,
    now_ms: i64,
    basis: FigureBasis,
    reported_month: ReportPeriod,
    projects: ProjectFigures<'a>,
    resources: ProjectResources<'a>,
    remarks: DraftRemarks,
}

/// Remarks for the author. They name tenants, so they are no part of the report.
#[derive(Default, Serialize)]
pub struct DraftRemarks {
    /// Why the report cannot be closed yet.
    pub obstacles: Vec<String>,
    /// What may be wrong, and only the author can know.
    pub doubts: Vec<String>,
    pub suspected_pairs: Vec<SuspectedPair>,
    /// The obstacles that say that the figures lack rows which are not flushed or not counted yet.
    #[serde(skip)]
    pub uncounted: Vec<String>,
}

impl DraftRemarks {
    /// Puts obstacles before the others.
    pub fn prepend_obstacles(&mut self, mut first: Vec<String>) {
        self.obstacles.retain(|obstacle| !first.contains(obstacle));
        first.append(&mut self.obstacles);
        first.truncate(MAX_LISTED_OBSTACLES);
        self.obstacles = first;
    }
}

/// A project in a closed report of the month before.
pub struct ClosedBaseline {
    pub totals: MonthTotals,
    pub prices: UsagePrices,
    pub hosting_prices: HostingPrices,
}

/// Returns a draft. Fails if anything of its month cannot be read.
pub async fn collect_report(
    backends: &ReportBackends<'_>,
    definition: ReportDefinition,
    now_ms: i64,
    basis: FigureBasis,
) -> Result<(ReportContent, DraftRemarks), ReportError> {
    let month = definition.month;
    let catalog = backends.querier.newest_catalog().await?;
    let tenants = Vec::from_iter(definition.tenants().cloned());
    let projects = backends.services.open_projects(&tenants).await?;
    let resources = backends.services.open_resources(&tenants).await?;
    let remarks = DraftRemarks::default();
    let mut collector = ReportCollector {
        backends,
        catalog: &catalog,
        now_ms,
        basis,
        reported_month: month,
        projects,
        resources,
        remarks,
    };
    if now_ms <= month.end_ms() {
        let end = format_time(month.end_ms() / 1000);
        collector.remarks.obstacles.push(format!("{} is not over until {end}.", month.title()));
    }
    if !backends.are_requests_counted {
        collector.remarks.obstacles.push("Requests are not counted, because web.usage_by_application is off.".into());
    }
    collector.remarks.obstacles.extend(find_upgrade_obstacle(month, backends.old_member.as_deref()));

    let mut baselines = collector.find_baselines(&definition).await?;
    let recounted = list_recounted(&definition, &baselines);
    let current = collector.tally_month(&definition, &definition.projects, month).await?;
    let previous = match collector.tally_month(&definition, &recounted, month.previous()).await {
        Err(error) if is_lasting(&error) => {
            tracing::warn!(?error, "cannot read the month before a report, leaving out the comparison");
            Vec::new()
        }
        tallies => tallies?,
    };
    let previous: HashMap<&String, MonthTally> = recounted.iter().map(|project| &project.name).zip(previous).collect();

    let mut content = ReportContent::new(definition, backends.prices.clone(), now_ms);
    content.hosting_prices = backends.hosting_prices;
    for (ReportProject { name, .. }, tally) in content.definition.projects.iter().zip(current) {
        let current = tally.totals().with_market_value(&content.hosting_prices);
        let notes = [tally.notes(), current.list_hosting_notes(&content.hosting_prices)].concat();
        let mut project = ProjectContent { name: name.clone(), current, notes, ..Default::default() };
        if let Some(baseline) = baselines.remove(name) {
            baseline.apply(&mut project, &content.prices, &content.hosting_prices);
        } else if let Some(tally) = previous.get(name) {
            project.previous = tally.totals().with_market_value(&content.hosting_prices);
        }
        explain_missing_change(&mut project, month.previous());

        content.projects.push(project);
        for (sum, requests) in content.daily_requests.iter_mut().zip(tally.daily_requests()) {
            if let Some(requests) = requests {
                *sum = Some(sum.unwrap_or(0).saturating_add(requests));
            }
        }
    }

    let problems = crate::included::add_included(&mut content, backends.installations).await?;
    collector.remarks.prepend_obstacles(problems);
    Ok((content, collector.remarks))
}

/// Release 0.4.0 would not list a report on a longer period, and would tell the visitors of its link that it is withdrawn.
pub fn find_upgrade_obstacle(period: ReportPeriod, old_member: Option<&str>) -> Option<String> {
    let member = old_member?;
    if period.is_month() {
        return None;
    }
    Some(format!("A report on a {} needs all members to be upgraded; {member} runs an older release.", period.unit()))
}

/// Returns the projects whose month before is read: those without a baseline, and those that their choices may need.
fn list_recounted(definition: &ReportDefinition, baselines: &HashMap<String, ClosedBaseline>) -> Vec<ReportProject> {
    if baselines.len() == definition.projects.len() {
        return Vec::new();
    }
    let entries = definition.choices.iter().flat_map(|choice| choice.first.iter().chain(&choice.second));
    let chosen = BTreeSet::from_iter(entries.map(|entry| entry.tenant.clone()));
    let mut projects = definition.projects.clone();
    projects.retain(|project| !baselines.contains_key(&project.name) || !project.tenants.is_disjoint(&chosen));
    projects
}

fn is_lasting(error: &ReportError) -> bool {
    match error {
        ReportError::Bucket(ObjectStorageError::Failed { operation: "decode", .. }) => true,
        ReportError::Query(error) | ReportError::Service(ServiceError::Query(error)) if error.is_stopped() => false,
        ReportError::Query(_)
        | ReportError::Service(ServiceError::Query(_) | ServiceError::UnreadableSource { .. }) => {
            matches!(error.reason(), Reason::Internal | Reason::NotFound | Reason::Unprocessable)
        }
        _ => false,
    }
}

impl ClosedBaseline {
    pub fn apply(self, project: &mut ProjectContent, prices: &UsagePrices, hosting_prices: &HostingPrices) {
        project.previous = self.totals;
        project.is_previous_closed = true;
        if self.prices.currency != prices.currency {
            project.previous.cost = None;
            project.previous.market_value = None;
        }
        if self.prices != *prices || self.hosting_prices != *hosting_prices {
            project.notes.push("The earlier report was closed at other prices.".into());
        }
    }
}

fn explain_missing_change(project: &mut ProjectContent, previous_month: ReportPeriod) {
    let ProjectContent { current, previous, notes, .. } = project;
    let name = previous_month.name();
    if (current.is_traffic_whole && !previous.is_traffic_whole) || (current.is_usage_whole && !previous.is_usage_whole)
    {
        notes.push(format!("{name} was not fully counted, so changes are left out."));
    } else if current.is_traffic_whole && !current.is_counted_like(previous) {
        notes.push(format!("Requests were counted in another way in {name}, so changes are left out."));
    }
}

impl ReportCollector<'_> {
    /// By the project's name. A project is the same if it has the same tenants. The same series of reports comes first.
    async fn find_baselines(
        &self,
        definition: &ReportDefinition,
    ) -> Result<HashMap<String, ClosedBaseline>, ReportError> {
        let archive = ReportArchive::open(self.backends.documents).await?;
        let own = ReportId::new(definition);
        let mut ids = archive.list();
        ids.retain(|id| id.month == definition.month.previous());
        ids.sort_by_key(|id| (id.subject != own.subject, id.owner != own.owner));

        let operator = owner_hash(&TenantId::ouro());
        let mut missing = Vec::new();
        for project in &definition.projects {
            let only_tenant = if project.tenants.len() == 1 { project.tenants.first() } else { None };
            missing.push((project, only_tenant.map_or(operator, owner_hash)));
        }

        let mut baselines = HashMap::new();
        for id in ids {
            if !missing.iter().any(|(_, owner)| id.owner == *owner || id.owner == operator) {
                continue;
            }
            let Some(StoredReport { report, has_owner: true }) = archive.read(&id).await? else { continue };
            for (closed, totals) in report.definition.projects.iter().zip(report.totals) {
                if closed.tenants.iter().any(|tenant| was_deleted_since(self.catalog, tenant, report.closed_ms)) {
                    continue;
                }
                if let Some(index) = missing.iter().position(|(project, _)| project.tenants == closed.tenants) {
                    let (project, _) = missing.swap_remove(index);
                    let baseline =
                        ClosedBaseline { totals, prices: report.prices.clone(), hosting_prices: report.hosting_prices };
                    baselines.insert(project.name.clone(), baseline);
                }
            }
        }
        Ok(baselines)
    }

    /// Returns a tally for each of some projects of `definition`.
    async fn tally_month(
        &mut self,
        definition: &ReportDefinition,
        projects: &[ReportProject],
        month: ReportPeriod,
    ) -> Result<Vec<MonthTally>, ReportError> {
        let is_over = self.now_ms > month.end_ms();
        let query = FigureQuery {
            is_stored_only: is_over && self.basis == FigureBasis::StoredCounts,
            ..FigureQuery::new(month.start_ms(), month.end_ms(), FigureStep::Day)
        };
        let mut tallies = Vec::new();
        let mut project_indexes = HashMap::new();
        let mut reads = Vec::new();
        for (index, project) in projects.iter().enumerate() {
            tallies.push(MonthTally::new(month));
            for tenant in &project.tenants {
                project_indexes.insert(tenant.clone(), index);
                reads.push(read_tenant(self.backends, &self.projects, &self.resources, tenant.clone(), month, &query));
            }
        }
        if projects.is_empty() || self.now_ms < month.start_ms() {
            return Ok(tallies);
        }

        let mut entries = Vec::new();
        let mut reads = stream::iter(reads).buffered(MAX_CONCURRENT_TENANTS);
        while let Some(mut read) = reads.try_next().await? {
            let tally = &mut tallies[project_indexes[&read.tenant]];
            tally.add_figures(&read.tenant, &read.figures);
            entries.append(&mut read.entries);
            for request in self.catalog.deletes().tenant_requests(&read.tenant) {
                if request.is_whole_tenant() {
                    tally.mark_incomplete(TimeRange::new(0, request.created), "the records were deleted");
                }
            }

            let obstacle = if is_over { read.find_obstacle(self.catalog, month) } else { None };
            tally.is_provisional |= !is_over || obstacle.is_some();
            // The comparison alone is not worth a long wait.
            if month != self.reported_month && read.find_lasting_obstacle(self.catalog, month).is_some() {
                continue;
            }
            if let Some(obstacle) = obstacle
                && !self.remarks.obstacles.contains(&obstacle)
            {
                if read.awaits_counting(month) {
                    self.remarks.uncounted.push(obstacle.clone());
                }
                self.remarks.obstacles.push(obstacle);
            }
            if month == self.reported_month {
                self.remarks.doubts.extend(read.doubts);
            }
        }

        drop(reads);
        self.count_once(definition, projects, entries, &mut tallies, month, &query).await?;
        self.add_resources(projects, &mut tallies, month).await?;

        let ReportBackends { store, prices, viewer, .. } = *self.backends;
        let has_prices = !list_prices(prices).is_empty();
        let days = month.first_day()..=month.last_day().min(self.now_ms / DAY_MS);
        let is_reported = |tenant: &TenantId| project_indexes.contains_key(tenant);
        if month == self.reported_month && self.now_ms > month.end_ms() {
            let unchecked = self.catalog.unchecked_segments().filter(|segment| days.contains(&segment.usage_day()));
            if unchecked.flat_map(|segment| &segment.tenants).any(|part| is_reported(&part.tenant)) {
                let obstacle = format!("The rows of {} are still being checked for duplicates.", month.title());
                self.remarks.obstacles.push(obstacle);
            }
        }
        for row in read_rows(self.catalog, store, prices, days, viewer, is_reported).await? {
            let day = parse_day(&row.day).unwrap_or_default();
            tallies[project_indexes[&row.tenant]].add_usage(day, &row.usage, has_prices.then_some(row.cost));
        }
        Ok(tallies)
    }

    /// A suspicion in the month before only prevents the comparison.
    async fn count_once(
        &mut self,
        definition: &ReportDefinition,
        projects: &[ReportProject],
        entries: Vec<CountedEntry>,
        tallies: &mut [MonthTally],
        month: ReportPeriod,
        query: &FigureQuery,
    ) -> Result<(), ReportError> {
        let (found, doubt) = self.projects.find_double_counts(entries, &definition.choices, query).await?;
        apply_double_counts(&found, definition, projects, tallies);
        if month != self.reported_month {
            return Ok(());
        }

        for pair in &found.pairs {
            self.remarks.obstacles.extend(describe_obstacle(pair, definition));
            self.remarks.doubts.extend(describe_doubt(pair));
        }
        self.remarks.doubts.extend(doubt);
        self.remarks.suspected_pairs = found.pairs;
        Ok(())
    }

    /// Call this after the heads were asked, as [`read_tenant`] does.
    async fn add_resources(
        &mut self,
        projects: &[ReportProject],
        tallies: &mut [MonthTally],
        month: ReportPeriod,
    ) -> Result<(), ReportError> {
        let divided =
            self.resources.divide(&FigureQuery::new(month.start_ms(), month.end_ms(), FigureStep::Whole)).await?;
        let is_reported = month == self.reported_month;
        for (project, tally) in projects.iter().zip(tallies) {
            for tenant in &project.tenants {
                tally.resources.add(&divided.figures.get(tenant).copied().unwrap_or_default());
                for source in self.resources.list_source_tenants(tenant) {
                    let limits = &divided.limits[&source];
                    tally.add_incomplete_ranges(limits);

                    let is_counted = limits.counted_until_ms.is_some_and(|until_ms| until_ms >= month.end_ms());
                    tally.is_provisional |= !is_counted;
                    let obstacle = format!("The tenant {source} is still being counted for {}.", month.title());
                    if !is_counted
                        && is_reported
                        && self.now_ms > month.end_ms()
                        && !self.remarks.obstacles.contains(&obstacle)
                    {
                        self.remarks.obstacles.push(obstacle);
                    }
                }
            }
        }
        if is_reported {
            self.remarks.doubts.extend(divided.doubts);
        }
        Ok(())
    }
}

pub struct TenantMonth {
    pub tenant: TenantId,
    pub figures: TenantFigures,
    pub entries: Vec<CountedEntry>,
    /// Of the tenant, or of one in which its services have their sources.
    pub unflushed_signal: Option<Signal>,
    pub doubts: Vec<String>,
}

/// The heads are asked first, so a row that is flushed meanwhile is seen as unflushed, as uncounted, or in the figures.
async fn read_tenant(
    backends: &ReportBackends<'_>,
    projects: &ProjectFigures<'_>,
    resources: &ProjectResources<'_>,
    tenant: TenantId,
    month: ReportPeriod,
    query: &FigureQuery,
) -> Result<TenantMonth, ReportError> {
    let mut unflushed_signal = None;
    'tenants: for source in &projects.list_source_tenants(&tenant) | &resources.list_source_tenants(&tenant) {
        for signal in COUNTED_SIGNALS {
            if backends.querier.has_unflushed_rows(&source, signal, row_times(month, signal)).await? {
                unflushed_signal = Some(signal);
                break 'tenants;
            }
        }
    }

    let (figures, doubts) = projects.read_tenant(&tenant, query).await?;
    let entries = projects.list_entries(&tenant, &figures, query).await?;
    Ok(TenantMonth { tenant, figures, entries, unflushed_signal, doubts })
}

impl TenantMonth {
    pub fn find_obstacle(&self, catalog: &Catalog, month: ReportPeriod) -> Option<String> {
        let TenantMonth { tenant, figures, .. } = self;
        let title = month.title();
        if catalog.is_counting_paused(tenant) {
            return Some(format!("The tenant {tenant} is being deleted."));
        }
        if let Some(signal) = self.unflushed_signal {
            return Some(format!(
                "The tenant {tenant} has {signal} of {title} that are not flushed to storage yet. \
                 By default that takes up to 15 minutes."
            ));
        }
        if let Some(obstacle) = self.find_lasting_obstacle(catalog, month) {
            return Some(obstacle);
        }

        match figures.counted_until_ms {
            Some(until_ms) if until_ms >= month.end_ms() => None,
            Some(_) => Some(format!("The tenant {tenant} is still being counted for {title}.")),
            None => Some(format!("The tenant {tenant} has not been counted yet.")),
        }
    }

    fn awaits_counting(&self, month: ReportPeriod) -> bool {
        self.unflushed_signal.is_some() || self.figures.counted_until_ms < Some(month.end_ms())
    }

    fn find_lasting_obstacle(&self, catalog: &Catalog, month: ReportPeriod) -> Option<String> {
        let tenant = &self.tenant;
        let title = month.title();
        for signal in COUNTED_SIGNALS {
            if catalog.find_gap(tenant, signal, row_times(month, signal)).is_some() {
                return Some(format!("The tenant {tenant} may lack {signal} of {title}: the catalog has a gap."));
            }
        }
        for request in catalog.deletes().tenant_requests(tenant) {
            if catalog.waits_for_counts(tenant, request) && request.range().overlaps(row_times(month, Signal::Logs)) {
                return Some(format!(
                    "The tenant {tenant} has a delete request for {title} that is not processed yet."
                ));
            }
        }
        None
    }
}

/// An hourly sample has the rows after the previous sample, up to its own time.
fn row_times(month: ReportPeriod, signal: Signal) -> TimeRange {
    let units = signal.units_per_milli();
    TimeRange::new(month.start_ms() * units + 1, month.end_ms() * units)
}
