//! Renders pages from made-up readings.

use crate::definition::{ChosenPanel, PageDefinition, check_address};
use crate::notices::PageNotices;
use crate::render_status_page;
use crate::sources::panels::{choose_period, convert_answer, query_readable};
use page_html::format::DAY_SECONDS;
use querier::{DirectQuery, FloatAnswer, QueryError};
use serde_json::{Value, json};

const TODAY: i64 = 20_000;
const NOW: i64 = TODAY * DAY_SECONDS + 45_000;

/// A definition, a notice and readings. All that must stay private has the word "secret".
fn example() -> Value {
    let top = json!({"label": "secret_label", "days": 7, "limit": 10});
    let definition = json!({
        "title": "Python", "description": "", "hides_traffic": false,
        "applications": [
            {"tenant": "secret-a", "application": "secret-web", "name": "Index", "group": "PyPI"},
            {"tenant": "secret-b", "application": "secret-web", "name": "Docs", "group": ""},
        ],
        "panels": [{"tenant": "secret-a", "title": "Top", "metric": "secret_metric", "top": top}],
    });
    let parsed: PageDefinition = serde_json::from_value(definition.clone()).expect("a definition");

    let day = |known: f64, lost: f64| json!({"requests": 4321, "parts": {"elapsed_seconds": 86_400.0, "known_seconds": known, "unavailable_seconds": lost}});
    let days = json!({"19997": day(3600.0, 0.0), "19998": day(86_400.0, 43_200.0), "19999": day(86_400.0, 0.0)});
    let own = json!({
        "states": {"time": NOW, "value": {"secret-web": "operational", "secret-other": "outage"}},
        "figures": {"time": NOW, "value": {"days": {"secret-web": days, "secret-other": days}}},
        "panels": {parsed.panels[0].query(): {"time": NOW, "value": {"end": NOW, "top": [["<b>boto3", 5.0]]}}},
    });
    json!([definition, {"text": "", "kind": "incident"}, {"secret-a": own, "secret-b": own}])
}

/// Returns all files as one text.
fn render_with(pointer: &str, value: Value) -> Option<String> {
    let mut input = example();
    *input.pointer_mut(pointer).expect(pointer) = value;
    let files = render_status_page(input.to_string().as_bytes(), NOW)?;
    Some(files.iter().map(|(name, bytes)| name.clone() + &String::from_utf8_lossy(bytes)).collect())
}

#[test]
fn capacity_is_shown_only_for_the_chosen_tenants() {
    let render = |tenants: Value| {
        let mut input = example();
        input[0]["capacity_tenants"] = tenants;
        for (tenant, used) in [("secret-a", 0.5), ("secret-b", 2.5)] {
            let cores = json!({"1": {"used": 9.0, "available": 9.0}, "19999": {"used": used, "available": 4.0}});
            input[2][tenant]["capacity"] = json!({"time": NOW, "value": {"cores": cores}});
        }
        let files = render_status_page(input.to_string().as_bytes(), NOW).expect("a page");
        String::from_iter(files.values().map(|bytes| String::from_utf8_lossy(bytes)))
    };
    for (tenants, present, absent) in [
        (json!([]), r#""capacity":null"#, "Capacity"),
        (json!(["secret-b"]), "2.5 of 4 (62%)", "secret"),
        (json!(["secret-a", "secret-b"]), "3 of 8 (38%)", "out of date"),
        (json!(["secret-a"]), "Nothing was measured", "NaN"),
        (json!(["secret-c"]), "out of date", " of 4"),
    ] {
        let text = render(tenants);
        assert!(text.contains(present) && !text.contains(absent), "{present}");
    }
}

#[test]
fn a_page_says_what_is_known_and_no_more() {
    const ALL_WELL: &str = "All systems operational";
    let parts = json!({"elapsed_seconds": 86_400.0, "known_seconds": 3600.0, "unavailable_seconds": 0.0});
    let one_hour = json!({"19999": {"parts": parts}});
    let state = "/2/secret-b/states/value/secret-web";
    for (pointer, value, present, absent) in [
        ("/0/title", json!("Python"), ALL_WELL, "out of date"),
        ("/0/title", json!("Python"), "75.51% available (measured 2% of the time) · 12,963 requests", "NaN"),
        ("/0/title", json!("Python"), r#"<rect class="partial" x="861""#, r#"<rect class="good" x="891""#),
        ("/0/title", json!("Python"), r#"<rect class="good" x="881""#, "<span><b>"),
        ("/0/title", json!("</title>"), "<title>&lt;/title&gt;", "<h1></title>"),
        ("/0/hides_traffic", json!(true), r#""traffic":null"#, "4321"),
        ("/0/hides_traffic", json!(true), "available", "4,321"),
        ("/0/applications/1/name", json!("PyPI: index"), "badge-pypi-index-2.svg", "badge-docs"),
        ("/1/text", json!("Uploads fail"), "An incident is in progress", ALL_WELL),
        ("/1/text", json!("See https://a.example/\"b."), r#"href="https://a.example/&quot;b""#, "status: operational"),
        ("/1/text", json!("javascript:a"), "javascript:a", "href=\"javascript"),
        (state, json!("outage"), "Docs is disrupted", ALL_WELL),
        (state, json!("idle"), "No known problems", ALL_WELL),
        ("/2/secret-b/states/value", json!({}), "status: unknown", ALL_WELL),
        ("/2/secret-b/states/time", json!(NOW - 600), "last read 10 minutes ago", ALL_WELL),
        ("/2/secret-b/states/time", json!(NOW - 600), "Index: operational", "Docs: operational"),
        ("/2/secret-b/figures/time", json!(NOW - DAY_SECONDS), "last read 24 hours ago", ALL_WELL),
        ("/0/title", json!("Python"), "availability: 75.51% (2 days)", "under a day"),
        ("/2/secret-b/figures/value/days/secret-web", one_hour, "100% (under a day)", "availability: 100%<"),
        ("/2", json!({}), "could not be read yet", "% available"),
    ] {
        let text = render_with(pointer, value.clone()).expect("valid");
        assert!(text.contains(present), "{pointer} = {value} lacks {present}");
        assert!(!text.contains(absent) && !text.contains("secret"), "{pointer} = {value} has {absent} or a secret");
    }
}

#[test]
fn availability_without_maintenance_is_shown_where_it_differs() {
    let mut input = example();
    assert!(!render_file(&input, "", NOW).contains("announced maintenance"));
    for (known, expected, text) in [
        (43_200.0, json!(1.0), "50.00% available · 100% without announced maintenance"),
        (0.0, Value::Null, "50.00% available · measured only during announced maintenance"),
    ] {
        let parts = json!({"elapsed_seconds": 86_400.0, "known_seconds": known, "unavailable_seconds": 0.0});
        input[2]["secret-b"]["figures"]["value"]["days"]["secret-web"]["19998"]["without_maintenance"] = parts;
        let html = render_file(&input, "", NOW);
        let total = "75.51% available (measured 2% of the time) · 100% without announced maintenance";
        assert!(html.contains(text) && html.contains(total) && html.contains("before they began"), "{text}");

        let page: Value = serde_json::from_str(&render_file(&input, "status.json", NOW)).expect("JSON");
        let [index, docs] = [0_usize, 1].map(|at| &page["applications"][at]);
        assert_eq!(docs["days"][87]["availability_without_maintenance"], expected);
        assert_eq!(docs["availability_without_maintenance"], 1.0);
        assert_eq!(docs["availability"], index["availability_without_maintenance"]);
    }
}

#[test]
fn the_traffic_counts_the_same_requests_once() {
    for (application, expected) in [("secret-web", 4321.0), ("secret-other", 8642.0)] {
        let mut input = example();
        for (tenant, name) in [("secret-a", "secret-web"), ("secret-b", application)] {
            let origin = json!({"measured": {"tenant": "secret-a", "chosen": {"applications": [name], "sites": []}}});
            input[2][tenant]["figures"]["value"]["origins"] = json!({"secret-web": origin});
        }
        let text = render_file(&input, "status.json", NOW);
        let page: Value = serde_json::from_str(&text).expect("JSON");
        assert_eq!(page["traffic"]["requests"][88], expected);
        assert_eq!(page["applications"][1]["days"][88]["requests"], 4321);
        assert!(!text.contains("secret"));
    }
}

/// "Docs" has an outage, and a maintenance of `affected` lasts from `NOW` for an hour.
fn example_with_maintenance(affected: &[&str]) -> Value {
    let mut input = example();
    input[2]["secret-b"]["states"]["value"]["secret-web"] = json!("outage");
    let definition = serde_json::from_value(input[0].clone()).expect("a definition");
    let plan = json!({"text": "New <disks> \u{ffff}", "start": NOW, "end": NOW + 3600, "applications": affected});
    let mut notices = PageNotices::default();
    notices.plan_maintenance(serde_json::from_value(plan).expect("a plan"), &definition, 1000).expect("planned");
    input.as_array_mut().expect("a list").push(json!(notices.history));
    input
}

fn render_file(input: &Value, name: &str, now: i64) -> String {
    let files = render_status_page(input.to_string().as_bytes(), now).expect("valid");
    String::from_utf8_lossy(&files[name]).into_owned()
}

#[test]
fn a_maintenance_replaces_only_the_states_that_it_affects() {
    for (affected, incident, now, headline, shown) in [
        (&["docs"][..], "", NOW - 1, "Docs is disrupted", ["outage", "operational", "outage"]),
        (&["docs"], "", NOW, "Docs is under maintenance", ["maintenance", "operational", "maintenance"]),
        (&[], "", NOW, "2 services are under maintenance", ["maintenance"; 3]),
        (&["pypi-index"], "", NOW, "Docs is disrupted", ["outage", "maintenance", "outage"]),
        (&["docs"], "It went wrong", NOW, "An incident is in progress", ["degraded", "operational", "maintenance"]),
        (&["docs"], "", NOW + 3600, "The current status is unknown", ["unknown"; 3]),
    ] {
        let mut input = example_with_maintenance(affected);
        input[1]["text"] = json!(incident);
        assert!(render_file(&input, "", now).contains(headline), "{headline}");
        assert_eq!(render_file(&input, "badge.svg", now).contains("maintenance"), shown[0] == "maintenance");

        let page: Value = serde_json::from_str(&render_file(&input, "status.json", now)).expect("JSON");
        input[3] = json!({});
        let plain: Value = serde_json::from_str(&render_file(&input, "status.json", now)).expect("JSON");
        for (part, expected) in ["", "/applications/0", "/applications/1"].into_iter().zip(shown) {
            assert_eq!(page.pointer(&format!("{part}/shown_state")), Some(&json!(expected)), "{headline}: {part}");
            for measured in ["state", "availability", "days"].map(|name| format!("{part}/{name}")) {
                assert_eq!(page.pointer(&measured), plain.pointer(&measured));
            }
        }
    }
}

#[test]
fn a_maintenance_is_announced_shown_and_filed_under_one_id() {
    let mut input = example_with_maintenance(&["pypi-index"]);
    let entries = input[3]["entries"].as_object().expect("entries");
    input[3]["entries"] = json!({"1a": entries.values().next()});
    let mut ids = Vec::new();
    for (now, title, updated) in [
        (NOW - 1, "Planned maintenance", "1970-01-01T00:00:01Z"),
        (NOW + 3599, "Maintenance in progress", "2024-10-04T12:30:00Z"),
        (NOW + 3600, "Completed maintenance", "2024-10-04T13:30:00Z"),
    ] {
        let [page, feed] = ["", "feed.atom"].map(|name| render_file(&input, name, now));
        for text in [title, "4 Oct 2024, 12:30 to 13:30 UTC", "Affected: Index (PyPI)", "event_1a", "feed.atom"] {
            assert!(page.contains(text) && feed.contains(text), "{title}: {text}");
        }
        assert_eq!(page.contains("Past notices"), now == NOW + 3600);
        assert!(!page.contains("secret") && !feed.contains("secret") && !feed.contains('\u{ffff}'));

        let (_, entry) = feed.split_once("<entry><id>").expect("an entry");
        assert!(entry.contains(&format!("<updated>{updated}<")) && entry.contains("New &amp;lt;disks"), "{entry}");
        ids.push(entry.split_once('<').expect("an id").0.to_owned());
    }
    assert_eq!(ids, ["urn:uuid:23848e2c-a35e-8ce2-863e-be7718ac9d75"; 3]);
    assert_eq!(render_file(&input, "feed.atom", NOW), render_file(&input, "feed.atom", NOW + 60));
}

#[test]
fn an_ended_incident_says_resolved_everywhere() {
    for (end, post) in [(json!({"is_end": true}), "Down"), (json!({"is_end": true, "text": "<b>Up"}), "First reported")]
    {
        let mut notices = PageNotices::default();
        let incident = serde_json::from_value(json!({"text": "Down", "kind": "incident"})).expect("a notice");
        notices.write_notice(incident, NOW * 1000 - 60_000);
        let mut input = example();
        input[1] = json!(notices.notice);
        for name in ["", "feed.atom", "status.json"] {
            assert!(!render_file(&input, name, NOW).to_lowercase().contains("resolved"), "{name}");
        }

        notices.write_update(serde_json::from_value(end).expect("a request"), NOW * 1000).expect("ended");
        input[1] = json!(notices.notice);
        input.as_array_mut().expect("a list").push(json!(notices.history));
        let [page, feed, text] = ["", "feed.atom", "status.json"].map(|name| render_file(&input, name, NOW));
        assert!(page.contains("Resolved incident") && page.contains(post) && !page.contains("<b>"));
        assert!(feed.contains("<title>Resolved incident: Down") && feed.contains(post));
        assert_eq!(feed.matches("<entry>").count(), 1);
        let shown: Value = serde_json::from_str(&text).expect("JSON");
        assert_eq!(json!([shown["events"][0]["is_resolved"], shown["state"]]), json!([true, "operational"]));
    }
}

#[test]
fn invalid_input_is_refused() {
    let many = (0..101).map(|number| json!({"tenant": "a", "application": number.to_string(), "name": "a"}));
    for (pointer, value) in [
        ("/0", json!({"title": "Empty"})),
        ("/0/title", json!(" ")),
        ("/0/title", json!("a".repeat(101))),
        ("/0/applications", many.collect()),
        ("/0/applications/0", json!({"tenant": "a", "application": "without a public name"})),
        ("/0/applications/0/name", json!("a\u{0}")),
        ("/0/applications/0/tenant", json!("a|b")),
        ("/0/applications/0/tenant", json!("secret-b")),
        ("/0/panels", json!(vec![&example()[0]["panels"][0]; 13])),
        ("/0/panels/0/top/label", json!("__name__")),
        ("/0/panels/0/top/days", json!(i64::MAX)),
        ("/0/panels/0/top/limit", json!(101)),
        ("/1/text", json!("a".repeat(2001))),
    ] {
        assert!(render_with(pointer, value.clone()).is_none(), "{pointer} = {value}");
    }
    for address in ["", "A", "a/b", "..", "backup-objects", &"a".repeat(65)] {
        assert!(check_address(address).is_err(), "{address}");
    }
}

#[test]
fn a_ranking_covers_whole_intervals() {
    let definition: PageDefinition = serde_json::from_value(example()[0].take()).expect("a definition");
    for (interval, end) in [(3600, NOW + 1800), (DAY_SECONDS, TODAY * DAY_SECONDS)] {
        assert_eq!(choose_period(&definition.panels[0], interval, NOW), (end - 7 * DAY_SECONDS, end));
    }
}

#[tokio::test]
async fn an_empty_panel_fails_only_if_the_answer_is_partial() {
    let panel: ChosenPanel = serde_json::from_value(example()[0]["panels"][0].clone()).expect("a panel");
    for (is_partial, want) in [(false, Some(true)), (true, None)] {
        let run = move |query: DirectQuery| async move {
            if is_partial && query.require_complete {
                return Err(QueryError::bad_input("rows are missing"));
            }
            Ok(FloatAnswer { warnings: vec!["a warning".into()], ..FloatAnswer::default() })
        };
        let answer = query_readable(DirectQuery::instant(panel.query(), NOW * 1000), run).await;
        assert_eq!(answer.ok().map(|answer| convert_answer(&panel, answer, NOW).is_incomplete), want);
    }
}
