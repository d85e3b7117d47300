//! Keeps this member apart from members below [`FeatureVersion::FLOOR`], and finds those that lack a later feature.

use cluster::{ClusterMember, MemberList};
use control::state::FeatureVersion;
use identity::PeerIdentity;
use node::{ProcessFault, ProcessHealth};
use std::sync::Arc;
use tokio::sync::watch;

pub(crate) fn reaches_floor(member: &ClusterMember) -> bool {
    FeatureVersion::from_announcement(&member.version) >= FeatureVersion::FLOOR
}

/// Returns the name of a member whose release is below a version. One that is down without having left may return.
pub fn find_member_below(members: &MemberList, version: FeatureVersion) -> Option<String> {
    let lost = members.down().iter().filter(|lost| !lost.has_left()).map(|lost| &lost.member);
    let old = members.iter().chain(lost).find(|member| FeatureVersion::from_announcement(&member.version) < version);
    old.map(|member| member.name.to_string())
}

/// Whether a request is from a refused member. One that is a seed knows this member for a few seconds after each
/// announcement. Gossip always passes, because it tells when a newer release has taken the name.
pub(crate) fn refuses_request(members: &MemberList, peer: &PeerIdentity, path: &str) -> bool {
    members.unsupported().iter().any(|member| member.name == peer.name) && !path.starts_with("/ouro.v1.Gossip/")
}

/// Reports a fault while gossip refuses members.
pub(crate) async fn watch_refusals(mut members: watch::Receiver<Arc<MemberList>>, health: ProcessHealth) {
    while members.changed().await.is_ok() {
        let mut refused = Vec::new();
        for member in members.borrow().unsupported() {
            refused.push(format!("{} at {} runs {}", member.name, member.address, member.version));
        }
        health.report(ProcessFault::OldMembers, (!refused.is_empty()).then(|| refused.join("; ")));
    }
}
