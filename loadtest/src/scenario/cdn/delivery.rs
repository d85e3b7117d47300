//! Posts the batches of a CDN's edges. While the target is away or refuses them, later ones wait.

use super::tally::WindowCounts;
use super::{CdnRun, TENANT};
use crate::corpus::PushBody;
use crate::pypi::batches::{EdgeBatch, TURN};
use crate::scenario::traffic::SourceRunner;
use crate::send::{PushSender, build_client};
use crate::state::BodyOutcome;
use crate::urls::TargetUrls;
use futures::future::join_all;
use model::lock;
use reqwest::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderValue};
use sample_data::pypi::formats::LineFormat;
use std::collections::HashMap;
use std::io::Write;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::Semaphore;

/// Three seconds of traffic. Only these batches have their lines in memory.
const MAX_BATCHES_IN_FLIGHT: usize = 12;

#[derive(Debug, Clone, Copy, PartialEq, clap::ValueEnum)]
pub enum BodyCompression {
    None,
    Gzip,
    Zstd,
}

/// The lines of a batch that have one format.
struct LinePost {
    format: LineFormat,
    body: PushBody,
    counts: WindowCounts,
}

struct CdnEndpoints {
    /// One for each format.
    senders: Vec<PushSender>,
    compression: BodyCompression,
    in_flight: Semaphore,
    give_up: Duration,
    /// By turn. Only these are repeated, so a repeat never changes the tally.
    acknowledged: Mutex<HashMap<usize, EdgeBatch>>,
    /// A text for each format. New ones would cost a page fault for every few lines.
    spare_texts: Mutex<Vec<[Vec<u8>; 4]>>,
    run: Arc<CdnRun>,
}

/// Returns when all batches are acknowledged or given up. A batch and the repeat after it count as one request.
pub async fn deliver_lines(runner: &SourceRunner<'_>, run: &Arc<CdnRun>) -> anyhow::Result<()> {
    let command = runner.command;
    let endpoints = Arc::new(CdnEndpoints::new(runner, run)?);
    let turns = command.period.as_nanos().div_ceil(TURN.as_nanos()) as usize;
    let mean_lines = runner.mean_requests(runner.source.rate) / turns as f64;

    let mut owed_lines = 0.0;
    let request = |turn: usize, progress: f64| {
        owed_lines += mean_lines * runner.source.shape.factor(progress);
        let lines = owed_lines as u64;
        owed_lines -= lines as f64;
        Arc::clone(&endpoints).deliver_batch(EdgeBatch::new(command.seed, run.start_unix_seconds, turn, lines))
    };
    let arrivals = (0..turns).map(|turn| turn as f64 * TURN.div_duration_f64(command.period));
    runner.send_on_schedule(arrivals, request).await?;
    Ok(())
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
        Ok(CdnEndpoints {
            senders,
            compression,
            in_flight: Semaphore::new(MAX_BATCHES_IN_FLIGHT),
            give_up: target.give_up,
            acknowledged: Mutex::default(),
            spare_texts: Mutex::default(),
            run: Arc::clone(run),
        })
    }

    async fn deliver_batch(self: Arc<Self>, batch: EdgeBatch) -> Result<(), ()> {
        self.run.waiting_batches.fetch_add(1, Relaxed);
        let result = self.post_and_repeat(batch).await;
        self.run.waiting_batches.fetch_sub(1, Relaxed);
        result
    }

    async fn post_and_repeat(self: &Arc<Self>, batch: EdgeBatch) -> Result<(), ()> {
        let Ok(_permit) = tokio::time::timeout(self.give_up, self.in_flight.acquire()).await else {
            self.run.pushes.count_error("dropped", "earlier batches have delayed this one for longer than --give-up");
            return Err(());
        };
        self.send_posts(self.generate_posts(batch.clone()).await?).await?;
        if let Some(number) = batch.planted() {
            self.run.planted.send_modify(|numbers| numbers.push(number));
        }
        lock(&self.acknowledged).insert(batch.turn, batch.clone());

        let original = batch.repeated_turn().and_then(|turn| lock(&self.acknowledged).get(&turn).cloned());
        if let Some(original) = original {
            let posts = self.generate_posts(original).await?;
            self.send_posts(posts.into_iter().map(LinePost::into_repeat).collect()).await?;
            self.run.repeated_batches.fetch_add(1, Relaxed);
        }
        Ok(())
    }

    async fn generate_posts(self: &Arc<Self>, batch: EdgeBatch) -> Result<Vec<LinePost>, ()> {
        let endpoints = Arc::clone(self);
        let posts = tokio::task::spawn_blocking(move || endpoints.encode_batch(&batch)).await;
        let posts = posts.unwrap_or_else(|error| Err(error.into()));
        posts.map_err(|error| self.run.pushes.count_error("cannot compress", &error.to_string()))
    }

    fn encode_batch(&self, batch: &EdgeBatch) -> std::io::Result<Vec<LinePost>> {
        let mut texts = lock(&self.spare_texts).pop().unwrap_or_default();
        let mut counts: [(u32, WindowCounts); 4] = Default::default();
        batch.generate_lines(|time, line| {
            let text = &mut texts[line.format as usize];
            text.extend_from_slice(line.text.as_bytes());
            text.push(b'\n');
            let (rows, by_window) = &mut counts[line.format as usize];
            *rows += 1;
            by_window.count_line(time, &line);
        });

        let mut posts = Vec::new();
        for (format, (rows, counts)) in LineFormat::ALL.into_iter().zip(counts) {
            let text = &mut texts[format as usize];
            if rows > 0 {
                // Newlines are no part of the lines.
                let raw_len = text.len() - rows as usize;
                let payload = self.compression.compress(text)?.into();
                posts.push(LinePost { format, body: PushBody { rows, raw_len, payload }, counts });
            }
            text.clear();
        }
        lock(&self.spare_texts).push(texts);
        Ok(posts)
    }

    async fn send_posts(&self, posts: Vec<LinePost>) -> Result<(), ()> {
        join_all(posts.into_iter().map(|post| self.send_post(post))).await.into_iter().collect()
    }

    async fn send_post(&self, post: LinePost) -> Result<(), ()> {
        lock(&self.run.tally).sent.include(&post.counts);
        let sender = &self.senders[post.format as usize];
        if sender.send(&HeaderValue::from_static(TENANT), &post.body).await != BodyOutcome::Acked {
            return Err(());
        }
        lock(&self.run.tally).acknowledged.include(&post.counts);
        Ok(())
    }
}

impl LinePost {
    /// The same bytes, which count neither in the tally nor in the rate.
    fn into_repeat(self) -> LinePost {
        let body = PushBody { rows: 0, raw_len: 0, ..self.body };
        LinePost { format: self.format, body, counts: WindowCounts::default() }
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
    fn compress(self, text: &[u8]) -> std::io::Result<Vec<u8>> {
        match self {
            Self::None => Ok(text.to_vec()),
            Self::Gzip => {
                let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
                encoder.write_all(text)?;
                encoder.finish()
            }
            Self::Zstd => zstd::bulk::compress(text, 1),
        }
    }
}
