//! Combines the settings of a tenant or template with the limits that it inherits.
//!
//! A single value replaces the inherited one, a section is combined key by key, and a list adds to the inherited list.
//! `{only: [...]}` in place of a list replaces it.

use crate::limits::TenantLimits;
use model::InvalidSetting;
use serde_json::{Map, Value};

/// The other lists have built-in entries, which could not be removed if they added up.
const ADDED_LISTS: [&str; 9] = [
    "otlp.drop_attributes",
    "otlp.index_log_attributes",
    "otlp.promote_resource_attributes",
    "redact.rules",
    "relabel",
    "retention.shorter",
    "rules.shipped",
    "rules.source_tenants",
    "traces.dimensions",
];
const ONLY_KEY: &str = "only";

/// The key of an error is relative to `own`.
pub fn merge_limits(inherited: &TenantLimits, own: &Map<String, Value>) -> Result<TenantLimits, InvalidSetting> {
    let replaced = replace_limits(inherited, own)?;
    let added = Vec::from_iter(ADDED_LISTS.into_iter().filter(|key| find_list(own, key).is_some()));
    if added.is_empty() {
        return Ok(replaced);
    }

    // Entries are compared with their defaults filled in. One that is repeated keeps its place in the own list.
    let inherited = to_json_map(inherited);
    let mut all = Value::Object(to_json_map(&replaced));
    for key in added {
        let Some(Value::Array(list)) = all.pointer_mut(&format!("/{}", key.replace('.', "/"))) else { continue };
        let mut missing = find_list(&inherited, key).cloned().unwrap_or_default();
        missing.retain(|entry| !list.iter().any(|own| is_same_entry(own, entry)));
        list.splice(..0, missing);
    }
    parse_limits(all)
}

/// Like [`merge_limits`] for stored limits. One that this release does not know must not end the others.
pub fn merge_valid_limits(inherited: &TenantLimits, own: &Map<String, Value>) -> TenantLimits {
    let mut limits = inherited.clone();
    for (name, value) in own {
        if let Ok(merged) = merge_limits(&limits, &Map::from_iter([(name.clone(), value.clone())])) {
            limits = merged;
        }
    }
    limits
}

/// The reverse of [`merge_limits`].
pub fn subtract_limits(limits: &TenantLimits, inherited: &TenantLimits) -> Map<String, Value> {
    subtract_values(to_json_map(limits), &to_json_map(inherited))
}

fn subtract_values(section: Map<String, Value>, inherited: &Map<String, Value>) -> Map<String, Value> {
    let mut own = Map::new();
    for (name, value) in section {
        let difference = match (value, inherited.get(&name)) {
            (value, Some(same)) if value == *same => continue,
            (Value::Object(parts), Some(Value::Object(known))) => Value::Object(subtract_values(parts, known)),
            (list @ Value::Array(_), Some(Value::Array(known))) if !known.is_empty() => {
                Value::Object(Map::from_iter([(ONLY_KEY.to_owned(), list)]))
            }
            (value, _) => value,
        };
        own.insert(name, difference);
    }
    own
}

/// Like [`merge_limits`], but lists have only their own entries. Errors about those therefore have the right index.
pub fn replace_limits(inherited: &TenantLimits, own: &Map<String, Value>) -> Result<TenantLimits, InvalidSetting> {
    let mut all = to_json_map(inherited);
    if let Some(name) = own.keys().find(|name| !all.contains_key(*name)) {
        let hint = settings::suggest_key(name, &Vec::from_iter(all.keys().cloned())).unwrap_or_default();
        return Err(InvalidSetting::because(settings::redact_key(name), format!("there is no such limit{hint}")));
    }
    replace_values(&mut all, own);
    parse_limits(Value::Object(all))
}

/// Refuses an empty list where entries are inherited. Its author may mean none at all, or none in addition.
pub fn check_empty_lists(inherited: &TenantLimits, own: &Map<String, Value>) -> Result<(), InvalidSetting> {
    for key in ADDED_LISTS {
        let has_inherited = || find_list(&to_json_map(inherited), key).is_some_and(|list| !list.is_empty());
        if find_list(own, key).is_some_and(Vec::is_empty) && has_inherited() {
            let why = format!("is empty, but limits.{key} still applies; remove it, or write `{{only: []}}` for none");
            return Err(InvalidSetting::new(key, why));
        }
    }
    Ok(())
}

pub fn to_json_map(limits: &TenantLimits) -> Map<String, Value> {
    match serde_json::to_value(limits) {
        Ok(Value::Object(map)) => map,
        _ => Map::new(),
    }
}

fn replace_values(section: &mut Map<String, Value>, own: &Map<String, Value>) {
    for (name, value) in own {
        match (section.entry(name).or_insert(Value::Null), value) {
            (Value::Object(known), Value::Object(parts)) => replace_values(known, parts),
            (known @ Value::Array(_), Value::Object(parts)) if parts.keys().eq([ONLY_KEY]) => {
                *known = parts[ONLY_KEY].clone();
            }
            (known, value) => *known = value.clone(),
        }
    }
}

fn find_list<'v>(section: &'v Map<String, Value>, key: &str) -> Option<&'v Vec<Value>> {
    match key.split_once('.') {
        Some((name, rest)) => find_list(section.get(name)?.as_object()?, rest),
        None => section.get(key)?.as_array(),
    }
}

/// Retentions with the same selector count as the same, so that a tenant's period takes the place of the inherited one.
fn is_same_entry(own: &Value, inherited: &Value) -> bool {
    match own.as_object() {
        Some(fields) if fields.contains_key("keep") => {
            fields.iter().all(|(name, value)| name == "keep" || inherited.get(name) == Some(value))
        }
        _ => own == inherited,
    }
}

fn parse_limits(all: Value) -> Result<TenantLimits, InvalidSetting> {
    serde_path_to_error::deserialize(all).map_err(|error| {
        let key = error.path().to_string().replace('[', ".").replace(']', "");
        InvalidSetting::because(key, error.inner())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn nest(key: &str, value: Value) -> Value {
        key.rsplit('.').fold(value, |value, name| json!({ name: value }))
    }

    fn check(key: &str, inherited: Value, own: Value, want: Value) {
        let parse = |value| parse_limits(nest(key, value)).expect("valid");
        let own = nest(key, own);
        assert_eq!(merge_limits(&parse(inherited), own.as_object().expect("a section")), Ok(parse(want)), "{own}");
    }

    #[test]
    fn lists_add_up() {
        for key in ADDED_LISTS {
            let [a, b] = ["application", "ouro"].map(|name| match key {
                "redact.rules" => json!({"expression": name}),
                "relabel" => json!({"action": "labeldrop", "regex": name}),
                "retention.shorter" => json!({"metrics": name, "keep": "1d"}),
                _ => json!(name),
            });
            check(key, json!([a]), json!([b]), json!([a, b]));
            check(key, json!([a]), json!([b, a]), json!([b, a]));
            check(key, json!([a]), json!({"only": [b]}), json!([b]));
            check(key, json!([a]), json!({"only": []}), json!([]));

            let empty = nest(key, json!([]));
            let empty = empty.as_object().expect("a section");
            let inherited = parse_limits(nest(key, json!([a]))).expect("valid");
            assert_eq!(check_empty_lists(&inherited, empty).map_err(|why| why.key), Err(key.to_owned()));
            assert_eq!(check_empty_lists(&TenantLimits::default(), empty), Ok(()));
        }
    }

    #[test]
    fn a_repeated_entry_counts_once() {
        let rule = json!([{"expression": "(a)", "hash": true}]);
        check("redact.rules", rule.clone(), json!([{"expression": "(a)", "hash": true, "replace": ""}]), rule);
        let keep = |period| json!([{"metrics": "up", "keep": period}]);
        check("retention.shorter", keep("1d"), keep("7d"), keep("7d"));
    }

    #[test]
    fn nested_sections_are_combined_by_key() {
        let want = json!({"keep": "{}", "after": "1d"});
        check("traces.sampling", json!({"keep": "{}"}), json!({"after": "1d"}), want);
    }

    #[test]
    fn all_lists_without_built_in_entries_add_up() {
        fn list_empty(section: &Map<String, Value>, prefix: &str, found: &mut Vec<String>) {
            for (name, value) in section {
                match value {
                    Value::Object(inner) => list_empty(inner, &format!("{prefix}{name}."), found),
                    Value::Array(list) if list.is_empty() => found.push(format!("{prefix}{name}")),
                    _ => {}
                }
            }
        }
        let mut found = Vec::new();
        list_empty(&to_json_map(&TenantLimits::default()), "", &mut found);
        found.sort();
        assert_eq!(found, ADDED_LISTS);
    }
}
