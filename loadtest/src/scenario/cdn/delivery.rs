//! Sends lines as a CDN does: each goes to one of many senders, which take turns to post what they have gathered.

use super::{CdnRun, SECOND_NANOS, TENANT};
use crate::corpus::PushBody;
use crate::pypi::PypiTraffic;
use crate::pypi::planted::PlantedInstallation;
use crate::scenario::traffic::SourceRunner;
use crate::seed::SeededRng;
use crate::send::{PushSender, build_client};
use crate::state::BodyOutcome;
use crate::urls::TargetUrls;
use futures::future::join_all;
use model::clock::unix_nanos;
use model::lock;
use reqwest::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderValue};
use sample_data::pypi::formats::LineFormat;
use std::io::Write;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// With `TURN`, each sender posts every two seconds.
const SENDERS: usize = 20;
const TURN: Duration = Duration::from_millis(100);
const TURNS_PER_PLANTED_INSTALLATION: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, clap::ValueEnum)]
pub enum BodyCompression {
    None,
    Gzip,
    Zstd,
}

/// The lines of one format that one sender has gathered.
#[derive(Default)]
struct LineBatch {
    text: Vec<u8>,
    lines: u32,
    counted_downloads: u64,
}

/// What a sender posts in its turn: a request for each format that has lines.
#[derive(Default)]
struct CdnDelivery {
    batches: [LineBatch; 4],
    planted: Option<u32>,
}

/// Generates lines, and distributes them among the senders.
struct CdnSenders {
    traffic: PypiTraffic,
    rng: SeededRng,
    gathered: Vec<CdnDelivery>,
    /// The fraction of a line that earlier turns have left over.
    owed_lines: f64,
}

struct CdnEndpoints {
    /// One for each format.
    senders: Vec<PushSender>,
    compression: BodyCompression,
    run: Arc<CdnRun>,
}

/// Returns when all senders have posted their last lines. A delivery counts as one request.
pub async fn deliver_lines(runner: &SourceRunner<'_>, run: &Arc<CdnRun>) -> anyhow::Result<()> {
    let command = runner.command;
    let endpoints = Arc::new(CdnEndpoints::new(runner, run)?);
    let mut senders = CdnSenders::new(command.seed);
    let start_nanos = unix_nanos();
    let busy_turns = command.period.as_nanos().div_ceil(TURN.as_nanos()) as usize;
    let mean_lines = runner.source.rate * command.scale * TURN.as_secs_f64();

    let request = |turn: usize, progress: f64| {
        let end_nanos = start_nanos + command.period.mul_f64(progress).as_nanos() as i64;
        if turn < busy_turns {
            senders.gather_lines(mean_lines * runner.source.shape.factor(progress), end_nanos);
        }
        let mut delivery = std::mem::take(&mut senders.gathered[turn % SENDERS]);
        if turn < busy_turns && turn.is_multiple_of(TURNS_PER_PLANTED_INSTALLATION) {
            delivery.plant((turn / TURNS_PER_PLANTED_INSTALLATION) as u32, end_nanos / SECOND_NANOS);
        }
        Arc::clone(&endpoints).post_delivery(delivery)
    };
    let turns = (1..busy_turns + SENDERS).map(|turn| turn as f64 * TURN.div_duration_f64(command.period));
    runner.send_on_schedule(turns, request).await?;
    Ok(())
}

impl CdnSenders {
    fn new(seed: u64) -> CdnSenders {
        let gathered = (0..SENDERS).map(|_| CdnDelivery::default()).collect();
        CdnSenders { traffic: PypiTraffic::new(seed), rng: SeededRng::new(&[seed]), gathered, owed_lines: 0.0 }
    }

    /// Adds the lines of the turn that ends at this time.
    fn gather_lines(&mut self, lines: f64, end_nanos: i64) {
        self.owed_lines += lines;
        let count = self.owed_lines as i64;
        self.owed_lines -= count as f64;

        for remaining in (0..count).rev() {
            let time = end_nanos - TURN.as_nanos() as i64 * remaining / count;
            let line = self.traffic.next_line(time / SECOND_NANOS);
            let sender = self.rng.below(SENDERS as u64) as usize;
            let batch = &mut self.gathered[sender].batches[line.format as usize];
            batch.add_line(line.text);
            batch.counted_downloads += u64::from(line.is_counted);
        }
    }
}

impl LineBatch {
    fn add_line(&mut self, line: &str) {
        self.text.extend_from_slice(line.as_bytes());
        self.text.push(b'\n');
        self.lines += 1;
    }
}

impl CdnDelivery {
    fn plant(&mut self, number: u32, unix_seconds: i64) {
        for (format, line) in PlantedInstallation::new(number).into_lines(unix_seconds) {
            self.batches[format as usize].add_line(&line);
        }
        self.planted = Some(number);
    }
}

impl CdnEndpoints {
    fn new(runner: &SourceRunner<'_>, run: &Arc<CdnRun>) -> anyhow::Result<CdnEndpoints> {
        let target = &runner.target;
        let compression = runner.command.compression;
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/plain"));
        if let Some(encoding) = compression.content_encoding() {
            headers.insert(CONTENT_ENCODING, HeaderValue::from_static(encoding));
        }

        let mut senders = Vec::new();
        for format in LineFormat::ALL {
            senders.push(PushSender {
                client: build_client(target, runner.command.timeout)?,
                urls: TargetUrls::new(&target.push, target.target.as_ref(), "--push")?,
                path: run.push_path(format),
                headers: headers.clone(),
                counters: runner.meter.attempts.clone(),
                in_flight: Semaphore::new(Semaphore::MAX_PERMITS),
                give_up: target.give_up,
                expects_written_count: false,
                is_otlp: false,
            });
        }
        Ok(CdnEndpoints { senders, compression, run: Arc::clone(run) })
    }

    async fn post_delivery(self: Arc<Self>, delivery: CdnDelivery) -> Result<(), ()> {
        let mut posts = Vec::new();
        for (format, batch) in LineFormat::ALL.into_iter().zip(delivery.batches) {
            if batch.lines > 0 {
                posts.push(self.post_batch(format, batch));
            }
        }
        if join_all(posts).await.iter().any(|outcome| *outcome != BodyOutcome::Acked) {
            return Err(());
        }
        if let Some(number) = delivery.planted {
            self.run.planted.send_modify(|numbers| numbers.push(number));
        }
        Ok(())
    }

    async fn post_batch(&self, format: LineFormat, batch: LineBatch) -> BodyOutcome {
        let sender = &self.senders[format as usize];
        // Newlines are no part of the lines.
        let raw_len = batch.text.len() - batch.lines as usize;
        let payload = match self.compression.compress(batch.text) {
            Ok(payload) => payload.into(),
            Err(error) => {
                sender.counters.count_error("cannot compress", &error.to_string());
                return BodyOutcome::Refused;
            }
        };
        let body = PushBody { rows: batch.lines, raw_len, payload };
        let outcome = sender.send(&HeaderValue::from_static(TENANT), &body).await;
        lock(&self.run.tally).record_batch(format, batch.lines.into(), batch.counted_downloads, outcome);
        outcome
    }
}

impl BodyCompression {
    fn content_encoding(self) -> Option<&'static str> {
        match self {
            Self::None => None,
            Self::Gzip => Some("gzip"),
            Self::Zstd => Some("zstd"),
        }
    }

    /// Uses the fastest levels, because the generator often shares its machine with the target.
    fn compress(self, text: Vec<u8>) -> std::io::Result<Vec<u8>> {
        match self {
            Self::None => Ok(text),
            Self::Gzip => {
                let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
                encoder.write_all(&text)?;
                encoder.finish()
            }
            Self::Zstd => zstd::bulk::compress(&text, 1),
        }
    }
}
