//! Reads the hourly figures of a report's entries, within a bound of memory.

use super::entries::{CountedEntry, EntrySources};
use super::evidence::RequestHour;
use crate::claims::{SourceClaims, list_rule_rivals};
use crate::error::ServiceError;
use crate::projects::ProjectFigures;
use crate::request_amounts::count_requests;
use counts::figures::{FigureGrid, FigureQuery, FigureStep, HOUR_MS};
use model::clock::unix_millis;
use model::{MemoryReservation, TenantId};
use querier::QueryError;
use requests::{FORMER_SOURCE, LINE_SOURCE, SourceKey, SourceSelection};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Each is compared with each other, and holds about 15 kB.
const MAX_COMPARED_ENTRIES: usize = 3000;
/// For each tenant with sources. A read matches each selection with each source.
const MAX_ENTRIES_WITH_MINUTES: usize = 1000;
/// A read takes about 300 bytes for each hour of each source.
const MAX_SOURCE_HOURS_PER_READ: usize = 150_000;
/// Fewer minutes in an hour of a counter show only when it was scraped.
const MIN_COUNTER_MINUTES: u32 = 3;

/// The entries of a report, divided for [`ProjectFigures::read_entry_hours`].
pub(super) struct EntryGroups {
    /// The entries of a group have their sources in one tenant. The busiest come first.
    pub to_read: Vec<Vec<CountedEntry>>,
    /// They need no hours, or are beyond the limit.
    pub others: Vec<CountedEntry>,
    /// A sentence for the author if some are beyond the limit.
    pub doubt: Option<String>,
    /// Keep this while the hours are in use.
    pub reservation: MemoryReservation,
}

impl ProjectFigures<'_> {
    /// Fails if the hours would exceed the memory of a query.
    pub(super) fn group_entries(&self, mut entries: Vec<CountedEntry>) -> Result<EntryGroups, ServiceError> {
        let reservation = MemoryReservation::new(&self.directory.counts.compute.memory().new_query());
        if entries.iter().all(|entry| entry.has_origin_of(&entries[0])) {
            return Ok(EntryGroups { to_read: Vec::new(), others: entries, doubt: None, reservation });
        }

        entries.sort_by_cached_key(|entry| Reverse(count_requests(&entry.days)));
        let others = entries.split_off(entries.len().min(MAX_COMPARED_ENTRIES));
        let mut doubt = None;
        if !others.is_empty() {
            doubt = Some(format!(
                "Only the {MAX_COMPARED_ENTRIES} busiest sites and services were compared. \
                 The requests of {} others may count twice.",
                others.len()
            ));
        }

        let mut groups: BTreeMap<TenantId, Vec<CountedEntry>> = BTreeMap::new();
        for entry in entries {
            // The comparison adds a number to each hour, and the sums of logs.
            reservation.add(entry.days.len() * 24 * 2 * size_of::<RequestHour>()).map_err(QueryError::from)?;
            groups.entry(entry.source_tenant.clone()).or_default().push(entry);
        }
        Ok(EntryGroups { to_read: groups.into_values().collect(), others, doubt, reservation })
    }

    /// Returns a group of [`EntryGroups::to_read`] with its hours. `query` is that of its entries.
    pub(super) async fn read_entry_hours(
        &self,
        mut entries: Vec<CountedEntry>,
        query: &FigureQuery,
    ) -> Result<Vec<CountedEntry>, ServiceError> {
        let hourly = FigureQuery { step: FigureStep::Hour, ..query.clone() };
        let grid = FigureGrid::new(&hourly, unix_millis())?;
        let hour_count = ((grid.end_ms - grid.start_ms) / HOUR_MS) as usize;

        let mut measured_tenant = None;
        for entry in &mut entries {
            entry.hours = vec![RequestHour::default(); hour_count];
            let EntrySources::Rule(service) = entry.sources else {
                measured_tenant = Some(entry.source_tenant.clone());
                continue;
            };
            let rivals = list_rule_rivals(service, &self.services);
            let requests = self.directory.read_rule_requests(&self.services[service].choice, &rivals, grid).await?;
            for (hour, requests) in entry.hours.iter_mut().zip(requests) {
                hour.requests = requests as f32;
            }
        }
        let Some(tenant) = measured_tenant else { return Ok(entries) };

        let claims = self.read_claims(&tenant, query).await?;
        let (readers, selections) = node::run_blocking(|| list_selections(&entries, &claims));
        let window_hours = (MAX_SOURCE_HOURS_PER_READ / claims.sources.len().max(1)).max(24);
        for first in (0..hour_count).step_by(window_hours) {
            let start_ms = grid.start_ms + first as i64 * HOUR_MS;
            let end_ms = grid.end_ms.min(start_ms + window_hours as i64 * HOUR_MS);
            let window = FigureQuery { start_ms, end_ms, ..hourly.clone() };
            self.add_counts(&tenant, &window, first, &claims, &mut entries).await?;
            if selections.is_empty() {
                continue;
            }

            let admitted = self.directory.admit(&tenant)?;
            let read = self.directory.counts.read_selected_hours(&admitted, &window, selections.clone()).await;
            let (_, found) = read.map_err(|error| ServiceError::of_source(&tenant, &error))?;
            for ((reader, selection), hours) in readers.iter().zip(&selections).zip(found) {
                for (end_ms, hour) in hours {
                    let minutes = hour.requests.minutes.known;
                    if selection.source == LINE_SOURCE || minutes.count_ones() >= MIN_COUNTER_MINUTES {
                        entries[*reader].hours[((end_ms - 1 - grid.start_ms) / HOUR_MS) as usize].minutes = minutes;
                    }
                }
            }
        }
        Ok(entries)
    }

    /// Adds the requests and failures of a window, which begins with the hour at the position `first`.
    async fn add_counts(
        &self,
        tenant: &TenantId,
        window: &FigureQuery,
        first: usize,
        claims: &SourceClaims,
        entries: &mut [CountedEntry],
    ) -> Result<(), ServiceError> {
        let totals = self.read_source_totals(tenant, window).await?;
        let steps = BTreeMap::from_iter(totals.iter().map(|total| (&total.key, &total.figures.steps)));
        for entry in entries {
            let EntrySources::Measured(positions) = &entry.sources else { continue };
            for at in positions {
                let Some(steps) = steps.get(&claims.sources[*at].key) else { continue };
                for (hour, step) in entry.hours[first..].iter_mut().zip(steps.iter()) {
                    hour.requests += step.requests as f32;
                    hour.failed += step.failed_requests as f32;
                }
            }
        }
        Ok(())
    }
}

/// Returns the positions of the entries whose minutes can be read, and a selection for each.
fn list_selections(entries: &[CountedEntry], claims: &SourceClaims) -> (Vec<usize>, Vec<SourceSelection>) {
    let mut readers = Vec::new();
    let mut selections = Vec::new();
    for (at, entry) in entries.iter().enumerate().take(MAX_ENTRIES_WITH_MINUTES) {
        if let EntrySources::Measured(positions) = &entry.sources
            && let Some(selection) = select_exactly(positions, claims)
        {
            readers.push(at);
            selections.push(selection);
        }
    }
    (readers, selections)
}

/// `None` if any selection of these sources has others too, as for the lines of a proxy that name no site.
fn select_exactly(positions: &[usize], claims: &SourceClaims) -> Option<SourceSelection> {
    // The hours of the former method have no minutes.
    let has_minutes = |key: &&SourceKey| key.source != FORMER_SOURCE;
    let keys = Vec::from_iter(positions.iter().map(|at| &claims.sources[*at].key).filter(has_minutes));
    let source = keys.first()?.source.clone();
    let selects_only_these = |selection: &SourceSelection| {
        let all = claims.sources.iter().map(|source| &source.key).filter(has_minutes);
        all.filter(|key| selection.matches(key)).count() == keys.len()
    };

    let applications = BTreeSet::from_iter(keys.iter().map(|key| key.application.clone()));
    let mut selection = SourceSelection { source, applications: Vec::from_iter(applications), sites: Vec::new() };
    if selects_only_these(&selection) {
        return Some(selection);
    }
    if !keys.iter().all(|key| key.is_of_proxy()) {
        return None;
    }
    for key in &keys {
        selection.sites.push(if key.router.is_empty() { key.backend.clone() } else { key.router.clone() });
    }
    if selects_only_these(&selection) { Some(selection) } else { None }
}
