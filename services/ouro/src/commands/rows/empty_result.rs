//! Explains empty query results: names the metric, label or value that does not exist, and similar ones that do.

use client::http::ApiClient;
use client::language::QueryLanguage;
use client::query_response::fetch_names;
use logql::ast::{LogqlExpr, MetricExpr};
use model::{MatchOp, Matcher};
use std::time::Duration;

/// Maximum number of names in a message.
const MAX_LISTED_NAMES: usize = 10;
/// How far back to search for older rows.
const MAX_LOOKBACK: Duration = Duration::from_secs(30 * 86_400);

/// A query with an empty result.
pub struct EmptyResult<'a> {
    pub client: &'a ApiClient,
    pub language: QueryLanguage,
    pub query: &'a str,
    /// Time since the Unix epoch.
    pub now: Duration,
    pub since: Duration,
}

/// The signal whose names and values are searched.
#[derive(Clone, Copy, PartialEq, Eq)]
enum QueriedSignal {
    Logs,
    Metrics,
}

impl QueriedSignal {
    fn api_path(self) -> &'static str {
        match self {
            QueriedSignal::Logs => "/loki/api/v1",
            QueriedSignal::Metrics => "/prometheus/api/v1",
        }
    }

    fn other(self) -> QueriedSignal {
        if self == QueriedSignal::Logs { QueriedSignal::Metrics } else { QueriedSignal::Logs }
    }

    /// Returns the words for rows and for series, and the flag that selects the signal.
    fn row_words(self) -> [&'static str; 3] {
        match self {
            QueriedSignal::Logs => ["lines", "stream", "--logs"],
            QueriedSignal::Metrics => ["samples", "series", "--metrics"],
        }
    }
}

impl EmptyResult<'_> {
    /// Returns an explanation, or `None` if there is none or the server does not respond.
    pub async fn find_reason(&self) -> Option<String> {
        let signal = if self.language == QueryLanguage::Metrics { QueriedSignal::Metrics } else { QueriedSignal::Logs };
        let labels = self.fetch_names(signal, "/labels", self.since).await?;
        let [_, series, _] = signal.row_words();
        if labels.is_empty() {
            return self.explain_no_rows(signal).await;
        }
        let selectors = query_selectors(self.language, self.query)?;
        for matcher in selectors.iter().flatten().filter(|matcher| !matcher.matches_absent()) {
            if !labels.contains(&matcher.name) {
                return Some(self.explain_unknown_label(signal, &matcher.name, &labels).await);
            }
            let path = format!("/label/{}/values", model::percent::encode(&matcher.name));
            let values = self.fetch_names(signal, &path, self.since).await?;
            if !values.iter().any(|value| matcher.matches(value)) {
                return Some(self.explain_unknown_value(matcher, &values));
            }
        }
        let conditions = selectors.iter().map(Vec::len).max().unwrap_or(0);
        match self.language {
            QueryLanguage::Logs | QueryLanguage::LogMetrics if has_stages(self.query) => {
                let advice = advise_on_stages(self.query);
                Some(format!("the labels and values exist, but no line passes the selector and its stages{advice}"))
            }
            _ if conditions > 1 => {
                Some(format!("each matcher matches some {series}, but no {series} matches all of them"))
            }
            _ => None,
        }
    }

    async fn explain_no_rows(&self, signal: QueriedSignal) -> Option<String> {
        let [rows, ..] = signal.row_words();
        let [others, _, flag] = signal.other().row_words();
        let tenant = self.client.describe_tenant();
        if !self.fetch_names(signal, "/labels", MAX_LOOKBACK).await?.is_empty() {
            return Some(format!("{tenant} has only older {rows}; use --since 30d"));
        }
        if self.fetch_names(signal.other(), "/labels", MAX_LOOKBACK).await?.is_empty() {
            return Some(format!("{tenant} has no {rows}; use --tenant for another tenant"));
        }
        let is_word = signal == QueriedSignal::Metrics && self.query.chars().all(|c| c.is_alphanumeric() || c == '_');
        let advice = if is_word { search_advice(self.query) } else { format!("Use {flag} to query them.") };
        Some(format!("{tenant} has {others}, but no {rows}. {advice}"))
    }

    async fn explain_unknown_label(&self, signal: QueriedSignal, name: &str, labels: &[String]) -> String {
        let [_, series, _] = signal.row_words();
        let other = signal.other();
        let [others, _, flag] = other.row_words();
        let text = format!("no {series} has the label {name:?}");
        match self.fetch_names(other, "/labels", self.since).await {
            Some(found) if found.iter().any(|label| label == name) => {
                format!("{text}, but {others} have it ({flag}); {}", list_similar("labels", name, labels))
            }
            _ => format!("{text}; {}", list_similar("labels", name, labels)),
        }
    }

    fn explain_unknown_value(&self, matcher: &Matcher, values: &[String]) -> String {
        if matcher.name != "__name__" {
            let list = list_similar("values", &matcher.value, values);
            return format!("the label {:?} has no value for {matcher}; {list}", matcher.name);
        }
        let list = list_similar("metrics", &matcher.value, values);
        let text = format!("no metric is named {:?}; {list}", matcher.value);
        // A single word was probably meant as a text search.
        if matcher.op == MatchOp::Equal && self.query.trim() == matcher.value {
            return format!("{text}. {}", search_advice(&matcher.value));
        }
        text
    }

    /// Fetches names from the server. Returns `None` on errors: an explanation is optional.
    async fn fetch_names(&self, signal: QueriedSignal, path: &str, since: Duration) -> Option<Vec<String>> {
        let seconds = |time: Duration| time.as_secs().to_string();
        let range = [("start", seconds(self.now.saturating_sub(since))), ("end", seconds(self.now) + ".999")];
        fetch_names(self.client, &format!("{}{path}", signal.api_path()), &range).await.ok()
    }
}

fn advise_on_stages(query: &str) -> &'static str {
    if !query.split([' ', '"', '`', '(', ')']).any(|word| matches!(word, "NOT" | "OR" | "AND")) {
        return "; for older lines, raise --since";
    }
    r#". In quotes, NOT, OR and AND combine only the comparisons of where. For words: | where "a" or "b" | search -"c""#
}

/// Returns a hint how to search lines for a text.
pub fn search_advice(words: &str) -> String {
    format!("To search lines for it: ouro query '{{service_name=~\".+\"}} |= {words:?}'")
}

/// Lists names, the most similar to `wanted` first.
pub fn list_similar(what: &str, wanted: &str, names: &[String]) -> String {
    if names.is_empty() {
        return format!("there are no {what}");
    }
    let mut likely: Vec<(f64, &String)> =
        names.iter().map(|name| (-strsim::jaro_winkler(wanted, name), name)).collect();
    likely.sort_by(|a, b| a.0.total_cmp(&b.0).then_with(|| a.1.cmp(b.1)));
    let shown: Vec<&str> = likely.iter().take(MAX_LISTED_NAMES).map(|(_, name)| name.as_str()).collect();
    let more = names.len() - shown.len();
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    format!("{what}: {}{more}", shown.join(", "))
}

/// Returns the matchers of each selector in a query.
fn query_selectors(language: QueryLanguage, query: &str) -> Option<Vec<Vec<Matcher>>> {
    let mut found = Vec::new();
    match language {
        QueryLanguage::Metrics => found.extend(promql::parse(query).ok()?.selectors().into_iter().map(Vec::from)),
        _ => match logql::parse(query).ok()? {
            LogqlExpr::Log(log) => found.push(log.matchers),
            LogqlExpr::Metric(metric) => log_selectors(&metric, &mut found),
        },
    }
    Some(found)
}

fn log_selectors(metric: &MetricExpr, found: &mut Vec<Vec<Matcher>>) {
    match metric {
        MetricExpr::Literal(_) | MetricExpr::Vector(_) => {}
        MetricExpr::Range(range) => found.push(range.log.matchers.clone()),
        MetricExpr::Aggregation(aggregation) => log_selectors(&aggregation.inner, found),
        MetricExpr::LabelReplace(replace) => log_selectors(&replace.inner, found),
        MetricExpr::Binary(binary) => {
            log_selectors(&binary.left, found);
            log_selectors(&binary.right, found);
        }
    }
}

/// Returns whether the query filters lines by more than their stream labels.
fn has_stages(query: &str) -> bool {
    match logql::parse(query) {
        Ok(LogqlExpr::Log(log)) => !log.stages.is_empty(),
        Ok(LogqlExpr::Metric(_)) => query.contains('|') || query.contains('!'),
        Err(_) => false,
    }
}

#[cfg(test)]
mod tests;
