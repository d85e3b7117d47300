//! The authorization code flow with PKCE (RFC 7636).

use crate::oidc::error::OidcError;
use crate::oidc::issuer::{TokenIssuer, fetch_json, find_endpoint};
use crate::oidc::signed_token::TokenClaims;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use model::percent::encode_query;
use reqwest::RequestBuilder;
use ring_crypto::digest::{SHA256, digest};
use serde_json::Value;
use url::{Url, form_urlencoded};

/// One sign-in of one browser, which keeps the verifier in a cookie. `state` and `nonce` are hashes of it, so any
/// member can finish the sign-in, and visitors cannot make Ouro store anything.
pub struct SignInAttempt {
    pub verifier: String,
}

impl SignInAttempt {
    pub fn generate() -> SignInAttempt {
        SignInAttempt { verifier: URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>()) }
    }

    fn hash(&self, prefix: &str) -> String {
        URL_SAFE_NO_PAD.encode(digest(&SHA256, format!("{prefix}{}", self.verifier).as_bytes()))
    }

    pub fn state(&self) -> String {
        self.hash("state:")
    }

    pub(crate) fn challenge(&self) -> String {
        self.hash("")
    }

    pub(crate) fn nonce(&self) -> String {
        self.hash("nonce:")
    }
}

/// Ouro as it is registered with an identity provider.
pub struct OidcClient<'a> {
    pub issuer: &'a TokenIssuer,
    pub id: &'a str,
    pub redirect_url: String,
    pub scopes: &'a [String],
    /// If the ID token lacks this claim, the provider's UserInfo endpoint is asked.
    pub groups_claim: &'a str,
}

impl OidcClient<'_> {
    /// Returns where to send the browser.
    pub async fn authorization_url(&self, attempt: &SignInAttempt) -> Result<Url, OidcError> {
        let mut url = find_endpoint(&self.issuer.metadata().await?.discovery, "authorization_endpoint")?;
        url.query_pairs_mut().extend_pairs([
            ("response_type", "code"),
            ("client_id", self.id),
            ("redirect_uri", &self.redirect_url),
            ("scope", &self.scopes.join(" ")),
            ("state", &attempt.state()),
            ("nonce", &attempt.nonce()),
            ("code_challenge", &attempt.challenge()),
            ("code_challenge_method", "S256"),
        ]);
        Ok(url)
    }

    /// Exchanges the code that the browser brought back for the person's claims. The caller has compared `state`.
    pub async fn redeem_code(
        &self,
        attempt: &SignInAttempt,
        code: &str,
        secret: Option<&str>,
    ) -> Result<TokenClaims, OidcError> {
        let metadata = self.issuer.metadata().await?;
        let tokens = fetch_json(self.token_request(&metadata.discovery, attempt, code, secret)?).await?;
        let id_token = tokens["id_token"].as_str().ok_or(OidcError::Invalid("the provider sent no ID token"))?;
        let claims = self.issuer.verify(id_token, &[self.id.to_owned()]).await?;
        if claims.text("nonce") != Some(&attempt.nonce()) || claims.text("azp").is_some_and(|party| party != self.id) {
            return Err(OidcError::Invalid("it belongs to another sign-in"));
        }
        match (find_endpoint(&metadata.discovery, "userinfo_endpoint"), tokens["access_token"].as_str()) {
            (Ok(url), Some(token)) if claims.values(self.groups_claim).is_empty() => {
                let info = TokenClaims(fetch_json(self.issuer.http.get(url).bearer_auth(token)).await?);
                if info.subject() != claims.subject() {
                    return Err(OidcError::Invalid("UserInfo is about another person"));
                }
                // Only the ID token says why there are no groups.
                Ok(if info.values(self.groups_claim).is_empty() { claims } else { info })
            }
            _ => Ok(claims),
        }
    }

    fn token_request(
        &self,
        discovery: &Value,
        attempt: &SignInAttempt,
        code: &str,
        secret: Option<&str>,
    ) -> Result<RequestBuilder, OidcError> {
        let mut request = self.issuer.http.post(find_endpoint(discovery, "token_endpoint")?);
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &self.redirect_url),
            ("code_verifier", &attempt.verifier),
        ];
        let methods = discovery["token_endpoint_auth_methods_supported"].as_array();
        match secret {
            Some(secret) if methods.is_none_or(|methods| methods.contains(&"client_secret_basic".into())) => {
                // RFC 6749, section 2.3.1.
                request = request.basic_auth(encode_query(self.id), Some(encode_query(secret)));
            }
            Some(secret) => form.extend([("client_id", self.id), ("client_secret", secret)]),
            None => form.push(("client_id", self.id)),
        }
        Ok(with_form(request, &form))
    }
}

pub(crate) fn with_form(request: RequestBuilder, form: &[(&str, &str)]) -> RequestBuilder {
    let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
    request.header("content-type", "application/x-www-form-urlencoded").body(body)
}
