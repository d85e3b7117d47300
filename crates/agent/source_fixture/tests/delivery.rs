//! From the writers through the queue on disk to a server, each of which may fail.

use agent_core::context::{LogStream, OutputRoute, SampleRequest, SampleWriter};
use agent_core::outbox::{Destination, DestinationUrl, MIN_MAX_SIZE, OverflowPolicy};
use axum::http::StatusCode;
use bytes::Bytes;
use model::{Labels, TenantId};
use ouro_source_fixture::{AgentFixture, serve_routes, wait_for};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use wire::prometheus::write::{put_labels, put_sample};

fn stream(tenant: &str) -> LogStream {
    LogStream { tenant: TenantId::new(tenant).ok(), labels: Labels::from_pairs([("job", "test")]) }
}

/// Commits numbered lines, and the next number as the tenant's position.
async fn write_lines(agent: &AgentFixture, tenant: &str, numbers: Range<i64>) {
    let mut writer = agent.context.log_writer(OverflowPolicy::PauseSource);
    writer.set_position(tenant, Some(numbers.end.to_string().into()));
    numbers.for_each(|number| writer.push(&stream(tenant), number, &format!("line {number}"), &[("a", "b")]));
    writer.commit().await.expect("commits");
}

async fn stored_numbers(agent: &AgentFixture, count: usize) -> Vec<i64> {
    let lines = agent.wait_for_lines(count).await;
    assert!(lines.iter().all(|line| line.line == format!("line {}", line.time) && line.metadata.value("a") == "b"));
    lines.iter().map(|line| line.time).collect()
}

/// A text that does not compress.
fn noise(seed: u64, len: usize) -> String {
    let states =
        std::iter::successors(Some(seed), |state| Some(state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1)));
    states.take(len).map(|state| char::from(b'0' + (state >> 58) as u8)).collect()
}

fn encode_sample(labels: &[(&str, &str)], time: i64) -> Vec<u8> {
    let mut series = Vec::new();
    put_labels(&mut series, &Labels::from_pairs(labels.iter().copied()));
    put_sample(&mut series, time, 1.0);
    let mut request = Vec::new();
    encoding::protobuf::put_bytes(&mut request, 1, &series);
    request
}

#[tokio::test]
async fn a_position_never_moves_without_its_lines() {
    let mut agent = AgentFixture::start().await;
    for (round, status) in (0..).zip([503, 401, 403, 404, 302]) {
        agent.server.answer_with(move |_| status);
        write_lines(&agent, "a", round * 10..round * 10 + 10).await;
        wait_for("a failure", || agent.context.outbox.queues().pop()?.error).await;
        agent.crash().await;
        agent.reopen();
    }
    assert_eq!(agent.context.outbox.position("a"), Some(b"50".to_vec()));
    agent.server.answer_with(|_| 204);
    assert_eq!(stored_numbers(&agent, 50).await, (0..50).collect::<Vec<_>>());
    agent.stop().await;
    agent.server.answer_with(|_| 503);
    agent.reopen();
    assert_eq!(agent.context.outbox.queues(), []);
}

#[tokio::test]
async fn one_tenants_429_delays_only_that_tenant() {
    let agent = AgentFixture::start().await;
    agent.server.answer_with(|push| if push.tenant == "loud" { 429 } else { 204 });
    let mut writer = agent.context.log_writer(OverflowPolicy::PauseSource);
    let loud = stream("loud");
    let mut loud_lines = 0;
    while writer.has_room(loud.tenant.as_ref()) {
        loud_lines += 1;
        writer.push(&loud, loud_lines as i64, &noise(loud_lines as u64, 200_000), &[]);
        writer.commit().await.expect("commits");
    }
    assert!(writer.has_room(stream("quiet").tenant.as_ref()));
    write_lines(&agent, "quiet", 0..3).await;
    assert_eq!(stored_numbers(&agent, 3).await, [0, 1, 2]);
    agent.server.answer_with(|_| 204);
    assert_eq!(agent.wait_for_lines(3 + loud_lines).await.len(), 3 + loud_lines);
    assert_eq!(agent.context.status.losses(), []);
}

#[tokio::test]
async fn a_body_is_split_after_413_and_given_up_after_400() {
    let agent = AgentFixture::start().await;
    let mut requests = 0;
    agent.server.answer_with(move |push| {
        requests += 1;
        match &*push.tenant {
            "invalid" => 400,
            "huge" => 413,
            _ if requests == 9 => 503,
            _ if push.body.len() > 300 => 413,
            _ => 204,
        }
    });
    write_lines(&agent, "", 0..200).await;
    assert_eq!(stored_numbers(&agent, 200).await, (0..200).collect::<Vec<_>>());
    write_lines(&agent, "invalid", 0..7).await;
    write_lines(&agent, "huge", 0..5).await;
    agent.stop().await;
    assert_eq!(
        (agent.lost_rows("refused"), agent.lost_rows("too_large"), agent.context.outbox.sent_lines()),
        (7, 5, 200)
    );
}

#[tokio::test]
async fn splitting_cannot_multiply_a_body() {
    let agent = AgentFixture::start().await;
    let requests = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&requests);
    agent.server.answer_with(move |_| {
        counted.fetch_add(1, Ordering::Relaxed);
        413
    });
    let mut writer = agent.context.log_writer(OverflowPolicy::PauseSource);
    let stream = LogStream { tenant: None, labels: Labels::from_pairs([("shared", noise(1, 100_000))]) };
    (0..2000).for_each(|time| writer.push(&stream, time, "", &[]));
    writer.commit().await.expect("commits");
    agent.stop().await;
    assert_eq!(agent.lost_rows("too_large"), 2000);
    assert!(requests.load(Ordering::Relaxed) < 200);
}

#[tokio::test]
async fn a_full_queue_of_samples_drops_the_oldest_and_counts_them() {
    let agent = AgentFixture::start().await;
    agent.server.answer_with(|_| 503);
    for time in 0..30 {
        let request = encode_sample(&[("__name__", "a"), ("text", &noise(time as u64, 200_000))], time);
        agent.context.samples.write(None, &request, 1).await;
    }
    agent.context.samples.flush().await;
    let lost = agent.lost_rows("queue_full") as i64;
    agent.server.answer_with(|_| 204);
    let times = || agent.server.samples().iter().map(|sample| sample.time).collect::<Vec<_>>();
    let times = wait_for("the newest sample", || Some(times()).filter(|times| times.contains(&29))).await;
    assert!(lost > 0 && times.ends_with(&(lost..30).collect::<Vec<_>>()), "{lost} {times:?}");
}

#[tokio::test]
async fn samples_are_relabeled_for_their_destination() {
    let agent = AgentFixture::start().await;
    let rules = "[{source_labels: [__name__], regex: b, action: drop}, {regex: id, action: labeldrop}]";
    let sample_rules = agent_core::config::ConfigFile::parse("rules.yaml", rules).root().relabel_rules();
    let routes = Arc::new([OutputRoute { sample_rules, ..OutputRoute::to("main") }]);
    let writer = SampleWriter::new(agent.context.outbox.clone(), agent.context.status.clone(), routes);
    for labels in [&[("__name__", "a")][..], &[("__name__", "b")], &[("__name__", "c"), ("id", "1"), ("job", "j")]] {
        writer.write(None, &encode_sample(labels, 5), 1).await;
    }
    writer.flush().await;
    agent.stop().await;
    let stored: Vec<_> = agent.server.samples().into_iter().map(|sample| (sample.labels, sample.time)).collect();
    let expected = [Labels::from_pairs([("__name__", "a")]), Labels::from_pairs([("__name__", "c"), ("job", "j")])];
    assert_eq!(stored, expected.map(|labels| (labels, 5)));
}

#[tokio::test]
async fn a_damaged_queue_is_set_aside() {
    let mut agent = AgentFixture::start().await;
    agent.server.answer_with(|_| 503);
    for number in 0..3 {
        write_lines(&agent, "first", number..number + 1).await;
    }
    agent.stop().await;
    let files =
        std::fs::read_dir(agent.folder().join("queue")).expect("lists").map(|entry| entry.expect("lists").path());
    let file = files.into_iter().find(|path| path.extension().is_some_and(|end| end == "log")).expect("a file");
    let mut bytes = std::fs::read(&file).expect("reads");
    let place = bytes.windows(5).position(|window| window == b"first").expect("the tenant is in the file");
    bytes[place] ^= 1;
    std::fs::write(&file, bytes).expect("writes");
    agent.reopen();
    assert_eq!(
        (agent.context.status.losses()[0].reason, agent.context.outbox.position("first")),
        ("queue_damaged", None)
    );
    assert!(agent.folder().join("queue.damaged").is_dir());
}

/// Starts a server that answers by the body alone. Returns its URL.
async fn serve(answer: impl Fn(&[u8]) -> (u16, &'static str) + Clone + Send + Sync + 'static) -> String {
    let routes = axum::Router::new().fallback(move |body: Bytes| {
        let (status, text) = answer(&body);
        std::future::ready((StatusCode::from_u16(status).expect("a status"), text))
    });
    serve_routes(routes).await
}

fn send_to(agent: &AgentFixture, url: DestinationUrl) {
    agent.context.outbox.reconfigure(MIN_MAX_SIZE, vec![Destination::new("main", url, None, Default::default())]);
}

async fn wait_until_sent(agent: &AgentFixture) {
    wait_for("empty queues", || agent.context.outbox.queues().is_empty().then_some(())).await;
}

#[tokio::test]
async fn no_answer_of_a_default_route_takes_rows_from_the_queue() {
    let agent = AgentFixture::start().await;
    let mut count = 0;
    for answer in [(200, "hello"), (200, ""), (200, "{}"), (202, ""), (400, "no"), (413, ""), (422, "")] {
        let url = serve(move |_| answer).await;
        for wrong in [DestinationUrl::Server(url.clone()), DestinationUrl::Endpoint(url)] {
            send_to(&agent, wrong);
            write_lines(&agent, "a", count..count + 2).await;
            count += 2;
            let error = wait_for("a failure", || agent.context.outbox.queues().pop().expect("rows wait").error).await;
            assert!(error.contains("not the answer of a store"), "{answer:?}: {error}");
            send_to(&agent, DestinationUrl::Server(agent.server.url()));
            wait_until_sent(&agent).await;
        }
    }
    assert_eq!((agent.server.lines().len(), agent.context.status.losses()), (count as usize, vec![]));
}

#[tokio::test]
async fn other_stores_may_accept_and_refuse_in_their_own_words() {
    let agent = AgentFixture::start().await;
    for answer in [(200, ""), (200, "ok"), (204, ""), (400, "too old")] {
        let store = move |body: &[u8]| match encoding::snappy::decompress(body, 1 << 20) {
            _ if body.len() <= 1 => (204, ""),
            Ok(_) => answer,
            Err(_) => (400, "corrupt"),
        };
        send_to(&agent, DestinationUrl::Endpoint(serve(store).await));
        write_lines(&agent, "a", 0..2).await;
        wait_until_sent(&agent).await;
    }
    assert_eq!((agent.context.outbox.sent_lines(), agent.lost_rows("refused")), (6, 2));
}

#[tokio::test]
async fn rows_are_sent_while_the_disk_fails_and_saved_when_it_recovers() {
    for is_full in [true, false] {
        let mut agent = AgentFixture::start().await;
        write_lines(&agent, "a", 0..3).await;
        let budget = if is_full { &agent.disk.writable } else { &agent.disk.operations };
        let healthy = budget.swap(0, Ordering::Relaxed);
        write_lines(&agent, "a", 3..6).await;
        wait_until_sent(&agent).await;
        assert!(agent.context.outbox.disk().error.is_some());

        agent.server.answer_with(|_| 503);
        write_lines(&agent, "a", 6..8).await;
        budget.store(healthy, Ordering::Relaxed);
        wait_for("the disk", || (agent.context.outbox.disk() == Default::default()).then_some(())).await;
        agent.crash().await;
        agent.reopen();
        assert_eq!((agent.context.outbox.queues()[0].rows, agent.context.outbox.position("a")), (2, Some("8".into())));
        agent.server.answer_with(|_| 204);
        assert_eq!(stored_numbers(&agent, 8).await, (0..8).collect::<Vec<_>>());
        assert_eq!(agent.context.status.losses(), []);
    }
}

#[tokio::test]
async fn a_queue_that_cannot_be_opened_at_the_start_is_taken_over_later() {
    let mut agent = AgentFixture::start().await;
    agent.server.answer_with(|_| 503);
    write_lines(&agent, "old", 0..3).await;
    agent.stop().await;
    agent.server.answer_with(|_| 204);

    let healthy = agent.disk.operations.swap(0, Ordering::Relaxed);
    agent.reopen();
    assert!(agent.context.outbox.disk().lacks_positions);
    write_lines(&agent, "new", 3..5).await;
    assert_eq!(stored_numbers(&agent, 2).await, [3, 4]);

    agent.disk.operations.store(healthy, Ordering::Relaxed);
    assert_eq!(stored_numbers(&agent, 5).await, [0, 1, 2, 3, 4]);
    assert_eq!(agent.context.outbox.position("old"), Some("3".into()));
}

#[tokio::test]
async fn an_end_with_rows_in_memory_is_counted_and_moves_no_position() {
    let mut agent = AgentFixture::start().await;
    agent.disk.space.store(0, Ordering::Relaxed);
    let mut writer = agent.context.log_writer(OverflowPolicy::PauseSource);
    let filler = noise(1, 200_000);
    while agent.context.outbox.disk().error.is_none() {
        writer.push(&stream("filler"), 0, &filler, &[]);
        writer.commit().await.expect("commits");
    }

    agent.server.answer_with(|_| 503);
    let healthy = agent.disk.writable.swap(0, Ordering::Relaxed);
    write_lines(&agent, "a", 0..3).await;
    agent.crash().await;
    agent.disk.writable.store(healthy, Ordering::Relaxed);
    agent.reopen();
    assert_eq!(
        (agent.context.status.losses()[0].reason, agent.context.outbox.position("a")),
        ("queue_not_saved", None)
    );
}

#[tokio::test]
async fn the_series_of_an_ended_source_get_markers_unless_they_continue() {
    let agent = AgentFixture::start().await;
    let samples = &agent.context.samples;
    let sample = |name| encode_sample(&[("__name__", name)], 5);
    let requests = ["ends", "continues"].map(|name| (None, SampleRequest { bytes: sample(name), samples: 1 }));
    samples.live_series(Duration::ZERO).replace(requests.into());
    samples.write(None, &sample("continues"), 1).await;
    let stored = wait_for("a marker", || Some(agent.server.samples()).filter(|stored| stored.len() > 1)).await;
    let stored: Vec<_> = stored.iter().map(|sample| (sample.labels.metric_name(), sample.value.is_nan())).collect();
    assert_eq!(stored, [("continues", false), ("ends", true)]);
}
