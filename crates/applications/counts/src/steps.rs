//! The steps of a count. Each reads one version of the catalog, and returns a change without storing it.

pub mod definitions;
pub mod lines;
pub mod recount;
pub mod relabelling;
