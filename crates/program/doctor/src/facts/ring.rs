//! The parts of the JSON of `GET /ring` that the checks need.

use model::Role;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// `/ring` adds this to the name of a replica whose ingester is not live.
const ABSENT_SUFFIX: &str = " (away)";

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RingFacts {
    pub members: MemberListFacts,
    pub groups: Vec<GroupFacts>,
    /// Live ingesters that did not report their groups.
    pub silent: Vec<String>,
    pub feature_version: u32,
    /// The milliseconds of a sync, by ingester.
    pub slow_disks: BTreeMap<String, u64>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct MemberListFacts {
    pub live: Vec<MemberFacts>,
    pub down: Vec<LostMemberFacts>,
    pub conflicts: Vec<ConflictFacts>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct MemberFacts {
    pub name: String,
    pub role: Role,
    pub zone: String,
    pub address: String,
    /// The release and the highest feature version that it supports.
    pub version: String,
    /// For a member that is down: whether it left deliberately.
    pub draining: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LostMemberFacts {
    pub member: MemberFacts,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ConflictFacts {
    pub kept: MemberFacts,
    pub hidden: MemberFacts,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct GroupFacts {
    pub name: String,
    pub leader: Option<String>,
    pub replicas: Vec<ReplicaFacts>,
    pub moving: bool,
    pub has_majority: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ReplicaFacts {
    pub member: String,
    pub voter: bool,
    pub lag: Option<u64>,
    pub active: bool,
}

impl RingFacts {
    pub fn live_with_role(&self, role: Role) -> impl Iterator<Item = &MemberFacts> {
        self.members.live.iter().filter(move |member| member.role == role)
    }

    pub fn live_member(&self, name: &str) -> Option<&MemberFacts> {
        self.members.live.iter().find(|member| member.name == name)
    }

    pub fn lacks_leader(&self) -> bool {
        self.groups.iter().any(|group| group.leader.is_none())
    }

    /// Whether any ingester has reported its groups. Otherwise `groups` says nothing about them.
    pub fn knows_groups(&self) -> bool {
        self.live_with_role(Role::Ingester).any(|member| !self.silent.contains(&member.name))
    }

    /// The ingesters that hold replicas and are not live, once for each replica. Gossip forgets them within minutes.
    pub fn absent_ingesters(&self) -> impl Iterator<Item = &str> {
        let replicas = self.groups.iter().flat_map(|group| &group.replicas);
        let absent = replicas.filter_map(|replica| replica.member.strip_suffix(ABSENT_SUFFIX));
        // An ingester that returned without its disk has the same name.
        absent.filter(|name| self.live_member(name).is_none())
    }
}

impl GroupFacts {
    pub fn is_control(&self) -> bool {
        self.name == "control"
    }

    pub fn voters(&self) -> impl Iterator<Item = &ReplicaFacts> {
        self.replicas.iter().filter(|replica| replica.voter)
    }

    pub fn active_voters(&self) -> usize {
        self.voters().filter(|replica| replica.active).count()
    }
}

impl ReplicaFacts {
    pub fn member_name(&self) -> &str {
        self.member.trim_end_matches(ABSENT_SUFFIX)
    }
}
