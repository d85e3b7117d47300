//! Reads `pipelines`: jobs with destinations of their own. Alloy's file is translated into these.

use super::destinations::{FileEndpoint, MainServer};
use super::own_file::read_label_names;
use super::{AgentPlan, Fingerprinted, JobGroup, prometheus_file, promtail_file, switch_notes};
use agent_core::config::ConfigValue;
use agent_core::context::OutputRoute;
use agent_sources::container_metrics::ContainerMetrics;
use agent_sources::host_metrics::HostMetrics;
use agent_sources::probes::ListedProbes;
use agent_sources::receivers::{OtlpReceiver, ReceiverOutput};
use agent_sources::scraper::ScrapeDefaults;
use model::Labels;
use std::path::PathBuf;

pub fn read(list: &ConfigValue<'_>, server: &MainServer, defaults: &ScrapeDefaults, plan: &mut AgentPlan) {
    for section in list.items() {
        let name = format!("pipeline {}", section.get("name").required_text().unwrap_or_default());
        if plan.imported.iter().any(|group| group.name == name) {
            section.get("name").error("another pipeline has this name");
        }
        let mut group = JobGroup::new(&name, Vec::new(), Labels::empty(), plan.own.tenants.clone());
        group.tenants.by_namespace = false;

        if let Some(receiver) = Fingerprinted::read(section.get("receiver").feature(false), OtlpReceiver::read) {
            group.receiver = Some((receiver, Fingerprinted::new(ReceiverOutput::read(&section), &section)));
        }
        if section.get("logs").is_written() {
            read_logs(&section, server, &mut group, plan);
        } else if group.receiver.is_some() && !section.get("remote_write").is_written() {
            let endpoints = read_endpoints(&section.get("exporters"), None, server, plan);
            group.routes = endpoints.iter().map(|endpoint| OutputRoute::to(&endpoint.destination.name)).collect();
        } else {
            let labels = read_label_names(&section.get("external_labels"));
            group.external_labels = Labels::from_pairs(plan.own.external_labels.iter().chain(&labels));
            let endpoints = read_endpoints(&section.get("remote_write"), None, server, plan);
            group.routes = endpoints.iter().map(prometheus_file::read_route).collect();
            group.host_metrics = Fingerprinted::read(section.get("host_metrics").feature(false), HostMetrics::read);
            group.container_metrics =
                Fingerprinted::read(section.get("container_metrics").feature(false), ContainerMetrics::read);
            let probes = Some(section.get("probes")).filter(ConfigValue::is_set);
            group.probes = Fingerprinted::read(probes, |list| ListedProbes::read(list).with_up());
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
    if group.receiver.is_some() {
        return;
    }
    group.read_log_jobs(&section.get("logs"), &plan.source_jobs());

    if let Some(path) = choose_positions(section) {
        for job in &mut group.file_jobs {
            job.source.set_foreign_positions(&path);
        }
        switch_notes::describe_positions(&section.get("positions"), &path, "Alloy");
        plan.foreign_positions.push(path);
    }
}

/// Alloy reads Promtail's positions only while it has none of its own.
fn choose_positions(section: &ConfigValue<'_>) -> Option<PathBuf> {
    let has_text = |path: &PathBuf| path.metadata().is_ok_and(|about| about.len() > 0);
    let own = section.get("positions").path_to_create();
    let legacy = section.get("legacy_positions").path_to_create().filter(has_text);
    if own.as_ref().is_some_and(has_text) { own } else { legacy.or(own) }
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
