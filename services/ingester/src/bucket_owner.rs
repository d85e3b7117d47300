//! Keeps installations from writing to each other's buckets, by the rules of `integrity::ownership`.
//!
//! Every member that writes or deletes does so through the store of its `guard`. Only ingesters change the owner, in
//! `claims`; `api` lets an operator do so.

mod api;
mod claims;
mod guard;

pub use claims::{BucketClaims, check_owner_absent};
pub use guard::BucketGuard;
