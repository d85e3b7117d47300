//! The connections to one API server.

use super::access::{ApiEndpoint, ApiLocation};
use super::object_query::ObjectQuery;
use crate::error::DiscoveryError;
use crate::response::send_request;
use agent_core::config::HttpClient;
use reqwest::header::ACCEPT;
use reqwest::{Method, RequestBuilder, Response};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

pub struct ApiServer {
    pub location: ApiLocation,
    client: Mutex<Option<(ApiEndpoint, HttpClient)>>,
}

impl ApiServer {
    pub fn new(location: ApiLocation) -> ApiServer {
        ApiServer { location, client: Mutex::default() }
    }

    /// Returns when the head of a successful response has arrived.
    pub async fn get(
        &self,
        query: &ObjectQuery,
        parameters: &[(&str, &str)],
        limit: Duration,
    ) -> Result<Response, DiscoveryError> {
        let request = self.begin_request(&query.path)?.header(ACCEPT, "application/json");
        send_request(request.query(&query.selectors()).query(parameters), limit).await
    }

    /// Requests are rare, so each reads the kubeconfig file again.
    fn begin_request(&self, path: &str) -> Result<RequestBuilder, DiscoveryError> {
        let endpoint = self.location.resolve().map_err(DiscoveryError::Access)?;
        let url = format!("{}{path}", endpoint.url.trim_end_matches('/'));
        let mut slot = self.client.lock().unwrap_or_else(PoisonError::into_inner);
        slot.take_if(|(known, _)| *known != endpoint);
        let (_, client) = slot.get_or_insert_with(|| (endpoint.clone(), HttpClient::new(endpoint.client)));
        Ok(client.request(Method::GET, &url)?)
    }
}
