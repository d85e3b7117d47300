//! Sends requests to the URL of a receiver, as its `http_config` says.

use crate::notifications::error::{DeliveryResult, NotificationError};
use crate::notifications::route::ConfigDuration;
use crate::notifications::shared_fields::{ConfigContext, ConfigSource, has_invalid_host};
use outbound::{
    AddressPolicy, EndpointResponse, HttpClient, HttpClientConfig, OutboundRequest, SecretSource, parse_http_url,
};
use reqwest::Method;
use reqwest::header::CONTENT_TYPE;
use serde_json::Value;

/// What an integration sends to its service. The default is a GET of the endpoint's URL.
#[derive(Default)]
pub struct EndpointRequest {
    pub method: Method,
    /// Replaces the endpoint's URL. Errors show neither its path nor its query.
    pub url: Option<String>,
    /// They replace those of `http_config`. Errors do not show their values.
    pub headers: Vec<(&'static str, String)>,
    /// The content type and the content.
    pub body: Option<(&'static str, String)>,
    /// Credentials in the body or the URL. Errors do not show them, and redirects do not take them to another server.
    pub secrets: Vec<String>,
    /// Includes redirects and the request for a token. Zero means none.
    pub timeout: Option<ConfigDuration>,
}

impl EndpointRequest {
    pub fn json(value: &Value) -> EndpointRequest {
        EndpointRequest::post(("application/json", value.to_string()))
    }

    pub fn post(body: (&'static str, String)) -> EndpointRequest {
        EndpointRequest { method: Method::POST, body: Some(body), ..EndpointRequest::default() }
    }
}

pub struct HttpEndpoint {
    url: SecretSource,
    client: HttpClient,
}

impl HttpEndpoint {
    pub fn new(
        url: SecretSource,
        config: &Option<HttpClientConfig>,
        context: &ConfigContext<'_>,
    ) -> Result<HttpEndpoint, NotificationError> {
        if let SecretSource::Text(url) = &url
            && !(matches!(context.source, ConfigSource::Operator { .. }) && has_invalid_host(url))
        {
            parse_http_url(url)?;
        }
        let config = context.origin().connection(config.as_ref().unwrap_or(&context.global.http_config))?;
        config.check_usable()?;
        Ok(HttpEndpoint { url, client: HttpClient::for_receiver(config) })
    }

    pub async fn url(&self) -> Result<String, NotificationError> {
        Ok(self.url.read().await?)
    }

    /// For services whose status tells the outcome.
    pub async fn deliver(&self, request: EndpointRequest, policy: AddressPolicy<'_>) -> DeliveryResult {
        check_status(self.send(request, policy).await?)
    }

    /// Returns the response whatever its status is.
    pub async fn send(
        &self,
        request: EndpointRequest,
        policy: AddressPolicy<'_>,
    ) -> Result<EndpointResponse, NotificationError> {
        let timeout = request.timeout.and_then(ConfigDuration::positive);
        let prepared = self.prepare(request).await?;
        let sent = async { Ok(EndpointResponse::read(prepared.send_within(policy).await?).await) };
        let Some(timeout) = timeout else { return sent.await };
        let late = |_| NotificationError::Undelivered(format!("no answer within {timeout:?} (timeout)"));
        tokio::time::timeout(timeout, sent).await.map_err(late)?
    }

    async fn prepare(&self, request: EndpointRequest) -> Result<OutboundRequest, NotificationError> {
        let url = match request.url {
            Some(url) => url,
            None => self.url().await?,
        };
        let mut prepared = self.client.request(request.method, &url)?;
        if let Some((content_type, content)) = request.body {
            prepared = prepared.header(CONTENT_TYPE, content_type).body(content);
        }
        for secret in &request.secrets {
            prepared = prepared.secret_content(secret);
        }
        for (name, value) in &request.headers {
            prepared = prepared.secret_header(name, value);
        }
        Ok(prepared)
    }
}

pub fn check_status(response: EndpointResponse) -> DeliveryResult {
    response.into_result().map(drop).map_err(Into::into)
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
