//! Combines the file of a project with its template, and with the sections of its tenants.

use crate::folder::{ProjectFolder, list_files, parse_yaml};
use crate::mistake::{FileMistake, PlacedNode};
use crate::sections::{FileItem, parse_tenant, read_section};
use model::TenantId;
use projects::{ItemKey, ItemKind, ItemReach};
use serde_json::Value;
use settings::yaml::YamlNode;
use std::collections::BTreeMap;
use std::path::Path;

const MAX_NAME_BYTES: usize = 64;
/// In a template, it stands for the name of the project.
const NAME_VARIABLE: &str = "$project";
const OWN_KEYS: [&str; 2] = ["template", "tenants"];

pub struct ProjectFile {
    /// That of the file, without its ending.
    pub name: String,
    pub root: PlacedNode,
    /// Not empty. Each has the place that names it.
    pub tenants: Vec<(TenantId, PlacedNode)>,
    pub items: BTreeMap<ItemKey, FileItem>,
}

pub fn is_project_name(name: &str) -> bool {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    is_plain && !name.starts_with('_') && (1..=MAX_NAME_BYTES).contains(&name.len())
}

/// Reads a file, or all that lie directly in a folder. Returns the projects in the order of their names.
pub fn read_projects(path: &Path) -> Result<Vec<ProjectFile>, Vec<FileMistake>> {
    let (folder, files) = list_files(path).map_err(|error| vec![FileMistake::of_file(path, error)])?;
    let mut projects: Vec<ProjectFile> = Vec::new();
    let mut mistakes = Vec::new();
    for file in files {
        match folder.read_yaml(&file).and_then(|root| parse_project(&folder, &root)) {
            Ok(project) if projects.iter().any(|other| other.name == project.name) => {
                mistakes.push(FileMistake::of_file(&file, format!("another file has the project {}", project.name)));
            }
            Ok(project) => projects.push(project),
            Err(mistake) => mistakes.push(mistake),
        }
    }
    if mistakes.is_empty() { Ok(projects) } else { Err(mistakes) }
}

/// Returns the number of items of a project that names no other file. For fuzzing.
#[doc(hidden)]
pub fn parse_project_text(text: &str) -> Option<usize> {
    let root = parse_yaml(Path::new("shop.yaml"), text).ok()?;
    Some(parse_project(&ProjectFolder::default(), &root).ok()?.items.len())
}

fn parse_project(folder: &ProjectFolder, root: &PlacedNode) -> Result<ProjectFile, FileMistake> {
    let name = root.file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    if !is_project_name(&name) {
        let why = format!("the name of a project's file has 1 to {MAX_NAME_BYTES} letters, digits, - and _");
        return Err(FileMistake::of_file(&root.file, why));
    }
    // A failed generator or download leaves an empty file, and pruning would then delete all its items.
    if root.node.is_null() {
        return Err(FileMistake::of_file(&root.file, "the file is empty; for a project without items, write {}"));
    }

    let mut layers = Vec::new();
    if let Some(template) = root.get("template") {
        let mut template = folder.read_named_yaml(&template)?;
        if let Some(nested) = template.get("template") {
            return Err(nested.mistake("a template cannot have a template"));
        }
        if template.node.is_null() {
            return Err(FileMistake::of_file(&template.file, "the template is empty"));
        }
        insert_name(&mut template.node, &name);
        layers.push(template);
    }
    layers.push(root.clone());

    let mut project = ProjectFile { name, root: root.clone(), tenants: Vec::new(), items: BTreeMap::new() };
    match layers.iter().rev().find_map(|layer| layer.get("tenants")) {
        Some(tenants) => project.read_tenants(&tenants)?,
        None => project.tenants.push(parse_tenant(&project.name, root)?),
    }
    for layer in &layers {
        project.add_layer(folder, layer)?;
    }
    Ok(project)
}

fn insert_name(node: &mut YamlNode, name: &str) {
    node.text = node.text.replace(NAME_VARIABLE, name);
    for item in node.items_mut() {
        insert_name(item, name);
    }
    for (key, value) in node.entries_mut() {
        insert_name(key, name);
        insert_name(value, name);
    }
}

impl ProjectFile {
    fn read_tenants(&mut self, tenants: &PlacedNode) -> Result<(), FileMistake> {
        if tenants.is_list() || tenants.node.is_scalar() {
            for item in tenants.items() {
                self.tenants.push(parse_tenant(item.text("a tenant")?, &item)?);
            }
        } else {
            for (name, sections) in tenants.entries("tenants")? {
                self.tenants.push(parse_tenant(&name, &sections)?);
            }
        }
        if self.tenants.is_empty() {
            return Err(tenants.mistake("a project needs a tenant"));
        }
        Ok(())
    }

    fn add_layer(&mut self, folder: &ProjectFolder, layer: &PlacedNode) -> Result<(), FileMistake> {
        let all = Vec::from_iter(self.tenants.iter().map(|(tenant, _)| tenant.clone()));
        self.add_sections(folder, layer, &all, &OWN_KEYS)?;
        let Some(tenants) = layer.get("tenants") else { return Ok(()) };
        for tenant in &all {
            if !tenants.is_list()
                && let Some(sections) = tenants.get(tenant.as_str())
            {
                self.add_sections(folder, &sections, std::slice::from_ref(tenant), &[])?;
            }
        }
        Ok(())
    }

    fn add_sections(
        &mut self,
        folder: &ProjectFolder,
        sections: &PlacedNode,
        tenants: &[TenantId],
        other_keys: &[&str],
    ) -> Result<(), FileMistake> {
        for (name, section) in sections.entries("a project")? {
            if other_keys.contains(&name.as_str()) {
                continue;
            }
            let Some(kind) = ItemKind::SECTIONS.into_iter().find(|kind| kind.rules().section == name) else {
                let known = other_keys.iter().copied().chain(ItemKind::SECTIONS.map(|kind| kind.rules().section));
                return Err(
                    section.mistake(format!("unknown key `{name}` (known: {})", Vec::from_iter(known).join(", ")))
                );
            };
            for (id, item) in read_section(folder, kind, &section, &self.name, &tenants[0])? {
                let keys = match kind.rules().reach {
                    ItemReach::EachTenant => tenants.iter().map(|own| ItemKey::of_tenant(kind, own, &id)).collect(),
                    ItemReach::FirstTenant => vec![ItemKey::of_tenant(kind, &tenants[0], &id)],
                    ItemReach::Installation => vec![ItemKey::of_installation(kind, &id)],
                };
                for key in keys {
                    self.add_item(key, item.clone());
                }
            }
        }
        Ok(())
    }

    /// Limits add to the former ones. Any other item replaces it, and an empty one drops it.
    fn add_item(&mut self, key: ItemKey, mut item: FileItem) {
        if let Some(former) = self.items.remove(&key)
            && key.kind == ItemKind::Limits
        {
            item.content = merge_sections(former.content, item.content);
        }
        if !item.content.is_null() {
            self.items.insert(key, item);
        }
    }
}

fn merge_sections(former: Value, own: Value) -> Value {
    match (former, own) {
        (Value::Object(mut all), Value::Object(own)) => {
            for (name, value) in own {
                let inherited = all.remove(&name).unwrap_or_default();
                all.insert(name, merge_sections(inherited, value));
            }
            Value::Object(all)
        }
        // As in the settings, a list of rules adds to the inherited one, so that no project drops a redaction.
        (Value::Array(mut all), Value::Array(own)) => {
            all.retain(|inherited| !own.contains(inherited));
            all.extend(own);
            Value::Array(all)
        }
        // An empty value must not drop the retention of a template.
        (former, Value::Null) => former,
        (_, own) => own,
    }
}
