//! Reports where the agent treats a supported source or writer differently from Alloy.

use super::conversion::{AlloyComponent, AlloyComponents};
use super::graph::{ForwardPath, rules_of};
use super::report::TranslationReport;
use super::rules::labels_of;
use super::schema::ComponentRole::*;
use super::value::AlloyValue;
use std::collections::HashSet;

/// The labels in which Alloy's targets for one container differ.
const DOCKER_ADDRESS_PREFIXES: [&str; 2] = ["__meta_docker_network_", "__meta_docker_port_"];
/// The labels that a source removes before it forwards a line.
const SOURCE_LABEL_PREFIXES: [&str; 3] = ["__meta_", "__journal_", "__syslog_"];

/// `source_rules` are the `relabel_rules` of the source, which `job` already has.
pub fn describe_log_job(
    source: &AlloyComponent,
    job: &AlloyValue,
    source_rules: &[AlloyValue],
    report: &TranslationReport,
) {
    match source.role {
        FileSource => describe_paths(job, report),
        DockerSource => describe_containers(job, report),
        SyslogSource => report.notice(job.line, "the agent also stores invalid and empty messages, which Alloy drops"),
        _ => {}
    }
    if matches!(source.role, DockerSource | SyslogSource) {
        for rule in source_rules.iter().filter(|rule| is_filter(rule)) {
            report.warn(
                rule.line,
                "the agent sends no lines that this rule drops; in relabel_rules, Alloy still sent them",
            );
        }
    }
}

/// `job` has the stages of the path.
pub fn describe_log_path(
    source: &AlloyComponent,
    job: &AlloyValue,
    path: &ForwardPath<'_>,
    report: &TranslationReport,
) {
    if source.role == DockerSource && job.get("relabel_configs").is_none() && job.get("fallback_label").is_none() {
        let name = job.text_of("job_name").unwrap_or_default();
        report.notice(job.line, format!("lines that end up without labels get job={name:?}; Alloy adds none"));
    }
    for rule in rules_of(&path.steps) {
        if reads_label(&rule, &SOURCE_LABEL_PREFIXES) {
            report.warn(rule.line, "this rule reads a label that the source has removed; a `keep` may drop all lines");
        }
    }
}

pub fn describe_scrape_job(job: &AlloyValue, report: &TranslationReport) {
    let has_containers = job.get("kubernetes_sd_configs").is_some() || job.get("docker_sd_configs").is_some();
    if has_containers && job.get("follow_redirects").is_none() {
        report.notice(job.line, "these targets may redirect to other hosts only with `follow_redirects = true`");
    }
}

pub fn describe_sample_endpoint(pipeline: &AlloyValue, endpoint: &AlloyValue, report: &TranslationReport) {
    let is_on = |settings: &AlloyValue, key| settings.get(key).is_some_and(|value| !value.is_zero());
    let has_histograms = pipeline.items_of("metrics").iter().any(|job| is_on(job, "scrape_native_histograms"));
    if has_histograms && !is_on(endpoint, "send_native_histograms") {
        report
            .warn(endpoint.line, "the agent sends native histograms here; Alloy needs send_native_histograms for that");
    }
}

/// The name of an endpoint begins with the id of its writer.
pub fn describe_unused_writers(components: &AlloyComponents, pipelines: &[AlloyValue], report: &TranslationReport) {
    let mut used = HashSet::new();
    for pipeline in pipelines {
        for endpoint in pipeline.items_of("clients").iter().chain(pipeline.items_of("remote_write")) {
            used.extend(endpoint.text_of("name").and_then(|name| name.split(' ').next()));
        }
    }
    for writer in components.values() {
        if matches!(writer.role, LogWriter | SampleWriter) && !used.contains(writer.id.as_str()) {
            report.warn(writer.settings.line, "this writer gets nothing: no source that the agent runs leads here");
        }
    }
}

fn describe_paths(job: &AlloyValue, report: &TranslationReport) {
    if let Some(tail) = job.get("tail_from_end").filter(|tail| !tail.is_zero()) {
        report.notice(tail.line, "a file created while the agent runs is read whole; Alloy skips its first lines");
    }
    for target in job.items_of("static_configs") {
        let Some((_, path)) = labels_of(target, "labels").find(|(name, _)| *name == "__path__") else { continue };
        if !path.starts_with(['/', '{']) || path.contains("/../") {
            let effect = "or the label `filename` may change, and files may be sent again";
            report.warn(target.line, format!("write {path} as an absolute path without `..`, {effect}"));
        }
    }
}

fn describe_containers(job: &AlloyValue, report: &TranslationReport) {
    report.notice(job.line, "the agent also sends empty lines, which Alloy skips");
    for rule in job.items_of("relabel_configs") {
        if reads_label(rule, &DOCKER_ADDRESS_PREFIXES) {
            report.warn(rule.line, "this rule sees one target per container; Alloy has one per network and port");
        }
    }
}

fn reads_label(rule: &AlloyValue, prefixes: &[&str]) -> bool {
    let mut names = rule.items_of("source_labels").iter().filter_map(AlloyValue::as_text);
    names.any(|name| prefixes.iter().any(|prefix| name.starts_with(prefix)))
}

fn is_filter(rule: &AlloyValue) -> bool {
    let action = rule.text_of("action").unwrap_or_default().to_lowercase();
    action.starts_with("drop") || action.starts_with("keep")
}
