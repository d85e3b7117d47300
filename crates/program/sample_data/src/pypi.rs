//! The parts of the lines that the CDN of a package index writes.
//!
//! - [`packages`] and [`clients`]: what is fetched, and by whom. Both follow from a rank, so there are no tables.
//! - [`formats`]: the lines.

pub mod clients;
pub mod formats;
pub mod packages;
pub mod popular_names;
