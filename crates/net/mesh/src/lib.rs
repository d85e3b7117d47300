//! Connects a process to its cluster: the port for other members, connections to them, and the member list.
//!
//! All traffic between members uses one port per member and mutual TLS: gossip, Raft, appends and reads. In reading
//! order:
//!
//! - `mesh` joins the cluster. `seed_checks` refuses a name that is in use, and explains why a member stays alone.
//!   `version_floor` refuses members that are too old.
//! - `member_server` accepts connections, and `access` restricts what each role may call.
//! - `link_pool` connects to other members, and `gossip_transport` sends and receives gossip packets, mostly over
//!   `gossip_streams`.
//! - `forward` passes the request of a user to a member of another role.
//! - `shard_directory` finds the leaders of shards, and `leader_lookup` detects that an unresponsive node no longer
//!   leads.
//! - `group_reports` asks the ingesters about their Raft groups. `group_majority` finds those that cannot elect a
//!   leader, and `control_watcher` reports them as faults.
//! - `status_pages` and `readiness` serve status pages, with the cluster state that `overview` collects.
//! - `own_report` serves what `ouro doctor` asks of each member.
//! - `shared_limits` passes valid limits to a member that starts without any.
//! - [`control_client`] commits commands to the control group, and keeps copies of its parts.

mod access;
pub mod control_client;
mod control_watcher;
mod error;
mod forward;
mod gossip_streams;
mod gossip_transport;
mod group_majority;
mod group_reports;
mod leader_lookup;
mod link_pool;
mod member_server;
mod mesh;
mod overview;
mod own_report;
mod readiness;
mod seed_checks;
mod shard_directory;
mod shared_limits;
mod status_pages;
mod version_floor;

pub use error::MeshError;
pub use forward::{ForwardError, ForwardedRequest, forwarded_actor};
pub use group_reports::{GroupReports, fetch_report};
pub use identity::PeerIdentity;
pub use mesh::{JoiningMember, Mesh, random_id};
pub use overview::{ClusterOverview, GroupOverview, ReplicaOverview, collect_overview};
pub use own_report::ReportEncoder;
pub use readiness::ReadinessPage;
pub use shard_directory::ShardDirectory;
pub use shared_limits::{LimitOffer, OfferedLimits, fetch_seed_limits};
pub use status_pages::{StatusPages, router};
pub use version_floor::find_member_below;
