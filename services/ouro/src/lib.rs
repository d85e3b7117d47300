//! The program `ouro`: its command line, and its commands. The crate `server` has what runs without a command.
//!
//! - `command_line` lists the commands, and `args` has their arguments.
//! - `commands` runs them.
//! - `output` formats their results.

#[macro_use]
extern crate printing;

mod args;
mod command_line;
mod commands;
mod output;

pub use command_line::OuroArgs;
pub use server::OuroSettings;

use args::{CatalogSubcommand, RunArgs, ServeArgs};
use command_line::OuroCommand;
use commands::{access, cluster, rows, run_check, run_command, stored};
use model::Role;
use server::StartMode;
use std::process::ExitCode;
use telemetry::LogSettings;

/// Runs the command of the command line, or the server if there is none.
pub fn run(args: OuroArgs) -> ExitCode {
    let Some(command) = args.command else { return run_server(&args.serve, None) };
    match command {
        OuroCommand::Demo(args) => demo::run_demo(args),
        OuroCommand::Query(query) => run_command(rows::run_query(query)),
        OuroCommand::Changed(changed) => run_command(rows::show_changes(changed)),
        OuroCommand::Errors(errors) => run_command(rows::show_errors(errors)),
        OuroCommand::Health(health) if health.has_several_tenants() => {
            run_command(rows::show_health_of_tenants(health))
        }
        OuroCommand::Health(health) => run_command(rows::show_health(health.insight)),
        OuroCommand::Outages(outages) => run_command(rows::show_outages(outages)),
        OuroCommand::Labels(labels) => run_command(rows::show_labels(labels)),
        OuroCommand::Metrics(metrics) => run_command(rows::show_metrics(metrics)),
        OuroCommand::Import(import) => run_command(async move {
            // The command encodes rows itself, and an encoder logs its faults.
            telemetry::start_log(&LogSettings { level: "error".into(), ..LogSettings::default() })?;
            client::import_rows(*import).await
        }),
        OuroCommand::Export(export) => run_command(client::export_rows(export)),
        OuroCommand::Compare(args) => run_check(client::compare_answers(args), client::EXIT_UNPROVEN.into()),
        OuroCommand::Tail(tail) => run_command(rows::tail_lines(tail)),
        OuroCommand::Push(push) => run_command(client::push_lines(push)),
        OuroCommand::Agent(agent) => agent::run(&agent),
        OuroCommand::Why(show) => run_command(rows::show_refusals(show)),
        OuroCommand::Rules(command) => run_command(rows::run_rules_command(command)),
        OuroCommand::Services(command) => run_command(rows::run_services_command(command)),
        OuroCommand::Apply(args) => run_command(project_files::apply_projects(args)),
        OuroCommand::Projects(command) => run_command(project_files::run_projects_command(command)),
        OuroCommand::Login(login) => run_command(access::print_login(login)),
        OuroCommand::Tokens(command) => run_command(access::run_tokens_command(command)),
        OuroCommand::People(command) => run_command(access::run_people_command(command)),
        OuroCommand::Groups(command) => run_command(access::run_groups_command(command)),
        OuroCommand::Sessions(command) => run_command(access::run_sessions_command(command)),
        OuroCommand::Doctor(args) => run_check(doctor::run_doctor(args), doctor::EXIT_UNCHECKED.into()),
        OuroCommand::Kubernetes(command) => run_command(kubernetes::run_kubernetes_command(command)),
        OuroCommand::Ring(show) => run_command(cluster::show_ring(show)),
        OuroCommand::Shards(show) => run_command(cluster::show_shards(show)),
        OuroCommand::Queries(args) => run_command(cluster::run_queries_command(args)),
        OuroCommand::Recover(args) => run_command(cluster::recover_groups(args)),
        OuroCommand::Drain(drain) => run_command(cluster::drain_members(drain)),
        OuroCommand::Compactor(command) => run_command(cluster::run_compactor_command(command)),
        OuroCommand::Flush(server) => run_command(stored::flush_rows(server)),
        OuroCommand::Backup(backup) => run_command(stored::create_backup(backup)),
        OuroCommand::Restore(restore) => run_command(stored::restore_backup(restore)),
        OuroCommand::Inspect(inspect) => run_command(stored::inspect_object(inspect)),
        OuroCommand::Salvage(args) => run_command(async move { stored::salvage_journal(&args) }),
        OuroCommand::Verify(verify) => run_command(stored::verify_objects(verify)),
        OuroCommand::Catalog(CatalogSubcommand::Verify(verify)) => run_command(stored::verify_catalog(verify)),
        OuroCommand::Catalog(CatalogSubcommand::Adopt(adopt)) => run_command(stored::adopt_bucket(adopt)),
        OuroCommand::Catalog(CatalogSubcommand::Reclaim(reclaim)) => run_command(stored::reclaim_objects(reclaim)),
        OuroCommand::Catalog(CatalogSubcommand::Rebuild(rebuild)) => run_command(stored::rebuild_catalog(rebuild)),
        OuroCommand::Plan(args) => run_command(async move { cluster::print_plan(&args) }),
        OuroCommand::Convert(args) => run_command(async move { cluster::print_converted_limits(&args) }),
        OuroCommand::Rollout(args) => run_command(cluster::roll_out(args)),
        OuroCommand::Dev(dev) => run_command(cluster::run_cluster(dev)),
        OuroCommand::Certs(command) => run_command(async move { cluster::run_certs_command(&command) }),
        OuroCommand::Run(RunArgs { role, serve }) => run_server(&serve, Some(role)),
    }
}

fn run_server(args: &ServeArgs, role: Option<Role>) -> ExitCode {
    let mode = if args.print_settings {
        StartMode::PrintSettings
    } else if args.check {
        StartMode::Check
    } else {
        StartMode::Serve
    };
    server::run(args.sources(), args.fallback_config.as_deref(), role, mode)
}
