//! The queries behind a page.

mod capacity;
pub mod choices;
pub mod deleted_lines;
mod figures;
pub mod panels;

use crate::definition::ChosenPanel;
use crate::error::{PageError, within};
use crate::notices::announced::AnnouncedTimes;
use crate::public_values::PublicState;
use crate::readings::{PageRead, PageReadOutcome, PanelReading};
use access::gate::AccessGate;
use control::catalog::Catalog;
use documents::SavedDocuments;
use judge::ApplicationJudge;
use model::TenantId;
use querier::Querier;
use services::ServiceDirectory;
use std::collections::BTreeMap;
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
    pub installations: links::OtherInstallations,
}

impl PageSources {
    /// Returns the newest catalog, or the last one if the control group is away.
    pub(crate) async fn catalog(&self) -> Arc<Catalog> {
        let _ = timeout(CATALOG_TIMEOUT, self.querier.newest_catalog()).await;
        self.querier.last_catalog()
    }

    /// `now` is in Unix seconds.
    pub(crate) async fn run_read(
        &self,
        tenant: &TenantId,
        read: &PageRead,
        announced: &AnnouncedTimes,
        now: i64,
    ) -> PageReadOutcome {
        match read {
            PageRead::States(names) => {
                PageReadOutcome::States(within(STATE_TIMEOUT, self.read_states(tenant, names, now)).await)
            }
            PageRead::Figures(chosen) => {
                PageReadOutcome::Figures(self.read_figures(tenant, chosen, announced, now).await)
            }
            PageRead::Overlaps(chosen) => PageReadOutcome::Overlaps(self.read_overlaps(chosen, now).await),
            PageRead::Panel(panel) => PageReadOutcome::Panel(panel.query(), self.read_panel(panel, now).await),
            PageRead::Capacity => PageReadOutcome::Capacity(self.read_capacity(tenant, now).await),
            PageRead::Included(page) => {
                PageReadOutcome::Included(page.key(), crate::included::read_included(&self.installations, page).await)
            }
        }
    }

    async fn read_states(
        &self,
        tenant: &TenantId,
        names: &[String],
        now: i64,
    ) -> Result<BTreeMap<String, PublicState>, PageError> {
        let former = self.services.read_former_names(tenant).await?;
        let present = names.iter().map(|name| former.find_present(name).to_owned()).collect();
        let found = self.judge.read_public_states(&self.admit(tenant)?, present, now).await?;

        let mut states = BTreeMap::new();
        for name in names {
            if let Some(state) = found.get(former.find_present(name)) {
                states.insert(name.clone(), state.map_or(PublicState::Unknown, PublicState::from));
            }
        }
        Ok(states)
    }

    async fn read_panel(&self, panel: &ChosenPanel, now: i64) -> Result<PanelReading, PageError> {
        panels::read_panel(&self.querier, &self.admit(&panel.tenant)?, panel, now).await
    }

    pub(crate) fn admit(&self, tenant: &TenantId) -> Result<TenantAccess<ReadAccess>, PageError> {
        Ok(counts::admit_trusted_read(self.gate.store.limits(), tenant)?)
    }
}
