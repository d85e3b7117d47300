//! Compares the tally with what queries and exact rules count. Lines have no ids, and there are too many to read back.

use super::queries::{LOGQL_PATH, count_query, counted_downloads, fetch_sum};
use super::tally::{COUNTED_COUNTRY, LineClass, SentLines, WINDOW_SECONDS};
use super::{CdnRun, TENANT, unix_seconds};
use crate::args::TargetArgs;
use crate::pypi::COUNTED_PACKAGE;
use crate::send::{TENANT_HEADER, build_client};
use crate::verify::{QUERY_TIMEOUT, TargetReader};
use anyhow::ensure;
use model::lock;
use sample_data::pypi::formats::{DOWNLOAD_PARSER, LineFormat};
use serde::Serialize;
use serde_json::json;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The name, the stream, the parser and the labels of each.
const EXACT_RULES: [(&str, LineFormat, &str, &str); 3] = [
    ("downloads", LineFormat::Downloads, DOWNLOAD_PARSER, "project, version"),
    ("countries", LineFormat::Downloads, "| pattern `<_>|<_>|<country>|<_>`", "country"),
    ("statuses", LineFormat::Requests, r#"| pattern `<_> "<_>" - "<_>" <_> <status> <_>`"#, "status"),
];
/// How long rules may take to count, after the last window has ended.
const MAX_RULE_DELAY_SECONDS: i64 = 180;
const RULE_POLL_INTERVAL: Duration = Duration::from_secs(10);

/// A query for the lines of one class in a window.
struct CountCheck {
    name: String,
    class: LineClass,
    path: String,
    query: String,
}

#[derive(Debug, Default, Serialize)]
struct LineCount {
    name: String,
    #[serde(flatten)]
    sent: SentLines,
    /// `None` if a query failed.
    counted: Option<u64>,
    error: Option<String>,
    /// Their ends, in Unix seconds.
    wrong_windows: Vec<i64>,
}

#[derive(Debug, Serialize)]
pub struct CdnFindings {
    counts: Vec<LineCount>,
    repeated_batches: u64,
    /// Searches that were answered with exactly the planted lines.
    right_searches: u64,
    wrong_searches: u64,
    /// Counts that were wrong while lines arrived.
    wrong_live_counts: u64,
}

pub async fn save_exact_rules(run: &CdnRun, target: &TargetArgs, url: &str) -> anyhow::Result<()> {
    let mut rules = Vec::new();
    for (name, format, parser, labels) in EXACT_RULES {
        let expr = format!("sum by ({labels}) (count_over_time({} {parser} [{WINDOW_SECONDS}s]))", run.stream(format));
        rules.push(json!({"record": name, "expr": expr}));
    }
    let group = json!({"name": "index", "interval": format!("{WINDOW_SECONDS}s"), "exact": true, "rules": rules});

    let request = build_client(target, QUERY_TIMEOUT)?.post(format!("{url}/loki/api/v1/rules/loadtest"));
    let request = request.header(TENANT_HEADER, TENANT).header("content-type", "application/yaml");
    let response = request.body(group.to_string()).send().await?;
    ensure!(response.status().is_success(), "cannot save the exact rules: {}", response.text().await?);
    Ok(())
}

/// Each stream, which stored counts can answer, and one package, for which lines must be read.
fn query_checks(run: &CdnRun) -> Vec<CountCheck> {
    let check =
        |name, class, lines: String| CountCheck { name, class, path: LOGQL_PATH.into(), query: count_query(&lines) };
    let mut checks = Vec::new();
    for format in LineFormat::ALL {
        checks.push(check(format.service_name().to_owned(), LineClass::of_format(format), run.stream(format)));
    }
    checks.push(check(format!("downloads of {COUNTED_PACKAGE}"), LineClass::PackageDownloads, counted_downloads(run)));
    checks
}

/// The total of each rule, and one value of its label.
fn rule_checks(target: &TargetArgs) -> [CountCheck; 6] {
    let selectors = [
        ("downloads".to_owned(), LineClass::Downloads),
        (format!(r#"downloads{{project="{COUNTED_PACKAGE}"}}"#), LineClass::PackageDownloads),
        ("countries".to_owned(), LineClass::Downloads),
        (format!(r#"countries{{country="{COUNTED_COUNTRY}"}}"#), LineClass::CountryDownloads),
        ("statuses".to_owned(), LineClass::Requests),
        (r#"statuses{status="404"}"#.to_owned(), LineClass::NotFound),
    ];
    selectors.map(|(selector, class)| CountCheck {
        name: format!("rule {selector}"),
        class,
        path: format!("{}/api/v1/query", target.query_prefix),
        query: format!("sum(sum_over_time({selector}[{WINDOW_SECONDS}s]))"),
    })
}

impl CountCheck {
    /// A query that fails is a finding, so that the report of a long run is not lost.
    async fn compare_windows(&self, run: &CdnRun, reader: &TargetReader) -> LineCount {
        let mut count = LineCount { name: self.name.clone(), ..LineCount::default() };
        let mut total = 0;
        let windows = lock(&run.tally).windows();
        for end in windows {
            let SentLines { acknowledged, maybe } = lock(&run.tally).sent_lines(end, self.class);
            count.sent.acknowledged += acknowledged;
            count.sent.maybe += maybe;
            if count.error.is_some() {
                continue;
            }
            match fetch_sum(reader, &self.path, &self.query, end).await {
                Ok(counted) => {
                    total += counted;
                    if !(acknowledged..=acknowledged + maybe).contains(&counted) {
                        count.wrong_windows.push(end);
                    }
                }
                Err(error) => count.error = Some(format!("{error:#}")),
            }
        }
        count.counted = count.error.is_none().then_some(total);
        count
    }
}

impl LineCount {
    fn is_right(&self) -> bool {
        self.error.is_none() && self.wrong_windows.is_empty()
    }

    fn may_catch_up(&self) -> bool {
        self.counted.is_none_or(|counted| counted < self.sent.acknowledged)
    }
}

impl CdnFindings {
    pub async fn collect(run: &CdnRun, target: &TargetArgs) -> anyhow::Result<CdnFindings> {
        tokio::time::sleep(target.settle).await;
        let reader = TargetReader::new(target, QUERY_TIMEOUT, Arc::default())?;
        let mut counts = Vec::new();
        for check in query_checks(run) {
            counts.push(check.compare_windows(run, &reader).await);
        }
        Ok(CdnFindings {
            counts,
            repeated_batches: run.repeated_batches.load(Relaxed),
            right_searches: run.right_searches.load(Relaxed),
            wrong_searches: run.wrong_searches.load(Relaxed),
            wrong_live_counts: run.wrong_live_counts.load(Relaxed),
        })
    }

    /// Waits for the rules of [`save_exact_rules`], and adds their counts. All lines must have been flushed.
    pub async fn check_exact_rules(&mut self, run: &CdnRun, target: &TargetArgs) -> anyhow::Result<()> {
        let reader = TargetReader::new(target, QUERY_TIMEOUT, Arc::default())?;
        let last_end = lock(&run.tally).windows().pop().unwrap_or(0);
        let deadline = last_end.max(unix_seconds()) + MAX_RULE_DELAY_SECONDS;
        eprintln!("waiting for the exact rules, for at most {} s", deadline - unix_seconds());

        for check in rule_checks(target) {
            let mut count = check.compare_windows(run, &reader).await;
            while count.may_catch_up() && unix_seconds() < deadline {
                tokio::time::sleep(RULE_POLL_INTERVAL).await;
                count = check.compare_windows(run, &reader).await;
            }
            self.counts.push(count);
        }
        Ok(())
    }

    pub fn has_wrong_answer(&self) -> bool {
        let has_wrong_count = self.counts.iter().any(|count| !count.wrong_windows.is_empty());
        has_wrong_count || self.wrong_searches > 0 || self.wrong_live_counts > 0
    }

    pub fn has_lines(&self) -> bool {
        self.counts.iter().any(|count| count.sent.acknowledged > 0)
    }

    pub fn is_clean(&self) -> bool {
        self.has_lines() && !self.has_wrong_answer() && self.counts.iter().all(LineCount::is_right)
    }
}

impl fmt::Display for CdnFindings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:<34} {:>12} {:>12} {:>12}", "lines", "acknowledged", "unanswered", "counted")?;
        for count in &self.counts {
            let SentLines { acknowledged, maybe } = count.sent;
            let counted = count.counted.map_or_else(|| "-".to_owned(), |counted| counted.to_string());
            write!(f, "{:<34} {acknowledged:>12} {maybe:>12} {counted:>12}", count.name)?;
            if !count.wrong_windows.is_empty() {
                write!(f, "  WRONG in the {WINDOW_SECONDS} s before {:?}", count.wrong_windows)?;
            }
            if let Some(error) = &count.error {
                write!(f, "  UNKNOWN: {error}")?;
            }
            writeln!(f)?;
        }
        writeln!(f, "{} batches were delivered twice, and must count once", self.repeated_batches)?;
        let answered = self.right_searches + self.wrong_searches;
        writeln!(f, "{} of {answered} answered searches found exactly the planted lines", self.right_searches)
    }
}
