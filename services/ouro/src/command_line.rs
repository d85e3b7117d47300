//! Parses the command line, and lists the commands in the help.

use crate::args::{
    BackupArgs, CatalogSubcommand, CertsSubcommand, CompactorSubcommand, DevArgs, GroupsSubcommand, HealthArgs,
    InsightArgs, InspectArgs, LabelsArgs, LoginArgs, MetricsArgs, OutagesArgs, PeopleSubcommand, QueryArgs,
    RestoreArgs, RunArgs, SalvageArgs, ServeArgs, SessionsSubcommand, ShowArgs, TailArgs, TokensSubcommand, VerifyArgs,
};
use crate::commands::cluster::{ConvertArgs, DrainArgs, PlanArgs, QueriesArgs, RecoverArgs, RolloutArgs};
use crate::commands::rows::{RulesSubcommand, ServicesSubcommand};
use agent::AgentArgs;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use client::{CompareArgs, ConnectionArgs, ExportArgs, ImportArgs, PushArgs};
use demo::DemoArgs;
use doctor::DoctorArgs;
use kubernetes::KubernetesSubcommand;

/// A multi-tenant store for logs, metrics and traces.
///
/// Without a command, starts a server with all roles in one process. It needs no configuration.
#[derive(Debug, Parser)]
#[command(version = env!("BUILT_VERSION"), args_conflicts_with_subcommands = true)]
pub struct OuroArgs {
    #[command(subcommand)]
    pub command: Option<OuroCommand>,
    #[command(flatten)]
    pub serve: ServeArgs,
}

/// Commands by topic.
const COMMAND_GROUPS: [(&str, &[&str]); 4] = [
    (
        "Commands",
        &[
            "demo", "agent", "push", "health", "outages", "errors", "changed", "query", "tail", "labels", "metrics",
            "export", "import", "why", "rules", "services", "apply", "projects",
        ],
    ),
    ("Access", &["login", "tokens", "people", "groups", "sessions"]),
    (
        "Clusters",
        &[
            "plan",
            "convert",
            "dev",
            "run",
            "certs",
            "doctor",
            "ring",
            "shards",
            "queries",
            "drain",
            "recover",
            "compactor",
            "kubernetes",
            "rollout",
        ],
    ),
    ("Stored data", &["compare", "flush", "backup", "restore", "inspect", "verify", "salvage", "catalog"]),
];

impl OuroArgs {
    pub fn parse_command_line() -> OuroArgs {
        let matches = group_commands(OuroArgs::command()).get_matches();
        OuroArgs::from_arg_matches(&matches).unwrap_or_else(|error| error.exit())
    }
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

#[derive(Debug, Subcommand)]
pub enum OuroCommand {
    /// Try Ouro: start a temporary server with made-up data.
    Demo(DemoArgs),
    /// Collect the logs and metrics of a host or a Kubernetes node, and send them.
    Agent(AgentArgs),
    /// Send lines from a file or standard input.
    Push(PushArgs),
    /// Show how each service is doing, and what that rests on.
    Health(HealthArgs),
    /// List the open and past outages of services, with their causes.
    Outages(OutagesArgs),
    /// Count recent errors by service and message.
    Errors(InsightArgs),
    /// Show which log messages are new or unusual, and since when.
    Changed(InsightArgs),
    /// Run a LogQL, PromQL or TraceQL query, or show a trace.
    Query(QueryArgs),
    /// Show new lines of a LogQL query as they arrive.
    Tail(TailArgs),
    /// List the labels of log lines, and their values.
    Labels(LabelsArgs),
    /// List metrics with their type and description.
    Metrics(MetricsArgs),
    /// Export lines, samples or aggregates as Parquet or CSV, or spans as OTLP.
    Export(ExportArgs),
    /// Import the history of Prometheus, Mimir, Thanos or Loki.
    Import(Box<ImportArgs>),
    /// Ask Ouro and the system that it replaces the same queries, and show the differences.
    Compare(CompareArgs),
    /// Show why lines, samples or spans of the last hours were not stored, or a counter is not trusted.
    Why(ShowArgs),
    /// Check, test, upload and list recording and alerting rules.
    #[command(subcommand)]
    Rules(RulesSubcommand),
    /// List the services that pages and reports show, and keep them in a file.
    #[command(subcommand)]
    Services(ServicesSubcommand),
    /// Make the installation match the files of its projects.
    Apply(project_files::ApplyArgs),
    /// List the projects, or write the present state as their files.
    #[command(subcommand)]
    Projects(project_files::ProjectsSubcommand),
    /// On the server's machine: print a link or a token for the administrator.
    Login(LoginArgs),
    /// Create, list and revoke tokens for programs.
    #[command(subcommand)]
    Tokens(TokensSubcommand),
    /// Invite, list and remove people, and end all access of one who leaves.
    #[command(subcommand)]
    People(PeopleSubcommand),
    /// Give groups of people rights for tenants.
    #[command(subcommand)]
    Groups(GroupsSubcommand),
    /// List and end the sessions of people.
    #[command(subcommand)]
    Sessions(SessionsSubcommand),
    /// Check a running installation, and say what to do about each finding.
    Doctor(DoctorArgs),
    /// List the members of a cluster.
    Ring(ShowArgs),
    /// List the shards of a cluster with leader, replicas and lag.
    Shards(ShowArgs),
    /// List the queries that run now, or stop one.
    Queries(QueriesArgs),
    /// Move all replicas away from ingesters, so that they can be removed.
    Drain(DrainArgs),
    /// Let shards continue whose ingesters are lost for good.
    Recover(RecoverArgs),
    /// The hooks, the supervisor and the test of the Helm chart.
    #[command(subcommand)]
    Kubernetes(KubernetesSubcommand),
    /// In Kubernetes: enlarge volumes, and restart outdated ingesters one by one.
    Rollout(RolloutArgs),
    /// Estimate the replicas, resources and monthly cost of a cluster.
    Plan(PlanArgs),
    /// Print the limits and retentions of Loki and Mimir as settings.
    Convert(ConvertArgs),
    /// Show the work of the compactor, or delete a tenant.
    #[command(subcommand)]
    Compactor(CompactorSubcommand),
    /// Write all acknowledged rows to the object store, and wait until they are there.
    Flush(ConnectionArgs),
    /// Copy all rows, tokens and dashboards of a running server or cluster to a repository.
    Backup(BackupArgs),
    /// Fill an empty object store from a backup, or list, check and delete backups.
    Restore(RestoreArgs),
    /// Show the contents of a segment or block, and the size of each part.
    Inspect(InspectArgs),
    /// Read whole segments and blocks, and report damaged ones.
    Verify(VerifyArgs),
    /// Save what is readable of a stopped server's damaged journal, and show what is lost.
    Salvage(SalvageArgs),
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

#[cfg(test)]
mod tests {
    use super::*;
    use settings::SettingsSources;

    fn env_variables(command: &clap::Command) -> Vec<String> {
        let own =
            command.get_arguments().filter_map(|arg| arg.get_env()).map(|name| name.to_string_lossy().into_owned());
        own.chain(command.get_subcommands().flat_map(env_variables)).collect()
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
    fn what_cannot_be_undone_is_refused_if_it_would_go_beyond_what_it_names() {
        for (command, is_valid) in [
            ("compactor expired --confirm", false),
            ("compactor expired --confirm --tenant a", false),
            ("compactor expired --confirm --of a", true),
            ("compactor expired --confirm --of a --all-tenants", false),
            ("compactor expired --confirm --all-tenants", true),
            ("compactor expired --confirm --all-tenants --tenant a", false),
            ("compactor expired --confirm --clock", true),
            ("compactor delete-tenant a --yes --tenant b", false),
            ("catalog reclaim --discard --force", true),
            ("catalog reclaim --discard --force --tenant a", false),
            ("catalog adopt --force --tenant a", false),
            ("recover --yes --tenant a", false),
        ] {
            let matches = OuroArgs::command().try_get_matches_from(format!("ouro {command}").split(' '));
            assert_eq!(matches.is_ok(), is_valid, "{command}");
        }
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
