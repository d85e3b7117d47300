//! The options of `loadtest corpus`.

use clap::{Args, Subcommand, ValueEnum};
use std::path::PathBuf;
use std::time::Duration;

#[derive(Debug, Subcommand)]
pub enum CorpusCommand {
    /// Write files with logs: Traefik access logs and Python application logs.
    Logs(LogCorpusArgs),
    /// Write a file with logs: the lines of a package index's CDN, at their true rate.
    Pypi(PypiCorpusArgs),
    /// Write files with metrics: cAdvisor, Traefik and node exporter.
    Metrics(MetricCorpusArgs),
    /// Write files with spans, for traces/costs.py: requests to a web application.
    Traces(TraceCorpusArgs),
    /// Push files, each over its own connection.
    Push(CorpusPushArgs),
}

/// The options for all generated files.
#[derive(Debug, Args)]
pub struct CorpusOutputArgs {
    /// The folder for the files. A manifest with their sizes and times is written beside them.
    #[arg(long, value_name = "DIR")]
    pub out: PathBuf,
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Number of files, which are pushed concurrently. Each stream or series is in one file.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=40))]
    pub files: u32,
    /// The time of the first row in Unix seconds. By default, the last row is one to two minutes old.
    #[arg(long, value_parser = clap::value_parser!(i64).range(0..=1 << 40))]
    pub start: Option<i64>,
}

#[derive(Debug, Args)]
pub struct LogCorpusArgs {
    #[command(flatten)]
    pub output: CorpusOutputArgs,
    /// The size of all lines in megabytes. The default gives 1.6 million lines.
    #[arg(long, default_value_t = 1100, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub mb: u64,
    /// The time between the first and the last line.
    #[arg(long, default_value = "1h", value_parser = settings::duration::parse)]
    pub span: Duration,
    /// The size of the lines of a push in KiB.
    #[arg(long, default_value_t = 1024, value_parser = clap::value_parser!(u32).range(1..=1 << 20))]
    pub batch_kb: u32,
    /// Push each namespace as its own tenant.
    #[arg(long)]
    pub tenant_by_namespace: bool,
}

#[derive(Debug, Args)]
pub struct PypiCorpusArgs {
    /// The folder for the file. A manifest with its size and times is written beside it.
    #[arg(long, value_name = "DIR")]
    pub out: PathBuf,
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// The size of all lines in megabytes.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub mb: u64,
    /// Write the batches of `loadtest run pypi`, with late and repeated ones, instead of lines in order. The folder
    /// `posts` gets the same batches as plain lines.
    #[arg(long)]
    pub as_delivered: bool,
}

#[derive(Debug, Args)]
pub struct MetricCorpusArgs {
    #[command(flatten)]
    pub output: CorpusOutputArgs,
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1..=50_000_000))]
    pub series: u32,
    /// Samples of each series.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u32).range(1..))]
    pub scrapes: u32,
    /// The time between two samples of a series, in whole seconds.
    #[arg(long, default_value = "15s", value_parser = settings::duration::parse)]
    pub interval: Duration,
    /// Samples in a push.
    #[arg(long, default_value_t = 2000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub batch: u32,
}

#[derive(Debug, Args)]
pub struct TraceCorpusArgs {
    /// The folder for the files.
    #[arg(long, value_name = "DIR")]
    pub out: PathBuf,
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// The least number of spans. The last request is filled up.
    #[arg(long, default_value_t = 180_000, value_parser = clap::value_parser!(u32).range(1..=100_000_000))]
    pub spans: u32,
}

#[derive(Debug, Args)]
pub struct CorpusPushArgs {
    /// The full URL for pushes, for instance http://127.0.0.1:3100/loki/api/v1/push.
    #[arg(long)]
    pub url: String,
    /// The API that the URL implements.
    #[arg(long, value_enum)]
    pub kind: PushApi,
    /// How long a push is repeated while the target is unavailable or refuses it temporarily.
    #[arg(long, default_value = "2m", value_parser = settings::duration::parse)]
    pub give_up: Duration,
    /// Write the result to this file.
    #[arg(long)]
    pub json: Option<PathBuf>,
    /// Files that `loadtest corpus logs`, `pypi` or `metrics` wrote.
    #[arg(required = true)]
    pub files: Vec<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, ValueEnum)]
pub enum PushApi {
    /// Loki's push API.
    Loki,
    /// Remote write 1.0.
    Prometheus,
}
