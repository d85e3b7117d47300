//! The arguments of `ouro export`.

use crate::connection::ConnectionArgs;
use std::path::{Path, PathBuf};

/// Describes the columns of the file. Shown at the end of the help.
const EXPORT_COLUMNS: &str = "\
Lines in Parquet, in time order:
  timestamp            TIMESTAMP  nanoseconds, UTC
  line                 VARCHAR
  labels               MAP        stream labels: labels['app']
  structured_metadata  MAP
  parsed               MAP        labels from stages such as `| json`

Samples, series by series within parts of the range:
  timestamp            TIMESTAMP  milliseconds, UTC
  name                 VARCHAR    metric name
  value                DOUBLE     null for native histograms and staleness markers
  labels               MAP        labels['job']
  histogram            STRUCT     count, sum, and buckets with lower, upper, count

Aggregates, and samples in CSV:
  each label           VARCHAR    empty or null if the series lacks it
  time                 TIMESTAMP  milliseconds, UTC
  value                DOUBLE

Spans are written with --otlp. Each line is one OTLP/JSON request, which /otlp/v1/traces accepts.";

#[derive(Debug, clap::Args)]
#[command(after_help = EXPORT_COLUMNS)]
pub struct ExportArgs {
    /// Lines, `{app="web"} |= "error"`, samples, `{__name__=~"node_.*"}`, an aggregate, `sum by (job) (up)`, or spans,
    /// `{status=error}` [default for spans: all].
    #[arg(required_unless_present = "otlp")]
    pub query: Option<String>,
    /// Start of the range, relative to its end: 24h, 7d.
    #[arg(long, conflicts_with = "from")]
    pub since: Option<String>,
    /// Start of the range: 2026-11-30 or 2026-11-30T12:00, in UTC unless it has an offset.
    #[arg(long, value_name = "TIME")]
    pub from: Option<String>,
    /// End of the range, exclusive except for aggregates [default: now].
    #[arg(long, value_name = "TIME")]
    pub to: Option<String>,
    /// Evaluate an aggregate at each multiple of this after the start: 1h, 1d [default: once, at the end].
    #[arg(long)]
    pub step: Option<String>,
    /// Output file for lines, samples or aggregates; - for standard output.
    #[arg(long, value_name = "FILE", required_unless_present_any = ["otlp", "csv", "jsonl"])]
    pub parquet: Option<PathBuf>,
    /// Like --parquet, as CSV.
    #[arg(long, value_name = "FILE", conflicts_with = "parquet")]
    pub csv: Option<PathBuf>,
    /// A label or a field that lines have in CSV, between their time and their text. Can be repeated.
    #[arg(long, value_name = "NAME", requires = "csv", conflicts_with_all = ["jsonl", "parquet"])]
    pub column: Vec<String>,
    /// Output file for lines, each as a JSON object; - for standard output.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["parquet", "csv", "otlp"])]
    pub jsonl: Option<PathBuf>,
    /// Output file for spans; - for standard output.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["parquet", "csv", "step", "logs", "metrics"])]
    pub otlp: Option<PathBuf>,
    /// Replace an existing file.
    #[arg(long)]
    pub force: bool,
    /// Treat the query as LogQL.
    #[arg(long, conflicts_with = "metrics")]
    pub logs: bool,
    /// Treat the query as PromQL.
    #[arg(long)]
    pub metrics: bool,
    #[command(flatten)]
    pub server: ConnectionArgs,
}

impl ExportArgs {
    pub(super) fn query_text(&self) -> &str {
        self.query.as_deref().unwrap_or("{}")
    }

    pub(super) fn output_path(&self) -> &Path {
        [&self.otlp, &self.parquet, &self.csv, &self.jsonl]
            .into_iter()
            .find_map(Option::as_deref)
            .unwrap_or(Path::new("-"))
    }
}
