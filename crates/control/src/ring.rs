//! Consistent hashing: the shards of a tenant, the shard of a series, the members of a shard, and the slot of a key.
//!
//! All results are pure functions of names and the same on every machine and in every version. They use XXH3 over fixed
//! bytes, and golden values in the tests guard them.

mod members;
mod shards;

pub use members::{HashRing, RingMember};
pub use shards::{home_shard, key_slot, series_shard, tenant_shards};
