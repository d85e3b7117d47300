//! Corpus files for benchmarks: compressed push bodies that are generated once and pushed to several systems, so that
//! each receives the same bytes and generating them costs nothing during the measurement.
//!
//! The files depend only on the options and the seed. Figures of different days can be compared as long as that holds,
//! so a change to the generated data needs a new set of figures.
//!
//! - [`streams`]: the streams of a cluster. [`logs`] fills them with the lines of [`crate::logs`], and writes the files.
//! - [`pypi`]: the lines of a package index, in a file of the same kind.
//! - [`series`]: metrics. [`metrics`] writes them to files.
//! - [`traces`]: spans, in plain requests of OTLP.
//! - [`body_file`]: the format of the files. [`push`]: pushing them.

pub mod args;
pub mod body_file;
pub mod logs;
pub mod metrics;
pub mod push;
pub mod pypi;
pub mod series;
pub mod streams;
pub mod traces;

use args::CorpusCommand;
use std::process::ExitCode;

/// Runs one of the subcommands of `loadtest corpus`. The exit code is 1 if a body was not acknowledged.
pub async fn run_corpus_command(command: CorpusCommand) -> anyhow::Result<ExitCode> {
    match command {
        CorpusCommand::Logs(args) => println!("{}", logs::write_log_corpus(&args)?),
        CorpusCommand::Pypi(args) => println!("{}", pypi::write_pypi_corpus(&args)?),
        CorpusCommand::Metrics(args) => println!("{}", metrics::write_metric_corpus(&args)?),
        CorpusCommand::Traces(args) => println!("{}", traces::write_trace_corpus(&args)?),
        CorpusCommand::Push(args) => return push::push_corpus_files(&args).await,
    }
    Ok(ExitCode::SUCCESS)
}
