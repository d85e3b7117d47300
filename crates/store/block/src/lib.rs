//! The container format of segments and blocks. It can be read in ranges and describes itself.
//!
//! FORMAT.md in this crate specifies the bytes. A container has one part per tenant, and a part has sections. The
//! crates `logs` and `metrics` define what the sections contain.
//! [`codecs`] has the encodings that they share, and [`period_index`] an index over many containers.

pub mod codecs;
mod damage;
mod decompress;
mod directory;
mod error;
mod flipped_bit;
mod head_part;
mod local_copy;
mod part;
pub mod period_index;
mod read_back;
mod sealed_frames;
mod segment;
mod writer;

pub use damage::{FrameChecksum, PartDamage, RowLoss, UnreadableCause};
pub use decompress::decompress;
pub use directory::{BlockMeta, ContainerDirectory, ContainerMeta, PartEntry, SectionEntry, SegmentMeta};
pub use error::BlockError;
pub use head_part::{DueRowGroup, HEAD_PART_LEASE, HeadPart, HeadPartPool};
pub use local_copy::LocalCopy;
pub use part::{MemorySections, ObjectSource, PartSections, TenantPart};
pub use read_back::{EncodingForm, count_plain_fallbacks, encode_with_fallback};
pub use sealed_frames::has_right_checksums;
pub use segment::SegmentReader;
pub use writer::{has_written_hash, hash_prefix, write_block, write_block_pieces, write_segment, write_segment_pieces};
