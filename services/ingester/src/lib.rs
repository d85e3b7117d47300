//! Keeps shards: their logs, their recent rows, and their flushes to the object store.
//!
//! The path of a row: `append` takes a distributor's batches and logs them; `shard_state_machine` applies committed
//! entries to the shard's head; `head_parts` encodes rows there; `flush` writes heads as segments and adds them to the
//! catalog in the `control` group; `select` reads heads for queriers. The heads themselves come from a
//! `signals::SignalRegistry`. `admission` refuses the tenants that send more than this path can take, and
//! `head_memory` those that fill the heads.
//!
//! In a cluster, `join` enters and leaves it; `mesh_transport` carries Raft messages; `shard_supervisor` opens and closes
//! shards as the placement assigns them; on the leader of the control group, `placement_loop` changes the placement,
//! based on the state that every node's `groups` service reports. `catch_up` decides when the node is ready, and
//! `stop_guard` when it may stop.
//! `handover` has a follower build a head before it leads, which `standby_heads` does under a `standby_lease`.
//!
//! After a delete request, `journal_purge` clears the disk of its rows, and `resent_batches` lets them be pushed again.
//!
//! `tenant_loads` gives a large tenant more shards, `route_changes` moves its rows there, and `guest_tenants` tells its
//! queries which to ask. `sync_watcher` measures the disk for the placement loop.
//!
//! `bucket_owner` keeps all members from writing to the bucket of another installation. `cluster_identity` ties a disk
//! to its cluster, and `rollback_check` notices that it is older than the bucket.
//!
//! For operators, `api` flushes everything, `drain_api` and `drain` move the replicas off a node, `recovery` lets groups
//! continue without their majority, and `salvage` saves what is left of a log without other replicas.
//! `journal_watcher` and `damage_watcher` report faults of the disk.

mod admission;
mod api;
mod append;
mod bucket_owner;
mod catalog_rebuild;
mod catch_up;
mod cluster_identity;
mod control;
mod damage_watcher;
mod drain;
mod drain_api;
mod error;
mod flush;
mod groups;
mod guest_tenants;
mod handover;
mod head_memory;
mod head_parts;
mod in_process;
mod ingester;
mod join;
mod journal_purge;
mod journal_watcher;
mod leadership;
mod mesh_transport;
mod node_id;
mod open_shards;
mod own_metrics;
mod peers;
mod placement_loop;
mod recovery;
mod resent_batches;
mod rollback_check;
mod route_changes;
mod salvage;
mod select;
mod settings;
mod shard;
mod shard_snapshot;
mod shard_state_machine;
mod shard_supervisor;
#[doc(hidden)]
pub mod simulated;
mod standby_heads;
mod standby_lease;
mod stop_guard;
mod sync_watcher;
mod tenant_loads;

pub use api::flush_router;
pub use bucket_owner::{BucketClaims, BucketGuard};
pub use cluster_identity::ClusterIdentity;
pub use drain_api::{DrainProgress, drain_router};
pub use error::IngesterError;
pub use ingester::Ingester;
pub use join::ClusterJoinOptions;
pub use node_id::INITIAL_INGESTERS_PREFIX;
pub use recovery::{GroupRecovery, RecoveryPlan, recovery_router};
pub use salvage::{IngesterSalvage, SalvageLoss};
pub use settings::{FlushSettings, HeadMemorySettings, IngesterSettings, PlacementSettings};
