//! Sends requests to the URL of a receiver, as its `http_config` says.

mod request;

use crate::notifications::error::NotificationError;
use crate::notifications::shared_fields::{ConfigContext, ConfigSource, has_invalid_host};
use outbound::{
    AddressPolicy, EndpointResponse, HttpClient, HttpClientConfig, OutboundRequest, SecretSource, parse_http_url,
};
use reqwest::header::CONTENT_TYPE;
use serde_json::Value;

pub use request::EndpointRequest;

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

    /// Returns the beginning of a successful response.
    pub async fn post(&self, body: &Value, policy: AddressPolicy<'_>) -> Result<String, NotificationError> {
        Ok(self.send(EndpointRequest::json(body.clone()), policy).await?.into_result()?)
    }

    /// Returns the response whatever its status is.
    pub async fn send(
        &self,
        request: EndpointRequest,
        policy: AddressPolicy<'_>,
    ) -> Result<EndpointResponse, NotificationError> {
        let prepared = self.prepare(&request).await?;
        let sent = async { Ok(EndpointResponse::read(prepared.send_within(policy).await?).await) };
        let Some(timeout) = request.timeout.filter(|timeout| !timeout.is_zero()) else { return sent.await };
        let late = |_| NotificationError::Undelivered(format!("no answer within {timeout:?} (timeout)"));
        tokio::time::timeout(timeout, sent).await.map_err(late)?
    }

    async fn prepare(&self, request: &EndpointRequest) -> Result<OutboundRequest, NotificationError> {
        let url = match &request.url {
            Some(url) => url.clone(),
            None => self.url().await?,
        };
        let mut prepared = self.client.request(request.method.clone(), &url)?;
        if let Some((content_type, content)) = request.body.encode() {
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
