//! `loadtest run`: pushes and queries of a whole installation at once, judged by objectives.
//!
//! A `profile` is a list of traffic sources. `traffic` sends their requests on schedule, whether or not earlier ones
//! were answered. `cdn` has the sources of a package index. `summary` has the results and `objective` checks them.
//! `local_cluster` starts and kills processes, and `usage`, `memory` and `backlog` measure them.
//! `proof` judges a long run with an outage, and `rate_search` chooses the rates of several short ones.

mod args;
mod backlog;
mod cdn;
mod local_cluster;
mod memory;
mod objective;
mod profile;
mod proof;
mod rate_search;
mod summary;
mod traffic;
mod usage;

pub use args::ScenarioCommand;

use crate::verify::{VerifyFindings, verify_run};
use backlog::watch_backlog;
use cdn::{CdnFindings, CdnRun, save_exact_rules, watch_pressure};
use futures::future::try_join_all;
use local_cluster::LocalCluster;
use memory::{MAX_GROWTH_PERCENT, MemberMemory, SHORT_PROOF_GROWTH_PERCENT, watch_memory};
use model::lock;
use profile::TrafficSource;
use proof::find_proof_misses;
use rate_search::RateSearch;
use serde::Serialize;
use std::fmt::Display;
use std::process::ExitCode;
use std::sync::Arc;
use summary::{ScenarioReport, ServerSummary};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::Instant;
use traffic::run_source;
use usage::{ServerProcesses, process_cpu_seconds};

/// 1 is for errors and lost rows, 2 for a wrong command line.
const EXIT_OBJECTIVE_MISSED: u8 = 3;

pub async fn run_scenario(mut command: ScenarioCommand) -> anyhow::Result<ExitCode> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    command.apply_implied_flags();
    let run = async { if command.find_rate { find_rate(&mut command).await } else { run_once(&mut command).await } };
    // Dropping the run stops its cluster.
    tokio::select! {
        code = run => code,
        _ = interrupt.recv() => anyhow::bail!("interrupted"),
        _ = terminate.recv() => anyhow::bail!("terminated"),
    }
}

async fn run_once(command: &mut ScenarioCommand) -> anyhow::Result<ExitCode> {
    let report = measure(command).await?;
    publish_report(&report, command)?;
    if command.proof {
        let has_passed = report.is_sound() && report.missed_objectives.is_empty();
        println!("the proof has {}", if has_passed { "passed" } else { "FAILED" });
    }
    Ok(match (report.is_sound(), report.missed_objectives.is_empty()) {
        (false, _) => ExitCode::FAILURE,
        (true, false) => ExitCode::from(EXIT_OBJECTIVE_MISSED),
        (true, true) => ExitCode::SUCCESS,
    })
}

async fn find_rate(command: &mut ScenarioCommand) -> anyhow::Result<ExitCode> {
    // The label `run` of a step is its first second.
    anyhow::ensure!(command.period.as_secs() >= 2, "--find-rate needs a --for of at least 2s");
    let mut search = RateSearch::default();
    let mut next_rate = Some(command.cdn_rate());
    while let Some(rate) = next_rate {
        eprintln!("trying {rate:.0} lines/s for {} s", command.period.as_secs());
        command.rate = Some(rate);
        let report = measure(command).await?;

        // Overload explains neither wrong rows nor a target that takes nothing.
        let has_wrong_rows = report.verify.as_ref().is_some_and(|findings| !findings.is_clean());
        if has_wrong_rows || report.cdn.as_ref().is_some_and(|cdn| cdn.has_wrong_answer() || !cdn.has_lines()) {
            publish_report(&report, command)?;
            return Ok(ExitCode::FAILURE);
        }
        next_rate = search.record_step(rate, report);
    }
    publish_report(&search, command)?;
    Ok(if search.highest_held.is_some() { ExitCode::SUCCESS } else { ExitCode::from(EXIT_OBJECTIVE_MISSED) })
}

fn publish_report(report: &(impl Display + Serialize), command: &ScenarioCommand) -> anyhow::Result<()> {
    print!("{report}");
    if let Some(path) = &command.json {
        crate::report::write_json(report, path)?;
    }
    Ok(())
}

async fn measure(command: &mut ScenarioCommand) -> anyhow::Result<ScenarioReport> {
    let sources = command.select_sources()?;
    let generators: Vec<_> = sources.iter().map(TrafficSource::prepare_generator).collect();
    let mut cluster = None;
    let processes = ServerProcesses::default();
    if let Some(program) = &command.start {
        let started = cluster.insert(LocalCluster::start(program, command).await?);
        command.target.push = started.urls("distributor");
        command.target.query = started.urls("querier");
        command.ingesters = started.urls("ingester");
        *lock(&processes.running) = started.processes();
    }

    let command = &*command;
    let has_cdn = sources.iter().any(TrafficSource::is_cdn);
    let cdn_run = Arc::new(CdnRun::start());
    if command.proof {
        save_exact_rules(&cdn_run, &command.target, &command.target.query[0]).await?;
    }

    let mut traffic = Vec::new();
    for (source, corpus) in sources.iter().zip(&generators) {
        traffic.push(run_source(source, corpus.as_ref(), &cdn_run, &processes, command));
    }
    let (results, killed, (server, memory), pressure) = tokio::try_join!(
        try_join_all(traffic),
        disturb_server(cluster.as_mut(), command, &processes),
        watch_server(command, &processes, &cdn_run),
        async { if has_cdn { watch_pressure(&cdn_run, command).await.map(Some) } else { Ok(None) } },
    )?;

    let mut report = ScenarioReport { server, memory, killed, pressure, ..ScenarioReport::default() };
    if let Some(cluster) = &cluster
        && command.watches_server()
    {
        report.merges = Some(cluster.read_counter("compactor", "ouro_compactor_jobs_total").await?);
        // An outage resets the counter.
        if command.outage().is_none() {
            report.journal_bytes = cluster.read_counter("ingester", "ouro_journal_entry_bytes_total").await.ok();
        }
        report.usage = cluster.flush_and_measure(&processes).await?;
    }
    if has_cdn {
        let findings = report.cdn.insert(CdnFindings::collect(&cdn_run, &command.target).await?);
        if command.proof {
            findings.check_exact_rules(&cdn_run, &command.target).await?;
        }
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

/// Causes the outage or the crashes of the run. Returns the names of the killed members.
async fn disturb_server(
    cluster: Option<&mut LocalCluster>,
    command: &ScenarioCommand,
    processes: &ServerProcesses,
) -> anyhow::Result<Vec<String>> {
    let Some(cluster) = cluster else { return Ok(Vec::new()) };
    if let Some(outage) = command.outage() {
        cluster.stop_for(outage, command, processes).await?;
    }
    match command.chaos {
        Some(pause) => cluster.kill_members(pause, command.period, command.seed).await,
        None => Ok(Vec::new()),
    }
}

/// Measures the started processes until the time of the run is over.
async fn watch_server(
    command: &ScenarioCommand,
    processes: &ServerProcesses,
    cdn_run: &CdnRun,
) -> anyhow::Result<(Option<ServerSummary>, Vec<MemberMemory>)> {
    if !command.watches_server() {
        return Ok((None, Vec::new()));
    }
    let generator = std::process::id();
    let start = Instant::now();
    let server_before = processes.cpu_seconds();
    let generator_before = process_cpu_seconds(generator);

    let (backlog, memory) = tokio::join!(
        watch_backlog(&command.target, processes, cdn_run.first_unix_seconds(), command.period),
        watch_memory(processes, command.period)
    );

    let seconds = start.elapsed().as_secs_f64();
    let server = ServerSummary {
        cores: (processes.cpu_seconds() - server_before) / seconds,
        generator_cores: (process_cpu_seconds(generator) - generator_before) / seconds,
        backlog: backlog?,
    };
    Ok((Some(server), memory))
}

fn find_misses(command: &ScenarioCommand, report: &ScenarioReport) -> Vec<String> {
    let mut misses: Vec<_> = command.slo.iter().flat_map(|objective| objective.misses(report)).collect();
    if command.flat_memory {
        let percent = if command.is_short_proof() { SHORT_PROOF_GROWTH_PERCENT } else { MAX_GROWTH_PERCENT };
        misses.extend(report.memory.iter().filter_map(|member| member.find_miss(percent)));
        if report.merges == Some(0) {
            misses.push("flat memory: the run ended before the first merge".to_owned());
        }
    }
    if command.proof {
        misses.extend(find_proof_misses(report, command.period));
    }
    misses
}
