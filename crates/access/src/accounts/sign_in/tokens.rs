//! Sign-in with a token or a person's key. The session has no rights of its own; it refers to the token.

use super::{SignInStep, local_target};
use crate::gate::{AccessError, CredentialTable};
use axum::Json;
use axum::response::{IntoResponse, Response};
use control::credentials::{
    CredentialCommand, CredentialKind, CredentialPurpose, CredentialRecord, SecretHash, SecretToken,
};
use model::clock::unix_seconds;
use model::lock;
use serde_json::json;
use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::Mutex;
use tenancy::TenantRight;

/// With 100 tokens, a tenant has 1,000 of the 20,000 sessions that all tenants share.
const MAX_SESSIONS_PER_TOKEN: usize = 10;
/// Each sign-in is a commit of the control group, and makes all members rebuild their table.
const MAX_SIGN_INS_PER_MINUTE: u32 = 20;
/// A sign-in removes up to this many sessions of revoked tokens, so that these cannot accumulate.
const MAX_ORPHANS_PER_SIGN_IN: usize = 32;

/// Counts the sign-ins of each token in the current minute, on this member.
#[derive(Default)]
pub struct SignInCounter(Mutex<(u64, HashMap<SecretHash, u32>)>);

impl SignInCounter {
    fn admit(&self, token: SecretHash, now: u64) -> Result<(), AccessError> {
        let (minute, counts) = &mut *lock(&self.0);
        if *minute != now / 60 {
            *minute = now / 60;
            counts.clear();
        }
        let count = counts.entry(token).or_default();
        if *count >= MAX_SIGN_INS_PER_MINUTE {
            return Err(AccessError::TooManySignIns(MAX_SIGN_INS_PER_MINUTE));
        }
        *count += 1;
        Ok(())
    }
}

impl SignInStep {
    /// Answers with the page to show next, instead of a redirect, because a script sends the form.
    pub(super) async fn redeem_token(&self) -> Result<Response, AccessError> {
        let secret = SecretToken::parse(self.params.token.trim());
        let secret = secret.ok_or_else(|| AccessError::BadInput("this is not a whole key or token (ouro_…)".into()))?;
        let token = self.gate.find_credential(&self.request, CredentialKind::Token, &secret).await?;
        let now = unix_seconds();
        if token.has_expired(now) {
            return Err(AccessError::Expired(token.name().to_owned()));
        }
        if token.record.scope.rights.iter().eq([&TenantRight::Write]) {
            return Err(AccessError::Forbidden(format!("{} can only push, so it cannot sign in", token.name())));
        }
        self.sign_ins.admit(token.record.hash, now)?;
        let purpose = CredentialPurpose::TokenSession(token.record.hash);
        let mut session = self.new_session(purpose, &token.record.name, token.name());
        session.record.expires = session.record.expires.into_iter().chain(token.expires).min();
        let new_id = session.record.id.clone();
        let cookie = self.issue_cookie(session).await?;
        // Only now, so that the last of several sign-ins at the same time sees all others.
        for id in sessions_to_end(&*self.gate.store.current_table().await?, token.record.hash, &new_id) {
            if let Err(error) = self.gate.store.commit(CredentialCommand::Revoke { id }).await {
                tracing::debug!(%error, "an old session was not ended; another sign-in may have ended it");
            }
        }
        Ok(([cookie], Json(json!({"next": local_target(&self.params.next)}))).into_response())
    }
}

/// Returns the ids of sessions whose token is gone, and of those that must make room for a new one of `token`.
fn sessions_to_end(table: &CredentialTable, token: SecretHash, new_id: &str) -> Vec<String> {
    let mut own: Vec<&CredentialRecord> = Vec::new();
    let mut orphans = Vec::new();
    for record in table.stored.records.values().filter(|record| record.id != new_id) {
        match record.purpose {
            CredentialPurpose::TokenSession(hash) if hash == token => own.push(record),
            CredentialPurpose::TokenSession(hash) if table.find(CredentialKind::Token, &hash).is_none() => {
                orphans.push(record)
            }
            _ => {}
        }
    }
    own.sort_by_key(|record| Reverse(record.last_used.unwrap_or(record.created)));
    let least_used = own.into_iter().skip(MAX_SESSIONS_PER_TOKEN - 1);
    least_used.chain(orphans.into_iter().take(MAX_ORPHANS_PER_SIGN_IN)).map(|record| record.id.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sign_ins_are_limited_by_token_and_minute() {
        let counter = SignInCounter::default();
        let admits = |token, now| counter.admit(SecretHash::of(token), now).is_ok();
        assert!((0..MAX_SIGN_INS_PER_MINUTE).all(|_| admits("a", 60)));
        assert_eq!([admits("a", 119), admits("b", 119), admits("a", 120)], [false, true, true]);
    }
}
