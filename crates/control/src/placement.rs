//! The placement: which ingesters hold which shard. It has the table that the control group replicates, and plans the
//! next steps towards the desired state. It uses no clock, sockets or tasks.
//!
//! Zones, load and the ring determine where a shard *should* be; Raft determines where it *is*. [`plan_steps`]
//! compares the two and returns the steps that are safe now. A replica moves in this order: the new node joins as a
//! learner, catches up and becomes a voter; only then is the old node removed. The [`PlacementTable`] lists the nodes
//! that may hold a replica. Ingesters open the groups that list them and close the others. Therefore a node is added to
//! the table before it joins the Raft group, and removed from the table only after it has left the group.

mod disk_health;
mod leader_balance;
mod plan;
mod shard_growth;
mod shard_loads;
mod table;
mod target_nodes;
mod tenant_spread;

pub use disk_health::{DiskHealth, SyncHistory, SyncTimes};
pub use plan::{GroupReplicas, MemberProgress, PlacementRules, PlacementStep, plan_steps};
pub use shard_growth::{ShardGrowth, include_shards};
pub use table::{GroupPlacement, KnownIngester, PlacementCommand, PlacementReply, PlacementTable};
pub use target_nodes::{PlacementIngester, select_first_voters};
pub use tenant_spread::{MAX_SHARD_LOAD, SpreadDecline, plan_more_shards};
