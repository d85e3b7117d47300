//! Warns where a list of redaction rules takes the place of an inherited one. It is easy to expect that both apply.

use super::OuroSettings;
use serde_json::{Map, Value};
use tenancy::RedactionRule;

impl OuroSettings {
    /// Returns a warning for each tenant and template that lacks rules which it would otherwise inherit.
    pub fn hidden_redaction_warnings(&self) -> Vec<String> {
        let global = &self.limits.redact.rules;
        let mut warnings = Vec::new();
        for (name, own) in &self.limit_templates {
            warnings.extend(describe_hidden_rules(&format!("limit_templates.{name}"), own, "limits", global));
        }
        for (name, own) in &self.tenants {
            warnings.extend(describe_hidden_rules(&format!("tenants.{name}"), own, "limits", global));
        }

        for (tenant, template) in self.access.groups.values().flat_map(|group| group.assignments()) {
            if let Some(own) = self.tenants.get(&tenant)
                && let Some(inherited) = self.limit_templates.get(&template).and_then(read_rules)
            {
                let parent = format!("limit_templates.{template}");
                warnings.extend(describe_hidden_rules(&format!("tenants.{tenant}"), own, &parent, &inherited));
            }
        }
        warnings
    }
}

fn read_rules(limits: &Map<String, Value>) -> Option<Vec<RedactionRule>> {
    serde_json::from_value(limits.get("redact")?.get("rules")?.clone()).ok()
}

/// Names rules by their keys, because an expression can quote a secret.
fn describe_hidden_rules(
    section: &str,
    own: &Map<String, Value>,
    parent: &str,
    inherited: &[RedactionRule],
) -> Option<String> {
    let rules = read_rules(own)?;
    let hidden = inherited.iter().enumerate().filter(|(_, rule)| !rules.contains(rule));
    let keys = Vec::from_iter(hidden.map(|(index, _)| format!("{parent}.redact.rules.{index}")));
    if keys.is_empty() {
        return None;
    }
    Some(format!(
        "{section}.redact.rules hides {}; a list replaces the inherited one, so repeat the rules that should still apply",
        keys.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn lists_that_lack_inherited_rules_are_reported() {
        let [a, b, c] = ["(a)", "(b)", "(c)"].map(|expression| json!({"expression": expression}));
        let settings = json!({
            "limits": {"redact": {"rules": [a, b]}},
            "limit_templates": {"none": {"redact": {"rules": []}}},
            "tenants": {
                "adds": {"redact": {"rules": [c, b, a]}},
                "inherits": {"redact": {"spans": true}},
                "lacks": {"redact": {"rules": [a, c]}},
            },
        });
        let found = serde_json::from_value::<OuroSettings>(settings).expect("settings").hidden_redaction_warnings();
        assert_eq!(
            Vec::from_iter(found.iter().filter_map(|warning| warning.split(';').next())),
            [
                "limit_templates.none.redact.rules hides limits.redact.rules.0, limits.redact.rules.1",
                "tenants.lacks.redact.rules hides limits.redact.rules.1"
            ]
        );
    }
}
