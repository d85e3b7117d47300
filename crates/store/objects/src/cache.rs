//! A cache for byte ranges of objects on a local disk. It has a size limit, survives restarts, and never returns
//! damaged data.
//!
//! Ranges are appended to files of equal size, and the oldest file is deleted when the limit is reached. An index in
//! memory has the location of each range; it is rebuilt from the files when the folder is opened. Nothing is synced:
//! checksums reveal records that a crash left incomplete, and these are ignored. The first disk failure disables the
//! cache until the next start, because its users can work without it.

mod cache_files;
mod disk_cache;
mod record;

pub use disk_cache::DiskCache;
