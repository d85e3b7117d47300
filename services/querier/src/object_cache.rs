//! Reads segments and blocks: the catalog's copy, opened objects, and cached subranges of them.

pub mod catalog_copy;
pub mod head_parts;
pub mod object_alias;
pub mod object_readers;
pub mod peer_queriers;
pub mod prefetch;
mod reader_cache;
pub mod salvaged_parts;
pub mod subrange_cache;
