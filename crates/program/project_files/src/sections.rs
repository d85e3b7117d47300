//! Turns one section of a file into items.

use crate::folder::ProjectFolder;
use crate::mistake::{FileMistake, PlacedNode};
use crate::rules::rule_language;
use crate::subscriptions::read_subscription;
use model::TenantId;
use projects::ItemKind;
use serde_json::{Value, json};
use std::collections::BTreeMap;

#[derive(Clone)]
pub struct FileItem {
    pub content: Value,
    pub place: PlacedNode,
    /// The tenants that its content names.
    pub named_tenants: Vec<(TenantId, PlacedNode)>,
}

pub fn parse_tenant(name: &str, place: &PlacedNode) -> Result<(TenantId, PlacedNode), FileMistake> {
    Ok((TenantId::new(name).map_err(|error| place.mistake(error))?, place.clone()))
}

/// Returns the items by their ids. `tenant` is the default for the tenants that they name.
pub fn read_section(
    folder: &ProjectFolder,
    kind: ItemKind,
    section: &PlacedNode,
    project: &str,
    tenant: &TenantId,
) -> Result<BTreeMap<String, FileItem>, FileMistake> {
    let mut items = BTreeMap::new();
    if matches!(kind, ItemKind::Rules | ItemKind::LogRules) {
        for name in section.items() {
            add_rule_file(folder, kind, &name, &mut items)?;
        }
        return Ok(items);
    }

    let entries = section.entries(kind.rules().section)?;
    if kind == ItemKind::Limits {
        if !entries.is_empty() {
            items.insert(String::new(), new_item(section.to_json(), section));
        }
        return Ok(items);
    }
    for (id, place) in entries {
        let content = match kind {
            _ if place.node.is_null() => Value::Null,
            ItemKind::Dashboards if place.node.is_scalar() => read_dashboard(folder, &place)?,
            ItemKind::Dashboards => json!(place.node.to_value()).to_string().into(),
            ItemKind::People | ItemKind::Groups => place.items().iter().map(PlacedNode::to_json).collect(),
            ItemKind::Subscriptions => read_subscription(&place, project)?,
            _ => place.to_json(),
        };
        let mut item = new_item(content, &place);
        complete_tenants(&mut item, kind, tenant)?;
        items.insert(id, item);
    }
    Ok(items)
}

fn new_item(content: Value, place: &PlacedNode) -> FileItem {
    FileItem { content, place: place.clone(), named_tenants: Vec::new() }
}

fn read_dashboard(folder: &ProjectFolder, name: &PlacedNode) -> Result<Value, FileMistake> {
    let (path, text) = folder.read_named(name)?;
    if let Err(error) = serde_json::from_str::<serde::de::IgnoredAny>(&text) {
        return Err(FileMistake {
            file: path.into(),
            line: Some(error.line() as u32),
            text: format!("invalid JSON: {error}"),
        });
    }
    Ok(text.into())
}

fn add_rule_file(
    folder: &ProjectFolder,
    kind: ItemKind,
    name: &PlacedNode,
    items: &mut BTreeMap<String, FileItem>,
) -> Result<(), FileMistake> {
    let (path, text) = folder.read_named(name)?;
    let file = ruler::lint_text(&path, &text, rule_language(kind)).map_err(|error| name.mistake(error))?;
    if file.groups.is_empty() {
        return Err(name.mistake(format!("{} has no rules", path.display())));
    }
    let item = items.entry(file.namespace).or_insert_with(|| new_item(json!([]), name));
    if let Value::Array(groups) = &mut item.content {
        // As text, because JSON would lose the order of labels.
        groups.extend(file.groups.iter().map(|group| Value::String(group.to_yaml())));
    }
    Ok(())
}

/// Adds `default` where a section names no tenant, and notes the others.
fn complete_tenants(item: &mut FileItem, kind: ItemKind, default: &TenantId) -> Result<(), FileMistake> {
    for key in kind.rules().tenant_sections {
        let Some((place, content)) = item.place.get(key).zip(item.content.get_mut(key)) else { continue };
        let sections = match content {
            Value::Array(list) => list.as_mut_slice(),
            single => std::slice::from_mut(single),
        };
        for (section, place) in sections.iter_mut().zip(place.items()) {
            let Value::Object(fields) = section else { continue };
            let tenant = match place.get("tenant") {
                Some(name) => {
                    let named = parse_tenant(name.text("a tenant")?, &name)?;
                    item.named_tenants.push(named.clone());
                    named.0
                }
                None => default.clone(),
            };
            fields.insert("tenant".into(), tenant.as_str().into());
        }
    }
    for name in item.place.get("capacity_tenants").iter().flat_map(PlacedNode::items) {
        item.named_tenants.push(parse_tenant(name.text("a tenant")?, &name)?);
    }
    Ok(())
}
