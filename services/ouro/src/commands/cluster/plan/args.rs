//! The load and the prices that a plan assumes.

use std::time::Duration;

#[derive(Debug, clap::Parser)]
pub struct PlanArgs {
    /// Requests that your services log in a day, such as 5e9.
    #[arg(long, value_parser = parse_amount)]
    pub requests_per_day: f64,
    /// How long rows are kept.
    #[arg(long, default_value = "30d", value_parser = parse_period)]
    pub retention: Duration,
    /// Log lines for each request.
    #[arg(long, default_value = "1", value_parser = parse_amount)]
    pub lines_per_request: f64,
    /// The mean size of a line.
    #[arg(long, default_value = "620", value_parser = parse_amount)]
    pub line_bytes: f64,
    /// The rate of lines in the busiest hour, as a multiple of the mean.
    #[arg(long, default_value = "2", value_parser = parse_peak)]
    pub peak: f64,
    /// Active metric series.
    #[arg(long, default_value = "100000", value_parser = parse_amount)]
    pub series: f64,
    /// The time between two samples of a series.
    #[arg(long, default_value = "15s", value_parser = parse_period)]
    pub scrape_interval: Duration,
    /// How often queries parse each line, on average.
    #[arg(long, default_value = "50", value_parser = parse_amount)]
    pub reads_per_line: f64,
    /// Searches for an id or a rare word over the whole retention, at the peak.
    #[arg(long, default_value = "6", value_parser = parse_amount)]
    pub searches_per_minute: f64,
    /// Loads of the home page, at the peak.
    #[arg(long, default_value = "6", value_parser = parse_amount)]
    pub home_views_per_minute: f64,
    /// The outage of the object store that ingesters' disks must bridge at the peak.
    #[arg(long, default_value = "1h", value_parser = parse_period)]
    pub store_outage: Duration,
    /// The setting distributor.compression.
    #[arg(long, default_value = "zstd")]
    pub compression: PlannedCompression,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub prices: UnitPrices,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum PlannedCompression {
    Snappy,
    // A plan has three zones, where `auto` means the same.
    #[value(alias = "auto")]
    Zstd,
}

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Prices (the defaults are round figures in US dollars)")]
pub struct UnitPrices {
    /// A core for a month.
    #[arg(long, default_value = "25", value_parser = parse_amount)]
    pub core_price: f64,
    /// A GiB of memory for a month.
    #[arg(long, default_value = "3", value_parser = parse_amount)]
    pub memory_price: f64,
    /// A GiB of disk for a month.
    #[arg(long, default_value = "0.08", value_parser = parse_amount)]
    pub disk_price: f64,
    /// A GiB in the bucket for a month.
    #[arg(long, default_value = "0.023", value_parser = parse_amount)]
    pub bucket_price: f64,
    /// A thousand writes or listings of the bucket.
    #[arg(long, default_value = "0.005", value_parser = parse_amount)]
    pub write_price: f64,
    /// A thousand reads from the bucket.
    #[arg(long, default_value = "0.0004", value_parser = parse_amount)]
    pub read_price: f64,
    /// A GiB that the scrub reads from the bucket. Clouds charge for it if the cluster runs elsewhere.
    #[arg(long, default_value = "0", value_parser = parse_amount)]
    pub egress_price: f64,
    /// A GiB from one zone to another.
    #[arg(long, default_value = "0.02", value_parser = parse_amount)]
    pub traffic_price: f64,
}

fn parse_amount(text: &str) -> Result<f64, &'static str> {
    text.parse().ok().filter(|number| (0.0..=1e15).contains(number)).ok_or("expected a number from 0 to 1e15")
}

fn parse_peak(text: &str) -> Result<f64, &'static str> {
    parse_amount(text).ok().filter(|factor| *factor >= 1.0).ok_or("expected a factor of at least 1")
}

fn parse_period(text: &str) -> anyhow::Result<Duration> {
    let period = settings::duration::parse(text)?;
    anyhow::ensure!(!period.is_zero(), "it must be longer than 0s");
    Ok(period)
}
