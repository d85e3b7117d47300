//! The state of one alert over several evaluations.

use super::*;

/// Evaluates a rule once per minute. Each letter of `found` is an evaluation: `x` if it returns the series, `.` if not.
/// `want` has the state after each evaluation: `p`ending, `f`iring, `r`esolved, `-` for no alert.
fn check(hold: u64, keep: u64, found: &str, want: &str) {
    let rule = AlertingSpec {
        hold_duration: Duration::from_secs(60 * hold),
        keep_firing_for: Duration::from_secs(60 * keep),
        annotations: BTreeMap::new(),
    };
    let labels = Labels::from_pairs([("alertname", "A")]);
    let mut alerts = AlertsByLabels::new();
    let mut got = String::new();
    for (minute, letter) in found.chars().enumerate() {
        let rows = if letter == 'x' { vec![(labels.clone(), BTreeMap::new(), minute as f64)] } else { Vec::new() };
        advance_alerts(&mut alerts, &rule, rows, minute as i64 * 60_000);
        // Restore the alert from its saved state, as another ruler does.
        let text = serde_json::to_string(&alerts.values().map(|a| &a.progress).collect::<Vec<_>>()).expect("writes");
        let progress: Vec<AlertProgress> = serde_json::from_str(&text).expect("reads");
        alerts = progress.into_iter().map(|course| (labels.clone(), RuleAlert::from_progress(course))).collect();
        got.push(match alerts.get(&labels).map(|alert| alert.progress.state) {
            None => '-',
            Some(AlertState::Pending) => 'p',
            Some(AlertState::Firing) => 'f',
            Some(AlertState::Inactive) => 'r',
        });
    }
    assert_eq!(got, want, "for {hold}m, keep {keep}m, {found}");
}

#[test]
fn alerts_have_the_states_of_prometheus() {
    check(0, 0, "x..", "frr");
    check(2, 0, "xxxx.", "ppffr");
    check(2, 0, "xx.xxx", "pp-ppf");
    check(1, 0, "xx.xxx", "pfrpff");
    check(0, 2, "x.....", "fffrrr");
    check(0, 2, "x.x...", "fffffr");
    check(0, 0, "x.x", "frf");
    check(0, 0, "x..................", "frrrrrrrrrrrrrrrr--");
}

#[test]
fn firing_and_resolved_alerts_are_sent() {
    let delay = Duration::from_secs(60);
    let alert = |state, resolved_at, sent_at| {
        let course = AlertProgress { state, active_at: 0, fired_at: Some(0), resolved_at, keep_since: None };
        RuleAlert { sent_at, ..RuleAlert::from_progress(course) }
    };
    for (state, resolved, sent, now, want) in [
        (AlertState::Pending, None, None, 0, false),
        (AlertState::Firing, None, None, 0, true),
        (AlertState::Firing, None, Some(0), 60_000, false),
        (AlertState::Firing, None, Some(0), 60_001, true),
        (AlertState::Inactive, Some(10), Some(5), 10, true),
        (AlertState::Inactive, Some(10), Some(10), 11, false),
        (AlertState::Inactive, Some(10), Some(10), 60_011, true),
    ] {
        assert_eq!(alert(state, resolved, sent).is_due(now, delay), want, "{state:?} {resolved:?} {sent:?} {now}");
    }
}

#[test]
fn values_and_annotations_are_updated() {
    let rule =
        AlertingSpec { hold_duration: Duration::ZERO, keep_firing_for: Duration::ZERO, annotations: BTreeMap::new() };
    let labels = Labels::from_pairs([("alertname", "A")]);
    let mut alerts = AlertsByLabels::new();
    for (now, text) in [(0, "old"), (1, "new")] {
        let annotations = BTreeMap::from([("s".to_owned(), text.to_owned())]);
        advance_alerts(&mut alerts, &rule, vec![(labels.clone(), annotations, now as f64)], now);
    }
    let alert = &alerts[&labels];
    assert_eq!((alert.value, alert.annotations["s"].as_str(), alert.progress.active_at), (1.0, "new", 0));
}

#[test]
fn an_alert_fires_and_is_sent_after_the_clock_was_ahead() {
    let minute = Duration::from_secs(60);
    let rule = AlertingSpec { hold_duration: minute, keep_firing_for: Duration::ZERO, annotations: BTreeMap::new() };
    let labels = Labels::from_pairs([("alertname", "A")]);
    let mut alerts = AlertsByLabels::new();
    let mut is_sent_at = |minutes: i64| {
        let now = minutes * 60_000;
        advance_alerts(&mut alerts, &rule, vec![(labels.clone(), BTreeMap::new(), 1.0)], now);
        let due = alerts.values_mut().find(|alert| alert.is_due(now, minute));
        due.map(|alert| alert.sent_at = Some(now)).is_some()
    };
    assert_eq!([500_000, 0, 1, 500_000, 2].map(&mut is_sent_at), [false, false, true, true, true]);
}
