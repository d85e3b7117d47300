//! Open-loop arrival: requests start when they are due, and their latency counts from then, including retries. A target
//! that stalls therefore cannot hide it by slowing down its clients.

use super::args::ScenarioCommand;
use super::profile::{RateShape, TrafficSource};
use super::summary::{SourceMeter, SourceSummary};
use crate::args::TargetArgs;
use crate::corpus::{BodyGenerator, BodyId};
use crate::seed::SeededRng;
use crate::send::PushSender;
use crate::state::{BodyOutcome, LaneRecord, SavedRun};
use crate::verify::TargetReader;
use model::clock::unix_nanos;
use reqwest::header::HeaderValue;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

/// A request that is due while its source has this many unanswered ones is dropped, and counts as failed.
const MAX_PENDING_REQUESTS: usize = 2000;
const QUERY_RANGE_SECONDS: i64 = 300;

/// Returns the results of a source and what it pushed, once all of its requests have ended.
pub async fn run_source(
    source: &TrafficSource,
    corpus: &Arc<BodyGenerator>,
    command: &ScenarioCommand,
) -> anyhow::Result<(SourceSummary, SavedRun)> {
    let give_up = if source.shape == RateShape::Noise { Duration::ZERO } else { command.target.give_up };
    let target = TargetArgs { give_up, ..command.target.clone() };
    let runner = SourceRunner { source, command, target, meter: Arc::default() };
    let lanes = if source.is_query { runner.query().await.map(|()| Vec::new()) } else { runner.push(corpus).await }?;
    Ok((runner.meter.summarize(source, command.period), SavedRun::new(source.workload.clone(), lanes)))
}

struct SourceRunner<'a> {
    source: &'a TrafficSource,
    command: &'a ScenarioCommand,
    target: TargetArgs,
    meter: Arc<SourceMeter>,
}

impl SourceRunner<'_> {
    /// The lanes of all tenants take turns.
    async fn push(&self, corpus: &Arc<BodyGenerator>) -> anyhow::Result<Vec<LaneRecord>> {
        let workload = &self.source.workload;
        let counters = self.meter.attempts.clone();
        let sender =
            Arc::new(PushSender::new(corpus, &self.target, self.command.timeout, MAX_PENDING_REQUESTS, counters)?);
        let tenants = (0..workload.tenants).map(|tenant| HeaderValue::try_from(workload.tenant(tenant)));
        let tenants = tenants.collect::<Result<Vec<_>, _>>()?;
        let count = workload.tenants * corpus.lanes();
        let mut lanes: Vec<_> =
            (0..count).map(|n| LaneRecord::new(n % workload.tenants, n / workload.tenants)).collect();
        let request = |number: usize| {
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
        let failures = self.send_on_schedule(self.source.rate / f64::from(corpus.rows(0)), request).await?;
        for (number, outcome) in failures {
            lanes[number % count as usize].outcomes[number / count as usize] = outcome;
        }
        Ok(lanes)
    }

    async fn query(&self) -> anyhow::Result<()> {
        let reader = Arc::new(TargetReader::new(&self.target, self.command.timeout, self.meter.attempts.clone())?);
        let workload = &self.source.workload;
        let (path, panels) = self.source.dashboard(&self.target.query_prefix);
        let request = |number: usize| {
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
        self.send_on_schedule(self.source.rate, request).await.map(drop)
    }

    /// Calls `request` with consecutive numbers, and runs each result as a task. Returns the failures.
    async fn send_on_schedule<E: Send + 'static, F: Future<Output = Result<(), E>> + Send + 'static>(
        &self,
        per_second: f64,
        mut request: impl FnMut(usize) -> F,
    ) -> anyhow::Result<Vec<E>> {
        let ScenarioCommand { period, scale, seed, .. } = *self.command;
        let seeds: Vec<u64> = self.source.name.bytes().map(u64::from).chain([seed]).collect();
        let start = Instant::now();
        let mut pending = JoinSet::<Option<E>>::new();
        let mut failures = Vec::new();
        let mut sent = 0;
        for progress in arrivals(per_second * scale * period.as_secs_f64(), self.source.shape, SeededRng::new(&seeds)) {
            let due = start + period.mul_f64(progress);
            sleep_until(due).await;
            while let Some(ended) = pending.try_join_next() {
                failures.extend(ended?);
            }
            if pending.len() >= MAX_PENDING_REQUESTS {
                self.meter.attempts.count_error("dropped", "too many earlier requests have no answer yet");
                self.meter.record(progress, None);
                continue;
            }
            let response = request(sent);
            let meter = self.meter.clone();
            sent += 1;
            pending.spawn(async move {
                let result = response.await;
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
