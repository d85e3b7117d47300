//! How long the access that a credential passes on may last.
//!
//! No credential outlasts the token that made it, unless that is an administrator's. An open invitation is valid only
//! while its inviter could make it again.

use crate::accounts::issuing::{NewCredential, revoke_credential};
use crate::gate::{AccessError, AccessGate, CredentialTable, KnownCredential};
use control::credentials::{AccessScope, CredentialKind, CredentialPurpose, CredentialRecord, InviterProof};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tenancy::{RequestCaller, VerifiedCredential};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const WITHDRAWING_ACTOR: &str = "end of the inviter's access";

/// When all that a credential grants must end. An administrator's `ouro_…` token is exempt, because `ouro login` gives
/// only one for some hours.
pub fn latest_expiry(table: &CredentialTable, creator: &VerifiedCredential) -> Option<u64> {
    let is_exempt = |known: &KnownCredential| known.record.kind() == CredentialKind::Token && creator.grants.admin;
    creator.token_expires.filter(|_| !table.find_by_name(&creator.name).is_some_and(is_exempt))
}

/// Refuses a new credential by which access could outlast the caller.
pub fn check_expiry(
    table: &CredentialTable,
    caller: &RequestCaller,
    new: &CredentialRecord,
) -> Result<(), AccessError> {
    let Some(latest) = caller.credential().and_then(|creator| latest_expiry(table, creator)) else { return Ok(()) };
    let refuse = |what| Err(AccessError::Forbidden(format!("{} expires, and cannot create {what}", caller.name())));
    if new.scope.admin {
        return refuse("an administrator, whose tokens could outlast it");
    }
    if new.expires.is_none_or(|expires| expires > latest) {
        return refuse("a token that outlasts it");
    }
    Ok(())
}

/// Returns an invitation that ends with the caller's access.
pub fn new_invitation(
    table: &CredentialTable,
    caller: &RequestCaller,
    name: &str,
    scope: AccessScope,
    lifetime: Duration,
) -> Result<NewCredential, AccessError> {
    let may_invite = |known: &&KnownCredential| {
        known.record.kind() == CredentialKind::Session || known.expires.is_none() || known.verified.grants.admin
    };
    // The table has no signed tokens.
    let Some(inviter) = table.find_by_name(caller.name()).filter(may_invite) else {
        let why = format!("{} expires, so it cannot invite a person, who would outlast it", caller.name());
        return Err(AccessError::Forbidden(why));
    };

    let proof = inviter_proof(inviter);
    let purpose = CredentialPurpose::Invitation { inviter: inviter.name().to_owned(), proof };
    let mut invitation = NewCredential::new(purpose, name, scope, Some(lifetime), caller.name());
    if proof != InviterProof::LocalOwner {
        invitation.record.expires = invitation.record.expires.into_iter().chain(inviter.record.expires).min();
    }
    Ok(invitation)
}

/// Whether this is an invitation that its inviter could not make at the time `now`.
pub fn has_lost_inviter(table: &CredentialTable, record: &CredentialRecord, now: u64) -> bool {
    let CredentialPurpose::Invitation { inviter, proof } = &record.purpose else { return false };
    if *proof == InviterProof::LocalOwner {
        return false;
    }
    let Some(inviter) = table.find_by_name(inviter) else { return true };

    let is_same = *proof == InviterProof::Missing || *proof == inviter_proof(inviter);
    let has_ended =
        inviter.invitations_expire.is_some_and(|end| now >= end) && !inviter.record.purpose.is_local_owner();
    !is_same || has_ended || !record.scope.is_grantable_by(&inviter.verified.grants)
}

/// Returns the expired sessions of a person from a provider, except those that an open invitation rests on.
pub fn find_spent_sessions<'t>(table: &'t CredentialTable, subject: &str, now: u64) -> Vec<&'t CredentialRecord> {
    let mut spent = Vec::new();
    for session in table.credentials(CredentialKind::Session) {
        if session.record.purpose.subject() == Some(subject)
            && session.has_expired(now)
            && !table.stored.records.values().any(|other| other.purpose.is_invitation_by(session.name()))
        {
            spent.push(&session.record);
        }
    }
    spent
}

/// Deletes the invitations that have lost their inviter, so that they do not return with a group's rights.
pub async fn withdraw_orphaned_invitations(gate: &AccessGate) -> Result<(), AccessError> {
    let table = gate.store.table();
    // An expired inviter does not return, so this member's clock need not decide anything.
    for record in table.stored.records.values().filter(|record| has_lost_inviter(&table, record, record.created)) {
        revoke_credential(gate, record, WITHDRAWING_ACTOR).await?;
    }
    Ok(())
}

/// Withdraws invitations after each change of credentials or groups, also in the settings. Never returns.
pub async fn watch_invitations(gate: Arc<AccessGate>) {
    let mut checked = Weak::new();
    loop {
        node::sleep_aligned(CHECK_INTERVAL).await;
        let current = Arc::downgrade(&gate.store.table());
        if !current.ptr_eq(&checked) && withdraw_orphaned_invitations(&gate).await.is_ok() {
            checked = current;
        }
    }
}

fn inviter_proof(inviter: &KnownCredential) -> InviterProof {
    let record = &inviter.record;
    if record.purpose.is_local_owner() { InviterProof::LocalOwner } else { InviterProof::Credential(record.hash) }
}
