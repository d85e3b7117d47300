//! Gives out the keys of DSNs. They are listed and revoked as tokens.

use crate::accounts::creator_text::describe_creator;
use crate::accounts::issuing::NewCredential;
use crate::accounts::token_api::{CallerParts, check_lifetime, issue_for_caller};
use crate::gate::{AccessError, AccessGate};
use axum::extract::State;
use axum::{Extension, Json, Router};
use control::credentials::{AccessScope, CredentialPurpose, check_name};
use http::StatusCode;
use http_server::{POST, RouteTable};
use model::TenantId;
use sentry::key::{DSN_PATH, encode_open_key};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tenancy::{TenancyError, TenantRight};

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SentryKeyRequest {
    pub application: String,
    #[serde(default, with = "settings::duration::option")]
    pub expires_in: Option<Duration>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct IssuedSentryKey {
    /// `None` on an open server, which stores no keys.
    pub id: Option<String>,
    pub key: String,
    /// What the DSN has after the address for pushes.
    pub path: String,
}

pub fn routes(gate: Arc<AccessGate>) -> Router {
    RouteTable::new(gate).route("/api/v1/ouro/sentry-keys", POST, create_key).into_router()
}

async fn create_key(
    (State(gate), Extension(caller)): CallerParts,
    body: String,
) -> Result<(StatusCode, Json<IssuedSentryKey>), AccessError> {
    let SentryKeyRequest { application, expires_in } =
        serde_json::from_str(&body).map_err(|why| AccessError::BadInput(format!("invalid key request: {why}")))?;
    let application = application.trim();
    check_name(application).map_err(|why| AccessError::BadInput(format!("application: {why}")))?;
    check_lifetime(expires_in)?;
    let [tenant] = <[TenantId; 1]>::try_from(caller.select_tenants(TenantRight::Manage)?)
        .map_err(|tenants| AccessError::BadInput(TenancyError::ManyTenants { count: tenants.len() }.to_string()))?;

    let respond = |id, key| Ok((StatusCode::CREATED, Json(IssuedSentryKey { id, key, path: DSN_PATH.to_owned() })));
    if gate.is_open() {
        if expires_in.is_some() {
            return Err(AccessError::BadInput("access.mode is open, so a key cannot expire".into()));
        }
        return respond(None, encode_open_key(&tenant, application));
    }

    let scope = AccessScope { tenants: [tenant].into(), rights: [TenantRight::Write].into(), ..AccessScope::default() };
    let purpose = CredentialPurpose::SentryKey { creator: describe_creator(&gate.store.table(), caller.name()) };
    let key = NewCredential::new(purpose, application, scope, expires_in, caller.name());
    let secret = issue_for_caller(&gate, &caller, key).await?;
    respond(Some(secret.id().to_owned()), secret.expose().to_owned())
}
