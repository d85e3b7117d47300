//! Open-loop arrival: requests start when they are due, and their latency counts from then, including retries. A target
//! that stalls therefore cannot hide it by slowing down its clients.

use super::args::ScenarioCommand;
use super::cdn::{CdnRun, count_packages, count_recent_lines, deliver_lines, search_planted, view_home};
use super::profile::{RateShape, SourceKind, TrafficSource, dashboard};
use super::summary::{SourceMeter, SourceSummary};
use super::usage::ServerProcesses;
use crate::args::TargetArgs;
use crate::corpus::{BodyGenerator, BodyId, RunWorkload};
use crate::seed::SeededRng;
use crate::send::PushSender;
use crate::state::{BodyOutcome, LaneRecord, SavedRun};
use crate::verify::TargetReader;
use anyhow::Context;
use model::clock::unix_nanos;
use reqwest::header::HeaderValue;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

/// A request that is due while its source has this many unanswered ones is dropped, and counts as failed. The
/// batches of a CDN need no memory while they wait, so they are exempt.
const MAX_PENDING_REQUESTS: usize = 2000;
const QUERY_RANGE_SECONDS: i64 = 300;
/// Besides `--give-up`, a CDN keeps a batch for this many times the outage, because catching up takes longer than that.
const RETRIED_OUTAGES: u32 = 5;

/// Returns the results of a source once all of its requests have ended, and the bodies that it pushed with `corpus`.
pub async fn run_source(
    source: &TrafficSource,
    corpus: Option<&Arc<BodyGenerator>>,
    cdn_run: &Arc<CdnRun>,
    processes: &ServerProcesses,
    command: &ScenarioCommand,
) -> anyhow::Result<(SourceSummary, Option<SavedRun>)> {
    let mut target = command.target.clone();
    let mut meter = SourceMeter::default();
    if source.shape == RateShape::Noise {
        target.give_up = Duration::ZERO;
    }
    if source.is_cdn() {
        target.give_up += command.outage().unwrap_or_default() * RETRIED_OUTAGES;
        meter.attempts = Arc::clone(&cdn_run.pushes);
    }

    let runner = SourceRunner { source, command, target, meter: Arc::new(meter), processes };
    let mut pushed = None;
    match &source.kind {
        SourceKind::Pushes(workload) => {
            let lanes = runner.push(workload, corpus.context("the source has no generator")?).await?;
            pushed = Some(SavedRun::new(workload.clone(), lanes));
        }
        SourceKind::Dashboard(workload) => runner.query(workload).await?,
        SourceKind::CdnLines => deliver_lines(&runner, cdn_run).await?,
        SourceKind::PackageCounts => count_packages(&runner, cdn_run).await?,
        SourceKind::LineCounts => count_recent_lines(&runner, cdn_run).await?,
        SourceKind::HomePage => view_home(&runner).await?,
        SourceKind::PlantedSearches(id) => search_planted(&runner, cdn_run, *id).await?,
    }
    Ok((runner.meter.summarize(source, command.period), pushed))
}

pub struct SourceRunner<'a> {
    pub source: &'a TrafficSource,
    pub command: &'a ScenarioCommand,
    pub target: TargetArgs,
    pub meter: Arc<SourceMeter>,
    processes: &'a ServerProcesses,
}

impl SourceRunner<'_> {
    /// The lanes of all tenants take turns.
    async fn push(&self, workload: &RunWorkload, corpus: &Arc<BodyGenerator>) -> anyhow::Result<Vec<LaneRecord>> {
        let counters = self.meter.attempts.clone();
        let sender =
            Arc::new(PushSender::new(corpus, &self.target, self.command.timeout, MAX_PENDING_REQUESTS, counters)?);
        let tenants = (0..workload.tenants).map(|tenant| HeaderValue::try_from(workload.tenant(tenant)));
        let tenants = tenants.collect::<Result<Vec<_>, _>>()?;
        let count = workload.tenants * corpus.lanes();
        let mut lanes: Vec<_> =
            (0..count).map(|n| LaneRecord::new(n % workload.tenants, n / workload.tenants)).collect();
        let request = |number: usize, _: f64| {
            let lane = &mut lanes[number % count as usize];
            let id = BodyId { tenant: lane.tenant, lane: lane.lane, number: lane.bases.len() as u32 };
            let base = corpus.next_base_time(unix_nanos(), lane.bases.last().copied());
            lane.push(base, BodyOutcome::Acked);
            let corpus = corpus.clone();
            let sender = sender.clone();
            let tenant = tenants[id.tenant as usize].clone();
            async move {
                match sender.send(&tenant, &corpus.body(id, base)).await {
                    BodyOutcome::Acked => Ok(()),
                    outcome => Err((number, outcome)),
                }
            }
        };
        let arrivals = self.random_arrivals(self.source.rate / f64::from(corpus.rows(0)));
        let failures = self.send_on_schedule(arrivals, request).await?;
        for (number, outcome) in failures {
            lanes[number % count as usize].outcomes[number / count as usize] = outcome;
        }
        Ok(lanes)
    }

    async fn query(&self, workload: &RunWorkload) -> anyhow::Result<()> {
        let reader = Arc::new(self.reader()?);
        let (path, panels) = dashboard(workload, &self.target.query_prefix);
        let request = |number: usize, _: f64| {
            let reader = reader.clone();
            let path = path.clone();
            let now = unix_nanos() / 1_000_000_000;
            let tenant = workload.tenant((number / panels.len()) as u32 % workload.tenants);
            let parameters = [
                ("query", panels[number % panels.len()].to_owned()),
                ("start", (now - QUERY_RANGE_SECONDS).to_string()),
                ("end", now.to_string()),
                ("step", "15".to_owned()),
            ];
            async move { reader.get(&tenant, &path, &parameters).await.map(drop).map_err(drop) }
        };
        self.send_on_schedule(self.random_arrivals(self.source.rate), request).await.map(drop)
    }

    pub fn reader(&self) -> anyhow::Result<TargetReader> {
        TargetReader::new(&self.target, self.command.timeout, self.meter.attempts.clone())
    }

    /// The requests of the whole run at this rate, with `--scale`.
    pub fn mean_requests(&self, per_second: f64) -> f64 {
        per_second * self.command.scale * self.command.period.as_secs_f64()
    }

    fn random_arrivals(&self, per_second: f64) -> impl Iterator<Item = f64> + use<> {
        let seeds: Vec<u64> = self.source.name.bytes().map(u64::from).chain([self.command.seed]).collect();
        arrivals(self.mean_requests(per_second), self.source.shape, SeededRng::new(&seeds))
    }

    /// Calls `request` at each arrival, which is a fraction of the run, with consecutive numbers and that fraction. Runs
    /// each result as a task. Returns the failures.
    pub async fn send_on_schedule<E: Send + 'static, F: Future<Output = Result<(), E>> + Send + 'static>(
        &self,
        arrivals: impl Iterator<Item = f64>,
        mut request: impl FnMut(usize, f64) -> F,
    ) -> anyhow::Result<Vec<E>> {
        let period = self.command.period;
        let start = Instant::now();
        let mut pending = JoinSet::<Option<E>>::new();
        let mut failures = Vec::new();
        let mut sent = 0;
        for progress in arrivals {
            let due = start + period.mul_f64(progress);
            sleep_until(due).await;
            while let Some(ended) = pending.try_join_next() {
                failures.extend(ended?);
            }
            if pending.len() >= MAX_PENDING_REQUESTS && !self.source.is_cdn() {
                self.meter.attempts.count_error("dropped", "too many earlier requests have no answer yet");
                self.meter.record(progress, None);
                continue;
            }
            // Only a CDN sends during a planned outage, so each failure of another source is the server's.
            let mut uptime = None;
            if !self.source.is_cdn() {
                let Some(guard) = self.processes.delay_outage() else { continue };
                uptime = Some(guard);
            }

            let response = request(sent, progress);
            let meter = self.meter.clone();
            sent += 1;
            pending.spawn(async move {
                let result = response.await;
                drop(uptime);
                meter.record(progress, result.is_ok().then(|| due.elapsed()));
                result.err()
            });
        }
        failures.extend(pending.join_all().await.into_iter().flatten());
        Ok(failures)
    }
}

/// A Poisson process, as fractions of the run. A flat shape has `count` arrivals on average. They are drawn at the peak
/// rate and thinned to the shape.
fn arrivals(count: f64, shape: RateShape, mut rng: SeededRng) -> impl Iterator<Item = f64> {
    let peak = shape.factor(0.5);
    let mut progress = 0.0;
    let candidates = std::iter::from_fn(move || {
        progress -= (1.0 - rng.next_fraction()).ln() / (count * peak);
        (progress < 1.0).then(|| (progress, rng.next_fraction() * peak))
    });
    candidates.filter_map(move |(progress, draw)| (draw < shape.factor(progress)).then_some(progress))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arrivals_follow_the_shape() {
        for (shape, part, want) in [
            (RateShape::Daily, 0.0..1.0, 100_000),
            (RateShape::Daily, 0.45..0.55, 15_000),
            (RateShape::Spike, 0.0..0.1, 10_000),
            (RateShape::Spike, 0.4..0.5, 100_000),
            (RateShape::Noise, 0.0..0.3, 0),
        ] {
            let found = arrivals(1e5, shape, SeededRng::new(&[1])).filter(|at| part.contains(at)).count();
            assert!(found.abs_diff(want) <= want / 25, "{shape:?} in {part:?}: {found}");
        }
    }
}
