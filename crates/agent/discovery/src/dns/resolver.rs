//! Looks up records through the search domains.
//!
//! Hickory's own search reports only its last outcome. A failing server would then look like a name without targets.

use hickory_resolver::TokioResolver;
use hickory_resolver::config::{NameServerConfig, ResolveHosts, ResolverConfig};
use hickory_resolver::net::NetError;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::rr::{Name, RData, RecordType};
use std::net::SocketAddr;
use std::time::Duration;

const RESOLV_CONF: &str = "/etc/resolv.conf";
const DNS_PORT: u16 = 53;

#[derive(Debug, PartialEq, Eq)]
pub struct DnsResolver {
    pub servers: Vec<SocketAddr>,
    pub search_domains: Vec<String>,
    /// A name with this many dots is tried as it is before the search domains.
    pub ndots: usize,
    pub timeout: Duration,
}

#[derive(Debug, PartialEq, Eq)]
pub struct DnsRecord {
    /// An address, or a name without the final dot.
    pub host: String,
    pub port: Option<u16>,
}

impl DnsResolver {
    pub(crate) fn of_system() -> Result<DnsResolver, String> {
        let text = std::fs::read(RESOLV_CONF).map_err(|error| format!("cannot read {RESOLV_CONF}: {error}"))?;
        Ok(DnsResolver::from_resolv_conf(&text))
    }

    /// Skips the lines that it does not understand, as the C library does.
    pub fn from_resolv_conf(text: &[u8]) -> DnsResolver {
        let (config, _) = resolv_conf::Config::parse_with_errors(text);
        let servers = config.get_nameservers_or_local().into_iter();
        DnsResolver {
            servers: servers.map(|ip| SocketAddr::new(ip.into(), DNS_PORT)).collect(),
            search_domains: config.get_last_search_or_domain().cloned().collect(),
            ndots: config.ndots as usize,
            timeout: Duration::from_secs(config.timeout.clamp(1, 30).into()),
        }
    }

    /// Returns the records of the first candidate name that has any. The result is only empty if the servers have
    /// denied every candidate.
    pub(crate) async fn look_up(&self, name: &str, record_type: RecordType) -> Result<Vec<DnsRecord>, String> {
        let mut outcome = Ok(Vec::new());
        for candidate in self.candidate_names(name) {
            // A search domain can make the name too long.
            let Ok(candidate) = Name::from_ascii(&candidate) else { continue };
            match self.ask_servers(&candidate, record_type).await {
                Ok(records) if records.is_empty() => {}
                Ok(records) => return Ok(records),
                Err(error) => outcome = Err(error),
            }
        }
        outcome
    }

    fn candidate_names(&self, name: &str) -> Vec<String> {
        if name.ends_with('.') {
            return vec![name.to_owned()];
        }
        let mut names: Vec<_> =
            self.search_domains.iter().map(|domain| format!("{name}.{}.", domain.trim_end_matches('.'))).collect();
        let position = if name.matches('.').count() >= self.ndots { 0 } else { names.len() };
        names.insert(position, format!("{name}."));
        names
    }

    async fn ask_servers(&self, name: &Name, record_type: RecordType) -> Result<Vec<DnsRecord>, String> {
        let mut failure = "no name server is configured".to_owned();
        for server in &self.servers {
            match self.ask_server(*server, name, record_type).await {
                Ok(records) => return Ok(records),
                Err(error) if error.is_no_records_found() => return Ok(Vec::new()),
                Err(error) => failure = format!("cannot look up {name} at {server}: {error}"),
            }
        }
        Err(failure)
    }

    async fn ask_server(
        &self,
        address: SocketAddr,
        name: &Name,
        record_type: RecordType,
    ) -> Result<Vec<DnsRecord>, NetError> {
        let mut server = NameServerConfig::udp_and_tcp(address.ip());
        for connection in &mut server.connections {
            connection.port = address.port();
        }
        let config = ResolverConfig::from_name_servers(vec![server]);
        let mut builder = TokioResolver::builder_with_config(config, TokioRuntimeProvider::default());
        let options = builder.options_mut();
        options.timeout = self.timeout;
        options.attempts = 0;
        options.use_hosts_file = ResolveHosts::Never;

        let lookup = builder.build()?.lookup(name.clone(), record_type).await?;
        let answers = lookup.answers().iter().filter(|answer| answer.record_type() == record_type);
        Ok(answers.filter_map(|answer| convert_record(&answer.data)).collect())
    }
}

fn convert_record(data: &RData) -> Option<DnsRecord> {
    let (host, port) = match data {
        RData::A(record) => (record.to_string(), None),
        RData::AAAA(record) => (record.to_string(), None),
        RData::SRV(record) => (record.target.to_ascii(), Some(record.port)),
        RData::MX(record) => (record.exchange.to_ascii(), None),
        RData::NS(record) => (record.0.to_ascii(), None),
        _ => return None,
    };
    let host = host.trim_end_matches('.');
    // The root name says that the service does not exist.
    (!host.is_empty()).then(|| DnsRecord { host: host.to_owned(), port })
}
