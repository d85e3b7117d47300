//! `ouro projects`: lists the projects, and writes the present state as their files.

use crate::difference::format_yaml;
use crate::project::is_project_name;
use crate::rules::{SavedRules, rule_language};
use crate::server::{MAX_CONCURRENT_REQUESTS, PROJECTS_PATH, fetch_listing};
use crate::subscriptions::list_subscriptions;
use anyhow::{Context, ensure};
use client::ConnectionArgs;
use client::http::ApiClient;
use futures::{StreamExt, TryStreamExt, stream};
use model::TenantId;
use projects::{ItemKey, ItemKind, ItemReach, ListedItem, ProjectListing};
use serde_json::{Map, Value, json};
use settings::yaml::YamlValue;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// With a number, it is still the name of a project.
const MAX_STEM_CHARS: usize = 56;

#[derive(Debug, clap::Subcommand)]
pub enum ProjectsSubcommand {
    /// List the projects that files have declared, with their tenants.
    List(ConnectionArgs),
    /// Write what the tenants have now as the files that `ouro apply` takes. They hold no secrets.
    Export {
        /// A new or empty folder.
        folder: PathBuf,
        #[command(flatten)]
        server: ConnectionArgs,
    },
}

/// The sections of one tenant, in the order of their kinds.
type TenantSections = Vec<(String, Value)>;

#[derive(Default)]
struct ExportedProject {
    tenants: Vec<TenantId>,
    pages: Map<String, Value>,
    /// Otherwise it is written only if it has an item.
    has_record: bool,
}

pub async fn run_projects_command(command: ProjectsSubcommand) -> anyhow::Result<()> {
    match command {
        ProjectsSubcommand::Export { folder, server } => export_projects(&ApiClient::new(&server)?, &folder).await,
        ProjectsSubcommand::List(server) => {
            for (name, record) in fetch_listing(&ApiClient::new(&server)?).await?.projects {
                let tenants = Vec::from_iter(record.tenants.iter().map(TenantId::as_str)).join(", ");
                let origin =
                    if record.repository.is_empty() { String::new() } else { format!(" in {}", record.repository) };
                println!("{name}: {tenants} (from {}{origin})", record.file);
            }
            Ok(())
        }
    }
}

async fn export_projects(client: &ApiClient, folder: &Path) -> anyhow::Result<()> {
    let is_empty = std::fs::read_dir(folder).map_or(true, |mut entries| entries.next().is_none());
    ensure!(is_empty, "{} is not empty; name a new folder", folder.display());
    std::fs::create_dir_all(folder).with_context(|| format!("cannot create {}", folder.display()))?;

    let listing = fetch_listing(client).await?;
    let pages = list_items(client, ItemKind::StatusPages, None).await?;
    let projects = divide_into_projects(&listing, pages);
    let writes = projects.iter().map(|(name, project)| write_project(client, folder, name, project));
    let written: Vec<bool> = stream::iter(writes).buffered(MAX_CONCURRENT_REQUESTS).try_collect().await?;
    println!("projects written to {}: {}", folder.display(), written.iter().filter(|is_written| **is_written).count());
    Ok(())
}

/// A tenant without a project gets one of its own. A page without one goes to that of the first tenant that it shows.
fn divide_into_projects(listing: &ProjectListing, pages: Vec<ListedItem>) -> BTreeMap<String, ExportedProject> {
    let mut projects = BTreeMap::new();
    let mut owners = BTreeMap::new();
    for (name, record) in listing.projects.iter().filter(|(_, record)| !record.tenants.is_empty()) {
        let tenants = Vec::from_iter(record.tenants.iter().cloned());
        owners.extend(tenants.iter().map(|tenant| (tenant.clone(), name.clone())));
        projects.insert(name.clone(), ExportedProject { tenants, has_record: true, ..ExportedProject::default() });
    }

    let mut names = BTreeSet::from_iter(projects.keys().map(|name| name.to_lowercase()));
    let shown = Vec::from_iter(pages.iter().map(|page| find_first_tenant(&page.content)));
    for tenant in listing.tenants.iter().chain(shown.iter().flatten()) {
        if !owners.contains_key(tenant) {
            let name = choose_file_name(tenant.as_str(), &mut names);
            owners.insert(tenant.clone(), name.clone());
            projects.insert(name, ExportedProject { tenants: vec![tenant.clone()], ..ExportedProject::default() });
        }
    }

    for (page, first_tenant) in pages.into_iter().zip(shown) {
        let key = ItemKey::of_installation(ItemKind::StatusPages, &page.id);
        let declaring =
            listing.projects.iter().find(|(name, record)| record.items.contains(&key) && projects.contains_key(*name));
        let owner = declaring.map(|(name, _)| name).or(first_tenant.and_then(|tenant| owners.get(&tenant)));
        if let Some(project) = owner.and_then(|name| projects.get_mut(name)) {
            project.pages.insert(page.id, page.content);
        }
    }
    projects
}

fn find_first_tenant(page: &Value) -> Option<TenantId> {
    let sections = ItemKind::StatusPages.rules().tenant_sections.iter();
    let mut names = sections
        .map(|section| &page[section][0]["tenant"])
        .chain([&page["lookup"]["tenant"], &page["capacity_tenants"][0]]);
    TenantId::new(names.find_map(Value::as_str)?).ok()
}

/// `taken` is in lower case, because some file systems ignore case.
fn choose_file_name(text: &str, taken: &mut BTreeSet<String>) -> String {
    let plain = text.chars().map(|one| if one.is_ascii_alphanumeric() || one == '_' { one } else { '-' });
    let mut stem = String::from_iter(plain.take(MAX_STEM_CHARS));
    if !is_project_name(&stem) {
        stem.insert(0, 'x');
    }
    let mut name = stem.clone();
    let mut number = 1;
    while !taken.insert(name.to_lowercase()) {
        number += 1;
        name = format!("{stem}-{number}");
    }
    name
}

/// Returns whether it has a file.
async fn write_project(
    client: &ApiClient,
    folder: &Path,
    name: &str,
    project: &ExportedProject,
) -> anyhow::Result<bool> {
    let mut files = BTreeSet::new();
    let mut by_tenant = Vec::new();
    for tenant in &project.tenants {
        let sections = read_sections(client, tenant, &mut SideFiles { folder, project: name, taken: &mut files }).await;
        by_tenant.push((tenant.to_string(), sections.with_context(|| format!("cannot read the tenant {tenant}"))?));
    }
    if !project.has_record && project.pages.is_empty() && by_tenant.iter().all(|(_, sections)| sections.is_empty()) {
        return Ok(false);
    }

    let mut root = Vec::new();
    if let [(tenant, sections)] = &by_tenant[..] {
        root.push(("tenants".to_owned(), YamlValue::List(vec![YamlValue::Text(tenant.clone())])));
        root.extend(to_entries(sections)?);
    } else {
        let mut tenants = Vec::new();
        for (tenant, sections) in &by_tenant {
            tenants.push((tenant.clone(), YamlValue::Map(to_entries(sections)?)));
        }
        root.push(("tenants".to_owned(), YamlValue::Map(tenants)));
    }
    if !project.pages.is_empty() {
        root.extend(to_entries(&[("status_pages".to_owned(), Value::Object(project.pages.clone()))])?);
    }
    write_file(&folder.join(format!("{name}.yaml")), &format_yaml(&YamlValue::Map(root)))?;
    Ok(true)
}

fn to_entries(sections: &[(String, Value)]) -> serde_json::Result<Vec<(String, YamlValue)>> {
    sections.iter().map(|(name, section)| Ok((name.clone(), serde_json::from_value(section.clone())?))).collect()
}

/// The dashboards and rules of a project, which lie in a folder of its name.
struct SideFiles<'a> {
    folder: &'a Path,
    project: &'a str,
    taken: &'a mut BTreeSet<String>,
}

impl SideFiles<'_> {
    /// Returns the path as the project's file names it.
    fn write(&mut self, name: &str, ending: &str, text: &str) -> anyhow::Result<Value> {
        let path = format!("{}/{}.{ending}", self.project, choose_file_name(name, self.taken));
        std::fs::create_dir_all(self.folder.join(self.project))?;
        write_file(&self.folder.join(&path), text)?;
        Ok(path.into())
    }
}

async fn read_sections(
    client: &ApiClient,
    tenant: &TenantId,
    files: &mut SideFiles<'_>,
) -> anyhow::Result<TenantSections> {
    let mut sections = TenantSections::new();
    for kind in ItemKind::SECTIONS.into_iter().filter(|kind| kind.rules().reach != ItemReach::Installation) {
        let section = match kind {
            ItemKind::Subscriptions => Value::Object(list_subscriptions(client, files.project, tenant).await?),
            ItemKind::Rules | ItemKind::LogRules => {
                let mut paths = Vec::new();
                for (namespace, groups) in
                    SavedRules::fetch(&client.for_tenant(tenant), rule_language(kind)).await?.namespaces
                {
                    let file = BTreeMap::from([("groups", groups)]);
                    let text = format!("namespace: {}\n{}", json!(namespace), settings::yaml::to_string(&file));
                    paths.push(files.write(&namespace, "yaml", &text)?);
                }
                Value::Array(paths)
            }
            _ => {
                let mut items = Map::new();
                for ListedItem { id, mut content } in list_items(client, kind, Some(tenant)).await? {
                    if let (ItemKind::Dashboards, Some(text)) = (kind, content.as_str()) {
                        content = files.write(&id, "json", text)?;
                    }
                    items.insert(id, content);
                }
                if kind == ItemKind::Limits { items.remove("").unwrap_or(json!({})) } else { Value::Object(items) }
            }
        };
        if section != json!({}) && section != json!([]) {
            sections.push((kind.rules().section.to_owned(), section));
        }
    }
    Ok(sections)
}

async fn list_items(client: &ApiClient, kind: ItemKind, tenant: Option<&TenantId>) -> anyhow::Result<Vec<ListedItem>> {
    let mut params = vec![("kind", kind.rules().section.to_owned())];
    params.extend(tenant.map(|tenant| ("tenant", tenant.to_string())));
    client.get_json(&format!("{PROJECTS_PATH}/items"), &params).await
}

fn write_file(path: &Path, text: &str) -> anyhow::Result<()> {
    std::fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}
