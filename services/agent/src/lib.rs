//! `ouro agent`: collects the logs and metrics of a host or a Kubernetes node, and sends them.
//!
//! The sources and the queue are the crates in `crates/agent`. This one puts them together:
//!
//! - `args` has the command line, and `plan` turns it and the files into an `AgentPlan`, without starting anything.
//! - `alloy` translates Alloy's file for the plan.
//! - `dry_run` shows what the plan's jobs would make of a line or a target.
//! - `running` starts a plan, applies the changes of the next one, and stops.
//! - `status` shows the state of the sources and the queue: as a page, as metrics, and in the logs of the tenants.

#[macro_use]
extern crate printing;

mod alloy;
mod args;
mod dry_run;
mod plan;
mod running;
mod status;

pub use alloy::AlloyTranslation;
pub use args::AgentArgs;

use anyhow::Context;
use node::process::{EXIT_BAD_SETTINGS, print_failure};
use plan::AgentPlan;
use running::RunningAgent;
use std::process::ExitCode;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

/// The agent shares its machine with the applications, and each thread costs memory.
const WORKER_THREADS: usize = 2;

pub fn run(args: &AgentArgs) -> ExitCode {
    let Ok(plan) = read_plan(args) else { return ExitCode::from(EXIT_BAD_SETTINGS) };
    let result = if args.check {
        println!("{}", plan.summary());
        Ok(())
    } else if let Some(text) = &plan.printed_translation {
        printing::print_document(text);
        Ok(())
    } else if args.preview.dry_run {
        dry_run::print_preview(&plan, &args.preview)
    } else {
        serve(args, plan)
    };
    result.map_or_else(|error| print_failure(format!("{error:#}"), ExitCode::FAILURE), |()| ExitCode::SUCCESS)
}

/// Reads the files and prints the findings. Fails with those that are errors.
fn read_plan(args: &AgentArgs) -> Result<AgentPlan, String> {
    let (plan, findings) = AgentPlan::read(args, &|name| std::env::var(name).ok());
    findings.iter().for_each(|finding| eprintln!("{finding}"));
    let errors: Vec<String> = findings.iter().filter(|finding| finding.is_error()).map(ToString::to_string).collect();
    if errors.is_empty() { Ok(plan) } else { Err(errors.join("\n")) }
}

fn serve(args: &AgentArgs, plan: AgentPlan) -> anyhow::Result<()> {
    telemetry::start_log(&plan.log)?;
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime.worker_threads(WORKER_THREADS).enable_all().build().context("cannot start threads")?;
    node::process::run_until_exit(runtime, run_until_signal(args, plan))
}

async fn run_until_signal(args: &AgentArgs, plan: AgentPlan) -> anyhow::Result<()> {
    let mut hangup = signal(SignalKind::hangup())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let folder = args.data_folder(&|name| std::env::var(name).ok());
    let (reloads, mut reload_requests) = mpsc::channel(1);
    let mut agent = RunningAgent::start(plan, &folder, reloads).await?;

    let result = loop {
        tokio::select! {
            _ = interrupt.recv() => break Ok(()),
            _ = terminate.recv() => break Ok(()),
            error = agent.supervise() => break Err(error),
            _ = hangup.recv() => drop(agent.reload(read_plan(args)).await),
            // The client may have stopped waiting.
            Some(reply) = reload_requests.recv() => drop(reply.send(agent.reload(read_plan(args)).await)),
        }
    };
    agent.stop().await;
    result
}
