//! The crate `judge` over heads and objects. These tests are here because they need the world of this crate.

use super::{RUNTIME, SECOND, TestWorld, admit, append_samples, batch_header, tenant};
use crate::log_rows::summaries::summarize_and_count_logs;
use crate::log_rows::summary_request::SummaryRequest;
use crate::rows::signal_reader::SignalReader;
use control::deletes::{DeleteProgress, DeleteRequest};
use documents::fixture::DocumentFixture;
use documents::{DocumentOwner, DocumentsById, QuoteCheck, SavedDocument};
use insights::{ErrorMark, SecondsInterval};
use judge::{ApplicationJudge, ErrorStatus, MarkChange, ReportSelection};
use model::clock::unix_millis;
use model::{Labels, Matcher, MemoryPool, Signal, TimeRange};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use wire::batch::{BodyFormat, StreamHeader};

/// Appends a request every ten seconds of the twenty minutes before the Unix second `end`.
fn serve(world: &TestWorld, application: &str, request: &str, end: i64) {
    serve_in(world, "", application, request, end);
}

fn serve_in(world: &TestWorld, namespace: &str, application: &str, request: &str, end: i64) {
    let pairs = [("app", application), ("job", "all"), ("namespace", namespace), ("service_name", application)];
    let lines = (end - 1200..end).step_by(10).map(|second| (second * SECOND, format!("{request} 9ms")));
    append_stream(world, &pairs, &Vec::from_iter(lines));
}

/// `lines` have ascending times in nanoseconds.
fn append_stream(world: &TestWorld, pairs: &[(&str, &str)], lines: &[(i64, String)]) {
    let labels = wire::loki::label_text(pairs.iter().copied().filter(|(_, value)| !value.is_empty()));
    let mut builder = wire::loki::LokiPushBuilder::new();
    builder.begin_stream(&labels);
    for (time_ns, line) in lines {
        builder.entry(*time_ns, line, None::<(&str, &str)>);
    }
    let body = builder.finish();
    let rows = lines.len() as u32;
    let times = TimeRange::new(lines[0].0, lines[lines.len() - 1].0);
    let streams = vec![StreamHeader { key: wire::loki::stream_key(&labels), rows, times }];
    world.append(0, &batch_header(BodyFormat::LokiPush, rows as _, &body, times, streams), &body);
}

/// Returns the verdicts, and whether they are partial.
fn run_round(judge: &ApplicationJudge, now: i64) -> Option<(String, bool)> {
    let memory = MemoryPool::unlimited().new_query();
    let status = RUNTIME.block_on(judge.judge_round(&admit("acme")[0], &memory, now)).ok()?;
    let verdicts = status.applications.iter().map(|one| format!("{} {}", one.name, one.health.name()));
    Some((Vec::from_iter(verdicts).join(", "), status.is_partial))
}

#[test]
fn a_failure_is_found_without_the_bucket_and_marks_still_apply() {
    let _within = RUNTIME.enter();
    let now = unix_millis() / 1000;
    let world = TestWorld::new(Signal::Logs, 1);
    let fixture = RUNTIME.block_on(DocumentFixture::start());
    serve(&world, "blog", "GET / 200", now - 1200);
    world.write_segment(0);
    world.drop_flushed(0);
    serve(&world, "blog", "GET / 200", now);
    serve(&world, "shop", "GET / 500", now);
    assert_eq!(run_round(&world.judge(&fixture), now), Some(("shop failing, blog ok".into(), false)));

    world.break_store();
    let judge = world.judge(&fixture);
    assert_eq!(run_round(&judge, now), Some(("shop failing".into(), true)));

    let mark = MarkChange {
        application: "shop".into(),
        title: "GET / 500".into(),
        values: None,
        combinations: None,
        status: ErrorStatus::Ignored,
        seconds: None,
    };
    RUNTIME.block_on(judge.change_mark(&tenant(), mark)).expect("saved");
    fixture.is_away.store(true, Relaxed);
    assert_eq!(run_round(&judge, now), None);
}

/// Appends the samples of these minutes before the Unix second `now`, for a counter that began an hour before it.
fn count_requests(world: &TestWorld, pairs: &[(&str, &str)], per_minute: i64, minutes: std::ops::Range<i64>, now: i64) {
    let labels = Labels::from_pairs(pairs.iter().copied());
    let sample = |ago: i64| (&labels, (now - 60 * ago) * 1000, ((60 - ago) * per_minute) as f64);
    append_samples(world, 0, &Vec::from_iter(minutes.rev().map(sample)));
}

#[test]
fn the_late_failures_of_one_replica_are_judged() {
    let _within = RUNTIME.enter();
    let now = unix_millis() / 60_000 * 60 - 1;
    let world = TestWorld::new(Signal::Metrics, 1);
    let judge = world.judge(&RUNTIME.block_on(DocumentFixture::start()));
    let name = ("__name__", "http_server_request_duration_seconds_count");
    let replica = |job, instance, code| [name, ("job", job), ("instance", instance), ("code", code)];

    // The record of `api` is older than the samples that a round reads.
    let earlier = now - 30 * 3600;
    count_requests(&world, &replica("api", "former", "200"), 60, 0..60, earlier);
    assert_eq!(run_round(&judge, earlier), Some(("api ok".into(), false)));
    for job in ["api", "web"] {
        count_requests(&world, &replica(job, "idle", "200"), 0, 0..60, now);
        count_requests(&world, &replica(job, "stalled", "200"), 60, 40..60, now);
    }
    let list_failing = || {
        let (verdicts, _) = run_round(&judge, now).expect("a round");
        ["api", "web"].map(|job| verdicts.contains(&format!("{job} failing")))
    };
    assert_eq!(list_failing(), [false, false]);

    count_requests(&world, &replica("api", "stalled", "500"), 60, 11..40, now);
    assert_eq!(list_failing(), [true, false]);
    count_requests(&world, &replica("web", "stalled", "500"), 60, 11..40, now);
    for _ in 0..2 {
        assert_eq!(list_failing(), [true, true]);
    }
}

#[test]
fn a_namesake_hides_no_trouble() {
    let _within = RUNTIME.enter();
    let now = unix_millis() / 60_000 * 60 - 1;
    let world = TestWorld::new(Signal::Metrics, 1);
    let judge = world.judge(&RUNTIME.block_on(DocumentFixture::start()));
    let own = |job| [("__name__", "http_server_request_duration_seconds_count"), ("job", job), ("code", "200")];
    let traefik = "traefik_service_request_duration_seconds_count";
    let proxied = |service, code| [("__name__", traefik), ("service", service), ("code", code)];
    for (pairs, per_minute, minutes) in [
        (own("shop/web"), 6000, 0..60),
        (own("blog/web"), 60, 30..60),
        (own("shop/alone"), 60, 0..60),
        (own("old/moved"), 60, 41..60),
        (own("new/moved"), 60, 0..40),
        (proxied("api@docker", "200"), 6000, 0..60),
        (proxied("api@file", "502"), 20, 0..60),
    ] {
        count_requests(&world, &pairs, per_minute, minutes, now);
    }

    // The second round reads only the last minutes, in which `shop/web` has no namesake.
    for _ in 0..2 {
        let (verdicts, _) = run_round(&judge, now).expect("a round");
        let mut verdicts = Vec::from_iter(verdicts.split(", "));
        verdicts.sort_unstable();
        let expected =
            "alone ok, api errors, blog/web silent, docker/api ok, file/api failing, moved ok, shop/web ok, web ok";
        assert_eq!(verdicts.join(", "), expected);
    }
}

#[test]
fn the_lines_of_a_namesake_hide_no_trouble() {
    let _within = RUNTIME.enter();
    let now = unix_millis() / 1000;
    let world = TestWorld::new(Signal::Logs, 1);
    let judge = world.judge(&RUNTIME.block_on(DocumentFixture::start()));
    for page in 0..30 {
        serve_in(&world, "blog", "web", &format!("GET /{page} 200"), now);
    }
    serve_in(&world, "shop", "web", "GET /7 500", now);
    serve_in(&world, "old", "moved", "GET / 200", now - 1500);
    serve_in(&world, "new", "moved", "GET / 200", now);

    for _ in 0..2 {
        let (verdicts, _) = run_round(&judge, now).expect("a round");
        let mut of_namespaces = Vec::from_iter(verdicts.split(", ").filter(|verdict| verdict.contains('/')));
        of_namespaces.sort_unstable();
        assert_eq!(of_namespaces, ["blog/web ok", "shop/web failing"]);
    }
}

#[test]
fn home_for_the_past_or_a_namespace_follows_its_lines() {
    let _within = RUNTIME.enter();
    let now = unix_millis() / 1000;
    let world = TestWorld::new(Signal::Logs, 1);
    let judge = world.judge(&RUNTIME.block_on(DocumentFixture::start()));
    let read_home = |namespace: &str, end: i64| {
        let matchers =
            Vec::from_iter([Matcher::equal("namespace", namespace)].into_iter().filter(|own| !own.value.is_empty()));
        let memory = MemoryPool::unlimited().new_query();
        let range_ns = ((end - 3600) * SECOND, end * SECOND);
        let selection =
            ReportSelection { admitted: admit("acme"), range_ns, matchers, options: Default::default(), memory };
        let tiles = RUNTIME.block_on(judge.report_overview(selection)).expect("Home").applications;
        Vec::from_iter(tiles.iter().map(|tile| format!("{} {}", tile.name, tile.health.name()))).join(", ")
    };

    let past = now - 1800;
    serve_in(&world, "a", "blog", "GET / 200", past);
    assert_eq!([read_home("", past), read_home("", past)], ["blog ok"; 2]);
    serve_in(&world, "b", "shop", "GET / 500", past - 3000);
    assert_eq!(read_home("", past), "shop failing, blog ok", "lines that arrive late");

    serve_in(&world, "a", "blog", "GET / 200", now);
    assert_eq!(read_home("a", now), "blog ok");
    assert_eq!(read_home("b", now), "shop failing");
    serve_in(&world, "c", "shop", "GET / 200", now);
    assert_eq!(read_home("c", now), "shop ok", "a part of an application");
    assert_eq!(read_home("b", now), "shop failing", "the other part");
}

#[test]
fn lines_that_arrive_late_are_judged() {
    let _within = RUNTIME.enter();
    let now = unix_millis() / 1000;
    for is_flushed in [false, true] {
        let world = TestWorld::new(Signal::Logs, 1);
        let judge = world.judge(&RUNTIME.block_on(DocumentFixture::start()));
        serve(&world, "blog", "GET / 200", now);
        assert_eq!(run_round(&judge, now), Some(("blog ok".into(), false)));

        serve(&world, "shop", "GET / 500", now - 3600);
        if is_flushed {
            world.write_segment(0);
            world.drop_flushed(0);
        }
        assert_eq!(run_round(&judge, now), Some(("shop failing, blog ok".into(), false)));
    }
}

#[test]
fn another_querier_knows_an_outage_whose_lines_are_gone() {
    let _within = RUNTIME.enter();
    let now = unix_millis() / 1000;
    let fixture = RUNTIME.block_on(DocumentFixture::start());
    let world = TestWorld::new(Signal::Logs, 1);
    serve(&world, "shop", "GET / 500", now - 86_400);
    assert_eq!(run_round(&world.judge(&fixture), now), Some(("shop failing".into(), false)));
    let saving = async {
        while fixture.connect().await.last_version(&DocumentOwner::tenant(&tenant())) == 0 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    RUNTIME.block_on(tokio::time::timeout(Duration::from_secs(60), saving)).expect("the records are saved");

    let empty = TestWorld::new(Signal::Logs, 1);
    let judge = empty.judge(&fixture);
    assert_eq!(run_round(&judge, now), Some(("shop failing".into(), false)));

    // What a delete request removes is not remembered either.
    empty.request_delete(r#"{app="shop"}"#, TimeRange::new(0, now * SECOND));
    run_round(&judge, now);
    assert_eq!(run_round(&judge, now), Some((String::new(), false)));
}

/// `expected` has the ids of the marks that stay. The errors `c` and `d` have no lines.
fn check_delete(query: &str, age_days: i64, expected: &str) {
    let now = unix_millis() / 1000;
    let world = TestWorld::new(Signal::Logs, 1);
    serve(&world, "shop", "GET /secret 500", now);
    serve(&world, "shop", "GET / 500", now + 1);
    serve(&world, "blog", "GET /secret 500", now);
    let mut marks = DocumentsById::new();
    for (id, application, title) in
        [("a", "shop", "GET /secret 500"), ("b", "shop", "GET / 500"), ("c", "blog", "old"), ("d", "wiki", "old")]
    {
        let mark = ErrorMark {
            application: application.into(),
            title: title.into(),
            values: Vec::new(),
            time: now,
            until: None,
            is_exact: true,
            combinations: Vec::new(),
        };
        marks.insert(id.into(), SavedDocument::encode(&mark).expect("JSON"));
    }

    let created = now - age_days * 86_400;
    let request = DeleteRequest {
        version: world.request_delete(query, TimeRange::new(0, created * SECOND)),
        signal: Signal::Logs,
        query: query.into(),
        start: 0,
        end: created * SECOND,
        created: created * 1000,
        progress: DeleteProgress::Begun,
    };
    let judge = world.judge(&RUNTIME.block_on(DocumentFixture::start()));
    let spared = RUNTIME.block_on(judge.find_unaffected(&tenant(), &request, &marks)).expect("checked");
    assert_eq!(String::from_iter(spared), expected, "{query}");
}

#[test]
fn a_delete_request_takes_only_marks_that_may_quote_its_lines() {
    let _within = RUNTIME.enter();
    check_delete(r#"{app="shop"} |= "secret""#, 0, "bcd");
    check_delete(r#"{app="shop"} |= "secret 500 9ms""#, 0, "bcd");
    check_delete(r#"{service_name="shop"}"#, 0, "cd");
    check_delete(r#"{service_name="blog"}"#, 0, "abd");
    check_delete(r#"{job="all"} |= "secret""#, 0, "b");
    check_delete(r#"{job="all"}"#, 3, "abcd");
}

#[test]
fn missed_shortcuts_are_counted() {
    let _within = RUNTIME.enter();
    let world = TestWorld::new(Signal::Logs, 1);
    serve(&world, "blog", "GET / 200", 3600);
    world.write_segment(0);
    world.drop_flushed(0);
    let read_since = |start: i64| {
        let reader = world.log_reader();
        let request = SummaryRequest::new(&[], SecondsInterval { start, end: 3600 }, start, start);
        summarize_and_count_logs(reader.rows(), &request, 0, &|| None).expect("summaries");
        let count = logql::parse(r#"count_over_time({app="blog"}[1h])"#).expect("a query");
        logql::evaluate_instant(&reader.lines(), &count, 3600 * SECOND, &Default::default()).expect("a count");
        let missed = &reader.rows().backends.missed_shortcuts;
        [missed.history_reads.load(Relaxed), missed.filtered_groups.load(Relaxed)]
    };

    assert_eq!(read_since(0), [1, 0]);
    world.request_delete(r#"{app="blog"}"#, TimeRange::new(3000 * SECOND, 3100 * SECOND));
    assert_eq!(read_since(1800), [1, 2]);
}
