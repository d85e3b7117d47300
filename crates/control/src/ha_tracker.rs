//! The election of HA replicas: which one of several identical Prometheus servers is stored. A pure state machine that
//! the control group replicates.
//!
//! Two Prometheus servers that scrape the same targets are a *cluster* of a tenant, and each has a replica label. One
//! of them is elected, and distributors drop the samples of the others. Distributors regularly report that they receive
//! samples of the elected replica ([`ElectionCommand::Heartbeat`]); each report is a *heartbeat*. So a distributor does not
//! replace a replica that another distributor still hears. Elections do not depend on clocks: a distributor that wants
//! to elect another replica names the last heartbeat that it saw, and succeeds only if there was none since. How long it
//! waits before is its own setting.
//!
//! Heartbeats also carry the time of the newest sample. The next replica is stored only after it, however far it lags.

mod command;
mod state;

pub use command::{ElectionCommand, ElectionReply};
pub use state::{ElectedReplica, ElectionChanges, MAX_NAME_BYTES, ReplicaElections};
