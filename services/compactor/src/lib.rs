//! Merges segments and blocks, removes expired and deleted rows, and deletes objects that the catalog no longer lists.
//!
//! All compactors merge. One of them, which holds the janitor lease, also does the maintenance of the bucket. The parts
//! in reading order:
//!
//! - `lease` acquires the leases. Every change of the catalog carries the epoch of a lease.
//! - `retention` decides which rows may be destroyed, for merges and the maintenance alike.
//! - `merge_planner` selects the objects to merge, `merge_loop` acquires a lease on them unless one of the
//!   `peer_merges` includes them, and `merger` merges them. `delete_search` spares blocks without deleted rows.
//! - `repeats` finds the lines that are stored twice, for queries and merges.
//! - `usage` counts the rows that were sent again, and the series of a tenant with several shards.
//! - `derived` keeps indexes and rollups over the objects of large tenants.
//! - `bucket_janitor` runs the maintenance: it removes expired objects, `due_deletes` finds objects with deleted
//!   rows, `orphans` finds objects to delete, and `merge_verifier` keeps the inputs of a merge until `repair` has
//!   verified its blocks. `gaps` opens and ends the gaps of the catalog.
//! - `scrubber` reads all objects slowly. `damaged_objects` has those that it or a merge found damaged, and `salvage`
//!   rewrites them when that is due. `undecodable_parts` keeps what only a bug makes unreadable.
//! - `backfill` stores the blocks of `ouro import`, and `reclaim` lists the objects of gaps in the same way.
//! - `backup_age` records backups, and measures the time without one.
//! - `api` reports the state and `counters` the metrics.

mod api;
mod backfill;
mod backup_age;
mod bucket_janitor;
mod buffered_object;
mod checked_object;
mod compactor;
mod control_group;
mod counters;
mod damaged_objects;
mod delete_search;
mod derived;
mod due_deletes;
mod due_sampling;
mod error;
mod failed_inputs;
mod gaps;
mod lease;
mod merge_loop;
mod merge_planner;
mod merge_progress;
mod merge_verifier;
mod merger;
mod orphans;
mod peer_merges;
mod reclaim;
mod repair;
mod repeats;
mod retention;
mod salvage;
mod scrubber;
mod settings;
mod shard_heads;
mod tenant_deletion;
mod tenant_removal;
#[cfg(test)]
mod test_catalogs;
mod undecodable_parts;
mod usage;

pub use api::router;
pub use compactor::Compactor;
pub use error::CompactorError;
pub use settings::CompactorSettings;
