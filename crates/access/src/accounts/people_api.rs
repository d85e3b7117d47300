//! Invites, lists and removes people who have no account at an identity provider.

use crate::accounts::creator_text::{has_form_of_id, split_names};
use crate::accounts::delegation::{has_lost_inviter, new_invitation};
use crate::accounts::issuing::NewCredential;
use crate::accounts::key_replacement::remove_or_replace;
use crate::accounts::token_api::{CallerParts, TokenRequest, issue_for_caller};
use crate::gate::{AccessError, AccessGate, CredentialTable};
use axum::extract::{Path, State};
use axum::{Extension, Json, Router};
use control::credentials::{AccessScope, CredentialError, CredentialKind, CredentialPurpose, CredentialRecord};
use http::StatusCode;
use http_server::{DELETE, GET, POST, RouteTable};
use model::clock::unix_seconds;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tenancy::{RequestCaller, TenantRight};

pub(crate) const DEFAULT_INVITATION_LIFETIME: Duration = Duration::from_hours(7 * 24);
const MAX_INVITATION_DAYS: u64 = 30;

/// A person, or an invitation that nobody has accepted yet. Times are Unix seconds.
#[derive(Debug, Serialize, Deserialize)]
pub struct PersonSummary {
    pub id: String,
    pub name: String,
    #[serde(flatten)]
    pub scope: AccessScope,
    pub invited_by: String,
    /// `None` for an invitation.
    pub joined: Option<u64>,
    /// Of the invitation, or of the key.
    pub expires: Option<u64>,
    pub last_used: Option<u64>,
}

#[derive(Serialize, Deserialize)]
pub struct IssuedInvitation {
    pub id: String,
    /// Only a path if `access.public_url` is not set.
    pub link: String,
    pub expires: Option<u64>,
}

impl PersonSummary {
    /// `None` for records of other purposes.
    pub(crate) fn of(record: &CredentialRecord) -> Option<PersonSummary> {
        let (inviter, joined) = match &record.purpose {
            CredentialPurpose::Invitation { inviter, .. } => (inviter, None),
            CredentialPurpose::PersonKey { inviter, .. } => (inviter, Some(record.created)),
            _ => return None,
        };
        Some(PersonSummary {
            id: record.id.clone(),
            name: record.name.clone(),
            scope: record.scope.clone(),
            invited_by: split_names(inviter).into_iter().take(1).collect(),
            joined,
            expires: record.expires,
            last_used: record.last_used,
        })
    }
}

pub fn routes(gate: Arc<AccessGate>) -> Router {
    RouteTable::new(gate)
        .route("/api/v1/ouro/people", GET, list_people)
        .route("/api/v1/ouro/people", POST, invite_person)
        .route("/api/v1/ouro/people/{id}", DELETE, remove_person)
        .into_router()
}

async fn invite_person(
    (State(gate), Extension(caller)): CallerParts,
    body: String,
) -> Result<(StatusCode, Json<IssuedInvitation>), AccessError> {
    let TokenRequest { name, scope, expires_in } =
        serde_json::from_str(&body).map_err(|why| AccessError::BadInput(format!("invalid invitation: {why}")))?;
    let lifetime = expires_in.unwrap_or(DEFAULT_INVITATION_LIFETIME);
    if !(1..=MAX_INVITATION_DAYS * 86_400).contains(&lifetime.as_secs()) {
        return Err(AccessError::BadInput(format!("expires_in must be between 1s and {MAX_INVITATION_DAYS}d")));
    }
    let invitation = plan_invitation(&gate, &caller, &name, scope, lifetime)?;
    Ok((StatusCode::CREATED, Json(issue_invitation(&gate, &caller, invitation).await?)))
}

pub(crate) fn plan_invitation(
    gate: &AccessGate,
    caller: &RequestCaller,
    name: &str,
    scope: AccessScope,
    lifetime: Duration,
) -> Result<NewCredential, AccessError> {
    if scope.rights.iter().eq([&TenantRight::Write]) {
        return Err(AccessError::BadInput("a person needs read or manage; to push, create a token".into()));
    }
    if has_form_of_id(name.trim()) {
        return Err(AccessError::BadInput("this name has the form of an id; offboarding would confuse the two".into()));
    }
    new_invitation(&gate.store.table(), caller, name.trim(), scope, lifetime)
}

pub(crate) async fn issue_invitation(
    gate: &AccessGate,
    caller: &RequestCaller,
    invitation: NewCredential,
) -> Result<IssuedInvitation, AccessError> {
    let expires = invitation.record.expires;
    let secret = issue_for_caller(gate, caller, invitation).await.map_err(explain_limit)?;
    let origin = gate.settings.public_origin().unwrap_or_default();
    let link = format!("{origin}/auth#invitation={}", secret.expose());
    Ok(IssuedInvitation { id: secret.id().to_owned(), link, expires })
}

/// The control group applies its limit for tokens to each kind of record.
fn explain_limit(error: AccessError) -> AccessError {
    match error {
        AccessError::Command(CredentialError::TenantFull(tenant)) => AccessError::BadInput(format!(
            "tenant {tenant} has as many open invitations as it may have tokens; withdraw one first"
        )),
        other => other,
    }
}

async fn list_people((State(gate), Extension(caller)): CallerParts) -> Result<Json<Vec<PersonSummary>>, AccessError> {
    let table = gate.store.current_table().await?;
    let now = unix_seconds();
    let records = managed_records(&table, &caller).filter(|record| !has_lost_inviter(&table, record, now));
    let mut people: Vec<_> = records.filter_map(PersonSummary::of).collect();
    people.sort_by_key(|person| (person.name.to_lowercase(), person.id.clone()));
    Ok(Json(people))
}

/// The id of an invitation also removes the person who accepts it before or during this request.
async fn remove_person(
    (State(gate), Extension(caller)): CallerParts,
    Path(id): Path<String>,
) -> Result<StatusCode, AccessError> {
    let mut was_found = false;
    for kind in [CredentialKind::Link, CredentialKind::Token] {
        let table = gate.store.current_table().await?;
        let record = managed_records(&table, &caller).find(|record| record.kind() == kind && has_id(record, &id));
        if let Some(record) = record {
            remove_or_replace(&gate, record, caller.name()).await?;
            was_found = true;
        }
    }
    // The id is not repeated, because it may be a whole key by mistake.
    let not_found = || AccessError::NotFound(format!("{} manages no person or invitation with this id", caller.name()));
    was_found.then_some(StatusCode::NO_CONTENT).ok_or_else(not_found)
}

fn has_id(record: &CredentialRecord, id: &str) -> bool {
    match &record.purpose {
        CredentialPurpose::Invitation { .. } => record.id == id,
        CredentialPurpose::PersonKey { invitation_id, .. } => record.id == id || invitation_id == id,
        _ => false,
    }
}

fn managed_records<'a>(
    table: &'a CredentialTable,
    caller: &'a RequestCaller,
) -> impl Iterator<Item = &'a CredentialRecord> {
    let is_managed = |scope: &AccessScope| caller.credential().is_some_and(|own| scope.is_managed_by(&own.grants));
    table.stored.records.values().filter(move |record| is_managed(&record.scope))
}
