//! `loadtest run`: pushes and queries of a whole installation at once, judged by objectives.
//!
//! A `profile` is a list of traffic sources. `traffic` sends their requests on schedule, whether or not earlier ones
//! were answered. `summary` has the results and `objective` checks them. `local_cluster` starts and kills processes,
//! and `usage` and `memory` measure them.

mod args;
mod local_cluster;
mod memory;
mod objective;
mod profile;
mod summary;
mod traffic;
mod usage;

pub use args::ScenarioCommand;

use crate::verify::{VerifyFindings, verify_run};
use futures::future::try_join_all;
use local_cluster::LocalCluster;
use memory::{MemberMemory, watch_memory};
use std::process::ExitCode;
use summary::ScenarioReport;
use tokio::signal::unix::{SignalKind, signal};
use traffic::run_source;

/// 1 is for errors and lost rows, 2 for a wrong command line.
const EXIT_OBJECTIVE_MISSED: u8 = 3;

pub async fn run_scenario(mut command: ScenarioCommand) -> anyhow::Result<ExitCode> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    // Dropping the run stops its cluster.
    let report = tokio::select! {
        report = measure(&mut command) => report?,
        _ = interrupt.recv() => anyhow::bail!("interrupted"),
        _ = terminate.recv() => anyhow::bail!("terminated"),
    };
    print!("{report}");
    if let Some(path) = &command.json {
        crate::report::write_json(&report, path)?;
    }
    Ok(match (report.is_sound(), report.missed_objectives.is_empty()) {
        (false, _) => ExitCode::FAILURE,
        (true, false) => ExitCode::from(EXIT_OBJECTIVE_MISSED),
        (true, true) => ExitCode::SUCCESS,
    })
}

async fn measure(command: &mut ScenarioCommand) -> anyhow::Result<ScenarioReport> {
    let sources = command.select_sources()?;
    let generators: Vec<_> = sources.iter().map(|source| source.prepare_generator()).collect();
    let mut cluster = None;
    if let Some(program) = &command.start {
        let limits = command.profile.server_variables(command.scale);
        let started = cluster.insert(LocalCluster::start(program, command.base_port, limits).await?);
        (command.target.push, command.target.query) = (started.urls("distributor"), started.urls("querier"));
    }

    let command = &*command;
    let mut report = ScenarioReport::default();
    let watched = cluster.as_ref().filter(|_| command.flat_memory).map(LocalCluster::processes);
    let memory = async {
        anyhow::Ok(match &watched {
            Some(processes) => watch_memory(processes, command.period).await,
            None => Vec::new(),
        })
    };
    let chaos = async {
        match cluster.as_mut().zip(command.chaos) {
            Some((cluster, interval)) => cluster.kill_members(interval, command.period, command.seed).await,
            None => Ok(Vec::new()),
        }
    };
    let traffic =
        try_join_all(sources.iter().zip(&generators).map(|(source, corpus)| run_source(source, corpus, command)));
    let (results, killed, memory) = tokio::try_join!(traffic, chaos, memory)?;

    report.killed = killed;
    report.memory = memory;
    if let Some(cluster) = cluster.as_ref().filter(|_| command.flat_memory) {
        report.merges = Some(cluster.count_merges().await?);
    }
    if let Some(cluster) = cluster.as_ref().filter(|_| command.chaos.is_none()) {
        report.usage = cluster.flush_and_measure().await?;
    }
    for ((summary, pushed), corpus) in results.into_iter().zip(&generators) {
        report.sources.push(summary);
        if command.verify {
            let found = verify_run(corpus, &pushed, &command.target).await?;
            report.verify = Some(VerifyFindings::merge(report.verify.unwrap_or_default(), found));
        }
    }

    report.missed_objectives = command.slo.iter().flat_map(|objective| objective.misses(&report.sources)).collect();
    report.missed_objectives.extend(report.memory.iter().filter_map(MemberMemory::find_miss));
    if report.merges == Some(0) {
        report.missed_objectives.push("flat memory: the run ended before the first merge".to_owned());
    }
    Ok(report)
}
