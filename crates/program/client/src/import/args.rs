//! The arguments of `ouro import`.

use crate::connection::ConnectionArgs;
use crate::export::range::parse_time;
use crate::source_access::SourceAccessArgs;
use anyhow::{Context, ensure};
use control::catalog::usage::DAY_MS;
use model::clock::{unix_millis, unix_nanos};
use model::{Labels, Signal, TenantId, TimeRange};
use std::path::PathBuf;

const EXAMPLES: &str = "\
Examples:
  ouro import --blocks /var/lib/prometheus/snapshots/NAME --tenant infra
  ouro import --blocks s3://mimir/blocks --rename anonymous=infra --dry-run
  ouro import --loki http://loki:3100 --match '{job=~\".+\"}' --from 2026-11-01 --to 2026-11-08
  ouro import --totals downloads.csv --metric downloads --tenant index

It needs the administrator's token, and the address of a querier. Run it again to resume.";

#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES, group(clap::ArgGroup::new("source").required(true)))]
#[command(mut_arg("tenant", |tenant| tenant.help("Tenant in Ouro [default: that of the source, or anonymous]")))]
pub struct ImportArgs {
    /// A snapshot or data folder of Prometheus, or the bucket of Mimir or Thanos: s3://bucket/prefix, gs://…, az://….
    #[arg(long, value_name = "LOCATION", group = "source", conflicts_with = "SourceAccessArgs")]
    pub blocks: Option<String>,
    /// An endpoint for remote read, such as http://prometheus:9090/api/v1/read.
    #[arg(long, value_name = "URL", group = "source", requires_all = ["from", "to"])]
    pub remote_read: Option<String>,
    /// The address of Loki, such as http://loki:3100.
    #[arg(long, value_name = "URL", group = "source", requires_all = ["from", "to", "selector"])]
    pub loki: Option<String>,
    /// CSV or Parquet files with earlier totals of an exact rule, or their folders. Name all files of a day in one run.
    #[arg(long, value_name = "FILE", num_args = 1.., group = "source", requires = "metric", conflicts_with = "SourceAccessArgs")]
    pub totals: Vec<PathBuf>,
    /// The metric that the exact rule records.
    #[arg(long, value_name = "NAME", requires = "totals")]
    pub metric: Option<String>,
    /// The column with the start of each total's period [default: date, day, month, time or timestamp].
    #[arg(long, value_name = "NAME", requires = "totals")]
    pub time_column: Option<String>,
    /// The column with the totals [default: the metric's name, downloads, count, total or value].
    #[arg(long, value_name = "NAME", requires = "totals")]
    pub value_column: Option<String>,
    /// Give a column the name of a label of the rule. Can be repeated.
    #[arg(long, value_name = "COLUMN=LABEL", value_parser = parse_pair, requires = "totals")]
    pub rename_column: Vec<(String, String)>,
    /// The period of each total [default: month for a column or a time that names one, and otherwise day].
    #[arg(long, value_enum, requires = "totals")]
    pub period: Option<super::totals::TotalPeriod>,
    /// Start of the range: 2026-11-30 or 2026-11-30T12:00, in UTC unless it has an offset.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub from: Option<i64>,
    /// End of the range, exclusive: the time since which agents also write to Ouro.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub to: Option<i64>,
    /// Import only these series or streams.
    #[arg(long = "match", value_name = "SELECTOR")]
    pub selector: Option<String>,
    /// Add a label where it is missing, such as an external label of Prometheus. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_label)]
    pub label: Vec<(String, String)>,
    /// Remove a label, such as that of a replica. Can be repeated.
    #[arg(long, value_name = "NAME")]
    pub drop_label: Vec<String>,
    /// A tenant to read. Can be repeated [default for a bucket: all].
    #[arg(long, value_name = "TENANT")]
    pub source_tenant: Vec<String>,
    /// Give a tenant another name in Ouro. Can be repeated.
    #[arg(long, value_name = "OLD=NEW", value_parser = parse_pair, conflicts_with = "tenant")]
    pub rename: Vec<(String, String)>,
    /// A copy of the key, for tenants with `limits.redact.rules` [default: the path in `limits.redact.key_file`].
    #[arg(long, value_name = "FILE")]
    pub redact_key_file: Option<PathBuf>,
    /// Read, check and count everything, but store nothing.
    #[arg(long)]
    pub dry_run: bool,
    /// The time that one remote read covers, and that an import from a URL reads again when it resumes.
    #[arg(long = "window", value_name = "DURATION", default_value = "6h", value_parser = parse_window, conflicts_with = "blocks")]
    pub window_ms: i64,
    /// An option of the bucket, as in `objects.options`. Keys come from AWS_…, GOOGLE_… or AZURE_…. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_pair, conflicts_with_all = ["remote_read", "loki"])]
    pub bucket_option: Vec<(String, String)>,
    #[command(flatten)]
    pub source_access: SourceAccessArgs,
    #[command(flatten)]
    pub server: ConnectionArgs,
}

fn parse_pair(text: &str) -> anyhow::Result<(String, String)> {
    let (name, value) = text.split_once('=').context("it has no =")?;
    Ok((name.to_owned(), value.to_owned()))
}

fn parse_label(text: &str) -> anyhow::Result<(String, String)> {
    let (name, value) = parse_pair(text)?;
    ensure!(wire::loki::is_label_name(&name), "{name:?} is not the name of a label");
    Ok((name, value))
}

fn parse_window(text: &str) -> anyhow::Result<i64> {
    let millis = i64::try_from(settings::duration::parse(text)?.as_millis())?;
    ensure!(millis >= 60_000 && DAY_MS % millis == 0, "it must divide a day, and be at least 1m");
    Ok(millis)
}

impl ImportArgs {
    /// In the signal's unit. It lies between 1970 and the end of tomorrow.
    pub(super) fn time_range(&self, signal: Signal) -> anyhow::Result<TimeRange> {
        let latest = (unix_millis() / DAY_MS + 2) * DAY_MS * 1_000_000;
        let unit = 1_000_000 / signal.units_per_milli();
        let convert = |nanos: i64| (nanos.clamp(0, latest) + unit - 1) / unit;
        let range = TimeRange::new(convert(self.from.unwrap_or(0)), convert(self.to.unwrap_or(latest)) - 1);
        ensure!(!range.is_empty(), "--from must be before --to, and not in the future");
        // A window that still receives rows cannot be complete.
        ensure!(self.blocks.is_some() || self.to <= Some(unix_nanos()), "--to must not be in the future");
        Ok(range)
    }

    pub(super) fn check_tenants(&self, source_tenants: &[&String]) -> anyhow::Result<()> {
        for (old, _) in &self.rename {
            ensure!(source_tenants.contains(&old), "--rename: {old:?} is not among the imported tenants");
        }
        ensure!(
            self.server.tenant.is_none() || source_tenants.len() == 1,
            "the source has {} tenants; choose one with --source-tenant, or use --rename instead of --tenant",
            source_tenants.len()
        );
        Ok(())
    }

    pub(super) fn target_tenant(&self, source: &str) -> anyhow::Result<TenantId> {
        let renamed = self.rename.iter().find(|(old, _)| old == source).map(|(_, new)| new);
        let unchanged = if source.is_empty() { model::tenant::ANONYMOUS } else { source };
        let name = renamed.or(self.server.tenant.as_ref()).map_or(unchanged, String::as_str);
        TenantId::new(name).with_context(|| format!("cannot import into the tenant {name:?}"))
    }

    pub(super) fn edit_labels(&self, mut labels: Labels) -> Labels {
        if !self.drop_label.is_empty() {
            labels = labels.without(|name| self.drop_label.iter().any(|dropped| dropped == name));
        }
        for (name, value) in &self.label {
            if labels.get(name).is_none() {
                labels = labels.with(name, value);
            }
        }
        labels
    }
}
