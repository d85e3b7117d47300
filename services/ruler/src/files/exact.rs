//! What a group with `exact: true` must be, besides a valid group.

use super::format::{GroupText, RuleText};
use model::{RegexBudget, RuleLanguage};
use std::time::Duration;

const DAY_SECONDS: u64 = 86_400;
/// Ouro's own counts have these names.
const RESERVED_PREFIX: &str = "ouro_application_";
/// They are part of millions of series, and of the catalog.
const MAX_NAME_BYTES: usize = 256;
const LOGQL_ADVICE: &str =
    "an exact rule adds up log lines, as in sum by (project) (count_over_time({job=\"cdn\"} | json [1h]))";

/// The field with a mistake, and its description.
type FieldMistake = (&'static str, String);

pub fn check_group(group: &GroupText, interval: Duration) -> Result<(), FieldMistake> {
    if interval.is_zero() {
        return Err(("exact", "an exact group needs its own interval; add `interval: 1h` or `interval: 1d`".into()));
    }
    if interval.subsec_nanos() != 0 || !DAY_SECONDS.is_multiple_of(interval.as_secs()) {
        let why = "the interval of an exact group must be whole seconds that divide a day, such as 5m, 1h or 1d; add \
                   up longer times with sum_over_time";
        return Err(("interval", why.into()));
    }
    if group.source_tenants.as_ref().is_some_and(|tenants| !tenants.is_empty()) {
        let why = "an exact group reads only its own tenant; remove `source_tenants`, and save the group in each one";
        return Err(("source_tenants", why.into()));
    }
    Ok(())
}

/// `language` and `interval` are those of the group.
pub fn check_rule(
    rule: &RuleText,
    language: Option<RuleLanguage>,
    interval: Duration,
    regexes: &mut RegexBudget,
) -> Result<(), FieldMistake> {
    if rule.alert.as_ref().is_some_and(|name| !name.is_empty()) {
        let why = "an exact group has only recording rules; move the alert to another group, where it can read the \
                   recorded metric with sum_over_time";
        return Err(("alert", why.into()));
    }
    if rule.r#type.or(language) == Some(RuleLanguage::PromQl) {
        return Err(("expr", format!("{LOGQL_ADVICE}; remove `type: metrics` or `exact: true`")));
    }
    if rule.record.as_ref().is_some_and(|name| name.starts_with(RESERVED_PREFIX)) {
        return Err(("record", format!("names that begin with {RESERVED_PREFIX} are reserved; choose another")));
    }
    let label_bytes: usize =
        rule.labels.iter().flat_map(|all| &all.0).map(|(name, value)| name.len() + value.len()).sum();
    if label_bytes + rule.record.as_ref().map_or(0, String::len) > MAX_NAME_BYTES {
        return Err((
            "record",
            format!("the name and the labels of an exact rule can have {MAX_NAME_BYTES} bytes together"),
        ));
    }

    let expr = logql::parse_with_budget(rule.expr.as_deref().unwrap_or_default(), regexes)
        .map_err(|error| ("expr", format!("could not parse expression as LogQL: {error}; {LOGQL_ADVICE}")))?;
    logql::check_additive(&expr, interval.as_nanos() as i64).map_err(|error| ("expr", error.to_string()))?;
    Ok(())
}

/// Returns a text for each field that is set and has no effect.
pub fn find_ignored_fields(group: &GroupText) -> Vec<&'static str> {
    let mut ignored = Vec::new();
    if group.is_exact() && (group.query_offset.is_some() || group.evaluation_delay.is_some()) {
        ignored.push("`query_offset` has no effect, because an exact group counts late lines anyway");
    }
    if group.is_exact() && group.limit.is_some_and(|limit| limit > 0) {
        ignored.push("`limit` has no effect on an exact group; limits.rules.max_exact_series applies");
    }
    if !group.is_exact() && group.recount.is_some() {
        ignored.push("`recount` has no effect without `exact: true`");
    }
    ignored
}
