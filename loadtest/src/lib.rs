//! Loads a store of logs, metrics and traces through its public APIs, and checks afterwards that every acknowledged row
//! is stored exactly once.
//!
//! A *lane* is one agent of one tenant, which sends one body after another. The rows of a body are a pure function of
//! the run's seed, the tenant, the lane and the body's number. Therefore only the base time and the outcome of each
//! body must be recorded to check every row that is read back bit by bit.
//!
//! The modules in the order in which a row passes them:
//!
//! - [`seed`]: ids and random numbers. [`draft`] and [`template`]: bodies with placeholders, and their compressed form.
//! - [`logs`], [`metrics`] and [`traces`]: the generated rows. [`corpus`]: their common interface.
//! - [`send`] and [`drive`]: pushing at a given rate. [`history`] and [`backfill`]: pushing past metrics and logs.
//! - [`state`]: the outcomes of all bodies. [`counters`] and [`report`]: statistics of a run. [`verify`]: reading back.
//! - [`pypi`]: the lines of a package index's CDN. They have no ids, so they are counted instead of read back.
//! - [`scenario`]: pushes and queries of whole installations, with objectives and killed processes.
//! - [`corpus_files`]: bodies in files, for benchmarks that push the same bytes to several systems.

pub mod args;
pub mod backfill;
pub mod corpus;
pub mod corpus_files;
pub mod counters;
pub mod draft;
pub mod drive;
pub mod history;
pub mod logs;
pub mod metrics;
pub mod pypi;
pub mod report;
pub mod scenario;
pub mod seed;
pub mod send;
pub mod state;
pub mod template;
pub mod traces;
pub mod urls;
pub mod verify;

use crate::args::{LoadArgs, LoadtestArgs, LoadtestCommand, TargetArgs};
use crate::corpus::{BodyGenerator, RunWorkload};
use crate::report::RunReport;
use crate::state::SavedRun;
use std::process::ExitCode;
use std::sync::Arc;

/// Runs one command. The exit code is 1 if no push was acknowledged, or if rows are missing, duplicate, unexpected or
/// changed.
pub async fn run_command(args: LoadtestArgs) -> anyhow::Result<ExitCode> {
    match args.command {
        LoadtestCommand::Run(command) => scenario::run_scenario(command).await,
        LoadtestCommand::Logs(command) => run_load(RunWorkload::logs(&command)?, &command.load, &command.reading).await,
        LoadtestCommand::Metrics(command) => {
            run_load(RunWorkload::metrics(&command), &command.load, &command.reading).await
        }
        LoadtestCommand::Traces(command) => {
            run_load(RunWorkload::traces(&command), &command.load, &command.reading).await
        }
        LoadtestCommand::History(command) => history::push_history(&command).await,
        LoadtestCommand::Backfill(command) => backfill::push_backfill(&command).await,
        LoadtestCommand::Corpus(command) => corpus_files::run_corpus_command(command).await,
        LoadtestCommand::Verify(command) => {
            let state = SavedRun::read(&command.file)?;
            let corpus = state.workload.generator();
            report_result(None, Some(&command.reading), &corpus, &state, command.json.as_deref()).await
        }
    }
}

async fn run_load(workload: RunWorkload, load: &LoadArgs, reading: &TargetArgs) -> anyhow::Result<ExitCode> {
    let corpus = workload.generator();
    let (report, lanes) = drive::run_lanes(Arc::clone(&corpus), &workload, load, reading).await?;
    let state = SavedRun::new(workload, lanes);
    if let Some(path) = &load.save {
        state.write(path)?;
    }
    let reading = load.verify.then_some(reading);
    report_result(Some(report), reading, &corpus, &state, load.json.as_deref()).await
}

/// Verifies the rows if requested, prints the report, and determines the exit code.
async fn report_result(
    report: Option<RunReport>,
    reading: Option<&TargetArgs>,
    corpus: &Arc<BodyGenerator>,
    state: &SavedRun,
    json: Option<&std::path::Path>,
) -> anyhow::Result<ExitCode> {
    let mut code = ExitCode::SUCCESS;
    if let Some(report) = &report {
        println!("{report}");
        if report.rows == 0 {
            eprintln!("no push was acknowledged");
            code = ExitCode::FAILURE;
        }
    }
    let mut report = report.unwrap_or_default();
    if let Some(reading) = reading {
        let findings = verify::verify_run(corpus, state, reading).await?;
        println!("{findings}");
        if !findings.is_clean() {
            code = ExitCode::FAILURE;
        }
        report.verify = Some(findings);
    }
    if let Some(path) = json {
        report::write_json(&report, path)?;
    }
    Ok(code)
}
