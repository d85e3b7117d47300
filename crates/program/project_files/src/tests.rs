//! Files, and the plans that follow from them.

use crate::plan::{ApplyPlan, PlanOptions, plan_changes};
use crate::project::{ProjectFile, read_projects};
use crate::tenant_names::check_tenant_names;
use model::TenantId;
use projects::{ItemKind, ProjectListing};
use serde_json::{Value, json};

const TEMPLATE: (&str, &str) = (
    "_community.yaml",
    "limits: {retention: {logs: 48h}, max_tails: 3}
objectives:
  $project: {percent: 99.5, days: 30}
status_pages:
  $project: {title: Status of $project, applications: [{application: web, name: Website}]}",
);
const SHOP: (&str, &str) = ("shop.yaml", "template: _community.yaml\npeople: {Ada: [read]}");
const WIKI: (&str, &str) = ("wiki.yaml", "template: _community.yaml");

fn read(files: &[(&str, &str)]) -> Result<Vec<ProjectFile>, String> {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, text) in files {
        std::fs::write(folder.path().join(name), text).expect("written");
    }
    let prefix = format!("{}/", folder.path().display());
    read_projects(folder.path()).map_err(|mistakes| mistakes[0].to_string().replace(&prefix, ""))
}

fn contents(project: &ProjectFile) -> Value {
    project.items.iter().map(|(key, item)| (key.to_string(), item.content.clone())).collect()
}

/// Applies files to the records of an installation.
struct PlannedInstallation(ProjectListing);

impl PlannedInstallation {
    fn new() -> PlannedInstallation {
        PlannedInstallation(ProjectListing { is_administrator: true, ..ProjectListing::default() })
    }

    fn plan(&self, files: &[(&str, &str)], repository: &str, prunes: bool) -> Result<ApplyPlan, String> {
        let options =
            PlanOptions { repository: repository.into(), prunes, is_whole_folder: true, ..PlanOptions::default() };
        plan_changes(&read(files)?, &self.0, &options).map_err(|mistakes| mistakes[0].text.clone())
    }

    /// Returns what is deleted.
    fn apply(&mut self, files: &[(&str, &str)], repository: &str, prunes: bool) -> Vec<String> {
        let plan = self.plan(files, repository, prunes).expect("a plan");
        let mut deleted = Vec::new();
        for planned in plan.changes.into_iter().chain(plan.last_changes) {
            let key = planned.change.key;
            match planned.change.content {
                Some(record) if key.kind == ItemKind::Project => {
                    self.0.projects.insert(key.id, serde_json::from_value(record).expect("a record"));
                }
                Some(_) => {}
                None => {
                    self.0.projects.retain(|name, _| key.kind != ItemKind::Project || *name != key.id);
                    deleted.push(key.to_string());
                }
            }
        }
        deleted
    }
}

#[test]
fn a_project_overrides_its_template_and_a_tenant_its_project() {
    let text = "template: _community.yaml
tenants:
  shop:
  shop-staging: {limits: {retention: {logs: 1h}}}
limits: {retention: {logs: , metrics: 1y}}
groups: {devs: read}
objectives: {shop: null}";
    let projects = read(&[TEMPLATE, ("shop.yaml", text)]).expect("valid");
    let application = json!({"tenant": "shop", "application": "web", "name": "Website"});
    let expected = json!({
        "limits of shop": {"retention": {"logs": "48h", "metrics": "1y"}, "max_tails": 3},
        "limits of shop-staging": {"retention": {"logs": "1h", "metrics": "1y"}, "max_tails": 3},
        "group devs of shop": ["read"],
        "group devs of shop-staging": ["read"],
        "status page shop": {"title": "Status of shop", "applications": [application]},
    });
    assert_eq!(projects.iter().map(contents).collect::<Vec<_>>(), [expected]);
}

#[test]
fn a_file_from_windows_reads_like_a_clean_one() {
    let saved = format!("\u{feff}{}\r\n", SHOP.1.replace('\n', "\r\n"));
    let [clean, other] = [SHOP, ("shop.YML", &saved)].map(|file| contents(&read(&[TEMPLATE, file]).expect("valid")[0]));
    assert_eq!(clean, other);
}

#[test]
fn a_mistake_names_its_file_and_line() {
    for (text, expected) in [
        ("tenants: [shop]\ndashbords: {}", "shop.yaml:2: unknown key `dashbords`"),
        ("people:\n  Ada: read\n  Ada: edit", "shop.yaml:3: `people.Ada` is in line 2"),
        ("\ndashboards: {main: missing.json}", "shop.yaml:2: cannot read"),
        ("dashboards: {main: /etc/hostname}", "outside of the folder"),
        ("dashboards: {main: _community.yaml}", "_community.yaml:1: invalid JSON"),
        ("subscriptions:\n  team:\n    slack: https://chat.example.org/1", "shop.yaml:3: the URL is a secret"),
        ("subscriptions: {team: {slack: $OURO_TOKEN}}", "not one of this project"),
        ("tenants: []", "shop.yaml:1: a project needs a tenant"),
        ("services: [web]", "shop.yaml:1: services must be a mapping"),
        ("# nothing", "shop.yaml: the file is empty"),
    ] {
        let mistake = read(&[TEMPLATE, ("shop.yaml", text)]).err().unwrap_or_default();
        assert!(mistake.contains(expected), "{text}: {mistake}");
    }
}

#[test]
fn a_project_can_name_only_its_own_variables() {
    for (project, variable, expected) in [
        ("shop", "$CHAT_SHOP", None),
        ("shop", "$CHAT_SHOP__OPS", None),
        ("shop-eu", "$CHAT_SHOP_EU", None),
        ("shop-eu", "$CHAT_$project__OPS", None),
        ("wiki", "$CHAT_SHOP", Some("write $CHAT_WIKI,")),
        ("shop", "$CHAT_SHOP_EU", Some("write $CHAT_SHOP,")),
        ("shop", "$CHAT_SHOPPING", Some("write $CHAT_SHOP,")),
        // These names would otherwise share the variables of shop or shop-eu.
        ("Shop", "$CHAT_SHOP", Some("write $CHAT__53686F70,")),
        ("Shop", "$CHAT__53686F70", None),
        ("shop_eu", "$CHAT_SHOP_EU", Some("not one of this project")),
        ("shop--ops", "$CHAT_SHOP__OPS", Some("not one of this project")),
        ("shop-", "$CHAT_SHOP___OPS", Some("not one of this project")),
    ] {
        let template = format!("subscriptions: {{ops: {{slack: {variable}}}}}");
        let mistake = read(&[("_chat.yaml", &template), (&format!("{project}.yaml"), "template: _chat.yaml")]).err();
        assert_eq!(mistake.is_some(), expected.is_some(), "{project} {variable}: {mistake:?}");
        assert!(mistake.iter().zip(expected).all(|(text, part)| text.contains(part)), "{mistake:?}");
    }
}

#[test]
fn only_pruning_deletes_and_a_removed_project_keeps_its_limits() {
    let mut installation = PlannedInstallation::new();
    assert!(installation.apply(&[TEMPLATE, SHOP, WIKI], "", true).is_empty());
    assert!(installation.apply(&[TEMPLATE, WIKI], "", false).is_empty());
    let deleted = ["access and public pages of shop", "objective shop of shop", "status page shop", "project shop"];
    assert_eq!(installation.apply(&[TEMPLATE, WIKI], "", true), deleted);
    assert!(installation.apply(&[TEMPLATE, WIKI], "", true).is_empty());

    assert!(installation.apply(&[("wiki.yaml", "{}")], "", false).is_empty());
    let deleted = ["limits of wiki", "objective wiki of wiki", "status page wiki"];
    assert_eq!(installation.apply(&[("wiki.yaml", "{}")], "", true), deleted);
}

#[test]
fn a_renamed_file_keeps_its_tenant_and_items() {
    let text = "tenants: [shop]\npeople: {Ada: read}\nstatus_pages: {main: {title: A}}";
    let mut installation = PlannedInstallation::new();
    installation.apply(&[("shop.yaml", text)], "", false);
    assert_eq!(installation.apply(&[("store.yaml", text)], "", true), ["project shop"]);
    assert_eq!(installation.apply(&[("market.yaml", "tenants: shop")], "", false), ["project store"]);
    assert_eq!(
        installation.apply(&[("market.yaml", "tenants: shop")], "", true),
        ["person Ada of shop", "status page main"]
    );
}

#[test]
fn a_repository_leaves_the_projects_of_others_alone() {
    let mut installation = PlannedInstallation::new();
    installation.apply(&[TEMPLATE, SHOP], "teams", true);
    assert!(installation.apply(&[TEMPLATE, WIKI], "", true).is_empty());
    for (file, expected) in [
        (("store.yaml", "tenants: shop"), "the tenant shop belongs to the project shop"),
        (("store.yaml", "status_pages: {shop: {title: A}}"), "the status page shop belongs to the project shop"),
        (
            ("shop.yaml", "tenants: other"),
            "another repository or team has a project shop with other tenants; rename this file, or list them",
        ),
    ] {
        assert_eq!(installation.plan(&[TEMPLATE, WIKI, file], "", true).err().as_deref(), Some(expected));
    }
}

#[test]
fn a_second_folder_needs_a_repository() {
    let mut installation = PlannedInstallation::new();
    installation.apply(&[TEMPLATE, SHOP], "", false);
    for prunes in [false, true] {
        let mistake = installation.plan(&[TEMPLATE, WIKI], "", prunes).err().unwrap_or_default();
        assert!(mistake.starts_with("another folder has applied the project shop"), "{mistake}");
    }
    for (neighbour, is_accepted) in [("shop.yaml", true), ("blog.yaml", false)] {
        let of_one_file = PlanOptions { neighbours: [neighbour.to_owned()].into(), ..PlanOptions::default() };
        let plan = plan_changes(&read(&[TEMPLATE, WIKI]).expect("valid"), &installation.0, &of_one_file);
        assert_eq!(plan.is_ok(), is_accepted, "beside {neighbour}");
    }
    assert!(installation.apply(&[TEMPLATE, WIKI], "wikis", true).is_empty());
    assert!(installation.apply(&[], "", true).contains(&"project shop".to_owned()));
}

#[test]
fn mistyped_tenants_are_refused() {
    let tenants = ["website", "edge", "team-1"].map(|name| TenantId::new(name).expect("a name")).into();
    let listing = ProjectListing { tenants, is_administrator: true, ..ProjectListing::default() };
    for (text, expected) in [
        ("tenants: [webiste]", Some("there is no tenant webiste; did you mean website?")),
        ("tenants: [team-2, blog]", None),
        ("services: {a: {probe: {tenant: egde}}}", Some("did you mean edge?")),
        ("status_pages: {a: {capacity_tenants: [hosts]}}", Some("the tenant hosts has no project")),
        ("services: {a: {probe: {tenant: edge}, resources: {tenant: shop}}}", None),
    ] {
        let mistakes = check_tenant_names(&read(&[("shop.yaml", text)]).expect("valid"), &listing, &[].into(), false);
        assert_eq!(mistakes.len(), usize::from(expected.is_some()), "{text}");
        assert!(mistakes.iter().zip(expected).all(|(mistake, part)| mistake.text.contains(part)), "{mistakes:?}");
    }
}
