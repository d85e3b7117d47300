//! Pushes corpus files.

use super::args::{CorpusPushArgs, PushApi};
use super::body_file::BodyFileReader;
use crate::counters::LoadCounters;
use crate::report::RunReport;
use crate::send::PushSender;
use crate::state::BodyOutcome;
use crate::urls::TargetUrls;
use reqwest::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderValue};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// The timeout of one push. Systems may need long for a body of a megabyte while they compact.
const PUSH_TIMEOUT: Duration = Duration::from_secs(120);

/// Pushes all files concurrently, and the bodies of each file one after the other. Prints the result. The exit code is 1
/// if a body was not acknowledged.
pub async fn push_corpus_files(args: &CorpusPushArgs) -> anyhow::Result<ExitCode> {
    let counters = Arc::new(LoadCounters::default());
    let sender = Arc::new(PushSender {
        client: outbound::client_builder().timeout(PUSH_TIMEOUT).build()?,
        urls: TargetUrls::new(std::slice::from_ref(&args.url), None, "--url")?,
        path: String::new(),
        headers: push_headers(args.kind),
        counters: Arc::clone(&counters),
        in_flight: Semaphore::new(args.files.len()),
        give_up: args.give_up,
        expects_written_count: false,
        is_otlp: false,
    });
    let start = Instant::now();
    let mut pushes = JoinSet::new();
    for path in &args.files {
        pushes.spawn(push_file(Arc::clone(&sender), path.clone()));
    }
    let mut failed_bodies = 0;
    while let Some(pushed) = pushes.join_next().await {
        failed_bodies += pushed??;
    }
    let totals = (counters.rows.load(Relaxed), counters.raw_bytes.load(Relaxed));
    let report = RunReport::new("", &sender.urls.joined(), start.elapsed(), totals, &counters);
    println!("{report}");
    if let Some(path) = &args.json {
        crate::report::write_json(&report, path)?;
    }
    if failed_bodies > 0 {
        eprintln!("{failed_bodies} bodies were not acknowledged");
        return Ok(ExitCode::FAILURE);
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the number of bodies that were not acknowledged.
async fn push_file(sender: Arc<PushSender>, path: PathBuf) -> anyhow::Result<u64> {
    let mut file = BodyFileReader::open(&path)?;
    let mut failed_bodies = 0;
    while let Some((tenant, body)) = file.next_body()? {
        let outcome = sender.send(&HeaderValue::from_str(&tenant)?, &body).await;
        failed_bodies += u64::from(outcome != BodyOutcome::Acked);
    }
    Ok(failed_bodies)
}

fn push_headers(api: PushApi) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-protobuf"));
    if api == PushApi::Prometheus {
        headers.insert(CONTENT_ENCODING, HeaderValue::from_static("snappy"));
        headers.insert("x-prometheus-remote-write-version", HeaderValue::from_static("0.1.0"));
    }
    headers
}
