//! Flattens a layout. Each grid becomes a section, which is named for the tabs and rows around it.

use super::node::nodes;
use serde_json::Value;
use std::collections::BTreeSet;

pub const GRID_COLUMNS: u64 = 24;
const GRID_ROW_PIXELS: u64 = 38;
/// An auto grid gets the columns that it would have on a screen of this width.
const SCREEN_PIXELS: u64 = 1600;
const MAX_TITLE_CHARS: usize = 200;

#[derive(Clone, Default)]
pub struct SectionHeading<'a> {
    pub title: String,
    pub is_collapsed: bool,
    /// The name of a variable.
    pub repeat: Option<&'a str>,
}

pub struct PlacedElement<'a> {
    pub element: &'a Value,
    pub repeat: &'a Value,
    pub x: u64,
    /// From the top of its section.
    pub y: u64,
    pub width: u64,
    pub height: u64,
}

pub struct LayoutSection<'a> {
    pub heading: Option<SectionHeading<'a>>,
    pub items: Vec<PlacedElement<'a>>,
}

#[derive(Default)]
pub struct FlatLayout<'a> {
    pub sections: Vec<LayoutSection<'a>>,
    /// Those of the dashboard, then those of its tabs and rows.
    pub variables: Vec<&'a Value>,
    /// Sentences about what the classic format cannot express.
    pub notes: BTreeSet<String>,
}

impl<'a> FlatLayout<'a> {
    pub fn of(dashboard: &'a Value) -> FlatLayout<'a> {
        let flat = FlatLayout { variables: nodes(&dashboard["variables"]).collect(), ..FlatLayout::default() };
        let mut walker = LayoutWalker { elements: &dashboard["elements"], placed: BTreeSet::new(), flat };
        walker.add_layout(&dashboard["layout"], &SectionHeading::default());
        walker.add_unplaced();
        walker.flat
    }
}

struct LayoutWalker<'a> {
    elements: &'a Value,
    /// The names of the elements that were found in the layout.
    placed: BTreeSet<&'a str>,
    flat: FlatLayout<'a>,
}

impl<'a> LayoutWalker<'a> {
    /// The JSON parser bounds the depth of the recursion.
    fn add_layout(&mut self, layout: &'a Value, heading: &SectionHeading<'a>) {
        let spec = &layout["spec"];
        let mut items = self.read_items(&spec["items"]);
        if layout["kind"] != "GridLayout" {
            arrange_in_columns(&mut items, spec);
        }
        self.add_section(heading, items);

        for group in nodes(&spec["tabs"]).chain(nodes(&spec["rows"])) {
            let heading = self.enter_group(&group["spec"], heading);
            self.add_layout(&group["spec"]["layout"], &heading);
        }

        // Grafana 12.0 has rows among the items of a grid.
        for row in nodes(&spec["items"]).filter(|item| item["kind"] == "GridLayoutRow") {
            let heading = self.enter_group(&row["spec"], heading);
            let items = self.read_items(&row["spec"]["elements"]);
            self.add_section(&heading, items);
        }
    }

    /// Returns the heading of a tab or row within `outer`.
    fn enter_group(&mut self, group: &'a Value, outer: &SectionHeading<'a>) -> SectionHeading<'a> {
        self.flat.variables.extend(nodes(&group["variables"]));
        self.note_conditions(group);
        let repeat = group["repeat"]["value"].as_str();
        if repeat.and(outer.repeat).is_some() {
            self.flat.notes.insert("Nested tabs and rows repeat only for the innermost variable.".into());
        }

        let has_header = group["hideHeader"] != true;
        let own_title = group["title"].as_str().filter(|_| has_header).unwrap_or_default();
        let titles = [outer.title.as_str(), own_title].into_iter().filter(|title| !title.is_empty());
        let is_collapsed = has_header && (group["collapse"] == true || group["collapsed"] == true);
        SectionHeading {
            title: Vec::from_iter(titles).join(" / ").chars().take(MAX_TITLE_CHARS).collect(),
            is_collapsed: is_collapsed || outer.is_collapsed,
            repeat: repeat.or(outer.repeat),
        }
    }

    fn read_items(&mut self, list: &'a Value) -> Vec<PlacedElement<'a>> {
        let mut items = Vec::new();
        for item in nodes(list).map(|item| &item["spec"]) {
            let Some(name) = item["element"]["name"].as_str() else { continue };
            self.placed.insert(name);
            self.note_conditions(item);
            match self.elements.get(name) {
                Some(element) => items.push(place_element(element, item)),
                None => drop(self.flat.notes.insert(format!("The file lacks the element `{name}`."))),
            }
        }
        items
    }

    fn note_conditions(&mut self, spec: &Value) {
        if nodes(&spec["conditionalRendering"]["spec"]["items"]).next().is_some() {
            self.flat.notes.insert("All rows and panels are shown, whatever their rules for hiding say.".into());
        }
    }

    fn add_section(&mut self, heading: &SectionHeading<'a>, items: Vec<PlacedElement<'a>>) {
        // Without a heading, panels belong to the row above them.
        let needs_heading = !heading.title.is_empty()
            || heading.is_collapsed
            || heading.repeat.is_some()
            || self.flat.sections.last().is_some_and(|section| section.heading.is_some());
        if !items.is_empty() {
            self.flat.sections.push(LayoutSection { heading: needs_heading.then(|| heading.clone()), items });
        }
    }

    /// No panel is lost to an unknown kind of layout, or to the empty one that some exports of Grafana 12.2 have.
    fn add_unplaced(&mut self) {
        let all = self.elements.as_object().into_iter().flatten();
        let unplaced =
            all.filter(|(name, element)| element["spec"].is_object() && !self.placed.contains(name.as_str()));
        let mut items: Vec<_> = unplaced.map(|(_, element)| place_element(element, &Value::Null)).collect();
        arrange_in_columns(&mut items, &Value::Null);

        let title = if self.flat.sections.is_empty() { "" } else { "Other panels" };
        self.add_section(&SectionHeading { title: title.into(), ..SectionHeading::default() }, items);
    }
}

fn place_element<'a>(element: &'a Value, item: &'a Value) -> PlacedElement<'a> {
    PlacedElement {
        element,
        repeat: &item["repeat"],
        x: read_size(&item["x"]).unwrap_or(0),
        y: read_size(&item["y"]).unwrap_or(0),
        width: read_size(&item["width"]).unwrap_or(GRID_COLUMNS / 2),
        height: read_size(&item["height"]).unwrap_or(8),
    }
}

fn arrange_in_columns(items: &mut [PlacedElement<'_>], grid: &Value) {
    let column_pixels = match grid["columnWidthMode"].as_str() {
        Some("narrow") => 200,
        Some("wide") => 800,
        Some("custom") if let Some(pixels) = read_size(&grid["columnWidth"]) => pixels.max(1),
        _ => 400,
    };
    let height = match grid["rowHeightMode"].as_str() {
        Some("short") => 5,
        Some("tall") => 14,
        Some("custom") if let Some(pixels) = read_size(&grid["rowHeight"]) => pixels.div_ceil(GRID_ROW_PIXELS).max(1),
        _ => 9,
    };
    let max_columns = read_size(&grid["maxColumnCount"]).unwrap_or(3).min(items.len() as u64);
    let columns = (SCREEN_PIXELS / column_pixels).min(max_columns).clamp(1, GRID_COLUMNS);

    for (index, item) in (0..).zip(items) {
        let column = index % columns;
        item.x = column * GRID_COLUMNS / columns;
        item.y = index / columns * height;
        item.width = (column + 1) * GRID_COLUMNS / columns - item.x;
        item.height = height;
    }
}

/// The result is small enough that sums cannot overflow.
fn read_size(number: &Value) -> Option<u64> {
    number.as_f64().map(|number| u64::from(number as u16))
}
