//! Reads `pipelines`: jobs with destinations of their own. Alloy's file is translated into these.

use super::destinations::{FileEndpoint, MainServer};
use super::own_file::read_label_names;
use super::{AgentPlan, Fingerprinted, JobGroup, prometheus_file, promtail_file, switch_notes};
use agent_core::config::ConfigValue;
use agent_core::context::OutputRoute;
use agent_sources::host_metrics::HostMetrics;
use agent_sources::scraper::ScrapeDefaults;
use model::Labels;

pub fn read(list: &ConfigValue<'_>, server: &MainServer, defaults: &ScrapeDefaults, plan: &mut AgentPlan) {
    for section in list.items() {
        let name = format!("pipeline {}", section.get("name").required_text().unwrap_or_default());
        if plan.imported.iter().any(|group| group.name == name) {
            section.get("name").error("another pipeline has this name");
        }
        let mut group = JobGroup::new(&name, Vec::new(), Labels::empty(), plan.own.tenants.clone());
        group.tenants.by_namespace = false;

        if section.get("logs").is_written() {
            read_logs(&section, server, &mut group, plan);
        } else {
            let labels = read_label_names(&section.get("external_labels"));
            group.external_labels = Labels::from_pairs(plan.own.external_labels.iter().chain(&labels));
            let endpoints = read_endpoints(&section.get("remote_write"), None, server, plan);
            group.routes = endpoints.iter().map(prometheus_file::read_route).collect();
            group.host_metrics = Fingerprinted::read(section.get("host_metrics").feature(false), HostMetrics::read);
            switch_notes::describe_jobs(&section.get("metrics"), &group.tenants);
            group.read_scrape_jobs(&section.get("metrics"), defaults, &plan.kubernetes);
        }
        plan.imported.push(group);
    }
}

fn read_logs(section: &ConfigValue<'_>, server: &MainServer, group: &mut JobGroup, plan: &mut AgentPlan) {
    let endpoints = read_endpoints(&section.get("clients"), Some("tenant_id"), server, plan);
    let OutputRoute { stream_labels, .. } = &plan.own.routes[0];
    group.routes = endpoints.iter().map(|endpoint| promtail_file::read_route(endpoint, stream_labels)).collect();
    group.read_log_jobs(&section.get("logs"), &plan.source_jobs());

    if let Some(path) = section.get("positions").path_to_create() {
        switch_notes::describe_positions(&section.get("positions"), &path, "Alloy");
        plan.foreign_positions.push(path);
    }
}

/// Endpoints of the same name share a queue, also across pipelines.
fn read_endpoints<'f>(
    list: &ConfigValue<'f>,
    tenant_key: Option<&str>,
    server: &MainServer,
    plan: &mut AgentPlan,
) -> Vec<FileEndpoint<'f>> {
    let mut endpoints = server.read_endpoints("pipeline", list.items(), tenant_key);
    if endpoints.is_empty() {
        list.error("an endpoint is required");
    }

    for FileEndpoint { section, destination, .. } in &mut endpoints {
        destination.name = format!("pipeline-{}", section.get("name").required_text().unwrap_or_default()).into();
        match plan.destinations.iter().find(|other| other.name == destination.name) {
            None => plan.destinations.push(destination.clone()),
            Some(other) if other == destination => {}
            Some(_) => section.get("name").error("an endpoint with other settings has this name"),
        }
    }
    endpoints
}
