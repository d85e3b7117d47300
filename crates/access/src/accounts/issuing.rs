//! Creates and revokes credentials.

use crate::gate::{AccessError, AccessGate, credential_name, credential_noun, invitation_hash, sentry_key_hash};
use control::credentials::{
    AccessScope, CredentialCommand, CredentialKind, CredentialPurpose, CredentialRecord, LOCAL_OWNER, SecretToken,
    SingleUseProof,
};
use model::clock::unix_seconds;
use std::time::Duration;

const LINK_LIFETIME: Duration = Duration::from_hours(1);

/// A credential that is not stored yet.
pub struct NewCredential {
    pub record: CredentialRecord,
    pub proof: Option<SingleUseProof>,
    secret: SecretToken,
    /// For the audit line.
    creator: String,
}

impl NewCredential {
    /// `creator` is the actor in the audit line.
    pub fn new(
        purpose: CredentialPurpose,
        name: &str,
        scope: AccessScope,
        lifetime: Option<Duration>,
        creator: &str,
    ) -> NewCredential {
        let secret = SecretToken::generate();
        let now = unix_seconds();
        let hash = match purpose {
            CredentialPurpose::Invitation { .. } => invitation_hash(&secret),
            CredentialPurpose::SentryKey { .. } => sentry_key_hash(&secret),
            _ => secret.hash(),
        };
        let record = CredentialRecord {
            purpose,
            id: secret.id().to_owned(),
            hash,
            name: name.to_owned(),
            scope,
            groups: Vec::new(),
            creators: None,
            first_key: None,
            created: now,
            expires: lifetime.map(|lifetime| now + lifetime.as_secs()),
            last_used: None,
        };
        NewCredential { record, proof: None, secret, creator: creator.to_owned() }
    }

    /// An administrator's credential that was requested on the server's machine.
    pub fn for_local_owner(kind: CredentialKind, name: &str, lifetime: Duration) -> NewCredential {
        let purpose = CredentialPurpose::LocalOwner(kind);
        let mut new = NewCredential::new(purpose, name, AccessScope::administrator(), Some(lifetime), LOCAL_OWNER);
        new.record.creators = Some([].into());
        new
    }

    /// Stores the record, and returns the only copy of its secret.
    pub async fn issue(self, gate: &AccessGate) -> Result<SecretToken, AccessError> {
        let NewCredential { record, proof, secret, creator } = self;
        let rights = match record.purpose {
            CredentialPurpose::TokenSession(_) => "the rights of its token".into(),
            CredentialPurpose::ProviderSession { .. } => format!("groups {}", record.groups.join(", ")),
            _ => record.scope.to_string(),
        };
        let change = AuditedChange {
            event: format!("{} created", credential_noun(&record)),
            actor: creator,
            detail: format!("{}: {rights}", credential_name(&record)),
        };
        change.commit(gate, CredentialCommand::Create { record: Box::new(record), proof }).await.map(|()| secret)
    }
}

/// Returns a link that signs one browser in as the administrator. `own_url` is used without `access.public_url`.
pub async fn issue_link(gate: &AccessGate, own_url: &str) -> Result<String, AccessError> {
    let link = NewCredential::for_local_owner(CredentialKind::Link, "administrator", LINK_LIFETIME);
    let secret = link.issue(gate).await?;
    // Browsers do not send a fragment, so it is in no proxy's log.
    Ok(format!("{}/auth#{}", gate.settings.public_origin().as_deref().unwrap_or(own_url), secret.expose()))
}

pub async fn revoke_credential(gate: &AccessGate, record: &CredentialRecord, actor: &str) -> Result<(), AccessError> {
    let change = AuditedChange {
        event: format!("{} revoked", credential_noun(record)),
        actor: actor.to_owned(),
        detail: credential_name(record),
    };
    change.commit(gate, CredentialCommand::Revoke { id: record.id.clone() }).await
}

/// Refuses a stored token that would go on working after its revocation, because the settings define it too.
pub fn check_revocable(gate: &AccessGate, record: &CredentialRecord) -> Result<(), AccessError> {
    let table = gate.store.table();
    let Some(twin) = table.configured.tokens.values().find(|token| token.hash == record.hash) else { return Ok(()) };
    let name = credential_name(record);
    Err(AccessError::BadInput(format!("{name} is also access.tokens.{}; remove it there first", twin.name)))
}

/// Also withdraws the open invitations of this credential, by which its holder could come back.
pub async fn revoke_with_invitations(
    gate: &AccessGate,
    record: &CredentialRecord,
    actor: &str,
) -> Result<(), AccessError> {
    check_revocable(gate, record)?;
    revoke_credential(gate, record, actor).await?;
    withdraw_invitations(gate, record, actor).await
}

/// Revokes the open invitations that this credential has made.
pub async fn withdraw_invitations(
    gate: &AccessGate,
    record: &CredentialRecord,
    actor: &str,
) -> Result<(), AccessError> {
    let table = gate.store.table();
    let inviter = &credential_name(record);
    for other in table.stored.records.values() {
        if other.purpose.is_invitation_by(inviter) {
            revoke_credential(gate, other, actor).await?;
        }
    }
    Ok(())
}

/// The audit line of a command.
pub struct AuditedChange {
    pub event: String,
    pub actor: String,
    pub detail: String,
}

impl AuditedChange {
    /// Runs in a task of its own, so that a client cannot avoid the audit line by disconnecting.
    pub async fn commit(self, gate: &AccessGate, command: CredentialCommand) -> Result<(), AccessError> {
        let store = gate.store.clone();
        let task = tokio::spawn(async move {
            let result = store.commit(command).await;
            let remark = match result {
                Ok(()) => "",
                Err(AccessError::ControlUnavailable) => "; not confirmed by the control group",
                Err(_) => return result,
            };
            telemetry::audit(&self.event, &self.actor, format_args!("{}{remark}", self.detail));
            result
        });
        task.await.unwrap_or(Err(AccessError::ControlUnavailable))
    }
}
