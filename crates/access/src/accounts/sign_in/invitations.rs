//! Exchanges an invitation for a person's key.
//!
//! The secret is in the fragment of the link and in the bodies of these requests, never in an address. Opening the link
//! changes nothing, so a chat program's preview cannot use it up.

use super::SignInStep;
use crate::accounts::creator::trace_record;
use crate::accounts::creator_text::describe_creator;
use crate::accounts::delegation::{has_lost_inviter, latest_expiry};
use crate::accounts::issuing::{NewCredential, revoke_credential};
use crate::accounts::people_api::PersonSummary;
use crate::gate::{AccessError, credential_name, invitation_hash};
use axum::Json;
use axum::response::{IntoResponse, Response};
use control::credentials::{
    CredentialCommand, CredentialKind, CredentialPurpose, CredentialRecord, SecretToken, SingleUseProof,
};
use model::clock::unix_seconds;
use serde_json::json;

/// The proof only decides among concurrent requests: the invitation is revoked before the winner gets the key. A longer
/// time would let a tenant fill the control group with proofs.
const PROOF_SECONDS: u64 = 600;

impl SignInStep {
    pub(super) async fn describe_invitation(&self) -> Result<Response, AccessError> {
        Ok(Json(PersonSummary::of(&self.find_invitation().await?)).into_response())
    }

    pub(super) async fn accept_invitation(&self) -> Result<Response, AccessError> {
        let invitation = self.find_invitation().await?;
        let CredentialPurpose::Invitation { inviter, .. } = &invitation.purpose else {
            return Err(unknown_invitation());
        };

        let table = self.gate.store.table();
        let actor = credential_name(&invitation);
        let purpose = CredentialPurpose::PersonKey {
            invitation_id: invitation.id.clone(),
            inviter: describe_creator(&table, inviter),
        };
        let mut key = NewCredential::new(purpose, &invitation.name, invitation.scope.clone(), None, &actor);
        key.record.expires = table.find_by_name(inviter).and_then(|known| latest_expiry(&table, &known.verified));
        key.record.creators = Some(trace_record(&table.stored, &invitation).into());
        key.record.first_key = invitation.first_key.clone();
        key.proof = Some(SingleUseProof { hash: invitation.hash, expires: unix_seconds() + PROOF_SECONDS });

        let person = key.record.clone();
        let secret = key.issue(&self.gate).await?;
        if let Err(error) = self.use_up(&invitation).await {
            revoke_credential(&self.gate, &person, &actor).await?;
            return Err(error);
        }
        Ok(Json(json!({"key": secret.expose()})).into_response())
    }

    /// Fails if the invitation was withdrawn, or lost a tenant or its inviter, before the person's key was stored.
    async fn use_up(&self, invitation: &CredentialRecord) -> Result<(), AccessError> {
        let table = self.gate.store.current_table().await?;
        if table.stored.records.get(&invitation.id) != Some(invitation)
            || has_lost_inviter(&table, invitation, unix_seconds())
        {
            return Err(unknown_invitation());
        }
        self.gate.store.commit(CredentialCommand::Revoke { id: invitation.id.clone() }).await
    }

    async fn find_invitation(&self) -> Result<CredentialRecord, AccessError> {
        let secret = SecretToken::parse(&self.params.token);
        let secret = secret.ok_or_else(|| AccessError::BadInput("the link is incomplete; copy all of it".into()))?;
        let known = self.gate.find_by_hash(&self.request, CredentialKind::Link, &invitation_hash(&secret)).await?;
        let known = known.filter(|known| !has_lost_inviter(&self.gate.store.table(), &known.record, unix_seconds()));
        let known = known.ok_or_else(unknown_invitation)?;
        match known.has_expired(unix_seconds()) {
            true => Err(AccessError::Expired("this invitation".into())),
            false => Ok(known.record.clone()),
        }
    }
}

fn unknown_invitation() -> AccessError {
    AccessError::Unknown("this invitation".into())
}
