//! Decides from its address who has sent something, and to which tenant it belongs.

use agent_core::config::ConfigValue;
use agent_core::context::{TenantPolicy, TenantPolicyError};
use discovery::{Pod, PodIndex};
use ipnet::IpNet;
use model::TenantId;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use tokio::sync::watch;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SenderAddress {
    Ip(IpAddr),
    /// The Unix socket, which does not tell senders apart.
    Socket,
}

/// The senders that are no pods, and may write to the default tenant.
#[derive(Debug, Clone, Default)]
pub struct HostSenders {
    networks: Vec<IpNet>,
    has_socket: bool,
}

#[derive(Debug, Clone, Default)]
pub struct KnownSender {
    pub tenant: Option<TenantId>,
    pub pod: Option<Arc<Pod>>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SenderError {
    /// The pod may still become known.
    #[error(
        "the sender {0} is no pod of this node. If the network hides pods behind this address, let them send to the \
         agent's Service. Add it to host_senders only if no pod can have it"
    )]
    Unknown(SenderAddress),
    #[error("the sending pod has no tenant: {0}")]
    NoTenant(#[from] TenantPolicyError),
}

#[derive(Clone)]
pub struct SenderDirectory {
    /// `None` outside Kubernetes, where every sender writes to the default tenant.
    pods: Option<watch::Receiver<PodIndex>>,
    tenants: TenantPolicy,
    host_senders: HostSenders,
}

impl HostSenders {
    /// Reads a list of addresses, networks and the word `socket`.
    pub fn read(list: &ConfigValue<'_>) -> HostSenders {
        let mut senders = HostSenders::default();
        for item in list.items() {
            match item.text() {
                Some("socket") => senders.has_socket = true,
                _ => senders.networks.extend(item.convert(parse_network)),
            }
        }
        senders
    }

    fn contains(&self, address: SenderAddress) -> bool {
        match address {
            SenderAddress::Ip(ip) => self.networks.iter().any(|network| network.contains(&ip)),
            SenderAddress::Socket => self.has_socket,
        }
    }
}

fn parse_network(text: &str) -> Result<IpNet, String> {
    match text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)) {
        Ok(network) if network.prefix_len() > 0 => Ok(network),
        Ok(_) => Err("this includes the pods, which would write to the default tenant while they start".into()),
        Err(_) => Err(format!("expected an address, a network such as 10.0.0.0/24, or `socket`; found {text:?}")),
    }
}

impl SenderDirectory {
    pub fn new(pods: Option<watch::Receiver<PodIndex>>, tenants: TenantPolicy, host_senders: HostSenders) -> Self {
        SenderDirectory { pods, tenants, host_senders }
    }

    /// Finds who had the address at a time in Unix seconds.
    pub fn identify(&self, address: SenderAddress, time: i64) -> Result<KnownSender, SenderError> {
        let Some(pods) = &self.pods else { return Ok(KnownSender::default()) };
        let pod = match address {
            SenderAddress::Ip(ip) => find_pod(&pods.borrow(), ip, time),
            SenderAddress::Socket => None,
        };
        match pod {
            Some(pod) => Ok(KnownSender { tenant: self.tenants.tenant_of(&pod.discovery_labels())?, pod: Some(pod) }),
            None if self.host_senders.contains(address) => Ok(KnownSender::default()),
            None => Err(SenderError::Unknown(address)),
        }
    }

    /// Whether the pod can send no more.
    pub fn has_pod_ended(&self, uid: &str) -> bool {
        let has_ended = |pod: &Arc<Pod>| pod.is_deleted || pod.is_finished();
        self.pods.as_ref().is_some_and(|pods| pods.borrow().by_uid(uid).is_none_or(has_ended))
    }

    /// Waits until `identify` may give other results.
    pub async fn changed(&mut self) {
        discovery::wait_for_change(self.pods.as_mut()).await
    }
}

/// The kubelet may report the address of a short job only when the job has ended. The kubelet's times are those of this
/// node's clock.
fn find_pod(pods: &PodIndex, ip: IpAddr, time: i64) -> Option<Arc<Pod>> {
    let has_started = |pod: &&Arc<Pod>| pod.status.start_time.is_none_or(|start| start.unix_seconds <= time);
    let had_address = |pod: &&Arc<Pod>| {
        pod.is_finished() && !pod.spec.host_network && was_running(pod, time) && pod.ips().any(|own| own == ip)
    };
    pods.by_ip(ip).filter(has_started).or_else(|| pods.iter().find(had_address)).cloned()
}

fn was_running(pod: &Pod, time: i64) -> bool {
    let containers = pod.status.container_statuses.iter().chain(&pod.status.init_container_statuses);
    let runs = containers.filter_map(|container| container.state.terminated.as_ref());
    let mut times = runs.filter_map(|run| Some(run.started_at?.unix_seconds..=run.finished_at?.unix_seconds));
    times.any(|times| times.contains(&time))
}

impl From<IpAddr> for SenderAddress {
    fn from(ip: IpAddr) -> SenderAddress {
        SenderAddress::Ip(ip.to_canonical())
    }
}

impl fmt::Display for SenderAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SenderAddress::Ip(ip) => ip.fmt(f),
            SenderAddress::Socket => f.write_str("`socket`"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use agent_core::config::ConfigFile;
    use discovery::{ContainerStatus, ObjectTime, TerminatedState};

    fn pod(namespace: &str, ip: &str, start: i64, end: Option<i64>) -> Pod {
        let time = |unix_seconds| Some(ObjectTime { unix_seconds });
        let mut pod = Pod::default();
        pod.metadata.namespace = namespace.into();
        pod.metadata.uid = namespace.into();
        pod.status.pod_ip = ip.into();
        pod.status.start_time = time(start);
        if let Some(end) = end {
            let mut container = ContainerStatus::default();
            let run = TerminatedState { started_at: time(start), finished_at: time(end), ..TerminatedState::default() };
            container.state.terminated = Some(run);
            pod.status.container_statuses.push(container);
            pod.status.phase = "Succeeded".into();
        }
        pod
    }

    #[test]
    fn an_address_belongs_to_the_pod_that_had_it_at_that_time() {
        let mut on_host = pod("on-host", "192.0.2.9", 0, Some(99));
        on_host.spec.host_network = true;
        let pods = [pod("job", "192.0.2.1", 10, Some(11)), pod("next", "192.0.2.1", 20, None), on_host];
        let file = ConfigFile::parse("agent.yaml", "[192.0.2.0/30, 127.0.0.1]");
        let pods = watch::channel(PodIndex::from_pods(pods)).1;
        let strict = SenderDirectory::new(Some(pods), TenantPolicy::default(), HostSenders::default());
        let open = SenderDirectory { host_senders: HostSenders::read(&file.root()), ..strict.clone() };
        for (directory, ip, time, tenant) in [
            (&strict, "192.0.2.1", 9, None),
            (&strict, "192.0.2.1", 11, Some("job")),
            (&strict, "192.0.2.1", 12, None),
            (&strict, "::ffff:192.0.2.1", 20, Some("next")),
            (&strict, "192.0.2.9", 20, None),
            (&strict, "127.0.0.1", 20, None),
            (&open, "::ffff:127.0.0.1", 20, Some("")),
            (&open, "192.0.2.1", 20, Some("next")),
            (&open, "192.0.2.4", 20, None),
        ] {
            let sender = directory.identify(ip.parse::<IpAddr>().unwrap().into(), time).ok();
            let found = sender.map(|sender| sender.tenant.map(String::from).unwrap_or_default());
            assert_eq!(found.as_deref(), tenant, "{ip} at {time}");
        }
        assert!(open.identify(SenderAddress::Socket, 20).is_err());
    }

    #[test]
    fn all_addresses_cannot_be_senders_of_the_host() {
        let file = ConfigFile::parse("agent.yaml", "[0.0.0.0/0, '::/0', node, socket]");
        assert!(HostSenders::read(&file.root()).contains(SenderAddress::Socket));
        assert_eq!(file.finish().len(), 3);
    }
}
