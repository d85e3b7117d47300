//! `loadtest run`: pushes and queries of a whole installation at once, judged by objectives.
//!
//! A `profile` is a list of traffic sources. `traffic` sends their requests on schedule, whether or not earlier ones
//! were answered. `cdn` has the sources of a package index. `summary` has the results and `objective` checks them.
//! `local_cluster` starts and kills processes, and `usage`, `memory` and `backlog` measure them.

mod args;
mod backlog;
mod cdn;
mod local_cluster;
mod memory;
mod objective;
mod profile;
mod summary;
mod traffic;
mod usage;

pub use args::ScenarioCommand;

use crate::verify::{VerifyFindings, verify_run};
use backlog::watch_backlog;
use cdn::{CdnFindings, CdnRun};
use futures::future::try_join_all;
use local_cluster::LocalCluster;
use memory::{MemberMemory, watch_memory};
use profile::TrafficSource;
use std::process::ExitCode;
use std::sync::Arc;
use summary::{ScenarioReport, ServerSummary};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::Instant;
use traffic::run_source;
use usage::total_cpu_seconds;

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
    let generators: Vec<_> = sources.iter().map(TrafficSource::prepare_generator).collect();
    let mut cluster = None;
    if let Some(program) = &command.start {
        let started = cluster.insert(LocalCluster::start(program, command).await?);
        command.target.push = started.urls("distributor");
        command.target.query = started.urls("querier");
    }

    let command = &*command;
    let processes = cluster.as_ref().map(LocalCluster::processes).unwrap_or_default();
    let chaos = async {
        match cluster.as_mut().zip(command.chaos) {
            Some((cluster, interval)) => cluster.kill_members(interval, command.period, command.seed).await,
            None => Ok(Vec::new()),
        }
    };
    let cdn_run = Arc::new(CdnRun::start());
    let mut traffic = Vec::new();
    for (source, corpus) in sources.iter().zip(&generators) {
        traffic.push(run_source(source, corpus.as_ref(), &cdn_run, command));
    }
    let (results, killed, (server, memory)) =
        tokio::try_join!(try_join_all(traffic), chaos, watch_server(command, &processes))?;

    let mut report = ScenarioReport { server, memory, killed, ..ScenarioReport::default() };
    if let Some(cluster) = &cluster
        && command.watches_server()
    {
        report.merges = Some(cluster.count_merges().await?);
        report.usage = cluster.flush_and_measure().await?;
    }
    if sources.iter().any(TrafficSource::is_cdn) {
        report.cdn = Some(CdnFindings::collect(&cdn_run, &command.target).await?);
    }
    for ((summary, pushed), corpus) in results.into_iter().zip(&generators) {
        report.sources.push(summary);
        if let Some((pushed, corpus)) = pushed.zip(corpus.as_ref())
            && command.verify
        {
            let found = verify_run(corpus, &pushed, &command.target).await?;
            report.verify = Some(VerifyFindings::merge(report.verify.unwrap_or_default(), found));
        }
    }
    report.missed_objectives = find_misses(command, &report);
    Ok(report)
}

/// Measures the started processes, given by name and id, until the time of the run is over.
async fn watch_server(
    command: &ScenarioCommand,
    processes: &[(String, u32)],
) -> anyhow::Result<(Option<ServerSummary>, Vec<MemberMemory>)> {
    if !command.watches_server() {
        return Ok((None, Vec::new()));
    }
    let generator = [("loadtest".to_owned(), std::process::id())];
    let start = Instant::now();
    let server_before = total_cpu_seconds(processes);
    let generator_before = total_cpu_seconds(&generator);

    let (backlog, memory) = tokio::join!(
        watch_backlog(&command.target, processes, command.period),
        watch_memory(processes, command.period)
    );

    let seconds = start.elapsed().as_secs_f64();
    let server = ServerSummary {
        cores: (total_cpu_seconds(processes) - server_before) / seconds,
        generator_cores: (total_cpu_seconds(&generator) - generator_before) / seconds,
        backlog: backlog?,
    };
    Ok((Some(server), memory))
}

fn find_misses(command: &ScenarioCommand, report: &ScenarioReport) -> Vec<String> {
    let mut misses: Vec<_> = command.slo.iter().flat_map(|objective| objective.misses(report)).collect();
    if command.flat_memory {
        misses.extend(report.memory.iter().filter_map(MemberMemory::find_miss));
        if report.merges == Some(0) {
            misses.push("flat memory: the run ended before the first merge".to_owned());
        }
    }
    misses
}
