//! Changes and merges notices at made-up times.

use super::*;
use crate::view::events::{EventPhase, find_latest_notice, list_events};
use serde_json::{Value, from_value, json};
use std::ops::Range;

const NOW: i64 = 1_800_000_000;
const NOW_MS: i64 = NOW * 1000;

fn definition(names: &[(&str, &str)]) -> PageDefinition {
    let chosen =
        names.iter().map(|(application, name)| json!({"tenant": "a", "application": application, "name": name}));
    from_value(json!({"title": "Status", "applications": Vec::from_iter(chosen)})).expect("a definition")
}

fn write(notices: &mut PageNotices, text: &str, now_ms: i64) -> String {
    notices.write_notice(PageNotice { text: text.into(), ..PageNotice::default() }, now_ms);
    notices.notice.event_id()
}

/// `fields` replace those of a maintenance that begins in an hour.
fn plan(notices: &mut PageNotices, fields: Value) -> Result<String, PageError> {
    let mut plan = json!({"text": "Upgrade", "start": NOW + 3600, "end": NOW + 7200});
    plan.as_object_mut().expect("an object").extend(fields.as_object().expect("an object").clone());
    notices.plan_maintenance(from_value(plan).expect("a plan"), &definition(&[("web", "Site")]), NOW_MS)
}

fn texts(notices: &PageNotices) -> Vec<String> {
    list_events(&definition(&[]), notices, NOW).into_iter().map(|event| event.text).collect()
}

#[test]
fn a_notice_is_filed_under_its_id_when_the_next_replaces_it() {
    let mut notices = PageNotices::starting_at(NOW_MS);
    let first = write(&mut notices, "Down", NOW_MS);
    write(&mut notices, "Found", NOW_MS + 60_000);
    write(&mut notices, "", NOW_MS + 90_000);

    assert_eq!(texts(&notices), ["Found", "Down"]);
    assert_eq!(notices.history.find(&first).map(|event| (event.start, event.end)), Some((NOW, NOW + 60)));
}

#[test]
fn copies_that_changed_apart_merge_alike_and_removed_text_stays_away() {
    let mut stale = PageNotices::default();
    let past = write(&mut stale, "secret 1", NOW_MS);
    let current = write(&mut stale, "secret 2", NOW_MS + 1);
    let mut removing = stale.clone();
    for id in [&past, &current] {
        removing.remove_event(id, NOW_MS + 2).expect("removed");
    }
    let mut planning = stale.clone();
    plan(&mut planning, json!({})).expect("planned");
    // A notice can come without a history.
    let mut released = PageNotices::default();
    write(&mut released, "Later", NOW_MS + 5000);

    let copies = [stale, removing, planning, released];
    let mut results = Vec::new();
    for order in [[0, 1, 2, 3], [3, 2, 1, 0], [1, 3, 0, 2], [2, 0, 3, 1]] {
        let mut merged = PageNotices::default();
        for index in order {
            merged.merge(&copies[index]);
        }
        assert_eq!(texts(&merged), ["Upgrade", "Later"], "{order:?}");
        assert!(!json!(merged).to_string().contains("secret"));
        results.push(merged);
    }
    assert!(results.iter().all(|merged| *merged == results[0]));
}

#[test]
fn a_new_page_takes_nothing_of_a_deleted_one() {
    let mut deleted = PageNotices::default();
    plan(&mut deleted, json!({})).expect("planned");
    write(&mut deleted, "Old", NOW_MS);
    let created = PageNotices::starting_at(NOW_MS + 1000);
    deleted.merge(&created);
    assert_eq!(deleted, created);
}

#[test]
fn the_history_is_bounded_but_keeps_what_is_to_come() {
    for (text, kept_notices) in [("a".to_owned(), 40), ("😀".repeat(MAX_TEXT_CHARS), 6)] {
        let mut notices = PageNotices::default();
        let secret = write(&mut notices, "secret", NOW_MS);
        let stale = notices.clone();
        notices.remove_event(&secret, NOW_MS).expect("removed");
        for _ in 0..MAX_OPEN_MAINTENANCES {
            plan(&mut notices, json!({"text": text})).expect("planned");
        }
        for _ in 0..100 {
            write(&mut notices, &text, NOW_MS);
        }
        notices.merge(&stale);

        let planned = notices.history.events().filter(|(.., event)| event.is_planned).count();
        assert_eq!((planned, notices.history.events().count() - planned), (MAX_OPEN_MAINTENANCES, kept_notices));
        assert!(!json!(notices).to_string().contains("secret"));
    }
}

#[test]
fn a_maintenance_is_changed_ended_or_cancelled() {
    for (change, phase, end) in [
        (json!({"end": NOW + 9000}), EventPhase::Upcoming, NOW + 9000),
        (json!({"start": NOW}), EventPhase::Active, NOW + 7200),
        (json!({"start": NOW - 60, "end": NOW}), EventPhase::Ended, NOW),
        (json!({"is_cancelled": true}), EventPhase::Cancelled, NOW + 7200),
        (json!({"is_cancelled": true, "start": NOW - 60}), EventPhase::Ended, NOW),
    ] {
        let mut notices = PageNotices::default();
        let mut fields = change.clone();
        fields["id"] = plan(&mut notices, json!({})).expect("planned").into();
        plan(&mut notices, fields).expect("changed");
        let events = list_events(&definition(&[]), &notices, NOW);
        assert_eq!(Vec::from_iter(events.iter().map(|one| (one.phase, one.end))), [(phase, Some(end))], "{change}");
    }
}

#[test]
fn a_maintenance_follows_an_application_and_not_its_public_name() {
    let mut notices = PageNotices::default();
    plan(&mut notices, json!({"applications": ["site"]})).expect("planned");
    for (names, expected) in [(&[("db", "Site"), ("web", "Shop")][..], json!(["shop"])), (&[("db", "Site")], json!([]))]
    {
        assert_eq!(json!(list_events(&definition(names), &notices, NOW)[0].applications), expected);
    }
}

#[test]
fn invalid_changes_are_refused() {
    let mut notices = PageNotices::default();
    let past_notice = write(&mut notices, "Down", NOW_MS);
    write(&mut notices, "", NOW_MS);
    let removed = plan(&mut notices, json!({})).expect("planned");
    notices.remove_event(&removed, NOW_MS).expect("removed");
    let before = notices.clone();
    for (fields, message) in [
        (json!({"text": " "}), "1 to 2000 characters"),
        (json!({"text": "a".repeat(2001)}), "1 to 2000 characters"),
        (json!({"text": "a\u{0}"}), "control characters"),
        (json!({"end": NOW + 3600}), "end after its start"),
        (json!({"end": NOW + 3601 + 31 * DAY_SECONDS}), "within 31 days"),
        (json!({"start": NOW_MS, "end": NOW_MS + 1000}), "Unix seconds"),
        (json!({"start": i64::MIN, "end": i64::MAX}), "Unix seconds"),
        (json!({"start": NOW - 365 * DAY_SECONDS, "end": NOW - 364 * DAY_SECONDS}), "ended on 16 Jan 2026"),
        (json!({"applications": ["web"]}), "no service with the id web"),
        (json!({"id": "other"}), "no maintenance"),
        (json!({"id": past_notice}), "no maintenance"),
        (json!({"id": removed}), "no maintenance"),
    ] {
        let error = plan(&mut notices, fields.clone()).expect_err("refused").to_string();
        assert!(error.contains(message), "{fields}: {error}");
    }
    assert!(notices.remove_event("other", NOW_MS).is_err());
    assert_eq!(notices, before);

    let ids = Vec::from_iter((0..MAX_OPEN_MAINTENANCES).map(|_| plan(&mut notices, json!({})).expect("planned")));
    assert!(plan(&mut notices, json!({})).is_err());
    plan(&mut notices, json!({"id": ids[0], "text": "A change needs no room"})).expect("changed");
    plan(&mut notices, json!({"id": ids[0], "is_cancelled": true})).expect("cancelled");
    plan(&mut notices, json!({})).expect("planned");
}

#[test]
fn the_text_of_a_maintenance_long_past_can_be_corrected() {
    let mut notices = PageNotices::default();
    let id = plan(&mut notices, json!({})).expect("planned");
    let edit = from_value(json!({"id": id, "text": "Mended", "start": NOW + 3600, "end": NOW + 7200})).expect("a plan");
    notices.plan_maintenance(edit, &definition(&[]), NOW_MS + 365 * DAY_SECONDS * 1000).expect("changed");
    assert_eq!(texts(&notices), ["Mended"]);
}

fn report(notices: &mut PageNotices, text: &str) -> String {
    notices.write_notice(PageNotice { text: text.into(), kind: PageNoticeKind::Incident, written_ms: 0 }, NOW_MS);
    notices.notice.event_id()
}

fn update(notices: &mut PageNotices, request: Value) -> Result<(), PageError> {
    notices.write_update(from_value(request).expect("a request"), NOW_MS + 60_000)
}

/// Returns each event as its texts, the earliest first.
fn describe_incidents(notices: &PageNotices) -> Vec<String> {
    let mut described = Vec::new();
    for event in list_events(&definition(&[]), notices, NOW) {
        let updates = String::from_iter(event.updates.iter().rev().map(|update| format!(", {}", update.text)));
        described.push(format!("{}{updates}{}", event.text, if event.is_resolved { " (resolved)" } else { "" }));
    }
    described
}

#[test]
fn an_incident_stays_one_through_updates_corrections_and_its_end() {
    let mut notices = PageNotices::starting_at(NOW_MS);
    report(&mut notices, "Replaced");
    let id = report(&mut notices, "Uplods fail");
    let stale = notices.clone();
    update(&mut notices, json!({"text": "Fund it"})).expect("updated");
    let update_id = notices.history.list_updates(&id)[0].0.to_owned();
    update(&mut notices, json!({"corrects": id, "text": "Uploads fail"})).expect("corrected");
    assert_eq!(find_latest_notice(&notices).text, "Fund it");
    update(&mut notices, json!({"text": "Mended", "is_end": true})).expect("ended");
    let uncorrected = notices.clone();
    update(&mut notices, json!({"event": id, "corrects": update_id, "text": "Found it"})).expect("corrected");

    // Release 0.4.0 stores the notices without their updates.
    let mut released = notices.clone();
    released.history.updates.clear();
    assert_eq!(describe_incidents(&released), ["Uplods fail", "Replaced"]);
    for other in [stale, uncorrected, released] {
        for [mut merged, second] in [[other.clone(), notices.clone()], [notices.clone(), other.clone()]] {
            merged.merge(&second);
            assert_eq!(describe_incidents(&merged), ["Uploads fail, Found it, Mended (resolved)", "Replaced"]);
            assert!(!merged.notice.is_shown());
        }
    }

    let mut erased = notices.clone();
    erased.remove_event(&id, NOW_MS).expect("removed");
    erased.merge(&notices);
    assert!(erased.history.updates.is_empty());
}

#[test]
fn invalid_updates_are_refused_but_an_end_always_fits() {
    let mut notices = PageNotices::default();
    let past = report(&mut notices, "Past");
    let maintenance = plan(&mut notices, json!({})).expect("planned");
    let id = report(&mut notices, "Down");
    let long = "a".repeat(MAX_TEXT_CHARS);
    for _ in 0..15 {
        update(&mut notices, json!({"text": long})).expect("updated");
    }
    let before = notices.clone();
    for (request, message) in [
        (json!({"text": " "}), "1 to 2000 characters"),
        (json!({"text": long}), "32 KiB"),
        (json!({"event": past, "text": "a"}), "not on the page now"),
        (json!({"event": past, "is_end": true}), "not on the page now"),
        (json!({"corrects": past, "text": "a"}), "no notice or update"),
        (json!({"event": maintenance, "corrects": maintenance, "text": "a"}), "no notice or update"),
        (json!({"corrects": id, "text": ""}), "1 to 2000 characters"),
        (json!({"corrects": id, "text": "a", "is_end": true}), "cannot end"),
    ] {
        let error = update(&mut notices, request.clone()).expect_err("refused").to_string();
        assert!(error.contains(message), "{request}: {error}");
    }
    assert_eq!(notices, before);
    update(&mut notices, json!({"corrects": id, "text": long})).expect("corrected");
    update(&mut notices, json!({"text": long, "is_end": true})).expect("ended");
}

/// Plans or changes a maintenance in the minute `at`. Minutes count from `NOW`, which begins an hour.
fn announce(notices: &mut PageNotices, at: i64, minutes: Range<i64>, mut fields: Value) -> String {
    fields["text"] = json!("Upgrade");
    fields["start"] = json!(NOW + 60 * minutes.start);
    fields["end"] = json!(NOW + 60 * minutes.end);
    let page = definition(&[("web", "Site"), ("db", "Data")]);
    notices.plan_maintenance(from_value(fields).expect("a plan"), &page, NOW_MS + at * 60_000).expect("planned")
}

fn key_of(application: &str) -> u64 {
    definition(&[(application, "Name")]).applications[0].key()
}

fn list_excused(notices: &PageNotices, application: &str) -> Vec<i64> {
    let mut minutes = Vec::new();
    for (hour, bits) in notices.history.announced.list_minutes(key_of(application), 0..MAX_UNIX_SECONDS) {
        let marked = (0..60_i64).filter(|minute| (bits >> *minute) & 1 == 1);
        minutes.extend(marked.map(|minute| hour * 60 + minute - NOW / 60));
    }
    minutes
}

/// Returns the notices as release 0.4.0 stores them.
fn without_announced(notices: &PageNotices) -> PageNotices {
    let mut stored = json!(notices);
    stored["history"].as_object_mut().expect("a history").remove("announced");
    from_value(stored).expect("notices")
}

#[test]
fn no_change_of_a_maintenance_reaches_into_the_past() {
    // A maintenance of "web" is announced in minute 0, for 50..70.
    for (at, minutes, mut fields, web, db) in [
        (10, 100..110, json!({"applications": ["site"]}), 100..110, 0..0),
        (60, 20..130, json!({"applications": ["site"]}), 50..130, 0..0),
        (80, 20..80, json!({"applications": ["site"]}), 50..70, 0..0),
        (80, 50..55, json!({"applications": ["site"]}), 50..70, 0..0),
        (60, 50..70, json!({"applications": ["data"]}), 50..60, 60..70),
        (80, 50..70, json!({}), 50..70, 0..0),
        (10, 50..70, json!({"is_cancelled": true}), 0..0, 0..0),
        (55, 50..70, json!({"is_cancelled": true}), 50..55, 0..0),
    ] {
        let mut stale = PageNotices::default();
        fields["id"] = announce(&mut stale, 0, 50..70, json!({"applications": ["site"]})).into();
        let mut changed = stale.clone();
        announce(&mut changed, at, minutes, fields.clone());

        let released = without_announced(&changed);
        let expected = [Vec::from_iter(web), Vec::from_iter(db)];
        for copies in [[&changed, &changed], [&changed, &stale], [&stale, &changed], [&released, &stale]] {
            let mut merged = copies[0].clone();
            merged.merge(copies[1]);
            assert_eq!(["web", "db"].map(|name| list_excused(&merged, name)), expected, "{at} {fields}");
            assert_eq!(merged, changed);
        }
    }
}

#[test]
fn only_whole_minutes_that_were_announced_in_time_count() {
    let mut notices = PageNotices::default();
    announce(&mut notices, 30, 0..20, json!({}));
    let id = announce(&mut notices, 30, 10..40, json!({}));
    assert_eq!(list_excused(&notices, "web"), Vec::from_iter(30..40));

    // An edit within a minute keeps that minute, and an erasure loses it.
    let edit = from_value(json!({"id": id, "text": "Later", "start": NOW, "end": NOW + 3600})).expect("a plan");
    notices.plan_maintenance(edit, &definition(&[]), NOW_MS + 35 * 60_000 + 1500).expect("changed");
    notices.remove_event(&id, NOW_MS + 45 * 60_000 + 1500).expect("removed");
    assert_eq!(list_excused(&notices, "web"), Vec::from_iter(30..45));

    notices.history.announced.add_application(key_of("db"), NOW_MS + 42 * 60_000);
    assert_eq!(list_excused(&notices, "db"), [42, 43, 44]);
}

#[test]
fn announced_times_are_bounded_but_outlast_the_history() {
    let mut notices = PageNotices::default();
    let first = announce(&mut notices, 0, 10..12, json!({}));
    let mut notices = without_announced(&notices);
    for _ in 0..=MAX_ENTRIES + 1 {
        write(&mut notices, "News", NOW_MS + 3_600_000);
    }
    assert!(notices.history.find(&first).is_none());

    let id = announce(&mut notices, 70, 100..101, json!({}));
    for _ in 0..700 {
        announce(&mut notices, 70, 100..101, json!({"id": id}));
    }
    assert_eq!(list_excused(&notices, "web"), [10, 11, 100]);
    assert!(json!(notices.history.announced).to_string().len() <= 64 << 10);
}
