//! A client of the control group.

use crate::error::CompactorError;
use catalog::{Catalog, CatalogCommand, CatalogReply};
use model::TenantId;
use std::time::Duration;
use transport::v1::{CatalogRequest, ProposeRequest, RemoveTenantRequest, control_client::ControlClient};
use transport::{ServiceLink, link::MAX_MESSAGE_BYTES};

/// How long to wait for an answer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Cheap to clone.
#[derive(Clone)]
pub struct ControlGroup(ControlClient<ServiceLink>);

impl ControlGroup {
    pub fn new(link: ServiceLink) -> ControlGroup {
        ControlGroup(ControlClient::new(link).max_decoding_message_size(MAX_MESSAGE_BYTES))
    }

    /// Returns a catalog with at least this version.
    pub async fn catalog(&self, at_least: u64) -> Result<Catalog, CompactorError> {
        let mut control = self.0.clone();
        let known = u64::MAX; // no version is known, so the answer has the whole catalog
        let reply = with_timeout(control.catalog(CatalogRequest { at_least, known, confirmed: false })).await?;
        Ok(Catalog::decode(&reply.into_inner().catalog)?)
    }

    pub async fn propose(&self, command: &CatalogCommand) -> Result<CatalogReply, CompactorError> {
        let mut control = self.0.clone();
        let reply =
            with_timeout(control.propose(ProposeRequest { command: command.encode().into(), forwarded: false }))
                .await?;
        Ok(CatalogReply::decode(&reply.into_inner().reply))
    }

    /// Removes a tenant from all parts of the control group. Fails until all ingesters support that.
    pub async fn remove_tenant(&self, tenant: &TenantId) -> Result<(), CompactorError> {
        let mut control = self.0.clone();
        with_timeout(control.remove_tenant(RemoveTenantRequest { tenant: tenant.to_string() })).await.map(drop)
    }
}

async fn with_timeout<T>(request: impl Future<Output = Result<T, tonic::Status>>) -> Result<T, CompactorError> {
    match tokio::time::timeout(REQUEST_TIMEOUT, request).await {
        Ok(answer) => Ok(answer?),
        Err(_) => Err(CompactorError::Timeout { limit: REQUEST_TIMEOUT }),
    }
}
