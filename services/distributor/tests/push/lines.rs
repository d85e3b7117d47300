//! Pushes of plain lines.

use crate::agent::{SNAPPY_HEADER, TestAgent, decode_lines};
use crate::shards::RecordingShards;
use axum::body::Body;
use axum::http::Request;
use encoding::gzip;
use model::clock::unix_nanos;
use ouro_distributor::DistributorSettings;
use proptest::prelude::*;
use std::io::Read;

const LINES_PATH: &str = "/ingest/lines?label=job=cdn";
const GZIP_HEADER: (&str, &str) = ("content-encoding", "gzip");
const ZSTD_HEADER: (&str, &str) = ("content-encoding", "zstd");

fn zstd(data: &[u8]) -> Vec<u8> {
    zstd::encode_all(data, 3).expect("compresses")
}

fn framed_snappy(data: &[u8]) -> Vec<u8> {
    let mut packed = Vec::new();
    snap::read::FrameEncoder::new(data).read_to_end(&mut packed).expect("compresses");
    packed
}

#[tokio::test]
async fn lines_are_stored_as_a_stream() {
    let body = b"one\ntwo level=warn\n";
    for (headers, body) in [
        (&[][..], body.to_vec()),
        (&[("content-type", "text/plain")], body.to_vec()),
        (&[GZIP_HEADER], gzip::compress(body)),
        (&[ZSTD_HEADER], zstd(body)),
        (&[SNAPPY_HEADER], framed_snappy(body)),
        (&[], framed_snappy(body)),
    ] {
        let agent = TestAgent::new();
        let before = unix_nanos();
        agent.post(LINES_PATH, &[headers, &[("x-scope-orgid", "team")]].concat(), body).await.assert_status(204, &[]);
        let batch = agent.shards.only_batch();
        assert_eq!((batch.header.tenant.as_str(), batch.header.rows), ("team", 2));
        assert!(batch.header.times.min >= before && batch.header.times.max <= unix_nanos() + 1);
        let stored = decode_lines(&batch.body().expect("reads"));
        let want =
            (r#"{job="cdn", service_name="cdn"}"#.to_owned(), vec!["one".to_owned(), "two level=warn".to_owned()]);
        assert_eq!(stored, [want]);
    }
    let agent = TestAgent::new();
    agent.post(LINES_PATH, &[], "\n\n").await.assert_status(204, &[]);
    assert_eq!(agent.shards.batches(), []);
}

#[tokio::test]
async fn times_are_read_from_a_json_field() {
    let agent = TestAgent::with_limits(r#"{"reject_old": "7d"}"#);
    let time = unix_nanos() / 1_000_000 - 60_000;
    let old = 1_000_000_000;
    let body = format!("{{\"at\":{time},\"status\":200}}\n{{\"at\":{old}}}\n");
    let answer = agent.post(&format!("{LINES_PATH}&time_field=at"), &[], body).await;
    answer.assert_status(400, &["limits.reject_old", "[greater_than_max_sample_age]", "1 of 2 rows"]);
    let times = agent.shards.only_batch().header.times;
    assert_eq!((times.min / 1_000_000, times.max), (time, times.min));
}

#[tokio::test]
async fn cri_lines_are_parsed_if_enabled() {
    let agent = TestAgent::with_limits(r#"{"discover": {"cri": true}}"#);
    let body = "2026-01-01T00:00:00Z stdout P one \n2026-01-01T00:00:01Z stdout F line\nplain\n";
    agent.post(LINES_PATH, &[], body).await.assert_status(204, &[]);
    let batch = agent.shards.only_batch();
    let stored = decode_lines(&batch.body().expect("reads"));
    let want = [
        (r#"{job="cdn", service_name="cdn", stream="stdout"}"#, "one line"),
        (r#"{job="cdn", service_name="cdn"}"#, "plain"),
    ];
    assert_eq!(stored, want.map(|(labels, line)| (labels.to_owned(), vec![line.to_owned()])));
    assert_eq!(batch.header.times.min, 1_767_225_600_000_000_000);
}

#[tokio::test]
async fn invalid_pushes_are_refused_with_a_reason() {
    let agent = TestAgent::with_limits(
        r#"{"max_push_body": "1KiB", "max_push_inflated": "4KiB", "max_line_size": "8B", "max_label_names": 2}"#,
    );
    let check = async |path: &str, headers: &[(&str, &str)], body: Vec<u8>, status: u16, words: &[&str]| {
        agent.post(path, headers, body).await.assert_status(status, words);
        assert_eq!(agent.shards.batches(), []);
    };
    check("/ingest/lines", &[], b"x".to_vec(), 400, &["need a label", "?label=NAME=VALUE"]).await;
    check(LINES_PATH, &[("content-encoding", "br")], b"x".to_vec(), 415, &["br", "gzip, zstd"]).await;
    check(LINES_PATH, &[("x-scope-orgid", "a/b")], b"x".to_vec(), 400, &["X-Scope-OrgID"]).await;
    check(LINES_PATH, &[], vec![b'x'; 2000], 413, &["1 KiB (limits.max_push_body)"]).await;
    check(LINES_PATH, &[GZIP_HEADER], b"x".to_vec(), 400, &["gzip"]).await;
    check(LINES_PATH, &[ZSTD_HEADER], b"x".to_vec(), 400, &["zstd"]).await;
    check(LINES_PATH, &[SNAPPY_HEADER], encoding::snappy::compress(b"x"), 400, &["snappy without framing"]).await;
    check(LINES_PATH, &[], b"\xfd7zXZ\0".to_vec(), 400, &["compressed by xz is not supported"]).await;
    check(LINES_PATH, &[], b"a\0b\0c\0\n\0".to_vec(), 400, &["binary, or UTF-16 without", "set encoding"]).await;
    check(LINES_PATH, &[], b"too long a line".to_vec(), 400, &["8 B (limits.max_line_size)", "[line_too_long]"]).await;
    let labels = format!("{LINES_PATH}&label=a=b&label=c=d");
    check(&labels, &[], b"x".to_vec(), 400, &["limits.max_label_names"]).await;
}

/// Generates unique lines, each with its own time.
fn timed_lines(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("2026-01-02 03:04:05.{number:06} line {number}")).collect()
}

fn stored_lines(agent: &TestAgent) -> Vec<String> {
    let batches = agent.shards.batches().into_iter();
    batches.flat_map(|(_, batch)| decode_lines(&batch.body().expect("reads"))).flat_map(|(_, lines)| lines).collect()
}

#[tokio::test]
async fn long_bodies_are_stored_in_parts() {
    let want = timed_lines(5_000);
    let body = want.join("\n");
    let bomb = [body.as_bytes(), &b"\n".repeat(1_000_000)].concat();
    for (headers, body) in
        [(&[][..], body.clone().into_bytes()), (&[GZIP_HEADER], gzip::compress(&bomb)), (&[ZSTD_HEADER], zstd(&bomb))]
    {
        let agent = TestAgent::with_limits(r#"{"max_push_body": "64KiB", "max_push_inflated": "256KiB"}"#);
        agent.post(LINES_PATH, headers, body.clone()).await.assert_status(204, &[]);
        assert!(stored_lines(&agent) == want);
        let ids = || agent.shards.batches().iter().map(|(_, batch)| batch.header.id).collect::<Vec<_>>();
        let first = ids();
        assert!(first.len() > 5, "{}", first.len());
        // Repeat the body in other pieces: it is divided into the same parts.
        let pieces = body.chunks(777).map(|piece| Ok::<_, std::io::Error>(piece.to_vec())).collect::<Vec<_>>();
        agent.post(LINES_PATH, headers, Body::from_stream(futures::stream::iter(pieces))).await.assert_status(204, &[]);
        assert_eq!(ids()[first.len()..], first);
    }
}

#[tokio::test]
async fn an_invalid_line_does_not_affect_others() {
    let agent = TestAgent::with_limits(r#"{"max_push_body": "64KiB", "max_line_size": "100B"}"#);
    let mut body = timed_lines(5_000);
    body[2_000] = "x".repeat(101);
    let answer = agent.post(LINES_PATH, &[], body.join("\n")).await;
    answer.assert_status(400, &["has 101 bytes", "100 B (limits.max_line_size)", "(1 of 5000 rows refused)"]);
    body.remove(2_000);
    assert!(stored_lines(&agent) == body);
    // Lines before damaged data are stored.
    let agent = TestAgent::new();
    let packed = gzip::compress(timed_lines(50_000).join("\n").as_bytes());
    let answer = agent.post(LINES_PATH, &[GZIP_HEADER], packed[..packed.len() / 2].to_vec()).await;
    let stored = stored_lines(&agent).len();
    assert!(stored > 10_000, "{stored}");
    answer.assert_status(400, &["gzip: the data ends too early", &format!("the {stored} lines before are stored")]);
}

#[tokio::test]
async fn fastly_default_formats_are_read() {
    let lines = [
        r#"{"timestamp":"2026-01-02T03:04:05Z","status":200}"#,
        r#"{"timestamp":"2026-01-02T03:04:06Z","status":404}"#,
    ];
    let classic = lines.map(|line| format!("<134>2026-01-02T03:04:07Z cache-bma1234 name[1234]: {line}\n"));
    for body in [format!("[{}]", lines.join(",")), lines.join("\n"), classic.concat()] {
        for content_type in ["application/json", "application/x-ndjson", "text/plain"] {
            let agent = TestAgent::new();
            let request = Request::put(LINES_PATH).header("content-type", content_type).body(Body::from(body.clone()));
            agent.send(request.expect("a request")).await.assert_status(204, &[]);
            assert_eq!(stored_lines(&agent), lines);
            assert_eq!(agent.shards.only_batch().header.times.min / 1_000_000, 1_767_323_045_000);
        }
    }
}

#[tokio::test]
async fn remarks_about_stored_lines_are_returned() {
    let agent = TestAgent::new();
    let answer = agent.post(&format!("{LINES_PATH}&time_field=at"), &[], "{\"at\":\"yesterday\"}\n{}\n").await;
    answer
        .assert_status(200, &["1 line with a time that cannot be read", "yesterday", "1 line without the time field"]);
    assert_eq!(stored_lines(&agent).len(), 2);
}

#[tokio::test(start_paused = true)]
async fn long_bodies_wait_for_the_ingestion_rate() {
    let agent = TestAgent::with_limits(
        r#"{"max_push_body": "64KiB", "ingestion_rate": "100KiB", "ingestion_burst": "100KiB"}"#,
    );
    let want = timed_lines(10_000);
    agent.post(LINES_PATH, &[], want.join("\n")).await.assert_status(204, &[]);
    assert!(stored_lines(&agent) == want);
}

#[tokio::test]
async fn fastly_challenge_lists_the_allowed_services() {
    let ask = async |services: &[&str]| {
        let services = services.iter().map(|service| (*service).to_owned()).collect();
        let settings = DistributorSettings { fastly_challenge: services, ..DistributorSettings::default() };
        assert!(settings.check().is_ok());
        let agent = TestAgent::with(settings, "{}", RecordingShards::new());
        let request = Request::get("/.well-known/fastly/logging/challenge").body(Body::empty()).expect("a request");
        let answer = agent.send(request).await;
        (answer.status.as_u16(), answer.text)
    };
    assert_eq!(ask(&["*"]).await, (200, "*\n".into()));
    let hash = "2c26b46b68ffc68ff99b453c1d30413413422d706483bfa0f98a5e886266e7ae";
    assert_eq!(ask(&[hash, "*"]).await, (200, format!("{hash}\n*\n")));
    assert_eq!(ask(&[]).await.0, 404);
    let wrong = DistributorSettings { fastly_challenge: vec!["my-service".into()], ..DistributorSettings::default() };
    assert!(wrong.check().is_err_and(|error| error.text.contains("distributor.fastly_challenge has \"my-service\"")));
}

proptest! {
    /// Any body is stored or refused, without an internal error.
    #[test]
    fn any_body_is_answered(body in prop::collection::vec(any::<u8>(), 0..200), which in 0usize..4) {
        let encoding = [&[][..], &[GZIP_HEADER], &[ZSTD_HEADER], &[SNAPPY_HEADER]][which];
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let status = runtime.block_on(async { TestAgent::new().post(&format!("{LINES_PATH}&time_field=t"), encoding, body).await.status });
        prop_assert!(matches!(status.as_u16(), 200 | 204 | 400 | 413), "{status}");
    }
}
