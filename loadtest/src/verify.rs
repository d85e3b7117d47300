//! Reads back all rows of a run and compares each with what was sent.

mod logs;
mod metrics;
mod tally;
mod traces;

use crate::args::TargetArgs;
use crate::corpus::BodyGenerator;
use crate::counters::LoadCounters;
use crate::send::{MIN_RETRY_PAUSE, RETRY_BACKOFF, TENANT_HEADER, build_client, error_chain, failure_kind};
use crate::state::{LaneRecord, SavedRun};
use crate::urls::TargetUrls;
use anyhow::bail;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use indicatif::{ProgressBar, ProgressStyle};
use outbound::backoff::retry_after;
use reqwest::Client;
use std::sync::Arc;
use std::time::Duration;
pub use tally::{RowTally, VerifyFindings};
use tokio::time::Instant;

/// The timeout of one query.
pub const QUERY_TIMEOUT: Duration = Duration::from_secs(120);

/// Requests an error instead of a partial result with a warning if a part of a cluster is unavailable.
const COMPLETE_RESULTS: [(&str, &str); 1] = [("partial_response", "false")];

/// Reads every row of a run. An `Err` means that reading failed. Problems with the rows are in the findings.
pub async fn verify_run(
    corpus: &BodyGenerator,
    state: &SavedRun,
    reading: &TargetArgs,
) -> anyhow::Result<VerifyFindings> {
    tokio::time::sleep(reading.settle).await;
    let reader = TargetReader::new(reading, QUERY_TIMEOUT, Arc::default())?;
    let lanes = state.lanes.iter().filter(|lane| !lane.bases.is_empty());
    let bar = ProgressBar::new(lanes.clone().count() as u64);
    bar.set_style(ProgressStyle::with_template("reading back {wide_bar} {pos}/{len} lanes, {elapsed_precise}")?);
    let read = lanes.map(|lane| {
        let reader = &reader;
        let bar = &bar;
        async move {
            let tenant = state.workload.tenant(lane.tenant);
            let mut tally = RowTally::new(lane, corpus.rows(lane.lane), &tenant);
            match corpus {
                BodyGenerator::Logs(logs) => logs::read_lane(logs, lane, reader, reading, &tenant, &mut tally).await?,
                BodyGenerator::Metrics(metrics) => {
                    metrics::read_lane(metrics, lane, reader, reading, &tenant, &mut tally).await?
                }
                BodyGenerator::Traces(traces) => traces::read_lane(traces, lane, reader, &tenant, &mut tally).await?,
            }
            bar.inc(1);
            anyhow::Ok(tally.finish())
        }
    });
    // Collect first: the compiler does not accept a lazy stream of closures that borrow.
    let read: Vec<_> = read.collect();
    let all = futures::stream::iter(read).buffer_unordered(reading.width as usize);
    let mut findings: VerifyFindings =
        all.try_fold(VerifyFindings::default(), async |sum, lane| Ok(sum.merge(lane))).await?;
    bar.finish_and_clear();
    findings.read_errors = reader.counters.errors();
    Ok(findings)
}

/// Queries the target, with retries while it is unavailable.
pub struct TargetReader {
    client: Client,
    urls: TargetUrls,
    give_up: Duration,
    pub counters: Arc<LoadCounters>,
}

impl TargetReader {
    pub fn new(target: &TargetArgs, timeout: Duration, counters: Arc<LoadCounters>) -> anyhow::Result<TargetReader> {
        let urls = TargetUrls::new(&target.query, target.target.as_ref(), "--query")?;
        Ok(TargetReader { client: build_client(target, timeout)?, urls, give_up: target.give_up, counters })
    }

    /// Sends a GET request for a tenant.
    pub async fn get(&self, tenant: &str, path: &str, query: &[(&str, String)]) -> anyhow::Result<Bytes> {
        self.get_as("*/*", tenant, path, query).await
    }

    /// Like [`TargetReader::get`], for an answer of this media type.
    pub async fn get_as(
        &self,
        media: &str,
        tenant: &str,
        path: &str,
        query: &[(&str, String)],
    ) -> anyhow::Result<Bytes> {
        let start = Instant::now();
        let mut backoff = RETRY_BACKOFF;
        loop {
            let url = format!("{}{path}", self.urls.next());
            let request = self.client.get(&url).query(query).query(&COMPLETE_RESULTS);
            let sent = request.header(TENANT_HEADER, tenant).header("accept", media).send().await;
            let (text, asked) = match sent {
                Ok(response) if response.status().is_success() => match response.bytes().await {
                    Ok(bytes) => return Ok(bytes),
                    Err(error) => (self.count_failure(&error), None),
                },
                Ok(response) => {
                    let status = response.status();
                    let asked = retry_after(response.headers());
                    let text = response.text().await.unwrap_or_default();
                    self.counters.count_error(status.as_str(), &text);
                    if status.is_client_error() && status.as_u16() != 429 {
                        bail!("{tenant}: {path} {query:?} answers {status}: {}", text.trim());
                    }
                    (format!("{status}: {}", text.trim()), asked)
                }
                Err(error) => (self.count_failure(&error), None),
            };
            let next = asked.unwrap_or(backoff.next_pause()).max(MIN_RETRY_PAUSE);
            if start.elapsed() + next > self.give_up {
                bail!("{tenant}: {path} {query:?} gave no answer for {} s: {text}", start.elapsed().as_secs());
            }
            tokio::time::sleep(next).await;
        }
    }

    fn count_failure(&self, error: &reqwest::Error) -> String {
        let text = error_chain(error);
        self.counters.count_error(failure_kind(error), &text);
        format!("{}: {text}", failure_kind(error))
    }
}

/// Divides a lane's bodies into ranges with at most `rows` rows each, but at least one body.
fn body_ranges(lane: &LaneRecord, rows_of_body: u32, rows: u32) -> impl Iterator<Item = std::ops::Range<usize>> {
    let len = lane.bases.len();
    let step = (rows / rows_of_body.max(1)).max(1) as usize;
    (0..len).step_by(step).map(move |from| from..(from + step).min(len))
}
