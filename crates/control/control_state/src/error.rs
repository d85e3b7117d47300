//! The errors of the control group's state.

use crate::feature_version::FeatureVersion;

#[derive(Debug, thiserror::Error)]
pub enum ControlStateError {
    /// This replica must not continue: it would refuse commands that the others apply.
    #[error(
        "the cluster has feature version {version}, and this program supports only {}: upgrade this ingester",
        FeatureVersion::SUPPORTED
    )]
    UnsupportedVersion { version: FeatureVersion },
    #[error("this needs feature version {needed}, and the cluster has {version}: upgrade and start all ingesters")]
    FeatureUnavailable { needed: FeatureVersion, version: FeatureVersion },
    #[error("this version does not know the command")]
    UnknownCommand,
    #[error("the snapshot cannot be encoded or decoded: {0}")]
    Snapshot(#[from] serde_json::Error),
}
