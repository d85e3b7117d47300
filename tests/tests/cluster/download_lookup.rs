//! The shipped rules count the lines of a package index, and visitors look up a package.

use crate::new_home;
use crate::object_tools::run_client;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::now_ms;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;

const RULES: &str = include_str!("../../../deploy/rules/pypi-downloads.yaml");
const PROJECT: &str = "log_rules: [_downloads.yaml]
status_pages:
  index:
    title: Index
    lookup:
      title: Downloads
      metric: downloads
      label: download_project
      breakdowns:
        - {label: download_version, metric: downloads_by_version}
        - {label: download_installer, metric: downloads_by_installer}
";
const HOUR_MS: i64 = 3_600_000;
/// Each with its installer.
const AGENTS: [(&str, &str); 4] = [
    (r#"pip/25.1 {"installer":{"name":"pip","version":"25.1"},"python":"3.13.0"}"#, "pip"),
    ("poetry/2.1.3 CPython/3.9.2 Darwin/24.1.0", "poetry"),
    ("bandersnatch/6.5.0 (cpython 3.12.4-final0, Linux x86_64)", "bandersnatch"),
    ("(null)", ""),
];

/// By the first two columns of the CSV file.
type DownloadCounts = BTreeMap<(String, String), u64>;

fn format_day(unix_ms: i64) -> String {
    jiff::Timestamp::from_millisecond(unix_ms).expect("a time").strftime("%Y-%m-%d").to_string()
}

fn add_to_periods(counts: &mut DownloadCounts, day: &str, total: u64) {
    *counts.entry(("day".into(), day.into())).or_default() += total;
    *counts.entry(("month".into(), day[..7].into())).or_default() += total;
}

/// Adds the downloads of `zope-sql` to `counts`.
async fn push_lines(client: &TestClient, seed: u64, counts: &mut DownloadCounts) {
    let mut rng = StdRng::seed_from_u64(seed);
    let now = now_ms();
    let mut values = Vec::new();
    for number in 1..=600 {
        let time_ms = now - rng.random_range(1..60 * HOUR_MS);
        let project = ["zope-sql", "Zope.SQL", "zope-sql-secret", "six"][rng.random_range(0..4)];
        let version = ["1.0", "2.0rc1"][rng.random_range(0..2)];
        let (agent, installer) = AGENTS[rng.random_range(0..AGENTS.len())];
        let response = ["", "GET|200|512|(null)|", "HEAD|200|0|(null)|"][rng.random_range(0..3)];
        let line = format!(
            "download|Tue, 29 Dec 2026 16:06:25 GMT|NZ|/packages/{number}|TLSv1.3|AES|{project}|{version}|sdist|{response}{agent}"
        );
        values.push(json!([(time_ms * 1_000_000 + number).to_string(), line]));

        if matches!(project, "zope-sql" | "Zope.SQL") && !response.starts_with("HEAD") {
            add_to_periods(counts, &format_day(time_ms), 1);
            *counts.entry(("download_version".into(), version.into())).or_default() += 1;
            *counts.entry(("download_installer".into(), installer.into())).or_default() += 1;
        }
    }
    push_values(client, values).await;
}

async fn push_values(client: &TestClient, values: Vec<Value>) {
    let body = json!({"streams": [{"stream": {"service_name": "downloads"}, "values": values}]});
    let headers = [("content-type", "application/json"), ("x-scope-orgid", "index")];
    let answer = client.send("POST", "/loki/api/v1/push", &headers, body.to_string()).await.expect("an answer");
    answer.assert_status("a push", 204, &[]);
}

/// Saves the page again first, which empties its cache.
async fn look_up_anew(client: &TestClient, name: &str) -> DownloadCounts {
    let page_path = "/api/v1/ouro/status-pages/index";
    let mut page = client.get_json("index", page_path, &[]).await["definition"].take();
    page["description"] = now_ms().to_string().into();
    let saved = client.send("PUT", page_path, &[], page.to_string()).await.expect("an answer");
    saved.assert_status("the page", 204, &[]);

    let parameters = [("name", name), ("format", "csv")];
    let csv = client.get("", "/status/index/lookup", &parameters).await.expect("an answer").text;
    let rows = csv.lines().skip(1).filter_map(|row| {
        let (by, rest) = row.split_once(',')?;
        let (key, total) = rest.split_once(',')?;
        Some(((by.to_owned(), key.to_owned()), total.parse().ok()?))
    });
    rows.collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lookup_equals_a_plain_count_of_lines_and_imported_totals() {
    let home = new_home("compactor.interval = '200ms'\n");
    let server = home.start();
    let client = server.client();
    let folder = home.sibling_path("projects");
    fs::create_dir(&folder).expect("a folder");
    fs::write(folder.join("_downloads.yaml"), RULES).expect("written");
    fs::write(folder.join("index.yaml"), PROJECT).expect("written");
    run_client(&["apply", &folder.display().to_string(), "--address", &server.url]).expect("applied");

    // As a spreadsheet saves it. Rows of one day add up.
    let mut counts = DownloadCounts::new();
    let start_ms = now_ms();
    let day = format_day(start_ms - 100 * 24 * HOUR_MS);
    let totals = home.sibling_path("totals.csv").display().to_string();
    let text =
        format!("\u{feff}Date;project;downloads\r\n{day};zope-sql;700\r\n{day};six;5\r\n{day};\"zope-sql\";11\r\n");
    fs::write(&totals, text).expect("written");
    let import =
        ["import", "--totals", &totals, "--metric", "downloads", "--rename-column", "project=download_project"];
    for _ in 0..2 {
        run_client(&[&import[..], &["--tenant", "index", "--address", &server.url]].concat()).expect("imported");
    }
    add_to_periods(&mut counts, &day, 711);

    let import_text = |text: String, flags: &[&str]| {
        fs::write(&totals, text).expect("written");
        run_client(&[&import[..], flags, &["--tenant", "index", "--address", &server.url]].concat())
    };
    for flags in [&[][..], &["--drop-label", "region"]] {
        let correction = import_text(format!("date,project,downloads,region\n{day},zope-sql,9,eu\n"), flags);
        assert!(correction.expect_err("a contradiction").contains("an earlier import has other totals"));
    }

    // The last hour of one day ends in the next, which another run imports.
    for days in [41, 40] {
        let day = format_day(start_ms - days * 24 * HOUR_MS);
        let rows = (0..24).map(|hour| format!("{day} {hour:02}:00:00,zope-sql,2\n"));
        import_text(format!("hour,project,downloads\n{}", String::from_iter(rows)), &[]).expect("imported");
        add_to_periods(&mut counts, &day, 48);
    }

    // A stray line from before the import hides no total, and one of its day adds nothing.
    for (days, is_shown) in [(150, true), (100, false)] {
        let time_ms = start_ms - days * 24 * HOUR_MS;
        let line = "download|Tue, 29 Dec 2026 16:06:25 GMT|NZ|/a|TLSv1.3|AES|zope-sql|0.1|sdist|";
        push_values(&client, vec![json!([format!("{time_ms}000001"), line])]).await;
        if is_shown {
            add_to_periods(&mut counts, &format_day(time_ms), 1);
        }
    }

    let midnight_ms = start_ms - start_ms % (24 * HOUR_MS) - 35 * 24 * HOUR_MS;
    let line = "download|Tue, 29 Dec 2026 00:00:00 GMT|NZ|/a|TLSv1.3|AES|zope-sql|0.1|sdist|";
    push_values(&client, vec![json!([format!("{midnight_ms}000000"), line])]).await;
    add_to_periods(&mut counts, &format_day(midnight_ms), 1);

    // The total of a month has its stray line already, and is in no day.
    let month = format_day(start_ms - 150 * 24 * HOUR_MS)[..7].to_owned();
    import_text(format!("month,project,downloads\n{month},zope-sql,5000\n"), &[]).expect("imported");
    counts.insert(("month".into(), month), 5000);

    push_lines(&client, 1, &mut counts).await;
    client.flush().await;
    push_lines(&client, 2, &mut counts).await;
    wait_until("the look-up has the plain count", async || {
        // A client can cause 120 reads a minute.
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        let found = look_up_anew(&client, "Zope_SQL").await;
        println!("found {found:?}, expected {counts:?}");
        found == counts
    })
    .await;

    for format in ["html", "json", "csv", "svg"] {
        let parameters = [("name", "zope-sql"), ("format", format)];
        let answer = client.get("", "/status/index/lookup", &parameters).await.expect("an answer");
        answer.assert_status(format, 200, &[]);
        assert!(!answer.text.contains("secret") && !answer.text.contains("NZ"), "{}", answer.text);
    }
    for name in ["zope-.*", r#"x"} or {__name__=~".+"#, "<script>"] {
        let page = client.get("", "/status/index/lookup", &[("name", name)]).await.expect("an answer");
        assert!(page.status == 404 && !page.text.contains("<script"), "{name}: {page:?}");
        let json = client.get("", "/status/index/lookup", &[("name", name), ("format", "json")]).await;
        let json: Value = serde_json::from_str(&json.expect("an answer").text).expect("JSON");
        assert_eq!((&json["name"], &json["days"]), (&json!(name), &json!({})));
    }
}

/// Both join lines and imported totals, each in its own way.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_daily_panel_and_a_lookup_show_the_greater_of_lines_and_totals() {
    let home = new_home("compactor.interval = '200ms'\n");
    let server = home.start();
    let client = server.client();
    let folder = home.sibling_path("projects");
    fs::create_dir(&folder).expect("a folder");
    fs::write(folder.join("_downloads.yaml"), RULES).expect("written");
    let project = format!("{PROJECT}    panels: [{{title: Downloads, metric: downloads}}]\n");
    fs::write(folder.join("index.yaml"), project).expect("written");
    run_client(&["apply", &folder.display().to_string(), "--address", &server.url]).expect("applied");

    // A day has lines, a total, both or neither. Its first line is at midnight.
    let mut rng = StdRng::seed_from_u64(1);
    let today = now_ms() / (24 * HOUR_MS);
    let mut values = Vec::new();
    let mut csv = String::from("date,download_project,downloads\n");
    let mut expected = BTreeMap::new();
    for day in today - 70..today - 2 {
        let midnight_ms = day * 24 * HOUR_MS;
        let lines = rng.random_range(-4..6i64).max(0);
        let total = rng.random_range(-4..6i64).max(0);
        for hour in 0..lines {
            let line = format!("download|Tue, 29 Dec 2026 16:06:25 GMT|NZ|/{day}/{hour}|TLSv1.3|AES|six|1.0|sdist|");
            values.push(json!([format!("{}000000", midnight_ms + hour * HOUR_MS), line]));
        }
        if total > 0 {
            csv += &format!("{},six,{total}\n", format_day(midnight_ms));
        }
        if lines.max(total) > 0 {
            expected.insert(format_day(midnight_ms), lines.max(total) as u64);
        }
    }
    push_values(&client, values).await;
    client.flush().await;
    let totals = home.sibling_path("totals.csv").display().to_string();
    fs::write(&totals, csv).expect("written");
    run_client(&[
        "import",
        "--totals",
        &totals,
        "--metric",
        "downloads",
        "--tenant",
        "index",
        "--address",
        &server.url,
    ])
    .expect("imported");

    wait_until("both have the greater figure of each day", async || {
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        let mut of_lookup = BTreeMap::new();
        for ((by, day), total) in look_up_anew(&client, "six").await {
            if by == "day" {
                of_lookup.insert(day, total);
            }
        }

        let page = client.get_json("", "/status/index/status.json", &[]).await;
        let last_day = page["generated"].as_i64().expect("a time") / 86_400;
        let mut of_panel = BTreeMap::new();
        for (age, total) in (0..).zip(page["panels"][0]["days"].as_array().into_iter().flatten().rev()) {
            if let Some(total) = total.as_f64().filter(|total| *total > 0.0) {
                of_panel.insert(format_day((last_day - age) * 24 * HOUR_MS), total as u64);
            }
        }
        println!("look-up {of_lookup:?}\npanel {of_panel:?}\nexpected {expected:?}");
        of_lookup == expected && of_panel == expected
    })
    .await;
}
