//! What the handlers take from a request.

use crate::api::error::WebError;
use crate::api::settings::WebSettings;
use access::gate::{AccessError, AccessGate};
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, header};
use counts::CountKeeper;
use documents::SavedDocuments;
use judge::ApplicationJudge;
use model::{MemoryPool, QueryMemory, TenantId};
use objects::ObjectStorage;
use querier::Querier;
use serde::de::DeserializeOwned;
use services::ServiceDirectory;
use status_pages::PublishedPages;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tenancy::{AccessGrants, ReadAccess, RequestCaller, TenantAccess, TenantRight};
use tokio::time::timeout;

/// Each page waits for the list of tenants, also while the documents cannot be read.
const SERVICE_LISTING_TIMEOUT: Duration = Duration::from_secs(1);

pub struct WebBackends {
    pub settings: WebSettings,
    pub querier: Querier,
    pub counts: CountKeeper,
    pub services: ServiceDirectory,
    pub judge: ApplicationJudge,
    pub documents: SavedDocuments,
    pub pages: PublishedPages,
    pub installations: links::OtherInstallations,
    pub store: ObjectStorage,
    pub gate: Arc<AccessGate>,
    /// Whether other machines can act as any tenant.
    pub is_exposed: bool,
    pub check_limits: projects::StoredLimitCheck,
}

pub struct WebRequest {
    pub backends: Arc<WebBackends>,
    pub caller: RequestCaller,
    pub memory: Arc<QueryMemory>,
}

impl FromRequestParts<Arc<WebBackends>> for WebRequest {
    type Rejection = WebError;

    async fn from_request_parts(parts: &mut Parts, backends: &Arc<WebBackends>) -> Result<WebRequest, WebError> {
        let caller = RequestCaller::take_from(&mut parts.extensions)?;
        let memory = parts.extensions.remove().unwrap_or_else(|| MemoryPool::unlimited().new_query());
        Ok(WebRequest { backends: backends.clone(), caller, memory })
    }
}

impl WebRequest {
    pub fn grants(&self) -> Result<AccessGrants, WebError> {
        Ok(self.caller.grants()?)
    }

    pub fn project_editor(&self) -> Result<projects::ProjectEditor<'_>, WebError> {
        let WebBackends { documents, services, pages, store, gate, check_limits, .. } = &*self.backends;
        Ok(projects::ProjectEditor {
            documents,
            services,
            pages,
            store,
            gate,
            check_limits: *check_limits,
            caller: &self.caller,
            grants: self.grants()?,
            memory: &self.memory,
        })
    }

    /// Also returns headers for the response, which warn if tenants may be missing.
    pub async fn list_readable_tenants(&self) -> Result<(BTreeSet<TenantId>, HeaderMap), WebError> {
        let mut headers = HeaderMap::new();
        let grants = self.grants()?;
        let mut tenants: BTreeSet<TenantId> = grants.tenants.keys().cloned().collect();
        if grants.allows_everywhere(TenantRight::Read) {
            let (with_rows, is_complete) = self.backends.querier.list_tenants_checked().await;
            // A tenant whose services are counted in another one has no rows.
            let declaring = timeout(SERVICE_LISTING_TIMEOUT, self.backends.services.list_declaring_tenants()).await;
            let declaring = declaring.ok().and_then(Result::ok);
            if !is_complete || declaring.is_none() {
                let warning = r#"199 - "tenants may be missing: a shard leader or the catalog did not answer""#;
                headers.insert(header::WARNING, HeaderValue::from_static(warning));
            }
            tenants.extend(with_rows);
            tenants.extend(declaring.unwrap_or_default());
            tenants.insert(TenantId::ouro());
        }
        tenants.retain(|tenant| grants.allows(tenant, TenantRight::Read));
        Ok((tenants, headers))
    }

    /// Admits a read of `what`, which is for one tenant.
    pub fn admit_one_read(&self, what: &str) -> Result<TenantAccess<ReadAccess>, WebError> {
        match &*tenancy::admit_reads(self.backends.gate.store.limits(), &self.caller)? {
            [only] => Ok(only.clone()),
            _ => Err(WebError::Invalid(format!("{what} belong to one tenant, so X-Scope-OrgID must name one"))),
        }
    }

    pub fn readable_tenant(&self, what: &str) -> Result<TenantId, WebError> {
        Ok(self.admit_one_read(what)?.tenant().clone())
    }

    pub fn editable_tenant(&self) -> Result<TenantId, WebError> {
        Ok(tenancy::admit_edit(self.backends.gate.store.limits(), &self.caller)?.tenant().clone())
    }

    pub fn managed_tenant(&self) -> Result<TenantId, WebError> {
        Ok(tenancy::admit_manage(self.backends.gate.store.limits(), &self.caller)?.tenant().clone())
    }

    /// Checks that the caller may read and manage each tenant. A document without tenants needs that for all tenants.
    pub fn check_manages_all<'a>(&self, tenants: impl IntoIterator<Item = &'a TenantId>) -> Result<(), WebError> {
        let grants = self.grants()?;
        let tenants = Vec::from_iter(tenants);
        for right in [TenantRight::Manage, TenantRight::Read] {
            let has_each = !tenants.is_empty() && tenants.iter().all(|tenant| grants.allows(tenant, right));
            if !has_each && !grants.allows_everywhere(right) {
                // It names no tenant, because the caller may not know which ones a document has.
                let text = "this needs the rights read and manage for each tenant that is shown";
                return Err(AccessError::Forbidden(text.into()).into());
            }
        }
        Ok(())
    }
}

pub fn decode<T: DeserializeOwned>(json: &[u8]) -> Result<T, WebError> {
    if !json.trim_ascii_start().starts_with(b"{") {
        return Err(WebError::Invalid("the body must be a JSON object".into()));
    }
    Ok(serde_json::from_slice(json)?)
}
