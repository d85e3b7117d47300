//! Access tokens from the client credentials grant of OAuth 2 (RFC 6749, section 4.4).

use super::connector::{ClientPurpose, RequestConnector};
use super::prepared::{PreparedRequest, basic_credentials, encode_form};
use crate::config::ClientCredentials;
use crate::error::OutboundError;
use crate::network::AddressPolicy;
use crate::response::EndpointResponse;
use crate::secret::SecretSource;
use model::lock;
use model::percent::encode_query;
use reqwest::{Method, StatusCode};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::Instant;
use url::{Url, form_urlencoded};

/// Others, such as `password` or `client_assertion`, may be secrets.
const PUBLIC_PARAMETERS: [&str; 4] = ["grant_type", "scope", "audience", "resource"];
/// The targets of a job share a token. Those that refuse every token must not flood its source.
const MIN_DISCARD_INTERVAL: Duration = Duration::from_secs(60);
/// A token is renewed this long before it expires, or after half of its lifetime if that is later.
const EXPIRY_MARGIN: Duration = Duration::from_secs(10);
/// Servers accept no longer header, and each client keeps one.
const MAX_TOKEN_BYTES: usize = 16 << 10;

pub struct AccessTokenSource {
    url: Url,
    client_id: String,
    client_secret: SecretSource,
    parameters: BTreeMap<String, String>,
    connector: RequestConnector,
    /// Servers take the client's credentials in a header or in the form. This is the way that worked last.
    logs_in_by_form: AtomicBool,
    current: Mutex<Arc<TokenSlot>>,
}

/// The requests that find it empty wait for one fetch.
#[derive(Default)]
pub struct TokenSlot {
    client_secret: String,
    token: OnceCell<FetchedToken>,
    /// Until then, a refusal does not discard the token.
    keep_until: Option<Instant>,
}

struct FetchedToken {
    scheme: String,
    value: String,
    /// Without it, the token is used until a server refuses it.
    renew_at: Option<Instant>,
}

impl AccessTokenSource {
    pub fn new(config: ClientCredentials, purpose: ClientPurpose) -> AccessTokenSource {
        AccessTokenSource {
            url: config.url,
            client_id: config.client_id,
            client_secret: config.client_secret,
            parameters: config.parameters,
            connector: RequestConnector::new(config.connection, purpose),
            logs_in_by_form: AtomicBool::new(false),
            current: Mutex::default(),
        }
    }

    /// Adds a token to the request. Pass the result to `discard` if the server refuses it.
    pub async fn authorize(
        &self,
        request: &mut PreparedRequest,
        policy: AddressPolicy<'_>,
    ) -> Result<Arc<TokenSlot>, OutboundError> {
        let slot = self.slot_for(self.client_secret.read().await?);
        let token = slot.token.get_or_try_init(|| self.fetch(&slot.client_secret, policy)).await;
        let token = token.map_err(|error| OutboundError::Token(error.into()))?;
        request.set_authorization(&token.scheme, &token.value);
        Ok(slot)
    }

    /// Returns whether the next request gets another token.
    pub fn discard(&self, slot: &Arc<TokenSlot>) -> bool {
        let mut current = lock(&self.current);
        if Arc::ptr_eq(&current, slot) && slot.keep_until.is_none_or(|until| until <= Instant::now()) {
            let is_shared = self.connector.purpose == ClientPurpose::General;
            let keep_until = is_shared.then(|| Instant::now() + MIN_DISCARD_INTERVAL);
            *current =
                Arc::new(TokenSlot { client_secret: slot.client_secret.clone(), token: OnceCell::new(), keep_until });
        }
        !Arc::ptr_eq(&current, slot)
    }

    fn slot_for(&self, client_secret: String) -> Arc<TokenSlot> {
        let mut current = lock(&self.current);
        let is_due = current.token.get().and_then(|token| token.renew_at).is_some_and(|at| at <= Instant::now());
        if is_due || current.client_secret != client_secret {
            *current = Arc::new(TokenSlot { client_secret, ..TokenSlot::default() });
        }
        current.clone()
    }

    async fn fetch(&self, secret: &str, policy: AddressPolicy<'_>) -> Result<FetchedToken, OutboundError> {
        let by_form = self.logs_in_by_form.load(Ordering::Relaxed);
        let mut response = self.request_token(secret, by_form, policy).await?;
        if matches!(response.status, StatusCode::BAD_REQUEST | StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
            response = self.request_token(secret, !by_form, policy).await?;
            if response.status.is_success() {
                self.logs_in_by_form.store(!by_form, Ordering::Relaxed);
            }
        }
        FetchedToken::parse(response)
    }

    async fn request_token(
        &self,
        secret: &str,
        by_form: bool,
        policy: AddressPolicy<'_>,
    ) -> Result<EndpointResponse, OutboundError> {
        let login = [("client_id", self.client_id.as_str()), ("client_secret", secret)];
        let login = login.into_iter().filter(|(_, value)| by_form && !value.is_empty());
        let (content_type, form) =
            encode_form(self.parameters.iter().map(|(name, value)| (name.as_str(), value.as_str())).chain(login));
        let mut request = PreparedRequest::new(Method::POST, self.url.clone());
        request.headers.push(("content-type".to_owned(), content_type.to_owned()));
        request.body = form.into();

        request.add_secret_content(secret);
        for (_, value) in self.parameters.iter().filter(|(name, _)| !PUBLIC_PARAMETERS.contains(&name.as_str())) {
            request.add_secret_content(value);
        }
        if !by_form {
            request
                .set_authorization("Basic", &basic_credentials(&encode_query(&self.client_id), &encode_query(secret)));
        }

        Ok(EndpointResponse::read(self.connector.send(request, policy).await?).await)
    }
}

impl FetchedToken {
    /// Some servers answer with a form, or give the lifetime as a string.
    fn parse(response: EndpointResponse) -> Result<FetchedToken, OutboundError> {
        let text = response.into_result()?;
        let form = form_urlencoded::parse(text.as_bytes()).map(|(name, value)| (name.into_owned(), Value::from(value)));
        let fields = serde_json::from_str(&text).unwrap_or_else(|_| Value::Object(form.collect()));
        let Some(value) = fields["access_token"].as_str().filter(|token| (1..=MAX_TOKEN_BYTES).contains(&token.len()))
        else {
            return Err(OutboundError::NoToken { max_bytes: MAX_TOKEN_BYTES });
        };
        let scheme =
            fields["token_type"].as_str().filter(|name| !name.is_empty() && !name.eq_ignore_ascii_case("bearer"));
        let seconds = fields["expires_in"].as_f64().or_else(|| fields["expires_in"].as_str()?.parse().ok());
        let lifetime = seconds.filter(|seconds| *seconds > 0.0).and_then(|s| Duration::try_from_secs_f64(s).ok());
        let renew_at = lifetime.and_then(|time| Instant::now().checked_add(time - EXPIRY_MARGIN.min(time / 2)));
        Ok(FetchedToken { scheme: scheme.unwrap_or("Bearer").to_owned(), value: value.to_owned(), renew_at })
    }
}
