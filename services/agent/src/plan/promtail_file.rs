//! Reads Promtail's file.

use super::destinations::{FileEndpoint, MAIN_DESTINATION, MainServer};
use super::own_file::read_label_names;
use super::{AgentPlan, JobGroup, switch_notes};
use agent_core::config::ConfigValue;
use agent_core::context::OutputRoute;
use model::Labels;
use std::path::PathBuf;

const DEFAULT_POSITIONS: &str = "/var/log/positions.yaml";
const IGNORED_KEYS: [(&str, &str); 6] = [
    ("server", "the agent has a status page of its own (--listen)"),
    ("limits_config", "the server limits each tenant's rate, and the agent then waits"),
    ("wal", "the agent always has a queue on disk"),
    ("global", "the agent notices changes of files at once"),
    ("options", "the agent has other metrics"),
    ("tracing", "the agent does not trace itself"),
];
const IGNORED_CLIENT_KEYS: [(&str, &str); 6] = [
    ("batchwait", "the agent sends a batch after half a second"),
    ("batchsize", "the agent splits a batch that is too large"),
    ("backoff_config", "the agent retries until the lines are stored"),
    ("drop_rate_limited_batches", "a rate limit delays only its own tenant"),
    ("timeout", "a request may take a minute"),
    ("stream_lag_labels", "the status page shows the lag of each file"),
];

pub fn read(root: &ConfigValue<'_>, server: &MainServer, plan: &mut AgentPlan) {
    IGNORED_KEYS.iter().for_each(|(key, why)| root.get(key).ignore(why));
    read_target_config(&root.get("target_config"));
    let positions = read_positions(&root.get("positions"));
    switch_notes::describe_promtail(root, server, &positions);
    plan.foreign_positions.push(positions);

    let mut group = JobGroup::new("promtail", Vec::new(), Labels::empty(), plan.own.tenants.clone());
    let own_labels = &plan.own.routes[0].stream_labels;
    let mut clients = root.get("clients").items();
    clients.extend(Some(root.get("client")).filter(ConfigValue::is_set));
    for endpoint in server.read_endpoints("promtail", clients, Some("tenant_id")) {
        group.routes.push(read_route(&endpoint, own_labels));
        group.tenants.by_namespace &= !endpoint.names_tenant;
        plan.destinations.push(endpoint.destination);
    }
    if group.routes.is_empty() {
        group.routes.push(OutputRoute { stream_labels: own_labels.clone(), ..OutputRoute::to(MAIN_DESTINATION) });
    }

    switch_notes::describe_jobs(&root.get("scrape_configs"), &group.tenants);
    group.read_log_jobs(&root.get("scrape_configs"), &plan.source_jobs());
    plan.imported.push(group);
}

/// Reads the rest of an item of `clients`.
pub fn read_route(FileEndpoint { section, destination, .. }: &FileEndpoint<'_>, own_labels: &Labels) -> OutputRoute {
    IGNORED_CLIENT_KEYS.iter().for_each(|(key, why)| section.get(key).ignore(why));
    let stream_labels = Labels::from_pairs(own_labels.iter().chain(&read_label_names(&section.get("external_labels"))));
    OutputRoute { stream_labels, ..OutputRoute::to(&destination.name) }
}

fn read_target_config(section: &ConfigValue<'_>) {
    section.get("sync_period").ignore("the agent looks for new files every second");
    if section.get("stdin").boolean() == Some(true) {
        section.get("stdin").error("the agent does not read standard input; use `ouro push`");
    }
}

/// Promtail takes a relative path from its working folder, and not from that of the file.
fn read_positions(section: &ConfigValue<'_>) -> PathBuf {
    section.get("sync_period").ignore("positions are stored together with the lines");
    section.get("ignore_invalid_yaml").boolean();
    section.get("filename").non_empty_text().unwrap_or(DEFAULT_POSITIONS).into()
}
