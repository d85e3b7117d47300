//! Reads the nodes of a V2 dashboard. Whatever has the wrong type counts as missing.

use serde_json::{Map, Value};

/// Returns the nodes of a list, up to the first item that is none.
pub fn nodes(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten().take_while(|node| node["spec"].is_object())
}

/// Returns the type of a panel, data source or transformation. Early versions of the format have it as the `kind`.
pub fn plugin_of(node: &Value) -> &Value {
    node.get("group").unwrap_or(&node["kind"])
}

/// Returns a copy of `object` without the keys in `dropped`, and with those `fields` that are not null.
pub fn with_fields(object: &Value, dropped: &[&str], fields: Value) -> Value {
    let kept = object.as_object().into_iter().flatten().filter(|(key, _)| !dropped.contains(&key.as_str()));
    let mut copy: Map<String, Value> = kept.map(|(key, value)| (key.clone(), value.clone())).collect();
    if let Value::Object(fields) = fields {
        copy.extend(fields.into_iter().filter(|(_, value)| !value.is_null()));
    }
    copy.into()
}
