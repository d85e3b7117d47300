//! Tests remote writes.

use crate::agent::{
    AgentResponse, PROTOBUF_HEADER, REMOTE_WRITE_PATH, SNAPPY_HEADER, TestAgent, V1_HEADER, V2_HEADER, encode_v1,
    encode_v2,
};
use encoding::protobuf::{put_bytes, put_double, put_uint};
use encoding::snappy;
use model::clock::unix_nanos;
use model::{Signal, TimeRange};
use ouro_distributor::{AppendOutcome, RefusedRows};
use wire::batch::{BodyFormat, ShardBatch};
use wire::prometheus::{RemoteWriteVersion, series};

const UP_LABELS: &[(&str, &str)] = &[("__name__", "up"), ("job", "web")];
const DOWN_LABELS: &[(&str, &str)] = &[("__name__", "down")];

/// Returns the name, the times of the float samples, and the number of histograms of each series.
fn stored_series(batch: &ShardBatch) -> Vec<(String, Vec<i64>, usize)> {
    let version = RemoteWriteVersion::from_format(batch.header.format).expect("metrics");
    let body = batch.body().expect("reads");
    series(&body, version)
        .map(|series| {
            let series = series.expect("reads");
            let name = series.labels().map(|l| l.expect("reads")).find(|(name, _)| *name == "__name__");
            let times = series.samples().map(|sample| sample.expect("reads").time).collect();
            (name.map_or(String::new(), |(_, name)| name.to_owned()), times, series.histograms().count())
        })
        .collect()
}

/// Returns the written samples, histograms and exemplars from the response headers of remote write 2.0.
fn written_counts(answer: &AgentResponse) -> Option<[u64; 3]> {
    let count = |kind: &str| answer.header(&format!("x-prometheus-remote-write-{kind}-written"))?.parse().ok();
    Some([count("samples")?, count("histograms")?, count("exemplars")?])
}

/// Encodes a histogram with one positive bucket. `schema` is a zigzag-encoded varint.
fn histogram(time: i64, schema: u64) -> Vec<u8> {
    let mut message = Vec::new();
    put_uint(&mut message, 1, 3);
    put_uint(&mut message, 4, schema);
    put_bytes(&mut message, 11, b"\x10\x01");
    put_bytes(&mut message, 12, &[6]);
    put_uint(&mut message, 15, time as u64);
    message
}

#[tokio::test]
async fn both_versions_are_stored_unchanged() {
    let v1 = encode_v1(&[(UP_LABELS, &[(1, 1.0), (7, 2.0)]), (DOWN_LABELS, &[(5, 0.0)])]);
    let v2 = encode_v2(&[(UP_LABELS, &[(1, 1.0), (7, 2.0)]), (DOWN_LABELS, &[(5, 0.0)])], &[]);
    for (headers, body, format) in [
        (&[V1_HEADER, SNAPPY_HEADER][..], &v1, BodyFormat::PromV1),
        (&[PROTOBUF_HEADER, SNAPPY_HEADER], &v1, BodyFormat::PromV1),
        (&[], &v1, BodyFormat::PromV1),
        (&[V2_HEADER, SNAPPY_HEADER], &v2, BodyFormat::PromV2),
        (
            &[("content-type", "application/x-protobuf; proto=\"io.prometheus.write.v2.Request\"")],
            &v2,
            BodyFormat::PromV2,
        ),
    ] {
        for path in [REMOTE_WRITE_PATH, "/api/v1/push", "/prometheus/api/v1/write", "/prometheus/api/v1/push"] {
            let agent = TestAgent::new();
            let payload = snappy::compress(body);
            let answer = agent.post(path, headers, payload.clone()).await;
            answer.assert_status(204, &[]);
            assert_eq!(written_counts(&answer), (format == BodyFormat::PromV2).then_some([3, 0, 0]));
            let batch = agent.shards.only_batch();
            assert_eq!((batch.header.format, batch.header.rows), (format, 3));
            assert_eq!((batch.header.times, batch.header.streams.len()), (TimeRange::new(1, 7), 0));
            assert_eq!(batch.payload, payload);
            assert_eq!(agent.shards.batches()[0].0.signal, Signal::Metrics);
        }
    }
}

#[tokio::test]
async fn undecodable_requests_are_refused() {
    let v1 = snappy::compress(&encode_v1(&[(UP_LABELS, &[(1, 1.0)])]));
    let check = async |headers: &[(&str, &str)], body: &[u8], status: u16, words: &[&str]| {
        let agent = TestAgent::new();
        agent.post(REMOTE_WRITE_PATH, headers, body.to_vec()).await.assert_status(status, words);
        assert_eq!(agent.shards.batches(), []);
    };
    check(&[("content-type", "application/json")], &v1, 415, &["application/json", "prometheus.WriteRequest"]).await;
    check(
        &[("content-type", "application/x-protobuf;proto=x.Y")],
        &v1,
        415,
        &["x.Y", "io.prometheus.write.v2.Request"],
    )
    .await;
    check(&[V1_HEADER, ("content-encoding", "gzip")], &v1, 415, &["gzip", "snappy"]).await;
    check(&[V1_HEADER, SNAPPY_HEADER], b"garbage", 400, &["snappy"]).await;
    check(&[V1_HEADER, SNAPPY_HEADER], &snappy::compress(b"\x0a\x05"), 400, &["protobuf", "too early"][1..]).await;
    check(&[("x-scope-orgid", "a|b")], &v1, 400, &["2 tenants"]).await;
    let body = |symbols: &[&[u8]], refs: &[u8]| {
        let mut body = Vec::new();
        let mut message = Vec::new();
        symbols.iter().for_each(|symbol| put_bytes(&mut body, 4, symbol));
        put_bytes(&mut message, 1, refs);
        put_bytes(&mut body, 5, &message);
        snappy::compress(&body)
    };
    check(&[V2_HEADER, SNAPPY_HEADER], &body(&[b"x"], &[0, 0]), 400, &["first symbol"]).await;
    check(&[V2_HEADER, SNAPPY_HEADER], &body(&[b"", b"__name__"], &[1, 9]), 400, &["symbol table"]).await;
    check(&[V2_HEADER, SNAPPY_HEADER], &body(&[b"", b"__name__"], &[1]), 400, &["odd"]).await;
}

#[tokio::test]
async fn invalid_series_and_samples_are_refused_with_a_reason() {
    let limits = r#"{"max_label_names": 3, "max_label_value_length": 8, "creation_grace": "10m", "reject_old": "30d"}"#;
    let t = unix_nanos() / 1_000_000;
    let nameless: &[(&str, &str)] = &[("job", "web")];
    let twice: &[(&str, &str)] = &[("__name__", "up"), ("a", "1"), ("a", "2")];
    let many: &[(&str, &str)] = &[("__name__", "up"), ("a", "1"), ("b", "2"), ("c", "2")];
    let long: &[(&str, &str)] = &[("__name__", "up"), ("a", "123456789")];
    let unsorted: &[(&str, &str)] = &[("job", "web"), ("__name__", "up")];
    let now = &[(t, 1.0)][..];
    for (series, words, left) in [
        (&[(unsorted, now)][..], &[][..], &[("up", 1)][..]),
        (&[(nameless, now), (UP_LABELS, now)], &["{job=\"web\"}", "no metric name", "1 of 2"], &[("up", 1)]),
        (&[(UP_LABELS, now), (twice, &[(t, 1.0), (t + 1, 1.0)])], &["label \"a\" twice", "2 of 3"], &[("up", 1)]),
        (&[(many, now)], &["4 labels", "3 (limits.max_label_names)"], &[]),
        (&[(long, now), (DOWN_LABELS, now)], &["9 bytes", "8 (limits.max_label_value_length)"], &[("down", 1)]),
        (
            &[(UP_LABELS, &[(t, 1.0), (t + 700_000, 2.0)])],
            &["more than 10m from now", "limits.creation_grace", "1 of 2"],
            &[("up", 1)],
        ),
        (
            &[(UP_LABELS, &[(t - 31 * 86_400_000, 1.0), (t, 2.0)]), (DOWN_LABELS, now)],
            &["limits.reject_old"],
            &[("up", 1), ("down", 1)],
        ),
    ] {
        for (version, body) in [(V1_HEADER, encode_v1(series)), (V2_HEADER, encode_v2(series, &[]))] {
            let agent = TestAgent::with_limits(limits);
            let answer = agent.push_metrics(version, &body).await;
            answer.assert_status(if words.is_empty() { 204 } else { 400 }, words);
            let found: Vec<_> = agent.shards.batches().iter().flat_map(|(_, batch)| stored_series(batch)).collect();
            let found: Vec<_> = found.iter().map(|(name, times, _)| (name.as_str(), times.len())).collect();
            assert_eq!(found, left, "{words:?}");
            let samples = left.iter().map(|(_, samples)| *samples as u64).sum();
            assert_eq!(written_counts(&answer), (version == V2_HEADER).then_some([samples, 0, 0]), "{words:?}");
            if !left.is_empty() {
                assert_eq!(agent.shards.only_batch().header.rows as u64, samples);
            }
        }
    }
}

#[tokio::test]
async fn a_label_with_invalid_utf8_affects_only_its_series() {
    let agent = TestAgent::new();
    let mut body = encode_v1(&[(&[("__name__", "up"), ("job", "???")], &[(1, 1.0)]), (DOWN_LABELS, &[(1, 1.0)])]);
    let at = body.windows(3).position(|bytes| bytes == b"???").expect("there");
    body[at] = 0xff;
    agent.push_metrics(V1_HEADER, &body).await.assert_status(400, &["UTF-8", "__name__=\"up\"", "1 of 2"]);
    assert_eq!(stored_series(&agent.shards.only_batch()), [("down".to_owned(), vec![1], 0)]);
}

#[tokio::test]
async fn histograms_are_counted_and_checked() {
    let agent = TestAgent::new();
    let good = histogram(4, 0);
    let bad = histogram(4, 2 * 53);
    let body = encode_v2(&[(UP_LABELS, &[]), (DOWN_LABELS, &[(9, 1.0)])], &[&good]);
    let answer = agent.push_metrics(V2_HEADER, &body).await;
    answer.assert_status(204, &[]);
    assert_eq!(written_counts(&answer), Some([1, 1, 0]));
    assert_eq!(
        (agent.shards.only_batch().header.rows, agent.shards.only_batch().header.times),
        (2, TimeRange::new(4, 9))
    );
    let agent = TestAgent::new();
    let answer =
        agent.push_metrics(V2_HEADER, &encode_v2(&[(UP_LABELS, &[]), (DOWN_LABELS, &[(9, 1.0)])], &[&bad])).await;
    answer.assert_status(400, &["schema", "__name__=\"up\"", "1 of 2"]);
    assert_eq!(written_counts(&answer), Some([1, 0, 0]));
    assert_eq!(
        stored_series(&agent.shards.only_batch()),
        [("up".to_owned(), vec![], 0), ("down".to_owned(), vec![9], 0)]
    );
    let agent = TestAgent::new();
    let answer = agent
        .push_metrics(V2_HEADER, &encode_v2(&[(UP_LABELS, &[(1, 1.0)]), (DOWN_LABELS, &[(9, 1.0)])], &[&good]))
        .await;
    answer.assert_status(400, &["both samples and histograms", "2 of 3"]);
    assert_eq!(written_counts(&answer), Some([1, 0, 0]));
    assert_eq!(stored_series(&agent.shards.only_batch()), [("down".to_owned(), vec![9], 0)]);
}

#[tokio::test]
async fn metadata_and_exemplars_are_stored_without_samples() {
    let agent = TestAgent::new();
    let mut body = Vec::new();
    put_bytes(&mut body, 3, b"\x08\x01\x12\x02up\x22\x04Help");
    agent.push_metrics(V1_HEADER, &body).await.assert_status(204, &[]);
    let batch = agent.shards.only_batch();
    assert_eq!((batch.header.rows, batch.body().as_deref()), (0, Ok(body.as_slice())));
    let mut exemplar = Vec::new();
    let mut series = Vec::new();
    let mut body = Vec::new();
    put_double(&mut exemplar, 2, 1.0);
    put_bytes(&mut series, 1, &[1, 2]);
    put_bytes(&mut series, 4, &exemplar);
    [&b""[..], b"__name__", b"up"].iter().for_each(|symbol| put_bytes(&mut body, 4, symbol));
    put_bytes(&mut body, 5, &series);
    let agent = TestAgent::new();
    let answer = agent.push_metrics(V2_HEADER, &body).await;
    answer.assert_status(204, &[]);
    assert_eq!((written_counts(&answer), agent.shards.batches().len()), (Some([0, 0, 1]), 1));
    let agent = TestAgent::new();
    agent.push_metrics(V1_HEADER, b"").await.assert_status(204, &[]);
    assert_eq!(agent.shards.batches(), [], "empty requests are not stored");
}

#[tokio::test]
async fn samples_refused_by_a_leader_are_not_counted_as_written() {
    let agent = TestAgent::new();
    let refusal = |reason: &str| RefusedRows { text: "too old".into(), count: 1, reason: reason.into() };
    agent
        .shards
        .queue_result(Ok(vec![AppendOutcome { refused: vec![refusal("sample_too_old")], ..AppendOutcome::default() }]));
    let answer = agent.push_metrics(V2_HEADER, &encode_v2(&[(UP_LABELS, &[(1, 1.0), (2, 1.0)])], &[])).await;
    answer.assert_status(400, &["too old [sample_too_old]", "1 of 2 rows"]);
    assert_eq!(written_counts(&answer), Some([1, 0, 0]));
    agent.shards.queue_result(Ok(vec![AppendOutcome {
        refused: vec![refusal("new in a later version")],
        ..AppendOutcome::default()
    }]));
    agent
        .push_metrics(V2_HEADER, &encode_v2(&[(UP_LABELS, &[(1, 1.0)])], &[]))
        .await
        .assert_status(400, &["too old [refused_by_shard]"]);
}

#[tokio::test]
async fn series_are_distributed_over_the_shards_of_a_tenant() {
    for version in [V1_HEADER, V2_HEADER] {
        let agent = TestAgent::with_limits(r#"{"shards": 4}"#);
        let names: Vec<String> = (0..100).map(|n| format!("metric_{n}")).collect();
        let labels: Vec<[(&str, &str); 1]> = names.iter().map(|name| [("__name__", name.as_str())]).collect();
        let series: Vec<_> = labels.iter().map(|labels| (labels.as_slice(), &[(1i64, 1.0f64)][..])).collect();
        let mut body = if version == V1_HEADER { encode_v1(&series) } else { encode_v2(&series, &[]) };
        if version == V1_HEADER {
            put_bytes(&mut body, 3, b"\x12\x02up");
        }
        agent.push_metrics(version, &body).await.assert_status(204, &[]);
        let batches = agent.shards.batches();
        assert_eq!(batches.len(), 4);
        let mut found: Vec<String> = Vec::new();
        for (_, batch) in &batches {
            assert_eq!(batch.header.rows as usize, stored_series(batch).len());
            assert_eq!(batch.header.times, TimeRange::new(1, 1));
            found.extend(stored_series(batch).into_iter().map(|(name, _, _)| name));
        }
        found.sort();
        let mut names = names.clone();
        names.sort();
        assert_eq!(found, names);
    }
}

#[tokio::test]
async fn labels_that_series_share_count_for_each_of_them() {
    let agent = TestAgent::with_limits(r#"{"max_push_inflated": "16KiB"}"#);
    let long = "x".repeat(4000);
    let samples = [(unix_nanos() / 1_000_000, 1.0)];
    let labels = ["a", "b", "c", "d", "e"].map(|name| [("__name__", name), ("long", &*long)]);
    let series = labels.each_ref().map(|labels| (&labels[..], &samples[..]));
    agent.push_metrics(V2_HEADER, &encode_v2(&series[..4], &[])).await.assert_status(204, &[]);
    agent.push_metrics(V2_HEADER, &encode_v2(&series, &[])).await.assert_status(413, &["after its translation"]);
}

#[tokio::test]
async fn counters_by_tenant_exist_before_the_first_push() {
    let mut out = telemetry::Exposition::default();
    TestAgent::new().distributor.write_metrics(&mut out);
    let text = out.to_text();
    for name in ["ouro_tenant_rows_total", "ouro_tenant_pushed_bytes_total"] {
        assert!(text.contains(&format!(r#"{name}{{tenant="ouro",signal="metrics"}} 0"#)), "{text}");
    }
}
