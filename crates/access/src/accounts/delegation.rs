//! How long the access that a credential passes on may last.
//!
//! No credential outlasts the token that made it, unless that is an administrator's. An open invitation is valid only
//! while its inviter could make it again.

use crate::accounts::issuing::{LOCAL_OWNER, revoke_credential};
use crate::gate::{AccessError, AccessGate, CredentialPurpose, CredentialTable, KnownCredential};
use control::credentials::{CredentialKind, CredentialRecord};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tenancy::{RequestCaller, VerifiedCredential};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const WITHDRAWING_ACTOR: &str = "end of the inviter's access";

/// When all that a credential grants must end. An administrator's `ouro_…` token is exempt, because `ouro login` gives
/// only one for some hours.
pub fn latest_expiry(table: &CredentialTable, creator: &VerifiedCredential) -> Option<u64> {
    let is_exempt = |known: &KnownCredential| known.record.kind == CredentialKind::Token && creator.grants.admin;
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

/// Makes a new record an invitation that ends with the caller's access.
///
/// An invitation has no use for `groups`, so that field has the [`inviter_proof`]. Older releases leave it empty.
pub fn bind_invitation(
    table: &CredentialTable,
    caller: &RequestCaller,
    invitation: &mut CredentialRecord,
) -> Result<(), AccessError> {
    let may_invite = |known: &&KnownCredential| {
        known.record.kind == CredentialKind::Session || known.expires.is_none() || known.verified.grants.admin
    };
    // The table has no signed tokens.
    let Some(inviter) = table.find_by_name(caller.name()).filter(may_invite) else {
        let why = format!("{} expires, so it cannot invite a person, who would outlast it", caller.name());
        return Err(AccessError::Forbidden(why));
    };

    CredentialPurpose::Invitation { inviter: inviter.name() }.mark(invitation);
    invitation.groups = vec![inviter_proof(inviter)];
    if !is_local_owner(inviter) {
        invitation.expires = invitation.expires.into_iter().chain(inviter.record.expires).min();
    }
    Ok(())
}

/// Whether this is an invitation that its inviter could not make at the time `now`.
pub fn has_lost_inviter(table: &CredentialTable, record: &CredentialRecord, now: u64) -> bool {
    let CredentialPurpose::Invitation { inviter } = CredentialPurpose::of(record) else { return false };
    let has_access = |inviter: &KnownCredential| {
        record.groups.iter().all(|proof| *proof == inviter_proof(inviter))
            && (is_local_owner(inviter) || !inviter.has_expired(now))
            && record.scope.is_grantable_by(&inviter.verified.grants)
    };
    // The owner of the data folder keeps access when a login ends.
    record.groups != [LOCAL_OWNER] && !table.find_by_name(inviter).is_some_and(has_access)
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

/// Identifies an inviter more exactly than its name, which a token of the settings keeps when its secret is replaced.
fn inviter_proof(inviter: &KnownCredential) -> String {
    if is_local_owner(inviter) { LOCAL_OWNER.into() } else { inviter.record.hash.into() }
}

fn is_local_owner(known: &KnownCredential) -> bool {
    known.record.created_by == LOCAL_OWNER
}
