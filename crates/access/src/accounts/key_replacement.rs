//! Recognises a new link for someone who has lost their key, so that they stay the same person.
//!
//! Clients make a new link in two requests: they invite the name again, and then remove the old entry. A name alone
//! relates nothing. So one caller must send both requests, in this order, within minutes and for a common tenant.

use crate::accounts::issuing::{AuditedChange, check_revocable, revoke_with_invitations, withdraw_invitations};
use crate::gate::{AccessError, AccessGate, credential_name, credential_noun};
use control::credentials::{AccessScope, CredentialCommand, CredentialRecord, CredentialState};
use model::clock::unix_seconds;

/// Long enough to type the second command.
const MAX_INVITATION_AGE_SECONDS: u64 = 600;

/// Revokes a person's key or an invitation. If `actor` has just made a new link for it, the person passes to that link.
pub async fn remove_or_replace(gate: &AccessGate, old: &CredentialRecord, actor: &str) -> Result<(), AccessError> {
    let table = gate.store.table();
    let Some(invitation) = find_new_link(&table.stored, old, actor, unix_seconds()) else {
        return revoke_with_invitations(gate, old, actor).await;
    };

    check_revocable(gate, old)?;
    let change = AuditedChange {
        event: format!("{} revoked", credential_noun(old)),
        actor: actor.to_owned(),
        detail: format!("{}, replaced by {}", credential_name(old), credential_name(invitation)),
    };
    let command = CredentialCommand::Replace { id: old.id.clone(), invitation_id: invitation.id.clone() };
    change.commit(gate, command).await?;
    withdraw_invitations(gate, old, actor).await
}

fn find_new_link<'s>(
    state: &'s CredentialState,
    old: &CredentialRecord,
    actor: &str,
    now: u64,
) -> Option<&'s CredentialRecord> {
    // Nobody stands behind a first invitation yet.
    old.identity()?;

    let candidates = state.records.values().filter(|new| {
        new.purpose.is_invitation_by(actor)
            && new.first_key.is_none()
            && new.name == old.name
            && now.abs_diff(new.created) <= MAX_INVITATION_AGE_SECONDS
            && has_common_tenant(&new.scope, &old.scope)
    });
    // An attempt whose removal has failed leaves an invitation that nobody has seen.
    candidates.max_by_key(|new| new.created)
}

/// A scope without a list of tenants is for all of them.
fn has_common_tenant(left: &AccessScope, right: &AccessScope) -> bool {
    left.tenants.is_empty() || right.tenants.is_empty() || !left.tenants.is_disjoint(&right.tenants)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::accounts::issuing::NewCredential;
    use control::credentials::{CredentialPurpose, InviterProof};
    use serde_json::{from_value, json};

    fn invitation(inviter: &str) -> CredentialPurpose {
        CredentialPurpose::Invitation { inviter: inviter.into(), proof: InviterProof::Missing }
    }

    fn key(invitation_id: &str) -> CredentialPurpose {
        CredentialPurpose::PersonKey { invitation_id: invitation_id.into(), inviter: "Kim".into() }
    }

    fn record(purpose: CredentialPurpose, name: &str, tenant: &str) -> CredentialRecord {
        let scope = from_value(json!({"tenants": [tenant], "rights": ["read"]})).expect("a scope");
        CredentialRecord { created: 0, ..NewCredential::new(purpose, name, scope, None, "").record }
    }

    #[test]
    fn a_namesake_is_not_taken_for_the_same_person() {
        let old = record(key("1"), "Ada", "shop");
        for (new, now, is_new_link) in [
            (record(invitation("Kim"), "Ada", "shop"), MAX_INVITATION_AGE_SECONDS, true),
            (record(invitation("Kim"), "Ada", "shop"), MAX_INVITATION_AGE_SECONDS + 1, false),
            (record(invitation("Kim"), "Ada", "blog"), 0, false),
            (record(invitation("Eve"), "Ada", "shop"), 0, false),
            (record(invitation("Kim"), "Bob", "shop"), 0, false),
            (record(key("2"), "Ada", "shop"), 0, false),
        ] {
            let mut state = CredentialState::default();
            state.records.insert(new.id.clone(), new.clone());
            assert_eq!(find_new_link(&state, &old, "Kim", now).is_some(), is_new_link, "{new:?} at {now}");
            assert_eq!(find_new_link(&state, &new, "Kim", now), None, "nothing replaces itself");
        }
    }
}
