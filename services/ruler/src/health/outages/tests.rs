//! Which messages the verdicts of some rounds cause.

use super::*;
use crate::health::burn_alerts::{advance_burns, count_burns_as_failures};
use crate::health::outage_alerts::{AlertTemplate, GONE_ANNOTATION};
use crate::health::outage_alerts::{adopt_alerts, application_of, outage_of};
use crate::settings::RulerSettings;
use crate::subscriptions::SubscribedApplications;
use alerting::notifications::{PostedAlert, REPLACED_ANNOTATION};
use insights::{BurnVerdict, BurnVerdicts, StatusDetails};
use model::TenantId;
use proptest::prelude::*;

const START: i64 = 1_800_000_000;

/// An application has a letter for each round: `.` ok, `F` failing, `S` silent, `q` ok but without data, `D` dismissed,
/// `-` without a tile, `?` unknown, `U` a service without data, `P` failing in public, `C` covered by another outage, and a
/// digit for failing with that error.
fn status_at(stories: &[(&str, &str)], round: usize) -> TenantStatus {
    let mut status = TenantStatus::new(Vec::new());
    for (name, story) in stories {
        let letter = story.as_bytes()[round];
        let since = START + 60 * story[..=round].trim_end_matches(char::from(letter)).len() as i64;
        let evidence = status.outages.entry(name.to_string()).or_default();
        evidence.is_covered = letter == b'C';
        evidence.lacks_data = letter == b'U';
        match letter {
            b'P' => evidence.signs.push(TroubleSign { kind: TroubleSignKind::Degraded, since, error: None }),
            b'0'..=b'9' => {
                evidence.signs.push(TroubleSign { kind: TroubleSignKind::Error(letter.into()), since, error: None })
            }
            _ => {}
        }

        let health = match letter {
            b'F' | b'P' | b'C' | b'0'..=b'9' => ApplicationHealth::Failing,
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

/// A ruler, its dispatcher and the stored records.
#[derive(Default)]
pub struct OutageWorld {
    pub settings: RulerSettings,
    subscribed: SubscribedApplications,
    tracker: OutageTracker,
    firing: Vec<PostedAlert>,
    pub stored: Vec<OutageRecord>,
}

impl OutageWorld {
    /// Without names, all applications are subscribed to.
    pub fn new(settings: RulerSettings, named: &[&str]) -> OutageWorld {
        let mut world = OutageWorld { settings, ..OutageWorld::default() };
        world.subscribed.add(named.is_empty(), &named.iter().map(|name| name.to_string()).collect());
        world
    }

    fn restart(&mut self, can_read_records: bool) {
        self.tracker = OutageTracker::default();
        if can_read_records {
            self.tracker.take_stored(self.stored.clone());
        }
    }

    /// Returns the messages as `+began`, `!has a new cause`, `-recovered` or `?gone`.
    pub fn run_round(&mut self, status: &TenantStatus, now_ms: i64) -> Vec<String> {
        let template = AlertTemplate { settings: &self.settings, tenant: &TenantId::anonymous(), now_ms };
        let known = BTreeSet::from_iter(self.firing.iter().map(PostedAlert::fingerprint));
        self.tracker.adopt(adopt_alerts(&self.firing, now_ms));
        self.tracker.advance(status, &self.settings.health, now_ms);
        let firing = std::mem::take(&mut self.firing);
        self.firing = template.list_outage_alerts(firing, self.tracker.records(), status, &self.subscribed);
        let saved = self.tracker.list_unsaved().map(|record| OutageRecord { is_unsaved: false, ..record.clone() });
        self.stored = merge_outages(std::mem::take(&mut self.stored), saved.collect());
        self.tracker.take_stored(self.stored.clone());

        let replaced = self.firing.iter().filter(|alert| alert.annotations.contains_key(REPLACED_ANNOTATION));
        let replaced = BTreeSet::from_iter(replaced.map(application_of));
        let mut changes = BTreeMap::<_, BTreeSet<&str>>::new();
        for alert in &self.firing {
            let sign = match alert.is_firing(now_ms) {
                true if known.contains(&alert.fingerprint()) => continue,
                true if replaced.contains(application_of(alert)) => '!',
                true => '+',
                false if alert.annotations.contains_key(REPLACED_ANNOTATION) => continue,
                false if alert.annotations.contains_key(GONE_ANNOTATION) => '?',
                false => '-',
            };
            changes.entry((outage_of(alert), sign)).or_default().insert(application_of(alert));
        }
        let messages = changes.into_iter().map(|((_, sign), names)| format!("{sign}{}", String::from_iter(names)));
        let messages = Vec::from_iter(messages);
        self.firing.retain(|alert| alert.is_firing(now_ms));
        messages
    }
}

/// Returns the messages after their rounds. Another ruler takes over in one round, and may be unable to read the records.
fn play(stories: &[(&str, &str)], named: &[&str], (takeover, can_read_records): (usize, bool)) -> Vec<String> {
    let mut world = OutageWorld::new(quick_settings(), named);
    let mut messages = Vec::new();
    for round in 0..stories[0].1.len() {
        if round == takeover {
            world.restart(can_read_records);
        }
        let found = world.run_round(&status_at(stories, round), (START + 60 * round as i64) * 1000);
        messages.extend(found.into_iter().map(|message| format!("{round}{message}")));
    }
    messages
}

#[track_caller]
fn check(stories: &[(&str, &str)], expected: &str) {
    assert_eq!(play(stories, &[], (0, true)).join(" "), expected);
}

#[test]
fn an_outage_is_one_message_and_another_at_its_end() {
    check(&[("a", ".F.....F....")], "");
    check(&[("a", ".FFF........")], "2+a 7-a");
    check(&[("a", ".FF...FSS.F.....F........")], "2+a 14-a");
    check(&[("a", ".FF....FF")], "2+a 6-a 8+a");
    check(&[("a", ".FFF......"), ("b", "..FFF.....")], "2+ab 7-ab");
    check(&[("a", ".FFFFFFFFF"), ("b", ".....FFFFF")], "2+a 6+b");
}

#[test]
fn the_team_hears_at_once_of_what_is_public_and_only_of_one_tile_for_it() {
    check(&[("a", ".P.....")], "1+a 5-a");
    check(&[("a", ".PPP"), ("b", ".CCC")], "1+a");
    check(&[("a", "FFFFFFFFPPP")], "1+a 8!a");
}

#[test]
fn a_new_cause_is_a_new_message() {
    check(&[("a", ".111111122222111....")], "2+a 8!a 19-a");
    check(&[("a", ".111111..2....")], "2+a 9!a 13-a");
    // It waits for a pause, and has no message if it is over by then.
    check(&[("a", ".1123333")], "2+a 7!a");
    check(&[("a", ".SSSFFSSFF")], "3+a 4!a");
}

#[test]
fn the_third_outage_in_a_row_flaps_unless_it_has_a_new_error() {
    check(&[("a", "11....11....11.....11.....")], "1+a 5-a 7+a 11-a 13+a");
    check(&[("a", "11....11....22....")], "1+a 5-a 7+a 11-a 13+a 17-a");
}

#[test]
fn a_flapping_outage_lists_each_relapse() {
    let story = [("a", "FF....FF....FF.....FF..F")];
    let mut world = OutageWorld::new(quick_settings(), &[]);
    for round in 0..story[0].1.len() {
        world.run_round(&status_at(&story, round), (START + 60 * round as i64) * 1000);
    }
    let open = world.stored.iter().find(|record| record.is_open()).expect("an open outage");
    assert_eq!(Vec::from_iter(open.listed.causes.iter().map(|cause| (cause.since - START) / 60)), [13, 19, 23]);
}

#[test]
fn a_restart_delays_no_recovery() {
    for takeover in 3..7 {
        assert_eq!(play(&[("a", ".FF....")], &[], (takeover, true)), ["2+a", "6-a"], "{takeover}");
    }
}

#[test]
fn a_lost_agent_is_one_message() {
    let quick = ("a", ".qqSSSSSSSSSS......");
    let slower = ("b", ".qqqqSSSSSSSSS.....");
    let hourly = ("c", "qqqqqqqqqSSSS......");
    let scraped = ("d", ".qqSSSS------......");
    let elsewhere = ("e", "...................");
    check(&[quick, slower, hourly, scraped, elsewhere], "5+abd 16-abd");
    check(&[quick, hourly], "5+a 16-a");
    assert_eq!(play(&[quick, slower, hourly, scraped], &["a", "b", "c"], (0, true)), ["5+ab", "11+c", "16-ab", "16-c"]);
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
    check(&[("a", ".PPUUUUUUU....")], "1+a 13-a");
    check(&[("a", ".FF?????"), ("b", "....FFFF")], "2+a 5+b");
}

/// The budget of `a` has a letter for each round: `.` calm, `B` burning, `u` undecided, `r` undecided after a recovery,
/// and `?` not judged. Expects the rounds in which the burn alert fires, and the messages to subscribers. Returns the outages.
#[track_caller]
fn check_burn(health: &str, budget: &str, expected: &str, expected_messages: &str) -> Vec<OutageRecord> {
    let settings = quick_settings();
    let mut world = OutageWorld::new(settings.clone(), &[]);
    let mut burns = Vec::new();
    let mut fired = String::new();
    let mut messages = Vec::new();
    for (round, letter) in budget.chars().enumerate() {
        let mut status = status_at(&[("a", health)], round);
        status.burns = match letter {
            'B' => Some([("a".into(), BurnVerdict::Burning { description: round.to_string() })].into()),
            'r' => {
                status.outages.entry("a".into()).or_default().recovered = Some(START + 60 * 3);
                Some([("a".into(), BurnVerdict::Undecided)].into())
            }
            'u' => Some([("a".into(), BurnVerdict::Undecided)].into()),
            '?' => None,
            _ => Some(BurnVerdicts::new()),
        };

        let now_ms = (START + 60 * round as i64) * 1000;
        let template = AlertTemplate { settings: &settings, tenant: &TenantId::anonymous(), now_ms };
        burns = advance_burns(burns, Some(&status), &template);
        let sent = world.run_round(&count_burns_as_failures(&status, &burns, now_ms), now_ms);
        messages.extend(sent.into_iter().map(|message| format!("{round}{message}")));
        burns.retain(|alert| alert.is_firing(now_ms));
        fired.push_str(&burns.len().to_string());
    }
    assert_eq!((fired.as_str(), &*messages.join(" "), world.firing.len()), (expected, expected_messages, 0));
    world.stored
}

#[test]
fn a_burn_and_a_red_tile_are_one_outage() {
    check_burn("............", "uu??uu......", "000000000000", "");
    check_burn("............", ".BBu??B.u...", "011111100000", "2+a 10-a");
    check_burn("....FFFF....", ".BBBBB......", "011111000000", "2+a 4!a 11-a");
    check_burn("FFF.........", "..BuuuuB....", "001111110000", "1+a 11-a");
}

#[test]
fn a_relapse_during_one_burn_alert_has_its_own_start_and_figures() {
    let budget = ".BBrrrrrrrBB......";
    let outages = check_burn(&".".repeat(18), budget, "011111111111000000", "2+a 6-a 11+a 15-a");
    let relapse = &outages[1].listed;
    assert_eq!((relapse.start, relapse.causes[0].reason.as_deref()), (START + 60 * 9, Some("11")));
}

proptest! {
    #[test]
    fn every_lasting_failure_is_told_once_across_a_takeover(
        stories in prop::collection::vec("(F{1,5}|S{1,5}|\\.{1,6}){8}", 3),
        takeover in (0..40_usize, any::<bool>()),
    ) {
        let stories = Vec::from_iter(stories.iter().map(|story| format!("{story:.<100}")));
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
                    prop_assert!(is_told && so_far.ends_with('.'));
                    is_told = false;
                }
                prop_assert!(is_told || !so_far.ends_with("FFF"));
            }
            prop_assert!(!is_told);
        }
    }
}
