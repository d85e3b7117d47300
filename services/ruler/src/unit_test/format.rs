//! The structure of test files, <https://prometheus.io/docs/prometheus/latest/configuration/unit_testing_rules/>.

use super::notation::{parse_labels, parse_number, parse_values};
use crate::files::yaml::{RULE_FILE_LIMITS, TextMap};
use crate::record::RecordedValue;
use model::duration::saturating_millis;
use model::{Labels, RuleLanguage};
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::fmt;
use std::time::Duration;

const DEFAULT_STEP_MS: i64 = 60_000;

/// Milliseconds.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(try_from = "Option<String>")]
pub struct TestTime(pub i64);

/// Unix milliseconds.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(try_from = "Option<String>")]
pub struct TestStart(pub i64);

/// A number of YAML 1.1, which has more forms than the parser knows: `1_000`, `010`.
#[derive(Default, Deserialize)]
#[serde(try_from = "Option<String>")]
struct TestNumber(f64);

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RuleTestFile {
    pub rule_files: Vec<String>,
    evaluation_interval: TestTime,
    pub group_eval_order: Vec<String>,
    pub tests: Vec<RuleTestCase>,
    /// Comparisons always ignore the last bits.
    #[serde(rename = "fuzzy_compare")]
    _fuzzy_compare: IgnoredAny,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RuleTestCase {
    pub name: String,
    /// The time between the values of `input_series`.
    pub interval: TestTime,
    /// All other times are relative to it.
    pub start_timestamp: TestStart,
    pub input_series: Vec<TestInputSeries>,
    pub input_logs: Vec<TestInputStream>,
    pub external_labels: TextMap,
    pub external_url: String,
    pub alert_rule_test: Vec<AlertExpectation>,
    promql_expr_test: Vec<QueryExpectation>,
    logql_expr_test: Vec<QueryExpectation>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TestInputSeries {
    pub series: String,
    pub values: String,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TestInputStream {
    pub stream: String,
    pub lines: Vec<TestInputLine>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TestInputLine {
    pub line: String,
    /// Structured metadata.
    pub metadata: TextMap,
    pub at: TestTime,
    pub every: TestTime,
    pub count: Option<u32>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AlertExpectation {
    pub eval_time: TestTime,
    pub alertname: String,
    pub exp_alerts: Vec<ExpectedAlert>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ExpectedAlert {
    pub exp_labels: TextMap,
    pub exp_annotations: TextMap,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct QueryExpectation {
    pub eval_time: TestTime,
    pub expr: String,
    pub exp_samples: Vec<ExpectedSample>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ExpectedSample {
    labels: String,
    value: TestNumber,
    histogram: String,
}

impl TryFrom<Option<String>> for TestTime {
    type Error = alerting::templates::ValueError;

    fn try_from(text: Option<String>) -> Result<TestTime, Self::Error> {
        let Some(text) = text else { return Ok(TestTime::default()) };
        alerting::templates::parse_duration(&text).map(saturating_millis).map(TestTime)
    }
}

impl fmt::Display for TestTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&settings::duration::format(Duration::from_millis(self.0 as u64)))
    }
}

impl TryFrom<Option<String>> for TestStart {
    type Error = String;

    fn try_from(text: Option<String>) -> Result<TestStart, String> {
        let Some(text) = text else { return Ok(TestStart::default()) };
        let start = match text.parse::<f64>() {
            Ok(seconds) if seconds.is_finite() => jiff::Timestamp::from_millisecond((seconds * 1000.0).round() as i64),
            _ => text.parse(),
        };
        let start = start.map_err(|_| format!("{text:?} is not a time; write Unix seconds or 2026-01-02T15:04:05Z"))?;
        Ok(TestStart(start.as_millisecond()))
    }
}

impl TryFrom<Option<String>> for TestNumber {
    type Error = String;

    fn try_from(text: Option<String>) -> Result<TestNumber, String> {
        let Some(text) = text else { return Ok(TestNumber::default()) };
        let plain = text.to_ascii_lowercase().replace(".inf", "inf").replace(".nan", "nan");
        parse_number(&plain).map(TestNumber).ok_or_else(|| format!("{text:?} is not a number"))
    }
}

impl RuleTestFile {
    /// Reads the first document, as promtool does.
    pub(crate) fn parse(text: &str) -> Result<RuleTestFile, String> {
        let root = settings::yaml::parse_first(text, RULE_FILE_LIMITS);
        let file: RuleTestFile = root.and_then(|root| root.deserialize()).map_err(|error| error.to_string())?;
        let order = &file.group_eval_order;
        if let Some((_, name)) = order.iter().enumerate().find(|(n, name)| order[..*n].contains(name)) {
            return Err(format!("group_eval_order has {name} twice"));
        }
        Ok(file)
    }

    pub fn step_ms(&self) -> i64 {
        if self.evaluation_interval.0 > 0 { self.evaluation_interval.0 } else { DEFAULT_STEP_MS }
    }
}

impl RuleTestCase {
    pub fn queries(&self) -> impl Iterator<Item = (RuleLanguage, &QueryExpectation)> {
        let promql = self.promql_expr_test.iter().map(|query| (RuleLanguage::PromQl, query));
        promql.chain(self.logql_expr_test.iter().map(|query| (RuleLanguage::LogQl, query)))
    }

    /// The time of the last expectation, since the start.
    pub fn duration_ms(&self) -> i64 {
        let alerts = self.alert_rule_test.iter().map(|alert| alert.eval_time.0);
        alerts.chain(self.queries().map(|(_, query)| query.eval_time.0)).max().unwrap_or(0)
    }
}

impl ExpectedSample {
    pub(crate) fn parse(&self) -> Result<(Labels, RecordedValue), String> {
        let mut values = parse_values(&self.histogram)?;
        let value = match [values.next(), values.next()] {
            [None, _] => RecordedValue::Float(self.value.0),
            [Some(Some(histogram @ RecordedValue::Histogram(_))), None] => histogram,
            _ => return Err(format!("{:?} is not one histogram", self.histogram)),
        };
        Ok((parse_labels(&self.labels)?, value))
    }
}
