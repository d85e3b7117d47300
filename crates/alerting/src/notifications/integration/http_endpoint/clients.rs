//! The HTTP clients of all tenants, with their idle connections.
//!
//! A client is found by everything that decides where it connects and how. When a certificate file or the answer of
//! DNS changes, the next request therefore gets another client, and the connections of the old one time out.

use crate::notifications::error::NotificationError;
use crate::notifications::integration::tls::LoadedTls;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::header::{HeaderName, HeaderValue};
use reqwest::redirect::Policy;
use reqwest::{Client, Proxy};
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use url::{Origin, Url};

/// With the next, this bounds the idle connections of a process to 256.
const MAX_CLIENTS: usize = 64;
const MAX_IDLE_PER_CLIENT: usize = 4;
/// Below the minute after which common load balancers close a connection.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Divided among the addresses of a host, so that one that does not answer leaves time for the others.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const USER_AGENT: &str = concat!("Ouro/", env!("CARGO_PKG_VERSION"));

static CLIENTS: Mutex<RecentClients> = Mutex::new(RecentClients(VecDeque::new()));

/// The most recently used is first.
struct RecentClients(VecDeque<(ConnectionPlan, Client)>);

#[derive(PartialEq)]
pub struct ConnectionPlan {
    /// A client serves one origin, since it limits idle connections for each.
    pub origin: Origin,
    pub proxy: Option<ChosenProxy>,
    /// Those of the proxy if there is one. The client connects to no others.
    pub addresses: Vec<SocketAddr>,
    pub tls: LoadedTls,
}

#[derive(PartialEq)]
pub struct ChosenProxy {
    pub url: Url,
    pub headers: Vec<(HeaderName, HeaderValue)>,
}

impl ConnectionPlan {
    pub fn client(mut self) -> Result<Client, NotificationError> {
        // Name servers rotate their answers.
        self.addresses.sort();
        if let Some(client) = lock_clients().find(&self) {
            return Ok(client);
        }
        let client = self.build_client()?;
        Ok(lock_clients().insert(self, client))
    }

    fn build_client(&self) -> Result<Client, NotificationError> {
        let failed = |error: reqwest::Error| NotificationError::undelivered(error.without_url());
        let mut builder = Client::builder()
            .user_agent(USER_AGENT)
            .redirect(Policy::none())
            .no_proxy()
            .dns_resolver(CheckedAddresses(self.addresses.clone()))
            .connect_timeout(CONNECT_TIMEOUT)
            .pool_max_idle_per_host(MAX_IDLE_PER_CLIENT)
            .pool_idle_timeout(IDLE_TIMEOUT)
            .tls_backend_preconfigured(self.tls.client_config()?);
        if let Some(ChosenProxy { url, headers }) = &self.proxy {
            builder =
                builder.proxy(Proxy::all(url.clone()).map_err(failed)?.headers(headers.iter().cloned().collect()));
        }
        builder.build().map_err(failed)
    }
}

fn lock_clients() -> MutexGuard<'static, RecentClients> {
    CLIENTS.lock().unwrap_or_else(PoisonError::into_inner)
}

impl RecentClients {
    fn find(&mut self, plan: &ConnectionPlan) -> Option<Client> {
        let index = self.0.iter().position(|(known, _)| known == plan)?;
        let (plan, client) = self.0.remove(index)?;
        self.0.push_front((plan, client.clone()));
        Some(client)
    }

    /// Returns the client to use, which is another if a concurrent request has inserted one.
    fn insert(&mut self, plan: ConnectionPlan, client: Client) -> Client {
        self.find(&plan).unwrap_or_else(|| {
            self.0.truncate(MAX_CLIENTS - 1);
            self.0.push_front((plan, client.clone()));
            client
        })
    }
}

/// Answers for every name with the addresses that the policy has allowed. Another lookup could return others.
struct CheckedAddresses(Vec<SocketAddr>);

impl Resolve for CheckedAddresses {
    fn resolve(&self, _: Name) -> Resolving {
        let addresses: Addrs = Box::new(self.0.clone().into_iter());
        Box::pin(std::future::ready(Ok(addresses)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_answer_of_dns_has_its_client_and_the_least_recently_used_is_dropped() {
        let plan = |host: usize| ConnectionPlan {
            origin: Url::parse("http://receiver.test").expect("a URL").origin(),
            proxy: None,
            addresses: vec![([192, 0, 2, host as u8], 0).into()],
            tls: LoadedTls::default(),
        };
        let client = plan(0).build_client().expect("a client");
        let mut clients = RecentClients(VecDeque::new());
        for host in 0..=MAX_CLIENTS {
            assert!(clients.find(&plan(host)).is_none());
            clients.insert(plan(host), client.clone());
            assert!(clients.find(&plan(0)).is_some());
        }
        assert!(clients.0.len() == MAX_CLIENTS && clients.find(&plan(1)).is_none());
    }
}
