//! Access tokens from the client credentials grant of OAuth 2 (RFC 6749, section 4.4).

use super::connector::EndpointConnector;
use super::prepared::PreparedRequest;
use super::request::encode_form;
use super::response::EndpointResponse;
use crate::notifications::error::{NotificationError, invalid};
use crate::notifications::http_config::ClientCredentialsConfig;
use crate::notifications::network::AddressPolicy;
use crate::notifications::shared_fields::{ConfigContext, SecretField, required};
use reqwest::{Method, StatusCode};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::Instant;
use url::{Url, form_urlencoded};

/// Others, such as `password` or `client_assertion`, may be secrets.
const PUBLIC_PARAMETERS: [&str; 4] = ["grant_type", "scope", "audience", "resource"];
const GRANT_TYPE: &str = "client_credentials";
/// A token is renewed this long before it expires, or after half of its lifetime if that is later.
const EXPIRY_MARGIN: Duration = Duration::from_secs(10);
/// Servers accept no longer header, and each integration keeps one.
const MAX_TOKEN_BYTES: usize = 16 << 10;

pub struct AccessTokenSource {
    url: Url,
    client_id: String,
    client_secret: SecretField,
    parameters: BTreeMap<String, String>,
    connector: EndpointConnector,
    /// Servers take the client's credentials in a header or in the form. This is the way that worked last.
    logs_in_by_form: AtomicBool,
    current: Mutex<Arc<TokenSlot>>,
}

/// The requests that find it empty wait for one fetch.
#[derive(Default)]
pub struct TokenSlot {
    client_secret: String,
    token: OnceCell<FetchedToken>,
}

struct FetchedToken {
    scheme: String,
    value: String,
    /// Without it, the token is used until a receiver refuses it.
    renew_at: Option<Instant>,
}

impl AccessTokenSource {
    pub fn new(config: &ClientCredentialsConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        if config.grant_type.as_ref().is_some_and(|grant| grant != GRANT_TYPE) {
            return invalid(format!("grant_type: only {GRANT_TYPE} is supported"));
        }
        let url = Url::parse(required("token_url", config.token_url.as_ref())?).ok();
        let Some(url) = url.filter(|url| matches!(url.scheme(), "http" | "https")) else {
            return invalid("token_url is not valid; write https://host/path");
        };
        let mut parameters = BTreeMap::from([("grant_type".to_owned(), GRANT_TYPE.to_owned())]);
        if !config.scopes.is_empty() {
            parameters.insert("scope".to_owned(), config.scopes.join(" "));
        }
        parameters.extend(config.endpoint_params.clone());
        let client_secret = context.secret("client_secret", &config.client_secret, &config.client_secret_file)?;
        Ok(AccessTokenSource {
            url,
            client_id: required("client_id", config.client_id.clone())?,
            client_secret: client_secret.unwrap_or(SecretField::Text(String::new())),
            parameters,
            connector: EndpointConnector::new(&config.tls_config, config.proxy(), true, context)?,
            logs_in_by_form: AtomicBool::new(false),
            current: Mutex::default(),
        })
    }

    /// Adds a token to the request. Pass the result to `discard` if the receiver refuses it.
    pub async fn authorize(
        &self,
        request: &mut PreparedRequest,
        policy: AddressPolicy<'_>,
    ) -> Result<Arc<TokenSlot>, NotificationError> {
        let slot = self.slot_for(self.client_secret.read().await?);
        let token = slot.token.get_or_try_init(|| self.fetch(&slot.client_secret, policy)).await;
        let token = token.map_err(|error| error.with_prefix("oauth2: cannot get a token"))?;
        request.set_authorization(&token.scheme, &token.value)?;
        Ok(slot)
    }

    /// Does nothing if another request has replaced the token already.
    pub fn discard(&self, slot: &Arc<TokenSlot>) {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        if Arc::ptr_eq(&current, slot) {
            *current = Arc::default();
        }
    }

    fn slot_for(&self, client_secret: String) -> Arc<TokenSlot> {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = current.token.get().and_then(|token| token.renew_at).is_some_and(|at| at <= Instant::now());
        if is_due || current.client_secret != client_secret {
            *current = Arc::new(TokenSlot { client_secret, token: OnceCell::new() });
        }
        current.clone()
    }

    async fn fetch(&self, secret: &str, policy: AddressPolicy<'_>) -> Result<FetchedToken, NotificationError> {
        let by_form = self.logs_in_by_form.load(Ordering::Relaxed);
        let mut response = self.connector.send(self.prepare(secret, by_form)?, policy).await?;
        if matches!(response.status, StatusCode::BAD_REQUEST | StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
            response = self.connector.send(self.prepare(secret, !by_form)?, policy).await?;
            if response.status.is_success() {
                self.logs_in_by_form.store(!by_form, Ordering::Relaxed);
            }
        }
        FetchedToken::parse(response)
    }

    fn prepare(&self, secret: &str, by_form: bool) -> Result<PreparedRequest, NotificationError> {
        let login = [("client_id", self.client_id.as_str()), ("client_secret", secret)];
        let login = login.into_iter().filter(|(_, value)| by_form && !value.is_empty());
        let form =
            encode_form(self.parameters.iter().map(|(name, value)| (name.as_str(), value.as_str())).chain(login));
        let mut request = PreparedRequest::new(Method::POST, self.url.clone(), Some(form));
        request.add_secret_content(secret);
        for (_, value) in self.parameters.iter().filter(|(name, _)| !PUBLIC_PARAMETERS.contains(&name.as_str())) {
            request.add_secret_content(value);
        }
        if !by_form {
            let escape = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
            request.set_basic_auth(&escape(&self.client_id), &escape(secret))?;
        }
        Ok(request)
    }
}

impl FetchedToken {
    /// Some servers answer with a form, or give the lifetime as a string.
    fn parse(response: EndpointResponse) -> Result<FetchedToken, NotificationError> {
        let text = response.into_result()?;
        let fields: Value =
            serde_json::from_str(&text).unwrap_or_else(|_| form_urlencoded::parse(text.as_bytes()).collect());
        let Some(value) = fields["access_token"].as_str().filter(|token| (1..=MAX_TOKEN_BYTES).contains(&token.len()))
        else {
            let why = format!("the answer has no access_token of up to {MAX_TOKEN_BYTES} bytes");
            return Err(NotificationError::Undelivered(why));
        };
        let scheme =
            fields["token_type"].as_str().filter(|name| !name.is_empty() && !name.eq_ignore_ascii_case("bearer"));
        let seconds = fields["expires_in"].as_f64().or_else(|| fields["expires_in"].as_str()?.parse().ok());
        let lifetime = seconds.filter(|seconds| *seconds > 0.0).and_then(|s| Duration::try_from_secs_f64(s).ok());
        let renew_at = lifetime.and_then(|time| Instant::now().checked_add(time - EXPIRY_MARGIN.min(time / 2)));
        Ok(FetchedToken { scheme: scheme.unwrap_or("Bearer").to_owned(), value: value.to_owned(), renew_at })
    }
}
