//! Builds a target from what a tenant has written. This is the only place that does, and it ensures that:
//!
//! - the host of the URL is the address that the pod has now;
//! - the tenant is that of the pod, whatever the labels say.

use super::policy::TargetPolicy;
use crate::scraper::reserved_labels::{self, INTERVAL_LABEL, PATH_LABEL, SCHEME_LABEL, TIMEOUT_LABEL};
use crate::scraper::{ScrapeSettings, ScrapeTarget};
use discovery::{ADDRESS_LABEL, Pod, PodIndex};
use model::{Labels, LabelsBuilder, TenantId};
use reqwest::Url;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tenancy::RelabelRules;

const MAX_INTERVAL: Duration = Duration::from_secs(24 * 3600);
const MAX_URL_BYTES: usize = 8 << 10;
/// They are copied to each series.
const MAX_TARGET_LABEL_BYTES: usize = 8 << 10;

/// How a monitor or the annotations of a pod want a port to be scraped.
#[derive(Debug)]
pub struct TenantEndpoint {
    /// The job on the status page.
    pub job: String,
    pub scheme: String,
    pub path: String,
    pub params: BTreeMap<String, Vec<String>>,
    pub settings: ScrapeSettings,
    pub rules: RelabelRules,
}

/// A pod that may be scraped.
pub struct ScrapablePod {
    ip: IpAddr,
    tenant: Option<TenantId>,
}

impl ScrapablePod {
    /// Returns `None` if the pod has no address now. That of a finished pod may belong to another tenant's pod.
    pub(crate) fn check(
        pod: &Pod,
        tenant: &Option<TenantId>,
        pods: &PodIndex,
        policy: &TargetPolicy,
    ) -> Result<Option<ScrapablePod>, String> {
        let Some(ip) = pod.ips().next().map(|ip| ip.to_canonical()).filter(|_| is_serving(pod)) else {
            return Ok(None);
        };
        let has_node_address = pod.spec.host_network || pod.status.host_ip.parse() == Ok(ip);
        if has_node_address && !policy.trusts(&pod.metadata.namespace) {
            return Err("the pod has the address of its node (hostNetwork), where other programs listen too; \
                        the operator can allow this with kubernetes.trusted_namespaces"
                .into());
        }
        if !is_pod_address(ip) {
            return Err(format!("{ip} cannot be the address of a pod"));
        }
        let is_owner = has_node_address || pods.by_ip(ip).is_some_and(|owner| owner.metadata.uid == pod.metadata.uid);
        Ok(is_owner.then(|| ScrapablePod { ip, tenant: tenant.clone() }))
    }
}

/// A terminating pod loses its address when its last container has ended, before its phase says so.
fn is_serving(pod: &Pod) -> bool {
    let has_running_container = || pod.status.container_statuses.iter().any(|status| status.state.running.is_some());
    !pod.is_deleted
        && pod.status.phase == "Running"
        && (pod.metadata.deletion_timestamp.is_none() || has_running_container())
}

fn is_pod_address(ip: IpAddr) -> bool {
    let is_link_local = match ip {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    };
    !(is_link_local || ip.is_loopback() || ip.is_unspecified() || ip.is_multicast())
}

impl TenantEndpoint {
    /// Returns `None` if the rules drop the target. `labels` has the discovered labels and the target labels so far.
    pub(crate) fn build_target(
        &self,
        pod: &ScrapablePod,
        port: Option<u16>,
        mut labels: LabelsBuilder,
        policy: &TargetPolicy,
    ) -> Result<Option<ScrapeTarget>, String> {
        let address = port.map_or_else(|| pod.ip.to_string(), |port| SocketAddr::new(pod.ip, port).to_string());
        labels.set(ADDRESS_LABEL, address);
        reserved_labels::add_defaults(&mut labels, &self.scheme, &self.path, &self.params, &self.settings);
        let Some(labels) = self.rules.relabel(&labels.build()) else { return Ok(None) };
        let address = check_address(labels.value(ADDRESS_LABEL), pod.ip)?;
        let url = self.build_url(address, &labels)?;

        let mut settings = self.settings.clone();
        let interval = read_duration(labels.value(INTERVAL_LABEL), "interval")?;
        settings.interval = interval.min(MAX_INTERVAL).max(policy.limits.min_interval);
        settings.timeout = read_duration(labels.value(TIMEOUT_LABEL), "scrapeTimeout")?.min(settings.interval);

        let mut labels = labels.without(|name| name.starts_with("__"));
        if labels.get("instance").is_none() {
            labels = labels.with("instance", &address.to_string());
        }
        if labels.packed().len() > MAX_TARGET_LABEL_BYTES {
            return Err(format!("the labels of the target have more than {MAX_TARGET_LABEL_BYTES} bytes"));
        }
        Ok(Some(ScrapeTarget::new(&self.job, url, labels, pod.tenant.clone(), Arc::new(settings))))
    }

    fn build_url(&self, address: SocketAddr, labels: &Labels) -> Result<String, String> {
        let scheme = labels.value(SCHEME_LABEL).to_ascii_lowercase();
        if scheme != "http" && scheme != "https" {
            return Err(format!("the scheme must be http or https, not {scheme:?}"));
        }
        let path = labels.value(PATH_LABEL);
        if path.contains(['@', '\\']) || path.contains("//") {
            return Err(format!("the path {path:?} must not contain @, \\ or //"));
        }
        let mut url = Url::parse(&format!("{scheme}://{address}")).map_err(|error| error.to_string())?;
        url.set_path(path);
        for (name, values) in &reserved_labels::merge_params(self.params.clone(), labels) {
            values.iter().for_each(|value| _ = url.query_pairs_mut().append_pair(name, value));
        }
        match url.as_str().len() <= MAX_URL_BYTES {
            true => Ok(url.into()),
            false => Err(format!("the URL has more than {MAX_URL_BYTES} bytes")),
        }
    }
}

/// Rules may change the port, and nothing else.
fn check_address(address: &str, pod_ip: IpAddr) -> Result<SocketAddr, String> {
    match address.parse::<SocketAddr>() {
        Ok(parsed) if parsed.ip() == pod_ip && parsed.port() != 0 => Ok(SocketAddr::new(pod_ip, parsed.port())),
        _ if address.parse() == Ok(pod_ip) => Err("the pod declares no port; add one to its container".into()),
        _ => Err(format!("only ports of the pod's own address {pod_ip} can be scraped, not {address:?}")),
    }
}

pub(crate) fn read_duration(text: &str, field: &str) -> Result<Duration, String> {
    let duration = settings::duration::parse(text).map_err(|error| format!("{field}: {error}"))?;
    if duration.is_zero() { Err(format!("{field} must not be 0")) } else { Ok(duration) }
}
