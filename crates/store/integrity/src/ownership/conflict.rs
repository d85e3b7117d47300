//! The reasons for which an installation may not write to a bucket.

use control::catalog::InstallationId;

/// The texts continue a sentence that begins with the bucket's URL.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OwnerConflict {
    #[error("belongs to installation {owner}")]
    OtherOwner { owner: InstallationId },
    #[error("was prepared for a new installation by `ouro restore` or `ouro catalog rebuild --lost`")]
    Vacant,
    #[error("has an unreadable {}", super::marker::MARKER_OBJECT)]
    UnreadableMarker,
    #[error("lacks {missing} of the {total} objects in the catalog, such as {example}")]
    MissingObjects { missing: usize, total: usize, example: String },
    #[error("has {example}, which was not written under this catalog")]
    ForeignObjects { example: String },
    #[error("has version {found} of a catalog, and this catalog has only version {own}: the disks may be an old copy")]
    NewerCatalog { found: u64, own: u64 },
}
