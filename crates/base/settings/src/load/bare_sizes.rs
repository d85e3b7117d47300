//! Refuses small sizes without a unit. Other programs take `ingestion_rate: 4` as megabytes, or as samples.

use super::{FindFault, MergedSettings};
use crate::env_variables::nest_value;
use figment::Figment;
use figment::providers::Serialized;
use figment::value::Value;
use model::InvalidSetting;
use std::collections::BTreeMap;

const MIN_BARE_SIZE: f64 = 1000.0;

/// A small number as it is written, and its key.
type WrittenNumber = (f64, String);

pub fn check_units(merged: &MergedSettings, fault: &FindFault<'_>) -> Result<(), InvalidSetting> {
    let Ok(given) = merged.given.find_value("") else { return Ok(()) };
    let mut numbers = BTreeMap::new();
    find_small_numbers(&given, &mut Vec::new(), &mut numbers);

    let begin = Figment::from(Serialized::defaults(&merged.defaults));
    for (typed_key, (number, key)) in numbers {
        let accepts = |text: &str| {
            let settings = nest_value(&typed_key, text.into());
            fault(&begin.clone().merge(Serialized::defaults(settings))).is_none()
        };
        if accepts("1GiB") && !accepts("no size") {
            let why = format!("is {number} without a unit; write {number}MiB, {number}KiB or {number}B");
            return Err(InvalidSetting::new(key, why));
        }
    }
    Ok(())
}

/// Collects them by the key that gives them their type: for a tenant or a template, that under `limits`.
fn find_small_numbers<'v>(value: &'v Value, path: &mut Vec<&'v str>, found: &mut BTreeMap<String, WrittenNumber>) {
    let number = match value {
        Value::Dict(_, section) => {
            for (name, inner) in section {
                path.push(name);
                find_small_numbers(inner, path, found);
                path.pop();
            }
            return;
        }
        Value::Num(_, number) => number.to_u128_lossy().map(|number| number as f64),
        Value::String(_, text) => text.trim().parse::<f64>().ok(),
        _ => None,
    };

    let Some(number) = number.filter(|number| *number > 0.0 && *number < MIN_BARE_SIZE) else { return };
    let typed_key = match path.as_slice() {
        ["tenants" | "limit_templates", _, limit @ ..] => format!("limits.{}", limit.join(".")),
        _ => path.join("."),
    };
    found.entry(typed_key).or_insert_with(|| (number, path.join(".")));
}
