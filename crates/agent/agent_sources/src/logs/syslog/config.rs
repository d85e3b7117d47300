//! The section `syslog` of a job.

use super::tls::ListenerTlsFiles;
use agent_core::config::ConfigValue;
use agent_core::context::MAX_LINE_BYTES;
use log_stages::LogJob;
use model::{ByteSize, Labels};
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs};
use std::num::NonZeroUsize;
use std::time::Duration;
use wire::lines::LineOptions;

pub const ADDRESS_LABEL: &str = "__syslog_connection_ip_address";
pub const HOSTNAME_LABEL: &str = "__syslog_connection_hostname";
/// As in Promtail.
const DEFAULT_IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// As in Promtail.
const DEFAULT_MAX_MESSAGE_BYTES: usize = 8192;
const DEFAULT_MAX_CONNECTIONS: usize = 1000;

#[derive(Debug, Clone)]
pub struct SyslogConfig {
    pub labels: Labels,
    /// `host:port` or `:port`.
    pub(super) address: String,
    pub(super) is_udp: bool,
    pub(super) tls: Option<ListenerTlsFiles>,
    pub(super) idle_timeout: Duration,
    pub(super) max_message_bytes: usize,
    pub(super) max_connections: usize,
    /// Whether messages have no header.
    pub(super) is_raw: bool,
    pub(super) keeps_header: bool,
    pub(super) labels_structured_data: bool,
    pub(super) uses_message_time: bool,
    pub(crate) time_options: LineOptions,
}

impl SyslogConfig {
    pub fn read(section: &ConfigValue<'_>, job: &LogJob) -> SyslogConfig {
        let flag = |name: &str| section.get(name).boolean().unwrap_or(false);
        let mut time_options = LineOptions::default();
        section.get("timezone").convert(|name| time_options.set("timezone", name));
        let config = SyslogConfig {
            labels: section.get("labels").labels(),
            address: read_address(&section.get("listen_address")),
            is_udp: read_choice(&section.get("listen_protocol"), &["tcp", "udp"]) == "udp",
            tls: ListenerTlsFiles::read(&section.get("tls_config")),
            idle_timeout: section
                .get("idle_timeout")
                .duration()
                .filter(|time| !time.is_zero())
                .unwrap_or(DEFAULT_IDLE_TIMEOUT),
            max_message_bytes: read_max_message_bytes(&section.get("max_message_length")),
            max_connections: section.get("max_connections").parse().map_or(DEFAULT_MAX_CONNECTIONS, NonZeroUsize::get),
            is_raw: read_choice(&section.get("syslog_format"), &["rfc5424", "rfc3164", "raw"]) == "raw",
            keeps_header: flag("use_rfc5424_message"),
            labels_structured_data: flag("label_structured_data"),
            uses_message_time: flag("use_incoming_timestamp"),
            time_options,
        };
        if config.is_udp && config.tls.is_some() {
            section.get("tls_config").error("TLS needs listen_protocol: tcp");
        }
        if job.relabel_settings().iter().flat_map(|rule| &rule.source_labels).any(|name| name == HOSTNAME_LABEL) {
            section.warn(format!("{HOSTNAME_LABEL} is the sender's IP address; the agent does not look up names"));
        }
        config
    }

    pub(super) fn scheme(&self) -> &'static str {
        match (self.is_udp, &self.tls) {
            (true, _) => "udp",
            (false, None) => "tcp",
            (false, Some(_)) => "tls",
        }
    }

    /// Binds the first address that works. Without a host, that is every address of the machine.
    pub(super) fn bind<T>(&self, bind: fn(SocketAddr) -> io::Result<T>) -> io::Result<T> {
        let addresses = match self.address.strip_prefix(':').and_then(|port| port.parse().ok()) {
            Some(port) => vec![(Ipv6Addr::UNSPECIFIED, port).into(), (Ipv4Addr::UNSPECIFIED, port).into()],
            // Go prefers IPv4 for a name such as `localhost`.
            None => Vec::from_iter(self.address.to_socket_addrs()?.min_by_key(SocketAddr::is_ipv6)),
        };
        let no_address = Err(io::ErrorKind::AddrNotAvailable.into());
        addresses.into_iter().fold(no_address, |result, address| result.or_else(|_| bind(address)))
    }
}

fn read_address(value: &ConfigValue<'_>) -> String {
    let Some(address) = value.required_text() else { return String::new() };
    if address.rsplit_once(':').is_none_or(|(_, port)| port.parse::<u16>().is_err()) {
        value.error(format!("expected host:port, found {address:?}"));
    }
    address.to_owned()
}

/// The first choice is the default.
fn read_choice(value: &ConfigValue<'_>, choices: &[&'static str]) -> &'static str {
    let Some(text) = value.non_empty_text() else { return choices[0] };
    choices.iter().copied().find(|choice| choice.eq_ignore_ascii_case(text)).unwrap_or_else(|| {
        value.error(format!("expected one of {}, found {text:?}", choices.join(", ")));
        choices[0]
    })
}

fn read_max_message_bytes(value: &ConfigValue<'_>) -> usize {
    let bytes = value.size().map(ByteSize::as_usize).filter(|bytes| *bytes > 0).unwrap_or(DEFAULT_MAX_MESSAGE_BYTES);
    if bytes > MAX_LINE_BYTES {
        value.warn(format!("messages are truncated to {MAX_LINE_BYTES} bytes, the most that a line can have"));
    }
    bytes.min(MAX_LINE_BYTES)
}
