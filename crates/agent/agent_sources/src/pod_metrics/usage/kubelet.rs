//! The connection to the kubelet of this node.

use super::cadvisor::{CadvisorError, CadvisorResponse};
use super::container_series::USAGE_JOB;
use super::volumes::start_volume_scrapes;
use crate::scraper::ScrapeDefaults;
use agent_core::config::ConfigValue;
use agent_core::context::SourceContext;
use agent_core::status::SourceStatus;
use discovery::{DiscoveryHub, Node, ObjectWatch};
use exposition::{ExpositionFormat, ExpositionItem, ExpositionParser, ParserOptions};
use outbound::kubernetes::ApiEndpoint;
use outbound::{ConnectionConfig, HttpClient, OutboundError, describe_request_error};
use reqwest::{Method, StatusCode, Url};
use std::collections::HashSet;
use std::time::Duration;
use tokio::sync::watch;

const CADVISOR_PATH: &str = "/metrics/cadvisor";
const TIMEOUT: Duration = Duration::from_secs(10);
pub const PARSER_OPTIONS: ParserOptions = ParserOptions {
    max_item_bytes: 64 << 10,
    key_seed: 0,
    reads_native_histograms: false,
    always_reads_classic_histograms: false,
};

#[derive(Debug)]
pub struct KubeletConfig {
    /// Without a path. By default, the node's object has the address.
    url: Option<String>,
    pub http: ConnectionConfig,
    scrapes_volumes: bool,
}

pub struct KubeletClient {
    url: watch::Receiver<Option<String>>,
    client: HttpClient,
    status: SourceStatus,
}

#[derive(Debug, thiserror::Error)]
enum KubeletError {
    #[error("the address of the node is not known; check kubernetes.node, or set kubernetes.cadvisor.url")]
    NoAddress,
    #[error(transparent)]
    Client(#[from] OutboundError),
    #[error("{}", describe_request_error(.0))]
    Request(#[from] reqwest::Error),
    #[error(
        "{0}; kubeadm needs serverTLSBootstrap: true, or else set kubernetes.cadvisor.tls_config.insecure_skip_verify"
    )]
    Handshake(String),
    #[error("no complete response within {}s", TIMEOUT.as_secs())]
    Timeout,
    #[error("the kubelet responded with {0}; the agent's account needs the verb get on nodes/metrics")]
    Denied(StatusCode),
    #[error("the kubelet responded with {0}")]
    Status(StatusCode),
    #[error(transparent)]
    Response(#[from] CadvisorError),
}

impl KubeletConfig {
    /// Reads the section `cadvisor`.
    pub fn read(section: &ConfigValue<'_>) -> KubeletConfig {
        let mut http = ConnectionConfig { follow_redirects: false, ..section.connection() };
        if http.authorization.is_none() && http.tls.cert.is_none() {
            http.authorization = Some(outbound::kubernetes::own_authorization());
        }
        // The token must reach no other server. A cluster's authority may sign the certificates of its kubelets.
        if http.tls.ca.is_none() && !http.tls.insecure_skip_verify {
            http.tls.ca = ApiEndpoint::in_cluster().and_then(|endpoint| endpoint.client.tls.ca);
        }
        let url = section.get("url").convert(|text| match Url::parse(text) {
            Ok(url) if matches!(url.scheme(), "http" | "https") => Ok(text.trim_end_matches('/').to_owned()),
            _ => Err("expected a URL such as https://10.0.0.1:10250"),
        });
        KubeletConfig { url, http, scrapes_volumes: section.get("volumes").boolean().unwrap_or(true) }
    }
}

impl KubeletClient {
    pub fn start(
        config: KubeletConfig,
        node: &str,
        context: &SourceContext,
        hub: &DiscoveryHub,
        defaults: &ScrapeDefaults,
    ) -> KubeletClient {
        let (sender, url) = watch::channel(config.url.clone());
        if config.url.is_none() {
            let nodes = hub.watch_objects("/api/v1/nodes", Some(&format!("metadata.name={node}")));
            context.node.spawn_until_stop("address of the kubelet", follow_address(nodes, sender));
        }
        if config.scrapes_volumes {
            start_volume_scrapes(url.clone(), config.http.clone(), node, context, hub, defaults);
        }
        let status = context.status.register("target", USAGE_JOB, &format!("{node}{CADVISOR_PATH}"), None);
        KubeletClient { url, client: HttpClient::new(config.http), status }
    }

    /// Records the outcome on the status board.
    pub async fn fetch_cadvisor(&mut self, kept_names: &HashSet<String>) -> Option<CadvisorResponse> {
        let fetched = match tokio::time::timeout(TIMEOUT, self.fetch(kept_names)).await {
            Ok(fetched) => fetched,
            Err(_) if self.url.borrow().is_none() => Err(KubeletError::NoAddress),
            Err(_) => Err(KubeletError::Timeout),
        };
        match &fetched {
            Ok(response) => self.status.record_success(response.samples as u64),
            Err(error) => self.status.record_error(error),
        }
        fetched.ok()
    }

    async fn fetch(&mut self, kept_names: &HashSet<String>) -> Result<CadvisorResponse, KubeletError> {
        let url = self.url.wait_for(Option::is_some).await.ok().and_then(|url| url.clone());
        let url = url.ok_or(KubeletError::NoAddress)? + CADVISOR_PATH;
        let request = self.client.request(Method::GET, &url)?.header("accept", "text/plain");
        let mut response = request.send().await.map_err(explain_failure)?;
        match response.status() {
            StatusCode::OK => {}
            code @ (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) => return Err(KubeletError::Denied(code)),
            code => return Err(KubeletError::Status(code)),
        }
        let mut parser = ExpositionParser::new(ExpositionFormat::Text, PARSER_OPTIONS);
        let mut kept = CadvisorResponse::default();
        let mut add = |item: ExpositionItem<'_>| kept.add(item, kept_names);
        while let Some(chunk) = response.chunk().await? {
            parser.push(&chunk, &mut add)?;
            tokio::task::yield_now().await;
        }
        parser.finish(&mut add)?;
        Ok(kept)
    }
}

fn explain_failure(error: OutboundError) -> KubeletError {
    let OutboundError::Request(cause) = &error else { return error.into() };
    match outbound::explain_handshake_failure(cause, "kubernetes.cadvisor.tls_config.ca_file", "use http://") {
        Some(explanation) => KubeletError::Handshake(explanation),
        None => error.into(),
    }
}

async fn follow_address(mut nodes: ObjectWatch<Node>, sender: watch::Sender<Option<String>>) {
    loop {
        let address = nodes.current().iter().find_map(|node| node.kubelet_address());
        if let Some(address) = address {
            sender.send_replace(Some(format!("https://{address}")));
        }
        nodes.changed().await;
    }
}
