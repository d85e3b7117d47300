//! Converts a dashboard from Grafana's V2 format, which has `elements` and a `layout`, to the classic one.
//!
//! - `layout` flattens nested tabs, rows and grids into a list of sections.
//! - `parts` converts one panel or variable.
//! - `node` reads the `{"kind": …, "spec": …}` objects of which the format consists.
//!
//! The stored dashboard stays as it was sent, and is converted for each read.

mod layout;
mod node;
mod parts;
#[cfg(test)]
mod tests;

use self::layout::{FlatLayout, GRID_COLUMNS, LayoutSection};
use self::node::{nodes, with_fields};
use crate::error::DashboardError;
use bytes::Bytes;
use model::{ByteSize, QueryMemory};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

const CLASSIC_SCHEMA_VERSION: u32 = 39;
/// Enough for about 1,500 ordinary panels.
const MAX_INPUT_TREE_BYTES: u64 = 64 << 20;
/// Memory for the panels that a layout shows more than once.
const SPARE_TREE_BYTES: u64 = 2 << 20;
const NOTE_HEIGHT: u64 = 3;

#[derive(Deserialize)]
struct FormatKeys<'a> {
    #[serde(borrow)]
    elements: Option<&'a RawValue>,
    panels: Option<&'a RawValue>,
    rows: Option<&'a RawValue>,
}

/// Returns a dashboard in any other format unchanged. Fails if the conversion needs too much memory.
pub fn to_classic_dashboard(json: Bytes, memory: &QueryMemory) -> Result<Bytes, DashboardError> {
    if !is_v2(&json) {
        return Ok(json);
    }

    let input_bytes = estimate_tree_bytes(&json);
    if input_bytes > MAX_INPUT_TREE_BYTES {
        let limit = ByteSize(MAX_INPUT_TREE_BYTES);
        let why = format!("this V2 dashboard takes {} in memory; the limit is {limit}", ByteSize(input_bytes));
        return Err(DashboardError::Invalid(why));
    }

    let output_bytes = 2 * input_bytes + SPARE_TREE_BYTES;
    memory.charge(input_bytes + output_bytes)?;
    let classic = convert_dashboard(&serde_json::from_slice(&json)?, output_bytes)?;
    Ok(classic.to_string().into())
}

fn is_v2(json: &[u8]) -> bool {
    let Ok(FormatKeys { elements, panels, rows }) = serde_json::from_slice(json) else { return false };
    let has_classic_panels = [panels, rows].iter().flatten().any(|list| list.get().contains('{'));
    elements.is_some() && !has_classic_panels
}

/// Returns the memory that this text takes as a `Value`, at most.
fn estimate_tree_bytes(json: &[u8]) -> u64 {
    let cost = |byte: &u8| match byte {
        b'{' => 700,
        b'[' | b',' => 130,
        _ => 1,
    };
    json.iter().map(cost).sum()
}

fn convert_dashboard(spec: &Value, max_tree_bytes: u64) -> Result<Value, DashboardError> {
    let FlatLayout { sections, variables, mut notes } = FlatLayout::of(spec);
    let variables = merge_variables(&variables, &mut notes);

    let mut grid = ClassicGrid { panels: Vec::new(), bottom: 0, remaining_bytes: max_tree_bytes };
    if !notes.is_empty() {
        grid.add_note(&Vec::from_iter(notes).join(" "));
    }
    for section in &sections {
        grid.add_section(section)?;
    }

    let time = &spec["timeSettings"];
    let fields = json!({
        "schemaVersion": CLASSIC_SCHEMA_VERSION,
        "time": { "from": time["from"].as_str().unwrap_or("now-6h"), "to": time["to"].as_str().unwrap_or("now") },
        "timezone": time["timezone"],
        "refresh": time["autoRefresh"],
        "annotations": { "list": nodes(&spec["annotations"]).map(parts::convert_annotation).collect::<Value>() },
    });
    let mut classic = with_fields(spec, &["elements", "layout", "variables", "timeSettings", "cursorSync"], fields);
    classic["templating"] = json!({});
    classic["templating"]["list"] = variables.into();
    classic["panels"] = grid.panels.into();
    Ok(classic)
}

/// Tabs and rows can have variables of their own. The classic format has one of each name.
fn merge_variables(variables: &[&Value], notes: &mut BTreeSet<String>) -> Vec<Value> {
    let mut by_name = BTreeMap::new();
    let mut merged = Vec::new();
    for variable in variables {
        let spec = &variable["spec"];
        let Some(name) = spec["name"].as_str() else { continue };
        let definition = [&spec["query"], &spec["regex"], &spec["current"]];
        match by_name.insert(name, definition) {
            None => merged.push(parts::convert_variable(variable)),
            Some(earlier) if earlier == definition => {}
            Some(_) => drop(notes.insert(format!("All rows use the first of several variables named `{name}`."))),
        }
    }
    merged
}

/// The panels so far, from top to bottom.
struct ClassicGrid {
    panels: Vec<Value>,
    bottom: u64,
    remaining_bytes: u64,
}

impl ClassicGrid {
    fn add_note(&mut self, text: &str) {
        let position = self.take_full_width(NOTE_HEIGHT);
        self.panels.push(json!({
            "type": "text",
            "title": "Differences from Grafana",
            "options": { "mode": "markdown", "content": text },
            "gridPos": position,
        }));
    }

    fn add_section(&mut self, LayoutSection { heading, items }: &LayoutSection<'_>) -> Result<(), DashboardError> {
        if let Some(heading) = heading {
            let row = json!({
                "type": "row",
                "title": heading.title,
                "collapsed": heading.is_collapsed,
                "repeat": heading.repeat,
                "gridPos": self.take_full_width(1),
                "panels": [],
            });
            self.charge(&row)?;
            self.panels.push(row);
        }

        let mut panels = Vec::new();
        for item in items {
            let mut panel = parts::convert_panel(item.element, item.repeat);
            panel["gridPos"] = json!({ "x": item.x, "y": self.bottom + item.y, "w": item.width, "h": item.height });
            self.charge(&panel)?;
            panels.push(panel);
        }

        // A collapsed row contains its panels, and they take no room.
        if heading.as_ref().is_some_and(|heading| heading.is_collapsed)
            && let Some(row) = self.panels.last_mut()
        {
            row["panels"] = panels.into();
        } else {
            self.bottom += items.iter().map(|item| item.y + item.height).max().unwrap_or(0);
            self.panels.extend(panels);
        }
        Ok(())
    }

    fn take_full_width(&mut self, height: u64) -> Value {
        let position = json!({ "x": 0, "y": self.bottom, "w": GRID_COLUMNS, "h": height });
        self.bottom += height;
        position
    }

    fn charge(&mut self, panel: &Value) -> Result<(), DashboardError> {
        let bytes = estimate_tree_bytes(panel.to_string().as_bytes());
        let too_large =
            || DashboardError::Invalid("the layout shows its elements too often; use repeat instead".into());
        self.remaining_bytes = self.remaining_bytes.checked_sub(bytes).ok_or_else(too_large)?;
        Ok(())
    }
}
