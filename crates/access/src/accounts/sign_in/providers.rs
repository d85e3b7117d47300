//! Sign-in by those who vouch for a person: an OpenID provider, GitHub, or a platform.

use super::{SignInStep, local_target};
use crate::accounts::delegation::find_spent_sessions;
use crate::accounts::issuing::{NewCredential, revoke_credential};
use crate::accounts::lasting_access::find_markers;
use crate::gate::{AccessError, SignedIdentity};
use crate::oidc::{GithubClient, OidcClient, OidcError, SignInAttempt};
use axum::response::{AppendHeaders, IntoResponse, Redirect, Response};
use control::credentials::{CredentialPurpose, SecretHash, SingleUseProof, check_name};
use model::clock::unix_seconds;
use std::time::Duration;

/// These hold the verifier and the page to return to, while a person is at the provider. Each provider has its own, so
/// that the code of one is never sent to the other.
const OIDC_COOKIE: &str = "ouro_sign_in";
const GITHUB_COOKIE: &str = "ouro_github_sign_in";
const ATTEMPT_LIFETIME: Duration = Duration::from_mins(15);
/// A session keeps this many groups without a mapping, so that a new mapping needs no new sign-in.
const MAX_UNMAPPED_GROUPS: usize = 32;

impl SignInStep {
    pub(super) async fn redirect_to_oidc(&self) -> Result<Response, AccessError> {
        let attempt = SignInAttempt::generate();
        let url = self.oidc_client()?.authorization_url(&attempt).await?;
        Ok(self.begin_attempt(OIDC_COOKIE, &attempt, url.as_str()))
    }

    pub(super) async fn redeem_oidc_code(&self) -> Result<Response, AccessError> {
        let client = self.oidc_client()?;
        let (attempt, next) = self.resume_attempt(OIDC_COOKIE)?;
        let secret = self.gate.settings.oidc.read_client_secret().map_err(|why| OidcError::Unavailable(why.text))?;
        let claims = client.redeem_code(&attempt, &self.params.code, secret.as_deref()).await?;
        self.finish_attempt(OIDC_COOKIE, self.gate.providers.identify_person(&claims), &next).await
    }

    pub(super) async fn redirect_to_github(&self) -> Result<Response, AccessError> {
        let attempt = SignInAttempt::generate();
        let url = self.github_client()?.authorization_url(&attempt);
        Ok(self.begin_attempt(GITHUB_COOKIE, &attempt, url.as_str()))
    }

    pub(super) async fn redeem_github_code(&self) -> Result<Response, AccessError> {
        let client = self.github_client()?;
        let (attempt, next) = self.resume_attempt(GITHUB_COOKIE)?;
        let secret = self.gate.settings.github.read_client_secret().map_err(|why| OidcError::Unavailable(why.text))?;
        let account = client.redeem_code(&attempt, &self.params.code, &secret.unwrap_or_default()).await?;
        self.finish_attempt(GITHUB_COOKIE, SignedIdentity::from_github(account), &next).await
    }

    pub(super) async fn redeem_platform_token(&self) -> Result<Response, AccessError> {
        let identity = self.gate.providers.verify_platform_token(&self.params.token).await?;
        // Without the signature: anyone can turn an ECDSA signature into a second valid one.
        let (message, _) = self.params.token.rsplit_once('.').ok_or(AccessError::Malformed)?;
        let proof = SingleUseProof { hash: SecretHash::of(message), expires: identity.expires };
        let mut session = self.session_for(identity).await?;
        session.proof = Some(proof);
        self.start_session(session, &self.params.next).await
    }

    fn begin_attempt(&self, cookie: &str, attempt: &SignInAttempt, provider_url: &str) -> Response {
        let value = format!("{}.{}", attempt.verifier, hex::encode(local_target(&self.params.next)));
        let cookie = self.gate.cookie_policy(&self.request).write(cookie, &value, ATTEMPT_LIFETIME);
        ([cookie], Redirect::to(provider_url)).into_response()
    }

    /// Returns the attempt and the page to return to. The provider's error counts only with the right `state`, so that
    /// a stranger's link cannot put text on the page.
    fn resume_attempt(&self, cookie: &str) -> Result<(SignInAttempt, String), AccessError> {
        let resumed = self.read_attempt(cookie).filter(|(attempt, _)| attempt.state() == self.params.state);
        let resumed = resumed.ok_or_else(|| {
            let why =
                "this sign-in took too long, or began in another browser or at another address than access.public_url";
            AccessError::BadInput(why.into())
        })?;
        match &self.params.error {
            Some(code) => Err(OidcError::refused(code, &self.params.error_description).into()),
            None => Ok(resumed),
        }
    }

    fn read_attempt(&self, cookie: &str) -> Option<(SignInAttempt, String)> {
        let (verifier, next) = self.read_cookie(cookie)?.split_once('.')?;
        Some((SignInAttempt { verifier: verifier.to_owned() }, String::from_utf8(hex::decode(next).ok()?).ok()?))
    }

    async fn finish_attempt(
        &self,
        cookie: &str,
        identity: SignedIdentity,
        next: &str,
    ) -> Result<Response, AccessError> {
        let response = self.start_session(self.session_for(identity).await?, next).await?;
        let removal = self.gate.cookie_policy(&self.request).write(cookie, "", Duration::ZERO);
        Ok((AppendHeaders([removal]), response).into_response())
    }

    /// Refuses people without a mapped group: an account at the provider alone gives nothing.
    async fn session_for(&self, identity: SignedIdentity) -> Result<NewCredential, AccessError> {
        let SignedIdentity { name, subject, groups, missing_groups, .. } = identity;
        let table = self.gate.store.current_table().await?;
        let groups = groups.into_iter().filter(|group| check_name(group).is_ok());
        let (mapped, mut unmapped): (Vec<_>, Vec<_>) =
            groups.partition(|group| table.mappings_of(group).next().is_some());
        unmapped.truncate(MAX_UNMAPPED_GROUPS);
        if mapped.is_empty() {
            // The person can no longer sign in to end their subscriptions.
            if missing_groups.is_none() {
                for marker in find_markers(&table, &subject) {
                    revoke_credential(&self.gate, marker, &name).await?;
                }
            }
            let advice = missing_groups.unwrap_or_else(|| {
                format!("ask an administrator to add one of the groups {unmapped:?} to access.groups")
            });
            return Err(AccessError::Forbidden(format!("{name} has rights for no tenant; {advice}")));
        }

        // Records stay for `access.session_lifetime`, so daily sign-ins would fill the installation's quota.
        for spent in find_spent_sessions(&table, &subject, unix_seconds()) {
            // The next sign-in tries again.
            let _ = revoke_credential(&self.gate, spent, &name).await;
        }

        let purpose = CredentialPurpose::ProviderSession { subject: subject.clone() };
        let mut session = self.new_session(purpose, &name, &subject);
        session.record.groups = [mapped, unmapped].concat();
        Ok(session)
    }

    fn oidc_client(&self) -> Result<OidcClient<'_>, AccessError> {
        let client = self.gate.providers.oidc_client();
        client
            .ok_or_else(|| AccessError::NotFound("there is no identity provider to sign in with (access.oidc)".into()))
    }

    fn github_client(&self) -> Result<&GithubClient, AccessError> {
        let client = self.gate.providers.github_client();
        client.ok_or_else(|| AccessError::NotFound("sign-in with GitHub is not set up (access.github)".into()))
    }
}
