//! The life of one target.

use crate::scraper::config::ScrapeDefaults;
use crate::scraper::error::ScrapeError;
use crate::scraper::fetch::TargetFetcher;
use crate::scraper::schedule::ScrapeSchedule;
use crate::scraper::series::ScrapedSeries;
use crate::scraper::target::ScrapeTarget;
use agent_core::context::SourceContext;
use agent_core::status::SourceStatus;
use model::clock::unix_millis;
use outbound::HttpClient;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

pub(crate) const STATUS_KIND: &str = "target";
/// After five minutes without a sample, queries take a series as ended anyway.
const MAX_MARKER_DELAY: Duration = Duration::from_secs(300);

pub(crate) struct ScrapeLoop {
    context: SourceContext,
    fetcher: TargetFetcher,
    schedule: ScrapeSchedule,
    series: ScrapedSeries,
    refusal: Option<String>,
    status: SourceStatus,
}

impl ScrapeLoop {
    pub fn new(
        target: ScrapeTarget,
        client: HttpClient,
        context: &SourceContext,
        defaults: &ScrapeDefaults,
    ) -> ScrapeLoop {
        let external_labels = context.external_labels.clone();
        let status = context.status.register(STATUS_KIND, &target.job, &target.display_name(), target.tenant.clone());
        target.refusal.iter().for_each(|refusal| status.record_error(refusal));
        ScrapeLoop {
            context: context.clone(),
            schedule: ScrapeSchedule::new(&target, &external_labels, unix_millis()),
            series: ScrapedSeries::new(&target, external_labels, Arc::clone(&defaults.registry)),
            fetcher: TargetFetcher::new(client, target.url, target.settings),
            refusal: target.refusal,
            status,
        }
    }

    /// Scrapes until its source stops or the sender of `ended` is dropped. Either abandons a request, but not a commit.
    pub async fn run(mut self, mut ended: oneshot::Receiver<()>) {
        let mut stop = self.context.node.stop_signal();
        loop {
            let (outcome, duration) = tokio::select! {
                biased;
                () = stop.wait() => break,
                _ = &mut ended => break,
                scraped = self.scrape() => scraped,
            };
            let samples = self.series.commit(&outcome, duration, &self.context).await;
            match outcome {
                Ok(_) => self.status.record_success(samples),
                Err(error) => self.status.record_error(error),
            }
        }

        if !self.context.agent_stop.is_set() {
            // A reload does not wait for the markers of a job that it removes.
            tokio::spawn(self.end_series());
        }
    }

    /// Waits for the next scrape. Returns the size of its response, and its duration.
    async fn scrape(&mut self) -> (Result<u64, ScrapeError>, Duration) {
        let time = self.schedule.wait().await;
        let start = Instant::now();
        self.series.begin_scrape(time);
        let outcome = match &self.refusal {
            Some(refusal) => Err(ScrapeError::Refused(refusal.clone())),
            // A request needs a large future, which a waiting target should not keep.
            None => Box::pin(self.fetcher.fetch(&mut self.series)).await,
        };
        (outcome, start.elapsed())
    }

    /// Gives a successor two intervals to take over series, then marks the others as stale.
    async fn end_series(mut self) {
        drop(self.status);
        let ended = self.series.release_all();
        let delay = MAX_MARKER_DELAY.min(2 * self.schedule.interval());
        if timeout(delay, self.context.agent_stop.wait()).await.is_err() {
            let time = self.schedule.next_time.min(unix_millis());
            self.series.write_markers(&ended, time, &self.context.samples).await;
        }
    }
}
