//! A stub resolver. The system's own only returns addresses, and cannot tell a missing name from a failure.

use simple_dns::rdata::RData;
use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, RCODE, TYPE};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket};

const RESOLV_CONF: &str = "/etc/resolv.conf";
const DNS_PORT: u16 = 53;
/// The standard allows 512, but some servers send more.
const MAX_DATAGRAM_BYTES: usize = 4096;
/// In the third byte of a message.
const TRUNCATION_BIT: u8 = 0x02;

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
    pub(crate) async fn look_up(&self, name: &str, record_type: TYPE) -> Result<Vec<DnsRecord>, String> {
        let mut outcome = Ok(Vec::new());
        for candidate in self.candidate_names(name) {
            // A search domain can make the name too long.
            let Ok(candidate) = Name::new(&candidate) else { continue };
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
        let mut names: Vec<_> = self.search_domains.iter().map(|domain| format!("{name}.{domain}")).collect();
        let position = if name.matches('.').count() >= self.ndots { 0 } else { names.len() };
        names.insert(position, name.to_owned());
        names
    }

    async fn ask_servers(&self, name: &Name<'_>, record_type: TYPE) -> Result<Vec<DnsRecord>, String> {
        let mut failure = "no name server is configured".to_owned();
        for server in &self.servers {
            let error = match tokio::time::timeout(self.timeout, ask_server(*server, name, record_type)).await {
                Ok(Ok(records)) => return Ok(records),
                Ok(Err(error)) => error,
                Err(elapsed) => elapsed.into(),
            };
            failure = format!("cannot look up {name} at {server}: {error}");
        }
        Err(failure)
    }
}

async fn ask_server(server: SocketAddr, name: &Name<'_>, record_type: TYPE) -> io::Result<Vec<DnsRecord>> {
    let mut query = Packet::new_query(rand::random());
    query.set_flags(PacketFlag::RECURSION_DESIRED);
    query.questions.push(Question::new(name.clone(), record_type.into(), CLASS::IN.into(), false));
    let query = query.build_bytes_vec().map_err(io::Error::other)?;
    let mut response = exchange_datagrams(server, &query).await?;
    if response.get(2).is_some_and(|flags| flags & TRUNCATION_BIT != 0) {
        response = exchange_over_tcp(server, &query).await?;
    }
    parse_response(&response, &name.to_string(), record_type.into())
}

async fn exchange_datagrams(server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
    let any: IpAddr = if server.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(server).await?;
    socket.send(query).await?;
    loop {
        let mut response = Vec::with_capacity(MAX_DATAGRAM_BYTES);
        socket.recv_buf(&mut response).await?;
        // A message begins with the id of its query.
        if response.get(..2) == query.get(..2) {
            return Ok(response);
        }
    }
}

async fn exchange_over_tcp(server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect(server).await?;
    stream.write_all(&[&(query.len() as u16).to_be_bytes(), query].concat()).await?;
    let mut response = vec![0; stream.read_u16().await?.into()];
    stream.read_exact(&mut response).await?;
    Ok(response)
}

/// Returns the answers that have the type with this number. A name that does not exist has none.
pub fn parse_response(response: &[u8], name: &str, type_code: u16) -> io::Result<Vec<DnsRecord>> {
    let packet = Packet::parse(response).map_err(|_| io::Error::other("the response is malformed"))?;
    if !matches!(packet.rcode(), RCODE::NoError | RCODE::NameError) {
        return Err(io::Error::other(format!("the server responded with {:?}", packet.rcode())));
    }
    let is_ours = |question: &Question<'_>| question.qname.to_string().eq_ignore_ascii_case(name);
    if !packet.has_flags(PacketFlag::RESPONSE) || !packet.questions.first().is_some_and(is_ours) {
        return Err(io::Error::other("the response is for another question"));
    }
    let answers = packet.answers.iter().filter(|answer| u16::from(answer.rdata.type_code()) == type_code);
    Ok(answers.filter_map(|answer| convert_record(&answer.rdata)).collect())
}

fn convert_record(data: &RData<'_>) -> Option<DnsRecord> {
    let (host, port) = match data {
        RData::A(record) => (Ipv4Addr::from(record.address).to_string(), None),
        RData::AAAA(record) => (Ipv6Addr::from(record.address).to_string(), None),
        RData::SRV(record) => (record.target.to_string(), Some(record.port)),
        RData::MX(record) => (record.exchange.to_string(), None),
        RData::NS(record) => (record.0.to_string(), None),
        _ => return None,
    };
    // The root name says that the service does not exist.
    (!matches!(host.as_str(), "" | ".")).then_some(DnsRecord { host, port })
}
