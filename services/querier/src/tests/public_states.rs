//! What the crate `judge` tells the public and the team of the same rows.

use super::{RUNTIME, SECOND, TestWorld, admit, batch_header, tenant};
use documents::fixture::DocumentFixture;
use documents::{DocumentKind, DocumentOwner, SavedDocument};
use insights::outages::TroubleSignKind;
use insights::{ApplicationHealth, BurnVerdict, TenantStatus};
use judge::{ApplicationJudge, ErrorStatus, MarkChange};
use model::clock::unix_millis;
use model::{MemoryPool, Signal, TimeRange};
use serde_json::json;
use services::{MinuteRows, ServiceState};
use wire::batch::{BodyFormat, StreamHeader};

/// The successes and failures of each minute, the oldest first.
type ServedMinutes = Vec<(i64, i64)>;

/// Returns the last second of the previous minute.
fn choose_now() -> i64 {
    unix_millis() / 60_000 * 60 - 1
}

fn serve(world: &TestWorld, name: &str, minutes: &ServedMinutes, now: i64) {
    log_requests(world, name, ["GET / 200 9ms", "GET / 500 9ms"], minutes, now);
}

/// `lines` has that of a success, and that of a failure.
fn log_requests(world: &TestWorld, name: &str, lines: [&str; 2], minutes: &ServedMinutes, now: i64) {
    let labels = wire::loki::label_text([("service_name", name)].into_iter());
    let mut builder = wire::loki::LokiPushBuilder::new();
    builder.begin_stream(&labels);
    let mut times = Vec::new();
    for (start, &(succeeded, failed)) in (now + 1 - 60 * minutes.len() as i64..).step_by(60).zip(minutes) {
        for number in 0..succeeded + failed {
            let time = start * SECOND + 58 * SECOND * (number + 1) / (succeeded + failed);
            builder.entry(time, lines[usize::from(number < failed)], None::<(&str, &str)>);
            times.push(time);
        }
    }

    let body = builder.finish();
    let rows = times.len().try_into().expect("few rows");
    let range = TimeRange::new(times[0], times[times.len() - 1]);
    let streams = vec![StreamHeader { key: wire::loki::stream_key(&labels), rows, times: range }];
    world.append(0, &batch_header(BodyFormat::LokiPush, times.len(), &body, range, streams), &body);
}

fn save(fixture: &DocumentFixture, kind: DocumentKind, id: &str, body: &serde_json::Value) {
    let documents = RUNTIME.block_on(fixture.connect());
    let document = SavedDocument::encode(body).expect("JSON");
    RUNTIME.block_on(documents.set(&DocumentOwner::tenant(&tenant()), kind, id, Some(document))).expect("saved");
}

fn ignore(judge: &ApplicationJudge, name: &str, title: &str) {
    let mark = MarkChange {
        application: name.into(),
        title: title.into(),
        values: None,
        combinations: None,
        status: ErrorStatus::Ignored,
        seconds: None,
    };
    RUNTIME.block_on(judge.change_mark(&tenant(), mark)).expect("saved");
}

fn run_round(judge: &ApplicationJudge, now: i64) -> TenantStatus {
    let memory = MemoryPool::unlimited().new_query();
    run_without_timeouts(judge.judge_round(&admit("acme")[0], &memory, now)).expect("a round")
}

/// Rounds and pages do without reads that are late, as they are on a busy machine.
fn run_without_timeouts<T>(work: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build();
    let runtime = runtime.expect("a runtime");
    // A paused clock stands still while a blocking task runs. This one ends when the sender is dropped.
    let (_running, ended) = std::sync::mpsc::channel::<()>();
    runtime.spawn_blocking(move || ended.recv_timeout(std::time::Duration::from_mins(2)));
    runtime.block_on(work)
}

/// Whether a ruler begins an outage with this round.
fn is_announced(status: &TenantStatus, name: &str) -> bool {
    let signs = status.outages.get(name).map_or(&[][..], |evidence| &evidence.signs);
    is_failing(status, name) && signs.iter().any(|sign| sign.kind == TroubleSignKind::Degraded)
}

fn is_failing(status: &TenantStatus, name: &str) -> bool {
    status.applications.iter().any(|one| one.name == name && one.health == ApplicationHealth::Failing)
}

/// Twenty good minutes, and then up to twelve with failures, and perhaps with fewer visitors.
fn draw_minutes(seed: u64) -> ServedMinutes {
    let draw = |salt: u64, count: u64| {
        let mixed = (seed * 1000 + salt).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        (((mixed ^ (mixed >> 31)).wrapping_mul(0xBF58_476D_1CE4_E5B9) >> 33) % count) as i64
    };
    let usual = 4 + draw(0, 30);
    let later = if draw(1, 3) == 0 { 2 } else { usual };
    let mut minutes = vec![(usual, 0); 20];
    for minute in 0..1 + draw(2, 12) as u64 {
        let failed = [later / 4, later, later, draw(10 + minute, 3).min(later)][draw(3, 4) as usize];
        minutes.push((later - failed, failed));
    }
    minutes
}

#[test]
fn a_page_shows_trouble_exactly_if_the_team_is_told() {
    let _within = RUNTIME.enter();
    let now = choose_now();
    let world = TestWorld::new(Signal::Logs, 1);
    let fixture = RUNTIME.block_on(DocumentFixture::start());
    let seeds = 0..16;
    let kinds = ["plain", "other-mark", "muted", "ended-before", "ended-now", "dismissed"];
    let mut names = Vec::new();
    for seed in seeds.clone() {
        let minutes = draw_minutes(seed);
        for name in kinds.map(|kind| format!("{kind}-{seed}")) {
            serve(&world, &name, &minutes, now);
            names.push(name);
        }
        for (kind, second) in [("ended-before", now - 15 * 60), ("ended-now", now - 30), ("dismissed", now)] {
            save(&fixture, DocumentKind::Dismissal, &format!("{kind}-{seed}"), &json!(second));
        }
    }
    let judge = world.judge(&fixture);
    for seed in seeds.clone() {
        ignore(&judge, &format!("other-mark-{seed}"), "cannot send mail");
        ignore(&judge, &format!("muted-{seed}"), "GET / 500");
    }

    let (status, states) = run_without_timeouts(async {
        let admitted = &admit("acme")[0];
        let status = judge.judge_round(admitted, &MemoryPool::unlimited().new_query(), now).await.expect("a round");
        (status, judge.read_public_states(admitted, names.iter().cloned().collect(), now).await.expect("the states"))
    });
    let is_shown = |name: &str| matches!(states.get(name), Some(Some(ServiceState::Outage | ServiceState::Degraded)));
    for name in &names {
        assert!(!is_shown(name) || is_announced(&status, name), "{name}");
    }

    let mut shown = 0;
    for seed in seeds {
        let [plain, other_mark, muted, ended_before, ended_now, dismissed] = kinds.map(|kind| format!("{kind}-{seed}"));
        let requests = draw_minutes(seed).into_iter().map(|(succeeded, failed)| services::MinuteOutcomes {
            succeeded: succeeded as f32,
            failed: failed as f32,
            other: 0.0,
        });
        let measured = services::RecentMinutes { requests: requests.collect(), probes: Vec::new() }.judge_state();
        for name in [&plain, &other_mark, &ended_before] {
            assert_eq!(states.get(name).copied().flatten(), measured, "{name}");
        }
        for name in [&muted, &ended_now, &dismissed] {
            assert!(!is_failing(&status, name), "{name}");
        }
        shown += usize::from(is_shown(&plain));
    }
    assert!((5..16).contains(&shown), "{shown}");
}

#[test]
fn a_budget_burns_alike_with_and_without_a_declaration() {
    let _within = RUNTIME.enter();
    let now = choose_now();
    let world = TestWorld::new(Signal::Logs, 1);
    let fixture = RUNTIME.block_on(DocumentFixture::start());
    let objective = json!({"percent": 99.0, "days": 30});
    for (name, minutes) in [("calm", vec![(10, 0); 70]), ("fast", vec![(8, 2); 70]), ("slow", vec![(9, 1); 120])] {
        serve(&world, name, &minutes, now);
        let declared = format!("{name}-declared");
        let declaration = json!({"requests": {"source": "lines", "tenant": "acme", "applications": [name]}});
        save(&fixture, DocumentKind::Service, &declared, &json!({"declaration": declaration, "saved_ms": 0}));
        save(&fixture, DocumentKind::Objective, &declared, &objective);
        save(&fixture, DocumentKind::Objective, name, &objective);
    }
    save(&fixture, DocumentKind::Objective, "without-tile", &objective);
    let judge = world.judge(&fixture);
    // A failed request spends the budget even if its error is ignored.
    ignore(&judge, "fast", "GET / 500");

    let mut found = Vec::new();
    for (name, verdict) in run_round(&judge, now).burns.expect("the budgets") {
        let BurnVerdict::Burning { description } = verdict else { panic!("{name} is undecided") };
        found.push(format!("{name}: {}", description.split('.').next().expect("a sentence")));
    }
    let expected = [
        "fast: 120 of 600 requests failed in the last hour",
        "fast-declared: 120 of 600 requests failed in the last hour",
        "slow: 120 of 1200 requests failed in the last 6 hours",
        "slow-declared: 120 of 1200 requests failed in the last 6 hours",
    ];
    assert_eq!(found, expected);
}

#[test]
fn without_the_bucket_the_heads_show_a_state_but_no_sum() {
    let _within = RUNTIME.enter();
    let now = choose_now();
    let world = TestWorld::new(Signal::Logs, 1);
    let fixture = RUNTIME.block_on(DocumentFixture::start());
    serve(&world, "shop", &vec![(10, 0); 45], now - 15 * 60);
    world.write_segment(0);
    world.drop_flushed(0);
    serve(&world, "shop", &vec![(0, 10); 15], now);
    let declaration = json!({"requests": {"source": "lines", "tenant": "acme", "applications": ["shop"]}});
    save(&fixture, DocumentKind::Service, "declared", &json!({"declaration": declaration, "saved_ms": 0}));
    world.break_store();

    let services = world.services(&fixture);
    let tenant = tenant();
    let now_ms = (now + 1) * 1000;
    let declarations = RUNTIME.block_on(services.read_declarations(&tenant)).expect("the services");
    for name in ["shop", "declared"] {
        let read = |rows| {
            RUNTIME.block_on(services.read_minutes(&tenant, &declarations, [name.into()].into(), 60, now_ms, rows))
        };
        assert_eq!(read(MinuteRows::AtLeastHeads).expect(name)[name].judge_state(), Some(ServiceState::Outage));
        assert!(read(MinuteRows::All).is_err(), "{name}");
    }
}

#[test]
fn a_new_querier_reads_the_lines_of_a_name_and_of_proxies_and_no_others() {
    let _within = RUNTIME.enter();
    let now = choose_now();
    let range = requests::recent_range((now + 1) * 1000, 60);
    let names = std::collections::BTreeSet::from(["shop".to_owned()]);
    let [good, bad] = [200, 502].map(|status| {
        json!({"DownstreamStatus": status, "RequestMethod": "GET", "RequestPath": "/", "ServiceName": "shop@file"})
            .to_string()
    });
    for is_flushed in [false, true] {
        let world = TestWorld::new(Signal::Logs, 1);
        serve(&world, "shop", &vec![(6, 0); 5], now);
        serve(&world, "blog", &vec![(6, 0); 5], now);
        log_requests(&world, "traefik", [&good, &bad], &vec![(6, 2); 5], now);
        if is_flushed {
            world.write_segment(0);
            world.drop_flushed(0);
        }

        let querier = world.services(&RUNTIME.block_on(DocumentFixture::start())).counts.querier;
        let wanted = names.clone();
        let work = move |context: &ouro_querier::QueryContext| requests::measure_named(context, &wanted, range);
        let read = RUNTIME.block_on(requests::measure_sources(&querier, &admit("acme")[0], work, false));
        let (sources, _) = read.expect("the sources");
        assert_eq!(Vec::from_iter(sources.keys().map(|key| key.application.as_str())), ["shop", "traefik"]);
        let minutes = requests::select_default_minutes(&sources, &names, range);
        assert_eq!(minutes["shop"].requests.last().map(|minute| (minute.succeeded, minute.failed)), Some((6.0, 2.0)));
    }
}
