//! This ruler's copy of the control group's `alerting_store`, and changes to it.

use super::saved::SavedAlerting;
use super::tenant_copy::{DocumentParser, PreparedDocuments, TenantCopy};
use crate::backend::RulerBackend;
use crate::error::RulerError;
use crate::runtime::{lock, run_blocking};
use crate::slot_lease::{CONTROL_TIMEOUT, await_control_reply};
use alerting_store::{AlertingCommand, AlertingUpdate, DocumentChange, DocumentKey, TenantDocuments};
use model::clock::unix_millis;
use model::{Role, TenantId};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use transport::ServiceLink;
use transport::v1::alerting_client::AlertingClient;
use transport::v1::{CommitRequest, FetchAlertingRequest};

/// How long a change through another ruler takes to arrive.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Each failed attempt means that another change of the tenant has succeeded.
const MAX_CHANGE_ATTEMPTS: usize = 50;
/// How long a request waits for the documents of its tenant to be parsed. Queriers wait longer for rulers.
const PARSE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Default)]
struct CopiesByTenant {
    /// Zero if nothing was ever saved.
    version: u64,
    tenants: BTreeMap<TenantId, TenantCopy>,
}

pub struct DocumentCopy {
    control: AlertingClient<ServiceLink>,
    backend: RulerBackend,
    parser: Arc<DocumentParser>,
    /// `None` before the first answer.
    copies: Mutex<Option<Arc<CopiesByTenant>>>,
    /// When the last successful fetch began. An update is relative to the copy that it was requested for, so fetches
    /// take turns. Nothing is parsed during a turn.
    fetch_turn: tokio::sync::Mutex<Option<Instant>>,
}

impl DocumentCopy {
    /// `interval` is the default of groups.
    pub fn new(control: ServiceLink, backend: RulerBackend, interval: Duration) -> DocumentCopy {
        let control = AlertingClient::new(control).max_decoding_message_size(transport::link::MAX_MESSAGE_BYTES);
        let (copies, fetch_turn) = Default::default();
        DocumentCopy { control, backend, parser: Arc::new(DocumentParser::new(interval)), copies, fetch_turn }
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

    pub fn watch(&self) -> watch::Receiver<()> {
        self.parser.changes.subscribe()
    }

    pub fn was_ever_changed(&self) -> bool {
        self.copies().is_some_and(|copies| copies.version > 0)
    }

    /// Leaves out tenants whose documents are not parsed yet.
    pub fn all_parsed(&self) -> Vec<(TenantId, Arc<SavedAlerting>)> {
        let copies = self.copies().unwrap_or_default();
        copies.tenants.iter().filter_map(|(tenant, copy)| Some((tenant.clone(), copy.last_parsed()?))).collect()
    }

    /// `None` while it is unknown what the tenant has saved.
    pub fn last_parsed(&self, tenant: &TenantId) -> Option<Arc<SavedAlerting>> {
        self.copies()?.tenants.get(tenant).map_or_else(|| Some(Arc::default()), TenantCopy::last_parsed)
    }

    /// Returns the tenant's documents with every change that was committed before the call.
    pub async fn fetch(&self, tenant: &TenantId) -> Result<Arc<SavedAlerting>, RulerError> {
        let Some(copy) = self.fetch_copy(tenant).await? else { return Ok(Arc::default()) };
        timeout(PARSE_TIMEOUT, copy.wait_until_parsed()).await.ok().flatten().ok_or_else(|| {
            RulerError::Unavailable(format!("the rules and silences of {tenant} are being loaded; try again"))
        })
    }

    /// Like [`DocumentCopy::fetch`], without waiting for the parser.
    pub async fn fetch_texts(&self, tenant: &TenantId) -> Result<Arc<TenantDocuments>, RulerError> {
        Ok(self.fetch_copy(tenant).await?.map(|copy| copy.texts()).unwrap_or_default())
    }

    /// Commits the changes that `plan` returns for the tenant's current documents, all or none.
    pub async fn change(
        &self,
        tenant: &TenantId,
        prepared: PreparedDocuments,
        mut plan: impl FnMut(&SavedAlerting) -> Result<Vec<DocumentChange>, RulerError>,
    ) -> Result<(), RulerError> {
        let prepared = Arc::new(prepared);
        self.parser.offer(tenant, &prepared);
        for _ in 0..MAX_CHANGE_ATTEMPTS {
            let saved = self.fetch(tenant).await?;
            let mut changes = plan(&saved)?;
            changes.retain(|(key, text)| saved.documents.get(key) != text.as_ref());
            if changes.is_empty() || self.commit(tenant, saved.documents.version, changes).await? {
                return Ok(());
            }
        }
        Err(too_many_changes(tenant))
    }

    /// Deletes documents, even while they are being parsed. Returns their keys.
    pub async fn delete(
        &self,
        tenant: &TenantId,
        is_deleted: impl Fn(&DocumentKey) -> bool,
    ) -> Result<Vec<DocumentKey>, RulerError> {
        for _ in 0..MAX_CHANGE_ATTEMPTS {
            let documents = self.fetch_texts(tenant).await?;
            let keys = Vec::from_iter(documents.texts.iter().map(|(key, _)| key.clone()).filter(&is_deleted));
            let changes = keys.iter().map(|key| (key.clone(), None)).collect();
            if keys.is_empty() || self.commit(tenant, documents.version, changes).await? {
                return Ok(keys);
            }
        }
        Err(too_many_changes(tenant))
    }

    fn copies(&self) -> Option<Arc<CopiesByTenant>> {
        lock(&self.copies).clone()
    }

    /// `None` if the tenant has no documents.
    async fn fetch_copy(&self, tenant: &TenantId) -> Result<Option<TenantCopy>, RulerError> {
        self.refresh().await?;
        Ok(self.copies().and_then(|copies| copies.tenants.get(tenant).cloned()))
    }

    /// Returns false if another change came first.
    async fn commit(
        &self,
        tenant: &TenantId,
        planned_on: u64,
        changes: Vec<DocumentChange>,
    ) -> Result<bool, RulerError> {
        if !self.was_ever_changed() {
            self.check_ingesters().await?;
        }
        let command =
            AlertingCommand::Change { tenant: tenant.clone(), planned_on, changes, now: unix_millis() as u64 };
        let request = CommitRequest { command: command.encode().into(), forwarded: false };
        let is_applied = await_control_reply(self.control.clone().commit(request)).await?.reply == "true";
        // If this fails, the next poll brings the change.
        if let Ok(Some(copy)) = self.fetch_copy(tenant).await {
            let _ = timeout(POLL_INTERVAL, copy.wait_until_parsed()).await;
        }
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
        let called_at = Instant::now();
        let turn = timeout(CONTROL_TIMEOUT, self.fetch_turn.lock()).await;
        let mut last_begun = turn.map_err(|_| RulerError::ControlGroup("earlier requests are still waiting".into()))?;
        // All callers that have waited share one fetch, so many requests of one tenant delay another's by one turn.
        if last_begun.is_some_and(|begun| begun > called_at) {
            return Ok(());
        }
        let begun = Instant::now();
        let before = self.copies();
        let known = before.as_ref().map_or(0, |copies| copies.version);
        let reply = await_control_reply(self.control.clone().fetch(FetchAlertingRequest { known })).await?;
        let decode = || serde_json::from_slice::<Option<AlertingUpdate>>(&reply.update);
        let update = if reply.update == "null" { Ok(None) } else { run_blocking(decode) };
        let update = update.map_err(|error| RulerError::InvalidAnswer(error.to_string()))?;
        if update.is_some() || before.is_none() {
            let next = update.map(|update| self.apply(&before.unwrap_or_default(), update));
            *lock(&self.copies) = Some(Arc::new(next.unwrap_or_default()));
            self.parser.changes.send_replace(());
        }
        *last_begun = Some(begun);
        Ok(())
    }

    fn apply(&self, before: &CopiesByTenant, update: AlertingUpdate) -> CopiesByTenant {
        let tenants = update.tenants.into_iter().map(|(tenant, changed)| {
            let copy = match before.tenants.get(&tenant) {
                Some(known) => {
                    changed.into_iter().for_each(|documents| known.set_texts(documents));
                    known.clone()
                }
                None => TenantCopy::start(self.parser.clone(), tenant.clone(), changed.unwrap_or_default()),
            };
            (tenant, copy)
        });
        CopiesByTenant { version: update.version, tenants: tenants.collect() }
    }
}

fn too_many_changes(tenant: &TenantId) -> RulerError {
    RulerError::Unavailable(format!("too many changes of {tenant} at the same time; try again"))
}
