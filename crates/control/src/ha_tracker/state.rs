//! The state machine: the elected replicas, and the changes since a version.

use crate::ha_tracker::command::{ElectionCommand, ElectionReply};
use crate::state::collections::{OrdMap, map_changes, set_in_map};
use crate::state::{ControlPart, FeatureVersion};
use model::{Role, TenantId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const CLUSTER_JSON_BYTES: u64 = 128;
/// The most bytes of a cluster's or replica's name.
pub const MAX_NAME_BYTES: usize = 512;
/// The most clusters of all tenants. They take some ten megabytes.
const MAX_CLUSTERS: usize = 100_000;

/// The replicated state.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ReplicaElections {
    /// Incremented at every change. Also numbers the heartbeats, so that each is unique.
    version: u64,
    /// The version in which a cluster was last removed.
    forgotten: u64,
    tenants: OrdMap<TenantId, BTreeMap<String, ElectedReplica>>,
}

/// The elected replica of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ElectedReplica {
    pub replica: String,
    /// The number of the last heartbeat.
    #[serde(rename = "sign")]
    pub heartbeat: u64,
    /// The time of the newest sample that a heartbeat of this cluster has reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newest_ms: Option<i64>,
    /// The samples up to this time are those of former replicas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former_until_ms: Option<i64>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ElectionChange {
    Tenant(TenantId, Option<BTreeMap<String, ElectedReplica>>),
    Version { version: u64, forgotten: u64 },
}

/// The replicas that were elected or active since a version.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ElectionChanges {
    pub version: u64,
    /// Whether `elected` is the complete state, so that all other clusters must be dropped.
    pub whole: bool,
    pub elected: Vec<(TenantId, String, ElectedReplica)>,
}

impl ReplicaElections {
    /// Incremented at every change.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The number of clusters of all tenants.
    pub fn cluster_count(&self) -> usize {
        self.tenants.values().map(BTreeMap::len).sum()
    }

    pub fn elected_since(&self, known: u64) -> ElectionChanges {
        let whole = known < self.forgotten || known > self.version || known == 0;
        let all = self.tenants.iter().flat_map(|(tenant, own)| own.iter().map(move |(name, e)| (tenant, name, e)));
        let new = all.filter(|(_, _, elected)| whole || elected.heartbeat > known);
        let elected = new.map(|(tenant, name, elected)| (tenant.clone(), name.clone(), elected.clone())).collect();
        ElectionChanges { version: self.version, whole, elected }
    }

    /// Applies a committed command, encoded by [`ElectionCommand::encode`].
    pub fn apply(&mut self, command: &[u8]) -> ElectionReply {
        self.apply_at(command, FeatureVersion::SUPPORTED)
    }

    fn apply_at(&mut self, command: &[u8], features: FeatureVersion) -> ElectionReply {
        match serde_json::from_slice(command) {
            Ok(ElectionCommand::Elect { tenant, cluster, replica, seen, max_clusters }) => {
                self.elect(tenant, cluster, replica, seen, max_clusters)
            }
            Ok(ElectionCommand::Heartbeat { active, newest_ms }) => self
                .record_heartbeats(&active, if features >= FeatureVersion::ELECTED_TIMES { &newest_ms } else { &[] }),
            Ok(ElectionCommand::Forget { silent }) => self.remove_silent(&silent),
            Err(error) => ElectionReply::Refused { why: error.to_string() },
        }
    }

    fn elect(
        &mut self,
        tenant: TenantId,
        cluster: String,
        replica: String,
        seen: u64,
        max_clusters: u32,
    ) -> ElectionReply {
        if cluster.len() > MAX_NAME_BYTES || replica.len() > MAX_NAME_BYTES {
            return ElectionReply::Refused {
                why: format!("names of clusters and replicas have at most {MAX_NAME_BYTES} bytes"),
            };
        }
        let own = self.tenants.get(&tenant);
        let now = own.and_then(|own| own.get(&cluster));
        match now {
            Some(elected) if elected.heartbeat != seen => return ElectionReply::Elected { elected: elected.clone() },
            Some(_) => {}
            None => {
                let clusters = own.map_or(0, BTreeMap::len);
                if clusters >= max_clusters as usize {
                    return ElectionReply::Full { clusters: clusters as u64, limit: u64::from(max_clusters) };
                }
                if self.cluster_count() >= MAX_CLUSTERS {
                    return ElectionReply::Refused {
                        why: format!("there are {MAX_CLUSTERS} clusters, which is the limit"),
                    };
                }
            }
        }
        let newest_ms = now.and_then(|former| former.newest_ms);
        let former_until_ms = match now {
            Some(former) if former.replica == replica => former.former_until_ms,
            _ => newest_ms,
        };
        self.version += 1;
        let elected = ElectedReplica { replica, heartbeat: self.version, newest_ms, former_until_ms };
        self.tenants.entry(tenant).or_default().insert(cluster, elected.clone());
        ElectionReply::Elected { elected }
    }

    fn record_heartbeats(&mut self, active: &[(TenantId, String, String)], newest_ms: &[Option<i64>]) -> ElectionReply {
        let version = self.version + 1;
        for (position, (tenant, cluster, replica)) in active.iter().enumerate() {
            let elected = self.tenants.get_mut(tenant).and_then(|own| own.get_mut(cluster));
            if let Some(elected) = elected.filter(|elected| elected.replica == *replica) {
                elected.heartbeat = version;
                elected.newest_ms = elected.newest_ms.max(newest_ms.get(position).copied().flatten());
                self.version = version;
            }
        }
        ElectionReply::Done
    }

    fn remove_silent(&mut self, silent: &[(TenantId, String, u64)]) -> ElectionReply {
        for (tenant, cluster, heartbeat) in silent {
            let Some(own) = self.tenants.get_mut(tenant) else { continue };
            if own.get(cluster).is_some_and(|elected| elected.heartbeat == *heartbeat) {
                own.remove(cluster);
                self.version += 1;
                self.forgotten = self.version;
            }
            if own.is_empty() {
                self.tenants.remove(tenant);
            }
        }
        ElectionReply::Done
    }
}

impl ControlPart for ReplicaElections {
    const TAG: u8 = 4;
    const NAME: &str = "elections";
    const READERS: &[Role] = &[Role::Distributor];
    const IS_BACKED_UP: bool = false;
    const IS_ESSENTIAL: bool = true;

    type Change = ElectionChange;

    fn may_commit(role: Role, _: &[u8]) -> bool {
        role == Role::Distributor
    }

    fn apply_command(&mut self, command: &[u8], features: FeatureVersion) -> Vec<u8> {
        self.apply_at(command, features).encode()
    }

    fn version(&self) -> u64 {
        self.version
    }

    fn changes_since<'a>(&'a self, older: &'a ReplicaElections) -> impl Iterator<Item = ElectionChange> + Send + 'a {
        let tenants = map_changes(&older.tenants, &self.tenants);
        let has_new_version = (self.version, self.forgotten) != (older.version, older.forgotten);
        let version = ElectionChange::Version { version: self.version, forgotten: self.forgotten };
        tenants.map(|(tenant, own)| ElectionChange::Tenant(tenant, own)).chain(has_new_version.then_some(version))
    }

    fn apply_change(&mut self, change: ElectionChange) {
        match change {
            ElectionChange::Tenant(tenant, own) => drop(set_in_map(&mut self.tenants, tenant, own)),
            ElectionChange::Version { version, forgotten } => {
                self.version = version;
                self.forgotten = forgotten;
            }
        }
    }

    fn remove_tenant(&mut self, tenant: &TenantId) {
        if self.tenants.remove(tenant).is_some() {
            self.version += 1;
            self.forgotten = self.version;
        }
    }

    fn size_bytes(&self) -> u64 {
        self.cluster_count() as u64 * CLUSTER_JSON_BYTES
    }
}

#[cfg(test)]
mod tests;
