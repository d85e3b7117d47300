//! Keeps installations from writing to each other's buckets, by the rules of `integrity::ownership`.
//!
//! Every member that writes or deletes does so through the store of its `guard`. Only ingesters change the owner, in
//! `claims`; `api` lets an operator do so. The `heartbeat` keeps new installations from taking the bucket.

mod api;
mod claims;
mod guard;
mod heartbeat;

pub use claims::{BucketClaims, check_owner_absent};
pub use guard::BucketGuard;
