//! The methods that lists of alerts and label sets have in templates of notifications,
//! <https://prometheus.io/docs/alerting/latest/notifications/>.

use crate::value::TemplateValue::{self, Labels, List, Record};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns `None` if the value has no such method.
pub(crate) fn call(value: &TemplateValue, name: &str, args: &[TemplateValue]) -> Option<TemplateValue> {
    Some(match (value, name, args) {
        (List(alerts), "Firing" | "Resolved", []) => {
            let status = Some(TemplateValue::text(name.to_lowercase()));
            List(alerts.iter().filter(|alert| field(alert, "Status") == status).cloned().collect())
        }
        (List(pairs), "Names", []) => List(pairs.iter().filter_map(|pair| field(pair, "Name")).collect()),
        (List(pairs), "Values", []) => List(pairs.iter().filter_map(|pair| field(pair, "Value")).collect()),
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

fn field(record: &TemplateValue, name: &str) -> Option<TemplateValue> {
    let Record(fields) = record else { return None };
    fields.iter().find(|(known, _)| *known == name).map(|(_, value)| value.clone())
}

/// `alertname` comes first.
fn sorted_pairs(labels: &BTreeMap<String, String>) -> TemplateValue {
    let pair = |(name, value): (&String, &String)| {
        Record(Arc::new([("Name", TemplateValue::text(&**name)), ("Value", TemplateValue::text(&**value))]))
    };
    let others = labels.iter().filter(|(name, _)| *name != "alertname");
    List(labels.get_key_value("alertname").into_iter().chain(others).map(pair).collect())
}
