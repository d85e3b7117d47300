//! The requests to a Docker daemon.

use super::containers::{ContainerSummary, NetworkSummary};
use super::log_stream::ContainerLogStream;
use agent_core::config::ConfigValue;
use outbound::json_api::{JsonApiError, REQUEST_TIMEOUT, read_body, send_request};
use outbound::without_credentials;
use outbound::{ConnectionConfig, HttpClient};
use reqwest::{Method, Response};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::fmt;
use std::path::{Path, PathBuf};

pub const DEFAULT_DOCKER_HOST: &str = "unix:///var/run/docker.sock";
const EVENT_FILTERS: &str = r#"{"type":["container"],"event":["start","die","destroy","rename","pause","unpause"]}"#;
const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// Cheap to clone. Its paths have no API version, so old and new daemons accept them.
#[derive(Clone)]
pub struct DockerClient {
    host: String,
    base_url: String,
    socket: Option<PathBuf>,
    http: HttpClient,
}

/// Where the log of a container is.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ContainerDetails {
    /// The file on the daemon's host, for the driver `json-file`.
    pub log_path: Option<PathBuf>,
    /// Such as `json-file`, `local`, `journald` or `none`.
    pub log_driver: String,
    pub has_tty: bool,
    pub is_running: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct InspectedContainer {
    log_path: String,
    config: InspectedConfig,
    host_config: InspectedHostConfig,
    state: InspectedState,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct InspectedConfig {
    tty: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct InspectedHostConfig {
    log_config: InspectedLogConfig,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct InspectedLogConfig {
    #[serde(rename = "Type")]
    driver: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct InspectedState {
    running: bool,
}

impl DockerClient {
    /// Does no I/O. If `read_host` refuses the host, all requests fail.
    pub fn new(host: &str, mut config: ConnectionConfig) -> DockerClient {
        config.unix_socket = host.strip_prefix("unix://").map(PathBuf::from);
        let has_tls = config.tls != Default::default();
        let base_url = match host.strip_prefix("tcp://") {
            _ if config.unix_socket.is_some() => "http://docker".to_owned(),
            Some(address) => format!("{}://{address}", if has_tls { "https" } else { "http" }),
            None => host.to_owned(),
        };
        DockerClient {
            host: without_credentials(host),
            base_url: base_url.trim_end_matches('/').to_owned(),
            socket: config.unix_socket.clone(),
            http: HttpClient::new(config),
        }
    }

    /// Reports an invalid host as a mistake of the file.
    pub fn read_host<'f>(value: &ConfigValue<'f>) -> Option<&'f str> {
        value.convert(|host| match host.split_once("://") {
            Some(("unix" | "tcp" | "http" | "https", rest)) if !rest.is_empty() => Ok(host),
            _ => Err("expected unix:///PATH, tcp://HOST:PORT, or an http or https URL"),
        })
    }

    /// The configured host, without credentials.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The daemon's Unix socket. Without one, the daemon may be on another machine, and so may its log files.
    pub fn socket(&self) -> Option<&Path> {
        self.socket.as_deref()
    }

    /// Returns `None` if the container has been removed.
    pub async fn inspect_container(&self, id: &str) -> Result<Option<ContainerDetails>, JsonApiError> {
        let container: InspectedContainer = match self.get_json(&container_path(id, "json")?, &[]).await {
            Err(error) if error.status_code() == Some(404) => return Ok(None),
            result => result?,
        };
        Ok(Some(ContainerDetails {
            log_path: Some(container.log_path).filter(|path| !path.is_empty()).map(PathBuf::from),
            log_driver: container.host_config.log_config.driver,
            has_tty: container.config.tty,
            is_running: container.state.running,
        }))
    }

    /// Reads the log from the first message at or after `since_nanos` (Unix time; 0 for all), until the container
    /// stops. The status is 404 if the container has been removed, and 501 if its log driver cannot be read.
    pub async fn follow_log(
        &self,
        id: &str,
        has_tty: bool,
        since_nanos: i64,
    ) -> Result<ContainerLogStream, JsonApiError> {
        let since_nanos = since_nanos.max(0);
        let since = format!("{}.{:09}", since_nanos / NANOS_PER_SECOND, since_nanos % NANOS_PER_SECOND);
        let query = [("follow", "1"), ("stdout", "1"), ("stderr", "1"), ("timestamps", "1"), ("since", &since)];
        Ok(ContainerLogStream::new(self.get(&container_path(id, "logs")?, &query).await?, has_tty))
    }

    pub async fn describe_daemon(&self) -> Result<Value, JsonApiError> {
        self.get_json("/info", &[]).await
    }

    pub async fn list_running_ids(&self) -> Result<Vec<String>, JsonApiError> {
        Ok(self.list_containers("{}", false).await?.into_iter().map(|container| container.id).collect())
    }

    /// Returns the description of a container, and its statistics.
    pub async fn read_usage(&self, id: String) -> Result<(Value, Value), JsonApiError> {
        // A stopped container has statistics of zero. The later description tells whether these are such.
        let stats = self.get_json(&container_path(&id, "stats")?, &[("stream", "0"), ("one-shot", "1")]).await?;
        Ok((self.get_json(&container_path(&id, "json")?, &[]).await?, stats))
    }

    pub(super) async fn list_containers(
        &self,
        filters: &str,
        includes_stopped: bool,
    ) -> Result<Vec<ContainerSummary>, JsonApiError> {
        self.get_json("/containers/json", &[("all", if includes_stopped { "1" } else { "0" }), ("filters", filters)])
            .await
    }

    pub(super) async fn list_networks(&self) -> Result<Vec<NetworkSummary>, JsonApiError> {
        self.get_json("/networks", &[]).await
    }

    /// The body grows whenever a container starts, stops or changes.
    pub(super) async fn follow_events(&self) -> Result<Response, JsonApiError> {
        self.get("/events", &[("filters", EVENT_FILTERS)]).await
    }

    async fn get_json<T: DeserializeOwned>(&self, path: &str, query: &[(&str, &str)]) -> Result<T, JsonApiError> {
        Ok(serde_json::from_slice(&read_body(self.get(path, query).await?).await?)?)
    }

    async fn get(&self, path: &str, query: &[(&str, &str)]) -> Result<Response, JsonApiError> {
        let request = self.http.request(Method::GET, &format!("{}{path}", self.base_url))?;
        send_request(request.query(query), REQUEST_TIMEOUT).await
    }
}

impl fmt::Debug for DockerClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("DockerClient").field(&self.host).finish()
    }
}

fn container_path(id: &str, resource: &str) -> Result<String, JsonApiError> {
    let is_valid = id.starts_with(|c: char| c.is_ascii_alphanumeric())
        && id.chars().all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c));
    match is_valid {
        true => Ok(format!("/containers/{id}/{resource}")),
        false => Err(JsonApiError::Access(format!("{id:?} is not the id of a container"))),
    }
}
