//! Formats queries over several lines, for the API `format_query`.

use crate::ast::*;
use crate::display::format_grouping;
use crate::quantity::format_prometheus_duration;
use eval::number::format_float;
use go_template::quote::quote;

/// Expressions up to this length stay on one line.
const MAX_LINE_CHARS: usize = 100;

impl LogqlExpr {
    /// Returns the canonical text, with expressions of more than 100 characters split over several lines.
    pub fn pretty(&self) -> String {
        match self {
            LogqlExpr::Log(log) => log_lines(log, 0),
            LogqlExpr::Metric(metric) => metric_lines(metric, 0),
        }
    }
}

fn indent(level: usize) -> String {
    "  ".repeat(level)
}

fn fits_line(text: &str) -> bool {
    text.chars().count() <= MAX_LINE_CHARS
}

fn log_lines(log: &LogExpr, level: usize) -> String {
    let whole = log.to_string();
    if fits_line(&whole) {
        return format!("{}{whole}", indent(level));
    }
    let selector = LogExpr { matchers: log.matchers.clone(), stages: Vec::new() };
    let mut out = format!("{}{selector}", indent(level));
    for (at, stage) in log.stages.iter().enumerate() {
        out.push_str(&format!("\n{}{}{stage}", indent(level + 1), log.separator_before(at)));
    }
    out
}

fn metric_lines(metric: &MetricExpr, level: usize) -> String {
    let whole = metric.to_string();
    if fits_line(&whole) {
        return format!("{}{whole}", indent(level));
    }
    match metric {
        MetricExpr::Literal(_) | MetricExpr::Vector(_) => format!("{}{whole}", indent(level)),
        MetricExpr::Range(range) => range_lines(range, level),
        MetricExpr::Aggregation(aggregation) => {
            let head = aggregation.format_head(", ");
            let param = aggregation.param.map(|param| param.to_string());
            format_call(&head, param, &metric_lines(&aggregation.inner, level + 1), level)
        }
        MetricExpr::Binary(binary) => {
            let left = metric_lines(&binary.left, level + 1);
            let right = metric_lines(&binary.right, level + 1);
            format!("{left}\n{}{}\n{right}", indent(level), binary.format_operator(", "))
        }
        MetricExpr::LabelReplace(replace) => {
            let texts = [&replace.destination, &replace.replacement, &replace.source, &replace.regex];
            let texts: Vec<String> = texts.iter().map(|text| format!("{}{}", indent(level + 1), quote(text))).collect();
            let inner = metric_lines(&replace.inner, level + 1);
            format!("{}label_replace(\n{inner},\n{}\n{})", indent(level), texts.join(",\n"), indent(level))
        }
    }
}

fn range_lines(range: &RangeAggregation, level: usize) -> String {
    let mut inner = log_lines(&range.log, level + 1);
    if let Some(unwrap) = &range.unwrap {
        let head = UnwrapExpr { filters: Vec::new(), ..unwrap.clone() };
        inner.push_str(&format!("\n{}{head}", indent(level + 2)));
        for filter in &unwrap.filters {
            inner.push_str(&format!("\n{}| {filter}", indent(level + 2)));
        }
    }
    inner.push_str(&format!(" [{}]", format_prometheus_duration(range.range)));
    if range.offset != 0 {
        let sign = if range.offset < 0 { "-" } else { "" };
        inner.push_str(&format!(" offset {sign}{}", format_prometheus_duration(range.offset)));
    }
    let text = format_call(range.op.name(), range.param.map(format_float), &inner, level);
    format!("{text}{}", format_grouping(range.grouping.as_ref(), ", "))
}

/// Formats `head(`, the parameter and the inner expression on lines of their own, and `)`.
fn format_call(head: &str, param: Option<String>, inner: &str, level: usize) -> String {
    let param = param.map(|param| format!("{}{param},\n", indent(level + 1))).unwrap_or_default();
    format!("{}{head}(\n{param}{inner}\n{})", indent(level), indent(level))
}

#[cfg(test)]
mod tests {
    use crate::parse;

    fn check(query: &str, want: &[&str]) {
        let expr = parse(query).expect(query);
        assert_eq!(expr.pretty().lines().collect::<Vec<_>>(), want);
        assert_eq!(parse(&expr.pretty()).as_ref(), Ok(&expr), "read back alike");
    }

    #[test]
    fn long_queries_are_split_over_lines() {
        check(r#"sum(rate({a="b"}[1m]))"#, &[r#"sum(rate({a="b"}[1m]))"#]);
        let long = "x".repeat(80);
        check(
            &format!(
                r#"topk(3, sum by (a) (max_over_time({{a="b"}} | json | c="{long}" | unwrap d | e="f" [5m] offset -1m) by (a, g)))"#
            ),
            &[
                "topk(",
                "  3,",
                "  sum by (a)(",
                "    max_over_time(",
                "      {a=\"b\"}",
                "        | json",
                &format!("        | c=\"{long}\""),
                "        | unwrap d",
                "        | e=\"f\" [5m] offset -1m",
                "    ) by (a, g)",
                "  )",
                ")",
            ],
        );
        check(
            &format!(
                r#"label_replace(rate({{a="{long}"}}[1m]), "x", "$1", "a", "(.*)") > bool on () group_left (b) vector(1)"#
            ),
            &[
                "  label_replace(",
                &format!("    rate({{a=\"{long}\"}}[1m]),"),
                "    \"x\",",
                "    \"$1\",",
                "    \"a\",",
                "    \"(.*)\"",
                "  )",
                "> bool on () group_left (b)",
                "  vector(1.000000)",
            ],
        );
    }
}
