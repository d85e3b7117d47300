//! A client of the control group.

use crate::error::CompactorError;
use control::catalog::{Catalog, CatalogCommand, CatalogReply};
use control::retention::{AppliedRetention, RulesByTenant, StoredLedger};
use control::state::{ClusterReply, ControlPart};
use mesh::control_client::{Confirmation, ControlGroupClient, PartCopy, WatchOptions};
use model::TenantId;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use transport::ServiceLink;
use transport::v1::{RemoveTenantRequest, control_client::ControlClient};

/// How long to wait for an answer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Cheap to clone.
#[derive(Clone)]
pub struct ControlGroup {
    link: ServiceLink,
    client: ControlGroupClient,
    /// Locked during an update, so that callers do not each fetch a whole catalog.
    copy: Arc<Mutex<PartCopy<Catalog>>>,
}

impl ControlGroup {
    pub fn new(link: ServiceLink) -> ControlGroup {
        ControlGroup { client: ControlGroupClient::new(link.clone()), link, copy: Arc::default() }
    }

    /// Returns a catalog with at least this version.
    pub async fn catalog(&self, at_least: u64) -> Result<Catalog, CompactorError> {
        let mut copy = self.copy.lock().await;
        let options = WatchOptions::at_least(at_least, REQUEST_TIMEOUT);
        *copy = self.client.update(&copy, options).await?;
        if copy.part.version() < at_least {
            return Err(CompactorError::Timeout { limit: REQUEST_TIMEOUT });
        }
        Ok(Catalog::clone(&copy.part))
    }

    pub async fn propose(&self, command: &CatalogCommand) -> Result<CatalogReply, CompactorError> {
        Ok(CatalogReply::decode(&with_timeout(self.client.commit::<Catalog>(command.encode())).await?))
    }

    /// Tells distributors by which rules rows are destroyed. Commits nothing if they know these already.
    pub async fn publish_retention(&self, rules: &RulesByTenant) -> Result<(), CompactorError> {
        let published = self.client.update(&PartCopy::<AppliedRetention>::default(), WatchOptions::default()).await?;
        if published.part.rules() == Some(rules) {
            return Ok(());
        }

        self.commit::<AppliedRetention>(AppliedRetention::encode_command(rules)).await
    }

    /// Returns the last ledger that any compactor has stored.
    pub async fn read_ledger(&self) -> Result<Arc<StoredLedger>, CompactorError> {
        let options = WatchOptions::confirmed(Confirmation::Required(REQUEST_TIMEOUT));
        Ok(self.client.update(&PartCopy::default(), options).await?.part)
    }

    pub async fn write_ledger(&self, json: Vec<u8>) -> Result<(), CompactorError> {
        self.commit::<StoredLedger>(json).await
    }

    async fn commit<P: ControlPart>(&self, command: Vec<u8>) -> Result<(), CompactorError> {
        match ClusterReply::decode(&with_timeout(self.client.commit::<P>(command)).await?) {
            ClusterReply::Done => Ok(()),
            ClusterReply::Refused { why } => Err(CompactorError::Refused(why)),
        }
    }

    /// Removes a tenant from all parts of the control group. Fails until all members support that.
    pub async fn remove_tenant(&self, tenant: &TenantId) -> Result<(), CompactorError> {
        let mut control = ControlClient::new(self.link.clone());
        with_timeout(control.remove_tenant(RemoveTenantRequest { tenant: tenant.to_string() })).await.map(drop)
    }
}

async fn with_timeout<T>(request: impl Future<Output = Result<T, tonic::Status>>) -> Result<T, CompactorError> {
    match tokio::time::timeout(REQUEST_TIMEOUT, request).await {
        Ok(answer) => Ok(answer?),
        Err(_) => Err(CompactorError::Timeout { limit: REQUEST_TIMEOUT }),
    }
}
