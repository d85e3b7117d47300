//! `ouro agent`: collects the logs and metrics of a host or a Kubernetes node, and sends them.
//!
//! The sources and the queue are the crates in `crates/agent`. This one puts them together:
//!
//! - `args` has the command line, and `plan` turns it and the files into an `AgentPlan`, without starting anything.
//! - `dry_run` shows what the plan's jobs would make of a line or a target.
//! - `running` starts a plan, and stops it again.
//! - `status` shows the state of the sources and the queue: as a page, as metrics, and in the logs of the tenants.

#[macro_use]
extern crate printing;

mod args;
mod dry_run;
mod plan;
mod running;
mod status;

pub use args::AgentArgs;

use anyhow::Context;
use node::process::{EXIT_BAD_SETTINGS, print_failure};
use plan::{AgentPlan, PlanFiles};
use running::RunningAgent;
use std::path::Path;
use std::process::ExitCode;
use tokio::signal::unix::{SignalKind, signal};

/// The agent shares its machine with the applications, and each thread costs memory.
const WORKER_THREADS: usize = 2;

pub fn run(args: &AgentArgs) -> ExitCode {
    let mut files = PlanFiles::default();
    let Some(plan) = read_plan(args, &mut files) else { return ExitCode::from(EXIT_BAD_SETTINGS) };
    let result = if args.check {
        println!("{}", plan.summary());
        Ok(())
    } else if args.preview.dry_run {
        dry_run::print_preview(&plan, &args.preview)
    } else {
        serve(args, plan, files)
    };
    result.map_or_else(|error| print_failure(format!("{error:#}"), ExitCode::FAILURE), |()| ExitCode::SUCCESS)
}

/// Reads the files and prints the findings. Returns `None` if one is an error.
fn read_plan(args: &AgentArgs, files: &mut PlanFiles) -> Option<AgentPlan> {
    let (plan, findings) = AgentPlan::read(args, &|name| std::env::var(name).ok(), files);
    findings.iter().for_each(|finding| eprintln!("{finding}"));
    (!findings.iter().any(|finding| finding.is_error())).then_some(plan)
}

fn serve(args: &AgentArgs, plan: AgentPlan, files: PlanFiles) -> anyhow::Result<()> {
    telemetry::start_log(&plan.log)?;
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime.worker_threads(WORKER_THREADS).enable_all().build().context("cannot start threads")?;
    let result = runtime.block_on(run_until_signal(args, plan, files));
    // A thread may hang on a file system that no longer answers.
    runtime.shutdown_background();
    result
}

async fn run_until_signal(args: &AgentArgs, plan: AgentPlan, mut files: PlanFiles) -> anyhow::Result<()> {
    let mut hangup = signal(SignalKind::hangup())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let folder = args.data_folder(&|name| std::env::var(name).ok());
    let mut agent = RunningAgent::start(plan, &folder).await?;
    let result = loop {
        tokio::select! {
            _ = interrupt.recv() => break Ok(()),
            _ = terminate.recv() => break Ok(()),
            error = agent.failed() => break Err(error),
            _ = hangup.recv() => agent = reload(agent, args, &mut files, &folder).await?,
        }
    };
    agent.stop().await;
    result
}

/// Reads the files again. A reload is a restart within the process, so it loses and repeats nothing either.
async fn reload(
    mut agent: RunningAgent,
    args: &AgentArgs,
    files: &mut PlanFiles,
    folder: &Path,
) -> anyhow::Result<RunningAgent> {
    let mut new_files = PlanFiles::default();
    let plan = read_plan(args, &mut new_files);
    agent.set_reload_error(plan.is_none().then_some("the new one has errors, which the agent's log and --check name"));
    // A restart closes the connections of senders, and some never connect again.
    let Some(plan) = plan.filter(|_| new_files != *files) else { return Ok(agent) };
    tracing::info!("reloading the configuration");
    agent.stop().await;
    match RunningAgent::start(plan, folder).await {
        Ok(agent) => {
            *files = new_files;
            Ok(agent)
        }
        Err(error) => {
            let previous = read_plan(args, files).context("the previous configuration has errors too")?;
            let mut agent = RunningAgent::start(previous, folder).await?;
            agent.set_reload_error(Some(&format!("{error:#}")));
            Ok(agent)
        }
    }
}
