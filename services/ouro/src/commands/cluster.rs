//! Commands that size, set up, inspect and upgrade a cluster.

mod certs;
mod compactor;
mod convert;
mod dev;
mod drain;
mod plan;
mod queries;
mod recover;
mod ring;

pub use self::compactor::run_compactor_command;
pub use certs::run_certs_command;
pub use convert::{ConvertArgs, print_converted_limits};
pub use dev::run_cluster;
pub use drain::{DrainArgs, drain_members};
pub use kubernetes::{RolloutArgs, roll_out};
pub use plan::{PlanArgs, print_plan};
pub use queries::{QueriesArgs, run_queries_command};
pub use recover::{RecoverArgs, recover_groups};
pub use ring::{show_ring, show_shards};
