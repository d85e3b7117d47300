//! Stories of alerts and their notifications, second by second.

mod checkpoints;
mod failures;
mod operator_routes;
mod outages;

use super::routing::MAX_LOG_MEMBERS;
use super::sending::MAX_SENDS_PER_INTEGRATION;
use super::*;
use crate::notifications::alert::PostedAlert;
use crate::notifications::config::NotificationConfig;
use crate::notifications::error::NotificationError;
use crate::notifications::matchers::MatcherSet;
use crate::notifications::planned::PlannedNotification;
use crate::notifications::silence::Silence;
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::sync::LazyLock;

const CONFIG: &str = "
route:
  {receiver: r, group_by: [group], group_wait: 5s, group_interval: 10s, repeat_interval: 100s,
   routes: [{receiver: both, matchers: [group=both]},
            {matchers: [group=quiet], mute_time_intervals: [break]},
            {matchers: [group=shifts], mute_time_intervals: [break], continue: true},
            {matchers: [group=shifts], active_time_intervals: [break], repeat_interval: 20s}]}
# From second 20 to second 80 of a story.
time_intervals: [{name: break, time_intervals: [{times: [{start_time: '00:17', end_time: '00:18'}]}]}]
receivers:
- {name: r, webhook_configs: [{url: 'http://unused'}]}
- {name: both, webhook_configs: [{url: 'http://unused'}], slack_configs: [{api_url: 'http://unused'}]}
inhibit_rules: [{source_matchers: [n=~cause.*], equal: [group]}]
";
const START_MS: i64 = 1_000_000;

static PARSED_CONFIG: LazyLock<Arc<NotificationConfig>> = LazyLock::new(|| parse_config(CONFIG));

fn parse_config(text: &str) -> Arc<NotificationConfig> {
    Arc::new(NotificationConfig::of_tenant(text).expect("valid"))
}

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
    /// This text of the configuration is replaced by the other.
    Edit(&'static str, &'static str),
}
use StoryEvent::*;

/// Returns the notifications of 120 seconds: time, integration, firing (+) and resolved (-) alerts.
fn run(events: &[(i64, StoryEvent)], max_saved_bytes: usize) -> Vec<String> {
    let mut config = PARSED_CONFIG.clone();
    let mut state = DispatchState::default();
    let mut silences = Vec::new();
    let mut outage_end = 0;
    let mut sent = Vec::new();
    let mut saved_revision = state.revision();
    let mut saved = state.encode(max_saved_bytes);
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
                Crash => {
                    state = DispatchState::decode(&saved, now).expect("a state");
                    saved_revision = state.revision();
                    state.plan(&config, &silences, 0, now);
                }
                Edit(old, new) => config = parse_config(&CONFIG.replace(old, new)),
            }
        }
        // A ruler plans only when it has a reason.
        if events.iter().all(|(at, _)| *at != second) && state.next_due().is_none_or(|due_at| due_at > now) {
            continue;
        }
        for planned in state.plan(&config, &silences, 9, now) {
            let is_delivered = second >= outage_end || planned.kind != "webhook";
            sent.extend(is_delivered.then(|| format!("{second} {} {}", planned.kind, describe(&planned))));
            let outcome = if is_delivered { Ok(()) } else { Err(NotificationError::Undelivered("down".into())) };
            state.finish(&planned, &outcome, now);
        }
        if state.revision() != saved_revision {
            saved_revision = state.revision();
            saved = state.encode(max_saved_bytes);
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
fn quiet_hours_delay_what_fires_and_drop_what_ends() {
    let a = "n=a,group=quiet";
    check(&[(30, Fire(a, 999))], &["85 webhook +a"]);
    check(&[(30, Fire(a, 20))], &[]);
    check(&[(0, Fire(a, 30))], &["5 webhook +a"]);
    check(&[(0, Fire(a, 90))], &["5 webhook +a", "95 webhook -a"]);
    check(&[(0, Fire(a, 999)), (30, Fire("n=b,group=quiet", 999))], &["5 webhook +a", "85 webhook +a+b"]);
    check(&[(0, Fire("n=a,group=shifts", 999))], &["5 webhook +a", "25 webhook +a", "45 webhook +a", "65 webhook +a"]);
}

#[test]
fn a_new_configuration_repeats_only_what_it_regroups() {
    let fire = (0, Fire("n=a", 60));
    check(&[fire, (20, Edit("unused", "other"))], &["5 webhook +a", "65 webhook -a"]);
    check(&[fire, (20, Edit("[group], g", "[n], g"))], &["5 webhook +a", "20 webhook +a", "60 webhook -a"]);
    let inhibited = [(0, Fire("n=a", 999)), (0, Fire("n=cause", 999)), (20, Edit("cause.*", "other"))];
    check(&inhibited, &["5 webhook +cause", "25 webhook +a+cause"]);
}

/// Posts an alert at the seconds 100 and 110, with these starts and ends. Zero is none.
#[track_caller]
fn check_merge(posts: [(i64, i64); 2], want: (i64, i64)) {
    let config = NotificationConfig::of_tenant(CONFIG).expect("valid");
    let mut state = DispatchState::default();
    for ((start, end), now) in posts.into_iter().zip([100_000, 110_000]) {
        let alert = PostedAlert { starts_at: start * 1000, ends_at: end * 1000, ..PostedAlert::with_labels("n=a") };
        state.post(vec![alert], &config, 9, now);
    }
    let times = state.alerts.iter().map(|(_, alert)| (alert.posted.starts_at / 1000, alert.posted.ends_at / 1000));
    assert_eq!(Vec::from_iter(times), [want]);
}

#[test]
fn an_alert_that_is_posted_again_is_merged() {
    check_merge([(0, 0), (0, 0)], (100, 410));
    check_merge([(0, 0), (0, 105)], (100, 105));
    check_merge([(0, 0), (0, 40)], (40, 40));
    check_merge([(0, 0), (0, 200)], (100, 200));
    check_merge([(0, 900), (0, 200)], (100, 200));
    check_merge([(90, 900), (0, 200)], (90, 900));
    check_merge([(90, 900), (0, 0)], (90, 900));
    check_merge([(90, 900), (50, 110)], (50, 110));
    check_merge([(90, 900), (90, 111)], (90, 111));
    check_merge([(90, 105), (90, 102)], (90, 105));
    check_merge([(90, 105), (0, 0)], (110, 410));
}

#[test]
fn an_end_long_ago_is_reported() {
    let config = NotificationConfig::of_tenant(CONFIG).expect("valid");
    let mut state = DispatchState::default();
    let mut sent = Vec::new();
    for (ends_at, now) in [(0, 1 << 40), (1, (1 << 40) + 60_000)] {
        state.post(vec![PostedAlert { ends_at, ..PostedAlert::with_labels("n=a") }], &config, 9, now);
        for planned in state.plan(&config, &[], 9, now + 5000) {
            sent.push(describe(&planned));
            state.finish(&planned, &Ok(()), now + 5000);
        }
    }
    assert_eq!(sent, ["+a", "-a"]);
    assert_eq!((state.is_empty(), state.next_due()), (true, None));
}

#[test]
fn alerts_wait_for_a_configuration_that_is_unknown() {
    let config = NotificationConfig::of_tenant(CONFIG).expect("valid");
    let mut state = DispatchState::default();
    state.post(vec![PostedAlert::with_labels("n=a")], &config, 9, START_MS);
    let planned = state.plan(&config, &[], 9, START_MS + 5000);
    state.finish(&planned[0], &Ok(()), START_MS + 5000);
    state.post(
        vec![PostedAlert::with_labels("n=b,group=2")],
        &NotificationConfig::default().without_tenant_routes(),
        9,
        START_MS + 6000,
    );
    assert_eq!(Vec::from_iter(state.plan(&config, &[], 9, START_MS + 20_000).iter().map(describe)), ["+b"]);
}

#[test]
fn inhibition_works_with_more_sources_than_the_index_takes() {
    let rules = "{source_matchers: [n!=a]},".repeat(500);
    let text = CONFIG.replace("inhibit_rules: [", &format!("inhibit_rules: [{rules}"));
    let config = NotificationConfig::of_tenant(&text).expect("valid");
    let mut state = DispatchState::default();
    let sources = (0..401).map(|n| PostedAlert::with_labels(&format!("n={n}")));
    state.post(sources.chain([PostedAlert::with_labels("n=a")]).collect(), &config, 999, START_MS);
    assert_eq!(state.plan(&config, &[], 9, START_MS + 5000)[0].firing.len(), 401);
    assert_eq!(state.alerts.inhibition.inhibits(&config.inhibit_rules, 0, &Default::default()), None);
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
        assert_eq!(state.log.membership_count(), members);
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
    state.finish(&planned[0], &Ok(()), START_MS);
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

/// Alerts with `n=1` match both sides of its first rule.
static OVERLAPPING_INHIBITION: LazyLock<Arc<NotificationConfig>> = LazyLock::new(|| {
    let rules = "inhibit_rules: [{source_matchers: [n=~1|2], target_matchers: [n!=2], equal: [group]},";
    parse_config(&CONFIG.replace("inhibit_rules: [", rules))
});

proptest! {
    #[test]
    fn the_index_of_inhibitions_agrees_with_a_search(posts in prop::collection::vec((0..3, 0..3, 0..2, 0..4i64), 0..30)) {
        let config = OVERLAPPING_INHIBITION.clone();
        let mut state = DispatchState::default();
        for ((n, group, copy, seconds), now) in posts.into_iter().zip((START_MS..).step_by(1000)) {
            let alert = PostedAlert::with_labels(&format!("n={n},group={group},copy={copy}"));
            state.post(vec![PostedAlert { ends_at: now + seconds * 3000, ..alert }], &config, 99, now);
            state.plan(&config, &[], 0, now);
            let alerts = Vec::from_iter(state.alerts.iter().map(|(_, alert)| &alert.posted));
            for (alert, source) in alerts.iter().zip(config.find_inhibitors(&alerts, now)) {
                let indexed = state.alerts.inhibition.inhibits(&config.inhibit_rules, 0, &alert.labels);
                prop_assert_eq!(indexed, Some(source.is_some()));
            }
        }
    }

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
