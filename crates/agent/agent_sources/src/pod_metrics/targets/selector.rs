//! Kubernetes's label selectors.

use serde::Deserialize;
use std::collections::BTreeMap;

/// All of its terms must hold, so an empty selector matches everything.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct LabelSelector {
    match_labels: BTreeMap<String, String>,
    match_expressions: Vec<SelectorExpression>,
}

#[derive(Debug, Clone, Deserialize)]
struct SelectorExpression {
    key: String,
    operator: SelectorOperator,
    #[serde(default)]
    values: Vec<String>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
enum SelectorOperator {
    In,
    NotIn,
    Exists,
    DoesNotExist,
}

impl LabelSelector {
    pub fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        has_labels(labels, &self.match_labels)
            && self.match_expressions.iter().all(|expression| expression.matches(labels.get(&expression.key)))
    }

    /// The most comparisons that a match takes.
    pub fn cost(&self) -> usize {
        let values = self.match_expressions.iter().map(|expression| 1 + expression.values.len());
        1 + self.match_labels.len() + values.sum::<usize>()
    }
}

impl SelectorExpression {
    fn matches(&self, value: Option<&String>) -> bool {
        let is_listed = value.is_some_and(|value| self.values.contains(value));
        match self.operator {
            SelectorOperator::In => is_listed,
            SelectorOperator::NotIn => !is_listed,
            SelectorOperator::Exists => value.is_some(),
            SelectorOperator::DoesNotExist => value.is_none(),
        }
    }
}

pub fn has_labels(labels: &BTreeMap<String, String>, wanted: &BTreeMap<String, String>) -> bool {
    wanted.iter().all(|(name, value)| labels.get(name) == Some(value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn all_terms_must_hold() {
        let term = |key: &str, operator: &str| {
            let expression = json!({"key": key, "operator": operator, "values": ["web"]});
            json!({"matchExpressions": [expression]})
        };
        let cases = [
            (json!({}), true),
            (json!({"matchLabels": {"app": "web"}}), true),
            (json!({"matchLabels": {"app": "web", "tier": "a"}}), false),
            (term("app", "In"), true),
            (term("tier", "In"), false),
            (term("app", "NotIn"), false),
            (term("tier", "NotIn"), true),
            (term("app", "Exists"), true),
            (term("tier", "Exists"), false),
            (term("app", "DoesNotExist"), false),
            (term("tier", "DoesNotExist"), true),
        ];
        for (written, expected) in cases {
            let selector = LabelSelector::deserialize(&written).unwrap();
            assert_eq!(selector.matches(&[("app".into(), "web".into())].into()), expected, "{written}");
        }
    }
}
