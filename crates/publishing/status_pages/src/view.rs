//! All that a visitor can learn. It is the page's JSON, and the only input of its HTML, feed and badges.
//!
//! Its only texts are those that the operator wrote, and the values of a label that the operator chose to rank.

pub mod events;

use crate::definition::{
    ChosenApplication, ChosenPanel, PageDefinition, PageNotice, PageNoticeKind, PanelUnit, SHOWN_DAYS,
};
use crate::notices::PageNotices;
use crate::public_values::{PeriodView, PublicState, ShownState, TrafficView};
use crate::readings::{LastRead, PageReadings, TenantReadings};
use crate::traffic::TrafficOverlaps;
use counts::figures::{AVAILABILITY_EXPLANATION, AvailabilityParts};
use events::{EventView, find_latest_notice, list_events};
use integrity::usage_reports::format_day;
use page_html::format::DAY_SECONDS;
use serde::Serialize;
use std::collections::BTreeMap;
use std::ops::Range;

/// An older state is unknown, even if no read has failed yet.
pub const MAX_STATE_AGE_SECONDS: i64 = 120;
/// Longer than the longest pause between two reads.
const MAX_HISTORY_AGE_SECONDS: i64 = 7 * 3600;

/// Times are Unix seconds. Each list of days has `SHOWN_DAYS` items, and ends with today.
#[derive(Serialize)]
pub struct PageView {
    pub title: String,
    pub description: String,
    pub state: PublicState,
    pub shown_state: ShownState,
    pub notice: Option<PageNotice>,
    /// The latest comes first.
    pub events: Vec<EventView>,
    /// When a manager last changed or removed an event.
    #[serde(skip)]
    pub events_changed: i64,
    /// Tells the feed from that of another page with the same address.
    #[serde(skip)]
    pub created_ms: i64,
    #[serde(skip)]
    pub has_mail_form: bool,
    pub generated: i64,
    /// Whether something could not be read.
    pub is_stale: bool,
    /// When the oldest of those parts was last read. `None` also if none ever was.
    pub stale_since: Option<i64>,
    pub counted_until: Option<i64>,
    pub is_incomplete: bool,
    /// The last day that was counted by an earlier method.
    pub last_former_day: Option<String>,
    pub first_day: String,
    pub applications: Vec<ApplicationView>,
    pub traffic: Option<TrafficView>,
    pub capacity: Option<CapacityView>,
    pub panels: Vec<PanelView>,
    /// Their services are among `applications`. Their traffic is no part of `traffic`, so two pages can include each other.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub included_pages: Vec<IncludedView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lookup: Option<LookupOffer>,
    pub availability_method: &'static str,
}

#[derive(Serialize)]
pub struct ApplicationView {
    /// Made of the group and the public name.
    pub id: String,
    pub name: String,
    pub group: String,
    pub state: PublicState,
    pub shown_state: ShownState,
    #[serde(flatten)]
    pub total: PeriodView,
    pub days: Vec<PeriodView>,
    /// Whether another installation has measured it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_included: bool,
}

#[derive(Serialize)]
pub struct IncludedView {
    pub name: String,
    pub is_unknown: bool,
    /// Unix seconds. `None` also if it was never known.
    pub unknown_since: Option<i64>,
    /// The text of its current incident.
    pub incident: Option<String>,
    pub traffic: Option<TrafficView>,
}

#[derive(Serialize)]
pub struct LookupOffer {
    pub title: String,
    pub label: String,
}

/// The sums of all hosts.
#[derive(Serialize)]
pub struct CapacityView {
    pub cores: CapacityDays,
    pub memory_bytes: CapacityDays,
}

/// The average of each day's measured time.
#[derive(Serialize)]
pub struct CapacityDays {
    pub used: Vec<Option<f64>>,
    pub available: Vec<Option<f64>>,
}

#[derive(Serialize)]
pub struct PanelView {
    pub title: String,
    pub unit: PanelUnit,
    /// `None` if it was never read.
    pub updated: Option<i64>,
    pub is_incomplete: bool,
    #[serde(flatten)]
    pub content: PanelContent,
}

#[derive(Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum PanelContent {
    Top { period_days: i64, period_end: i64, rows: Vec<RankedValue> },
    Daily { days: Vec<Option<f64>> },
}

#[derive(Serialize)]
pub struct RankedValue {
    pub name: String,
    pub value: f64,
}

impl PageView {
    pub fn build(definition: &PageDefinition, notices: &PageNotices, readings: &PageReadings, now: i64) -> PageView {
        let mut view = PageView {
            title: definition.title.clone(),
            description: definition.description.clone(),
            state: PublicState::Unknown,
            shown_state: ShownState::Measured(PublicState::Unknown),
            notice: if notices.notice.is_shown() { Some(find_latest_notice(notices)) } else { None },
            events: list_events(definition, notices, now),
            events_changed: notices.last_change_ms() / 1000,
            created_ms: notices.history.since_ms,
            has_mail_form: definition.offers_mail,
            generated: now,
            is_stale: false,
            stale_since: None,
            counted_until: None,
            is_incomplete: false,
            last_former_day: None,
            first_day: format_day(now / DAY_SECONDS + 1 - SHOWN_DAYS),
            applications: Vec::new(),
            traffic: None,
            capacity: None,
            panels: Vec::new(),
            included_pages: Vec::new(),
            lookup: definition
                .lookup
                .as_ref()
                .map(|own| LookupOffer { title: own.title.clone(), label: own.label.clone() }),
            availability_method: AVAILABILITY_EXPLANATION,
        };
        if !definition.hides_traffic {
            view.traffic = Some(TrafficView::add_up(definition, readings, view.days()));
        }

        let unread = TenantReadings::default();
        for (chosen, id) in definition.applications.iter().zip(definition.list_public_ids()) {
            view.add_application(id, chosen, readings.get(&chosen.tenant).unwrap_or(&unread));
        }
        for chosen in &definition.included_pages {
            view.add_included(chosen, readings.get(&chosen.tenant).unwrap_or(&unread));
        }
        for chosen in &definition.panels {
            view.add_panel(chosen, readings.get(&chosen.tenant).unwrap_or(&unread));
        }
        for tenant in &definition.capacity_tenants {
            view.add_capacity(readings.get(tenant).unwrap_or(&unread));
        }

        let worst = view.applications.iter().map(|one| one.state).min();
        view.state = view.limit_state(worst.unwrap_or(PublicState::Unknown));
        view.shown_state = view.choose_shown_state();
        view
    }

    /// A page that is out of date or has an incident never says that all is well.
    fn limit_state(&self, mut state: PublicState) -> PublicState {
        if self.is_stale {
            state = state.min(PublicState::Idle);
        }
        if self.notice.as_ref().is_some_and(|notice| notice.kind == PageNoticeKind::Incident)
            || self.included_pages.iter().any(|page| page.incident.is_some())
        {
            state = state.min(PublicState::Degraded);
        }
        state
    }

    /// A maintenance hides neither an incident nor the trouble of an application that it does not affect.
    fn choose_shown_state(&self) -> ShownState {
        let mut active = self.events.iter().filter(|event| event.is_active_maintenance());
        let has_included =
            self.applications.iter().any(|one| one.is_included && one.shown_state == ShownState::Maintenance);
        if !has_included && !active.any(|event| event.applications.as_ref().is_none_or(|ids| !ids.is_empty())) {
            return ShownState::Measured(self.state);
        }
        let others = self.applications.iter().filter(|one| one.shown_state != ShownState::Maintenance);
        match self.limit_state(others.map(|one| one.state).min().unwrap_or(PublicState::Operational)) {
            state @ (PublicState::Outage | PublicState::Degraded) => ShownState::Measured(state),
            _ => ShownState::Maintenance,
        }
    }

    /// Counted from 1970.
    pub fn days(&self) -> Range<i64> {
        let tomorrow = self.generated / DAY_SECONDS + 1;
        tomorrow - SHOWN_DAYS..tomorrow
    }

    fn add_application(&mut self, id: String, chosen: &ChosenApplication, readings: &TenantReadings) {
        let mut application = ApplicationView {
            id,
            name: chosen.name.clone(),
            group: chosen.group.trim().to_owned(),
            state: PublicState::Unknown,
            shown_state: ShownState::Maintenance,
            total: PeriodView::default(),
            days: Vec::new(),
            is_included: false,
        };
        if self.check_fresh(&readings.states, MAX_STATE_AGE_SECONDS)
            && let Some(state) = readings.states.value.get(&chosen.application)
        {
            application.state = *state;
        }
        if !self.events.iter().any(|event| event.is_active_maintenance() && event.affects(&application.id)) {
            application.shown_state = ShownState::Measured(application.state);
        }

        self.check_fresh(&readings.figures, MAX_HISTORY_AGE_SECONDS);
        let figures = &readings.figures.value;
        self.is_incomplete |= figures.is_incomplete;
        self.last_former_day = self.last_former_day.take().max(figures.last_former_day.map(format_day));
        self.counted_until = earlier(self.counted_until, figures.counted_until);

        let mut all_parts = AvailabilityParts::default();
        let mut all_without_maintenance = AvailabilityParts::default();
        let mut all_requests = None;
        for day in self.days() {
            let found = figures.days.get(&chosen.application).and_then(|days| days.get(&day));
            let mut parts = found.map(|found| found.parts).unwrap_or_default();
            // The time since the last read is unknown too.
            parts.elapsed_seconds = (self.generated - day * DAY_SECONDS).min(DAY_SECONDS) as f64;
            all_parts.add(&parts);
            let without_maintenance = found.and_then(|found| found.without_maintenance).unwrap_or(parts);
            all_without_maintenance.add(&without_maintenance);

            let mut requests = None;
            if self.traffic.is_some()
                && let Some(found) = found
            {
                requests = Some(found.requests);
                all_requests = Some(found.requests.saturating_add(all_requests.unwrap_or(0)));
            }
            application.days.push(PeriodView::new(parts, without_maintenance, requests));
        }
        application.total = PeriodView::new(all_parts, all_without_maintenance, all_requests);
        self.applications.push(application);
    }

    fn add_panel(&mut self, chosen: &ChosenPanel, readings: &TenantReadings) {
        let read = readings.panels.get(&chosen.query()).cloned().unwrap_or_default();
        self.check_fresh(&read, MAX_HISTORY_AGE_SECONDS);

        let content = match &chosen.top {
            Some(top) => {
                let rows = read.value.top.into_iter().map(|(name, value)| RankedValue { name, value }).collect();
                PanelContent::Top { period_days: top.days, period_end: read.value.end, rows }
            }
            None => PanelContent::Daily { days: self.days().map(|day| read.value.days.get(&day).copied()).collect() },
        };
        let is_incomplete = read.value.is_incomplete;
        self.panels.push(PanelView {
            title: chosen.title.clone(),
            unit: chosen.unit,
            updated: read.time,
            is_incomplete,
            content,
        });
    }

    fn add_capacity(&mut self, readings: &TenantReadings) {
        self.check_fresh(&readings.capacity, MAX_HISTORY_AGE_SECONDS);
        let reading = &readings.capacity.value;
        self.is_incomplete |= reading.is_incomplete;
        self.counted_until = earlier(self.counted_until, reading.counted_until);

        let days = self.days();
        let capacity = self.capacity.get_or_insert_with(|| CapacityView {
            cores: CapacityDays::unknown(),
            memory_bytes: CapacityDays::unknown(),
        });
        for (sums, amounts) in
            [(&mut capacity.cores, &reading.cores), (&mut capacity.memory_bytes, &reading.memory_bytes)]
        {
            for (day, amount) in amounts.range(days.clone()) {
                let index = (day - days.start) as usize;
                *sums.used[index].get_or_insert(0.0) += amount.used;
                *sums.available[index].get_or_insert(0.0) += amount.available;
            }
        }
    }

    /// Marks the page as stale if the read is.
    fn check_fresh<T>(&mut self, read: &LastRead<T>, max_age_seconds: i64) -> bool {
        let is_fresh = read.error.is_none() && read.time.is_some_and(|time| time >= self.generated - max_age_seconds);
        if !is_fresh {
            self.is_stale = true;
            self.stale_since = earlier(self.stale_since, read.time);
        }
        is_fresh
    }
}

impl ApplicationView {
    pub fn full_name(&self) -> String {
        if self.group.is_empty() { self.name.clone() } else { format!("{} ({})", self.name, self.group) }
    }
}

impl TrafficView {
    fn add_up(definition: &PageDefinition, readings: &PageReadings, days: Range<i64>) -> TrafficView {
        let mut origins = Vec::new();
        let mut days_by_entry = Vec::new();
        let mut positions = BTreeMap::new();
        for chosen in &definition.applications {
            let Some(own) = readings.get(&chosen.tenant) else { continue };
            let Some(own_days) = own.figures.value.days.get(&chosen.application) else { continue };
            positions.insert(chosen.key(), origins.len());
            origins.push(own.figures.value.origins.get(&chosen.application));
            days_by_entry.push(own_days);
        }

        let mut overlaps = TrafficOverlaps::find(&origins);
        if let Some(own) = definition.find_overlap_tenant().and_then(|tenant| readings.get(tenant)) {
            for keys in &own.overlaps.value {
                if let [Some(one), Some(other)] = keys.map(|key| positions.get(&key).copied()) {
                    overlaps.insert(one, other);
                }
            }
        }

        let mut traffic = TrafficView { requests: Vec::new(), delivered_bytes: Vec::new() };
        for day in days {
            let requests = Vec::from_iter(days_by_entry.iter().map(|own| own.get(&day).map(|found| found.requests)));
            let bytes = Vec::from_iter(days_by_entry.iter().map(|own| own.get(&day)?.delivered_bytes));
            traffic.requests.push(overlaps.add_up(&requests));
            traffic.delivered_bytes.push(overlaps.add_up(&bytes));
        }
        traffic
    }
}

impl CapacityDays {
    fn unknown() -> CapacityDays {
        CapacityDays { used: vec![None; SHOWN_DAYS as usize], available: vec![None; SHOWN_DAYS as usize] }
    }
}

impl PeriodView {
    fn new(parts: AvailabilityParts, without_maintenance: AvailabilityParts, requests: Option<u64>) -> PeriodView {
        PeriodView {
            availability: parts.availability(),
            availability_without_maintenance: without_maintenance.availability(),
            coverage: parts.coverage(),
            requests,
        }
    }
}

fn earlier(a: Option<i64>, b: Option<i64>) -> Option<i64> {
    a.into_iter().chain(b).min()
}
