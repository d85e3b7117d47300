//! How a target is scraped, and what becomes of its samples.

use super::limits::ScrapeLimits;
use super::protocol::{NameEscaping, ScrapeProtocol};
use crate::scraper::sent_state::SentObjectState;
use agent_core::config::ConfigValue;
use outbound::ConnectionConfig;
use std::collections::BTreeSet;
use std::time::Duration;
use tenancy::RelabelRules;

pub const MIN_INTERVAL: Duration = Duration::from_millis(10);
pub const MAX_INTERVAL: Duration = Duration::from_secs(365 * 24 * 3600);
const DEFAULT_INTERVAL: Duration = Duration::from_secs(60);
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

/// Begin with a clone of `ScrapeDefaults::settings`, which has no credentials.
#[derive(Debug, Clone, PartialEq)]
pub struct ScrapeSettings {
    /// The time from one scrape to the next.
    pub interval: Duration,
    /// The time for the whole response. No more than `interval` is used.
    pub timeout: Duration,
    /// Targets with an equal value share a client. Its `follow_redirects` allows redirects to any host.
    pub http: ConnectionConfig,
    /// Follows redirects that keep the scheme, host and port, such as from `/metrics` to `/metrics/`.
    pub follows_local_redirects: bool,
    /// Asks for gzip.
    pub enable_compression: bool,
    /// By preference. If empty: the text formats, after protobuf if native histograms are scraped.
    pub protocols: Vec<ScrapeProtocol>,
    /// The protocol of a response without a known `Content-Type`.
    pub fallback_protocol: ScrapeProtocol,
    /// How the target should write names that need quotes.
    pub name_escaping: NameEscaping,
    /// Fails a scrape with a name that needs quotes.
    pub requires_legacy_names: bool,
    /// A served label wins over one of the target. Otherwise it gets the prefix `exported_`.
    pub honor_labels: bool,
    /// Uses the times that the target serves.
    pub honor_timestamps: bool,
    /// Writes staleness markers also for series with such times.
    pub track_timestamps_staleness: bool,
    /// Takes the native form of a histogram that has one.
    pub scrape_native_histograms: bool,
    /// Takes the classic form of such a histogram too.
    pub always_scrape_classic_histograms: bool,
    /// Buckets are merged until each is this many times as wide as the one before. 0 merges none.
    pub native_histogram_min_bucket_factor: f64,
    /// Writes `le="1"` and `quantile="1"` as `"1.0"`, as Prometheus 3 does.
    pub normalize_bounds: bool,
    /// Adds `scrape_timeout_seconds`, `scrape_sample_limit` and `scrape_body_size_bytes`.
    pub extra_scrape_metrics: bool,
    /// If not empty, other names are dropped before `metric_rules`. The name of a histogram or summary keeps its parts.
    pub keep_metrics: BTreeSet<String>,
    /// `metric_relabel_configs`.
    pub metric_rules: RelabelRules,
    /// These series are dropped before `metric_rules`.
    pub sent_state: SentObjectState,
    /// What a target may serve.
    pub limits: ScrapeLimits,
}

impl Default for ScrapeSettings {
    fn default() -> ScrapeSettings {
        ScrapeSettings {
            interval: DEFAULT_INTERVAL,
            timeout: DEFAULT_TIMEOUT,
            http: ConnectionConfig::default(),
            follows_local_redirects: true,
            enable_compression: true,
            protocols: Vec::new(),
            fallback_protocol: ScrapeProtocol::Text0,
            name_escaping: NameEscaping::AllowUtf8,
            requires_legacy_names: false,
            honor_labels: false,
            honor_timestamps: true,
            track_timestamps_staleness: false,
            scrape_native_histograms: false,
            always_scrape_classic_histograms: false,
            native_histogram_min_bucket_factor: 0.0,
            normalize_bounds: false,
            extra_scrape_metrics: false,
            keep_metrics: BTreeSet::new(),
            metric_rules: RelabelRules::default(),
            sent_state: SentObjectState::default(),
            limits: ScrapeLimits::default(),
        }
    }
}

impl ScrapeSettings {
    /// Reads the keys that both `global` and a job may have.
    pub(super) fn with_global_keys(mut self, section: &ConfigValue<'_>) -> ScrapeSettings {
        self.read_times(section);
        self.read_protocols(section);
        self.read_histograms(section);
        self.limits = self.limits.with_keys(section);
        read_flag(section, "normalize_bounds", &mut self.normalize_bounds);
        read_flag(section, "extra_scrape_metrics", &mut self.extra_scrape_metrics);
        section.get("keep_dropped_targets").ignore("the agent keeps no dropped targets");
        section.get("scrape_failure_log_file").ignore("failures are in the agent's log and on its status page");
        self
    }

    pub(crate) fn with_job_keys(self, job: &ConfigValue<'_>) -> ScrapeSettings {
        let mut settings = self.with_global_keys(job);
        settings.http = job.connection();
        settings.follows_local_redirects = settings.http.follow_redirects;
        read_flag(job, "enable_compression", &mut settings.enable_compression);
        read_flag(job, "honor_labels", &mut settings.honor_labels);
        read_flag(job, "honor_timestamps", &mut settings.honor_timestamps);
        read_flag(job, "track_timestamps_staleness", &mut settings.track_timestamps_staleness);
        settings.keep_metrics = job.get("keep_metrics").texts().into_iter().collect();
        settings.metric_rules = job.get("metric_relabel_configs").relabel_rules();
        settings
    }

    pub(crate) fn accept_header(&self) -> String {
        let protocols = match &self.protocols[..] {
            [] if self.scrape_native_histograms => &ScrapeProtocol::ALL[..],
            [] => &ScrapeProtocol::ALL[1..],
            chosen => chosen,
        };
        ScrapeProtocol::accept_header(protocols, self.name_escaping)
    }

    /// As in Prometheus, a time of 0 is the default.
    fn read_times(&mut self, section: &ConfigValue<'_>) {
        let read = |key| section.get(key).duration().filter(|time| !time.is_zero());
        self.interval = read("scrape_interval").unwrap_or(self.interval);
        self.timeout = read("scrape_timeout").unwrap_or(self.timeout.min(self.interval));
        if !(MIN_INTERVAL..=MAX_INTERVAL).contains(&self.interval) {
            section.get("scrape_interval").error("expected 10ms to 1y");
        } else if self.timeout > self.interval {
            section.get("scrape_timeout").error("it must not be longer than scrape_interval");
        }
    }

    fn read_protocols(&mut self, section: &ConfigValue<'_>) {
        let protocols: Vec<_> = section.get("scrape_protocols").items().iter().filter_map(ConfigValue::parse).collect();
        if !protocols.is_empty() {
            self.protocols = protocols;
        }
        self.fallback_protocol = section.get("fallback_scrape_protocol").parse().unwrap_or(self.fallback_protocol);
        let is_legacy = section.get("metric_name_validation_scheme").convert(|scheme| match scheme {
            "legacy" => Ok(true),
            "utf8" | "" => Ok(false),
            _ => Err("expected utf8 or legacy"),
        });
        if let Some(is_legacy) = is_legacy {
            self.requires_legacy_names = is_legacy;
            self.name_escaping = if is_legacy { NameEscaping::Underscores } else { NameEscaping::AllowUtf8 };
        }
        self.name_escaping = section.get("metric_name_escaping_scheme").parse().unwrap_or(self.name_escaping);
    }

    fn read_histograms(&mut self, section: &ConfigValue<'_>) {
        read_flag(section, "scrape_native_histograms", &mut self.scrape_native_histograms);
        // The name in Prometheus 2.
        read_flag(section, "scrape_classic_histograms", &mut self.always_scrape_classic_histograms);
        read_flag(section, "always_scrape_classic_histograms", &mut self.always_scrape_classic_histograms);
        if let Some(factor) = section.get("native_histogram_min_bucket_factor").parse() {
            self.native_histogram_min_bucket_factor = factor;
        }
        let conversion = section.get("convert_classic_histograms_to_nhcb");
        if conversion.boolean() == Some(true) {
            conversion.error("this is not supported; classic histograms stay classic");
        }
    }
}

fn read_flag(section: &ConfigValue<'_>, key: &str, flag: &mut bool) {
    *flag = section.get(key).boolean().unwrap_or(*flag);
}
