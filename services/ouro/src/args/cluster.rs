//! The arguments of `ouro dev`, `ouro certs` and `ouro compactor`.

use super::shared::ShowArgs;
use clap::Subcommand;
use model::Role;
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub struct DevArgs {
    /// Number of ingesters.
    #[arg(long, default_value_t = 3)]
    pub ingesters: usize,
    /// Number of zones that members are distributed over.
    #[arg(long, default_value_t = 3)]
    pub zones: usize,
    /// Number of distributors.
    #[arg(long, default_value_t = 1)]
    pub distributors: usize,
    /// Number of queriers.
    #[arg(long, default_value_t = 1)]
    pub queriers: usize,
    /// Folder for the certificates, settings, logs and data of the cluster.
    #[arg(long, default_value = "dev-data")]
    pub data: PathBuf,
    /// First port. Members use up to 200 ports from here on.
    #[arg(long, default_value_t = 3200)]
    pub base_port: u16,
    /// Print one line of JSON with the URLs for pushes and queries, and the members.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Subcommand)]
pub enum CertsSubcommand {
    /// Create the authority, ca.crt and ca.key, unless it exists.
    Init {
        /// Folder for the files.
        #[arg(long, default_value = "certs")]
        dir: PathBuf,
        /// Name of the cluster. Members of other clusters are rejected.
        #[arg(long, default_value = "ouro")]
        cluster: String,
    },
    /// Create the certificate and key of a member, NAME.crt and NAME.key, unless there is one that is valid for at
    /// least a third of --days.
    Issue(IssueArgs),
}

#[derive(Debug, clap::Args)]
pub struct IssueArgs {
    /// distributor, ingester, querier, compactor or ruler.
    pub role: Role,
    /// Name of the member, unique in the cluster.
    pub name: String,
    /// Folder with the authority, and for the new files.
    #[arg(long, default_value = "certs")]
    pub dir: PathBuf,
    /// Validity in days.
    #[arg(long, default_value_t = 90)]
    pub days: u32,
    /// Additional DNS name or address, for other programs; may be repeated.
    #[arg(long = "host")]
    pub hosts: Vec<String>,
}

#[derive(Debug, Subcommand)]
pub enum CompactorSubcommand {
    /// Show the current merge, remaining work, and totals since the start.
    Status(ShowArgs),
    /// List objects that have passed their retention, and rows that wait to be destroyed after a change. With --logs,
    /// --metrics or --traces: the objects under another retention.
    Expired(ExpiredArgs),
    /// Delete all current rows of a tenant, or show the progress. Without --yes, only shows how many rows there are.
    DeleteTenant(DeleteTenantArgs),
}

#[derive(Debug, clap::Args)]
pub struct DeleteTenantArgs {
    pub name: String,
    /// Delete the rows. They are hidden at once. This cannot be undone once the compactor has started.
    #[arg(long, conflicts_with = "tenant")]
    pub yes: bool,
    #[command(flatten)]
    pub show: ShowArgs,
}

#[derive(Debug, clap::Args)]
pub struct ExpiredArgs {
    /// Retention of logs to assume, such as 48h or 7d [default: as in the settings].
    #[arg(long)]
    pub logs: Option<String>,
    /// Retention of metrics to assume [default: as in the settings].
    #[arg(long)]
    pub metrics: Option<String>,
    /// Retention of traces to assume [default: as in the settings].
    #[arg(long)]
    pub traces: Option<String>,
    /// Only this tenant.
    #[arg(long, value_parser = model::TenantId::new, group = "scope")]
    pub of: Option<model::TenantId>,
    /// Let the compactor destroy the rows that wait, without the rest of compactor.retention_delay. This cannot be
    /// undone, and needs --of, --clock or --all-tenants.
    #[arg(long, conflicts_with_all = ["logs", "metrics", "traces"], requires = "scope")]
    pub confirm: bool,
    /// Confirm only that the clock is right after a jump.
    #[arg(long, group = "scope", requires = "confirm", conflicts_with = "tenant")]
    pub clock: bool,
    /// Confirm the changes of all tenants, and the clock.
    #[arg(long, group = "scope", requires = "confirm", conflicts_with = "tenant")]
    pub all_tenants: bool,
    #[command(flatten)]
    pub show: ShowArgs,
}
