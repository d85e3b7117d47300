//! Reads Promtail's file.

use super::destinations::{FileEndpoint, MAIN_DESTINATION, MainServer};
use super::own_file::read_label_names;
use super::{AgentPlan, JobGroup, switch_notes};
use agent_core::config::{ConfigFile, ConfigValue};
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
/// Promtail may print these keys of a job although they are not in use.
const UNSUPPORTED_JOB_KEYS: &str = "azure_event_hubs cloudflare decompression gcplog gelf heroku_drain kafka loki_push_api \
    windows_events azure_sd_configs consul_sd_configs consulagent_sd_configs digitalocean_sd_configs \
    dockerswarm_sd_configs ec2_sd_configs gce_sd_configs marathon_sd_configs nerve_sd_configs openstack_sd_configs \
    serverset_sd_configs triton_sd_configs";

pub fn read(root: &ConfigValue<'_>, server: &MainServer, plan: &mut AgentPlan) {
    IGNORED_KEYS.iter().for_each(|(key, why)| root.get(key).ignore(why));
    read_target_config(&root.get("target_config"));
    let positions = read_positions(&root.get("positions"));
    switch_notes::describe_promtail(root, server, &positions);
    plan.foreign_positions.push(positions);

    let mut group = JobGroup::new("promtail", Vec::new(), Labels::empty(), plan.own.tenants.clone());
    let mut own_labels = plan.own.routes[0].stream_labels.clone();
    let mut clients = root.get("clients").items();
    let client = root.get("client");
    if !clients.is_empty() && client.get("url").non_empty_text().is_none() {
        // Promtail prints its flags here. Only their labels apply to the other clients.
        own_labels = Labels::from_pairs(own_labels.iter().chain(&read_printed_labels(&client.get("external_labels"))));
        client.skip();
    } else if clients.last().is_some_and(|last| last.fingerprint() == client.fingerprint()) {
        // The page `/config` shows this client in the list too.
        client.skip();
    } else if client.is_set() {
        clients.push(client);
    }
    for endpoint in server.read_endpoints("promtail", clients, Some("tenant_id")) {
        group.routes.push(read_route(&endpoint, &own_labels));
        group.tenants.by_namespace &= !endpoint.names_tenant;
        plan.destinations.push(endpoint.destination);
    }
    if group.routes.is_empty() {
        group.routes.push(OutputRoute { stream_labels: own_labels, ..OutputRoute::to(MAIN_DESTINATION) });
    }

    for job in root.get("scrape_configs").items() {
        refuse_unsupported_keys(&job);
    }
    switch_notes::describe_jobs(&root.get("scrape_configs"), &group.tenants);
    group.read_log_jobs(&root.get("scrape_configs"), &plan.source_jobs());
    plan.imported.push(group);
}

/// Reads the rest of an item of `clients`.
pub fn read_route(FileEndpoint { section, destination, .. }: &FileEndpoint<'_>, own_labels: &Labels) -> OutputRoute {
    IGNORED_CLIENT_KEYS.iter().for_each(|(key, why)| section.get(key).ignore(why));
    let labels = section.get("external_labels");
    let labels = if labels.is_section() { read_label_names(&labels) } else { read_printed_labels(&labels) };
    let stream_labels = Labels::from_pairs(own_labels.iter().chain(&labels));
    OutputRoute { stream_labels, ..OutputRoute::to(&destination.name) }
}

/// Promtail prints `external_labels` as a text with YAML in it.
fn read_printed_labels(value: &ConfigValue<'_>) -> Labels {
    if value.is_section() {
        value.ignore("this client has no URL");
        return Labels::empty();
    }
    let file = ConfigFile::parse("", value.text().unwrap_or_default());
    let labels = read_label_names(&file.root());
    for finding in file.finish() {
        value.error(finding.text);
    }
    labels
}

fn refuse_unsupported_keys(job: &ConfigValue<'_>) {
    for key in UNSUPPORTED_JOB_KEYS.split(' ') {
        let value = job.get(key);
        let is_off = match key {
            "decompression" => value.get("enabled").boolean() != Some(true),
            _ => !value.is_set() || value.is_list() && value.items().is_empty(),
        };
        if is_off { value.skip() } else { value.refuse("this key is not supported") }
    }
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
