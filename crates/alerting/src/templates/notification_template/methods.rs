//! The methods of label sets and of lists of alerts, pairs and strings,
//! <https://prometheus.io/docs/alerting/latest/notifications/>.

use super::functions::join;
use crate::templates::arguments::string;
use crate::templates::step_counter::{BYTES_PER_STEP, StepCounter};
use go_template::TemplateValue::{self, Labels, List, Record};
use go_template::{BoundedText, ValueError};
use std::collections::BTreeMap;
use std::sync::Arc;

const METHODS: [&str; 8] = ["Firing", "Join", "Names", "Remove", "Resolved", "SortedPairs", "String", "Values"];

/// Returns `None` if the value has no such method.
pub(super) fn call<'a>(
    value: &TemplateValue<'a>,
    name: &str,
    args: &[TemplateValue<'_>],
    steps: &mut StepCounter,
) -> Result<Option<TemplateValue<'a>>, ValueError> {
    if !METHODS.contains(&name) {
        return Ok(None);
    }
    steps.count(args.iter().chain([value]).map(|read| read.weight(BYTES_PER_STEP)).sum())?;
    Ok(Some(match (value, name, args) {
        (List(alerts), "Firing" | "Resolved", []) => {
            let status = Some(TemplateValue::text(name.to_lowercase()));
            List(alerts.iter().filter(|alert| alert.field("Status") == status).cloned().collect())
        }
        (List(pairs), "Names", []) => List(read_fields(pairs, "Name", steps)?.into()),
        (List(pairs), "Values", []) => List(read_fields(pairs, "Value", steps)?.into()),
        (List(pairs), "String", []) => format_pairs(pairs, steps)?,
        (List(strings), "Join", [separator]) => join(&string(separator)?, strings)?,
        (Labels(labels), "SortedPairs", []) => sorted_pairs(labels),
        (Labels(labels), "Names" | "String" | "Values", []) => return call(&sorted_pairs(labels), name, args, steps),
        (Labels(labels), "Remove", [List(names)]) => {
            let mut rest = BTreeMap::clone(labels);
            for name in names.iter().filter_map(TemplateValue::as_text) {
                rest.remove(name);
            }
            Labels(Arc::new(rest))
        }
        _ => return Ok(None),
    }))
}

/// `alertname` comes first.
fn sorted_pairs(labels: &BTreeMap<String, String>) -> TemplateValue<'static> {
    let pair = |(name, value): (&String, &String)| {
        Record(Arc::new([("Name", TemplateValue::text(&**name)), ("Value", TemplateValue::text(&**value))]))
    };
    let others = labels.iter().filter(|(name, _)| *name != "alertname");
    List(labels.get_key_value("alertname").into_iter().chain(others).map(pair).collect())
}

/// Counts each copy, since a list can hold one long pair many times.
fn read_fields<'a>(
    pairs: &[TemplateValue<'a>],
    name: &str,
    steps: &mut StepCounter,
) -> Result<Vec<TemplateValue<'a>>, ValueError> {
    let records = pairs.iter().filter(|pair| matches!(pair, Record(_)));
    let fields = records.filter_map(|pair| pair.field(name));
    fields.map(|field| steps.count(field.weight(BYTES_PER_STEP)).map(|()| field)).collect()
}

/// `a=1, b=2`
fn format_pairs(pairs: &[TemplateValue<'_>], steps: &mut StepCounter) -> Result<TemplateValue<'static>, ValueError> {
    let names = read_fields(pairs, "Name", steps)?;
    let values = read_fields(pairs, "Value", steps)?;
    let mut out = BoundedText::default();
    for (n, (name, value)) in names.iter().zip(&values).enumerate() {
        out.add(format_args!("{}{name}={value}", if n > 0 { ", " } else { "" }))?;
    }
    Ok(TemplateValue::text(out.into_string()))
}
