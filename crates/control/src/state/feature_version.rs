//! Which commands and stored formats all members of a cluster know.

use crate::state::error::ControlStateError;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Separates the release from the feature version in what a member announces.
const ANNOUNCEMENT_SEPARATOR: &str = "+features.";

/// The control group commits its version like any other change, once every member supports it. It never falls.
///
/// A replica refuses what is newer than the committed version, exactly as an older release does. A new command, or a
/// new outcome of an old one, therefore needs a new version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FeatureVersion(pub u32);

impl FeatureVersion {
    /// That of releases which report none.
    pub const INITIAL: FeatureVersion = FeatureVersion(0);
    /// All parts accept what a migration imports, and no role works yet.
    pub const MIGRATING: FeatureVersion = FeatureVersion(12);
    /// No querier watches the former folders of documents, so they can be emptied.
    pub const EMPTIED_FOLDERS: FeatureVersion = FeatureVersion(14);
    /// The placement table has the number of shards of large tenants. Usage counts a row or a series once, whichever
    /// shards have it.
    /// The log of a shard has the routes of its batches.
    /// Several queriers can write the counts of a tenant.
    pub const SPREAD_TENANTS: FeatureVersion = FeatureVersion(15);
    /// No member reads or builds the indexes and rollups of the kinds that today's replace.
    pub const CURRENT_DERIVED_KINDS: FeatureVersion = FeatureVersion(15);
    /// All members apply the limits of project files, and show every part of a status page. Rights can be changed.
    pub const PROJECT_FILES: FeatureVersion = FeatureVersion(15);
    /// The catalog has gaps for the rows that a damaged journal has lost.
    pub const LOST_ENTRIES: FeatureVersion = FeatureVersion(15);
    /// The lowest one at which roles work, and the lowest that another member must support.
    pub const FLOOR: FeatureVersion = FeatureVersion(13);
    /// The highest one of this program.
    pub const SUPPORTED: FeatureVersion = FeatureVersion(15);

    /// Returns the text by which a member tells others its release and what it supports, such as
    /// `0.2.0+3b82795+features.7`. Gossip has no other field that older releases pass on.
    pub fn announce(release: &str) -> String {
        format!("{release}{ANNOUNCEMENT_SEPARATOR}{}", FeatureVersion::SUPPORTED)
    }

    /// Returns the highest version that the member with this announcement supports.
    pub fn from_announcement(text: &str) -> FeatureVersion {
        let number = text.split_once(ANNOUNCEMENT_SEPARATOR).and_then(|(_, number)| number.parse().ok());
        number.map_or(FeatureVersion::INITIAL, FeatureVersion)
    }

    /// Returns the highest version that all members support, by their announcements. `None` stands for one that is
    /// down, which may return with any release that reaches the floor.
    pub fn supported_by_all<'a>(members: impl IntoIterator<Item = Option<&'a str>>) -> FeatureVersion {
        let supported = members.into_iter().map(|member| member.map_or(Self::FLOOR, Self::from_announcement));
        supported.min().unwrap_or(FeatureVersion::FLOOR)
    }

    /// For the version that a cluster has committed. Fails unless roles may work.
    pub fn check_floor(self) -> Result<(), ControlStateError> {
        if self < FeatureVersion::FLOOR {
            return Err(ControlStateError::BelowFloor { version: self.0, floor: FeatureVersion::FLOOR.0 });
        }
        Ok(())
    }

    pub(crate) fn check_supported(self) -> Result<FeatureVersion, ControlStateError> {
        if self > FeatureVersion::SUPPORTED {
            return Err(ControlStateError::UnsupportedVersion { version: self.0, supported: Self::SUPPORTED.0 });
        }
        Ok(self)
    }
}

/// Only the replay of older logs needs these.
impl FeatureVersion {
    /// Tenants can be removed from all parts, and no limit stops the request to delete a whole tenant.
    pub(crate) const TENANT_REMOVAL: FeatureVersion = FeatureVersion(1);
    /// A restore is logged in pages.
    pub(crate) const PAGED_RESTORE: FeatureVersion = FeatureVersion(2);
    /// Expired tokens stay until their room is needed.
    pub(crate) const KEPT_TOKENS: FeatureVersion = FeatureVersion(5);
    /// The catalog lists derived objects, and can record that a block has no rows of a delete request.
    pub(crate) const DERIVED_OBJECTS: FeatureVersion = FeatureVersion(6);
    /// Shards list their guests, and queries ask only the shards of their tenant.
    pub(crate) const SHARD_TENANTS: FeatureVersion = FeatureVersion(6);
    /// Credentials and groups can have the right `edit`.
    pub(crate) const EDIT_RIGHT: FeatureVersion = FeatureVersion(7);
    /// The catalog accepts imported blocks, and keeps their receipts.
    pub(crate) const IMPORTS: FeatureVersion = FeatureVersion(7);
    /// The catalog records what a rebuild could not place, and the janitor keeps it.
    pub(crate) const CATALOG_GAPS: FeatureVersion = FeatureVersion(8);
    /// A recovered group catches up with the copies of its parts in the bucket.
    pub(crate) const PART_COPIES: FeatureVersion = FeatureVersion(8);
    /// Credentials store their chain of creators, and older tokens are remembered as creators after their removal.
    pub(crate) const CREATOR_CHAINS: FeatureVersion = FeatureVersion(8);
    /// The catalog remembers how far the delete requests reached that it no longer lists.
    pub(crate) const UNLISTED_DELETES: FeatureVersion = FeatureVersion(8);
    /// Compactors tell distributors by which retention they destroy rows.
    pub(crate) const APPLIED_RETENTION: FeatureVersion = FeatureVersion(8);
    /// Tenants can save subscriptions.
    pub(crate) const SUBSCRIPTIONS: FeatureVersion = FeatureVersion(8);
    /// The catalog keeps exact counts, and compactors neither merge nor destroy what these still need.
    pub(crate) const EXACT_COUNTS: FeatureVersion = FeatureVersion(8);
    /// The catalog records that the control group has lost log entries.
    pub(crate) const LOG_FORKS: FeatureVersion = FeatureVersion(8);
    /// Names of objects carry the id of a history, and the janitor keeps those of other histories.
    pub(crate) const HISTORY_IDS: FeatureVersion = FeatureVersion(9);
    /// Compactors keep the retention ledger in the control group.
    pub(crate) const REPLICATED_LEDGER: FeatureVersion = FeatureVersion(9);
    /// The catalog records which backups were taken of it.
    pub(crate) const BACKUP_MARKS: FeatureVersion = FeatureVersion(9);
    /// Counts remember damaged blocks, destroyed rows and the samples of former definitions, and can count again.
    pub(crate) const RECOUNTS: FeatureVersion = FeatureVersion(9);
    /// The catalog records which lines repeat earlier ones, and merges drop these.
    pub(crate) const SETTLED_REPEATS: FeatureVersion = FeatureVersion(10);
    /// Queriers keep dashboards, links, pages and all other documents in the control group. A person keeps their
    /// identity with a new key.
    pub(crate) const DOCUMENTS: FeatureVersion = FeatureVersion(11);
    /// Elections of Prometheus replicas record the times of samples.
    pub(crate) const ELECTED_TIMES: FeatureVersion = FeatureVersion(13);
}

impl fmt::Display for FeatureVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_or_absent_member_holds_the_version_back() {
        let own = FeatureVersion::announce("0.2.0+3b82795");
        for (members, expected) in [
            (&[Some("1.0+features.20"), Some("0.9+features.15"), Some("1.1+features.100")][..], 15),
            (&[Some(own.as_str()), Some("9.0+features.99")], FeatureVersion::SUPPORTED.0),
            (&[Some(own.as_str()), Some("0.1.0")], 0),
            (&[Some(own.as_str()), None], FeatureVersion::FLOOR.0),
        ] {
            assert_eq!(FeatureVersion::supported_by_all(members.iter().copied()).0, expected, "{members:?}");
        }
    }
}
