//! The response as a stream of frames (`prometheus.ChunkedReadResponse`), with series in the order of their labels.
//!
//! A frame is the length of its message as a varint, the CRC32C of the message in big-endian order, and the message.

use crate::api::body_pieces::receive_while_running;
use crate::api::prometheus::remote_read::read_query::RemoteReadQuery;
use crate::error::QueryError;
use crate::execution::QueryOptions;
use crate::execution::query_context::{QueryContext, QueryWork};
use crate::querier::Querier;
use crate::read_control::read_budget::MemoryCharge;
use axum::body::{Body, Bytes};
use encoding::protobuf::{put_bytes, put_uint};
use encoding::varint::put_varint;
use eval::source::select_series;
use futures::{FutureExt, StreamExt, stream};
use model::labels::METRIC_NAME;
use model::{Labels, MatchOp, Matcher, Reason};
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tenancy::{ReadAccess, TenantAccess};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::SendTimeoutError;
use wire::prometheus::chunk_writer::encode_chunks;
pub use wire::prometheus::chunked_read::CHUNKED_READ_TYPE;
use wire::prometheus::write::put_labels;

/// The maximum size of a frame, as in Prometheus.
const MAX_FRAME_BYTES: usize = 1 << 20;
/// Small frames are sent together, because each send wakes a thread and writes to the socket.
const MIN_BATCH_BYTES: usize = 64 << 10;
/// The number of batches that wait for the client.
const MAX_PENDING_BATCHES: usize = 4;
/// How often a blocked send checks whether the query was cancelled.
const CANCEL_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Returns a body whose frames are computed while the client reads. An error before the first batch is returned; a
/// later one aborts the stream. Dropping the body ends the query.
pub async fn stream_body(
    querier: Querier,
    admitted: Vec<TenantAccess<ReadAccess>>,
    options: QueryOptions,
    queries: Vec<RemoteReadQuery>,
) -> Result<Body, QueryError> {
    let (sender, frames) = mpsc::channel(MAX_PENDING_BATCHES);
    let frame_sender = sender.clone();
    let runtime = Handle::current();
    let work: QueryWork<()> = Arc::new(move |context| {
        let mut batch = Vec::new();
        let mut send = |frame: Vec<u8>| {
            batch.extend_from_slice(&frame);
            if batch.len() < MIN_BATCH_BYTES {
                return Ok(());
            }
            send_frames(&frame_sender, std::mem::take(&mut batch).into(), context, &runtime)
        };
        for (number, query) in (0..).zip(&queries) {
            answer_query(context, query, number, &mut send)?;
        }
        send_frames(&frame_sender, batch.into(), context, &runtime)
    });
    let query = async move {
        if let Err(error) = querier.executor().run_query(admitted, options, work).await {
            // It takes the same channel, so that it stays behind the frames.
            let _ = sender.send(Err(error)).await;
        }
    };

    let mut frames = receive_while_running(frames, query.boxed());
    let first = frames.next().await.transpose()?;
    Ok(Body::from_stream(stream::iter(first.map(Ok)).chain(frames)))
}

/// Waits until the client accepts some frames, or the query is cancelled.
fn send_frames(
    sender: &mpsc::Sender<Result<Bytes, QueryError>>,
    frame: Bytes,
    context: &QueryContext,
    runtime: &Handle,
) -> Result<(), QueryError> {
    let mut frame = Ok(frame);
    loop {
        match runtime.block_on(sender.send_timeout(frame, CANCEL_CHECK_INTERVAL)) {
            Ok(()) => return Ok(()),
            Err(SendTimeoutError::Timeout(same)) if !(context.cancelled)() => frame = same,
            Err(_) => return Err(QueryError::new(Reason::Timeout, "the client did not read the response in time")),
        }
    }
}

type SendFrame<'s> = &'s mut dyn FnMut(Vec<u8>) -> Result<(), QueryError>;

fn answer_query(
    context: &QueryContext,
    query: &RemoteReadQuery,
    query_number: u64,
    send: SendFrame<'_>,
) -> Result<(), QueryError> {
    let order = SeriesOrder::detect(context, query)?;
    let mut waiting =
        PendingSeries { series: BTreeMap::new(), memory: context.budget.charge(), last_sent: None, query_number };
    let mut metric = String::new();
    let stored = context.metrics.without_span_series();
    for series in select_series(&stored, &query.matchers, query.range)? {
        if (context.cancelled)() {
            return Err(QueryError::new(Reason::Timeout, "the query was cancelled"));
        }
        let series = series?;
        let labels = series.labels();
        if order != SeriesOrder::Unknown && metric != labels.metric_name() {
            waiting.flush(send)?;
            metric = labels.metric_name().to_owned();
        }
        waiting.add(labels, encode_chunks(&series, query.range))?;
        if !order.must_buffer(&metric) {
            waiting.flush(send)?;
        }
    }
    waiting.flush(send)
}

/// The order in which the store returns series, compared with the order of their labels.
#[derive(Debug, PartialEq)]
enum SeriesOrder {
    /// Sorted by metric. Within the metrics listed here, the order differs: they have the label `le`, which sorts by
    /// its number.
    Metrics(HashSet<String>),
    /// Unsorted, because some labels sort before the metric's name or there are several tenants.
    Unknown,
}

impl SeriesOrder {
    fn detect(context: &QueryContext, query: &RemoteReadQuery) -> Result<SeriesOrder, QueryError> {
        if context.tenants.len() > 1 {
            return Ok(SeriesOrder::Unknown);
        }

        // An exact rule has millions of series, so their labels must not be collected.
        let stored = context.metrics.without_span_series();
        let mut selectors = [query.matchers.clone()];
        let names = stored.label_values("", &selectors, query.range)?;
        if names.iter().any(|name| &**name < METRIC_NAME) {
            return Ok(SeriesOrder::Unknown);
        }
        if !names.iter().any(|name| &**name == metrics::BUCKET_LABEL) {
            return Ok(SeriesOrder::Metrics(HashSet::new()));
        }

        selectors[0].push(Matcher::new(metrics::BUCKET_LABEL, MatchOp::NotEqual, "").expect("it is no regex"));
        let bounded = stored.label_values(METRIC_NAME, &selectors, query.range)?;
        Ok(SeriesOrder::Metrics(bounded.into_iter().map(String::from).collect()))
    }

    fn must_buffer(&self, metric: &str) -> bool {
        match self {
            SeriesOrder::Metrics(bounded) => bounded.contains(metric),
            SeriesOrder::Unknown => true,
        }
    }
}

/// Encoded series that wait until no series can come before them.
struct PendingSeries {
    series: BTreeMap<Labels, Vec<Vec<u8>>>,
    memory: MemoryCharge,
    /// The labels of the last series that was sent.
    last_sent: Option<Labels>,
    query_number: u64,
}

impl PendingSeries {
    fn add(&mut self, labels: Labels, chunks: Vec<Vec<u8>>) -> Result<(), QueryError> {
        self.memory.add(labels.packed().len() + 64 + chunks.iter().map(|chunk| chunk.len() + 24).sum::<usize>())?;
        self.series.insert(labels, chunks);
        Ok(())
    }

    fn flush(&mut self, send: SendFrame<'_>) -> Result<(), QueryError> {
        for (labels, chunks) in std::mem::take(&mut self.series) {
            if self.last_sent.as_ref().is_some_and(|last| *last >= labels) {
                let text = format!("series {labels} was added while the response was being sent: retry the request");
                return Err(QueryError::new(Reason::Unavailable, text));
            }
            send_series(&labels, &chunks, self.query_number, send)?;
            self.last_sent = Some(labels);
        }
        self.memory.release();
        Ok(())
    }
}

/// Sends one series in as many frames as it needs. Each frame repeats the labels.
fn send_series(labels: &Labels, chunks: &[Vec<u8>], number: u64, send: SendFrame<'_>) -> Result<(), QueryError> {
    let mut rest = chunks;
    while !rest.is_empty() {
        let mut series = Vec::new();
        put_labels(&mut series, labels);
        let mut taken = 0;
        while let Some(chunk) =
            rest.get(taken).filter(|chunk| taken == 0 || series.len() + chunk.len() + 32 < MAX_FRAME_BYTES)
        {
            put_bytes(&mut series, 2, chunk);
            taken += 1;
        }
        rest = &rest[taken..];
        let mut message = Vec::with_capacity(series.len() + 16);
        put_bytes(&mut message, 1, &series);
        put_uint(&mut message, 2, number);
        let mut frame = Vec::with_capacity(message.len() + 16);
        put_varint(&mut frame, message.len() as u64);
        frame.extend_from_slice(&crc32c::crc32c(&message).to_be_bytes());
        frame.extend_from_slice(&message);
        send(frame)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::prometheus::chunked_read;

    #[test]
    fn a_series_is_split_into_frames() {
        let labels = Labels::from_pairs([(METRIC_NAME, "m"), ("a", "b")]);
        let chunks: Vec<Vec<u8>> = (0..30u8).map(|n| vec![n; 100_000]).collect();
        let mut sent: Vec<Vec<u8>> = Vec::new();
        send_series(&labels, &chunks, 3, &mut |frame| {
            sent.push(frame);
            Ok(())
        })
        .expect("sent");
        let mut found = Vec::new();
        for frame in &sent {
            assert!(frame.len() <= MAX_FRAME_BYTES);
            let message = chunked_read::take_frame(&mut &frame[..]).expect("a frame").expect("a whole one");
            let series = chunked_read::read_all_series(message).expect("series");
            assert_eq!((series.len(), &series[0].labels), (1, &labels));
            assert!(message.ends_with(&[0x10, 3]), "the query's number");
            found.extend(series[0].chunks.iter().map(|chunk| chunk.to_vec()));
        }
        assert_eq!((found, sent.len()), (chunks, 3));
        // The check value of the CRC32C specification.
        assert_eq!(crc32c::crc32c(b"123456789"), 0xe306_9283);
    }
}
