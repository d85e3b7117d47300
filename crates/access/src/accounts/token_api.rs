//! Lists, creates and revokes tokens and sessions.

use crate::accounts::creator::new_creator_chain;
use crate::accounts::creator_text::describe_creator;
use crate::accounts::delegation::check_expiry;
use crate::accounts::issuing::{NewCredential, revoke_credential, revoke_with_invitations};
use crate::gate::{AccessError, AccessGate, KnownCredential};
use axum::extract::{Path, State};
use axum::{Extension, Json, Router};
use control::credentials::{AccessScope, CredentialKind, CredentialPurpose, CredentialRecord, SecretToken, check_name};
use http::StatusCode;
use http_server::{DELETE, GET, POST, RouteTable};
use model::TenantId;
use model::clock::unix_seconds;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tenancy::{RequestCaller, TenantRight, VerifiedCredential};

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TokenRequest {
    pub name: String,
    #[serde(flatten)]
    pub scope: AccessScope,
    #[serde(default, with = "settings::duration::option")]
    pub expires_in: Option<Duration>,
}

/// A token or session without its hash. Times are Unix seconds.
#[derive(Debug, Serialize, Deserialize)]
pub struct CredentialSummary {
    /// `None` for tokens of the settings, which the API cannot revoke, and whose use is not recorded.
    pub id: Option<String>,
    pub name: String,
    #[serde(flatten)]
    pub scope: AccessScope,
    pub groups: Vec<String>,
    /// Set for a Sentry key, which can only send the errors and check-ins of this application.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub application: Option<String>,
    pub created_by: String,
    pub expires: Option<u64>,
    pub last_used: Option<u64>,
}

pub(crate) type CallerParts = (State<Arc<AccessGate>>, Extension<RequestCaller>);

pub fn routes(gate: Arc<AccessGate>) -> Router {
    use CredentialKind::{Session, Token};
    RouteTable::new(gate)
        .route("/api/v1/ouro/whoami", GET, describe_caller)
        .route("/api/v1/ouro/tokens", GET, |parts| list_credentials(parts, Token))
        .route("/api/v1/ouro/tokens", POST, create_token)
        .route("/api/v1/ouro/tokens/{id}", DELETE, |parts, id| revoke_by_id(parts, Token, id))
        .route("/api/v1/ouro/sessions", GET, |parts| list_credentials(parts, Session))
        .route("/api/v1/ouro/sessions/{id}", DELETE, |parts, id| revoke_by_id(parts, Session, id))
        .into_router()
}

async fn describe_caller(Extension(caller): Extension<RequestCaller>) -> Result<Json<Value>, AccessError> {
    let credential = caller.credential().ok_or(AccessError::Missing)?;
    Ok(Json(json!({"name": credential.name, "grants": credential.grants})))
}

async fn create_token(
    (State(gate), Extension(caller)): CallerParts,
    body: String,
) -> Result<(StatusCode, Json<Value>), AccessError> {
    let TokenRequest { name, scope, expires_in } =
        serde_json::from_str(&body).map_err(|why| AccessError::BadInput(format!("invalid token request: {why}")))?;
    check_lifetime(expires_in)?;
    let purpose = CredentialPurpose::Token { creator: describe_creator(&gate.store.table(), caller.name()) };
    let token = NewCredential::new(purpose, &name, scope, expires_in, caller.name());
    let expires = token.record.expires;
    let secret = issue_for_caller(&gate, &caller, token).await?;
    Ok((StatusCode::CREATED, Json(json!({"id": secret.id(), "token": secret.expose(), "expires": expires}))))
}

pub(crate) fn check_lifetime(expires_in: Option<Duration>) -> Result<(), AccessError> {
    if expires_in.is_some_and(|lifetime| lifetime.as_secs() == 0) {
        return Err(AccessError::BadInput(
            "expires_in is too short; leave it out for a token that does not expire".into(),
        ));
    }
    Ok(())
}

/// Returns the caller's credential, if it may create the record.
pub(crate) fn check_issuable<'c>(
    gate: &AccessGate,
    caller: &'c RequestCaller,
    record: &CredentialRecord,
) -> Result<&'c VerifiedCredential, AccessError> {
    let scope = &record.scope;
    check_name(&record.name).and(scope.check()).map_err(|why| AccessError::BadInput(why.to_string()))?;
    let Some(creator) = caller.credential().filter(|credential| scope.is_grantable_by(&credential.grants)) else {
        return Err(AccessError::Forbidden(format!(
            "{} cannot grant \"{scope}\": that needs these rights, and manage",
            caller.name()
        )));
    };
    check_expiry(&gate.store.table(), caller, record)?;
    Ok(creator)
}

/// Stores a token or invitation, unless it would give more than the caller has.
pub(crate) async fn issue_for_caller(
    gate: &AccessGate,
    caller: &RequestCaller,
    mut new: NewCredential,
) -> Result<SecretToken, AccessError> {
    let record = new.record.clone();
    let scope = &record.scope;
    let creator = check_issuable(gate, caller, &record)?;
    new.record.creators = Some(new_creator_chain(&gate.store.table(), creator)?);

    let secret = new.issue(gate).await?;
    // The caller was admitted by an older copy of the credentials. A revoked one must not live on in new ones. A scope
    // without a list of tenants needs manage for every tenant, so any one stands for all.
    let any_tenant = scope.tenants.is_empty().then(TenantId::ouro);
    let mut tenants = scope.tenants.iter().chain(&any_tenant);
    if let Err(error) = tenants.try_for_each(|tenant| caller.recheck(tenant, TenantRight::Manage)) {
        revoke_credential(gate, &record, caller.name()).await?;
        return Err(AccessError::Forbidden(error.to_string()));
    }
    Ok(secret)
}

async fn list_credentials(
    (State(gate), Extension(caller)): CallerParts,
    kind: CredentialKind,
) -> Result<Json<Vec<CredentialSummary>>, AccessError> {
    let table = gate.store.current_table().await?;
    let is_person = |known: &KnownCredential| matches!(known.record.purpose, CredentialPurpose::PersonKey { .. });
    let listed = table.credentials(kind).filter(|known| is_visible(known, &caller) && !is_person(known));
    let mut list: Vec<_> = listed.map(summarize).collect();
    list.sort_by(|a, b| (&a.name, &a.id).cmp(&(&b.name, &b.id)));
    Ok(Json(list))
}

async fn revoke_by_id(
    (State(gate), Extension(caller)): CallerParts,
    kind: CredentialKind,
    Path(id): Path<String>,
) -> Result<StatusCode, AccessError> {
    let table = gate.store.current_table().await?;
    let known = table
        .credentials(kind)
        .find(|known| known.record.id == id && !known.is_configured && is_visible(known, &caller));
    // The id is not repeated, because it may be a whole token by mistake.
    let known =
        known.ok_or_else(|| AccessError::NotFound(format!("{} manages no {kind} with this id", caller.name())))?;
    revoke_with_invitations(&gate, &known.record, caller.name()).await.map(|()| StatusCode::NO_CONTENT)
}

fn is_visible(known: &KnownCredential, caller: &RequestCaller) -> bool {
    caller.credential().is_some_and(|credential| match known.record.kind() {
        CredentialKind::Token => known.record.scope.is_managed_by(&credential.grants),
        CredentialKind::Session | CredentialKind::Link => credential.grants.admin && !known.has_expired(unix_seconds()),
    })
}

fn summarize(known: &KnownCredential) -> CredentialSummary {
    let record = known.record.clone();
    let is_sentry_key = matches!(record.purpose, CredentialPurpose::SentryKey { .. });
    CredentialSummary {
        id: (!known.is_configured).then_some(record.id),
        application: is_sentry_key.then(|| record.name.clone()),
        name: record.name,
        scope: known.token.as_ref().map_or(record.scope, |token| token.record.scope.clone()),
        groups: record.groups,
        created_by: known.creator_text().to_owned(),
        expires: known.expires,
        last_used: record.last_used,
    }
}
