//! The encodings that the stored formats share.
//!
//! [`frame`] compresses bytes and adds checksums, [`ints`] encodes columns of integers, and [`fuse`] builds filters.
//! FORMAT.md in the crate `logs` specifies their bytes.

mod error;
pub mod frame;
pub mod fuse;
pub mod ints;

pub use error::StoreCodecError;
