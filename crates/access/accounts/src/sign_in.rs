//! Starts sessions: by a sign-in link, by OpenID Connect, or by a platform's token.

use crate::issuing::{NewCredential, revoke_credential};
use crate::page::error_page;
use axum::extract::{Query, State};
use axum::response::{AppendHeaders, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Form, Router};
use credentials::{AccessScope, CredentialKind, SecretHash, SecretToken, SingleUseProof, check_name};
use gate::presented::SESSION_COOKIE;
use gate::{AccessError, AccessGate, SignedIdentity};
use http::request::Parts;
use http::{StatusCode, header};
use model::clock::unix_seconds;
use oidc::{OidcClient, OidcError, SignInAttempt};
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;

/// Holds the verifier and the page to return to, while a person is at the identity provider.
const ATTEMPT_COOKIE: &str = "ouro_sign_in";
const ATTEMPT_LIFETIME: Duration = Duration::from_mins(15);
/// A session keeps this many groups without a mapping, so that a new mapping needs no new sign-in.
const MAX_UNMAPPED_GROUPS: usize = 32;
/// Keeps the cookie below the 4 KiB that browsers accept.
const MAX_NEXT_BYTES: usize = 1800;

/// The parameters of all steps.
#[derive(Default, Deserialize)]
#[serde(default)]
struct SignInParams {
    /// The page to show afterwards.
    next: String,
    token: String,
    code: String,
    state: String,
    error: Option<String>,
}

/// A browser's request at one step of signing in or out.
struct SignInStep {
    gate: Arc<AccessGate>,
    request: Parts,
    params: SignInParams,
}

pub fn routes() -> Router<Arc<AccessGate>> {
    macro_rules! step {
        ($source:ident, $method:ident) => {
            async |State(gate), request, $source(params)| {
                let step = SignInStep { gate, request, params };
                step.$method().await.unwrap_or_else(|error| step.refuse(error))
            }
        };
    }
    Router::new()
        .route("/auth/link", post(step!(Form, redeem_link)))
        .route("/auth/login", get(step!(Query, redirect_to_provider)))
        .route("/auth/callback", get(step!(Query, redeem_code)))
        .route("/auth/handover", post(step!(Form, redeem_platform_token)))
        .route("/auth/logout", post(step!(Query, end_session)))
}

impl SignInStep {
    async fn redeem_link(&self) -> Result<Response, AccessError> {
        let secret =
            SecretToken::parse(&self.params.token).ok_or_else(|| AccessError::Unknown("this sign-in link".into()))?;
        let link = self.gate.find_credential(&self.request, CredentialKind::Link, &secret).await?;
        if link.has_expired(unix_seconds()) {
            return Err(AccessError::Expired(link.record.to_string()));
        }
        let mut session = self.new_session(&link.record.name, link.record.scope.clone(), &link.record.created_by);
        session.proof = Some(SingleUseProof { hash: link.record.hash, expires: link.expires.unwrap_or(u64::MAX) });
        self.start_session(session, &self.params.next).await
    }

    async fn redirect_to_provider(&self) -> Result<Response, AccessError> {
        let attempt = SignInAttempt::generate();
        let url = self.oidc_client()?.authorization_url(&attempt).await?;
        let value = format!("{}.{}", attempt.verifier, hex::encode(local_target(&self.params.next)));
        let cookie = self.gate.cookie_policy(&self.request).write(ATTEMPT_COOKIE, &value, ATTEMPT_LIFETIME);
        Ok(([cookie], Redirect::to(url.as_str())).into_response())
    }

    async fn redeem_code(&self) -> Result<Response, AccessError> {
        let client = self.oidc_client()?;
        let (attempt, next) = self.read_attempt().filter(|(attempt, _)| attempt.state() == self.params.state).ok_or_else(|| {
            AccessError::BadInput("this sign-in took too long, or began in another browser or at another address than access.public_url".into())
        })?;
        if let Some(code) = &self.params.error {
            return Err(OidcError::Refused(format!("{code:.100}")).into());
        }
        let secret = self.gate.settings.oidc.read_client_secret().map_err(OidcError::Unavailable)?;
        let claims = client.redeem_code(&attempt, &self.params.code, secret.as_deref()).await?;
        self.start_session(self.session_for(self.gate.providers.identify_person(&claims)).await?, &next).await
    }

    async fn redeem_platform_token(&self) -> Result<Response, AccessError> {
        let identity = self.gate.providers.verify_platform_token(&self.params.token).await?;
        // Without the signature: anyone can turn an ECDSA signature into a second valid one.
        let (message, _) = self.params.token.rsplit_once('.').ok_or(AccessError::Malformed)?;
        let proof = SingleUseProof { hash: SecretHash::of(message), expires: identity.expires };
        let mut session = self.session_for(identity).await?;
        session.proof = Some(proof);
        self.start_session(session, &self.params.next).await
    }

    async fn end_session(&self) -> Result<Response, AccessError> {
        if let Some(secret) = self.read_cookie(SESSION_COOKIE).and_then(SecretToken::parse) {
            match self.gate.find_credential(&self.request, CredentialKind::Session, &secret).await {
                Ok(session) => revoke_credential(&self.gate, &session.record, &session.record.created_by).await?,
                Err(AccessError::Unknown(_)) => {}
                Err(error) => return Err(error),
            }
        }
        let cookie = self.gate.cookie_policy(&self.request).write(SESSION_COOKIE, "", Duration::ZERO);
        Ok((StatusCode::NO_CONTENT, [cookie]).into_response())
    }

    /// Refuses people without a mapped group: an account at the provider alone gives nothing.
    async fn session_for(&self, identity: SignedIdentity) -> Result<NewCredential, AccessError> {
        let SignedIdentity { name, subject, groups, .. } = identity;
        let table = self.gate.store.current_table().await?;
        let groups = groups.into_iter().filter(|group| check_name(group).is_ok());
        let (mapped, mut unmapped): (Vec<_>, Vec<_>) = groups.partition(|group| table.groups().contains_key(group));
        unmapped.truncate(MAX_UNMAPPED_GROUPS);
        if mapped.is_empty() {
            return Err(AccessError::Forbidden(format!(
                "{name} has rights for no tenant; ask an administrator to add one of the groups {unmapped:?} to access.groups"
            )));
        }
        let mut session = self.new_session(&name, AccessScope::default(), &subject);
        session.record.groups = [mapped, unmapped].concat();
        Ok(session)
    }

    fn new_session(&self, name: &str, scope: AccessScope, subject: &str) -> NewCredential {
        NewCredential::new(CredentialKind::Session, name, scope, Some(self.gate.settings.session_lifetime), subject)
    }

    async fn start_session(&self, session: NewCredential, next: &str) -> Result<Response, AccessError> {
        let secret = session.issue(&self.gate).await?;
        let policy = self.gate.cookie_policy(&self.request);
        let cookies = [
            policy.write(SESSION_COOKIE, secret.expose(), self.gate.settings.session_lifetime),
            policy.write(ATTEMPT_COOKIE, "", Duration::ZERO),
        ];
        Ok((AppendHeaders(cookies), Redirect::to(local_target(next))).into_response())
    }

    fn oidc_client(&self) -> Result<OidcClient<'_>, AccessError> {
        self.gate
            .providers
            .oidc_client()
            .ok_or_else(|| AccessError::NotFound("there is no identity provider to sign in with (access.oidc)".into()))
    }

    fn read_cookie(&self, name: &str) -> Option<&str> {
        self.gate.cookie_policy(&self.request).read(&self.request.headers, name)
    }

    fn read_attempt(&self) -> Option<(SignInAttempt, String)> {
        let (verifier, next) = self.read_cookie(ATTEMPT_COOKIE)?.split_once('.')?;
        Some((SignInAttempt { verifier: verifier.to_owned() }, String::from_utf8(hex::decode(next).ok()?).ok()?))
    }

    fn refuse(&self, error: AccessError) -> Response {
        let error = self.gate.record_failure(&self.request, error);
        match self.request.headers.get(header::ACCEPT).is_some_and(|accept| accept.as_bytes().starts_with(b"text/html"))
        {
            true => error_page(&self.gate, &error),
            false => error.into_response(),
        }
    }
}

/// Returns `next` if it is a page of this server. Browsers read `//host` and `/\host` as other servers, and drop tabs.
fn local_target(next: &str) -> &str {
    let is_plain = next.len() <= MAX_NEXT_BYTES && next.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    if is_plain && next.starts_with('/') && !next.starts_with("//") { next } else { "/auth" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sign_in_never_leads_to_another_server() {
        assert_eq!(local_target("/ring?a=b%20c"), "/ring?a=b%20c");
        for other in
            ["", "https://example.org", "//example.org", "/\\example.org", "/\t/example.org", "/\r\na: b", "/é"]
        {
            assert_eq!(local_target(other), "/auth", "{other:?}");
        }
    }
}
