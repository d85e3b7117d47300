//! `ouro services`: lists a tenant's services, and keeps them in a file.

use crate::args::{ConnectionArgs, ShowArgs};
use crate::output::json_output::fetch_or_print;
use crate::output::print_warnings;
use crate::output::table::format_table;
use anyhow::{Context, bail};
use client::http::ApiClient;
use project_files::{format_yaml, save_items};
use projects::{ItemChange, ItemKey, ItemKind};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use services::{RequestChoice, ServiceDeclaration, ServiceDeclarations};
use settings::yaml::{self, YamlLimits};
use std::collections::BTreeMap;
use std::path::PathBuf;

const SERVICES_PATH: &str = "/api/v1/ouro/services";
const UNKNOWN: &str = "unknown";
const PROPOSAL_ADVICE: &str = "# If one of these passes requests on to another, keep only one of the two.";

#[derive(Debug, clap::Subcommand)]
pub enum ServicesSubcommand {
    /// List the tenant's declared services with their public health, requests, core hours and problems.
    List(ShowArgs),
    /// Print the tenant's declared services as the YAML that `apply` takes.
    Export(ServiceExportArgs),
    /// Save the services of a file, all or none.
    Apply(ServiceApplyArgs),
}

#[derive(Debug, clap::Args)]
pub struct ServiceExportArgs {
    /// Print Ouro's proposals for the tenant's sources instead.
    #[arg(long)]
    proposals: bool,
    #[command(flatten)]
    server: ConnectionArgs,
}

#[derive(Debug, clap::Args)]
pub struct ServiceApplyArgs {
    /// The YAML file.
    file: PathBuf,
    /// Also delete the declared services that the file does not have.
    #[arg(long)]
    prune: bool,
    #[command(flatten)]
    server: ConnectionArgs,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct ServiceFile {
    services: Option<ServiceDeclarations>,
}

#[derive(Deserialize)]
struct ServiceRows {
    services: Vec<ServiceRow>,
}

#[derive(Deserialize)]
struct ServiceRow {
    name: String,
    declaration: ServiceDeclaration,
    state: Option<String>,
    yesterday: ServedDay,
    today: ServedDay,
    resources: Option<UsedDays>,
    problems: Vec<String>,
}

#[derive(Deserialize)]
struct UsedDays {
    yesterday: UsedDay,
}

#[derive(Deserialize)]
struct UsedDay {
    core_hours: Option<f64>,
    memory_gib_hours: Option<f64>,
}

#[derive(Deserialize)]
struct ServedDay {
    requests: u64,
    request_sources: Vec<String>,
    availability: Option<f64>,
}

#[derive(Deserialize)]
struct ProposedSites {
    sites: Vec<ProposedSite>,
}

#[derive(Deserialize)]
struct ProposedSite {
    name: String,
    sources: Vec<ProposedSource>,
    proposal: Option<ServiceDeclaration>,
}

#[derive(Deserialize)]
struct ProposedSource {
    choice: RequestChoice,
    yesterday: ServedDay,
    today: ServedDay,
}

pub async fn run_services_command(command: ServicesSubcommand) -> anyhow::Result<()> {
    match command {
        ServicesSubcommand::List(show) => list_services(&show).await,
        ServicesSubcommand::Export(args) => export_services(&args).await,
        ServicesSubcommand::Apply(args) => apply_services(&args).await,
    }
}

async fn list_services(show: &ShowArgs) -> anyhow::Result<()> {
    let Some(ServiceRows { services }) = fetch_or_print(show, SERVICES_PATH).await? else { return Ok(()) };
    if services.is_empty() {
        eprintln!("{} has no declared services; see `ouro services export --proposals`", show.server.describe_tenant());
        return Ok(());
    }

    print!("{}", format_services(&services));
    Ok(())
}

fn format_services(services: &[ServiceRow]) -> String {
    let shows_resources = services.iter().any(|service| service.resources.is_some());
    let mut header = vec!["SERVICE", "STATE", "REQUESTS YESTERDAY", "REQUESTS TODAY", "AVAILABLE TODAY"];
    if shows_resources {
        header.extend(["CORE HOURS YESTERDAY", "GIB HOURS YESTERDAY"]);
    }
    header.push("SOURCE");

    let mut rows = Vec::new();
    for service in services {
        let mut row = vec![
            service.name.clone(),
            service.state.as_deref().unwrap_or(UNKNOWN).to_owned(),
            service.yesterday.format_requests(),
            service.today.format_requests(),
            service.today.format_availability(),
        ];
        if shows_resources {
            let used = service.resources.as_ref().map(|days| &days.yesterday);
            row.push(format_hours(used.and_then(|day| day.core_hours)));
            row.push(format_hours(used.and_then(|day| day.memory_gib_hours)));
        }
        row.push(describe_sources(&service.declaration));
        rows.push(row);
    }

    let mut text = format_table(&header, &rows);
    for problem in list_problems(services) {
        text += &format!("{problem}\n");
    }
    text
}

fn list_problems(services: &[ServiceRow]) -> Vec<String> {
    let mut all = Vec::new();
    for ServiceRow { name, problems, .. } in services {
        all.extend(problems.iter().map(|problem| format!("{name}: {problem}")));
    }
    all
}

fn format_hours(hours: Option<f64>) -> String {
    hours.map_or(UNKNOWN.to_owned(), |hours| format!("{hours:.2}"))
}

impl ServedDay {
    fn format_requests(&self) -> String {
        if self.request_sources.is_empty() { UNKNOWN.to_owned() } else { self.requests.to_string() }
    }

    /// Rounds down, so that a day with failures never shows 100%. The small addend undoes errors of floats.
    fn format_availability(&self) -> String {
        let Some(share) = self.availability else { return UNKNOWN.to_owned() };
        format!("{}%", (share * 100_000.0 + 1e-9).floor() / 1000.0)
    }
}

fn describe_sources(declaration: &ServiceDeclaration) -> String {
    let mut parts = Vec::new();
    if let Some(requests) = &declaration.requests {
        parts.push(describe_requests(requests));
    }
    if let Some(probe) = &declaration.probe {
        parts.push(format!("probe of {} in {}", join_names(&probe.applications, &probe.targets), probe.tenant));
    }
    if let Some(resources) = &declaration.resources {
        let kind = if resources.hosts.is_empty() { "pods of" } else { "hosts" };
        parts.push(format!("{kind} {} in {}", resources.names().join(", "), resources.tenant));
    }
    parts.join("; ")
}

fn describe_requests(choice: &RequestChoice) -> String {
    let selection = match choice {
        RequestChoice::Lines { applications, sites, .. } => {
            format!("access lines of {}", join_names(applications, sites))
        }
        RequestChoice::Metric { metric, applications, .. } => format!("{metric} of {}", applications.join(", ")),
        RequestChoice::Spans { applications, .. } => format!("spans of {}", applications.join(", ")),
        RequestChoice::Rule { metric, labels, .. } => {
            let conditions = String::from_iter(labels.iter().map(|(name, value)| format!(" {name}={value}")));
            format!("exact rule {metric}{conditions}")
        }
    };
    format!("{selection} in {}", choice.tenant())
}

fn join_names(applications: &[String], sites: &[String]) -> String {
    [applications, sites].concat().join(", ")
}

async fn export_services(args: &ServiceExportArgs) -> anyhow::Result<()> {
    let client = ApiClient::new(&args.server)?;
    let text = if args.proposals {
        let ProposedSites { sites } = client.get_json(&format!("{SERVICES_PATH}/candidates"), &[]).await?;
        format_proposals(&sites)
    } else {
        format_yaml(&ServiceFile { services: Some(fetch_declarations(&client).await?) })
    };
    printing::print_document(&text);
    Ok(())
}

/// Each has its requests in a comment, by which a reader can tell a proxy and the site behind it.
fn format_proposals(sites: &[ProposedSite]) -> String {
    let mut entries = String::new();
    for ProposedSite { name, sources, proposal } in sites {
        let Some(proposal) = proposal else { continue };
        if let Some(source) = sources.iter().find(|source| Some(&source.choice) == proposal.requests.as_ref()) {
            let yesterday = source.yesterday.format_requests();
            let today = source.today.format_requests();
            entries += &format!("  # Requests yesterday: {yesterday}; today: {today}.\n");
        }
        for line in format_yaml(&BTreeMap::from([(name, proposal)])).lines() {
            entries += &format!("  {line}\n");
        }
    }

    if entries.is_empty() {
        return "# No requests were counted yesterday or today.\nservices:\n".to_owned();
    }
    format!("{PROPOSAL_ADVICE}\nservices:\n{entries}")
}

async fn fetch_declarations(client: &ApiClient) -> anyhow::Result<ServiceDeclarations> {
    let ServiceRows { services } = client.get_json(SERVICES_PATH, &[]).await?;
    Ok(services.into_iter().map(|service| (service.name, service.declaration)).collect())
}

async fn apply_services(args: &ServiceApplyArgs) -> anyhow::Result<()> {
    let file = args.file.display();
    let text = std::fs::read_to_string(&args.file).with_context(|| format!("cannot read {file}"))?;
    let wanted = parse_services(&text).with_context(|| file.to_string())?;

    let client = ApiClient::new(&args.server)?;
    let tenant = find_tenant(&args.server, &client).await?;
    let mut contents = BTreeMap::from_iter(wanted.into_iter().map(|(name, service)| (name, Some(json!(service)))));
    if args.prune {
        for name in fetch_declarations(&client).await?.into_keys() {
            contents.entry(name).or_default();
        }
    }
    let tenant = model::TenantId::new(&tenant)?;
    let mut changes = Vec::new();
    for (name, content) in contents {
        let key = ItemKey::of_tenant(ItemKind::Services, &tenant, &name);
        changes.push(ItemChange { key, project: String::new(), content });
    }
    changes.sort_by_key(|change| change.content.is_none());

    // On an open server, a request that names a tenant in its header has no rights for the tenants of the sources.
    let for_all = ApiClient::new(&ConnectionArgs { tenant: None, ..args.server.clone() })?;
    let differences = save_items(&for_all, &changes).await?;
    let text = String::from_iter(differences.iter().map(|one| one.format(&one.name)));
    print!("{}", if text.is_empty() { "no changes\n" } else { &text });
    // The services are saved, so a failure here is no failure of the command.
    match client.get_json(SERVICES_PATH, &[]).await {
        Ok(ServiceRows { services }) => print_warnings(&list_problems(&services)),
        Err(error) => print_warnings(&[format!("cannot check the saved services: {error}")]),
    }
    Ok(())
}

fn parse_services(text: &str) -> anyhow::Result<ServiceDeclarations> {
    let node = yaml::parse(text, YamlLimits::FILE)?;
    node.check_keys()?;
    // A failed generator or download leaves an empty file, and `--prune` would then delete all services.
    node.deserialize::<ServiceFile>()?.services.context("it has no services; to declare none, write `services: {}`")
}

/// Changes name their tenant in the body, so the server cannot take it from the token.
async fn find_tenant(server: &ConnectionArgs, client: &ApiClient) -> anyhow::Result<String> {
    if let Some(tenant) = server.tenant_name() {
        return Ok(tenant.to_owned());
    }
    let caller: Value = client.get_json("/api/v1/ouro/whoami", &[]).await?;
    let tenants = Vec::from_iter(caller["grants"]["tenants"].as_object().into_iter().flat_map(|all| all.keys()));
    let [only] = tenants[..] else { bail!("the token is not for exactly one tenant; name one with --tenant") };
    Ok(only.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_must_say_which_services_there_are() {
        let probe = "{probe: {tenant: a, targets: [b]}}";
        for (text, expected) in [
            ("services: {}".to_owned(), "0 services"),
            (format!("services: {{www: {probe}}}"), "1 services"),
            (String::new(), "it has no services"),
            ("services:".to_owned(), "it has no services"),
            (format_proposals(&[]), "it has no services"),
            (format!("www: {probe}"), "www"),
            ("services: {www: {request: {}}}".to_owned(), "request"),
            (format!("services: {{www: {probe}, www: {probe}}}"), "www"),
        ] {
            let found =
                parse_services(&text).map_or_else(|error| error.to_string(), |all| format!("{} services", all.len()));
            assert!(found.contains(expected), "{text}: {found}");
        }
    }

    #[test]
    fn hours_that_were_not_measured_are_listed_as_unknown() {
        let day = json!({"requests": 0, "request_sources": [], "availability": null});
        let row = json!({
            "name": "db", "declaration": {"resources": {"tenant": "ops", "namespaces": ["a", "b"]}}, "state": null,
            "yesterday": day, "today": day, "problems": [],
            "resources": {"yesterday": {"core_hours": 1.5, "memory_gib_hours": null}},
        });
        let text = format_services(&[serde_json::from_value(row).expect("a row")]);
        let words = Vec::from_iter(text.split_whitespace()).join(" ");
        assert!(words.ends_with("unknown 1.50 unknown pods of a, b in ops"), "{text}");
    }

    #[test]
    fn proposals_with_any_name_can_be_applied() {
        for name in ["www", "404", "true", "a: b # c", "two\nlines", "a\u{202e}b"] {
            let choice = json!({"source": "lines", "tenant": "7", "applications": [name]});
            let day = json!({"requests": 12, "request_sources": ["lines"], "availability": null});
            let sources = json!([{"choice": choice, "yesterday": day, "today": day}]);
            let sites = json!([
                {"name": name, "sources": sources, "proposal": {"requests": choice}},
                {"name": "rule", "sources": [], "proposal": null},
            ]);

            let text = format_proposals(&serde_json::from_value::<Vec<ProposedSite>>(sites).expect("sites"));
            assert!(text.contains("# Requests yesterday: 12; today: 12.") && !text.contains('\u{202e}'), "{text}");
            assert_eq!(json!(parse_services(&text).expect(&text)), json!({name: {"requests": choice}}));
        }
    }
}
