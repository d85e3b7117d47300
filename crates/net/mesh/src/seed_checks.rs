//! Direct requests to the seeds, whose failures gossip would not report.

use crate::error::MeshError;
use crate::link_pool::{self, LinkTarget};
use cluster::ClusterSettings;
use cluster::MemberList;
use futures::future::join_all;
use futures::stream::{FuturesUnordered, StreamExt};
use identity::{ExpectedPeer, PeerConnector};
use node::{ProcessFault, ProcessHealth};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;
use transport::link::LinkPings;
use transport::v1::gossip_client::GossipClient;
use transport::v1::{FindMemberReply, FindMemberRequest};

/// The longest delay of a start by seeds that do not answer.
const NAME_CHECK_TIMEOUT: Duration = Duration::from_secs(3);
const MAX_CHECKED_SEEDS: usize = 8;
/// Being alone is a fault after this many announcements to the seeds.
const MAX_UNANSWERED_ANNOUNCEMENTS: u32 = 3;

pub(crate) struct SeedChecks {
    pub settings: ClusterSettings,
    pub connector: PeerConnector,
}

impl SeedChecks {
    /// Fails if a running process has this name. Gossip would give the name to the newer process, because it cannot tell
    /// a second member from a restart. Call it before the port is bound, so that this process is never asked itself.
    pub async fn check_name_is_free(&self, name: &str) -> Result<(), MeshError> {
        let search = async {
            let seeds = self.resolve_seeds().await;
            let mut searches: FuturesUnordered<_> = seeds.iter().map(|seed| self.find_running(seed, name)).collect();
            loop {
                if let Some(address) = searches.next().await? {
                    return Some(address);
                }
            }
        };
        match timeout(NAME_CHECK_TIMEOUT, search).await {
            Ok(Some(address)) => Err(MeshError::NameInUse { name: name.to_owned(), address }),
            Ok(None) | Err(_) => Ok(()),
        }
    }

    /// Returns the address that a seed has for a name, if that member answers. Seeds list a crashed one for a while.
    async fn find_running(&self, seed: &str, name: &str) -> Option<String> {
        let address = self.find_member(seed, name).await?.address;
        (!address.is_empty() && self.find_member(&address, name).await?.is_responder).then_some(address)
    }

    async fn find_member(&self, address: &str, name: &str) -> Option<FindMemberReply> {
        let mut client = GossipClient::new(link_pool::connect(self.connector.clone(), any_member_at(address)));
        Some(client.find_member(FindMemberRequest { name: name.to_owned() }).await.ok()?.into_inner())
    }

    /// Reports a fault whenever this member stays alone.
    pub async fn watch_isolation(self, mut members: watch::Receiver<Arc<MemberList>>, health: ProcessHealth) {
        let grace = self.settings.gossip.announce * MAX_UNANSWERED_ANNOUNCEMENTS;
        while members.wait_for(|members| members.len() <= 1).await.is_ok() && members.has_changed().is_ok() {
            while timeout(grace, members.wait_for(|members| members.len() > 1)).await.is_err() {
                health.report(ProcessFault::NoMembers, Some(self.explain_isolation().await));
            }
            health.report(ProcessFault::NoMembers, None);
        }
    }

    async fn explain_isolation(&self) -> String {
        if self.settings.seeds.is_empty() {
            return "cluster.seeds is empty".to_owned();
        }
        let seeds = self.resolve_seeds().await;
        if seeds.is_empty() {
            return format!("{}: no address of another member", self.settings.seeds.join(", "));
        }
        join_all(seeds.iter().map(|seed| self.explain_seed(seed))).await.join("; ")
    }

    async fn explain_seed(&self, seed: &str) -> String {
        match link_pool::open_stream(self.connector.clone(), any_member_at(seed), LinkPings::Never).await {
            Err(error) => format!("{seed}: {error}"),
            Ok(_) => format!(
                "{seed} is up, but refuses this member's certificate or cannot reach {} (cluster.advertise)",
                self.own_address()
            ),
        }
    }

    async fn resolve_seeds(&self) -> Vec<String> {
        let mut seeds = cluster::resolve_seeds(self.settings.seeds.clone(), self.own_address()).await;
        seeds.truncate(MAX_CHECKED_SEEDS);
        seeds
    }

    fn own_address(&self) -> String {
        self.settings.address().unwrap_or_default()
    }
}

fn any_member_at(address: &str) -> LinkTarget {
    LinkTarget { address: address.to_owned(), expect: ExpectedPeer::default() }
}
