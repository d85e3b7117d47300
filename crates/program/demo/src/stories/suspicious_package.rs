//! Somebody has uploaded a package whose name is a typo of the most popular one, and a few people install it.

use crate::community::PACKAGES;
use crate::timeline::{DemoTimeline, SECOND_NANOS};
use crate::traffic::arrivals::list_arrivals;
use crate::traffic::downloads::{TOP_PACKAGE, add_download, wheel_file};
use crate::traffic::lines::GeneratedLines;
use crate::traffic::workers::SCANNER;
use serde_json::{Value, json};
use std::ops::Range;

const NAME: &str = "quilfeather";
const VERSION: &str = "2.4.2";
const UPLOADER_ADDRESS: &str = "203.0.113.66";
const UPLOAD_AGE_MINUTES: i64 = 43;
const DOWNLOADS_PER_MINUTE: f64 = 0.12;

pub fn add_lines(timeline: DemoTimeline, period: &Range<i64>, lines: &mut GeneratedLines) {
    let upload = timeline.minutes_before_start(UPLOAD_AGE_MINUTES);
    if period.contains(&upload) {
        let findings = [
            r#"level=info msg="first upload of a new account" account=helpful-dev-93"#,
            &format!(r#"level=warn msg="name resembles a popular package" resembles={TOP_PACKAGE}"#),
            r#"level=warn msg="code sends the environment to another host" host=collect.example.org"#,
        ];
        for (nanos, finding) in (upload * SECOND_NANOS..).zip(findings) {
            let line = format!("{finding} package={NAME} version={VERSION} client={UPLOADER_ADDRESS}");
            lines.add_line(SCANNER, nanos, &line);
        }
    }

    for arrival in list_arrivals(timeline, NAME, DOWNLOADS_PER_MINUTE, period) {
        if arrival.time_nanos > upload * SECOND_NANOS {
            add_download(arrival, &wheel_file(NAME, VERSION), lines);
        }
    }
}

pub fn suggestion(timeline: DemoTimeline) -> Value {
    let from_ms = timeline.minutes_before_start(60) * 1000;
    json!({
        "title": "Track a suspicious package",
        "text": format!("{NAME} is one letter away from a popular package. Who uploaded it, and was it installed?"),
        "url": format!("/ui/logs?tenant={PACKAGES}&search={NAME}&wrap=true&from={from_ms}"),
    })
}
