//! DNS discovery against a name server on loopback.

use super::*;
use crate::dns::DnsResolver;
use simple_dns::rdata::{A, AAAA, CNAME, MX, NS, RData, SRV};
use simple_dns::{CLASS, Name, Packet, PacketFlag, RCODE, ResourceRecord};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, UdpSocket};

const LONG_TIMEOUT: Duration = Duration::from_secs(30);

fn name(text: &'static str) -> Name<'static> {
    Name::new(text).unwrap()
}

fn answer(query: &[u8]) -> Vec<u8> {
    let query = Packet::parse(query).unwrap();
    let asked = query.questions[0].qname.clone();
    let mut reply = Packet::new_reply(query.id());
    let service = |port| RData::SRV(SRV { priority: 0, weight: 0, port, target: name("web.test") });
    let records = match asked.to_string().as_str() {
        "web.b.test" => vec![
            RData::CNAME(CNAME(name("web.test"))),
            RData::A(A { address: 0x0a00_0001 }),
            RData::AAAA(AAAA { address: 1 }),
            RData::MX(MX { preference: 1, exchange: name("mail.test") }),
            RData::NS(NS(name("ns.test"))),
            service(80),
        ],
        "web" => vec![RData::A(A { address: 0x0a00_0002 })],
        "_many._tcp.test" => (1..=100).map(service).collect(),
        other => {
            *reply.rcode_mut() = if other == "broken.a.test" { RCODE::ServerFailure } else { RCODE::NameError };
            Vec::new()
        }
    };
    reply.answers.extend(records.into_iter().map(|data| ResourceRecord::new(asked.clone(), CLASS::IN, 1, data)));
    reply.questions = query.questions;
    reply.build_bytes_vec().unwrap()
}

async fn serve_datagrams(socket: UdpSocket) {
    let mut query = [0; 512];
    loop {
        let (length, client) = socket.recv_from(&mut query).await.unwrap();
        let mut reply = answer(&query[..length]);
        if reply.len() > 512 {
            let mut truncated = Packet::parse(&reply).unwrap();
            truncated.answers.truncate(3);
            truncated.set_flags(PacketFlag::TRUNCATION);
            reply = truncated.build_bytes_vec().unwrap();
        }
        let stray = [!reply[0], reply[1], 0];
        socket.send_to(&stray, client).await.unwrap();
        socket.send_to(&reply, client).await.unwrap();
    }
}

async fn serve_connections(listener: TcpListener) {
    loop {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut query = vec![0; stream.read_u16().await.unwrap().into()];
        stream.read_exact(&mut query).await.unwrap();
        let reply = answer(&query);
        stream.write_u16(reply.len() as u16).await.unwrap();
        stream.write_all(&reply).await.unwrap();
    }
}

async fn start_name_server() -> SocketAddr {
    loop {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        if let Ok(socket) = UdpSocket::bind(address).await {
            tokio::spawn(serve_datagrams(socket));
            tokio::spawn(serve_connections(listener));
            return address;
        }
    }
}

async fn look_up(servers: &[SocketAddr], timeout: Duration, entry: &str) -> Result<TargetSet, String> {
    let configured = DnsResolver::from_resolv_conf(b"search a.test b.test\nunknown line\noptions ndots:2\n");
    let resolver = DnsResolver { servers: servers.to_vec(), timeout, ..configured };
    let targets = read_job(&format!("dns_sd_configs: [{entry}]")).dns[0].fetch_targets(&resolver).await?;
    Ok(TargetSet { targets: targets.into(), is_synced: true })
}

#[tokio::test]
async fn each_record_type_is_found_through_the_search_domains() {
    let servers = [start_name_server().await];
    let cases = [
        ("A", "10.0.0.1:9", "name", "web"),
        ("aaaa", "[::1]:9", "name", "web"),
        ("SRV", "web.test:80", "srv_record_target", "web.test."),
        ("SRV", "web.test:80", "srv_record_port", "80"),
        ("MX", "mail.test:9", "mx_record_target", "mail.test."),
        ("NS", "ns.test:9", "ns_record_target", "ns.test."),
    ];
    for (kind, address, label, value) in cases {
        let set = look_up(&servers, LONG_TIMEOUT, &format!("{{names: [web], type: {kind}, port: 9}}")).await.unwrap();
        assert_eq!(values_of(&set, "__address__"), [address]);
        assert_eq!(values_of(&set, &format!("__meta_dns_{label}")), [value]);
    }
    let absolute = look_up(&servers, LONG_TIMEOUT, "{names: [web.], type: A, port: 9}").await.unwrap();
    assert_eq!(values_of(&absolute, "__address__"), ["10.0.0.2:9"]);
}

#[tokio::test]
async fn a_truncated_answer_is_fetched_over_tcp() {
    let set = look_up(&[start_name_server().await], LONG_TIMEOUT, "{names: [_many._tcp.test]}").await.unwrap();
    assert_eq!(set.targets.len(), 100);
}

#[tokio::test]
async fn a_missing_name_has_no_targets_but_a_failure_is_an_error() {
    let servers = [start_name_server().await];
    assert!(look_up(&servers, LONG_TIMEOUT, "{names: [missing]}").await.unwrap().targets.is_empty());
    assert!(look_up(&servers, LONG_TIMEOUT, "{names: [broken]}").await.unwrap_err().contains("Server Failure"));
}

#[tokio::test]
async fn the_next_server_is_asked_after_a_silent_one() {
    let silent = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let servers = [silent.local_addr().unwrap(), start_name_server().await];
    assert_eq!(look_up(&servers, Duration::from_secs(2), "{names: [web.b.test]}").await.unwrap().targets.len(), 1);
}
