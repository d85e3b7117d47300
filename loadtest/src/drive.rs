//! Runs all lanes at their rates, shows the progress, and waits for pending pushes at the end.

use crate::args::{LoadArgs, TargetArgs};
use crate::corpus::{BodyGenerator, BodyId, RunWorkload};
use crate::counters::LoadCounters;
use crate::report::RunReport;
use crate::send::PushSender;
use crate::state::LaneRecord;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use model::clock::unix_nanos;
use reqwest::header::HeaderValue;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// A lane that is further behind its schedule skips the missed pushes.
const MAX_LAG: Duration = Duration::from_secs(5);

/// Pushes until the time is over, all rows are sent or the user interrupts, then waits for pushes in flight.
pub async fn run_lanes(
    corpus: Arc<BodyGenerator>,
    workload: &RunWorkload,
    load: &LoadArgs,
    reading: &TargetArgs,
) -> anyhow::Result<(RunReport, Vec<LaneRecord>)> {
    let meter = Arc::new(LoadCounters::default());
    let sender =
        Arc::new(PushSender::new(&corpus, reading, load.timeout, load.in_flight as usize, Arc::clone(&meter))?);
    let (stop, stopped) = watch::channel(false);
    let start = Instant::now();
    let max_pushes = load.rows.map_or(u64::MAX, |rows| rows.div_ceil(rows_per_round(&corpus, workload)));
    let mut lanes = JoinSet::new();
    for tenant in 0..workload.tenants {
        let header = HeaderValue::from_str(&workload.tenant(tenant))?;
        for number in 0..corpus.lanes() {
            let lane = LaneRunner {
                corpus: Arc::clone(&corpus),
                sender: Arc::clone(&sender),
                tenant: header.clone(),
                state: LaneRecord::new(tenant, number),
                schedule: lane_schedule(&corpus, workload, load, tenant, number),
            };
            lanes.spawn(lane.run(max_pushes, stopped.clone()));
        }
    }
    let progress = tokio::spawn(show_progress(Arc::clone(&meter), load.period, stopped));

    let mut finished = std::pin::pin!(futures::future::maybe_done(lanes.join_all()));
    tokio::select! {
        _ = tokio::time::timeout(load.period, &mut finished) => {}
        _ = tokio::signal::ctrl_c() => eprintln!("interrupted: waiting for pushes in flight; interrupt again to exit immediately"),
    }
    stop.send_replace(true);
    let elapsed = start.elapsed();
    let in_time = (meter.rows.load(Relaxed), meter.raw_bytes.load(Relaxed));

    tokio::select! {
        () = &mut finished => {}
        _ = tokio::signal::ctrl_c() => anyhow::bail!("interrupted before all pushes were answered"),
    }
    let mut states = finished.take_output().unwrap_or_default();
    progress.abort();
    states.sort_by_key(|state| (state.tenant, state.lane));
    Ok((RunReport::new(corpus.path(), &sender.urls.joined(), elapsed, in_time, &meter), states))
}

/// The rows in one push of each lane.
fn rows_per_round(corpus: &BodyGenerator, workload: &RunWorkload) -> u64 {
    u64::from(workload.tenants) * (0..corpus.lanes()).map(|lane| u64::from(corpus.rows(lane))).sum::<u64>()
}

/// Returns the time between two pushes of a lane, and the time until its first one. `None` with --max.
fn lane_schedule(
    corpus: &BodyGenerator,
    workload: &RunWorkload,
    load: &LoadArgs,
    tenant: u32,
    lane: u32,
) -> Option<(Duration, Duration)> {
    let interval = rows_per_round(corpus, workload) as f64 / load.rate;
    // Distribute the lanes over the interval, so that the load is even.
    let place = f64::from(tenant * corpus.lanes() + lane) / f64::from(workload.tenants * corpus.lanes());
    let seconds = |seconds: f64| Duration::from_secs_f64(seconds.min(1e9));
    (!load.max).then(|| (seconds(interval), seconds(interval * place)))
}

struct LaneRunner {
    corpus: Arc<BodyGenerator>,
    sender: Arc<PushSender>,
    tenant: HeaderValue,
    state: LaneRecord,
    schedule: Option<(Duration, Duration)>,
}

impl LaneRunner {
    async fn run(mut self, max_pushes: u64, mut stop: watch::Receiver<bool>) -> LaneRecord {
        let mut due = Instant::now() + self.schedule.map_or(Duration::ZERO, |(_, first)| first);
        for _ in 0..max_pushes {
            tokio::select! {
                biased;
                _ = stop.wait_for(|stop| *stop) => return self.state,
                () = tokio::time::sleep_until(due), if self.schedule.is_some() => {}
                () = std::future::ready(()), if self.schedule.is_none() => {}
            }
            self.push().await;
            let Some((interval, _)) = self.schedule else {
                tokio::task::yield_now().await;
                continue;
            };
            due += interval;
            if due.elapsed() > MAX_LAG {
                due = Instant::now();
            }
        }
        self.state
    }

    async fn push(&mut self) {
        let number = self.state.bases.len() as u32;
        let place = BodyId { tenant: self.state.tenant, lane: self.state.lane, number };
        let base = self.corpus.next_base_time(unix_nanos(), self.state.bases.last().copied());
        let body = self.corpus.body(place, base);
        let outcome = self.sender.send(&self.tenant, &body).await;
        self.state.push(base, outcome);
    }
}

/// Shows the throughput and errors four times a second on a terminal, and every 10 s otherwise.
async fn show_progress(meter: Arc<LoadCounters>, period: Duration, stopped: watch::Receiver<bool>) {
    let style = ProgressStyle::with_template("{spinner} {elapsed_precise} {msg}");
    let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
    bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_spinner()));
    let every = if bar.is_hidden() { Duration::from_secs(10) } else { Duration::from_millis(250) };
    let start = Instant::now();
    let mut last = Instant::now();
    let mut before = (0u64, 0u64);
    loop {
        tokio::time::sleep(every).await;
        let now = (meter.rows.load(Relaxed), meter.raw_bytes.load(Relaxed));
        let seconds = last.elapsed().as_secs_f64();
        let rates = ((now.0 - before.0) as f64 / seconds, (now.1 - before.1) as f64 / seconds / 1e6);
        let errors: u64 = meter.errors().values().map(|error| error.count).sum();
        let waiting = match meter.retrying_lanes.load(Relaxed) {
            0 => String::new(),
            lanes => format!(", {lanes} lanes wait for the target"),
        };
        let phase = match *stopped.borrow() {
            true => "waiting for pushes in flight".to_owned(),
            false => format!("{} of {} s", start.elapsed().as_secs(), period.as_secs()),
        };
        let text =
            format!("{:.0} rows/s, {:.1} MB/s, {} rows, {errors} errors{waiting}; {phase}", rates.0, rates.1, now.0);
        if bar.is_hidden() {
            eprintln!("{text}")
        } else {
            bar.set_message(text)
        }
        (last, before) = (Instant::now(), now);
    }
}
