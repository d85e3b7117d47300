//! Stories of alerts and their notifications, second by second.

use super::*;
use crate::matchers::MatcherSet;
use proptest::prelude::*;

const CONFIG: &str = "
route:
  {receiver: r, group_by: [group], group_wait: 5s, group_interval: 10s, repeat_interval: 100s,
   routes: [{receiver: both, matchers: [group=both]}]}
receivers:
- {name: r, webhook_configs: [{url: 'http://unused'}]}
- {name: both, webhook_configs: [{url: 'http://unused'}], slack_configs: [{api_url: 'http://unused'}]}
inhibit_rules: [{source_matchers: [n=~cause.*], equal: [group]}]
";
const START_MS: i64 = 1_000_000;

#[derive(Debug, Clone, Copy)]
enum StoryEvent {
    /// The alert expires after this many seconds.
    Fire(&'static str, i64),
    Resolve(&'static str),
    Mute(&'static str, i64),
    /// Webhooks fail for this many seconds.
    Outage(i64),
    /// The last saved state is restored.
    Crash,
}
use StoryEvent::*;

/// Returns the notifications of 120 seconds: time, integration, firing (+) and resolved (-) alerts.
fn run(events: &[(i64, StoryEvent)], max_saved_bytes: usize) -> Vec<String> {
    let config = NotificationConfig::of_tenant(CONFIG).expect("valid");
    let mut state = DispatchState::default();
    let mut silences = Vec::new();
    let mut outage_end = 0;
    let mut sent = Vec::new();
    let mut saved = (0, state.encode(max_saved_bytes));
    for second in 0..120 {
        let now = START_MS + second * 1000;
        for (_, event) in events.iter().filter(|(at, _)| *at == second) {
            let mut post = |labels, ends_at| {
                assert_eq!(
                    state.post(vec![PostedAlert { ends_at, ..PostedAlert::with_labels(labels) }], &config, 9, now),
                    0
                )
            };
            match *event {
                Fire(labels, seconds) => post(labels, now + seconds * 1000),
                Resolve(labels) => post(labels, now),
                Mute(matcher, seconds) => {
                    let matchers = MatcherSet::parse_filter(vec![matcher.to_owned()]).expect("valid");
                    silences.push(Silence { matchers, ends_at: now + seconds * 1000, ..Silence::default() });
                }
                Outage(seconds) => outage_end = second + seconds,
                Crash => (state, saved.0) = (DispatchState::decode(&saved.1, now).expect("a state"), 0),
            }
        }
        for planned in state.plan(&config, &silences, 9, now) {
            let is_delivered = second >= outage_end || planned.kind != "webhook";
            sent.extend(is_delivered.then(|| format!("{second} {} {}", planned.kind, describe(&planned))));
            state.finish(&planned, is_delivered, now);
        }
        if state.revision() != saved.0 {
            saved = (state.revision(), state.encode(max_saved_bytes));
        }
    }
    sent
}

fn describe(planned: &PlannedNotification) -> String {
    let signed = [("+", &planned.firing), ("-", &planned.resolved)].into_iter();
    let names = signed
        .flat_map(|(sign, alerts)| alerts.values().map(move |alert| format!("{sign}{}", alert.posted.labels["n"])));
    names.collect::<BTreeSet<_>>().into_iter().collect()
}

#[track_caller]
fn check(events: &[(i64, StoryEvent)], want: &[&str]) {
    assert_eq!(run(events, usize::MAX), want);
}

#[test]
fn groups_wait_report_changes_and_repeat() {
    check(&[(0, Fire("n=a", 999)), (3, Fire("n=b", 999))], &["5 webhook +a+b", "105 webhook +a+b"]);
    check(
        &[(0, Fire("n=a", 30)), (7, Fire("n=b", 999)), (20, Resolve("n=b")), (30, Resolve("n=b"))],
        &["5 webhook +a", "15 webhook +a+b", "25 webhook +a-b", "35 webhook -a"],
    );
    check(&[(0, Fire("n=a", 3)), (9, Resolve("n=b"))], &[]);
    check(&[(0, Fire("n=a", 9)), (50, Fire("n=a", 999))], &["5 webhook +a", "15 webhook -a", "55 webhook +a"]);
}

#[test]
fn muted_alerts_are_reported_afterwards() {
    check(&[(0, Mute("n=a", 30)), (0, Fire("n=a", 999))], &["35 webhook +a"]);
    check(
        &[
            (30, Fire("n=cause", 20)),
            (30, Fire("n=cause2", 20)),
            (30, Fire("n=a", 999)),
            (31, Fire("n=b,group=2", 999)),
        ],
        &["35 webhook +cause+cause2", "36 webhook +b", "55 webhook +a-cause-cause2"],
    );
}

#[test]
fn a_failing_integration_is_retried_alone() {
    check(&[(0, Outage(10)), (0, Fire("n=a,group=both", 30))], &["5 slack +a", "12 webhook +a", "32 webhook -a"]);
    check(&[(0, Outage(15)), (0, Fire("n=a", 10))], &["20 webhook -a"]);
    check(&[(0, Outage(15)), (0, Fire("n=a", 999)), (7, Resolve("n=a")), (16, Crash)], &["16 webhook -a"]);
}

#[test]
fn a_failover_resolves_and_repeats_nothing() {
    let events =
        [(0, Fire("n=a", 30)), (20, Fire("n=a", 30)), (40, Crash), (60, Fire("n=a", 30)), (80, Resolve("n=a"))];
    for max_saved_bytes in [usize::MAX, 0] {
        assert_eq!(run(&events, max_saved_bytes), ["5 webhook +a", "80 webhook -a"]);
    }
}

#[test]
fn known_alerts_are_updated_at_the_limit() {
    let mut state = DispatchState::default();
    let config = NotificationConfig::default();
    assert_eq!(state.post(["n=a", "n=b", "n=a"].map(PostedAlert::with_labels).into(), &config, 1, START_MS), 1);
    state.plan(&config, &[], 1, START_MS + config.resolve_timeout_ms);
    assert!(state.is_empty());
}

#[test]
fn a_group_is_not_resolved_while_unsaved_alerts_may_fire() {
    let events =
        [(0, Fire("n=a", 999)), (0, Fire("n=b", 999)), (20, Crash), (30, Resolve("n=a")), (35, Fire("n=b", 999))];
    assert_eq!(run(&events, 0), ["5 webhook +a+b", "40 webhook +b-a"]);
}

#[test]
fn a_hanging_receiver_takes_neither_all_connections_nor_all_room() {
    let mut state = DispatchState::default();
    let config = NotificationConfig::of_tenant(CONFIG).expect("valid");
    state.post((0..9).map(|n| PostedAlert::with_labels(&format!("group={n}"))).collect(), &config, 9, START_MS);
    let counts = [0, 5000, 6000].map(|later| state.plan(&config, &[], 9, START_MS + later).len());
    assert_eq!(counts, [0, MAX_SENDS_PER_INTEGRATION, 0]);
    assert_eq!(state.post(vec![PostedAlert::with_labels("group=both")], &config, 9, 2 * START_MS), 0);
}

/// Each alert takes `routes` routes to a receiver with ten webhooks.
fn fan_out_config(routes: usize) -> NotificationConfig {
    let routes: String = (0..routes).map(|n| format!("{{matchers: [x!={n}], continue: true}},")).collect();
    let hooks = "{url: 'http://unused'},".repeat(10);
    let text = format!(
        "route: {{receiver: r, group_wait: 0s, routes: [{routes}]}}\nreceivers: [{{name: r, webhook_configs: [{hooks}]}}]"
    );
    NotificationConfig::of_tenant(&text).expect("valid")
}

#[test]
fn alerts_share_the_members_of_the_log() {
    let config = fan_out_config(20);
    for (alerts, members) in [(10, 10 * 200), (1250, MAX_LOG_MEMBERS)] {
        let mut state = DispatchState::default();
        state.post((0..alerts).map(|n| PostedAlert::with_labels(&format!("n={n}"))).collect(), &config, alerts, 1);
        state.route_alerts(&config, 1);
        assert_eq!(state.log.values().map(|entry| entry.members.len()).sum::<usize>(), members);
    }
}

#[test]
fn large_notifications_take_turns() {
    let mut state = DispatchState::default();
    let config = fan_out_config(1);
    let mut alert = PostedAlert::with_labels("n=a");
    alert.annotations.insert("text".into(), "\0".repeat(MAX_ALERT_BYTES / 8));
    assert_eq!(state.post(vec![alert], &config, 1, START_MS), 0);
    let planned = state.plan(&config, &[], 9, START_MS);
    assert_eq!((planned.len(), state.plan(&config, &[], 9, START_MS).len()), (2, 0));
    state.finish(&planned[0], true, START_MS);
    assert_eq!(state.plan(&config, &[], 9, START_MS).len(), 1);
}

#[test]
fn alerts_that_are_too_costly_to_match_are_dropped() {
    let mut state = DispatchState::default();
    let config = NotificationConfig::default();
    let labels = [("a", 10), ("a", 30_000), ("b", 30_000), ("b", 40_000)];
    let alerts = labels.map(|(name, bytes)| PostedAlert::with_labels(&format!("{name}={}", "x".repeat(bytes))));
    state.post(alerts.into(), &config, 9, START_MS);
    let matchers = MatcherSet::parse_filter(vec!["a=~[ab]*a[ab]{20}".into()]).expect("valid");
    let silences = vec![Silence { matchers, ends_at: i64::MAX, ..Silence::default() }; 50];
    for (silences, kept) in [(&[][..], 3), (&silences, 2)] {
        state.plan(&config, silences, 9, START_MS);
        assert_eq!(state.alerts.len(), kept);
    }
}

proptest! {
    #[test]
    fn every_change_is_reported_once_whatever_fails(crashes in prop::collection::vec(0..120i64, 0..30), outage in 0..100i64) {
        let mut events: Vec<_> = crashes.into_iter().map(|second| (second, Crash)).collect();
        events.extend([(0, Fire("n=a", 999)), (30, Fire("n=b", 999)), (60, Resolve("n=a")), (90, Resolve("n=b"))]);
        events.push((outage, Outage(7)));
        let sent = run(&events, usize::MAX);
        let alerts: Vec<_> = sent.iter().filter_map(|line| line.rsplit(' ').next()).collect();
        prop_assert_eq!(alerts, ["+a", "+a+b", "+b-a", "-b"]);
    }
}
