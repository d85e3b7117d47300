//! Detects whether a query is LogQL, PromQL or TraceQL, and corrects quotes that shells require.

use spans::TraceId;

/// Trace ids have at least 64 bits, but may lack a zero or two in front.
const MIN_TRACE_ID_DIGITS: usize = 14;

/// The language of a query, and the type of its result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QueryLanguage {
    Logs,
    /// LogQL that returns numbers.
    LogMetrics,
    Metrics,
}

/// Returns the language of a query. `is_logs` and `is_metrics` are the user's choice.
pub fn choose_language(query: &str, is_logs: bool, is_metrics: bool) -> QueryLanguage {
    match (is_logs, is_metrics) {
        (true, _) => parse_as_logs(query).unwrap_or(QueryLanguage::Logs),
        (_, true) => QueryLanguage::Metrics,
        _ => detect_language(query),
    }
}

/// Queries that are valid in both languages count as LogQL if they only select by labels: PromQL selectors nearly
/// always name a metric.
fn detect_language(query: &str) -> QueryLanguage {
    let metric_named = query.contains("__name__");
    match parse_as_logs(query) {
        Some(language) if query.contains('{') && !metric_named => language,
        // For invalid queries, the first character decides. The server then returns the error.
        None if query.trim_start().starts_with('{') && promql::parse(query).is_err() => QueryLanguage::Logs,
        _ => QueryLanguage::Metrics,
    }
}

/// Returns whether a query is TraceQL and nothing else. An invalid one counts if it begins with a name that only
/// TraceQL has, so that its error is that of TraceQL.
pub fn is_traceql(query: &str) -> bool {
    const SCOPES: [&str; 7] = [".", "span.", "span:", "resource.", "trace:", "event.", "link."];
    let first_name = query.trim_start().strip_prefix('{').map(str::trim_start);
    let has_scope = first_name.is_some_and(|name| SCOPES.iter().any(|scope| name.starts_with(scope)));
    !is_logql_or_promql(query) && (has_scope || traceql::parse(query).is_ok())
}

/// Returns whether a query is neither LogQL nor PromQL, and begins with an intrinsic of spans or a name with a dot.
pub fn resembles_traceql(query: &str) -> bool {
    let selector = query.trim_start().strip_prefix('{').unwrap_or_default();
    let name = selector.split(['=', '!', '<', '>', '}']).next().unwrap_or_default().trim();
    (name.contains('.') || ["status", "kind", "duration"].contains(&name)) && !is_logql_or_promql(query)
}

fn is_logql_or_promql(query: &str) -> bool {
    logql::parse(query).is_ok() || promql::parse(query).is_ok()
}

/// Returns the trace id that a query may be. One that begins with a letter is also the name of a metric.
pub fn as_trace_id(query: &str) -> Option<TraceId> {
    TraceId::from_hex(query.trim()).filter(|_| query.trim().len() >= MIN_TRACE_ID_DIGITS)
}

fn parse_as_logs(query: &str) -> Option<QueryLanguage> {
    let parsed = logql::parse(query).ok()?;
    Some(if parsed.is_metric() { QueryLanguage::LogMetrics } else { QueryLanguage::Logs })
}

/// Replaces single quotes by double quotes, if that makes the query valid LogQL. Returns `None` otherwise.
///
/// LogQL accepts only double quotes and backticks, but users write `{app='web'}` within the double quotes of a shell.
pub fn with_double_quotes(query: &str) -> Option<String> {
    if !query.contains('\'') || !query.contains('{') || query.contains("__name__") || logql::parse(query).is_ok() {
        return None;
    }
    let mut changed = String::with_capacity(query.len());
    let mut quote = None;
    let mut is_escaped = false;
    for c in query.chars() {
        match quote {
            None => {
                quote = matches!(c, '"' | '\'' | '`').then_some(c);
                changed.push(if c == '\'' { '"' } else { c });
            }
            Some('\'') if c == '"' && !is_escaped => changed.push_str("\\\""),
            Some(open) if c == open && !is_escaped => {
                quote = None;
                changed.push(if c == '\'' { '"' } else { c });
            }
            Some(_) => changed.push(c),
        }
        is_escaped = c == '\\' && !is_escaped && quote.is_some_and(|quote| quote != '`');
    }
    // PromQL accepts single quotes, so a query that is also PromQL is not changed here.
    logql::parse(&changed).is_ok().then_some(changed)
}

/// Returns whether the text is no query, but words to search for.
pub fn is_plain_text(query: &str) -> bool {
    let has_operator = query.contains(['{', '(', '[', '|', '=', '"', '`', '\'']);
    !has_operator && promql::parse(query).is_err() && logql::parse(query).is_err()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn languages_are_detected() {
        for (query, want) in [
            ("up", QueryLanguage::Metrics),
            ("sum(rate(http_requests_total{code=\"500\"}[5m])) by (job)", QueryLanguage::Metrics),
            ("{__name__=~\"up|down\"}", QueryLanguage::Metrics),
            ("1 + 1", QueryLanguage::Metrics),
            ("rate(", QueryLanguage::Metrics),
            ("{app=\"x\"} |= \"unclosed", QueryLanguage::Logs),
            ("{app=\"x\"}", QueryLanguage::Logs),
            ("{app=\"x\"} |= \"error\" | json", QueryLanguage::Logs),
            ("sum by (app) (count_over_time({app=\"x\"}[5m]))", QueryLanguage::LogMetrics),
            ("rate({app=\"x\"} |= \"error\" [5m])", QueryLanguage::LogMetrics),
        ] {
            assert_eq!(detect_language(query), want, "{query}");
        }
    }

    #[test]
    fn traceql_is_what_no_other_language_takes() {
        for (query, want) in [
            ("{status=error}", true),
            ("{resource.service.name=\"web\"} | rate()", true),
            ("{ span.http.status_code >= }", true),
            ("{name=\"web\"}", false),
            ("{name=~\"a.*\"} != \"x\"", false),
            ("{name='web'}", false),
            ("{app=web}", false),
            ("{status=500}", false),
            ("{app=\"a\" && env=\"b\"}", false),
            ("{service.name=\"web\"}", false),
            ("rate(up[5m]", false),
        ] {
            assert_eq!(is_traceql(query), want, "{query}");
        }
        for (query, want) in
            [("{status=eror}", true), ("{service.name=\"web\"}", true), ("{status=\"5\"}", false), ("{app=a.b}", false)]
        {
            assert_eq!(resembles_traceql(query), want, "{query}");
        }
        assert_eq!(as_trace_id("00f067aa0ba902b7"), Some(TraceId(0xf067aa0ba902b7)));
        assert_eq!(as_trace_id("face"), None);
    }

    #[test]
    fn single_quotes_are_replaced() {
        for (query, want) in [
            ("{app='web'}", Some("{app=\"web\"}")),
            ("{app='web'} |= 'say \"hi\"'", Some("{app=\"web\"} |= \"say \\\"hi\\\"\"")),
            ("{app=\"web\"} |= 'it' != \"don't\"", Some("{app=\"web\"} |= \"it\" != \"don't\"")),
            ("rate({app='web'}[5m])", Some("rate({app=\"web\"}[5m])")),
            ("{app=\"web\"} |= \"it's\"", None),
            ("up{job='web'}", None),
            ("{__name__='up'}", None),
            ("{app='web", None),
        ] {
            assert_eq!(with_double_quotes(query).as_deref(), want, "{query}");
        }
    }

    #[test]
    fn plain_words_are_not_a_query() {
        for (query, want) in [("connection refused", true), ("up", false), ("1 + 1", false), ("rate(", false)] {
            assert_eq!(is_plain_text(query), want, "{query}");
        }
    }
}
