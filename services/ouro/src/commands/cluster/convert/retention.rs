//! Converts retentions so that no row expires earlier than before.
//!
//! Of the rules that match a stream, Loki takes that with the highest priority, and Ouro the shortest. So the longest
//! period becomes the retention, and each other rule a selector without the streams of the longer rules above it.

use super::key_table::{LimitUnit, UNLIMITED};
use super::old_limits::OldTenantLimits;
use super::section::SettingsSection;
use anyhow::Context;
use logql::LogqlExpr;
use model::{MatchOp, Matcher};
use serde_json::{Value, json};
use settings::yaml::{YamlNode, parse_bool};

const PERIOD_KEY: &str = "retention_period";
const RULES_KEY: &str = "retention_stream";
const METRICS_KEY: &str = "compactor_blocks_retention_period";
/// For one rule. Each longer rule above it can multiply them.
const MAX_SELECTORS: usize = 16;

#[derive(Clone)]
struct StreamRule {
    matchers: Vec<Matcher>,
    /// The tenant's rules come before the global ones, and these before the period. Then the priority counts.
    rank: (RuleScope, i64),
    period_millis: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RuleScope {
    AllStreams,
    Global,
    Tenant,
}

pub fn convert_retention(
    [loki, mimir]: &[OldTenantLimits<'_>; 2],
    section: &mut SettingsSection,
) -> anyhow::Result<()> {
    if let Some(period) = mimir.parse(METRICS_KEY, parse_period)? {
        section.set("retention.metrics", LimitUnit::Millis.format(period), mimir.describe(METRICS_KEY));
    }

    let rules = read_rules(loki)?;
    let has_rules = loki.get(RULES_KEY).is_some();
    if loki.get(PERIOD_KEY).is_none() && !has_rules {
        return Ok(());
    }
    let switch = loki.all.config.get("compactor").and_then(|compactor| compactor.get("retention_enabled"));
    if switch.and_then(|switch| parse_bool(&switch.text)) != Some(true) {
        section.set(
            "retention.logs",
            "unlimited",
            "Loki's retention has no effect without compactor.retention_enabled: true",
        );
        return Ok(());
    }

    let longest = rules.iter().map(|rule| rule.period_millis).max().unwrap_or(UNLIMITED);
    let comment = loki.describe(PERIOD_KEY) + if has_rules { ", or a longer period of retention_stream" } else { "" };
    section.set("retention.logs", LimitUnit::Millis.format(longest), comment);
    section.set(
        "retention.traces",
        "unlimited",
        "Spans would otherwise expire with the logs; set Tempo's retention here.",
    );
    if has_rules {
        set_shorter(&rules, longest, section);
    }
    Ok(())
}

fn read_rules(loki: &OldTenantLimits<'_>) -> anyhow::Result<Vec<StreamRule>> {
    let period_millis = loki.parse(PERIOD_KEY, parse_period)?.unwrap_or(UNLIMITED);
    let parse_list = |list: &YamlNode| {
        list.items().iter().map(parse_rule).collect::<Option<Vec<_>>>().filter(|_| list.is_null() || !list.is_scalar())
    };
    let rules = loki.parse(RULES_KEY, parse_list).context("each rule needs a stream selector and a period")?;
    let mut rules = rules.unwrap_or_default();

    // A tenant's list may replace the global one, as other overrides do, or precede it, as Loki's manual says.
    let global = loki.all.of_tenant(None).parse(RULES_KEY, parse_list)?.unwrap_or_default();
    let own_count = rules.len();
    for rule in global.into_iter().filter(|rule| rule.period_millis > period_millis) {
        if !rules[..own_count].iter().any(|own| own.matchers == rule.matchers) {
            rules.push(StreamRule { rank: (RuleScope::Global, rule.rank.1), ..rule });
        }
    }
    rules.push(StreamRule { matchers: Vec::new(), rank: (RuleScope::AllStreams, 0), period_millis });
    Ok(rules)
}

fn set_shorter(rules: &[StreamRule], longest: u64, section: &mut SettingsSection) {
    let mut entries = Vec::new();
    let mut comment =
        "Loki's retention_stream. Ouro has no priorities, so a selector excludes the longer rules above it.".to_owned();
    for rule in rules.iter().filter(|rule| rule.period_millis < longest) {
        let mut selectors = vec![rule.matchers.clone()];
        let mut is_cut = false;
        for longer in rules.iter().filter(|other| other.rank >= rule.rank && other.period_millis > rule.period_millis) {
            selectors = selectors.iter().flat_map(|selector| subtract(selector, &longer.matchers)).collect();
            is_cut |= selectors.len() > MAX_SELECTORS;
            selectors.truncate(MAX_SELECTORS);
        }

        if is_cut {
            comment += &format!(
                "\nSome streams of {} are kept longer: too many rules overlap.",
                format_selector(&rule.matchers)
            );
        }
        let keep = LimitUnit::Millis.format(rule.period_millis);
        entries.extend(selectors.iter().map(|selector| json!({"logs": format_selector(selector), "keep": keep})));
    }
    section.set("retention.shorter", Value::Array(entries), comment);
}

/// Returns selectors for the streams that match `selector`, and not `other`.
fn subtract(selector: &[Matcher], other: &[Matcher]) -> Vec<Vec<Matcher>> {
    let rules_out = |matcher: &Matcher| {
        selector.iter().any(|own| own.name == matcher.name && own.op == MatchOp::Equal && !matcher.matches(&own.value))
    };
    if other.iter().any(rules_out) {
        return vec![selector.to_vec()];
    }
    other
        .iter()
        .filter_map(negate)
        .filter(|negated| !rules_out(negated))
        .map(|negated| [selector, &[negated]].concat())
        .collect()
}

fn negate(matcher: &Matcher) -> Option<Matcher> {
    let op = match matcher.op {
        MatchOp::Equal => MatchOp::NotEqual,
        MatchOp::NotEqual => MatchOp::Equal,
        MatchOp::Regex => MatchOp::NotRegex,
        MatchOp::NotRegex => MatchOp::Regex,
    };
    Matcher::new(&matcher.name, op, &matcher.value).ok()
}

/// LogQL needs a matcher that requires a label. Streams have `service_name`, unless that is turned off.
fn format_selector(matchers: &[Matcher]) -> String {
    let mut parts = Vec::from_iter(matchers.iter().map(Matcher::to_string));
    if matchers.iter().all(Matcher::matches_absent) {
        parts.push(r#"service_name=~".+""#.to_owned());
    }
    format!("{{{}}}", parts.join(", "))
}

fn parse_rule(rule: &YamlNode) -> Option<StreamRule> {
    let LogqlExpr::Log(log) = logql::parse(&rule.get("selector")?.text).ok()? else { return None };
    let priority = rule.get("priority").map_or(Some(0), |priority| priority.text.parse().ok())?;
    let period_millis = parse_period(rule.get("period")?)?;
    log.stages.is_empty().then_some(StreamRule {
        matchers: log.matchers,
        rank: (RuleScope::Tenant, priority),
        period_millis,
    })
}

fn parse_period(period: &YamlNode) -> Option<u64> {
    LimitUnit::Millis.parse(&period.text).map(|millis| if millis == 0 { UNLIMITED } else { millis })
}
