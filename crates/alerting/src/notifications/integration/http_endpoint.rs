//! Sends requests to the URL of a receiver, as its `http_config` says.
//!
//! An endpoint adds `credentials` to a request. Its `connector` follows redirects and sends it, through a `proxy` or
//! directly, with one of the `clients` that all tenants share.

mod clients;
mod connector;
mod credentials;
mod oauth2;
mod prepared;
mod proxy;
mod request;
mod response;

use crate::notifications::error::{NotificationError, invalid};
use crate::notifications::http_config::HttpClientConfig;
use crate::notifications::network::AddressPolicy;
use crate::notifications::shared_fields::{ConfigContext, ConfigSource, SecretField, has_invalid_host};
use connector::EndpointConnector;
use credentials::EndpointCredentials;
use prepared::PreparedRequest;
use reqwest::StatusCode;
use serde_json::Value;
use url::Url;

pub use request::EndpointRequest;
pub use response::EndpointResponse;

pub struct HttpEndpoint {
    url: SecretField,
    credentials: EndpointCredentials,
    connector: EndpointConnector,
}

impl HttpEndpoint {
    pub fn new(
        url: SecretField,
        config: &Option<HttpClientConfig>,
        context: &ConfigContext<'_>,
    ) -> Result<HttpEndpoint, NotificationError> {
        if let SecretField::Text(url) = &url
            && !(matches!(context.source, ConfigSource::Operator { .. }) && has_invalid_host(url))
        {
            parse_url(url)?;
        }
        let config = config.as_ref().unwrap_or(&context.global.http_config);
        let follows_redirects = config.follow_redirects.unwrap_or(true);
        Ok(HttpEndpoint {
            url,
            credentials: EndpointCredentials::new(config, context)?,
            connector: EndpointConnector::new(&config.tls_config, config.proxy(), follows_redirects, context)?,
        })
    }

    pub async fn url(&self) -> Result<String, NotificationError> {
        self.url.read().await
    }

    /// Returns the beginning of a successful response.
    pub async fn post(&self, body: &Value, policy: AddressPolicy<'_>) -> Result<String, NotificationError> {
        self.send(EndpointRequest::json(body.clone()), policy).await?.into_result()
    }

    /// Returns the response whatever its status is.
    pub async fn send(
        &self,
        request: EndpointRequest,
        policy: AddressPolicy<'_>,
    ) -> Result<EndpointResponse, NotificationError> {
        let sent = self.send_with_valid_token(&request, policy);
        let Some(timeout) = request.timeout.filter(|timeout| !timeout.is_zero()) else { return sent.await };
        let late = |_| NotificationError::Undelivered(format!("no answer within {timeout:?} (timeout)"));
        tokio::time::timeout(timeout, sent).await.map_err(late)?
    }

    /// A token can be revoked before it expires, so a request that gets 401 is repeated once with a new one.
    async fn send_with_valid_token(
        &self,
        request: &EndpointRequest,
        policy: AddressPolicy<'_>,
    ) -> Result<EndpointResponse, NotificationError> {
        let mut prepared = self.prepare(request).await?;
        let Some(tokens) = self.credentials.token_source() else { return self.connector.send(prepared, policy).await };
        let token = tokens.authorize(&mut prepared, policy).await?;
        let response = self.connector.send(prepared.clone(), policy).await?;
        if response.status != StatusCode::UNAUTHORIZED {
            return Ok(response);
        }
        tokens.discard(&token);
        tokens.authorize(&mut prepared, policy).await?;
        self.connector.send(prepared, policy).await
    }

    async fn prepare(&self, request: &EndpointRequest) -> Result<PreparedRequest, NotificationError> {
        let url = match &request.url {
            Some(url) => parse_url(url)?,
            None => parse_url(&self.url().await?)?,
        };
        let mut prepared = PreparedRequest::new(request.method.clone(), url, request.body.encode());
        request.secrets.iter().for_each(|secret| prepared.add_secret_content(secret));
        self.credentials.add_to(&mut prepared).await?;
        for (name, value) in &request.headers {
            prepared.set_header(name, value)?;
        }
        Ok(prepared)
    }
}

pub fn parse_url(text: &str) -> Result<Url, NotificationError> {
    match Url::parse(text) {
        Ok(url) if matches!(url.scheme(), "http" | "https") => Ok(url),
        _ => invalid("the URL is not valid; write https://host/path"),
    }
}

/// Removes the fields of an object that are empty or false, which services treat differently from missing ones.
pub fn without_empty(mut object: Value) -> Value {
    if let Some(fields) = object.as_object_mut() {
        fields.retain(|_, value| {
            *value != "" && *value != false && value.as_array().is_none_or(|items| !items.is_empty())
        });
    }
    object
}

#[cfg(test)]
mod tests;
