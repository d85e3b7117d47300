//! Decides whether the expression of a rule is PromQL or LogQL, and whether it can have a result.

use crate::group::{GroupSource, RuleSpec};
use model::Signal;
use model::labels::METRIC_NAME;
use promql::ast::ValueType;

/// Returns the signal that an expression reads, and its canonical text. PromQL takes precedence, so that the rule files
/// of Prometheus keep their meaning.
pub fn parse_expression(expr: &str, signal: Option<Signal>, source: GroupSource) -> Result<(Signal, String), String> {
    let is_only_logql = || promql::parse(expr).is_err() && (has_pipeline(expr) || logql::parse(expr).is_ok());
    if signal.map_or_else(is_only_logql, |signal| signal == Signal::Logs) {
        let parsed = logql::parse(expr).map_err(|error| format!("could not parse expression as LogQL: {error}"))?;
        return match parsed.is_metric() {
            true => Ok((Signal::Logs, parsed.to_string())),
            false => Err(format!("the expression returns lines, not numbers; try count_over_time({parsed} [5m]) > 0")),
        };
    }
    let parsed = promql::parse(expr).map_err(|error| format!("could not parse expression: {error}"))?;
    match parsed.value_type() {
        // Prometheus loads such a file, and only this rule fails.
        kind @ (ValueType::Matrix | ValueType::String) if source != GroupSource::File => Err(format!(
            "the rule can never be evaluated: it returns a {}, not an instant vector or a scalar",
            kind.name()
        )),
        _ => Ok((Signal::Metrics, parsed.to_string())),
    }
}

/// Whether a rule that reads metrics names none, and could be meant for logs: `rate({app="shop"}[5m])`.
pub fn is_ambiguous(rule: &RuleSpec) -> bool {
    rule.signal == Signal::Metrics
        && !rule.expr.contains(METRIC_NAME)
        && logql::parse(&rule.expr).is_ok_and(|parsed| parsed.is_metric() && parsed.first_selector().is_some())
}

/// Chooses the parser whose error helps.
fn has_pipeline(expr: &str) -> bool {
    expr.split('}').any(|rest| rest.trim_start().starts_with('|'))
}
