//! Pushes historical metrics, so that a store can be queried for long time ranges.
//!
//! All series advance together in parts of half an hour, because some stores require samples approximately in time
//! order.

use crate::args::HistoryCommand;
use crate::metrics::MetricGenerator;
use crate::send::TENANT_HEADER;
use anyhow::{Context, ensure};
use model::clock::unix_nanos;
use reqwest::Client;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// The time range that is pushed for all series before the next one, in milliseconds.
const PART_MILLIS: i64 = 30 * 60 * 1000;
/// The maximum number of samples of a series in one body.
const MAX_SCRAPES_PER_BODY: i64 = 30;
/// How often a push is attempted while the target refuses it temporarily, and the pause between attempts.
const MAX_ATTEMPTS: u32 = 200;
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Pushes the history and prints how long it took. Fails if a push is refused permanently.
pub async fn push_history(command: &HistoryCommand) -> anyhow::Result<ExitCode> {
    let step = i64::try_from(command.step.as_millis()).unwrap_or(0);
    ensure!(step > 0, "--step is less than a millisecond");
    let end = command.end.map_or(unix_nanos() / 1_000_000, |seconds| seconds * 1000) / step * step;
    let scrapes = (PART_MILLIS / step).clamp(1, MAX_SCRAPES_PER_BODY) as u32;
    let parts = (command.span.as_millis() as i64 / step / i64::from(scrapes)).max(1) as u32;
    let begin = end - step * (i64::from(scrapes) * i64::from(parts) - 1);
    let metrics = Arc::new(MetricGenerator::with_targets(command.seed, command.series, command.targets, 0.0, false));
    let templates: Vec<_> = (0..metrics.lanes()).map(|lane| metrics.history_template(lane, scrapes)).collect();
    let templates = Arc::new(templates);
    let client = outbound::client_builder().build()?;
    let started = Instant::now();
    let mut said = Instant::now();
    let mut rows = 0u64;
    for part in 0..parts {
        let base = begin + step * i64::from(scrapes) * i64::from(part);
        let mut pushes = JoinSet::new();
        for lane in 0..metrics.lanes() {
            if pushes.len() >= command.in_flight as usize
                && let Some(done) = pushes.join_next().await
            {
                rows += done??;
            }
            let metrics = metrics.clone();
            let templates = templates.clone();
            let client = client.clone();
            let url = format!("{}{}", command.target, command.path);
            let tenant = command.tenant.clone();
            pushes.spawn(async move {
                let template = &templates[lane as usize];
                let body = metrics.history_body(template, lane, scrapes, part * scrapes, base, step);
                send_with_retries(&client, &url, &tenant, body.payload).await.map(|()| u64::from(body.rows))
            });
        }
        while let Some(done) = pushes.join_next().await {
            rows += done??;
        }
        if said.elapsed() > Duration::from_secs(10) {
            said = Instant::now();
            eprintln!("{rows} samples, {} of {parts} parts", part + 1);
        }
    }
    println!("{rows} samples of {} series in {:.1} s", command.series, started.elapsed().as_secs_f64());
    println!("from {begin} to {end}");
    Ok(ExitCode::SUCCESS)
}

async fn send_with_retries(client: &Client, url: &str, tenant: &str, body: bytes::Bytes) -> anyhow::Result<()> {
    for _ in 0..MAX_ATTEMPTS {
        let request = client.post(url).header(TENANT_HEADER, tenant).header("content-encoding", "snappy");
        let request = request.header("content-type", "application/x-protobuf");
        let request = request.header("x-prometheus-remote-write-version", "0.1.0");
        let answer = request.body(body.clone()).send().await.with_context(|| format!("cannot reach {url}"))?;
        let status = answer.status();
        if status.is_success() {
            return Ok(());
        }
        let text = answer.text().await.unwrap_or_default();
        ensure!(status.as_u16() == 429 || status.is_server_error(), "{url} answered {status}: {text}");
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    anyhow::bail!("{url} accepted no push for {:?}", RETRY_PAUSE * MAX_ATTEMPTS)
}
