//! `http_sd_configs`: targets from a URL.

use crate::polling::{poll_targets, read_refresh_interval};
use crate::target_groups::{parse_target_groups, targets_with_origin};
use crate::target_set::{TargetPublisher, TargetPurpose};
use crate::timing::DiscoveryTiming;
use crate::urls::check_http_url;
use agent_core::config::ConfigValue;
use model::Labels;
use outbound::json_api::{JsonApiError, REQUEST_TIMEOUT, read_body, send_request};
use outbound::without_credentials;
use outbound::{ConnectionConfig, HttpClient};
use reqwest::Method;
use reqwest::header::ACCEPT;
use std::time::Duration;

const DEFAULT_REFRESH_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug, Clone)]
pub struct HttpDiscovery {
    url: String,
    client: ConnectionConfig,
    refresh_interval: Duration,
}

impl HttpDiscovery {
    pub fn read(section: &ConfigValue<'_>) -> Option<HttpDiscovery> {
        let client = section.connection();
        let refresh_interval = read_refresh_interval(section).unwrap_or(DEFAULT_REFRESH_INTERVAL);
        let url = section.get("url");
        url.required_text()?;
        Some(HttpDiscovery { url: url.convert(check_http_url)?, client, refresh_interval })
    }

    pub async fn run(self, publisher: TargetPublisher, timing: DiscoveryTiming) {
        let client = HttpClient::new(self.client.clone());
        let name = without_credentials(&self.url);
        poll_targets(publisher, &name, self.refresh_interval, timing, || self.fetch_targets(&client)).await;
    }

    async fn fetch_targets(&self, client: &HttpClient) -> Result<Vec<Labels>, JsonApiError> {
        let request = client.request(Method::GET, &self.url)?.header(ACCEPT, "application/json");
        let interval = self.refresh_interval.as_secs_f64().to_string();
        let request = request.header("X-Prometheus-Refresh-Interval-Seconds", interval);
        let body = read_body(send_request(request, REQUEST_TIMEOUT).await?).await?;
        let groups = parse_target_groups(&body, true).map_err(|why| JsonApiError::InvalidResponse(why.to_string()))?;
        Ok(targets_with_origin(groups, TargetPurpose::Scraping, "__meta_url", &without_credentials(&self.url)))
    }
}
