//! Tries other values of a dashboard's variables, one variable at a time.

use super::{DashboardVariables, REFERENCE};
use crate::compare::systems::ComparedSystems;
use regex::{Captures, Regex};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::LazyLock;

const MAX_OTHER_VALUES: usize = 9;
const MAX_VARIANTS: usize = 36;

/// A label matcher with `=` or `=~`: what precedes it, its name and its value.
static MATCHER: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r#"([{,]\s*)(\w+)\s*=~?\s*("(?:[^"\\]|\\.)*"|'[^']*'|`[^`]*`)"#).expect("valid"));

pub struct DashboardVariants {
    /// What Grafana selects when it opens the dashboard.
    pub initial: DashboardVariables,
    others: Vec<DashboardVariables>,
    tried_values: BTreeMap<String, Vec<String>>,
    /// Whether a reader can select something that no variant has.
    has_untried: bool,
}

impl DashboardVariants {
    pub async fn select(dashboard: &Value, given: &[(String, String)], systems: &ComparedSystems) -> DashboardVariants {
        let initial = DashboardVariables::select(dashboard, given, None, systems).await;
        let varied = Vec::from_iter(initial.unselected.iter().filter(|(_, options)| !options.is_empty()));
        let max_values = (MAX_VARIANTS / varied.len().max(1)).clamp(1, MAX_OTHER_VALUES);

        let mut others = Vec::new();
        let mut tried_values = BTreeMap::new();
        let mut has_untried = initial.has_unknown_options;
        for (name, options) in varied.into_iter().take(MAX_VARIANTS) {
            let values = pick_evenly(options, max_values);
            has_untried |= values.len() < options.len();
            for value in &values {
                let variant = DashboardVariables::select(dashboard, given, Some((name, value)), systems).await;
                has_untried |= variant.unselected.iter().any(|(other, options)| other != name && !options.is_empty());
                others.push(variant);
            }
            tried_values.insert(name.clone(), values);
        }
        DashboardVariants { initial, others, tried_values, has_untried }
    }

    /// Says which values are tried, in a line for each variable.
    pub fn describe(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (name, value) in self.initial.describe() {
            let mut line = format!("${} is {value:?}", name.escape_debug());
            if let Some(values) = self.tried_values.get(name) {
                let total = self.initial.unselected[name].len();
                line += &format!(", then {} of {total} other values: {values:?}", values.len());
            }
            lines.push(line);
        }
        if self.has_untried {
            lines.push("for further values and combinations, only the rows are counted".to_owned());
        }
        lines
    }

    /// Skips a variant in which a dependent variable has no value, since its panel shows nothing.
    pub fn interpolate_others(&self, query: &str) -> Vec<String> {
        self.others.iter().filter_map(|variables| variables.interpolate(query).ok()).collect()
    }

    /// Returns the query with matchers that accept any value of its variables, if some were not tried.
    pub fn widen(&self, query: &str) -> Option<String> {
        if !self.has_untried {
            return None;
        }
        let widened = MATCHER.replace_all(query, |matcher: &Captures<'_>| self.widen_matcher(matcher));
        let text = self.initial.interpolate(&widened).ok()?;

        // An argument of `label_format` looks like a matcher too.
        let is_valid = logql::parse(&text).is_ok() || promql::parse(&text).is_ok();
        if is_valid && widened != query { Some(text) } else { None }
    }

    fn widen_matcher(&self, matcher: &Captures<'_>) -> String {
        let (whole, [before, label, value]) = matcher.extract();
        for captures in REFERENCE.captures_iter(value) {
            let (_, [reference]) = captures.extract();
            let name = reference.split(':').next().unwrap_or(reference);
            if label != "__name__" && self.initial.unselected.contains_key(name) {
                return format!(r#"{before}{label}=~".+""#);
            }
        }
        whole.to_owned()
    }
}

/// Neighbours in a sorted list are alike, such as the pods of one deployment.
fn pick_evenly(options: &[String], max_count: usize) -> Vec<String> {
    let count = options.len().min(max_count);
    (1..=count).map(|n| options[n * options.len() / count - 1].clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::CompareArgs;
    use clap::{Args, Command, FromArgMatches};
    use serde_json::json;

    #[tokio::test]
    async fn values_are_tried_or_counted() {
        let words = ["compare", "--old-logs-url=http://127.0.0.1:1", "--query=a"];
        let matches = CompareArgs::augment_args(Command::new("compare")).get_matches_from(words);
        let systems = ComparedSystems::new(&CompareArgs::from_arg_matches(&matches).unwrap()).unwrap();
        let query = r#"up{env="$env", pod="p${pod}"}"#;

        for (count, tried, widened) in [(3, 2, None), (500, 9, Some(r#"up{env="b", pod=~".+"}"#))] {
            let pods = Vec::from_iter((1..=count).map(|n| n.to_string())).join(",");
            let dashboard = json!({"templating": {"list": [
                {"name": "env", "type": "custom", "query": "a,b"},
                {"name": "pod", "type": "custom", "query": pods},
            ]}});
            let variants = DashboardVariants::select(&dashboard, &[("env".into(), "b".into())], &systems).await;

            let others = variants.interpolate_others(query);
            assert_eq!(others.len(), tried);
            assert_eq!(others[tried - 1], format!(r#"up{{env="b", pod="p{count}"}}"#));
            assert_eq!(variants.widen(query).as_deref(), widened);
        }
    }
}
