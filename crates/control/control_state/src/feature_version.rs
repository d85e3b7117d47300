//! Which commands the replicas of the control group know.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The control group commits its version like any other change, once every ingester supports it. It never falls.
///
/// A replica refuses what is newer than the committed version, exactly as an older release does. A new command, or a
/// new outcome of an old one, therefore needs a new version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FeatureVersion(pub u32);

impl FeatureVersion {
    /// That of releases which report none.
    pub const INITIAL: FeatureVersion = FeatureVersion(0);
    /// Tenants can be removed from all parts, and no limit stops the request to delete a whole tenant.
    pub const TENANT_REMOVAL: FeatureVersion = FeatureVersion(1);
    /// The highest one of this program.
    pub const SUPPORTED: FeatureVersion = FeatureVersion::TENANT_REMOVAL;

    /// Returns the highest version that all ingesters support. `None` stands for one that did not answer, which may run
    /// any release.
    pub fn supported_by_all(ingesters: impl IntoIterator<Item = Option<FeatureVersion>>) -> FeatureVersion {
        ingesters.into_iter().min().flatten().unwrap_or(FeatureVersion::INITIAL)
    }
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
    fn an_old_or_absent_ingester_holds_the_version_back() {
        for (ingesters, expected) in
            [(&[Some(2), Some(1), Some(3)][..], 1), (&[Some(2), Some(0)], 0), (&[Some(2), None, Some(2)], 0), (&[], 0)]
        {
            let reported = ingesters.iter().map(|version| version.map(FeatureVersion));
            assert_eq!(FeatureVersion::supported_by_all(reported), FeatureVersion(expected), "{ingesters:?}");
        }
    }
}
