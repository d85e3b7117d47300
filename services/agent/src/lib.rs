//! `ouro agent`: collects the logs and metrics of a host or a Kubernetes node, and sends them.
//!
//! The sources and the queue are the crates in `crates/agent`. This one puts them together:
//!
//! - `args` has the command line, and `plan` turns it and the files into an `AgentPlan`, without starting anything.
//! - `dry_run` shows what the plan's jobs would make of a line or a target.
//! - `running` starts a plan, and stops it again.
//! - `status` shows the state of the sources and the queue: as a page, as metrics, and in the logs of the tenants.

mod args;
mod dry_run;
mod plan;
mod running;
mod status;

pub use args::AgentArgs;

use anyhow::Context;
use node::process::{EXIT_BAD_SETTINGS, print_failure};
use plan::AgentPlan;
use running::RunningAgent;
use std::process::ExitCode;
use tokio::signal::unix::{SignalKind, signal};

/// The agent shares its machine with the applications, and each thread costs memory.
const WORKER_THREADS: usize = 2;

pub fn run(args: &AgentArgs) -> ExitCode {
    let Some(plan) = read_plan(args) else { return ExitCode::from(EXIT_BAD_SETTINGS) };
    let result = if args.check {
        println!("{}", plan.summary());
        Ok(())
    } else if args.preview.dry_run {
        dry_run::print_preview(&plan, &args.preview)
    } else {
        serve(args, plan)
    };
    result.map_or_else(|error| print_failure(format!("{error:#}"), ExitCode::FAILURE), |()| ExitCode::SUCCESS)
}

/// Reads the files and prints the findings. Returns `None` if one is an error.
fn read_plan(args: &AgentArgs) -> Option<AgentPlan> {
    let (plan, findings) = AgentPlan::read(args, &|name| std::env::var(name).ok());
    findings.iter().for_each(|finding| eprintln!("{finding}"));
    (!findings.iter().any(|finding| finding.is_error())).then_some(plan)
}

fn serve(args: &AgentArgs, plan: AgentPlan) -> anyhow::Result<()> {
    telemetry::start_log(&plan.log)?;
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime.worker_threads(WORKER_THREADS).enable_all().build().context("cannot start threads")?;
    let result = runtime.block_on(run_until_signal(args, plan));
    // A thread may hang on a file system that no longer answers.
    runtime.shutdown_background();
    result
}

/// SIGHUP reads the files again. A reload is a restart within the process, so it loses and repeats nothing either.
async fn run_until_signal(args: &AgentArgs, plan: AgentPlan) -> anyhow::Result<()> {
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
            _ = hangup.recv() => match read_plan(args) {
                Some(plan) => {
                    tracing::info!("reloading the configuration");
                    agent.stop().await;
                    agent = RunningAgent::start(plan, &folder).await?;
                }
                None => tracing::error!("the configuration has errors; keeping the previous one"),
            },
        }
    };
    agent.stop().await;
    result
}
