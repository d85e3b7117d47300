//! The `prometheus.io/*` annotations of a pod.

use super::endpoint::TenantEndpoint;
use super::objects::PortReference;
use super::policy::TargetPolicy;
use super::ports::{SelectedPort, declared_ports};
use discovery::Pod;
use std::num::NonZeroU16;
use tenancy::RelabelRules;

/// The name of this job in Prometheus's Helm chart.
pub const ANNOTATED_JOB: &str = "kubernetes-pods";
const PREFIX: &str = "prometheus.io/";

pub fn is_annotated(pod: &Pod) -> bool {
    annotation(pod, "scrape").eq_ignore_ascii_case("true")
}

pub fn read_endpoint(pod: &Pod, policy: &TargetPolicy) -> TenantEndpoint {
    let read_parameter = |(name, value): (&String, &String)| {
        Some((name.strip_prefix(PREFIX)?.strip_prefix("param_")?.to_owned(), vec![value.clone()]))
    };
    let mut settings = policy.base_settings.clone();
    // No annotation can name an authority, and the request has no credentials.
    settings.http.tls.insecure_skip_verify = true;
    TenantEndpoint {
        job: ANNOTATED_JOB.to_owned(),
        scheme: annotation(pod, "scheme").to_owned(),
        path: annotation(pod, "path").to_owned(),
        params: pod.metadata.annotations.iter().filter_map(read_parameter).collect(),
        settings,
        rules: RelabelRules::default(),
    }
}

/// Without the annotation `port`, all declared ports are scraped.
pub(crate) fn read_ports(pod: &Pod) -> Result<Vec<SelectedPort<'_>>, String> {
    let text = annotation(pod, "port");
    let number = text.parse().ok().map(NonZeroU16::get);
    let reference = number.map_or_else(|| PortReference::Name(text.to_owned()), PortReference::Number);
    let declared: Vec<_> = declared_ports(pod).filter(|port| text.is_empty() || port.is(&reference)).collect();
    match number {
        _ if !declared.is_empty() => Ok(declared),
        Some(number) => Ok(vec![SelectedPort::undeclared(number)]),
        None if text.is_empty() => Err(format!("the pod declares no port; set the annotation {PREFIX}port")),
        None => Err(format!("{PREFIX}port must be the number or name of a port of the pod, not {text:?}")),
    }
}

fn annotation<'p>(pod: &'p Pod, name: &str) -> &'p str {
    pod.metadata.annotation(&format!("{PREFIX}{name}")).unwrap_or_default()
}
