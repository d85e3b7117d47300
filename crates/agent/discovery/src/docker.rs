//! `docker_sd_configs`: the containers of a Docker daemon.
//!
//! The containers are listed at an interval, and at once after each event of the daemon.

mod client;
mod containers;
mod log_stream;

pub use client::{ContainerDetails, DEFAULT_DOCKER_HOST, DockerClient};
pub use log_stream::{ContainerLogMessage, ContainerLogStream, LogStreamDecoder};

use crate::polling::read_refresh_interval;
use crate::target_set::{TargetPublisher, TargetPurpose};
use crate::timing::DiscoveryTiming;
use agent_core::config::ConfigValue;
use containers::AddressRules;
use futures::FutureExt;
use model::Labels;
use outbound::ConnectionConfig;
use outbound::json_api::JsonApiError;
use reqwest::Response;
use serde_json::json;
use std::io::ErrorKind;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Names the daemon that has reported a target.
pub const DOCKER_HOST_LABEL: &str = "__meta_docker_host";
const DEFAULT_REFRESH_INTERVAL: Duration = Duration::from_secs(60);
/// The default where a proxy in front of the daemon refuses the events.
const REFRESH_INTERVAL_WITHOUT_EVENTS: Duration = Duration::from_secs(5);

#[derive(Debug, Clone)]
pub struct DockerDiscovery {
    client: DockerClient,
    /// JSON, as the daemon takes them.
    filters: String,
    addresses: AddressRules,
    refresh_interval: Option<Duration>,
    /// Whether a missing socket is no error.
    is_optional: bool,
}

impl DockerDiscovery {
    pub fn read(section: &ConfigValue<'_>) -> Option<DockerDiscovery> {
        let config = section.connection();
        let filters = read_filters(&section.get("filters"));
        let addresses = AddressRules::read(section);
        let refresh_interval = read_refresh_interval(section);
        let host = section.get("host");
        host.required_text()?;
        let client = DockerClient::new(DockerClient::read_host(&host)?, config);
        Some(DockerDiscovery { client, filters, addresses, refresh_interval, is_optional: false })
    }

    pub fn built_in(host: Option<&str>) -> DockerDiscovery {
        DockerDiscovery {
            client: DockerClient::new(host.unwrap_or(DEFAULT_DOCKER_HOST), ConnectionConfig::default()),
            filters: "{}".into(),
            addresses: AddressRules::default(),
            refresh_interval: None,
            is_optional: host.is_none(),
        }
    }

    pub fn client(&self) -> &DockerClient {
        &self.client
    }

    pub fn is_node_local(&self) -> bool {
        self.client.socket().is_some()
    }

    #[cfg(test)]
    pub fn optional(self) -> DockerDiscovery {
        DockerDiscovery { is_optional: true, ..self }
    }

    pub async fn run(self, publisher: TargetPublisher, purpose: TargetPurpose, timing: DiscoveryTiming) {
        if self.is_absent() {
            publisher.publish(Vec::new(), true);
        }
        loop {
            while self.is_absent() {
                sleep(timing.file_poll).await;
            }
            self.follow_daemon(&publisher, purpose, timing).await;
        }
    }

    fn is_absent(&self) -> bool {
        let is_missing = |socket| std::fs::metadata(socket).is_err_and(|error| error.kind() == ErrorKind::NotFound);
        self.is_optional && self.client.socket().is_some_and(is_missing)
    }

    /// Returns when an optional socket has gone.
    async fn follow_daemon(&self, publisher: &TargetPublisher, purpose: TargetPurpose, timing: DiscoveryTiming) {
        let status = publisher.register_status(self.client.host());
        let mut backoff = timing.backoff();
        let mut events = None;
        let mut had_event = false;
        loop {
            // Subscribing before listing leaves no gap.
            if events.is_none() {
                events = self.client.follow_events().await.ok();
            }
            let begun = Instant::now();
            match self.fetch_targets(purpose).await {
                Ok(targets) => {
                    status.record_success(0);
                    publisher.publish(targets, true);
                    backoff.reset();
                    // Events in quick succession keep the daemon busy for at most half of the time.
                    sleep(begun.elapsed()).await;
                    had_event = self.wait_for_change(&mut events, had_event, timing).await;
                }
                Err(_) if self.is_absent() => return,
                Err(error) => {
                    status.record_error(format!("cannot list the containers: {error}"));
                    sleep(backoff.next_pause()).await;
                }
            }
        }
    }

    /// Returns whether an event has ended the wait.
    async fn wait_for_change(&self, events: &mut Option<Response>, had_event: bool, timing: DiscoveryTiming) -> bool {
        let Some(response) = events else {
            sleep(self.refresh_interval.unwrap_or(REFRESH_INTERVAL_WITHOUT_EVENTS)).await;
            return false;
        };
        // The list can lag behind an event, so it is read once more.
        let limit =
            if had_event { timing.min_retry } else { self.refresh_interval.unwrap_or(DEFAULT_REFRESH_INTERVAL) };
        match timeout(limit, response.chunk()).await {
            Ok(Ok(Some(_))) => {
                while let Some(Ok(Some(_))) = response.chunk().now_or_never() {}
                return true;
            }
            Ok(_) => {
                *events = None;
                sleep(timing.min_retry).await;
            }
            Err(_) => {}
        }
        false
    }

    async fn fetch_targets(&self, purpose: TargetPurpose) -> Result<Vec<Labels>, JsonApiError> {
        let containers = self.client.list_containers(&self.filters, purpose == TargetPurpose::Logs).await?;
        let networks = match self.client.list_networks().await {
            // A proxy in front of the daemon often allows only the containers.
            Err(error) if error.status_code() == Some(403) => Vec::new(),
            networks => networks?,
        };
        Ok(self.addresses.build_targets(self.client.host(), &containers, &networks, purpose))
    }
}

fn read_filters(list: &ConfigValue<'_>) -> String {
    let mut filters = json!({});
    for filter in list.items() {
        let values = filter.get("values").texts();
        let Some(name) = filter.get("name").required_text() else { continue };
        if filters.get(name).is_none() {
            filters[name] = json!({});
        }
        values.into_iter().for_each(|value| filters[name][value] = true.into());
    }
    filters.to_string()
}
