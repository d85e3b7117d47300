//! What a report says about whole and partial months, and how it is kept.

use crate::archive::{MAX_REPORTS_PER_MONTH, check_room, owner_hash};
use crate::closing::render_files;
use crate::collect::{ClosedBaseline, TenantMonth};
use crate::content::ReportMeasure::{Availability, Cost, MarketValue, Requests};
use crate::content::{ProjectContent, ReportContent};
use crate::period::ReportPeriod;
use crate::totals::{MonthTally, MonthTotals};
use crate::*;
use control::catalog::Catalog;
use control::catalog::counts::{IncompleteCause, IncompleteRange};
use control::catalog::usage::TenantUsage;
use counts::figures::{ApplicationFigures, AvailabilityParts, HOUR_MS, PeriodFigures, RequestSource, TenantFigures};
use documents::DocumentKind;
use documents::fixture::DocumentFixture;
use model::{Signal, TenantId};
use serde_json::{Value, json};
use services::{EntryName, RequestAmounts, ResourceFigures};
use std::sync::atomic::Ordering;
use usage::{HostingPrices, UsagePrices};

fn month(text: &str) -> ReportPeriod {
    ReportPeriod::parse(text).expect("a month")
}

fn define(key: &str, value: Value) -> Result<ReportDefinition, ReportError> {
    let mut body =
        json!({"month": "2026-04", "title": "Thanks", "projects": [{"name": "Shop", "tenants": ["team-a"]}]});
    body[key] = value;
    let parsed = serde_json::from_str::<ReportDefinition>(&body.to_string());
    parsed.map_err(|error| ReportError::Invalid(error.to_string()))?.checked()
}

fn choose(first: &str, second_tenant: &str) -> Value {
    let second = json!({"tenant": second_tenant, "name": "web"});
    json!([{"first": [{"tenant": "team-a", "name": first}], "second": [second], "counts": "first"}])
}

fn content_of(projects: Vec<ProjectContent>) -> ReportContent {
    let definition = define("message", "<b>Hello".into()).expect("a definition");
    ReportContent { projects, ..ReportContent::new(definition, UsagePrices::default(), 0) }
}

/// All of April, with half of each day known.
fn whole_figures(daily_requests: u64) -> TenantFigures {
    let day = PeriodFigures {
        requests: daily_requests,
        request_sources: [RequestSource::Lines].into(),
        parts: AvailabilityParts { elapsed_seconds: 86_400.0, known_seconds: 43_200.0, unavailable_seconds: 432.0 },
        ..PeriodFigures::default()
    };
    let web = ApplicationFigures { steps: vec![day; 30], ..ApplicationFigures::default() };
    TenantFigures { applications: [("web".into(), web)].into(), first_counted_ms: Some(0), ..TenantFigures::default() }
}

fn tally(figures: &TenantFigures) -> MonthTally {
    let mut tally = MonthTally::new(month("2026-04"));
    tally.add_figures(&TenantId::anonymous(), figures);
    for day in 0..30 {
        let usage = TenantUsage { log_bytes: 5, series: 30 - day, stored_log_bytes: 50 - day, ..Default::default() };
        tally.add_usage(day as i64, &usage, Some(0.5));
    }
    tally
}

fn compare(current: MonthTotals, previous: MonthTotals) -> ProjectContent {
    ProjectContent { name: "Shop".into(), current, previous, ..ProjectContent::default() }
}

#[test]
fn a_day_without_data_is_not_one_without_requests() {
    let mut figures = whole_figures(0);
    figures.applications.get_mut("web").expect("an application").steps[0] = PeriodFigures::default();
    assert_eq!(Vec::from_iter(tally(&figures).daily_requests().take(2)), [None, Some(0)]);
}

#[test]
fn quarters_and_years_follow_the_calendar() {
    for (text, days, last_month, previous) in
        [("2028-Q1", 91, "2028-03", "Q4 2027"), ("2027-Q4", 92, "2027-12", "Q3 2027"), ("2028", 366, "2028-12", "2027")]
    {
        let period = month(text);
        assert_eq!((period.day_count(), period.end_ms()), (days, month(last_month).end_ms()), "{text}");
        assert_eq!((period.previous().title(), period.previous().end_ms()), (previous.into(), period.start_ms()));
    }
}

#[test]
fn months_follow_the_calendar() {
    assert_eq!(month("2028-03").previous().day_count(), 29);
    assert_eq!(month("2027-01").previous().title(), "December 2026");
    assert_eq!([month("2026-12").end_ms(), month("2027-01").start_ms()], [1_798_761_600_000; 2]);
    for text in [
        "",
        "2026-",
        "2026-Q0",
        "2026-Q5",
        "2026-q1",
        "2026-3",
        "2026-13",
        "2026-00",
        "+2026-03",
        "2026-03-01",
        "1999-12",
        "9999-01",
        "２０２６-03",
    ] {
        assert_eq!(ReportPeriod::parse(text), None, "{text}");
    }
}

#[test]
fn bad_definitions_are_refused_with_a_reason() {
    let project = |name: &str, tenant: &str| json!({"name": name, "tenants": [tenant]});
    let many = Vec::from_iter((0..501).map(|index| format!("t{index}")));
    for (key, value, reason) in [
        ("month", json!("April"), "2026-03"),
        ("title", json!(" "), "a title"),
        ("title", json!("é".repeat(201)), "1 to 200"),
        ("message", json!("a".repeat(1001)), "up to 1000"),
        ("message", json!("\0"), "printable"),
        ("prices", json!({}), "unknown field"),
        ("projects", json!([]), "1 to 500"),
        ("projects", json!([{"name": "A", "tenants": many}]), "1 to 500"),
        ("projects", json!([project("A", "a|b")]), "tenant"),
        ("projects", json!([project("\t=1", "a")]), "printable"),
        ("projects", json!([project("A", "a"), {"name": "B", "tenants": []}]), "no tenant"),
        ("projects", json!([project("A", "a"), project("A ", "b")]), "two projects are named"),
        ("projects", json!([project("A", "a"), project("B", "a")]), "count twice"),
        ("choices", json!([{"first": [], "second": [], "counts": "both"}]), "needs an entry"),
        ("choices", choose("nginx", "team-b"), "in no project"),
        ("choices", choose("web", "team-a"), "twice"),
    ] {
        let error = define(key, value).expect_err(reason).to_string();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn the_tenants_of_a_project_add_up() {
    let mut tally = tally(&whole_figures(10));
    tally.add_figures(&TenantId::ouro(), &whole_figures(1));
    tally.add_usage(1, &TenantUsage { series: 7, ..TenantUsage::default() }, Some(1.0));

    let totals = tally.totals();
    assert_eq!((totals.requests, totals.delivered_bytes), (Some(330), None));
    assert_eq!((totals.time.availability(), totals.time.coverage()), (Some(0.99), 0.5));
    assert_eq!((totals.log_bytes, totals.series, totals.stored_bytes, totals.cost), (150, 36, 21, Some(16.0)));
    assert!(tally.notes().is_empty());
}

#[test]
fn requests_that_count_elsewhere_are_left_out_with_a_note() {
    let web = EntryName { tenant: TenantId::anonymous(), name: "web".into() };
    for (daily, requests, availability) in [(4, 180, Some(0.99)), (10, 0, None)] {
        let mut tally = tally(&whole_figures(10));
        let days = [RequestAmounts { requests: daily, ..RequestAmounts::default() }; 30];
        tally.leave_out(&web, &days, ["Hosting".to_owned()].into());

        let totals = tally.totals();
        let percent = |share: f64| (100.0 * share).round();
        assert_eq!(totals.requests, Some(requests));
        assert_eq!(totals.time.availability().map(percent), availability.map(percent));
        let note = " requests are left out, because they were recorded twice. They count for Hosting.";
        assert!(tally.notes().contains(&format!("{}{note}", 30 * daily)), "{:?}", tally.notes());
    }
}

#[test]
fn a_stored_definition_has_only_the_fields_of_earlier_releases() {
    let plain = serde_json::to_value(define("message", "".into()).expect("a definition")).expect("JSON");
    assert_eq!(plain.as_object().expect("fields").len(), 4);

    let definition = define("choices", choose("nginx", "team-a")).expect("a definition");
    let content = ReportContent::new(definition.clone(), UsagePrices::default(), 0);
    let stored = serde_json::to_value(ClosedReport::new(&content, render_files(&content))).expect("JSON");
    assert_eq!(stored["definition"], plain);
    assert_eq!(serde_json::from_value::<ClosedReport>(stored).expect("a report").into_definition(), definition);
}

#[test]
fn a_partly_counted_month_is_stated_and_not_compared() {
    let whole = tally(&whole_figures(10)).totals();
    assert_eq!(Requests.change([&compare(tally(&whole_figures(15)).totals(), whole.clone())]), Some(50.0));

    let start_ms = month("2026-04").start_ms();
    let expired = |end_ms| vec![IncompleteRange { start_ms: 0, end_ms, cause: IncompleteCause::Expired }];
    let mut with_silent_day = whole_figures(10);
    with_silent_day.applications.get_mut("web").expect("figures").steps[3].requests = 0;
    let mut with_late_sizes = whole_figures(10);
    with_late_sizes.applications.get_mut("web").expect("figures").steps[29].delivered_bytes = Some(1);
    for (figures, note) in [
        (TenantFigures { first_counted_ms: Some(start_ms + HOUR_MS), ..whole_figures(10) }, "before 1 Apr 2026, 01:00"),
        (
            TenantFigures { incomplete: expired(start_ms + HOUR_MS), ..whole_figures(10) },
            "from 1 Apr 2026, 00:00 UTC to",
        ),
        (with_late_sizes, "missing on 29"),
        (with_silent_day, "29 of 30 days"),
    ] {
        let partial = tally(&figures);
        let project = ProjectContent { notes: partial.notes(), ..compare(partial.totals(), whole.clone()) };
        assert_eq!([Requests, Availability, Cost].map(|measure| measure.change([&project])), [None, None, Some(0.0)]);
        assert_eq!(Requests.change([&compare(whole.clone(), partial.totals())]), None);

        let ReportFiles { html, csv } = render_files(&content_of(vec![project]));
        assert!(html.contains(note) && csv.contains(note), "{csv}");
    }
    assert!(tally(&TenantFigures { incomplete: expired(start_ms), ..whole_figures(10) }).totals().is_traffic_whole);

    let from_spans = MonthTotals { request_sources: [RequestSource::Spans].into(), ..whole.clone() };
    assert_eq!(Requests.change([&compare(whole, from_spans)]), None);
}

#[test]
fn a_new_project_is_no_growth() {
    let [small, large] = [10, 11].map(|requests| tally(&whole_figures(requests)).totals());
    let content = content_of(vec![compare(large.clone(), small), compare(large, MonthTotals::default())]);
    let html = render_files(&content).html;
    assert!(html.contains("+10.0% from March, in 1 of 2 projects"));
    assert!(html.contains(r#"660</td><td class="number change">–"#));
}

#[test]
fn costs_in_two_currencies_are_not_compared() {
    let totals = tally(&whole_figures(1)).totals();
    for (currency, change) in [("USD", Some(0.0)), ("EUR", None)] {
        let mut project = compare(totals.clone(), MonthTotals::default());
        let prices = UsagePrices { currency: currency.into(), log_gb: 1.0, ..UsagePrices::default() };
        let hosting_prices = HostingPrices::default();
        let baseline = ClosedBaseline { totals: totals.clone(), prices, hosting_prices };
        baseline.apply(&mut project, &UsagePrices::default(), &hosting_prices);
        assert_eq!((Cost.change([&project]), project.notes.len()), (change, 1));
    }
}

#[test]
fn a_market_value_has_what_was_measured_and_says_what_it_lacks() {
    let prices = HostingPrices { core_hour: 1000.0, memory_gib_hour: 100.0, million_requests: 10.0, delivered_gb: 1.0 };
    let resources = ResourceFigures { core_hours: Some(1.0), memory_gib_hours: Some(2.0), coverage: 1.0, parts: 1 };
    let whole =
        MonthTotals { delivered_bytes: Some(4_000_000_000), resources, ..tally(&whole_figures(100_000)).totals() };
    let with_resources = |resources| MonthTotals { resources, ..whole.clone() };
    for (totals, value, change, note) in [
        (whole.clone(), "1,234.00 USD", Some(0.0), ""),
        (with_resources(ResourceFigures { coverage: 0.5, ..resources }), "1,234.00 USD", None, "for 50% of the time"),
        (with_resources(ResourceFigures::default()), "34.00 USD", None, "unknown: core hours, memory."),
    ] {
        let current = totals.with_market_value(&prices);
        let notes = current.list_hosting_notes(&prices);
        assert_eq!(notes.is_empty(), note.is_empty(), "{notes:?}");
        let project = ProjectContent { notes, ..compare(current, whole.clone().with_market_value(&prices)) };
        assert_eq!((MarketValue.change([&project]), project.current.cost), (change, Some(15.0)));

        let ReportFiles { html, csv } =
            render_files(&ReportContent { hosting_prices: prices, ..content_of(vec![project]) });
        assert!(html.contains(&format!(">{value}<")) && html.contains("1000 per core hour") && html.contains(note));
        assert!(
            csv.contains(note) && csv.ends_with(",1.000000,2.000000,100.000000,1234.000000,1000,100,10,1\n"),
            "{csv}"
        );
    }
    assert_eq!(whole.with_market_value(&HostingPrices::default()).market_value, None);
    assert_eq!(MonthTotals::default().with_market_value(&prices).market_value, None);
}

#[test]
fn unknown_stays_unknown_and_names_are_harmless() {
    let current = MonthTally::new(month("2026-04")).totals();
    let project = ProjectContent { name: "=A(\"<script>\")".into(), current, ..ProjectContent::default() };
    let ReportFiles { html, csv } = render_files(&content_of(vec![project]));

    assert!(csv.contains("\n2026-04,\"'=A(\"\"<script>\"\")\",,,,,0.000000,"), "{csv}");
    assert_eq!(html.matches(">unknown<").count(), 6);
    for hidden in ["<script", "<b>Hello", ">100%", "team-a"] {
        assert!(!html.contains(hidden), "{hidden}");
    }
}

#[test]
fn amounts_and_changes_are_rounded_for_readers() {
    assert_eq!([0.0, 0.001, 0.05, 1999.999].map(page::format_money), ["0.00", "<0.01", "0.05", "2,000.00"]);
    assert_eq!([-0.01, -20.0, 100.0].map(|change| page::format_change(Cost, change)), ["0.0%", "−20.0%", "+100.0%"]);
}

#[test]
fn closing_waits_for_flushes_and_counts() {
    let end_ms = month("2026-04").end_ms();
    for (unflushed_signal, counted_until_ms, reason) in [
        (None, Some(end_ms), "none"),
        (Some(Signal::Logs), Some(end_ms), "not flushed"),
        (None, Some(end_ms - 1), "still being counted"),
        (None, None, "not been counted"),
    ] {
        let figures = TenantFigures { counted_until_ms, ..TenantFigures::default() };
        let tenant = TenantId::anonymous();
        let read = TenantMonth { tenant, figures, entries: Vec::new(), unflushed_signal, doubts: Vec::new() };
        let obstacle = read.find_obstacle(&Catalog::default(), month("2026-04"));
        assert!(obstacle.as_deref().unwrap_or("none").contains(reason), "{obstacle:?}");
    }
}

#[test]
fn each_owner_has_its_own_quota() {
    let id = ReportId::new(&content_of(Vec::new()).definition);
    assert_eq!(ReportId::parse(&id.to_string()), Some(id));
    assert_ne!(id.owner, owner_hash(&TenantId::ouro()));
    for (other, count, has_room) in [
        (ReportId { subject: 1, ..id }, MAX_REPORTS_PER_MONTH - 1, true),
        (ReportId { subject: 1, ..id }, MAX_REPORTS_PER_MONTH, false),
        (ReportId { month: month("2020-01"), ..id }, 2000, false),
        (ReportId { owner: 1, ..id }, 2000, true),
    ] {
        assert_eq!(check_room(vec![other; count], id, &TenantId::ouro()).is_ok(), has_room, "{count} of {other}");
    }
}

async fn close(fixture: &DocumentFixture, html: &str) -> Result<ReportId, ReportError> {
    let report = ClosedReport::new(&content_of(Vec::new()), ReportFiles { html: html.into(), csv: "".into() });
    add_report(&fixture.connect().await, &report).await
}

async fn visit(shared: &SharedReports, secret: &str) -> Option<String> {
    match shared.open_link(secret, false).await {
        Err(ReportError::UnknownLink) => None,
        report => Some(report.expect("read").files.html.clone()),
    }
}

#[tokio::test(start_paused = true)]
async fn one_of_two_closes_wins_and_its_link_gives_the_stored_bytes() {
    let fixture = DocumentFixture::start().await;
    let documents = fixture.connect().await;
    let shared = SharedReports::new(&fixture.connect().await);

    let (id, html) = match tokio::join!(close(&fixture, "first"), close(&fixture, "second")) {
        (Ok(id), Err(ReportError::Conflict(_))) => (id, "first"),
        (Err(ReportError::Conflict(_)), Ok(id)) => (id, "second"),
        other => panic!("{other:?}"),
    };
    let unauthenticated = share_report(&documents, id, true).await.expect("shared");
    assert_eq!(visit(&shared, &unauthenticated).await, None);

    let secret = share_report(&documents, id, false).await.expect("shared");
    assert_eq!(share_report(&documents, id, false).await.expect("shared"), secret);
    assert_eq!(visit(&shared, &secret).await.as_deref(), Some(html));
    for wrong in ["", "../reports", "aééééééééé", &secret[..16], &secret[..47], &unauthenticated, &id.to_string()]
    {
        assert_eq!(visit(&shared, wrong).await, None, "{wrong}");
    }

    withdraw_link(&documents, id).await.expect("withdrawn");
    let next_secret = share_report(&documents, id, false).await.expect("shared");
    assert_eq!(visit(&shared, &next_secret).await.as_deref(), Some(html));
    assert_eq!(visit(&shared, &secret).await, None);

    delete_report(&documents, id).await.expect("deleted");
    assert!(matches!(share_report(&documents, id, false).await, Err(ReportError::UnknownReport)));
    for kind in [DocumentKind::Report, DocumentKind::ReportLink] {
        assert!(documents.current().await.expect("a view").list_owners(kind).is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_link_outlasts_its_tenant_and_the_control_group() {
    let fixture = DocumentFixture::start().await;
    let documents = fixture.connect().await;
    let id = close(&fixture, "page").await.expect("closed");
    let secret = share_report(&documents, id, false).await.expect("shared");
    for has_owner in [true, false] {
        let archive = ReportArchive::open(&documents).await.expect("opened");
        assert_eq!(archive.read(&id).await.expect("read").expect("a report").has_owner, has_owner);
        fixture.remove_tenant(&TenantId::new("team-a").expect("a name"));
    }

    fixture.is_away.store(true, Ordering::Relaxed);
    assert_eq!(visit(&SharedReports::new(&documents), &secret).await.as_deref(), Some("page"));
}

#[test]
fn only_a_month_closes_beside_an_old_member() {
    for (period, old_member, is_refused) in [
        ("2026-03", Some("querier-0"), false),
        ("2026-Q1", Some("querier-0"), true),
        ("2026", Some("querier-0"), true),
        ("2026", None, false),
    ] {
        let obstacle =
            crate::collect::find_upgrade_obstacle(ReportPeriod::parse(period).expect("a period"), old_member);
        assert_eq!(obstacle.is_some(), is_refused, "{period}");
    }
}
