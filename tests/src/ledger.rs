//! Generates pushes, records which of their rows were acked, and checks that each acked row can be read exactly once.

use crate::client::{ClientResponse, ConnectionLost, TestClient};
use crate::remote_write::{self, WriteSeries};
use bytes::Bytes;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::atomic::{AtomicU64, Ordering};
use wire::loki::LokiPushBuilder;

pub const LOKI_PUSH_PATH: &str = "/loki/api/v1/push";
pub const REMOTE_WRITE_PATH: &str = "/api/v1/push";
const PROTOBUF_TYPE: (&str, &str) = ("content-type", "application/x-protobuf");
const SNAPPY_ENCODING: (&str, &str) = ("content-encoding", "snappy");
const REMOTE_WRITE_V2_TYPE: (&str, &str) =
    ("content-type", "application/x-protobuf;proto=io.prometheus.write.v2.Request");
/// The value of the label `job`, by which the checks select these rows.
const JOB_LABEL: &str = "story";
/// The default of `limits.max_log_rows`.
const MAX_LINES_PER_QUERY: usize = 5000;
/// How far before now the first row of a generator lies.
const FIRST_ROW_AGE_MS: i64 = 30 * 60_000;

/// A row as queries return it: tenant, labels as `{name="value", …}`, time in the signal's unit (nanoseconds for lines,
/// milliseconds for samples), and line or value.
type LedgerRow = (String, String, i64, String);

/// A push request and its rows. It can be sent repeatedly, with the same body each time.
#[derive(Debug, Clone)]
pub struct GeneratedPush {
    pub path: &'static str,
    pub headers: Vec<(String, String)>,
    pub body: Bytes,
    pub rows: Vec<LedgerRow>,
}

impl GeneratedPush {
    fn new(
        path: &'static str,
        tenant: &str,
        headers: &[(&str, &str)],
        body: Vec<u8>,
        rows: Vec<LedgerRow>,
    ) -> GeneratedPush {
        let mut headers = remote_write::to_label_pairs(headers);
        headers.push(("x-scope-orgid".into(), tenant.into()));
        GeneratedPush { path, headers, body: body.into(), rows }
    }

    pub fn is_logs(&self) -> bool {
        self.path == LOKI_PUSH_PATH
    }

    pub async fn send(&self, client: &TestClient) -> Result<ClientResponse, ConnectionLost> {
        let headers: Vec<_> = self.headers.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        client.send("POST", self.path, &headers, self.body.clone()).await
    }
}

/// Generates distinct pushes for one tenant, alternating between the formats that agents use.
pub struct PushGenerator {
    tenant: String,
    /// Unix milliseconds of the first row.
    pub base_ms: i64,
    next: AtomicU64,
    /// Bytes of incompressible text at the end of each line.
    padding: usize,
}

impl PushGenerator {
    pub fn new(tenant: &str) -> PushGenerator {
        PushGenerator {
            tenant: tenant.into(),
            base_ms: now_ms() - FIRST_ROW_AGE_MS,
            next: AtomicU64::new(0),
            padding: 0,
        }
    }

    /// Adds `padding` bytes of incompressible text to each line.
    pub fn with_padding(tenant: &str, padding: usize) -> PushGenerator {
        PushGenerator { padding, ..PushGenerator::new(tenant) }
    }

    /// Returns the next push: logs and metrics alternate.
    pub fn next_push(&self) -> GeneratedPush {
        match self.next.fetch_add(1, Ordering::Relaxed) {
            n if n.is_multiple_of(2) => self.build_logs(n),
            n => self.build_samples(n),
        }
    }

    pub fn next_logs(&self) -> GeneratedPush {
        self.build_logs(self.next.fetch_add(1, Ordering::Relaxed))
    }

    pub fn next_samples(&self) -> GeneratedPush {
        self.build_samples(self.next.fetch_add(1, Ordering::Relaxed))
    }

    fn build_logs(&self, n: u64) -> GeneratedPush {
        let time = |row: u64| (self.base_ms + n as i64) * 1_000_000 + row as i64;
        let streams = (0..3u64).map(|stream| {
            let labels = [("job", JOB_LABEL.to_owned()), ("stream", stream.to_string())];
            let rows = (0..4u64).map(|row| {
                (
                    time(row),
                    format!("line {n} of {stream}, {row}{}", random_text(n * 12 + stream * 4 + row, self.padding)),
                )
            });
            (format_labels(labels.iter().map(|(n, v)| (*n, v.as_str()))), rows.collect::<Vec<_>>())
        });
        let streams: Vec<_> = streams.collect();
        let rows = streams.iter().flat_map(|(labels, rows)| {
            rows.iter().map(|(time, line)| (self.tenant.clone(), labels.clone(), *time, line.clone()))
        });
        let rows = rows.collect();
        if n.is_multiple_of(3) {
            let json = [("content-type", "application/json")];
            return GeneratedPush::new(LOKI_PUSH_PATH, &self.tenant, &json, json_body(&streams).into_bytes(), rows);
        }
        let mut builder = LokiPushBuilder::new();
        for (labels, rows) in &streams {
            builder.begin_stream(labels);
            for (time, line) in rows {
                builder.entry(*time, line, []);
            }
        }
        GeneratedPush::new(
            LOKI_PUSH_PATH,
            &self.tenant,
            &[PROTOBUF_TYPE, SNAPPY_ENCODING],
            encoding::snappy::compress(&builder.finish()),
            rows,
        )
    }

    fn build_samples(&self, n: u64) -> GeneratedPush {
        let time = self.base_ms + n as i64;
        let series = (0..5u64).map(|series| {
            let number = series.to_string();
            let value = n as f64 + series as f64 / 8.0;
            WriteSeries::new(&[("__name__", "story_value"), ("job", JOB_LABEL), ("series", &number)], &[(time, value)])
        });
        let series: Vec<WriteSeries> = series.collect();
        let rows = series.iter().flat_map(|series| {
            let labels = format_labels(series.labels.iter().map(|(n, v)| (n.as_str(), v.as_str())));
            series
                .samples
                .iter()
                .map(move |(time, value)| (self.tenant.clone(), labels.clone(), *time, value.to_string()))
        });
        let rows = rows.collect();
        let (kind, body) = match n % 4 < 2 {
            true => (REMOTE_WRITE_V2_TYPE, remote_write::encode_v2(&series)),
            false => (PROTOBUF_TYPE, remote_write::encode_v1(&series)),
        };
        GeneratedPush::new(
            REMOTE_WRITE_PATH,
            &self.tenant,
            &[kind, SNAPPY_ENCODING],
            encoding::snappy::compress(&body),
            rows,
        )
    }
}

/// Returns incompressible text, which depends only on the seed.
pub fn random_text(seed: u64, bytes: usize) -> String {
    let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    let letters = std::iter::repeat_with(|| {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        char::from(b'!' + 1 + (state % 90) as u8)
    });
    letters.filter(|letter| *letter != '\\').take(bytes).collect()
}

fn json_body(streams: &[(String, Vec<(i64, String)>)]) -> String {
    let streams: Vec<Value> = streams
        .iter()
        .map(|(labels, rows)| {
            let labels: serde_json::Map<String, Value> = wire::loki::parse_labels(labels)
                .expect("labels of our own")
                .iter()
                .map(|(name, value)| (name.to_owned(), Value::from(value)))
                .collect();
            let values: Vec<Value> = rows.iter().map(|(t, line)| serde_json::json!([t.to_string(), line])).collect();
            serde_json::json!({ "stream": labels, "values": values })
        })
        .collect();
    serde_json::json!({ "streams": streams }).to_string()
}

/// Formats labels as `{a="1", b="2"}`, sorted by name.
fn format_labels<'a>(labels: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let sorted: BTreeMap<&str, &str> = labels.collect();
    let mut out = String::from("{");
    for (at, (name, value)) in sorted.into_iter().enumerate() {
        let _ = write!(out, "{}{name}={value:?}", if at > 0 { ", " } else { "" });
    }
    out.push('}');
    out
}

/// The outcome of sending a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RowStatus {
    /// The push was acked, so queries must return the row.
    Acked,
    /// The connection failed or the server returned an error, so the row may be stored or not.
    Uncertain,
}

/// The rows that a test has sent.
#[derive(Debug, Default)]
pub struct RowLedger {
    lines: BTreeMap<LedgerRow, RowStatus>,
    samples: BTreeMap<LedgerRow, RowStatus>,
}

impl RowLedger {
    pub fn record_acked(&mut self, push: &GeneratedPush) {
        self.record_rows(push, RowStatus::Acked);
    }

    pub fn record_uncertain(&mut self, push: &GeneratedPush) {
        self.record_rows(push, RowStatus::Uncertain);
    }

    fn record_rows(&mut self, push: &GeneratedPush, sent: RowStatus) {
        let rows = if push.is_logs() { &mut self.lines } else { &mut self.samples };
        for row in &push.rows {
            let known = rows.entry(row.clone()).or_insert(sent);
            if sent == RowStatus::Acked {
                *known = sent;
            }
        }
    }

    /// Sends a push. Panics unless it is acked.
    pub async fn send(&mut self, client: &TestClient, push: &GeneratedPush) {
        let answer = push.send(client).await.unwrap_or_else(|gone| panic!("{gone:?}"));
        assert_eq!(answer.status, 204, "{}", answer.text);
        self.record_acked(push);
    }

    /// Sends a push, and returns whether it was acked. Panics on a response that is not worth a retry, such as 400.
    pub async fn try_send(&mut self, client: &TestClient, push: &GeneratedPush) -> bool {
        match push.send(client).await {
            Ok(answer) if answer.status == 204 => {
                self.record_acked(push);
                true
            }
            Ok(answer) => {
                assert!(answer.status >= 500 || answer.status == 429, "{}: {}", answer.status, answer.text);
                self.record_uncertain(push);
                false
            }
            Err(_) => {
                self.record_uncertain(push);
                false
            }
        }
    }

    /// Sends `count` pushes, alternating between the signals. Panics unless all are acked.
    pub async fn send_many(&mut self, client: &TestClient, sender: &PushGenerator, count: usize) {
        for _ in 0..count {
            self.send(client, &sender.next_push()).await;
        }
    }

    /// Returns the number of acked lines and of acked samples.
    pub fn acked_rows(&self) -> (usize, usize) {
        let count =
            |rows: &BTreeMap<LedgerRow, RowStatus>| rows.values().filter(|sent| **sent == RowStatus::Acked).count();
        (count(&self.lines), count(&self.samples))
    }

    pub fn merge(&mut self, other: RowLedger) {
        for (rows, other) in [(&mut self.lines, other.lines), (&mut self.samples, other.samples)] {
            for (row, sent) in other {
                let known = rows.entry(row).or_insert(sent);
                if sent == RowStatus::Acked {
                    *known = sent;
                }
            }
        }
    }

    /// Queries all rows, and panics unless each acked row is returned exactly once, no row twice, and none that was
    /// never sent.
    pub async fn check_rows(&self, client: &TestClient, when: &str) {
        let tenants = |rows: &BTreeMap<LedgerRow, RowStatus>| -> std::collections::BTreeSet<String> {
            rows.keys().map(|row| row.0.clone()).collect()
        };
        let mut found = Vec::new();
        for tenant in tenants(&self.lines) {
            found.extend(read_lines(client, &tenant, time_range(&self.lines, &tenant)).await);
        }
        compare_rows(&self.lines, found, &format!("{when}: lines"));
        let mut found = Vec::new();
        for tenant in tenants(&self.samples) {
            found.extend(read_samples(client, &tenant, time_range(&self.samples, &tenant)).await);
        }
        compare_rows(&self.samples, found, &format!("{when}: samples"));
    }
}

fn time_range(rows: &BTreeMap<LedgerRow, RowStatus>, tenant: &str) -> (i64, i64) {
    let times = || rows.keys().filter(|row| row.0 == tenant).map(|row| row.2);
    (times().min().unwrap_or(0), times().max().unwrap_or(0))
}

fn compare_rows(rows: &BTreeMap<LedgerRow, RowStatus>, found: Vec<LedgerRow>, what: &str) {
    let mut counts: BTreeMap<LedgerRow, u32> = BTreeMap::new();
    found.into_iter().for_each(|row| *counts.entry(row).or_default() += 1);
    let lost: Vec<&LedgerRow> = rows
        .iter()
        .filter(|(row, sent)| **sent == RowStatus::Acked && !counts.contains_key(*row))
        .map(|(row, _)| row)
        .collect();
    let twice: Vec<_> = counts.iter().filter(|(_, count)| **count > 1).collect();
    let strange: Vec<_> = counts.keys().filter(|row| !rows.contains_key(*row)).collect();
    let is_ok = lost.is_empty() && twice.is_empty() && strange.is_empty();
    assert!(
        is_ok,
        "{what}: {} rows were sent, {} read; {} acked rows are missing {:?}, {} were read twice {:?}, {} were never sent {:?}",
        rows.len(),
        counts.len(),
        lost.len(),
        &lost[..lost.len().min(3)],
        twice.len(),
        &twice[..twice.len().min(3)],
        strange.len(),
        &strange[..strange.len().min(3)],
    );
}

/// Queries all lines between two times in nanoseconds. Splits the range until each answer is below the limit of lines.
pub async fn read_lines(client: &TestClient, tenant: &str, (first, last): (i64, i64)) -> Vec<LedgerRow> {
    let mut rows = Vec::new();
    let mut open = vec![(first, last + 1)];
    while let Some((from, to)) = open.pop() {
        let start = from.to_string();
        let end = to.to_string();
        let limit = MAX_LINES_PER_QUERY.to_string();
        let selector = format!("{{job={JOB_LABEL:?}}}");
        let parameters =
            [("query", &*selector), ("start", &start), ("end", &end), ("limit", &limit), ("direction", "forward")];
        let answer = client.get_complete(tenant, "/loki/api/v1/query_range", &parameters).await;
        let mut found = Vec::new();
        for stream in answer["data"]["result"].as_array().expect("streams") {
            let mut labels = stream["stream"].clone();
            // The shard adds `service_name`, which is not among the labels that were sent.
            let service = labels.as_object_mut().and_then(|labels| labels.remove("service_name"));
            assert_eq!(service, Some(JOB_LABEL.into()), "{labels}");
            let labels = labels_from_json(&labels);
            for value in stream["values"].as_array().expect("values") {
                let time = value[0].as_str().and_then(|t| t.parse().ok()).expect("a time");
                let line = value[1].as_str().expect("a line");
                found.push((tenant.to_owned(), labels.clone(), time, line.to_owned()));
            }
        }
        if found.len() >= MAX_LINES_PER_QUERY {
            assert!(to - from > 1, "more than {MAX_LINES_PER_QUERY} lines at {from} ns");
            let middle = from + (to - from) / 2;
            open.extend([(middle, to), (from, middle)]);
            continue;
        }
        rows.extend(found);
    }
    rows
}

/// Queries all samples between two times in milliseconds, with a range selector, which returns them as stored.
pub async fn read_samples(client: &TestClient, tenant: &str, (first, last): (i64, i64)) -> Vec<LedgerRow> {
    let query = format!("{{job={JOB_LABEL:?}}}[{}ms]", last - first + 1);
    let time = format!("{:.3}", last as f64 / 1000.0);
    let parameters = [("query", &*query), ("time", &*time)];
    let answer = client.get_complete(tenant, "/prometheus/api/v1/query", &parameters).await;
    let mut rows = Vec::new();
    for series in answer["data"]["result"].as_array().expect("series") {
        let labels = labels_from_json(&series["metric"]);
        for value in series["values"].as_array().into_iter().flatten() {
            let time = (value[0].as_f64().expect("a time") * 1000.0).round() as i64;
            rows.push((tenant.to_owned(), labels.clone(), time, value[1].as_str().expect("a value").to_owned()));
        }
    }
    rows
}

fn labels_from_json(value: &Value) -> String {
    format_labels(
        value.as_object().expect("labels").iter().map(|(name, value)| (name.as_str(), value.as_str().unwrap_or("?"))),
    )
}

pub fn now_ms() -> i64 {
    model::clock::unix_millis()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(time: i64) -> LedgerRow {
        ("t".into(), "{}".into(), time, "x".into())
    }

    fn rows() -> BTreeMap<LedgerRow, RowStatus> {
        [(row(1), RowStatus::Acked), (row(2), RowStatus::Acked), (row(3), RowStatus::Uncertain)].into()
    }

    #[test]
    fn accepts_each_acked_row_once() {
        compare_rows(&rows(), vec![row(2), row(1)], "good");
        compare_rows(&rows(), vec![row(1), row(2), row(3)], "good");
    }

    #[test]
    #[should_panic(expected = "1 acked rows are missing")]
    fn reports_a_missing_row() {
        compare_rows(&rows(), vec![row(1), row(3)], "bad");
    }

    #[test]
    #[should_panic(expected = "1 were read twice")]
    fn reports_a_repeated_row() {
        compare_rows(&rows(), vec![row(1), row(2), row(3), row(3)], "bad");
    }

    #[test]
    #[should_panic(expected = "1 were never sent")]
    fn reports_a_row_that_was_never_sent() {
        compare_rows(&rows(), vec![row(1), row(2), row(4)], "bad");
    }
}
