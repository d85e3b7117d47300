//! Reads `relabel_configs` and the lists like it.

use crate::config::file::ConfigProvenance;
use crate::config::value::ConfigValue;
use serde::Deserialize;
use serde::de::value::{Error as NameError, StrDeserializer};
use tenancy::{RelabelAction, RelabelRules, RelabelSettings};

impl ConfigValue<'_> {
    /// Reads a list of relabeling rules. Invalid ones are reported and left out.
    pub fn relabel_rules(&self) -> RelabelRules {
        let read_valid = |item: &ConfigValue<'_>| {
            let rule = read_rule(item);
            let checked = RelabelRules::try_from(vec![rule.clone()]);
            checked.map_err(|error| item.error(error.why)).ok().map(|_| rule)
        };
        let rules: Vec<RelabelSettings> = self.items().iter().filter_map(read_valid).collect();
        RelabelRules::try_from(rules).unwrap_or_default()
    }

    /// Returns the key that was empty, if this rule was printed by Promtail or Prometheus. They print `separator` and
    /// `replacement` unless empty, and `action` last. A rule with neither was more likely added by hand.
    pub fn find_omitted_rule_key(&self) -> Option<&'static str> {
        if self.last_key() != Some("action") {
            return None;
        }
        match (self.get("separator").is_written(), self.get("replacement").is_written()) {
            (true, false) if self.get("action").text() == Some("replace") => Some("replacement"),
            (false, true) if self.get("source_labels").items().len() > 1 => Some("separator"),
            _ => None,
        }
    }
}

fn read_rule(rule: &ConfigValue<'_>) -> RelabelSettings {
    let defaults = RelabelSettings::default();
    let omitted =
        if rule.origin() == ConfigProvenance::PrintedByPromtail { rule.find_omitted_rule_key() } else { None };
    if let Some(key) = omitted {
        rule.warn(format!("`{key}` counts as empty, because Promtail prints every other value"));
    }

    // A key without a value is an empty text, which is how `replacement:` removes a label.
    let text = |name: &str, default: String| {
        let value = rule.get(name);
        if value.is_written() || omitted == Some(name) { value.text().unwrap_or_default().to_owned() } else { default }
    };
    let parse_action = |name: &str| RelabelAction::deserialize(StrDeserializer::<NameError>::new(&name.to_lowercase()));
    RelabelSettings {
        source_labels: rule.get("source_labels").texts(),
        separator: text("separator", defaults.separator),
        target_label: text("target_label", defaults.target_label),
        regex: text("regex", defaults.regex),
        modulus: rule.get("modulus").parse().unwrap_or(defaults.modulus),
        replacement: text("replacement", defaults.replacement),
        action: rule.get("action").convert(parse_action).unwrap_or(defaults.action),
    }
}
