//! The methods that lists of alerts and label sets have in templates of notifications,
//! <https://prometheus.io/docs/alerting/latest/notifications/>.

use go_template::TemplateValue::{self, Labels, List, Record};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns `None` if the value has no such method.
pub(crate) fn call<'a>(value: &TemplateValue<'a>, name: &str, args: &[TemplateValue<'_>]) -> Option<TemplateValue<'a>> {
    Some(match (value, name, args) {
        (List(alerts), "Firing" | "Resolved", []) => {
            let status = Some(TemplateValue::text(name.to_lowercase()));
            List(alerts.iter().filter(|alert| alert.field("Status") == status).cloned().collect())
        }
        (List(pairs), "Names", []) => List(pairs.iter().filter_map(|pair| pair.field("Name")).collect()),
        (List(pairs), "Values", []) => List(pairs.iter().filter_map(|pair| pair.field("Value")).collect()),
        (Labels(labels), "SortedPairs", []) => sorted_pairs(labels),
        (Labels(labels), "Names" | "Values", []) => call(&sorted_pairs(labels), name, args)?,
        (Labels(labels), "Remove", [List(names)]) => {
            let mut rest = BTreeMap::clone(labels);
            for name in names.iter() {
                rest.remove(&name.to_string());
            }
            Labels(Arc::new(rest))
        }
        _ => return None,
    })
}

/// `alertname` comes first.
fn sorted_pairs(labels: &BTreeMap<String, String>) -> TemplateValue<'static> {
    let pair = |(name, value): (&String, &String)| {
        Record(Arc::new([("Name", TemplateValue::text(&**name)), ("Value", TemplateValue::text(&**value))]))
    };
    let others = labels.iter().filter(|(name, _)| *name != "alertname");
    List(labels.get_key_value("alertname").into_iter().chain(others).map(pair).collect())
}
