//! Encodes the lines of a window, with a head of its own.

use super::upload::WindowUpload;
use crate::export::logs::{ByteArrayPairs, ExportedLine, LineSink};
use bytes::Bytes;
use futures::future::LocalBoxFuture;
use logs::{LogFormat, LogHead, LogStoreSettings, StoredPayload};
use model::{BatchId, Labels, TimeRange};
use std::collections::BTreeMap;
use std::sync::Arc;
use tenancy::DiscoverySettings;
use wire::batch::{BatchHeader, BodyFormat, StreamHeader};
use wire::discover::DETECTED_LEVEL;
use wire::loki;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Before compression.
const BATCH_BYTES: usize = 1 << 20;
const PART_BYTES: usize = 60 << 20;
/// Loki adds these labels and the level. With them, a line that both systems got would be returned twice.
const SHARD_LABELS: [&str; 2] = ["__stream_shard__", "__time_shard__"];

struct MemoryPayload(Bytes);

impl StoredPayload for MemoryPayload {
    fn read(&self) -> std::io::Result<Bytes> {
        Ok(self.0.clone())
    }
}

/// The lines of one stream in a batch, as in a push.
struct BatchStream {
    label_text: String,
    header: StreamHeader,
    entries: Vec<u8>,
}

pub struct LineParts<'u, 'a> {
    upload: &'u mut WindowUpload<'a>,
    /// By the labels in the source.
    batch: BTreeMap<Labels, BatchStream>,
    batch_bytes: usize,
    batch_count: u64,
    head: LogHead,
    part_bytes: usize,
    /// The sum of the lines' hashes, because the order of those with equal times can differ between runs.
    part_id: u64,
    last_time: i64,
}

impl LineSink for LineParts<'_, '_> {
    fn add_lines(&mut self, lines: Vec<ExportedLine>) -> LocalBoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async move {
            for line in lines {
                // A part ends between two times, so that it has the same lines in each run.
                let limit = if line.time == self.last_time { 2 * PART_BYTES } else { PART_BYTES };
                if self.part_bytes >= limit {
                    self.encode_part().await?;
                } else if self.batch_bytes >= BATCH_BYTES {
                    self.apply_batch()?;
                }
                self.add_line(&line)?;
            }
            Ok(())
        })
    }

    fn line_count(&self) -> u64 {
        self.upload.read_rows
    }
}

impl<'u, 'a> LineParts<'u, 'a> {
    pub fn new(upload: &'u mut WindowUpload<'a>) -> LineParts<'u, 'a> {
        let batch = BTreeMap::new();
        LineParts {
            head: new_head(upload),
            upload,
            batch,
            batch_bytes: 0,
            batch_count: 0,
            part_bytes: 0,
            part_id: 0,
            last_time: 0,
        }
    }

    fn add_line(&mut self, line: &ExportedLine) -> anyhow::Result<()> {
        let labels = Labels::from_pairs(texts(&line.labels).filter(|(name, _)| !SHARD_LABELS.contains(name)));
        let stream = self.batch.entry(labels).or_insert_with_key(|labels| new_stream(labels, self.upload));
        stream.header.rows += 1;
        stream.header.times.include(line.time);

        let metadata: Vec<_> = texts(&line.structured_metadata).filter(|(name, _)| *name != DETECTED_LEVEL).collect();
        let start = stream.entries.len();
        loki::put_entry(&mut stream.entries, line.time, line.text.as_utf8()?, &metadata);

        let entry = &stream.entries[start..];
        self.part_id = self.part_id.wrapping_add(xxh3_64_with_seed(entry, stream.header.key as u64));
        self.part_bytes += entry.len();
        self.batch_bytes += entry.len();
        self.last_time = line.time;
        self.upload.read_rows += 1;
        Ok(())
    }

    fn apply_batch(&mut self) -> anyhow::Result<()> {
        let mut body = Vec::with_capacity(std::mem::take(&mut self.batch_bytes));
        let mut streams = Vec::new();
        for stream in std::mem::take(&mut self.batch).into_values() {
            loki::put_stream(&mut body, &stream.label_text, &stream.entries);
            streams.push(stream.header);
        }

        self.batch_count += 1;
        let header = BatchHeader {
            id: BatchId(self.batch_count.into()),
            tenant: self.upload.target.tenant.clone(),
            format: BodyFormat::LokiPush,
            rows: streams.iter().map(|stream| stream.rows).sum(),
            body_len: body.len() as u32,
            times: streams.iter().fold(TimeRange::EMPTY, |all, stream| all.union(stream.times)),
            streams,
        };
        let payload = Bytes::from(encoding::snappy::compress(&body).into_boxed_slice());
        self.head.apply(self.batch_count, &header, &payload, Arc::new(MemoryPayload(payload.clone())))?;
        Ok(())
    }

    pub async fn encode_part(&mut self) -> anyhow::Result<()> {
        if std::mem::take(&mut self.part_bytes) == 0 {
            return Ok(());
        }
        self.apply_batch()?;
        let head = std::mem::replace(&mut self.head, new_head(self.upload));
        for part in head.freeze(self.batch_count).encode() {
            self.upload.add_part(part?, std::mem::take(&mut self.part_id)).await?;
        }
        Ok(())
    }
}

fn new_head(upload: &WindowUpload<'_>) -> LogHead {
    let format = if upload.target.status.reads_log_columns { LogFormat::Columns } else { LogFormat::Pages };
    let head = LogHead::new(LogStoreSettings::default()).with_annotator(stored_logs::new_annotator);
    head.with_format(Arc::new(move || format))
}

fn new_stream(labels: &Labels, upload: &WindowUpload<'_>) -> BatchStream {
    let service_name = upload.target.status.service_name_labels.clone();
    let discovery = DiscoverySettings { service_name, ..DiscoverySettings::default() };
    let labels = loki::with_service_name(upload.target.args.edit_labels(labels.clone()), &discovery);
    let label_text = loki::label_text(labels.iter());
    let header = StreamHeader { key: loki::stream_key(&label_text), rows: 0, times: TimeRange::EMPTY };
    BatchStream { label_text, header, entries: Vec::new() }
}

fn texts(pairs: &ByteArrayPairs) -> impl Iterator<Item = (&str, &str)> {
    pairs.iter().filter_map(|(name, value)| Some((name.as_utf8().ok()?, value.as_utf8().ok()?)))
}
