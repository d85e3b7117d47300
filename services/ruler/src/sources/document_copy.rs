//! This ruler's copy of the control group's `alerting_store`, and changes to it.

use super::saved::SavedAlerting;
use crate::backend::RulerBackend;
use crate::error::RulerError;
use crate::runtime::{run_blocking, unix_millis};
use crate::slot_lease::{CONTROL_TIMEOUT, await_control_reply};
use alerting_store::{AlertingCommand, AlertingUpdate, DocumentChange};
use model::{Role, TenantId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, watch};
use transport::ServiceLink;
use transport::v1::alerting_client::AlertingClient;
use transport::v1::{CommitRequest, FetchAlertingRequest};

/// How long a change through another ruler takes to arrive.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Each failed attempt means that another change of the tenant has succeeded.
const MAX_CHANGE_ATTEMPTS: usize = 50;

#[derive(Default)]
pub struct SavedByTenant {
    /// Zero if nothing was ever saved.
    pub version: u64,
    pub tenants: BTreeMap<TenantId, Arc<SavedAlerting>>,
}

pub struct DocumentCopy {
    control: AlertingClient<ServiceLink>,
    backend: RulerBackend,
    /// The interval of groups that set none.
    interval: Duration,
    /// `None` before the first answer.
    copy: watch::Sender<Option<Arc<SavedByTenant>>>,
    /// An update is relative to the copy that it was requested for, so fetches take turns.
    fetch_turn: Mutex<()>,
}

impl DocumentCopy {
    pub fn new(control: ServiceLink, backend: RulerBackend, interval: Duration) -> DocumentCopy {
        let control = AlertingClient::new(control).max_decoding_message_size(transport::link::MAX_MESSAGE_BYTES);
        let (copy, fetch_turn) = Default::default();
        DocumentCopy { control, backend, interval, copy, fetch_turn }
    }

    pub async fn follow(self: Arc<Self>) {
        loop {
            // The renewal of leases reports a control group that is away.
            if let Err(error) = self.refresh().await {
                tracing::debug!(%error, "failed to fetch saved rules and silences; will retry");
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    pub fn watch(&self) -> watch::Receiver<Option<Arc<SavedByTenant>>> {
        self.copy.subscribe()
    }

    pub fn all(&self) -> Option<Arc<SavedByTenant>> {
        self.copy.borrow().clone()
    }

    pub fn last_fetched(&self, tenant: &TenantId) -> Option<Arc<SavedAlerting>> {
        Some(self.all()?.tenants.get(tenant).cloned().unwrap_or_default())
    }

    /// Returns the tenant's documents with every change that was committed before the call.
    pub async fn fetch(&self, tenant: &TenantId) -> Result<Arc<SavedAlerting>, RulerError> {
        self.refresh().await?;
        Ok(self.last_fetched(tenant).unwrap_or_default())
    }

    /// Commits the changes that `plan` returns for the tenant's current documents, all or none.
    pub async fn change(
        &self,
        tenant: &TenantId,
        mut plan: impl FnMut(&SavedAlerting) -> Result<Vec<DocumentChange>, RulerError>,
    ) -> Result<(), RulerError> {
        for _ in 0..MAX_CHANGE_ATTEMPTS {
            let saved = self.fetch(tenant).await?;
            let mut changes = plan(&saved)?;
            changes.retain(|(key, text)| saved.documents.get(key) != text.as_ref());
            if changes.is_empty() || self.commit(tenant, saved.documents.version, changes).await? {
                return Ok(());
            }
        }
        Err(RulerError::Unavailable(format!("too many changes of {tenant} at the same time; try again")))
    }

    /// Returns false if another change came first.
    async fn commit(
        &self,
        tenant: &TenantId,
        planned_on: u64,
        changes: Vec<DocumentChange>,
    ) -> Result<bool, RulerError> {
        if self.all().unwrap_or_default().version == 0 {
            self.check_ingesters().await?;
        }
        let command =
            AlertingCommand::Change { tenant: tenant.clone(), planned_on, changes, now: unix_millis() as u64 };
        let request = CommitRequest { command: command.encode().into(), forwarded: false };
        let is_applied = await_control_reply(self.control.clone().commit(request)).await?.reply == "true";
        // If this fails, the next poll brings the change.
        let _ = self.refresh().await;
        Ok(is_applied)
    }

    /// Ingesters of older releases skip these commands, and would still lack them after their upgrade.
    async fn check_ingesters(&self) -> Result<(), RulerError> {
        let checks = self.backend.other_members(Role::Ingester).into_iter().map(|(name, link)| async move {
            let answer = await_control_reply(AlertingClient::new(link).fetch(FetchAlertingRequest { known: 0 })).await;
            answer.map_err(|error| {
                RulerError::Unavailable(format!(
                    "the first change needs all ingesters upgraded and ready; {name}: {error}"
                ))
            })
        });
        futures::future::try_join_all(checks).await.map(drop)
    }

    async fn refresh(&self) -> Result<(), RulerError> {
        let turn = tokio::time::timeout(CONTROL_TIMEOUT, self.fetch_turn.lock()).await;
        let _turn = turn.map_err(|_| RulerError::ControlGroup("earlier requests are still waiting".into()))?;
        let before = self.all().unwrap_or_default();
        let reply =
            await_control_reply(self.control.clone().fetch(FetchAlertingRequest { known: before.version })).await?;
        let next = match serde_json::from_slice(&reply.update)
            .map_err(|error| RulerError::InvalidAnswer(error.to_string()))?
        {
            Some(update) => Arc::new(run_blocking(|| self.apply(&before, update))),
            None if self.all().is_none() => before,
            None => return Ok(()),
        };
        self.copy.send_replace(Some(next));
        Ok(())
    }

    fn apply(&self, before: &SavedByTenant, update: AlertingUpdate) -> SavedByTenant {
        let tenants = update.tenants.into_iter().map(|(tenant, changed)| {
            let known = before.tenants.get(&tenant).cloned().unwrap_or_default();
            let saved = changed.map(|documents| Arc::new(known.updated(&tenant, documents, self.interval)));
            (tenant, saved.unwrap_or(known))
        });
        SavedByTenant { version: update.version, tenants: tenants.collect() }
    }
}
