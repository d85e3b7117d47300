//! Scrapes a scripted target step by step, without a schedule, and reads what the server gets.

mod hostile;
mod jobs;
mod loops;
mod samples;
mod scripted_target;
mod staleness;

use crate::scraper::fetch::TargetFetcher;
use crate::scraper::series::ScrapedSeries;
use crate::scraper::{ScrapeDefaults, ScrapeJob, ScrapeTarget};
use agent_core::context::TenantPolicy;
use model::Labels;
use model::rows::STALE_NAN_BITS;
use outbound::HttpClient;
use scripted_target::{ScriptedResponse, ScriptedTarget};
use source_fixture::{AgentFixture, RecordedSample, read_settings};
use std::sync::Arc;
use std::time::Duration;

fn read_defaults(global: &str) -> ScrapeDefaults {
    read_settings(global, ScrapeDefaults::read)
}

/// Reads a job `j` with further keys.
fn read_job(keys: &str, defaults: &ScrapeDefaults) -> ScrapeJob {
    read_settings(&format!("{{job_name: j, {keys}}}"), |job| ScrapeJob::read(job, defaults))
}

struct ScrapeTest {
    agent: AgentFixture,
    defaults: ScrapeDefaults,
    server: ScriptedTarget,
    /// Of the last scrape. They are at 1, 2, 3 and so on.
    time: i64,
}

struct ManualTarget {
    fetcher: TargetFetcher,
    series: ScrapedSeries,
}

impl ScrapeTest {
    async fn start(global: &str) -> ScrapeTest {
        let defaults = read_defaults(&format!("{{scrape_timeout: 1m, {global}}}"));
        ScrapeTest { agent: AgentFixture::start().await, defaults, server: ScriptedTarget::start().await, time: 0 }
    }

    /// A target with the labels `job="j"` and `instance="i"`.
    fn target(&self, keys: &str) -> ManualTarget {
        self.changed_target(keys, |_| ())
    }

    fn changed_target(&self, keys: &str, change: impl FnOnce(&mut ScrapeTarget)) -> ManualTarget {
        let discovered = Labels::from_pairs([("__address__", self.server.address.as_str()), ("instance", "i")]);
        let target = read_job(keys, &self.defaults).preview_target(&discovered, &TenantPolicy::default());
        let mut target = target.unwrap().unwrap();
        change(&mut target);
        let registry = Arc::clone(&self.defaults.registry);
        ManualTarget {
            series: ScrapedSeries::new(&target, self.defaults.external_labels.clone(), registry),
            fetcher: TargetFetcher::new(HttpClient::new(target.settings.http.clone()), target.url, target.settings),
        }
    }

    /// Returns the error, or an empty text.
    async fn scrape(&mut self, target: &mut ManualTarget, response: impl Into<ScriptedResponse>) -> String {
        self.server.add_response(response.into());
        self.time += 1;
        target.series.begin_scrape(self.time);
        let outcome = target.fetcher.fetch(&mut target.series).await;
        target.series.commit(&outcome, Duration::ZERO, &self.agent.context).await;
        outcome.err().map(|error| error.to_string()).unwrap_or_default()
    }

    /// Returns the samples with their tenants, without `scrape_*`.
    async fn finish(&self) -> Vec<String> {
        self.agent.stop().await;
        describe_samples(&self.agent)
    }

    /// Each sample of a metric, after `finish`.
    fn values(&self, metric: &str) -> Vec<f64> {
        let samples = self.agent.server.samples().into_iter();
        samples.filter(|sample| sample.labels.metric_name() == metric).map(|sample| sample.value).collect()
    }

    /// The decompressed requests, after `finish`.
    fn requests(&self) -> Vec<Vec<u8>> {
        let pushes = self.agent.server.pushes();
        pushes.iter().map(|push| encoding::snappy::decompress(&push.body, usize::MAX).unwrap()).collect()
    }
}

fn describe_samples(agent: &AgentFixture) -> Vec<String> {
    let mut samples = agent.server.samples();
    samples.retain(|sample| !sample.labels.metric_name().starts_with("scrape_"));
    samples.sort_by(|one, other| one.tenant.cmp(&other.tenant));
    samples.iter().map(describe_sample).collect()
}

/// Leaves out `job="j"` and `instance="i"`.
fn describe_sample(sample: &RecordedSample) -> String {
    let labels =
        sample.labels.iter().filter(|pair| !matches!(pair, ("__name__", _) | ("job", "j") | ("instance", "i")));
    let labels: String = labels.map(|(name, value)| format!(" {name}={value}")).collect();
    let value = if sample.value.to_bits() == STALE_NAN_BITS { "stale".to_owned() } else { sample.value.to_string() };
    format!("{} {}{labels} {value} @{}", sample.tenant, sample.labels.metric_name(), sample.time).trim().to_owned()
}
