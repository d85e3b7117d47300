//! Converts one panel, variable or annotation. Keys that both formats share are copied.

use super::node::{nodes, plugin_of, with_fields};
use serde_json::{Value, json};

// The classic format has the position in these lists.
const HIDE_MODES: &[&str] = &["dontHide", "hideLabel", "hideVariable"];
const REFRESH_MODES: &[&str] = &["never", "onDashboardLoad", "onTimeRangeChanged"];
const SORT_ORDERS: &[&str] = &[
    "disabled",
    "alphabeticalAsc",
    "alphabeticalDesc",
    "numericalAsc",
    "numericalDesc",
    "alphabeticalCaseInsensitiveAsc",
    "alphabeticalCaseInsensitiveDesc",
    "naturalAsc",
    "naturalDesc",
];

pub fn convert_panel(element: &Value, repeat: &Value) -> Value {
    let spec = &element["spec"];
    let view = &spec["vizConfig"];
    let data = &spec["data"]["spec"];

    let targets: Vec<Value> = nodes(&data["queries"]).map(convert_query).collect();
    let mixed = json!({ "type": "datasource", "uid": "-- Mixed --" });
    let is_mixed = targets.windows(2).any(|pair| pair[0]["datasource"] != pair[1]["datasource"]);
    let fields = json!({
        "type": plugin_of(view),
        "options": view["spec"]["options"],
        "fieldConfig": view["spec"]["fieldConfig"],
        "datasource": targets.first().map(|first| if is_mixed { &mixed } else { &first["datasource"] }),
        "targets": targets,
        "transformations": nodes(&data["transformations"]).map(convert_transformation).collect::<Value>(),
        "repeat": repeat["value"],
        "repeatDirection": repeat["direction"],
        "maxPerRow": repeat["maxPerRow"],
    });
    with_fields(&data["queryOptions"], &[], with_fields(spec, &["data", "vizConfig"], fields))
}

fn convert_query(query: &Value) -> Value {
    let spec = &query["spec"];
    let fields = json!({ "refId": spec["refId"], "hide": spec["hidden"], "datasource": datasource_of(spec) });
    with_fields(&spec["query"]["spec"], &[], fields)
}

fn convert_transformation(transformation: &Value) -> Value {
    let spec = &transformation["spec"];
    with_fields(spec, &[], json!({ "id": spec.get("id").unwrap_or(plugin_of(transformation)) }))
}

/// Early versions of the format have the data source beside the `query`, and later ones in it.
fn datasource_of(spec: &Value) -> Option<Value> {
    let query = &spec["query"];
    let fields = json!({ "type": plugin_of(query), "uid": query["datasource"]["name"] });
    query.is_object().then(|| with_fields(&spec["datasource"], &[], fields))
}

pub fn convert_annotation(annotation: &Value) -> Value {
    let spec = &annotation["spec"];
    let fields = json!({ "datasource": datasource_of(spec), "target": spec["query"]["spec"] });
    with_fields(&spec["legacyOptions"], &[], with_fields(spec, &["query", "legacyOptions"], fields))
}

pub fn convert_variable(variable: &Value) -> Value {
    let spec = &variable["spec"];
    let mut fields = match variable["kind"].as_str().unwrap_or_default().trim_end_matches("Variable") {
        "Query" => {
            let query = &spec["query"]["spec"];
            let query = query.get("__legacyStringValue").unwrap_or(query);
            json!({ "type": "query", "query": query, "datasource": datasource_of(spec) })
        }
        "Switch" => {
            let off = spec["disabledValue"].as_str().unwrap_or("false").replace(',', "\\,");
            let on = spec["enabledValue"].as_str().unwrap_or("true").replace(',', "\\,");
            let query = format!("off : {off},on : {on}");
            json!({ "type": "custom", "query": query, "current": { "value": spec["current"] } })
        }
        "Datasource" => json!({ "type": "datasource", "query": spec["pluginId"] }),
        "Text" => json!({ "type": "textbox" }),
        other => json!({ "type": other.to_lowercase() }),
    };

    for (key, names) in [("hide", HIDE_MODES), ("refresh", REFRESH_MODES), ("sort", SORT_ORDERS)] {
        fields[key] = names.iter().position(|name| spec[key] == *name).into();
    }
    with_fields(spec, &["hide", "refresh", "sort", "pluginId"], fields)
}
