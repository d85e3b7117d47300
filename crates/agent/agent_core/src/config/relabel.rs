//! Reads `relabel_configs` and the lists like it.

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
}

fn read_rule(rule: &ConfigValue<'_>) -> RelabelSettings {
    let defaults = RelabelSettings::default();
    // A key without a value is an empty text, which is how `replacement:` removes a label.
    let text = |name: &str, default: String| {
        let value = rule.get(name);
        if value.is_written() { value.text().unwrap_or_default().to_owned() } else { default }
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
