//! Which messages the verdicts of some rounds cause.

use super::*;
use crate::health::burn_alerts::{advance_burns, count_burns_as_failures};
use crate::health::outage_alerts::GONE_ANNOTATION;
use crate::settings::RulerSettings;
use insights::{BurnVerdict, BurnVerdicts, StatusDetails};
use model::TenantId;
use proptest::prelude::*;

const START: i64 = 1_800_000_000;

/// An application has a letter for each round: `.` ok, `F` failing, `S` silent, `q` ok but without data, `D` dismissed,
/// `-` without a tile, and `?` unknown.
fn status_at(stories: &[(&str, &str)], round: usize) -> TenantStatus {
    let mut status = TenantStatus::default();
    for (name, story) in stories {
        let health = match story.as_bytes()[round] {
            b'F' => ApplicationHealth::Failing,
            b'S' => ApplicationHealth::Silent,
            b'D' => {
                status.dismissed.insert(name.to_string());
                continue;
            }
            b'?' => {
                status.is_partial = true;
                continue;
            }
            b'-' => continue,
            _ => ApplicationHealth::Ok,
        };
        let last_seen = START + 60 * story[..=round].rfind(['.', 'F']).unwrap_or(0) as i64;
        let details = Some(StatusDetails { last_seen, since: Some(last_seen), ..StatusDetails::default() });
        let badge = health.name().to_owned();
        status.applications.push(ApplicationStatus { name: name.to_string(), namespace: None, health, badge, details });
    }
    status
}

fn quick_settings() -> RulerSettings {
    let mut settings = RulerSettings::default();
    settings.health.recovery_rounds = 4;
    settings
}

/// Returns the messages as `round+began`, `round-recovered` or `round?gone`. Another ruler takes over in the round `takeover`.
fn play(stories: &[(&str, &str)], named: &[&str], takeover: usize) -> Vec<String> {
    let mut subscribed = SubscribedApplications::default();
    subscribed.add(named.is_empty(), &named.iter().map(|name| name.to_string()).collect());
    let settings = quick_settings();
    let mut tracker = OutageTracker::default();
    let mut firing = Vec::<PostedAlert>::new();
    let mut messages = Vec::new();
    for round in 0..stories[0].1.len() {
        if round == takeover {
            tracker = OutageTracker::default();
        }
        let now_ms = (START + 60 * round as i64) * 1000;
        let template = AlertTemplate { settings: &settings, tenant: &TenantId::anonymous(), now_ms };
        let known = BTreeSet::from_iter(firing.iter().map(PostedAlert::fingerprint));
        firing = tracker.advance(firing, &status_at(stories, round), &subscribed, &template);

        let mut changes = BTreeMap::<_, BTreeSet<&str>>::new();
        for alert in firing.iter().filter(|alert| !alert.is_firing(now_ms) || !known.contains(&alert.fingerprint())) {
            let end = if alert.annotations.contains_key(GONE_ANNOTATION) { '?' } else { '-' };
            let sign = if alert.is_firing(now_ms) { '+' } else { end };
            changes.entry((outage_of(alert), sign)).or_default().insert(application_of(alert));
        }
        for ((_, sign), names) in changes {
            messages.push(format!("{round}{sign}{}", String::from_iter(names)));
        }
        firing.retain(|alert| alert.is_firing(now_ms));
    }
    messages
}

#[track_caller]
fn check(stories: &[(&str, &str)], expected: &str) {
    assert_eq!(play(stories, &[], 0).join(" "), expected);
}

#[test]
fn an_outage_is_one_message_and_another_at_its_end() {
    check(&[("a", ".F.....F....")], "");
    check(&[("a", ".FFF........")], "2+a 7-a");
    check(&[("a", ".FF...FSS.F.....F........")], "2+a 24-a");
    check(&[("a", ".FF....FF")], "2+a 6-a 8+a");
    check(&[("a", ".FFF......"), ("b", "..FFF.....")], "2+ab 8-ab");
    check(&[("a", ".FFFFFFFFF"), ("b", ".....FFFFF")], "2+a 6+b");
}

#[test]
fn a_lost_agent_is_one_message() {
    let quick = ("a", ".qqSSSSSSSSSS......");
    let slower = ("b", ".qqqqSSSSSSSSS.....");
    let hourly = ("c", "qqqqqqqqqSSSS......");
    let scraped = ("d", ".qqSSSS------......");
    let elsewhere = ("e", "...................");
    check(&[quick, slower, hourly, scraped, elsewhere], "5+abd 17-abd");
    check(&[quick, hourly], "5+a 16-a");
    assert_eq!(play(&[quick, slower, hourly, scraped], &["a", "b", "c"], 0), ["5+ab", "11+c", "16-c", "17-ab"]);
}

#[test]
fn a_silence_hides_no_other_trouble() {
    let lost = [("a", ".SSSSSSSSSS"), ("b", ".SSSSSSSSSS")];
    check(&[lost[0], lost[1], ("c", "......SSSSS")], "3+ab 8+c");
    check(&[lost[0], lost[1], ("c", "......FFFFF")], "3+ab 7+c");
    check(&[lost[0], ("c", "qqqqqqSSSSS"), ("d", "...........")], "3+a 8+c");
    check(&[lost[0], ("b", ".SSS.....FF")], "3+ab 7-b 10+b");
}

#[test]
fn missing_data_is_no_recovery() {
    check(&[("a", ".SSSSDD")], "3+a 5?a");
    check(&[("a", ".FF-----")], "2+a 6?a");
    check(&[("a", ".FF?????"), ("b", "....FFFF")], "2+a 5+b");
}

/// The budget of `a` has a letter for each round: `.` calm, `B` burning, `u` undecided, and `?` not judged. Expects the
/// rounds in which the burn alert fires, and the number of outages.
#[track_caller]
fn check_burn(health: &str, budget: &str, expected: &str, outage_count: usize) {
    let mut subscribed = SubscribedApplications::default();
    subscribed.add(true, &BTreeSet::new());
    let settings = quick_settings();
    let mut tracker = OutageTracker::default();
    let mut burns = Vec::new();
    let mut outages = Vec::new();
    let mut fired = String::new();
    let mut outage_ids = BTreeSet::new();
    for (round, letter) in budget.chars().enumerate() {
        let mut status = status_at(&[("a", health)], round);
        status.burns = match letter {
            'B' => Some([("a".into(), BurnVerdict::Burning { description: String::new() })].into()),
            'u' => Some([("a".into(), BurnVerdict::Undecided)].into()),
            '?' => None,
            _ => Some(BurnVerdicts::new()),
        };

        let now_ms = (START + 60 * round as i64) * 1000;
        let template = AlertTemplate { settings: &settings, tenant: &TenantId::anonymous(), now_ms };
        burns = advance_burns(burns, Some(&status), &template);
        outages = tracker.advance(outages, &count_burns_as_failures(&status, &burns, now_ms), &subscribed, &template);
        burns.retain(|alert| alert.is_firing(now_ms));
        outages.retain(|alert| alert.is_firing(now_ms));
        fired.push_str(&burns.len().to_string());
        outage_ids.extend(outages.iter().map(PostedAlert::fingerprint));
    }
    assert_eq!((fired.as_str(), outage_ids.len(), outages.len()), (expected, outage_count, 0));
}

#[test]
fn a_burn_and_a_red_tile_are_one_outage() {
    check_burn("............", "uu??uu......", "000000000000", 0);
    check_burn("............", ".BBu??B.u...", "011111100000", 1);
    check_burn("....FFFF....", ".BBBBB......", "011111000000", 1);
    check_burn("FFF.........", "..BuuuuB....", "001111110000", 1);
}

proptest! {
    #[test]
    fn every_lasting_failure_is_told_once_across_a_takeover(
        stories in prop::collection::vec("(F{1,5}|S{1,5}|\\.{1,6}){8}", 3),
        takeover in 0..40_usize,
    ) {
        let stories = Vec::from_iter(stories.iter().map(|story| format!("{story:.<64}")));
        let stories = Vec::from_iter(["a", "b", "c"].into_iter().zip(stories.iter().map(String::as_str)));
        let messages = play(&stories, &[], takeover);

        for (name, story) in stories {
            let mut is_told = false;
            for round in 0..story.len() {
                let has = |sign| messages.iter().any(|one| one.starts_with(&format!("{round}{sign}")) && one.contains(name));
                let so_far = &story[..=round];
                if has('+') {
                    prop_assert!(!is_told && !so_far.ends_with('.'));
                    is_told = true;
                }
                if has('-') {
                    prop_assert!(is_told && so_far.ends_with("...."));
                    is_told = false;
                }
                prop_assert!(is_told || !so_far.ends_with("FFF"));
            }
            prop_assert!(!is_told);
        }
    }
}
