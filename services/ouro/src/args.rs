//! Command-line arguments.

mod access;
mod backup;

pub use access::{GroupsSubcommand, LoginArgs, ScopeArgs, SessionsSubcommand, TokensSubcommand};
pub use backup::{BackupArgs, RepositoryArgs, RestoreArgs};
pub use client::ConnectionArgs;

use crate::commands::DrainArgs;
use crate::plan::PlanArgs;
use crate::rollout::RolloutArgs;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use client::{ExportArgs, PushArgs};
use model::Role;
use settings::SettingsSources;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

/// A multi-tenant store for logs and metrics.
///
/// Without a command, starts a server with all roles in one process. It needs no configuration.
#[derive(Debug, Parser)]
#[command(version, args_conflicts_with_subcommands = true)]
pub struct OuroArgs {
    #[command(subcommand)]
    pub command: Option<OuroCommand>,
    #[command(flatten)]
    pub serve: ServeArgs,
}

#[derive(Debug, clap::Args)]
pub struct ServeArgs {
    /// Settings file, .toml or .yaml.
    #[arg(long)]
    config: Option<PathBuf>,
    /// Data folder [default: ./data].
    #[arg(long)]
    data: Option<String>,
    /// Address of the HTTP API [default: 127.0.0.1:3100; members of a cluster: 3101 to 3105].
    #[arg(long)]
    listen: Option<String>,
    /// open: anyone can act as any tenant; tokens: requests need a token or a sign-in [default: open].
    #[arg(long, value_name = "MODE")]
    access: Option<String>,
    /// Log level (error, warn, info, debug, trace, off) or a filter directive of `tracing`.
    #[arg(long)]
    log: Option<String>,
    /// Print the effective settings and exit.
    #[arg(long)]
    pub print_settings: bool,
    /// Check the settings and the files and folders that they name, and exit.
    #[arg(long)]
    pub check: bool,
}

/// Commands by topic.
const COMMAND_GROUPS: [(&str, &[&str]); 4] = [
    ("Commands", &["push", "errors", "changed", "query", "tail", "labels", "metrics", "export", "why", "rules"]),
    ("Access", &["login", "tokens", "groups", "sessions"]),
    ("Clusters", &["plan", "dev", "run", "certs", "ring", "shards", "drain", "rollout", "compactor"]),
    ("Stored data", &["backup", "restore", "inspect", "verify", "catalog"]),
];

impl OuroArgs {
    pub fn parse_command_line() -> OuroArgs {
        let matches = group_commands(OuroArgs::command()).get_matches_from(with_role_of_name(std::env::args_os()));
        OuroArgs::from_arg_matches(&matches).unwrap_or_else(|error| error.exit())
    }
}

/// Makes a link with a name such as `ouro-ingester` act as `ouro run ingester`.
fn with_role_of_name(args: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut args: Vec<OsString> = args.collect();
    let name = args.first().and_then(|program| Path::new(program).file_name()?.to_str()?.strip_prefix("ouro-"));
    let asks_version = args.get(1).is_some_and(|first| first == "--version" || first == "-V");
    if !asks_version && let Some(role) = name.and_then(|name| name.parse::<Role>().ok()) {
        args.splice(..1, ["ouro".into(), "run".into(), role.to_string().into()]);
    }
    args
}

/// Lists the commands in groups. The list has no empty lines, because programs read it up to the first one.
fn group_commands(command: clap::Command) -> clap::Command {
    let mut list = String::new();
    for (title, names) in COMMAND_GROUPS {
        list += &format!("{title}:\n");
        for name in names {
            let about = command.find_subcommand(name).and_then(clap::Command::get_about).unwrap_or_default();
            list += &format!("  {name:<10} {about}\n");
        }
    }
    command.help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{list}\nOptions of the server:\n{{options}}"
    ))
}

impl ServeArgs {
    /// Returns the sources of the settings. Later ones override earlier ones: defaults, file, `OURO_…` variables,
    /// flags.
    pub fn sources(&self) -> SettingsSources {
        SettingsSources::default()
            .with_file(self.config.as_deref())
            .with_environment()
            .with_flag("data", self.data.clone())
            .with_flag("listen", self.listen.clone())
            .with_flag("access.mode", self.access.clone())
            .with_flag("log.level", self.log.clone())
    }
}

#[derive(Debug, Subcommand)]
pub enum OuroCommand {
    /// Send lines from a file or standard input.
    Push(PushArgs),
    /// Count recent errors by service and message.
    Errors(InsightArgs),
    /// Show which log messages are new or unusual, and since when.
    Changed(InsightArgs),
    /// Run a LogQL or PromQL query.
    Query(QueryArgs),
    /// Show new lines of a LogQL query as they arrive.
    Tail(TailArgs),
    /// List the labels of log lines, and their values.
    Labels(LabelsArgs),
    /// List metrics with their type and description.
    Metrics(MetricsArgs),
    /// Export the lines or samples of a time range to a Parquet file.
    Export(ExportArgs),
    /// Show why lines or samples of the last hours were not stored.
    Why(ShowArgs),
    /// Check, test, upload and list recording and alerting rules.
    #[command(subcommand)]
    Rules(crate::commands::RulesSubcommand),
    /// On the server's machine: print a link or a token for the administrator.
    Login(LoginArgs),
    /// Create, list and revoke tokens for programs.
    #[command(subcommand)]
    Tokens(TokensSubcommand),
    /// Give groups of people rights for tenants.
    #[command(subcommand)]
    Groups(GroupsSubcommand),
    /// List and end the sessions of people.
    #[command(subcommand)]
    Sessions(SessionsSubcommand),
    /// List the members of a cluster.
    Ring(ShowArgs),
    /// List the shards of a cluster with leader, replicas and lag.
    Shards(ShowArgs),
    /// Move all replicas away from ingesters, so that they can be removed.
    Drain(DrainArgs),
    /// In Kubernetes: enlarge volumes, and restart outdated ingesters one by one.
    Rollout(RolloutArgs),
    /// Estimate the replicas, resources and monthly cost of a cluster.
    Plan(PlanArgs),
    /// Show the work of the compactor, or delete a tenant.
    #[command(subcommand)]
    Compactor(CompactorSubcommand),
    /// Copy all rows, tokens and dashboards of a running server or cluster to a repository.
    Backup(BackupArgs),
    /// Fill an empty object store from a backup, or list and check backups.
    Restore(RestoreArgs),
    /// Show the contents of a segment or block, and the size of each part.
    Inspect(InspectArgs),
    /// Read whole segments and blocks, and report damaged ones.
    Verify(VerifyArgs),
    /// Check or rebuild the catalog, the list of all segments and blocks.
    #[command(subcommand)]
    Catalog(CatalogSubcommand),
    /// Run a cluster on this machine, with one process for each member and mutual TLS.
    Dev(DevArgs),
    /// Create a certificate authority and certificates for cluster members.
    #[command(subcommand)]
    Certs(CertsSubcommand),
    /// Run one service as a member of a cluster.
    Run(RunArgs),
}

#[derive(Debug, clap::Args)]
pub struct ShowArgs {
    /// Print the server's JSON response.
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub server: ConnectionArgs,
}

#[derive(Debug, Subcommand)]
pub enum CompactorSubcommand {
    /// Show the current merge, remaining work, and totals since the start.
    Status(ShowArgs),
    /// List objects that have passed their retention and will be removed next. With --logs or --metrics: under another
    /// retention.
    Expired(ExpiredArgs),
    /// Delete all current rows of a tenant, or show the progress. Without --yes, only shows how many rows there are.
    DeleteTenant(DeleteTenantArgs),
}

#[derive(Debug, clap::Args)]
pub struct DeleteTenantArgs {
    pub name: String,
    /// Delete the rows. They are hidden at once. This cannot be undone once the compactor has started.
    #[arg(long)]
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
    /// Only show objects of this tenant.
    #[arg(long)]
    pub of: Option<String>,
    #[command(flatten)]
    pub show: ShowArgs,
}

#[derive(Debug, clap::Args)]
pub struct InspectArgs {
    /// A file, a URL such as s3://bucket/segments/…, or the name of an object in the configured store.
    pub object: String,
    /// Also show small parts.
    #[arg(long)]
    pub all: bool,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, clap::Args)]
pub struct VerifyArgs {
    /// Files, URLs, or names of objects in the configured store [default: all objects in it].
    pub objects: Vec<String>,
    /// Only check that no object contains rows of this tenant, for example after it was deleted.
    #[arg(long, value_name = "TENANT")]
    pub without: Option<String>,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Subcommand)]
pub enum CatalogSubcommand {
    /// Compare the catalog with the bucket: every object exists and is undamaged, and no log entry is in two segments.
    Verify(CatalogVerifyArgs),
    /// Show the catalog that can be rebuilt from the bucket. With --lost, new ingesters start with it.
    Rebuild(CatalogRebuildArgs),
    /// Make a running installation the owner of a bucket that does not match it (fault bucket_owner).
    ///
    /// The installation keeps its catalog. The compactor then deletes all segments and blocks that this catalog does
    /// not list, and objects that the bucket lacks stay missing. The previous owner must be stopped. To continue with
    /// the rows in the bucket instead, start with empty disks.
    Adopt(CatalogAdoptArgs),
}

#[derive(Debug, clap::Args)]
pub struct CatalogAdoptArgs {
    /// Confirm that the rows of any other installation in the bucket may be deleted.
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub server: ConnectionArgs,
}

#[derive(Debug, clap::Args)]
pub struct CatalogRebuildArgs {
    /// Confirm that the ingesters with the catalog are lost for good, with their disks, so that new ones can start.
    #[arg(long)]
    pub lost: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, clap::Args)]
pub struct CatalogVerifyArgs {
    /// Do not read the objects; only check that they exist with the expected size.
    #[arg(long)]
    pub quick: bool,
    #[command(flatten)]
    pub store: StoreArgs,
    #[command(flatten)]
    pub server: ConnectionArgs,
}

/// The location of the object store.
#[derive(Debug, clap::Args)]
pub struct StoreArgs {
    /// Settings file of any role; `objects` and `data` are read from it.
    #[arg(long)]
    pub config: Option<PathBuf>,
    /// Data folder [default: ./data].
    #[arg(long)]
    pub data: Option<String>,
}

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

#[derive(Debug, clap::Args)]
pub struct RunArgs {
    /// distributor, ingester, querier, compactor or ruler.
    pub role: Role,
    #[command(flatten)]
    pub serve: ServeArgs,
}

/// The server, the tenant and the time range.
#[derive(Debug, clap::Args)]
pub struct LookbackArgs {
    /// How far back: 30m, 1h, 7d.
    #[arg(long, default_value = "1h")]
    pub since: String,
    #[command(flatten)]
    pub server: ConnectionArgs,
}

impl LookbackArgs {
    pub fn no_rows_message(&self, what: &str) -> String {
        let tenant = self.server.describe_tenant();
        let is_own_or_unknown = self.server.tenant_name().is_none_or(|name| name == model::tenant::OURO_TENANT);
        let own = if is_own_or_unknown { "" } else { "; use --tenant ouro for those of Ouro itself" };
        format!("{tenant} has no {what} in the last {}; use --since for a longer range{own}", self.since)
    }
}

#[derive(Debug, clap::Args)]
pub struct InsightArgs {
    /// Only show messages of this service.
    pub service: Option<String>,
    /// Maximum number of messages.
    #[arg(long, default_value_t = 20)]
    pub limit: usize,
    #[command(flatten)]
    pub look: LookbackArgs,
}

#[derive(Debug, clap::Args)]
pub struct LabelsArgs {
    /// Show all values of this label.
    pub name: Option<String>,
    #[command(flatten)]
    pub look: LookbackArgs,
}

#[derive(Debug, clap::Args)]
pub struct MetricsArgs {
    /// Only list metrics with this word in their name.
    pub word: Option<String>,
    #[command(flatten)]
    pub look: LookbackArgs,
}

#[derive(Debug, clap::Args)]
pub struct QueryArgs {
    /// The query, such as `rate(http_requests_total[5m])` or `{service="ouro"} |= "flushed"`.
    pub query: String,
    /// How far back: 30m, 1h, 2d [default: 1h for logs, the current value for metrics].
    #[arg(long)]
    pub since: Option<String>,
    /// Maximum number of lines.
    #[arg(long, default_value_t = 100)]
    pub limit: u32,
    /// Print the server's JSON response.
    #[arg(long)]
    pub json: bool,
    /// Treat the query as LogQL.
    #[arg(long, conflicts_with = "metrics")]
    pub logs: bool,
    /// Treat the query as PromQL.
    #[arg(long)]
    pub metrics: bool,
    #[command(flatten)]
    pub server: ConnectionArgs,
}

#[derive(Debug, clap::Args)]
pub struct TailArgs {
    /// The query, such as `{service="ouro"}`.
    pub query: String,
    /// How far back to start.
    #[arg(long, default_value = "1m")]
    pub since: String,
    /// Print each line as a JSON object.
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub server: ConnectionArgs,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn env_variables(command: &clap::Command) -> Vec<String> {
        let own =
            command.get_arguments().filter_map(|arg| arg.get_env()).map(|name| name.to_string_lossy().into_owned());
        own.chain(command.get_subcommands().flat_map(env_variables)).collect()
    }

    #[test]
    fn a_link_with_the_name_of_a_role_runs_it() {
        for (program, expected) in [
            ("/usr/bin/ouro-ingester", "ouro run ingester --check"),
            ("ouro-ruler", "ouro run ruler --check"),
            ("ouro-0.1.0", "ouro-0.1.0 --check"),
            ("ouro-querier/ouro", "ouro-querier/ouro --check"),
        ] {
            let args = with_role_of_name([program, "--check"].map(OsString::from).into_iter());
            assert_eq!(args.join(std::ffi::OsStr::new(" ")), expected);
        }
        let version = ["ouro-ingester", "--version"];
        assert_eq!(with_role_of_name(version.map(OsString::from).into_iter()), version);
    }

    #[test]
    fn each_command_is_in_one_group() {
        let mut grouped: Vec<&str> = COMMAND_GROUPS.iter().flat_map(|(_, names)| *names).copied().collect();
        grouped.sort_unstable();
        let command = OuroArgs::command();
        let mut all: Vec<&str> = command.get_subcommands().map(clap::Command::get_name).collect();
        all.sort_unstable();
        assert_eq!(grouped, all);
        let help = group_commands(command).render_help().to_string();
        assert!(help.contains("\n  errors     Count recent errors by service and message\n"), "{help}");
        assert!(help.contains("--config"), "{help}");
    }

    #[test]
    fn client_variables_are_not_server_settings() {
        for name in env_variables(&OuroArgs::command()) {
            let sources =
                SettingsSources::default().with_variables([(name.clone(), "http://127.0.0.1:3100".to_owned())]);
            sources.load::<crate::OuroSettings>().expect("loads");
            assert_eq!(
                sources.warnings(),
                Vec::<String>::new(),
                "add {name} to the client's variables of crates/base/settings"
            );
        }
    }
}
