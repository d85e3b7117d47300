//! Starts and ends sessions: by a sign-in link here, and otherwise by `providers` or `tokens`. `invitations` gives people
//! their keys.
//!
//! The HTTP server refuses a `POST` from a page of another site, so no such page can sign a browser in or out.

mod invitations;
mod providers;
mod tokens;

use self::tokens::SignInCounter;
use crate::accounts::issuing::{NewCredential, revoke_credential};
use crate::accounts::page::error_page;
use crate::gate::presented::SESSION_COOKIE;
use crate::gate::{AccessError, AccessGate, expects_page};
use axum::extract::{Query, State};
use axum::response::{IntoResponse, Redirect, Response};
use axum::{Form, Router};
use control::credentials::{AccessScope, CredentialKind, CredentialPurpose, LOCAL_OWNER, SecretToken, SingleUseProof};
use futures::future::BoxFuture;
use http::request::Parts;
use http::{HeaderName, StatusCode};
use http_server::{GET, POST, RouteTable};
use model::clock::unix_seconds;
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;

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
    error_description: String,
}

/// A browser's request at one step of signing in or out.
struct SignInStep {
    gate: Arc<AccessGate>,
    sign_ins: Arc<SignInCounter>,
    request: Parts,
    params: SignInParams,
}

type StepHandler = fn(&SignInStep) -> BoxFuture<'_, Result<Response, AccessError>>;

pub fn routes(gate: Arc<AccessGate>) -> Router {
    let with_form =
        |handler: StepHandler| move |state, request, Form(params)| run_step(state, request, params, handler);
    let with_query =
        |handler: StepHandler| move |state, request, Query(params)| run_step(state, request, params, handler);

    RouteTable::new((gate, Arc::new(SignInCounter::default())))
        .route("/auth/link", POST, with_form(|step| Box::pin(step.redeem_link())))
        .route("/auth/login", GET, with_query(|step| Box::pin(step.redirect_to_oidc())))
        .route("/auth/callback", GET, with_query(|step| Box::pin(step.redeem_oidc_code())))
        .route("/auth/github", GET, with_query(|step| Box::pin(step.redirect_to_github())))
        .route("/auth/github/callback", GET, with_query(|step| Box::pin(step.redeem_github_code())))
        .route("/auth/token", POST, with_form(|step| Box::pin(step.redeem_token())))
        .route("/auth/invitation", POST, with_form(|step| Box::pin(step.describe_invitation())))
        .route("/auth/invitation/accept", POST, with_form(|step| Box::pin(step.accept_invitation())))
        .route("/auth/handover", POST, with_form(|step| Box::pin(step.redeem_platform_token())))
        .route("/auth/logout", POST, with_query(|step| Box::pin(step.end_session())))
        .into_router()
}

async fn run_step(
    State((gate, sign_ins)): State<(Arc<AccessGate>, Arc<SignInCounter>)>,
    request: Parts,
    params: SignInParams,
    handler: StepHandler,
) -> Response {
    let step = SignInStep { gate, sign_ins, request, params };
    handler(&step).await.unwrap_or_else(|error| step.refuse(error))
}

impl SignInStep {
    async fn redeem_link(&self) -> Result<Response, AccessError> {
        let secret =
            SecretToken::parse(&self.params.token).ok_or_else(|| AccessError::Unknown("this sign-in link".into()))?;
        let link = self.gate.find_credential(&self.request, CredentialKind::Link, &secret).await?;
        if link.has_expired(unix_seconds()) {
            return Err(AccessError::Expired(link.record.to_string()));
        }
        let purpose = CredentialPurpose::LocalOwner(CredentialKind::Session);
        let mut session = self.new_session(purpose, &link.record.name, LOCAL_OWNER);
        session.record.scope = link.record.scope.clone();
        session.proof = Some(SingleUseProof { hash: link.record.hash, expires: link.expires.unwrap_or(u64::MAX) });
        self.start_session(session, &self.params.next).await
    }

    async fn end_session(&self) -> Result<Response, AccessError> {
        if let Some(secret) = self.read_cookie(SESSION_COOKIE).and_then(SecretToken::parse) {
            match self.gate.find_credential(&self.request, CredentialKind::Session, &secret).await {
                Ok(session) => revoke_credential(&self.gate, &session.record, session.creator_text()).await?,
                Err(AccessError::Unknown(_)) => {}
                Err(error) => return Err(error),
            }
        }
        let cookie = self.gate.cookie_policy(&self.request).write(SESSION_COOKIE, "", Duration::ZERO);
        Ok((StatusCode::NO_CONTENT, [cookie]).into_response())
    }

    /// Returns a session without rights of its own.
    fn new_session(&self, purpose: CredentialPurpose, name: &str, actor: &str) -> NewCredential {
        NewCredential::new(purpose, name, AccessScope::default(), Some(self.gate.settings.session_lifetime), actor)
    }

    async fn start_session(&self, session: NewCredential, next: &str) -> Result<Response, AccessError> {
        Ok(([self.issue_cookie(session).await?], Redirect::to(local_target(next))).into_response())
    }

    async fn issue_cookie(&self, session: NewCredential) -> Result<(HeaderName, String), AccessError> {
        let secret = session.issue(&self.gate).await?;
        let policy = self.gate.cookie_policy(&self.request);
        Ok(policy.write(SESSION_COOKIE, secret.expose(), self.gate.settings.session_lifetime))
    }

    fn read_cookie(&self, name: &str) -> Option<&str> {
        self.gate.cookie_policy(&self.request).read(&self.request.headers, name)
    }

    fn refuse(&self, error: AccessError) -> Response {
        let error = self.gate.record_failure(&self.request, error);
        if expects_page(&self.request) { error_page(&self.gate, &error) } else { error.into_response() }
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
