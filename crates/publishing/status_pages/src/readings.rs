//! What was last read of each tenant. It is not public.

use crate::definition::{ChosenApplication, ChosenPanel, IncludedPage, PageDefinition, PageSelection};
use crate::error::PageError;
use crate::public_values::{IncludedReading, PublicState};
use crate::traffic::TrafficOrigin;
use control::catalog::Catalog;
use counts::figures::AvailabilityParts;
use model::TenantId;
use serde::{Deserialize, Serialize};
use services::ServiceState;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub type PageReadings = BTreeMap<TenantId, TenantReadings>;
/// The [`ChosenApplication::key`] of an entry, and that of one whose requests it has too.
pub type EntryOverlap = [u64; 2];

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TenantReadings {
    /// By application.
    pub states: LastRead<BTreeMap<String, PublicState>>,
    pub figures: LastRead<FigureReading>,
    /// For the whole page, with the tenant of its first entry.
    pub overlaps: LastRead<Vec<EntryOverlap>>,
    /// By query.
    pub panels: BTreeMap<String, LastRead<PanelReading>>,
    pub capacity: LastRead<CapacityReading>,
    /// By [`IncludedPage::key`].
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub included: BTreeMap<String, LastRead<IncludedReading>>,
    /// The [`deletion_stamp`] under which the figures and panels were read.
    pub deletions: u64,
}

/// The result of the last read that succeeded.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct LastRead<T> {
    pub value: T,
    /// Unix seconds. `None` if no read has succeeded.
    pub time: Option<i64>,
    /// Why the latest read failed. It can quote data, so only managers see it, and it is never stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct FigureReading {
    /// By application, and by the day since 1970. Days without data are left out.
    pub days: BTreeMap<String, BTreeMap<i64, DayFigures>>,
    /// Unix seconds.
    pub counted_until: Option<i64>,
    pub is_incomplete: bool,
    /// The last day with an hour that release 0.3.0 counted.
    pub last_former_day: Option<i64>,
    /// By application.
    pub origins: BTreeMap<String, TrafficOrigin>,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct DayFigures {
    pub requests: u64,
    pub delivered_bytes: Option<u64>,
    pub parts: AvailabilityParts,
    /// `None` if no maintenance was announced for the day.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub without_maintenance: Option<AvailabilityParts>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PanelReading {
    /// The end of the period, in Unix seconds.
    pub end: i64,
    /// The greatest first.
    pub top: Vec<(String, f64)>,
    /// By the day since 1970.
    pub days: BTreeMap<i64, f64>,
    pub is_incomplete: bool,
    /// The panel's metric, if no exact rule records it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown_metric: Option<String>,
}

/// The averages of all hosts together, by the day since 1970. Days without data are left out.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CapacityReading {
    pub cores: BTreeMap<i64, CapacityAmount>,
    pub memory_bytes: BTreeMap<i64, CapacityAmount>,
    /// Unix seconds.
    pub counted_until: Option<i64>,
    pub is_incomplete: bool,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub struct CapacityAmount {
    pub used: f64,
    pub available: f64,
}

/// One of the reads for a tenant. Each is repeated at its own pace, and fails alone.
#[derive(Clone)]
pub enum PageRead {
    States(Vec<String>),
    Figures(Vec<ChosenApplication>),
    /// With the entries of all tenants.
    Overlaps(Vec<ChosenApplication>),
    Panel(ChosenPanel),
    Capacity,
    Included(IncludedPage),
}

/// The job that repeats a read. Each has its own slots, so that cheap reads never wait behind costly ones.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PageReadQueue {
    States,
    History,
    Overlaps,
}

impl PageRead {
    pub fn queue(&self) -> PageReadQueue {
        match self {
            PageRead::States(_) | PageRead::Included(_) => PageReadQueue::States,
            PageRead::Figures(_) | PageRead::Panel(_) | PageRead::Capacity => PageReadQueue::History,
            PageRead::Overlaps(_) => PageReadQueue::Overlaps,
        }
    }
}

pub enum PageReadOutcome {
    States(Result<BTreeMap<String, PublicState>, PageError>),
    Figures(Result<FigureReading, PageError>),
    Overlaps(Result<Vec<EntryOverlap>, PageError>),
    /// With its query.
    Panel(String, Result<PanelReading, PageError>),
    Capacity(Result<CapacityReading, PageError>),
    /// With its key.
    Included(String, Result<IncludedReading, PageError>),
}

impl CapacityAmount {
    pub fn add(&mut self, other: CapacityAmount) {
        self.used += other.used;
        self.available += other.available;
    }
}

impl PageReadOutcome {
    pub fn is_success(&self) -> bool {
        matches!(
            self,
            Self::States(Ok(_))
                | Self::Figures(Ok(_))
                | Self::Overlaps(Ok(_))
                | Self::Panel(_, Ok(_))
                | Self::Capacity(Ok(_))
                | Self::Included(_, Ok(_))
        )
    }
}

impl From<ServiceState> for PublicState {
    fn from(state: ServiceState) -> PublicState {
        match state {
            ServiceState::Outage => PublicState::Outage,
            ServiceState::Degraded => PublicState::Degraded,
            ServiceState::Idle => PublicState::Idle,
            ServiceState::Operational => PublicState::Operational,
        }
    }
}

impl<T> LastRead<T> {
    fn record(&mut self, result: Result<T, PageError>, now: i64) {
        match result {
            Ok(value) => *self = LastRead { value, time: Some(now), error: None },
            Err(error) => self.error = Some(error.to_string()),
        }
    }

    fn take_newer(&mut self, other: LastRead<T>) {
        if other.time > self.time {
            self.value = other.value;
            self.time = other.time;
        }
    }

    fn is_current(&self) -> bool {
        self.time.is_some() && self.error.is_none()
    }
}

impl TenantReadings {
    pub fn record(&mut self, outcome: PageReadOutcome, now: i64) {
        match outcome {
            PageReadOutcome::States(result) => self.states.record(result, now),
            PageReadOutcome::Figures(result) => self.figures.record(result, now),
            PageReadOutcome::Overlaps(result) => self.overlaps.record(result, now),
            PageReadOutcome::Panel(query, result) => self.panels.entry(query).or_default().record(result, now),
            PageReadOutcome::Capacity(result) => self.capacity.record(result, now),
            PageReadOutcome::Included(key, result) => self.included.entry(key).or_default().record(result, now),
        }
    }

    /// Drops figures and panels unless they have this stamp, and returns whether it did. States stay: they have no text
    /// from rows, and are not shown once their next read fails.
    pub fn forget_deleted(&mut self, deletions: u64) -> bool {
        if self.deletions == deletions {
            return false;
        }
        let TenantReadings { states, overlaps, included, .. } = std::mem::take(self);
        *self = TenantReadings { states, overlaps, included, deletions, ..TenantReadings::default() };
        true
    }

    /// Takes the figures and panels that `other` has read later, under the same delete requests. Errors stay.
    pub fn take_newer_history(&mut self, other: TenantReadings) {
        if other.deletions != self.deletions {
            return;
        }
        self.figures.take_newer(other.figures);
        self.overlaps.take_newer(other.overlaps);
        self.capacity.take_newer(other.capacity);
        for (query, panel) in other.panels {
            self.panels.entry(query).or_default().take_newer(panel);
        }
        for (key, page) in other.included {
            self.included.entry(key).or_default().take_newer(page);
        }
    }

    pub fn has_current_history(&self) -> bool {
        self.figures.is_current()
            || self.capacity.is_current()
            || self.panels.values().any(LastRead::is_current)
            || self.included.values().any(LastRead::is_current)
    }

    /// Leaves out what the page no longer shows.
    pub fn limited_to(mut self, selection: &PageSelection) -> TenantReadings {
        self.panels.retain(|query, _| selection.panels.values().any(|panel| panel.query() == *query));
        self.included.retain(|key, _| selection.included_pages.values().any(|page| page.key() == *key));
        if !selection.shows_capacity {
            self.capacity = LastRead::default();
        }
        if selection.applications.is_empty() {
            return TenantReadings { states: LastRead::default(), figures: LastRead::default(), ..self };
        }
        let is_shown = |name: &str| selection.applications.values().any(|chosen| chosen.application == name);
        self.states.value.retain(|name, _| is_shown(name));
        self.figures.value.days.retain(|name, _| is_shown(name));
        self.figures.value.origins.retain(|name, _| is_shown(name));
        self
    }

    pub fn clear_errors(&mut self) {
        self.states.error = None;
        self.figures.error = None;
        self.overlaps.error = None;
        self.capacity.error = None;
        for panel in self.panels.values_mut() {
            panel.error = None;
        }
        for page in self.included.values_mut() {
            page.error = None;
        }
    }

    /// For readings that were saved. Their states say nothing of the time since.
    pub fn distrust_states(&mut self) {
        if self.states.time.is_some() {
            self.states.error = Some("not read since the start".into());
        }
    }
}

impl PageDefinition {
    /// Returns the tenant whose readings have the overlaps, unless the page needs none.
    pub fn find_overlap_tenant(&self) -> Option<&TenantId> {
        match &self.applications[..] {
            [first, _, ..] if !self.hides_traffic => Some(&first.tenant),
            _ => None,
        }
    }

    /// `selection` is that of `tenant`.
    pub fn list_reads(&self, tenant: &TenantId, selection: &PageSelection) -> Vec<PageRead> {
        let mut reads = selection.list_reads();
        if self.find_overlap_tenant() == Some(tenant) {
            reads.push(PageRead::Overlaps(self.applications.clone()));
        }
        reads
    }
}

impl PageSelection {
    fn list_reads(&self) -> Vec<PageRead> {
        let names = Vec::from_iter(self.applications.values().map(|chosen| chosen.application.clone()));
        let mut reads = Vec::new();
        if !names.is_empty() {
            reads.extend([PageRead::States(names), PageRead::Figures(self.applications.values().cloned().collect())]);
        }
        reads.extend(self.panels.values().cloned().map(PageRead::Panel));
        if self.shows_capacity {
            reads.push(PageRead::Capacity);
        }
        reads.extend(self.included_pages.values().cloned().map(PageRead::Included));
        reads
    }
}

/// Changes when a delete request of the tenant is accepted, cancelled or processed. It is 0 without requests.
/// `None` if the querier has no catalog yet.
pub fn deletion_stamp(catalog: &Catalog, tenant: &TenantId) -> Option<u64> {
    if catalog.version() == 0 {
        return None;
    }
    let mut stamp = 0;
    for request in catalog.deletes().tenant_requests(tenant) {
        // A restored catalog uses versions again, so the time counts too.
        let words = [request.version, request.created.cast_unsigned(), u64::from(request.is_open())];
        stamp = xxh3_64_with_seed(words.map(u64::to_le_bytes).as_flattened(), stamp);
    }
    Some(stamp)
}

/// Says why reads fail, and which names may be wrong, for the page's managers.
pub fn list_problems(readings: &PageReadings) -> Vec<String> {
    let mut problems = Vec::new();
    for (tenant, own) in readings {
        let mut errors = vec![
            ("the state", &own.states.error),
            ("the figures", &own.figures.error),
            ("the traffic", &own.overlaps.error),
            ("the capacity", &own.capacity.error),
        ];
        errors.extend(own.panels.values().map(|panel| ("a panel", &panel.error)));
        errors.extend(own.included.values().map(|page| ("an included page", &page.error)));
        for (what, error) in errors {
            if let Some(error) = error {
                problems.push(format!("cannot read {what} of {tenant}: {error}"));
            }
        }
        for (key, _) in own.included.iter().filter(|(_, page)| page.is_current() && page.value.is_unpublished) {
            problems.push(format!("no page is published at {key}; check its address"));
        }
        let capacity = &own.capacity.value;
        if own.capacity.is_current() && capacity.cores.is_empty() && capacity.memory_bytes.is_empty() {
            problems.push(format!("{tenant} has no metrics of hosts, so its capacity is unknown"));
        }
        for metric in own.panels.values().filter_map(|panel| panel.value.unknown_metric.as_ref()) {
            problems.push(format!("no exact rule of {tenant} records {metric}; check its name"));
        }
        for (name, days) in &own.figures.value.days {
            if days.is_empty() && own.states.is_current() && !own.states.value.contains_key(name) {
                problems.push(format!("nothing is known of {name} in {tenant}; check its name"));
            }
        }
    }
    problems
}
