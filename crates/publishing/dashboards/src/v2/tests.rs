//! Random layouts against a list of their panels, the versions of the format, and bad input.

use super::*;
use model::MemoryPool;
use rand::prelude::*;

fn node(kind: &str, spec: Value) -> Value {
    Value::from_iter([("kind", kind.into()), ("spec", spec)])
}

fn convert(dashboard: &Value) -> Result<Value, DashboardError> {
    let memory = MemoryPool::new(ByteSize::mib(64), ByteSize::mib(128)).new_query();
    Ok(serde_json::from_slice(&to_classic_dashboard(dashboard.to_string().into(), &memory)?)?)
}

/// The title of a panel's row, and whether that is collapsed.
type ShownRow = (String, bool);

/// Adds the row of each panel to `expected`. A panel's id is its position there.
fn random_layout(random: &mut StdRng, depth: u32, row: &ShownRow, expected: &mut Vec<ShownRow>) -> Value {
    let kinds = [("GridLayout", "items"), ("AutoGridLayout", "items"), ("RowsLayout", "rows"), ("TabsLayout", "tabs")];
    let (kind, key) = kinds[random.random_range(0..if depth < 3 { 4 } else { 2 })];
    let mut children = Vec::new();
    for index in 0..random.random_range(0..6) {
        if key == "items" {
            let element = json!({ "name": expected.len().to_string() });
            let item = json!({ "element": element, "x": index % 2 * 12, "y": index / 2 * 4, "width": 12, "height": 4 });
            children.push(node("Item", item));
            expected.push(row.clone());
            continue;
        }

        let is_hidden = random.random_bool(0.3);
        let is_collapsed = random.random_bool(0.3);
        let title = if row.0.is_empty() { index.to_string() } else { format!("{} / {index}", row.0) };
        let inner = if is_hidden { row.clone() } else { (title, row.1 || is_collapsed) };
        let layout = random_layout(random, depth + 1, &inner, expected);
        let group = json!({ "title": index.to_string(), "hideHeader": is_hidden, "collapse": is_collapsed });
        children.push(node("Group", with_fields(&group, &[], json!({ "layout": layout }))));
    }
    node(kind, json!({ key: children, "columnWidthMode": "narrow", "maxColumnCount": random.random_range(0..9) }))
}

#[test]
fn each_panel_appears_once_in_its_row_and_covers_no_other() {
    for seed in 0..200 {
        let mut expected = Vec::new();
        let layout = random_layout(&mut StdRng::seed_from_u64(seed), 0, &ShownRow::default(), &mut expected);
        let elements = (0..expected.len()).map(|id| (id.to_string(), node("Panel", json!({ "id": id }))));
        let classic = convert(&json!({ "elements": Value::from_iter(elements), "layout": layout })).unwrap();

        let mut title = "";
        let mut shown = Vec::new();
        let mut cells = BTreeSet::new();
        let mut previous = None;
        for panel in classic["panels"].as_array().unwrap() {
            let [x, y, w, h] = ["x", "y", "w", "h"].map(|key| panel["gridPos"][key].as_u64().unwrap());
            assert!(w > 0 && x + w <= GRID_COLUMNS && previous.replace((y, x)) < Some((y, x)), "seed {seed}");
            assert!((x..x + w).all(|x| (y..y + h).all(|y| cells.insert((x, y)))), "seed {seed}");

            title = panel["title"].as_str().unwrap_or(title);
            for inner in panel["panels"].as_array().unwrap_or(&vec![panel.clone()]) {
                assert_eq!(inner["id"], shown.len(), "seed {seed}");
                shown.push((title.to_owned(), panel["collapsed"] == true));
            }
        }
        assert_eq!(shown, expected, "seed {seed}");
    }
}

#[test]
fn early_and_late_versions_give_the_same_panel() {
    let source = json!({ "type": "loki", "uid": "logs" });
    let expected = json!({
        "type": "stat", "options": { "a": 1 }, "interval": "1m", "datasource": source,
        "targets": [{ "refId": "B", "hide": true, "expr": "q", "datasource": source }],
        "transformations": [{ "id": "merge" }], "repeat": "pod", "repeatDirection": "v",
    });
    let late: fn(&str, Value) -> Value =
        |group, spec| json!({ "kind": "Any", "group": group, "datasource": { "name": "logs" }, "spec": spec });

    for (plugin, beside) in [(late, &Value::Null), (node, &source)] {
        let query = plugin("loki", json!({ "expr": "q" }));
        let data = json!({
            "queries": [node("PanelQuery", json!({ "refId": "B", "hidden": true, "datasource": beside, "query": query }))],
            "transformations": [plugin("merge", json!({}))],
            "queryOptions": { "interval": "1m" },
        });
        let view = plugin("stat", json!({ "options": { "a": 1 } }));
        let element = node("Panel", json!({ "data": node("QueryGroup", data), "vizConfig": view }));
        assert_eq!(parts::convert_panel(&element, &json!({ "value": "pod", "direction": "v" })), expected);
    }
}

#[test]
fn variables_get_their_classic_keys() {
    for (kind, spec, expected) in [
        ("TextVariable", json!({ "hide": "hideVariable" }), json!({ "type": "textbox", "hide": 2 })),
        ("CustomVariable", json!({ "query": "a,b" }), json!({ "type": "custom", "query": "a,b" })),
        ("DatasourceVariable", json!({ "pluginId": "loki" }), json!({ "type": "datasource", "query": "loki" })),
        (
            "QueryVariable",
            json!({ "sort": "numericalDesc", "query": node("loki", json!({ "__legacyStringValue": "q" })) }),
            json!({ "type": "query", "sort": 4, "query": "q", "datasource": { "type": "loki" } }),
        ),
        (
            "SwitchVariable",
            json!({ "current": "1", "enabledValue": "1", "disabledValue": "0" }),
            json!({ "type": "custom", "query": "off : 0,on : 1", "current": { "value": "1" } }),
        ),
    ] {
        let converted = parts::convert_variable(&node(kind, spec));
        assert_eq!(with_fields(&converted, &["enabledValue", "disabledValue"], Value::Null), expected);
    }
}

#[test]
fn nothing_is_lost_without_a_note() {
    let variable = |query: &str| [node("ConstantVariable", json!({ "name": "pod", "query": query }))];
    let rules = node("Group", json!({ "items": [node("Rule", json!({}))] }));
    let missing = node("Item", json!({ "element": { "name": "gone" }, "conditionalRendering": rules }));
    let row = node("GridLayoutRow", json!({ "variables": variable("b"), "elements": [missing] }));
    let classic = convert(&json!({
        "elements": { "unplaced": node("Panel", json!({ "id": 7 })) },
        "layout": node("GridLayout", json!({ "items": [row] })),
        "variables": variable("a"),
    }))
    .unwrap();

    let note = classic["panels"][0]["options"]["content"].as_str().unwrap();
    assert!(["`pod`", "`gone`", "hiding"].iter().all(|word| note.contains(word)), "{note}");
    assert_eq!(classic["panels"][1]["id"], 7);
}

#[test]
fn other_dashboards_stay_and_costly_ones_are_refused() {
    for other in [json!({ "title": "T" }), json!({ "panels": [{}], "elements": {}, "layout": {} })] {
        assert_eq!(convert(&other).unwrap(), other);
    }

    let elements = json!({ "a": node("Panel", json!({ "title": "x".repeat(100_000) })) });
    let items = vec![node("Item", json!({ "element": { "name": "a" } })); 200];
    let repeated = json!({ "elements": elements, "layout": node("GridLayout", json!({ "items": items })) });
    assert!(matches!(convert(&repeated), Err(DashboardError::Invalid(_))));
    assert!(matches!(convert(&json!({ "elements": vec![json!({ "": 0 }); 50_000] })), Err(DashboardError::Memory(_))));
    assert!(matches!(convert(&json!({ "elements": vec![json!({}); 90_000] })), Err(DashboardError::Invalid(_))));
}
