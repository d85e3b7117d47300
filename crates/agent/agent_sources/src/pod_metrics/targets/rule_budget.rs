//! Limits what the relabeling rules of one namespace can cost.
//!
//! A rule can double a label, so thirty rules could fill any memory. The growth is therefore bounded before the rules
//! run, by following the largest possible size of each label through them.

use model::{ByteSize, RegexBudget};
use std::collections::HashMap;
use tenancy::{RelabelAction, RelabelRules, RelabelSettings};

const MAX_NAMESPACE_RULES: usize = 200;
const MAX_NAMESPACE_REGEX_SIZE: ByteSize = ByteSize::mib(2);
/// The size that is assumed for each name and value before the rules.
const INPUT_BYTES: usize = 1024;
const MAX_RESULT_BYTES: usize = 32 * INPUT_BYTES;
/// What all rules of a list may read together for one target or series.
const MAX_READ_BYTES: usize = 256 * INPUT_BYTES;
/// What all rules of a list may write together, including the copies that `labelmap` makes of it.
const MAX_WRITTEN_BYTES: usize = 256 * INPUT_BYTES;
/// Each `labelmap` can double the number of labels.
const MAX_LABEL_MAPS: usize = 3;

pub struct RuleBudget {
    regexes: RegexBudget,
    rules: usize,
}

/// Upper bounds for the labels after some rules.
struct LabelSizes<'r> {
    values: HashMap<&'r str, usize>,
    /// Holds for every label, since a rule can compute the name of its target.
    any_value: usize,
    any_name: usize,
    written_bytes: usize,
}

impl Default for RuleBudget {
    fn default() -> RuleBudget {
        RuleBudget { regexes: RegexBudget::new(MAX_NAMESPACE_REGEX_SIZE, "a namespace").for_keeping(), rules: 0 }
    }
}

impl RuleBudget {
    pub(crate) fn compile(&mut self, rules: Vec<RelabelSettings>) -> Result<RelabelRules, String> {
        if self.rules + rules.len() > MAX_NAMESPACE_RULES {
            return Err(format!("the monitors of a namespace can have {MAX_NAMESPACE_RULES} rules together"));
        }
        check_growth(&rules)?;
        self.rules += rules.len();
        for rule in &rules {
            self.regexes.compile_anchored(&rule.regex).map_err(|error| error.to_string())?;
        }
        RelabelRules::try_from(rules).map_err(|error| error.to_string())
    }
}

fn check_growth(rules: &[RelabelSettings]) -> Result<(), String> {
    if rules.iter().filter(|rule| rule.action == RelabelAction::LabelMap).count() > MAX_LABEL_MAPS {
        return Err(format!("at most {MAX_LABEL_MAPS} rules can have the action labelmap"));
    }
    let mut sizes =
        LabelSizes { values: HashMap::new(), any_value: INPUT_BYTES, any_name: INPUT_BYTES, written_bytes: 0 };
    let mut read_bytes: usize = 0;
    for (number, rule) in (1..).zip(rules) {
        read_bytes = read_bytes.saturating_add(sizes.source_bytes(rule));
        sizes.apply(rule);
        let largest = sizes.largest_value().max(sizes.any_name);
        if read_bytes > MAX_READ_BYTES || sizes.written_bytes > MAX_WRITTEN_BYTES || largest > MAX_RESULT_BYTES {
            return Err(format!("rule {number} could make labels too long; use fewer source labels and groups"));
        }
    }
    Ok(())
}

impl<'r> LabelSizes<'r> {
    fn apply(&mut self, rule: &'r RelabelSettings) {
        let source = self.source_bytes(rule);
        let written_bytes = match rule.action {
            RelabelAction::Replace | RelabelAction::Lowercase | RelabelAction::Uppercase => {
                expanded_bytes(&rule.replacement, source).saturating_add(expanded_bytes(&rule.target_label, source))
            }
            RelabelAction::LabelMap => expanded_bytes(&rule.replacement, self.any_name).max(self.written_bytes),
            _ => 0,
        };
        self.written_bytes = self.written_bytes.saturating_add(written_bytes);
        match rule.action {
            RelabelAction::Replace if rule.target_label.contains('$') => {
                self.any_name = self.any_name.max(expanded_bytes(&rule.target_label, source));
                self.any_value = self.any_value.max(expanded_bytes(&rule.replacement, source));
            }
            RelabelAction::Replace => self.grow(&rule.target_label, expanded_bytes(&rule.replacement, source)),
            RelabelAction::Lowercase | RelabelAction::Uppercase => self.grow(&rule.target_label, source),
            RelabelAction::LabelMap => {
                self.any_name = self.any_name.max(expanded_bytes(&rule.replacement, self.any_name));
                self.any_value = self.largest_value();
            }
            _ => {}
        }
        self.any_name = self.any_name.max(rule.target_label.len());
    }

    /// A rule that does not match keeps the old value, so a bound never shrinks.
    fn grow(&mut self, name: &'r str, bytes: usize) {
        let bound = self.values.entry(name).or_default();
        *bound = bytes.max(*bound);
    }

    fn source_bytes(&self, rule: &RelabelSettings) -> usize {
        let value =
            |name: &String| self.values.get(name.as_str()).map_or(self.any_value, |own| self.any_value.max(*own));
        rule.source_labels.iter().map(|name| value(name) + rule.separator.len()).fold(0, usize::saturating_add)
    }

    fn largest_value(&self) -> usize {
        self.values.values().copied().fold(self.any_value, usize::max)
    }
}

fn expanded_bytes(template: &str, source_bytes: usize) -> usize {
    template.matches('$').count().saturating_mul(source_bytes).saturating_add(template.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replace(sources: &[&str], target: &str, replacement: &str) -> RelabelSettings {
        RelabelSettings {
            source_labels: sources.iter().map(|name| (*name).to_owned()).collect(),
            target_label: target.into(),
            replacement: replacement.into(),
            ..RelabelSettings::default()
        }
    }

    fn refusal(rules: Vec<RelabelSettings>) -> String {
        RuleBudget::default().compile(rules).err().unwrap_or_default()
    }

    #[test]
    fn usual_rules_pass() {
        let joins = (0..20).map(|number| replace(&["a", "b"], &format!("c{number}"), "$1/$2"));
        assert_eq!(refusal(joins.chain([replace(&["c1", "d"], "e", "$1:$2")]).collect()), "");
    }

    #[test]
    fn rules_that_multiply_labels_are_refused() {
        let doublings =
            [replace(&["a"], "a", "$1$1"), replace(&["a", "a"], "a", "$1"), replace(&["a"], "${2}a", "$1$1")];
        for rule in doublings {
            assert!(refusal(vec![rule; 6]).contains("too long"));
        }
        let map = RelabelSettings { action: RelabelAction::LabelMap, ..replace(&[], "", "x$1") };
        assert!(refusal(vec![map.clone(); 4]).contains("labelmap"));
        let copies = (0..20).map(|number| replace(&["a"], &format!("c{number}"), &"$1".repeat(31)));
        assert!(refusal(copies.collect()).contains("too long"));
        let through_map = [replace(&["xa"], "a", "$1$1$1$1"), map];
        assert!(refusal([&through_map[..]; 3].concat()).contains("too long"));
    }

    #[test]
    fn rules_and_expressions_are_counted_for_the_whole_namespace() {
        let mut budget = RuleBudget::default();
        assert!(budget.compile(vec![replace(&[], "a", "b"); MAX_NAMESPACE_RULES]).is_ok());
        assert!(budget.compile(vec![replace(&[], "a", "b")]).unwrap_err().contains("200 rules"));

        let mut budget = RuleBudget::default();
        let large = |number| vec![RelabelSettings { regex: format!("[a-z]{{900}}{number}"), ..replace(&[], "a", "b") }];
        assert!(budget.compile(large(0)).is_ok());
        let refusal = (1..MAX_NAMESPACE_RULES).find_map(|number| budget.compile(large(number)).err());
        assert!(refusal.unwrap().contains("regular expressions of a namespace"));
    }
}
