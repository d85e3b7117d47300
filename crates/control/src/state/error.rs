//! The errors of the control group's state.

use model::ByteSize;

#[derive(Debug, thiserror::Error)]
pub enum ControlStateError {
    /// This replica must not continue: it would refuse commands that the others apply.
    #[error("the cluster has feature version {version}, and this program supports only {supported}: upgrade it")]
    UnsupportedVersion { version: u32, supported: u32 },
    #[error(
        "this needs feature version {needed}, and the cluster has {version}: upgrade all members, and start all ingesters"
    )]
    FeatureUnavailable { needed: u32, version: u32 },
    #[error(
        "the cluster has feature version {version}, and must be migrated to {floor}. If members of an earlier release \
         still run, stop all members, and then start the new ones"
    )]
    BelowFloor { version: u32, floor: u32 },
    #[error("the control group does not know the command")]
    UnknownCommand,
    #[error("the catalog and what all tenants have saved take {size}, the limit is {limit} (ingester.control_size)")]
    Full { size: ByteSize, limit: ByteSize },
    #[error("the control group's state cannot be encoded or decoded: {0}")]
    Json(#[from] serde_json::Error),
    #[error("the control group's state cannot be compressed or decompressed: {0}")]
    Compression(#[from] std::io::Error),
}
