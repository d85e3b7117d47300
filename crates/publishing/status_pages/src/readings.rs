//! What was last read of each tenant. It is not public.

use super::definition::{ChosenPanel, PageSelection, SHOWN_DAYS};
use super::panels::{PanelReading, read_panel};
use crate::api::error::WebError;
use crate::api::request::WebBackends;
use crate::api::shared_documents::SharedDocuments;
use crate::html::format::DAY_SECONDS;
use axum::Router;
use control::catalog::Catalog;
use control::catalog::object_name::STATUS_PAGE_KIND;
use counts::figures::{AvailabilityParts, DAY_MS, FigureQuery, FigureStep};
use insights::{ApplicationHealth, ApplicationStatus};
use model::clock::unix_millis;
use model::{TenantId, lock};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tenancy::{ReadAccess, TenantAccess};
use tokio::sync::Semaphore;
use tokio::time::timeout;

const STATE_TIMEOUT: Duration = Duration::from_secs(15);
const MAX_CONCURRENT_STATE_READS: usize = 8;
const MAX_CONCURRENT_HISTORY_READS: usize = 2;

pub type PageReadings = BTreeMap<TenantId, TenantReadings>;

/// The worst comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PublicState {
    Outage,
    Degraded,
    Unknown,
    /// No known problem. An application is quiet as usual, or a page cannot read its history.
    Idle,
    Operational,
}

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TenantReadings {
    /// By application.
    pub states: LastRead<BTreeMap<String, PublicState>>,
    pub figures: LastRead<FigureReading>,
    /// By query.
    pub panels: BTreeMap<String, LastRead<PanelReading>>,
}

/// The result of the last read that succeeded.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct LastRead<T> {
    pub value: T,
    /// Unix seconds. `None` if no read has succeeded.
    pub time: Option<i64>,
    /// Why the latest read failed. It can quote data, so only managers see it.
    #[serde(skip)]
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
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct DayFigures {
    pub requests: u64,
    pub delivered_bytes: Option<u64>,
    pub parts: AvailabilityParts,
}

/// One of the reads for a tenant. Each is repeated at its own pace, and fails alone.
#[derive(Clone)]
pub enum PageRead {
    States(Vec<String>),
    Figures(Vec<String>),
    Panel(ChosenPanel),
}

/// Where the pages of a querier read.
pub struct PageSources {
    pub backends: Arc<WebBackends>,
    pub documents: SharedDocuments,
    pub query_routes: Router,
    /// The last one that could be fetched.
    pub catalog: Mutex<Arc<Catalog>>,
    state_permits: Semaphore,
    history_permits: Semaphore,
}

impl PublicState {
    pub fn from_status(status: &ApplicationStatus) -> PublicState {
        match (status.health, status.badge.as_str()) {
            (ApplicationHealth::Failing | ApplicationHealth::Silent, _) => PublicState::Outage,
            (ApplicationHealth::Slow, _) => PublicState::Degraded,
            // Every busy application has some errors. Its availability shows their share.
            (ApplicationHealth::Errors, _) => PublicState::Operational,
            (ApplicationHealth::Ok, "no errors now" | "running") => PublicState::Operational,
            (ApplicationHealth::Ok, "quiet") => PublicState::Idle,
            (ApplicationHealth::Ok, _) => PublicState::Unknown,
        }
    }
}

impl<T> LastRead<T> {
    /// Returns whether the read succeeded.
    fn record(&mut self, result: Result<T, WebError>, now: i64) -> bool {
        match result {
            Ok(value) => *self = LastRead { value, time: Some(now), error: None },
            Err(error) => self.error = Some(error.to_string()),
        }
        self.error.is_none()
    }
}

impl TenantReadings {
    /// For readings that were saved. Their states say nothing of the time since.
    pub fn distrust_states(&mut self) {
        if self.states.time.is_some() {
            self.states.error = Some("not read since the start".into());
        }
    }
}

impl PageSelection {
    pub fn list_reads(&self) -> Vec<PageRead> {
        let names = Vec::from_iter(self.applications.values().map(|chosen| chosen.application.clone()));
        let mut reads = Vec::new();
        if !names.is_empty() {
            reads.extend([PageRead::States(names.clone()), PageRead::Figures(names)]);
        }
        reads.extend(self.panels.values().cloned().map(PageRead::Panel));
        reads
    }
}

impl PageSources {
    pub fn new(backends: Arc<WebBackends>) -> PageSources {
        PageSources {
            documents: SharedDocuments::new(&backends.store, STATUS_PAGE_KIND),
            query_routes: backends.gate.protect_internal(querier::router(backends.querier.clone())),
            catalog: Mutex::default(),
            state_permits: Semaphore::new(MAX_CONCURRENT_STATE_READS),
            history_permits: Semaphore::new(MAX_CONCURRENT_HISTORY_READS),
            backends,
        }
    }

    /// States never wait behind the costly reads.
    pub fn permits_for(&self, read: &PageRead) -> &Semaphore {
        if matches!(read, PageRead::States(_)) { &self.state_permits } else { &self.history_permits }
    }

    /// Records the result in `readings`, and returns whether the read succeeded.
    pub async fn run_read(&self, tenant: &TenantId, read: &PageRead, readings: &Mutex<PageReadings>) -> bool {
        let now = unix_millis() / 1000;
        match read {
            PageRead::States(names) => {
                let result = within(STATE_TIMEOUT, self.read_states(tenant, names, now)).await;
                lock(readings).entry(tenant.clone()).or_default().states.record(result, now)
            }
            PageRead::Figures(names) => {
                let result = self.read_figures(tenant, names, now).await;
                lock(readings).entry(tenant.clone()).or_default().figures.record(result, now)
            }
            PageRead::Panel(panel) => {
                let result = match self.backends.querier.newest_catalog().await {
                    Ok(catalog) => read_panel(&self.query_routes, &catalog, panel, now).await,
                    Err(error) => Err(error.into()),
                };
                let mut readings = lock(readings);
                let panels = &mut readings.entry(tenant.clone()).or_default().panels;
                panels.entry(panel.query()).or_default().record(result, now)
            }
        }
    }

    async fn read_states(
        &self,
        tenant: &TenantId,
        names: &[String],
        now: i64,
    ) -> Result<BTreeMap<String, PublicState>, WebError> {
        let mut states = BTreeMap::new();
        for status in self.backends.querier.read_stored_statuses(&self.admit(tenant)?, now).await? {
            if names.contains(&status.name) {
                states.insert(status.name.clone(), PublicState::from_status(&status));
            }
        }
        Ok(states)
    }

    async fn read_figures(&self, tenant: &TenantId, names: &[String], now: i64) -> Result<FigureReading, WebError> {
        let end_ms = (now / DAY_SECONDS + 1) * DAY_MS;
        let mut query = FigureQuery::new(end_ms - SHOWN_DAYS * DAY_MS, end_ms, FigureStep::Day);
        query.applications = Some(names.to_vec());
        let figures = self.backends.counts.read_figures(&self.admit(tenant)?, &query).await?;

        let mut reading = FigureReading {
            days: BTreeMap::new(),
            counted_until: figures.counted_until_ms.map(|time| now.min(time / 1000)),
            is_incomplete: !figures.incomplete.is_empty(),
        };
        for (name, application) in figures.applications {
            let days = reading.days.entry(name).or_default();
            for (day, step) in (figures.start_ms / DAY_MS..).zip(application.steps) {
                if step.requests > 0 || step.availability.is_some() {
                    days.insert(
                        day,
                        DayFigures {
                            requests: step.requests,
                            delivered_bytes: step.delivered_bytes,
                            parts: step.parts,
                        },
                    );
                }
            }
        }
        Ok(reading)
    }

    fn admit(&self, tenant: &TenantId) -> Result<TenantAccess<ReadAccess>, WebError> {
        Ok(counts::admit_trusted_read(self.backends.gate.store.limits(), tenant)?)
    }
}

pub async fn within<T>(limit: Duration, work: impl Future<Output = Result<T, WebError>>) -> Result<T, WebError> {
    timeout(limit, work).await.unwrap_or(Err(WebError::Late))
}

/// Says why reads fail, for the page's managers.
pub fn list_problems(readings: &PageReadings) -> Vec<String> {
    let mut problems = Vec::new();
    for (tenant, own) in readings {
        let mut errors = vec![("the state", &own.states.error), ("the figures", &own.figures.error)];
        errors.extend(own.panels.values().map(|panel| ("a panel", &panel.error)));
        for (what, error) in errors {
            if let Some(error) = error {
                problems.push(format!("cannot read {what} of {tenant}: {error}"));
            }
        }
    }
    problems
}
