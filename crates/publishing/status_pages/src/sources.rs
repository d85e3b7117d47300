//! The queries behind a page.

mod capacity;
pub mod choices;
mod deleted_lines;
pub mod panels;
mod states;

use crate::definition::{ChosenPanel, SHOWN_DAYS};
use crate::error::{PageError, within};
use crate::readings::{DayFigures, FigureReading, PageRead, PageReadOutcome, PanelReading};
use access::gate::AccessGate;
use control::catalog::Catalog;
use counts::figures::{DAY_MS, FigureQuery, FigureStep};
use documents::SavedDocuments;
use judge::ApplicationJudge;
use model::TenantId;
use page_html::format::DAY_SECONDS;
use querier::Querier;
use services::ServiceDirectory;
use std::sync::Arc;
use std::time::Duration;
use tenancy::{ReadAccess, TenantAccess};
use tokio::time::timeout;

const STATE_TIMEOUT: Duration = Duration::from_secs(15);
const CATALOG_TIMEOUT: Duration = Duration::from_secs(2);

/// Where the pages of a querier read.
pub struct PageSources {
    pub documents: SavedDocuments,
    pub querier: Querier,
    pub services: ServiceDirectory,
    pub judge: ApplicationJudge,
    pub gate: Arc<AccessGate>,
}

impl PageSources {
    /// Returns the newest catalog, or the last one if the control group is away.
    pub(crate) async fn catalog(&self) -> Arc<Catalog> {
        let _ = timeout(CATALOG_TIMEOUT, self.querier.newest_catalog()).await;
        self.querier.last_catalog()
    }

    /// `now` is in Unix seconds.
    pub(crate) async fn run_read(&self, tenant: &TenantId, read: &PageRead, now: i64) -> PageReadOutcome {
        match read {
            PageRead::States(names) => {
                PageReadOutcome::States(within(STATE_TIMEOUT, self.read_states(tenant, names, now)).await)
            }
            PageRead::Figures(names) => PageReadOutcome::Figures(self.read_figures(tenant, names, now).await),
            PageRead::Panel(panel) => PageReadOutcome::Panel(panel.query(), self.read_panel(panel, now).await),
            PageRead::Capacity => PageReadOutcome::Capacity(self.read_capacity(tenant, now).await),
        }
    }

    async fn read_panel(&self, panel: &ChosenPanel, now: i64) -> Result<PanelReading, PageError> {
        panels::read_panel(&self.querier, &self.admit(&panel.tenant)?, panel, now).await
    }

    async fn read_figures(&self, tenant: &TenantId, names: &[String], now: i64) -> Result<FigureReading, PageError> {
        let end_ms = (now / DAY_SECONDS + 1) * DAY_MS;
        let mut query = FigureQuery::new(end_ms - SHOWN_DAYS * DAY_MS, end_ms, FigureStep::Day);
        query.applications = Some(names.to_vec());
        let figures = self.services.read_figures(&self.admit(tenant)?, &query).await?;

        let mut reading = FigureReading {
            counted_until: figures.counted_until_ms.map(|time| now.min(time / 1000)),
            is_incomplete: !figures.incomplete.is_empty(),
            ..FigureReading::default()
        };
        for (name, declaration) in self.services.read_declarations(tenant).await? {
            if names.contains(&name) {
                reading.source_tenants.extend(declaration.list_tenants().cloned());
            }
        }
        for (name, application) in figures.applications {
            reading.is_incomplete |= application.total.untrusted_hours > 0;
            let days = reading.days.entry(name).or_default();
            for (day, step) in (figures.start_ms / DAY_MS..).zip(application.steps) {
                if step.former_hours > 0 {
                    reading.last_former_day = reading.last_former_day.max(Some(day));
                }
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

    fn admit(&self, tenant: &TenantId) -> Result<TenantAccess<ReadAccess>, PageError> {
        Ok(counts::admit_trusted_read(self.gate.store.limits(), tenant)?)
    }
}
