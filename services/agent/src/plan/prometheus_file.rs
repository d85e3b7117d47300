//! Reads Prometheus's file, and those that it includes.

use super::destinations::{FileEndpoint, MAIN_DESTINATION, MainServer};
use super::{AgentPlan, JobGroup, PlanReader, switch_notes};
use agent_core::config::ConfigValue;
use agent_core::context::OutputRoute;
use agent_sources::scraper::ScrapeDefaults;
use model::Labels;

const IGNORED_KEYS: [(&str, &str); 7] = [
    ("rule_files", "the server evaluates rules; upload them with `ouro rules`"),
    ("alerting", "the server sends notifications"),
    ("remote_read", "the agent answers no queries"),
    ("storage", "the agent stores nothing but its queue"),
    ("otlp", "the server translates OTLP"),
    ("tracing", "the agent does not trace itself"),
    ("runtime", "these are settings of Go"),
];
const IGNORED_WRITE_KEYS: [(&str, &str); 6] = [
    ("failed_request_logging", "failures are in the agent's log and on its status page"),
    ("queue_config", "the agent has its own queue on disk"),
    ("metadata_config", "the agent sends metadata with the samples"),
    ("remote_timeout", "a request may take a minute"),
    ("protobuf_message", "the agent sends remote write 1.0"),
    ("round_robin_dns", "the agent keeps its connections"),
];

pub(super) fn read(root: &ConfigValue<'_>, server: &MainServer, plan: &mut AgentPlan, reader: &mut PlanReader<'_>) {
    IGNORED_KEYS.iter().for_each(|(key, why)| root.get(key).ignore(why));
    let defaults = ScrapeDefaults::read(&root.get("global"));
    let external_labels = Labels::from_pairs(plan.own.external_labels.iter().chain(&defaults.external_labels));
    let mut group = JobGroup::new("prometheus", Vec::new(), external_labels, plan.own.tenants.clone());
    let writes = root.get("remote_write").items();
    for endpoint in server.read_endpoints("prometheus", writes, None) {
        group.routes.push(read_route(&endpoint));
        group.tenants.by_namespace &= !endpoint.names_tenant;
        plan.destinations.push(endpoint.destination);
    }
    if group.routes.is_empty() {
        group.routes.push(OutputRoute::to(MAIN_DESTINATION));
    }

    switch_notes::describe_prometheus(root, server);
    switch_notes::describe_jobs(&root.get("scrape_configs"), &group.tenants);
    group.read_scrape_jobs(&root.get("scrape_configs"), &defaults, &plan.kubernetes);
    let patterns = root.get("scrape_config_files").items();
    for path in patterns.iter().filter_map(ConfigValue::path).flat_map(|pattern| settings::matching_files(&pattern)) {
        reader.read_file(&path, |_, root| {
            switch_notes::describe_jobs(&root.get("scrape_configs"), &group.tenants);
            group.read_scrape_jobs(&root.get("scrape_configs"), &defaults, &plan.kubernetes)
        });
    }
    plan.imported.push(group);
}

/// Reads the rest of an item of `remote_write`.
pub fn read_route(FileEndpoint { section, destination, .. }: &FileEndpoint<'_>) -> OutputRoute {
    IGNORED_WRITE_KEYS.iter().for_each(|(key, why)| section.get(key).ignore(why));
    for key in ["send_exemplars", "send_native_histograms"].map(|key| section.get(key)) {
        if key.boolean() == Some(false) {
            key.ignore("the agent sends all that it scrapes");
        }
    }
    let sample_rules = section.get("write_relabel_configs").relabel_rules();
    OutputRoute { sample_rules, ..OutputRoute::to(&destination.name) }
}
