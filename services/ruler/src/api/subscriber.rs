//! Who sends a request about subscriptions. The member that has the credential finds out, and tells the ruler.

use crate::error::RulerError;
use crate::subscriptions::destination::is_plain_url;
use access::accounts::AccessHolder;
use access::gate::AccessGate;
use base64::prelude::{BASE64_STANDARD, Engine};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, header};
use model::TenantId;
use serde::{Deserialize, Serialize};
use tenancy::{RequestCaller, TenantRight};

pub const SUBSCRIPTIONS_PATH: &str = "/api/v1/alerts/subscriptions";
/// Names its tenant in the query string, so that an open server can tell the administrator from a tenant.
pub const DECLARED_PATH: &str = "/api/v1/alerts/subscriptions/changes";
/// Read only on the port for members.
pub const SUBSCRIBER_HEADER: HeaderName = HeaderName::from_static("x-ouro-subscriber");

/// The default owns nothing and manages nothing.
#[derive(Default, Serialize, Deserialize)]
pub struct SubscriberIdentity {
    pub holder: Option<AccessHolder>,
    pub name: String,
    pub can_manage: bool,
    #[serde(default)]
    pub is_admin: bool,
    /// The address that the request was sent to, or empty.
    #[serde(default)]
    pub base_url: String,
}

impl SubscriberIdentity {
    pub async fn of_caller(
        gate: &AccessGate,
        caller: &RequestCaller,
        tenant: &TenantId,
        request: &Parts,
    ) -> Result<SubscriberIdentity, RulerError> {
        if !request.uri.path().starts_with(SUBSCRIPTIONS_PATH) {
            return Ok(SubscriberIdentity::default());
        }
        let Some(credential) = caller.credential() else {
            return Ok(SubscriberIdentity {
                holder: Some(AccessHolder::Anyone),
                name: String::new(),
                can_manage: true,
                is_admin: caller.grants()?.admin,
                base_url: find_base_url(gate, request),
            });
        };

        let table = gate.store.table();
        let mut holder = AccessHolder::identify(&table, credential, tenant);
        let is_creation =
            request.method == Method::POST && [SUBSCRIPTIONS_PATH, DECLARED_PATH].contains(&request.uri.path());
        if is_creation && let Some(holder) = &mut holder {
            holder.register(gate, caller, tenant).await?;
        }
        Ok(SubscriberIdentity {
            holder,
            name: table.find_by_name(caller.name()).map(|known| known.record.name.clone()).unwrap_or_default(),
            can_manage: credential.grants.allows(tenant, TenantRight::Manage),
            is_admin: credential.grants.admin,
            base_url: find_base_url(gate, request),
        })
    }

    pub fn from_headers(headers: &HeaderMap) -> Option<SubscriberIdentity> {
        serde_json::from_slice(&BASE64_STANDARD.decode(headers.get(SUBSCRIBER_HEADER)?).ok()?).ok()
    }

    pub fn to_header(&self) -> Result<HeaderValue, RulerError> {
        let json = serde_json::to_vec(self).map_err(RulerError::invalid)?;
        HeaderValue::try_from(BASE64_STANDARD.encode(json)).map_err(RulerError::invalid)
    }

    pub fn is(&self, owner: &AccessHolder) -> bool {
        self.holder.as_ref().is_some_and(|holder| holder.is_same(owner))
    }
}

fn find_base_url(gate: &AccessGate, request: &Parts) -> String {
    let scheme = if gate.cookie_policy(request).is_secure { "https" } else { "http" };
    let host = match request.uri.authority() {
        Some(authority) => authority.as_str(),
        None => request.headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default(),
    };
    Some(format!("{scheme}://{host}")).filter(|url| is_plain_url(url)).unwrap_or_default()
}
