//! Evaluates a group with a fake querier and a fake distributor.

use super::*;
use crate::backend::RulerBackend;
use crate::group::GroupSource;
use crate::slot_lease::SlotLeases;
use crate::storage::{RemoteRows, RuleStorage};
use axum::Router;
use axum::extract::Form;
use axum::routing::post;
use encoding::protobuf::put_bytes;
use model::ByteSize;
use promql::rule_batch::{BatchAnswer, BatchResult, RULE_BATCH_PATH, RuleBatch};
use std::collections::HashMap;
use std::sync::Mutex;
use tonic::{Request, Response, Status};
use transport::v1::control_plane_server::{ControlPlane, ControlPlaneServer};
use transport::v1::{CommitPartRequest, CommitReply, WatchReply, WatchRequest};
use wire::prometheus::write::{QUERY_RESULT_TYPE, put_histogram, put_labels, put_sample};
use wire::prometheus::{FloatSample, HistogramSample, RemoteWriteVersion, series};

type SharedCell<T> = Arc<Mutex<T>>;

/// A fake cluster: answers of queries, pushed samples and the control group.
#[derive(Clone, Default)]
struct FakeCluster {
    /// Answers of instant queries by expression: label `l` and value.
    instant_answers: SharedCell<HashMap<String, Vec<(&'static str, RecordedValue)>>>,
    /// Answers of range queries by expression: label `l`.
    range_answers: SharedCell<HashMap<String, Vec<&'static str>>>,
    pushed_samples: SharedCell<Vec<String>>,
    refuses_pushes: SharedCell<bool>,
    leases: SharedCell<control::rule_leases::RuleLeases>,
    commits: SharedCell<usize>,
    /// Instant queries, batches and pushes.
    requests: SharedCell<Vec<String>>,
    lacks_batches: SharedCell<bool>,
    has_too_many_series: SharedCell<bool>,
    has_catalog_gap: SharedCell<bool>,
}

#[tonic::async_trait]
impl ControlPlane for FakeCluster {
    type WatchStream = futures::stream::Empty<Result<WatchReply, Status>>;

    async fn commit(&self, request: Request<CommitPartRequest>) -> Result<Response<CommitReply>, Status> {
        *self.commits.lock().expect("not poisoned") += 1;
        let reply = self.leases.lock().expect("not poisoned").apply(&request.into_inner().command).encode();
        Ok(Response::new(CommitReply { reply: reply.into() }))
    }

    async fn watch(&self, _: Request<WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        Err(Status::unimplemented("nobody asks"))
    }
}

impl FakeCluster {
    fn routes(&self) -> Router {
        let instant = self.clone();
        let range = self.clone();
        let push = self.clone();
        let query = async move |headers: http::HeaderMap, Form(form): Form<HashMap<String, String>>| {
            assert_eq!(headers["accept"], QUERY_RESULT_TYPE);
            instant.log_request(format!("query {}", form["query"]));
            if *instant.has_catalog_gap.lock().expect("not poisoned") && form["allow_gaps"] != "true" {
                return (http::StatusCode::SERVICE_UNAVAILABLE, b"the catalog has a gap".to_vec());
            }
            match instant.instant_answers.lock().expect("not poisoned").get(&form["query"]) {
                None => (http::StatusCode::SERVICE_UNAVAILABLE, b"away".to_vec()),
                Some(found) => (http::StatusCode::OK, encode_answer(found)),
            }
        };
        let query_range = async move |Form(form): Form<HashMap<String, String>>| {
            let before =
                range.range_answers.lock().expect("not poisoned").get(&form["query"]).cloned().unwrap_or_default();
            let one = |l: &str| serde_json::json!({"metric": {"l": l}, "values": []});
            let result: Vec<_> = before.into_iter().map(one).collect();
            serde_json::json!({"data": {"resultType": "matrix", "result": result}}).to_string()
        };
        let write = async move |body: axum::body::Bytes| {
            let samples = decode_samples(&body);
            push.log_request(format!("push {}", samples.len()));
            if *push.refuses_pushes.lock().expect("not poisoned") || samples.iter().any(|one| one.contains("refused")) {
                return (http::StatusCode::BAD_REQUEST, "no");
            }
            push.pushed_samples.lock().expect("not poisoned").extend(samples);
            (http::StatusCode::NO_CONTENT, "")
        };
        let batch = self.clone();
        Router::new()
            .route(RULE_BATCH_PATH, post(async move |body: axum::body::Bytes| batch.answer_batch(&body)))
            .route("/prometheus/api/v1/query", post(query))
            .route("/prometheus/api/v1/query_range", post(query_range))
            .route("/api/v1/push", post(write))
    }

    fn answer_batch(&self, body: &[u8]) -> Result<Vec<u8>, http::StatusCode> {
        let batch = RuleBatch::decode(body).expect("a batch");
        let queries: String = batch.rules.iter().map(|rule| rule.query.as_str()).collect();
        self.log_request(format!("{} {queries}", if batch.shares_reads { "batch" } else { "separate" }));
        if *self.lacks_batches.lock().expect("not poisoned") {
            return Err(http::StatusCode::NOT_FOUND);
        }
        if *self.has_catalog_gap.lock().expect("not poisoned") {
            return Ok(BatchAnswer::default().encode());
        }
        let answers = self.instant_answers.lock().expect("not poisoned");
        let found = batch.rules.iter().map_while(|rule| answers.get(&rule.query));
        let results = found.map(|found| BatchResult { samples: encode_answer(found), took: Duration::ZERO }).collect();
        let has_too_many_series = batch.shares_reads && *self.has_too_many_series.lock().expect("not poisoned");
        Ok(BatchAnswer { results, has_too_many_series }.encode())
    }

    fn log_request(&self, request: String) {
        self.requests.lock().expect("not poisoned").push(request);
    }

    fn set_answer(&self, expr: &str, found: &[(&'static str, f64)]) {
        let found = found.iter().map(|(l, value)| (*l, RecordedValue::Float(*value))).collect();
        self.instant_answers.lock().expect("not poisoned").insert(expr.into(), found);
    }

    fn written(&self) -> Vec<String> {
        let mut written = std::mem::take(&mut *self.pushed_samples.lock().expect("not poisoned"));
        written.sort();
        written
    }
}

/// Encodes the answer of an instant query.
fn encode_answer(found: &[(&str, RecordedValue)]) -> Vec<u8> {
    let mut out = Vec::new();
    for (l, value) in found {
        let mut message = Vec::new();
        put_labels(&mut message, &Labels::from_pairs([("l", *l), ("__name__", "m")]));
        match value {
            RecordedValue::Float(value) => put_sample(&mut message, 0, *value),
            RecordedValue::Histogram(value) => put_histogram(&mut message, 0, value),
        }
        put_bytes(&mut out, 1, &message);
    }
    out
}

/// Decodes pushed samples as `labels value@time`, with `stale` for stale markers. Histograms have their sum, count and
/// first bucket.
fn decode_samples(body: &[u8]) -> Vec<String> {
    let raw = snap::raw::Decoder::new().decompress_vec(body).expect("snappy");
    let mut out = Vec::new();
    for series in series(&raw, RemoteWriteVersion::V1) {
        let series = series.expect("a series");
        let labels = Labels::from_pairs(series.labels().map(|pair| pair.expect("a label")));
        for sample in series.samples() {
            let FloatSample { value, time, .. } = sample.expect("a sample");
            let stale = value.to_bits() == model::rows::STALE_NAN_BITS;
            out.push(if stale { format!("{labels} stale@{time}") } else { format!("{labels} {value}@{time}") });
        }
        for sample in series.histograms() {
            let HistogramSample { value, time, .. } = sample.expect("a histogram");
            out.push(format!("{labels} {}/{} {:?}@{time}", value.sum, value.count, value.positive));
        }
    }
    out
}

struct EvaluationTest {
    cluster: FakeCluster,
    evaluator: RuleEvaluator,
    group: RuleGroup,
    lease: SlotLease,
    leases: SlotLeases,
    memory: GroupMemory,
    saved: Option<Arc<str>>,
    queued: Vec<PostedAlert>,
}

const LEASE_DURATION: Duration = Duration::from_secs(30);

impl EvaluationTest {
    async fn begin(rules: &str) -> EvaluationTest {
        let cluster = FakeCluster::default();
        let text = format!("groups:\n- name: g\n  interval: 15s\n  rules:\n{rules}");
        let name = (TenantId::anonymous(), "f.yaml".to_owned());
        let group = crate::files::parse_groups(&name, &Ok(text.into()), LEASE_DURATION).0[0].as_ref().clone();
        let link = transport::link::in_memory(ControlPlaneServer::new(cluster.clone()));
        let mut leases =
            SlotLeases::new(crate::slot_lease::RuleLeaseClient::new(link), "me".into(), LEASE_DURATION, false);
        leases.renew(&[group.slot()].into(), &[]).await.expect("beats");
        let lease = leases.held()[&group.slot()].clone();
        let rows = RemoteRows {
            backend: RulerBackend::InProcess(cluster.routes()),
            limits: Arc::default(),
            timeout: Duration::from_secs(60),
        };
        let evaluator = RuleEvaluator::new(RuleStorage::Remote(rows), RulerSettings::default(), Arc::default());
        let memory = GroupMemory::restore(&group, None);
        EvaluationTest { cluster, evaluator, group, lease, leases, memory, saved: None, queued: Vec::new() }
    }

    fn run(&mut self) -> GroupEvaluation<'_> {
        let EvaluationTest { evaluator, group, lease, memory, saved: saved_checkpoint, .. } = self;
        GroupEvaluation { evaluator, group, lease: Some(lease), memory, saved_checkpoint }
    }

    /// Evaluates the group and returns the pushed samples.
    async fn evaluate_at(&mut self, time: i64) -> Vec<String> {
        let outcome = self.run().evaluate(time).await.expect("has the lease");
        self.queued.extend(outcome.due_alerts);
        self.cluster.written()
    }

    /// Continues like another ruler, with the saved alerts.
    async fn restore_from_checkpoint(&mut self) {
        let checkpoint = self.lease.load_checkpoints().await.expect("checkpoints").remove(&self.group.key());
        self.memory = GroupMemory::restore(&self.group, checkpoint.as_deref());
        self.saved = self.memory.encode_checkpoint(CheckpointDetail::ProgressOnly);
    }

    /// Returns the queued alerts: label `l`, annotation `text` and `endsAt`.
    fn queued_alerts(&mut self) -> Vec<String> {
        let show = |alert: PostedAlert| {
            format!(
                "{} {:?} {}",
                alert.labels["l"],
                alert.annotations.get("text"),
                alerting::notifications::format_time(alert.ends_at)
            )
        };
        let mut queued: Vec<String> = self.queued.drain(..).map(show).collect();
        queued.sort();
        queued
    }
}

#[tokio::test]
async fn recorded_series_end_with_a_stale_marker() {
    let mut story = EvaluationTest::begin("  - {record: r, expr: e}\n").await;
    story.cluster.set_answer("e", &[("a", 1.0), ("b", 2.0)]);
    let a = r#"{__name__="r", l="a"}"#;
    let b = r#"{__name__="r", l="b"}"#;
    assert_eq!(story.evaluate_at(15_000).await, [format!("{a} 1@15000"), format!("{b} 2@15000")]);
    story.cluster.set_answer("e", &[("a", 1.0)]);
    assert_eq!(story.evaluate_at(30_000).await, [format!("{a} 1@30000"), format!("{b} stale@30000")]);
    assert_eq!(story.evaluate_at(45_000).await, [format!("{a} 1@45000")], "once");
    // A failed query ends no series.
    story.cluster.instant_answers.lock().expect("not poisoned").clear();
    assert_eq!(story.evaluate_at(60_000).await, [""; 0]);
    assert!(story.memory.rules[0].view.error.as_ref().is_some_and(|error| error.contains("away")));
    // Another ruler queries the series of its predecessor.
    story.restore_from_checkpoint().await;
    story.cluster.range_answers.lock().expect("not poisoned").insert("e".into(), vec!["a", "c"]);
    story.cluster.set_answer("e", &[("c", 3.0)]);
    let c = r#"{__name__="r", l="c"}"#;
    assert_eq!(story.evaluate_at(75_000).await, [format!("{a} stale@75000"), format!("{c} 3@75000")]);
    story.run().end_series(80_000).await;
    assert_eq!(story.cluster.written(), [format!("{c} stale@80000")]);
}

#[tokio::test]
async fn across_a_gap_alerts_go_on_and_nothing_is_recorded_until_it_closes() {
    let mut story = EvaluationTest::begin("  - {record: r, expr: e}\n  - {alert: A, expr: e}\n").await;
    *story.cluster.has_catalog_gap.lock().expect("not poisoned") = true;
    story.cluster.set_answer("e", &[("a", 1.0)]);
    let outcome = story.run().evaluate(15_000).await.expect("has the lease");
    let written = story.cluster.written();
    assert!(written.iter().all(|sample| sample.contains("ALERTS")), "{written:?}");
    assert_eq!((outcome.due_alerts.len(), outcome.has_gap), (1, true));
    assert!(story.memory.rules[0].view.error.as_ref().is_some_and(|error| error.contains("has a gap")));
    assert!(!story.run().backfill(15_000).await);

    *story.cluster.has_catalog_gap.lock().expect("not poisoned") = false;
    story.cluster.set_answer("e", &[("a", 5.0)]);
    assert!(story.run().backfill(15_000).await);
    assert_eq!(story.cluster.written(), [r#"{__name__="r", l="a"} 5@15000"#]);
}

#[tokio::test]
async fn histograms_are_recorded() {
    let mut story = EvaluationTest::begin("  - {record: r, expr: e}\n").await;
    let histogram = |count| {
        let positive_spans = vec![model::histogram::BucketSpan { offset: 3, length: 1 }];
        let value = model::Histogram { count, sum: 9.0, positive_spans, positive: vec![count], ..Default::default() };
        ("a", RecordedValue::Histogram(Box::new(value)))
    };
    let finds = |story: &EvaluationTest, found| {
        drop(story.cluster.instant_answers.lock().expect("not poisoned").insert("e".into(), found))
    };
    let a = r#"{__name__="r", l="a"}"#;
    finds(&story, vec![histogram(2.5)]);
    assert_eq!(story.evaluate_at(15_000).await, [format!("{a} 9/2.5 [2.5]@15000")]);
    // An invalid histogram is omitted, so its series ends.
    finds(&story, vec![histogram(-1.0)]);
    assert_eq!(story.evaluate_at(30_000).await, [format!("{a} stale@30000")]);
    finds(&story, vec![histogram(4.0)]);
    assert_eq!(story.evaluate_at(45_000).await, [format!("{a} 9/4 [4.0]@45000")]);
    // Another ruler ends the series of its predecessor.
    story.restore_from_checkpoint().await;
    story.cluster.range_answers.lock().expect("not poisoned").insert("e".into(), vec!["a"]);
    finds(&story, Vec::new());
    assert_eq!(story.evaluate_at(60_000).await, [format!("{a} stale@60000")]);
}

#[tokio::test]
async fn series_end_after_failed_pushes() {
    let mut story = EvaluationTest::begin("  - {record: r, expr: e}\n").await;
    story.cluster.set_answer("e", &[("a", 1.0)]);
    *story.cluster.refuses_pushes.lock().expect("not poisoned") = true;
    assert_eq!(story.evaluate_at(15_000).await, [""; 0]);
    story.cluster.set_answer("e", &[]);
    assert_eq!(story.evaluate_at(30_000).await, [""; 0]);
    *story.cluster.refuses_pushes.lock().expect("not poisoned") = false;
    assert_eq!(story.evaluate_at(45_000).await, [r#"{__name__="r", l="a"} stale@45000"#]);
    assert_eq!(story.evaluate_at(60_000).await, [""; 0]);
}

#[tokio::test]
async fn alerts_keep_their_state_on_another_ruler() {
    let rule = "  - {alert: A, expr: e, for: 30s, labels: {s: '{{ $labels.l | toUpper }}'}, annotations: {v: '{{ $value }} {{ with query \"q\" }}{{ . | first | value }}{{ end }}'}}\n";
    let mut story = EvaluationTest::begin(rule).await;
    story.cluster.set_answer("e", &[("a", 7.0)]);
    story.cluster.set_answer("q", &[("x", 9.0)]);
    let alerts = |state: &str, value: &str| {
        format!(r#"{{__name__="ALERTS", alertname="A", alertstate="{state}", l="a", s="A"}} {value}"#)
    };
    let since = |value: &str| format!(r#"{{__name__="ALERTS_FOR_STATE", alertname="A", l="a", s="A"}} {value}"#);
    assert_eq!(story.evaluate_at(15_000).await, [alerts("pending", "1@15000"), since("15@15000")]);
    assert_eq!(story.memory.rules[0].view.alerts[0].annotations["v"], "7 9");
    let commits = *story.cluster.commits.lock().expect("not poisoned");
    assert_eq!(story.evaluate_at(30_000).await, [alerts("pending", "1@30000"), since("15@30000")]);
    assert_eq!(*story.cluster.commits.lock().expect("not poisoned"), commits, "unchanged alerts are not saved");
    story.restore_from_checkpoint().await;
    assert_eq!(
        story.evaluate_at(45_000).await,
        [alerts("firing", "1@45000"), alerts("pending", "stale@45000"), since("15@45000")]
    );
    assert_eq!(*story.cluster.commits.lock().expect("not poisoned"), commits + 2, "alerts are loaded and saved");
    story.restore_from_checkpoint().await;
    story.cluster.set_answer("e", &[]);
    assert_eq!(
        story.evaluate_at(60_000).await,
        [alerts("firing", "stale@60000"), alerts("pending", "stale@60000"), since("stale@60000")]
    );
    assert_eq!(story.evaluate_at(75_000).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_ruler_without_a_lease_writes_nothing() {
    let mut story = EvaluationTest::begin("  - {record: r, expr: e}\n  - {alert: A, expr: e}\n").await;
    story.cluster.set_answer("e", &[("a", 1.0)]);
    assert_eq!(story.evaluate_at(15_000).await.len(), 3);
    let commits = *story.cluster.commits.lock().expect("not poisoned");
    tokio::time::advance(LEASE_DURATION).await;
    story.cluster.set_answer("e", &[("b", 1.0)]);
    assert!(matches!(story.run().evaluate(30_000).await, Err(RulerError::LeaseLost)));
    assert_eq!((story.cluster.written(), *story.cluster.commits.lock().expect("not poisoned")), (vec![], commits));
    // The lease is renewed, but another ruler takes the slot.
    story.leases.renew(&[story.group.slot()].into(), &[]).await.expect("beats");
    assert!(story.lease.check().is_ok());
    let lost = control::rule_leases::LeaseCommand::Leave { holder: "me".into() };
    story.cluster.leases.lock().expect("not poisoned").apply(&lost.encode());
    assert!(matches!(story.run().evaluate(45_000).await, Err(RulerError::LeaseLost)), "saving is rejected");
    let written = story.cluster.written();
    assert!(written.iter().all(|sample| sample.contains(r#""r""#)), "no alert is written: {written:?}");
}

#[tokio::test]
async fn limits_and_duplicates_are_rule_errors() {
    let mut story =
        EvaluationTest::begin("  - {alert: A, expr: e, labels: {l: same}}\n  - {record: r, expr: e}\n").await;
    story.cluster.set_answer("e", &[("a", 1.0), ("b", 2.0)]);
    story.group.limit = 1;
    assert_eq!(story.evaluate_at(15_000).await, [""; 0]);
    let errors: Vec<_> = story.memory.rules.iter().map(|rule| rule.view.error.clone().expect("an error")).collect();
    assert!(errors[0].contains("same labelset") && errors[1].contains("limit of 1 with 2 series"), "{errors:?}");
}

#[tokio::test]
async fn limits_ignore_resolved_alerts() {
    let mut story = EvaluationTest::begin("  - {alert: A, expr: e}\n").await;
    story.group.limit = 1;
    for (time, label) in [(15_000, "a"), (30_000, "b"), (45_000, "c")] {
        story.cluster.set_answer("e", &[(label, 1.0)]);
        story.evaluate_at(time).await;
        assert_eq!(story.memory.rules[0].view.error, None, "{label}");
    }
    assert_eq!(story.memory.rules[0].alerts.len(), 3, "two are resolved and still sent");
    story.cluster.set_answer("e", &[("c", 1.0), ("d", 1.0)]);
    story.evaluate_at(60_000).await;
    assert!(story.memory.rules[0].view.error.as_ref().is_some_and(|error| error.contains("limit of 1 with 2 alerts")));
}

#[tokio::test]
async fn alerts_of_failed_rules_are_not_sent_again() {
    let mut story = EvaluationTest::begin("  - {alert: A, expr: e, annotations: {text: 'is {{ $value }}'}}\n").await;
    story.cluster.set_answer("e", &[("a", 1.0)]);
    story.evaluate_at(0).await;
    // `endsAt` is four times `resend_delay` later.
    assert_eq!(story.queued_alerts(), [r#"a Some("is 1") 1970-01-01T00:04:00Z"#]);
    story.cluster.instant_answers.lock().expect("not poisoned").clear();
    for time in [75_000, 150_000, 225_000] {
        story.evaluate_at(time).await;
        assert_eq!(story.queued_alerts(), [""; 0], "the alert is not sent");
    }
    story.cluster.set_answer("e", &[("a", 2.0)]);
    story.evaluate_at(300_000).await;
    assert_eq!(story.queued_alerts(), [r#"a Some("is 2") 1970-01-01T00:09:00Z"#]);
}

#[tokio::test]
async fn alerts_resolved_between_rulers_keep_their_annotations() {
    let mut story = EvaluationTest::begin("  - {alert: A, expr: e, annotations: {text: 'is {{ $value }}'}}\n").await;
    story.cluster.set_answer("e", &[("a", 1.0), ("b", 2.0)]);
    story.evaluate_at(15_000).await;
    story.queued_alerts();
    story.restore_from_checkpoint().await;
    assert_eq!(
        story.memory.rules[0].view.alerts[1].annotations["text"], "is 2",
        "alerts are visible before the first evaluation"
    );
    story.cluster.set_answer("e", &[("b", 3.0)]);
    story.evaluate_at(30_000).await;
    assert_eq!(
        story.queued_alerts(),
        [r#"a Some("is 1") 1970-01-01T00:00:30Z"#, r#"b Some("is 3") 1970-01-01T00:04:30Z"#]
    );
}

#[tokio::test]
async fn histograms_raise_alerts_and_template_errors_are_shown() {
    let rule = "  - {alert: A, expr: e, annotations: {text: '{{ $labels.l | humanize }}', v: '{{ $value }}'}}\n";
    let mut story = EvaluationTest::begin(rule).await;
    let value = RecordedValue::Histogram(Box::default());
    story.cluster.instant_answers.lock().expect("not poisoned").insert("e".into(), vec![("a", value)]);
    story.evaluate_at(15_000).await;
    let alert = &story.memory.rules[0].view.alerts[0];
    assert_eq!((alert.annotations["v"].as_str(), alert.state), ("0", AlertState::Firing));
    let want = "<error expanding template: 1:16: error calling humanize: \"a\" is not a number>";
    assert_eq!(alert.annotations["text"], want);
}

#[test]
fn outgoing_alerts_have_external_and_tenant_labels() {
    let external_labels = BTreeMap::from([("cluster".to_owned(), "c".to_owned()), ("a".to_owned(), "x".to_owned())]);
    let settings = RulerSettings { external_labels, ..RulerSettings::default() };
    let labels = Labels::from_pairs([("a", "own"), ("tenant", "another")]);
    let got = outgoing_labels(&settings, &TenantId::anonymous(), &labels);
    let got: Vec<String> = got.iter().map(|(name, value)| format!("{name}={value}")).collect();
    assert_eq!(got, ["a=own", "cluster=c", "tenant=anonymous"]);
    let plain = RulerSettings { tenant_label: String::new(), ..RulerSettings::default() };
    assert_eq!(outgoing_labels(&plain, &TenantId::anonymous(), &labels)["tenant"], "another");
}

#[tokio::test]
async fn a_backfill_records_series_and_raises_no_alerts() {
    let mut story = EvaluationTest::begin("  - {record: r, expr: e}\n  - {alert: A, expr: e}\n").await;
    assert!(story.run().evaluate(15_000).await.expect("has the lease").has_gap);
    assert!(!story.run().backfill(15_000).await, "the querier is still away");
    story.cluster.set_answer("e", &[("a", 1.0)]);
    assert!(story.run().backfill(15_000).await);
    story.cluster.set_answer("e", &[]);
    assert!(story.run().backfill(30_000).await);
    assert_eq!(story.cluster.written(), [r#"{__name__="r", l="a"} 1@15000"#, r#"{__name__="r", l="a"} stale@30000"#]);
}

#[tokio::test]
async fn saved_rules_share_the_memory_of_their_tenant() {
    let rule = "  - {alert: A, expr: e, annotations: {text: '{{ range 1000 }}TEXT{{ end }}'}}\n"
        .replace("TEXT", &"x".repeat(1000));
    let mut story = EvaluationTest::begin(&rule.repeat(34)).await;
    story.group.source = GroupSource::Api(RuleLanguage::PromQl);
    story.cluster.set_answer("e", &[("a", 1.0)]);
    for time in [15_000, 30_000] {
        story.evaluate_at(time).await;
        assert_eq!(story.memory.rules.iter().position(|rule| rule.view.error.is_some()), Some(33));
    }
}

#[tokio::test]
async fn results_series_and_alerts_count_towards_the_memory_of_the_tenant() {
    let labels = format!("labels: {{long: {}}}", "x".repeat(3000));
    for rule in ["record: rN", "alert: AN"] {
        let rules: String =
            (0..30).map(|n| format!("  - {{{}, expr: e, {labels}}}\n", rule.replace('N', &n.to_string()))).collect();
        let mut story = EvaluationTest::begin(&rules).await;
        story.evaluator.account_limit = ByteSize(400_000);
        story.group.source = GroupSource::Api(RuleLanguage::PromQl);
        let mut failures = Vec::new();
        for (time, count) in [(15_000, 4), (30_000, 4), (45_000, 0)] {
            story.cluster.set_answer("e", &[("a", 1.0), ("b", 1.0), ("c", 1.0), ("d", 1.0)][..count]);
            story.evaluate_at(time).await;
            let errors = Vec::from_iter(story.memory.rules.iter().filter_map(|rule| rule.view.error.as_ref()));
            assert!(errors.iter().all(|error| error.contains("a fifth of memory.limit")), "{errors:?}");
            failures.push(errors.len());
        }
        assert!((1..30).contains(&failures[0]) && failures[1..] == [failures[0], 0], "{rule}: {failures:?}");
    }
}

mod batches;
