//! The arguments of `ouro compare`.

use crate::connection::ConnectionArgs;
use crate::export::range::parse_time;
use crate::source_access::SourceAccessArgs;
use clap::ArgGroup;
use std::path::PathBuf;
use std::time::Duration;

const AFTER_HELP: &str = "Exit code: 0 if the answers agree, 1 if one differs, 2 if a query failed or none had data.";

#[derive(Debug, clap::Args)]
#[command(after_help = AFTER_HELP)]
#[command(group(ArgGroup::new("old").required(true).multiple(true)))]
#[command(group(ArgGroup::new("input").required(true).multiple(true)))]
pub struct CompareArgs {
    /// Prometheus or Mimir, as in Grafana's data source: http://mimir:8080/prometheus.
    #[arg(long, value_name = "URL", group = "old")]
    pub old_metrics_url: Option<String>,
    /// Loki, as in Grafana's data source: http://loki:3100.
    #[arg(long, value_name = "URL", group = "old")]
    pub old_logs_url: Option<String>,
    /// The tenant there [default: that of --tenant].
    #[arg(long = "source-tenant", value_name = "TENANT")]
    pub old_tenant: Option<String>,
    #[command(flatten)]
    pub access: SourceAccessArgs,
    /// Rule files, or PrometheusRule objects.
    #[arg(long, value_name = "FILE", num_args = 1.., group = "input")]
    pub rules: Vec<PathBuf>,
    /// Grafana dashboards as JSON.
    #[arg(long, value_name = "FILE", num_args = 1.., group = "input")]
    pub dashboard: Vec<PathBuf>,
    /// Files with a query in each line.
    #[arg(long, value_name = "FILE", num_args = 1.., group = "input")]
    pub queries: Vec<PathBuf>,
    /// A query in PromQL or LogQL; may be repeated.
    #[arg(long, group = "input", allow_hyphen_values = true)]
    pub query: Vec<String>,
    /// The value of a variable of the dashboards; may be repeated [default: what Grafana would select, and others].
    #[arg(long = "var", value_name = "NAME=VALUE", value_parser = parse_variable)]
    pub variables: Vec<(String, String)>,
    /// Start of the range, relative to its end.
    #[arg(long, default_value = "1h", conflicts_with = "from", value_parser = settings::duration::parse)]
    pub since: Duration,
    /// Start of the range: 2026-11-30 or 2026-11-30T12:00, in UTC unless it has an offset.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub from: Option<i64>,
    /// End of the range [default: two minutes ago].
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub to: Option<i64>,
    /// Time between points [default: enough for 240 points, and at least 15s].
    #[arg(long, value_parser = settings::duration::parse)]
    pub step: Option<Duration>,
    /// Stop a log query after about this many lines; it then counts as failed [default: compare all lines].
    #[arg(long)]
    pub limit: Option<usize>,
    /// A label that only one system has, such as an external label of Prometheus; may be repeated.
    #[arg(long = "ignore-label", value_name = "NAME")]
    pub ignored_labels: Vec<String>,
    /// By which share of their size two values may differ.
    #[arg(long, default_value_t = 1e-9)]
    pub tolerance: f64,
    #[command(flatten)]
    pub server: ConnectionArgs,
}

fn parse_variable(text: &str) -> Result<(String, String), &'static str> {
    text.split_once('=').map(|(name, value)| (name.into(), value.into())).ok_or("expected name=value")
}
