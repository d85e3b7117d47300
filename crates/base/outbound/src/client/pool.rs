//! Builds reqwest's clients, and keeps them with their idle connections.
//!
//! A client is found by everything that decides where it connects and how. When a certificate file or a checked
//! address changes, the next request therefore gets another client, and the connections of the old one time out.

use crate::error::OutboundError;
use crate::network::AddressPolicy;
use crate::tls::{LoadedTls, TlsClientConfig};
use model::lock;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::header::{HeaderName, HeaderValue};
use reqwest::redirect::Policy;
use reqwest::{Client, ClientBuilder, Proxy};
use rustls::ClientConfig;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Mutex;
use std::time::{Duration, Instant};
use url::{Origin, Url};

/// Divided among the addresses of a host, so that one that does not answer leaves time for the others.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A connection is closed after four of these intervals without a sign of the server.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);

/// For the receivers of all tenants. It has at most 256 idle connections.
pub static RECEIVER_POOL: ClientPool = ClientPool {
    user_agent: concat!("Ouro/", env!("CARGO_PKG_VERSION")),
    max_clients: 64,
    max_idle_per_origin: 4,
    // Below the minute after which common load balancers close a connection.
    idle_timeout: Duration::from_secs(30),
    clients: Mutex::new(VecDeque::new()),
};

pub struct ClientPool {
    user_agent: &'static str,
    max_clients: usize,
    max_idle_per_origin: usize,
    idle_timeout: Duration,
    /// The most recently used is last.
    clients: Mutex<VecDeque<PooledClient>>,
}

struct PooledClient {
    plan: ConnectionPlan,
    tls: ClientConfig,
    client: Client,
    used_at: Instant,
}

#[derive(PartialEq)]
pub struct ConnectionPlan {
    pub route: ConnectionRoute,
    pub proxy: Option<ChosenProxy>,
    pub tls: LoadedTls,
}

/// Where a client connects, to reach the proxy if there is one.
#[derive(Clone, PartialEq)]
pub enum ConnectionRoute {
    ByUrl,
    /// To this host, whatever name the URL has.
    Host(String),
    /// Only to these addresses: another lookup could return others. The client serves one origin, since it limits idle
    /// connections for each.
    Checked {
        origin: Origin,
        addresses: Vec<SocketAddr>,
    },
    UnixSocket(PathBuf),
}

#[derive(PartialEq)]
pub struct ChosenProxy {
    pub url: Url,
    pub headers: Vec<(HeaderName, HeaderValue)>,
}

/// Begins a client that trusts the authorities of the system. They are loaded when a handshake needs them.
pub fn client_builder() -> ClientBuilder {
    client_builder_with(&TlsClientConfig::default()).expect("the default has no certificate that could be invalid")
}

/// Begins a client with these certificates. It reads their files now, and not again.
pub fn client_builder_with(tls: &TlsClientConfig) -> Result<ClientBuilder, OutboundError> {
    Ok(begin_client(tls.load_blocking()?.client_config()?))
}

#[allow(clippy::disallowed_methods, reason = "all clients begin here")]
fn begin_client(tls: ClientConfig) -> ClientBuilder {
    Client::builder()
        .tls_backend_preconfigured(tls)
        .connect_timeout(CONNECT_TIMEOUT)
        .tcp_keepalive(KEEPALIVE_INTERVAL)
        .tcp_keepalive_interval(KEEPALIVE_INTERVAL)
        .tcp_keepalive_retries(3)
}

impl ClientPool {
    pub fn for_one_client() -> ClientPool {
        ClientPool {
            user_agent: concat!("ouro-agent/", env!("CARGO_PKG_VERSION")),
            // A job with a `server_name` needs one for each host.
            max_clients: 4096,
            max_idle_per_origin: usize::MAX,
            // Above the default interval of scrapes.
            idle_timeout: Duration::from_secs(90),
            clients: Mutex::default(),
        }
    }

    pub fn client_for(&self, plan: ConnectionPlan) -> Result<Client, OutboundError> {
        let mut clients = lock(&self.clients);
        let mut pooled = match take_client(&mut clients, &plan) {
            Some(pooled) => pooled,
            None => {
                // Parsing certificates can take long. Meanwhile, another request may add the same client.
                drop(clients);
                let built = self.build_client(plan)?;
                clients = lock(&self.clients);
                take_client(&mut clients, &built.plan).unwrap_or(built)
            }
        };

        let is_unused = |pooled: &PooledClient| pooled.used_at.elapsed() > self.idle_timeout;
        while clients.len() >= self.max_clients || clients.front().is_some_and(is_unused) {
            clients.pop_front();
        }

        let client = pooled.client.clone();
        pooled.used_at = Instant::now();
        clients.push_back(pooled);
        Ok(client)
    }

    fn build_client(&self, mut plan: ConnectionPlan) -> Result<PooledClient, OutboundError> {
        // Clients with the same certificates share their memory.
        let mut shared_tls = None;
        if let Some(similar) = lock(&self.clients).iter().rfind(|pooled| pooled.plan.tls == plan.tls) {
            plan.tls = similar.plan.tls.clone();
            shared_tls = Some(similar.tls.clone());
        }
        let tls = shared_tls.map_or_else(|| plan.tls.client_config(), Ok)?;

        let mut builder = begin_client(tls.clone())
            .user_agent(self.user_agent)
            .redirect(Policy::none())
            .no_proxy()
            .pool_max_idle_per_host(self.max_idle_per_origin)
            .pool_idle_timeout(self.idle_timeout);
        builder = match &plan.route {
            ConnectionRoute::UnixSocket(path) => builder.unix_socket(path.clone()),
            route => builder.dns_resolver(route.clone()),
        };
        if let Some(ChosenProxy { url, headers }) = &plan.proxy {
            builder = builder.proxy(Proxy::all(url.clone())?.headers(headers.iter().cloned().collect()));
        }
        Ok(PooledClient { plan, tls, client: builder.build()?, used_at: Instant::now() })
    }
}

/// Targets take turns, so the search begins with the least recently used.
fn take_client(clients: &mut VecDeque<PooledClient>, plan: &ConnectionPlan) -> Option<PooledClient> {
    let index = clients.iter().position(|pooled| pooled.plan == *plan)?;
    clients.remove(index)
}

impl Resolve for ConnectionRoute {
    fn resolve(&self, name: Name) -> Resolving {
        let route = self.clone();
        Box::pin(async move {
            let addresses = match route {
                ConnectionRoute::Checked { addresses, .. } => addresses,
                ConnectionRoute::Host(host) => AddressPolicy::Any.resolve(&host, 0).await?,
                ConnectionRoute::ByUrl | ConnectionRoute::UnixSocket(_) => {
                    AddressPolicy::Any.resolve(name.as_str(), 0).await?
                }
            };
            Ok(Box::new(addresses.into_iter()) as Addrs)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_answer_of_dns_has_its_client_and_the_least_recently_used_is_dropped() {
        let route = |host: u8| ConnectionRoute::Checked {
            origin: Url::parse("http://receiver.test").expect("a URL").origin(),
            addresses: vec![([192, 0, 2, host], 0).into()],
        };
        let pool = ClientPool { max_clients: 3, idle_timeout: Duration::MAX, ..ClientPool::for_one_client() };
        for host in [0, 1, 0, 2, 2, 3] {
            let plan = ConnectionPlan { route: route(host), proxy: None, tls: LoadedTls::default() };
            pool.client_for(plan).expect("a client");
        }
        assert!(lock(&pool.clients).iter().map(|pooled| pooled.plan.route.clone()).eq([0, 2, 3].map(route)));
    }
}
