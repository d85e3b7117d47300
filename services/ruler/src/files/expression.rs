//! Decides whether the expression of a rule is PromQL or LogQL, and whether it can have a result.

use crate::group::{GroupSource, ReadMetrics, RuleSpec};
use logql::LogqlExpr;
use model::labels::METRIC_NAME;
use model::{Matcher, RegexBudget, RuleLanguage};
use promql::PromqlExpr;
use promql::ast::{ExprKind, ValueType};
use std::fmt::Display;

/// A short regular expression can list many names. With more, a rule counts as reading any metric.
const MAX_LISTED_METRICS: usize = 16;

pub struct RuleExpression {
    pub language: RuleLanguage,
    /// The canonical text.
    pub printed: String,
    pub reads: ReadMetrics,
}

/// PromQL takes precedence, so that the rule files of Prometheus keep their meaning.
pub(crate) fn parse_expression(
    expr: &str,
    language: Option<RuleLanguage>,
    source: GroupSource,
    regexes: &mut RegexBudget,
) -> Result<RuleExpression, String> {
    if language == Some(RuleLanguage::LogQl) {
        return from_logql(logql::parse_with_budget(expr, regexes));
    }
    let parsed = match promql::parse_with_budget(expr, regexes) {
        Ok(parsed) => parsed,
        Err(error) => {
            let as_logql = language.is_none().then(|| logql::parse_with_budget(expr, regexes));
            let as_logql = as_logql.filter(|parsed| parsed.is_ok() || has_pipeline(expr));
            return as_logql.map_or_else(|| Err(format!("could not parse expression: {error}")), from_logql);
        }
    };
    match parsed.value_type() {
        // Prometheus loads such a file, and only this rule fails.
        kind @ (ValueType::Matrix | ValueType::String) if source != GroupSource::File => Err(format!(
            "the rule can never be evaluated: it returns a {}, not an instant vector or a scalar",
            kind.name()
        )),
        _ => Ok(RuleExpression {
            language: RuleLanguage::PromQl,
            printed: parsed.to_string(),
            reads: read_metrics(&parsed),
        }),
    }
}

fn from_logql(parsed: Result<LogqlExpr, impl Display>) -> Result<RuleExpression, String> {
    let parsed = parsed.map_err(|error| format!("could not parse expression as LogQL: {error}"))?;
    if !parsed.is_metric() {
        return Err(format!("the expression returns lines, not numbers; try count_over_time({parsed} [5m]) > 0"));
    }
    Ok(RuleExpression { language: RuleLanguage::LogQl, printed: parsed.to_string(), reads: ReadMetrics::NONE })
}

fn read_metrics(expr: &PromqlExpr) -> ReadMetrics {
    // `info` reads series that no selector names.
    if expr.any(&mut |expr| matches!(&expr.kind, ExprKind::Call { function, .. } if function.name == "info")) {
        return ReadMetrics::Any;
    }
    let mut names = Vec::new();
    for matchers in expr.selectors() {
        match matchers.iter().filter(|matcher| matcher.name == METRIC_NAME).find_map(Matcher::values) {
            Some(listed) if listed.len() <= MAX_LISTED_METRICS => names.extend_from_slice(listed),
            _ => return ReadMetrics::Any,
        }
    }
    ReadMetrics::Listed(names)
}

/// Whether a rule that reads metrics names none, and could be meant for logs: `rate({app="shop"}[5m])`.
pub fn is_ambiguous(rule: &RuleSpec, regexes: &mut RegexBudget) -> bool {
    rule.language == RuleLanguage::PromQl
        && !rule.expr.contains(METRIC_NAME)
        && logql::parse_with_budget(&rule.expr, regexes)
            .is_ok_and(|parsed| parsed.is_metric() && parsed.first_selector().is_some())
}

/// Chooses the parser whose error helps.
fn has_pipeline(expr: &str) -> bool {
    expr.split('}').any(|rest| rest.trim_start().starts_with('|'))
}
