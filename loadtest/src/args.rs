//! The command line.

use crate::corpus_files::args::CorpusCommand;
use crate::logs::packages::PackageNames;
use crate::scenario::ScenarioCommand;
use clap::{Args as ClapArgs, Parser, Subcommand};
use std::path::PathBuf;
use std::time::Duration;

/// Loads a store of logs, metrics and traces through its public APIs, and checks that every acknowledged row is stored
/// exactly once.
#[derive(Debug, Parser)]
#[command(name = "loadtest", version)]
pub struct LoadtestArgs {
    #[command(subcommand)]
    pub command: LoadtestCommand,
}

#[derive(Debug, Subcommand)]
pub enum LoadtestCommand {
    /// Push and query like a whole installation, and check latency objectives.
    Run(ScenarioCommand),
    /// Push logs as Loki agents do: Traefik access logs and Python application logs.
    Logs(LogsCommand),
    /// Push metrics by Prometheus remote write: cAdvisor and Traefik.
    Metrics(MetricsCommand),
    /// Push spans by OTLP: requests to a web application that queries a database.
    Traces(TracesCommand),
    /// Push historical metrics up to now, as fast as the target accepts them.
    History(HistoryCommand),
    /// Push logs of a past time range, as fast as the target accepts them. Prints their counts as JSON.
    Backfill(BackfillCommand),
    /// Write files with push bodies for benchmarks, and push them.
    #[command(subcommand)]
    Corpus(CorpusCommand),
    /// Read back and check the rows of a run with --save.
    Verify(VerifyCommand),
}

#[derive(Debug, ClapArgs)]
pub struct LogsCommand {
    #[command(flatten)]
    pub load: LoadArgs,
    #[command(flatten)]
    pub reading: TargetArgs,
    /// Streams of each tenant.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub streams: u32,
    /// Agents of each tenant. Each sends a part of the streams. Default: one for 25 streams, at most 8.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=65_535))]
    pub lanes: Option<u32>,
    /// Rows in a push. Default: the rows of an agent in one second, at most 500.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=20_000))]
    pub batch: Option<u32>,
    /// Different bodies of each agent. Pushes of the same body differ only in ids and times.
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub templates: u32,
}

#[derive(Debug, ClapArgs)]
pub struct MetricsCommand {
    #[command(flatten)]
    pub load: LoadArgs,
    #[command(flatten)]
    pub reading: TargetArgs,
    /// Series of each tenant.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=50_000_000))]
    pub series: u32,
    /// The fraction of pods that are replaced at each scrape, from 0 to 1.
    #[arg(long, default_value_t = 0.0, value_parser = parse_fraction)]
    pub churn: f64,
    /// Send remote write 2.0 instead of 1.0.
    #[arg(long)]
    pub rw2: bool,
}

#[derive(Debug, ClapArgs)]
pub struct TracesCommand {
    #[command(flatten)]
    pub load: LoadArgs,
    #[command(flatten)]
    pub reading: TargetArgs,
    /// Senders of each tenant.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=65_535))]
    pub lanes: u32,
    /// Spans in a push. Default: the spans of a sender in one second, at most 512.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=20_000))]
    pub batch: Option<u32>,
    /// Spans of a trace, if a push has that many. --verify sends one query for each trace.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=20_000))]
    pub trace_spans: u32,
}

#[derive(Debug, ClapArgs)]
pub struct HistoryCommand {
    #[arg(long, value_name = "URL")]
    pub target: String,
    /// The path for remote write. Prometheus uses /api/v1/write.
    #[arg(long, default_value = "/api/v1/push")]
    pub path: String,
    #[arg(long, default_value = "load-0")]
    pub tenant: String,
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=50_000_000))]
    pub series: u32,
    /// Scrape targets. Each has a part of the series: of five targets, three are nodes and two are Traefik instances.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub targets: u32,
    /// How far back the history starts.
    #[arg(long, default_value = "24h", value_parser = settings::duration::parse)]
    pub span: Duration,
    /// The interval between the samples of a series.
    #[arg(long, default_value = "15s", value_parser = settings::duration::parse)]
    pub step: Duration,
    /// The time of the last sample in Unix seconds. Default: now.
    #[arg(long)]
    pub end: Option<i64>,
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
    /// Pushes in flight at a time.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub in_flight: u32,
}

#[derive(Debug, ClapArgs)]
pub struct BackfillCommand {
    #[command(flatten)]
    pub target: TargetArgs,
    #[arg(long, default_value = "load-0")]
    pub tenant: String,
    /// In Unix seconds.
    #[arg(long)]
    pub start: u32,
    #[arg(long)]
    pub end: u32,
    /// Lines in each second of that range.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=100_000_000))]
    pub rate: u32,
    #[arg(long, default_value = "long-tail")]
    pub packages: PackageNames,
    /// Also print the lines that contain this text.
    #[arg(long, value_name = "TEXT")]
    pub watch: Vec<String>,
    /// Ask a single Ouro process to flush after the lines of each minute.
    #[arg(long)]
    pub flush_minutes: bool,
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
}

#[derive(Debug, ClapArgs)]
pub struct VerifyCommand {
    /// The file that a run wrote with --save.
    #[arg(long)]
    pub file: PathBuf,
    #[command(flatten)]
    pub reading: TargetArgs,
    /// Write the result to this file.
    #[arg(long)]
    pub json: Option<PathBuf>,
}

/// The options for pushing.
#[derive(Debug, Clone, ClapArgs)]
pub struct LoadArgs {
    /// Number of tenants. Their names are the prefix and a number from 0.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=65_536))]
    pub tenants: u32,
    #[arg(long, default_value = "load-")]
    pub tenant_prefix: String,
    /// Rows per second of all tenants together.
    #[arg(long, default_value_t = 1000.0, conflicts_with = "max", value_parser = parse_positive)]
    pub rate: f64,
    /// Push as fast as the target accepts rows.
    #[arg(long)]
    pub max: bool,
    /// How long to push.
    #[arg(long = "for", default_value = "60s", value_parser = settings::duration::parse)]
    pub period: Duration,
    /// End earlier, after at least this many rows. All lanes send the same number of pushes.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    pub rows: Option<u64>,
    /// The seed of all generated data except times.
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
    /// Pushes in flight at a time.
    #[arg(long, default_value_t = 32, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub in_flight: u32,
    /// The timeout of one push.
    #[arg(long, default_value = "10s", value_parser = settings::duration::parse)]
    pub timeout: Duration,
    /// Read back and check every row afterwards.
    #[arg(long)]
    pub verify: bool,
    /// Save which rows were acknowledged, for `loadtest verify`.
    #[arg(long)]
    pub save: Option<PathBuf>,
    /// Write the result to this file.
    #[arg(long)]
    pub json: Option<PathBuf>,
}

/// The options for connecting to the target and reading from it.
#[derive(Debug, Clone, ClapArgs)]
pub struct TargetArgs {
    /// Where to push and to query, for instance http://127.0.0.1:3100.
    #[arg(long, value_name = "URL")]
    pub target: Option<String>,
    /// A URL for pushes, if not the target. With several, pushes alternate between them, and a failed push is sent to
    /// the next.
    #[arg(long, value_name = "URL")]
    pub push: Vec<String>,
    /// A URL for queries, if not the target. With several, queries alternate between them.
    #[arg(long, value_name = "URL")]
    pub query: Vec<String>,
    /// The path before /api/v1/query.
    #[arg(long, default_value = "/prometheus")]
    pub query_prefix: String,
    /// A header for every request, as `Name: value`.
    #[arg(long = "header")]
    pub headers: Vec<String>,
    /// A PEM file with trusted certificates.
    #[arg(long)]
    pub ca: Option<PathBuf>,
    /// How long a request is repeated while the target is unavailable or refuses it temporarily.
    #[arg(long, default_value = "2m", value_parser = settings::duration::parse)]
    pub give_up: Duration,
    /// The maximum number of lines that the target returns in one response.
    #[arg(long, default_value_t = 5000, value_parser = clap::value_parser!(u32).range(2..))]
    pub limit: u32,
    /// The maximum number of samples to request at once.
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1..))]
    pub samples: u32,
    /// Reads in flight at a time.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub width: u32,
    /// How long to wait before reading, for stores that do not return new rows immediately.
    #[arg(long, default_value = "0s", value_parser = settings::duration::parse)]
    pub settle: Duration,
}

fn parse_fraction(text: &str) -> Result<f64, String> {
    let number: f64 = text.parse().map_err(|_| format!("{text:?} is not a number"))?;
    if (0.0..=1.0).contains(&number) { Ok(number) } else { Err(format!("{number} is not between 0 and 1")) }
}

pub(crate) fn parse_positive(text: &str) -> Result<f64, String> {
    let number: f64 = text.parse().map_err(|_| format!("{text:?} is not a number"))?;
    if number > 0.0 && number.is_finite() { Ok(number) } else { Err(format!("{number} is not above 0")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_are_consistent() {
        use clap::CommandFactory;
        LoadtestArgs::command().debug_assert();
        let parse = |text: &str| LoadtestArgs::try_parse_from(text.split(' '));
        assert!(parse("loadtest logs --target http://x --rate 10 --for 1m30s --seed 3 --verify").is_ok());
        assert!(parse("loadtest logs --push http://a --push http://b --query http://c --verify").is_ok());
        for bad in ["--rate 1 --max", "--rate 0", "--tenants 0", "--for soon", "--rate nan"] {
            assert!(parse(&format!("loadtest logs --target http://x {bad}")).is_err(), "{bad}");
        }
        assert!(parse("loadtest run spike --target http://x --chaos 1s").is_err(), "only own processes are killed");
        assert!(parse("loadtest run pypi --start ouro --single --memory-limit 2GiB --steady --rate 58000").is_ok());
        for bad in
            ["--target http://x --single", "--start ouro --single --chaos 1s", "--start ouro --memory-limit much"]
        {
            assert!(parse(&format!("loadtest run pypi {bad}")).is_err(), "{bad}");
        }
        assert!(parse("loadtest metrics --target http://x --churn 1.5").is_err());
    }
}
