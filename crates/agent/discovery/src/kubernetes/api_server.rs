//! The connections to one API server.

use super::access::ApiLocation;
use super::object_query::ObjectQuery;
use outbound::json_api::{JsonApiError, send_request};
use outbound::kubernetes::KubernetesClient;
use reqwest::{Method, Response};
use std::time::Duration;

pub struct ApiServer {
    pub location: ApiLocation,
    client: KubernetesClient,
}

impl ApiServer {
    pub fn new(location: ApiLocation) -> ApiServer {
        ApiServer { location, client: KubernetesClient::default() }
    }

    /// Returns when the head of a successful response has arrived.
    pub async fn get(
        &self,
        query: &ObjectQuery,
        parameters: &[(&str, &str)],
        limit: Duration,
    ) -> Result<Response, JsonApiError> {
        // Requests are rare, so each reads the kubeconfig file again.
        let endpoint = self.location.resolve().map_err(JsonApiError::Access)?;
        let request = self.client.request(endpoint, Method::GET, &query.path)?;
        send_request(request.query(&query.selectors()).query(parameters), limit).await
    }
}
