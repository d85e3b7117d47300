//! Made-up data that depends only on a seed, for the load generator and for `ouro demo`.
//!
//! Benchmarks of different days can be compared only as long as this crate's output stays the same.
//!
//! - [`hashing`] and [`random`]: random numbers, ids and names.
//! - [`pypi`]: the packages, clients and lines of a package index.

pub mod hashing;
pub mod pypi;
pub mod random;
