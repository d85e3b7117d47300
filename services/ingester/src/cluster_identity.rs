//! The file `raft/cluster.json`: the cluster to which a disk belongs.
//!
//! Under another name, an ingester would tell new members of shards that they cannot reach. They would become ready, and
//! replace those that work.
//!
//! The file is written when the ingester has caught up, which takes a majority under the same name. A wrong name at the
//! first start can therefore be taken back.

use crate::node_id;
use crate::settings::PlacementSettings;
use cluster::ClusterSettings;
use consensus::NodeId;
use model::InvalidSetting;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::xxh3_64;

/// The settings that a cluster must keep.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterIdentity {
    name: String,
    control: BTreeSet<String>,
}

#[derive(Serialize, Deserialize)]
struct IdentityRecord {
    cluster: ClusterIdentity,
    checksum: u64,
}

impl ClusterIdentity {
    pub fn new(cluster: &ClusterSettings, placement: &PlacementSettings) -> ClusterIdentity {
        ClusterIdentity { name: cluster.name.clone(), control: placement.control.iter().cloned().collect() }
    }

    pub fn file_path(data: &Path) -> PathBuf {
        data.join("raft/cluster.json")
    }

    /// A damaged file counts as none, so it never keeps a good journal closed.
    pub fn read(data: &Path) -> Option<ClusterIdentity> {
        let json = fs::read(ClusterIdentity::file_path(data)).ok()?;
        let IdentityRecord { cluster, checksum } = serde_json::from_slice(&json).ok()?;
        (cluster.checksum() == checksum).then_some(cluster)
    }

    fn checksum(&self) -> u64 {
        xxh3_64(&serde_json::to_vec(self).unwrap_or_default())
    }

    /// Fails with a message that names the setting.
    pub fn check_same_name(&self, previous: &ClusterIdentity) -> Result<(), InvalidSetting> {
        check_unchanged("cluster.name", &self.name, &previous.name)
    }

    /// Also compares the voters of the control group.
    pub fn check_same(&self, previous: &ClusterIdentity) -> Result<(), InvalidSetting> {
        self.check_same_name(previous)?;
        let [control, old_control] = [self, previous].map(|identity| Vec::from_iter(&identity.control));
        check_unchanged("ingester.placement.control", &control, &old_control)
    }

    /// Without the file, the id of an initial ingester still shows a change. That is no reason to refuse the disk: older
    /// versions allowed renaming all members at once.
    pub(crate) fn warn_of_other_origin(&self, data: &Path, member: &str, id: NodeId) {
        let is_renamed = node_id::is_initial(id) && id != node_id::initial_id(&self.name, member);
        if is_renamed && ClusterIdentity::read(data).is_none() {
            tracing::warn!(
                cluster = self.name,
                member,
                "the disk was created under another cluster.name or cluster.member"
            );
        }
    }

    /// Blocks on a sync of the disk, if the file changes.
    pub fn record(&self, data: &Path) {
        if ClusterIdentity::read(data).as_ref() == Some(self) {
            return;
        }
        let record = IdentityRecord { cluster: self.clone(), checksum: self.checksum() };
        let written = File::create(ClusterIdentity::file_path(data)).and_then(|mut file| {
            file.write_all(&serde_json::to_vec(&record)?)?;
            file.sync_all()
        });
        if let Err(error) = written {
            tracing::warn!(%error, "cannot record the disk's cluster; will retry at the next start");
        }
    }
}

fn check_unchanged<T: PartialEq + std::fmt::Debug>(key: &str, value: &T, previous: &T) -> Result<(), InvalidSetting> {
    if value == previous {
        return Ok(());
    }
    Err(InvalidSetting::new(key, format!("is {value:?}, but was {previous:?} and must never change")))
}
