//! Makes a pipeline of each job of a source and each path to its writers.

use super::conversion::{AlloyComponent, AlloyComponents};
use super::differences::{describe_log_path, describe_sample_endpoint, describe_unused_writers};
use super::functions::AlloyEnvironment;
use super::graph::{ComponentGraph, ForwardPath, rules_of};
use super::jobs::{JobBuilder, TranslatedJob};
use super::merged_jobs::{describe_shared_files, merge_file_jobs};
use super::receivers::add_receiver;
use super::report::{AlloyResult, fail};
use super::rules::{labels_of, replace_label};
use super::schema::ComponentRole::*;
use super::value::{AlloyContent, AlloyValue};
use agent_core::outbox::DestinationUrl;
use std::path::Path;

const MAX_PIPELINES: usize = 1000;

pub fn build_pipelines(
    components: &AlloyComponents,
    storage: &Path,
    environment: &AlloyEnvironment<'_>,
) -> Vec<AlloyValue> {
    let graph = ComponentGraph::new(components);
    let mut pipelines = Vec::new();
    for source in components.values() {
        if matches!(
            source.role,
            FileSource
                | DockerSource
                | JournalSource
                | SyslogSource
                | PodSource
                | EventSource
                | PushSource
                | RemoteWriteSource
                | OtlpSource
                | Scrape
        ) {
            let builder = JobBuilder { source, graph: &graph, environment };
            add_source(&builder, storage, &mut pipelines).unwrap_or_else(|error| environment.report.refuse(error));
        }
    }

    if pipelines.is_empty() && !environment.report.has_errors() {
        fail(1, "no source of the file leads to a writer").unwrap_or_else(|error| environment.report.refuse(error));
    }
    if !environment.report.has_errors() {
        describe_unused_writers(components, &pipelines, environment.report);
    }
    pipelines
}

fn add_source(builder: &JobBuilder<'_>, storage: &Path, pipelines: &mut Vec<AlloyValue>) -> AlloyResult<()> {
    let JobBuilder { source, graph, .. } = *builder;
    if matches!(source.role, PushSource | RemoteWriteSource | OtlpSource) {
        return add_receiver(builder, pipelines);
    }
    let line = source.settings.line;
    let paths = graph.forward_paths(source, 0)?;
    if source.role == SyslogSource && paths.len() > 1 {
        return fail(line, "a listener can feed several writers, but only one chain of components; use stage.match");
    }

    let jobs = merge_file_jobs(builder.build_jobs()?);
    if source.role == FileSource {
        describe_shared_files(&jobs, builder.environment.report);
    }
    for (index, job) in jobs {
        for path in &paths {
            // Positions are kept by this name.
            let mut name = numbered(&source.id, index);
            if paths.len() > 1 {
                name.extend(path.steps.iter().map(|step| format!(">{}", step.id)));
            }

            let mut pipeline = start_pipeline(&name, job.clone(), path, line);
            graph.charge(pipeline.memory_bytes(), line)?;
            if !matches!(source.role, Scrape | SyslogSource | PodSource | EventSource) {
                pipeline =
                    pipeline.with("positions", &*storage.join(&source.id).join("positions.yml").to_string_lossy());
            }
            if let Some(file) = find_legacy_positions(source) {
                pipeline.set("legacy_positions", file.clone());
            }
            for writer in &path.writers {
                add_endpoints(&mut pipeline, writer, path, graph)?;
            }
            for job in pipeline.items_of("logs") {
                describe_log_path(source, job, path, builder.environment.report);
            }
            for endpoint in pipeline.items_of("remote_write") {
                describe_sample_endpoint(&pipeline, endpoint, builder.environment.report);
            }
            push_pipeline(pipelines, pipeline)?;
        }
    }
    Ok(())
}

pub fn push_pipeline(pipelines: &mut Vec<AlloyValue>, pipeline: AlloyValue) -> AlloyResult<()> {
    if pipelines.len() == MAX_PIPELINES {
        return fail(pipeline.line, format!("the file has more than {MAX_PIPELINES} paths from a source to a writer"));
    }
    pipelines.push(pipeline);
    Ok(())
}

pub fn with_label_limit(pipeline: &AlloyValue, limit: usize) -> AlloyValue {
    let mut pipeline = pipeline.clone();
    if let Some(jobs) = pipeline.take("logs") {
        let limit = limit.to_string();
        pipeline.append("logs", jobs.items().iter().map(|job| job.clone().with("max_label_values", &*limit)));
    }
    pipeline
}

fn find_legacy_positions(source: &AlloyComponent) -> Option<&AlloyValue> {
    source.settings.get("legacy_positions_file").or_else(|| source.settings.get("legacy_position")?.get("file"))
}

pub fn start_pipeline(name: &str, job: TranslatedJob, path: &ForwardPath<'_>, line: u32) -> AlloyValue {
    let pipeline = AlloyValue::object(line).with("name", name);
    match job {
        TranslatedJob::Logs(job) => {
            let mut job = job.with("job_name", name);
            job.append("pipeline_stages", stages_of(path));
            if job.get("pipeline_stages").is_some() {
                job = job.with("stage_dialect", "alloy");
            }
            if path.writers.iter().all(|writer| has_external_labels(writer)) {
                job = job.with("fallback_label", AlloyContent::Bool(false));
            }
            pipeline.with("logs", vec![job])
        }
        TranslatedJob::Scrape(job) => pipeline.with("metrics", vec![job]),
        TranslatedJob::Section(key, value) => pipeline.with(key, value.content),
        TranslatedJob::Host { settings, labels } => {
            pipeline.with("host_metrics", settings.content).with("external_labels", labels.content)
        }
    }
}

fn has_external_labels(writer: &AlloyComponent) -> bool {
    labels_of(&writer.settings, "external_labels").any(|(name, value)| !name.starts_with("__") && !value.is_empty())
}

fn stages_of(path: &ForwardPath<'_>) -> Vec<AlloyValue> {
    let mut stages = Vec::new();
    for step in &path.steps {
        let empty = || AlloyValue::object(step.settings.line);
        if step.role == LogRules {
            stages.push(empty().with("relabel", rules_of(&[step])));
        } else if !stages.is_empty() {
            stages.push(empty().with("reset_extracted", empty().content));
        }
        stages.extend_from_slice(step.settings.items_of("stages"));
    }
    stages
}

pub fn add_endpoints(
    pipeline: &mut AlloyValue,
    writer: &AlloyComponent,
    path: &ForwardPath<'_>,
    graph: &ComponentGraph<'_>,
) -> AlloyResult<()> {
    let line = writer.settings.line;
    let endpoints = writer.settings.items_of("endpoints");
    if endpoints.is_empty() {
        return fail(line, "an endpoint is required");
    }

    for endpoint in endpoints {
        let mut endpoint = endpoint.clone().with("name", &*name_endpoint(writer, endpoint));
        move_tenant_header(&mut endpoint);
        if writer.role == SampleWriter {
            // Unlike `metric_relabel_configs`, `prometheus.relabel` also sees `up`. It sees no external labels.
            let mut rules = rules_of(&path.steps);
            rules.extend(
                labels_of(&writer.settings, "external_labels")
                    .map(|(name, value)| replace_label(line, name, "", value)),
            );
            rules.extend(endpoint.take("write_relabel_configs").iter().flat_map(AlloyValue::items).cloned());
            endpoint.append("write_relabel_configs", rules);
        } else if let Some(labels) = writer.settings.get("external_labels") {
            endpoint.set("external_labels", labels.clone());
        }
        graph.charge(endpoint.memory_bytes(), line)?;
        pipeline.append(if writer.role == SampleWriter { "remote_write" } else { "clients" }, [endpoint]);
    }
    Ok(())
}

/// The agent looks for the tenant only in `headers`.
fn move_tenant_header(endpoint: &mut AlloyValue) {
    let Some(lists) = endpoint.take("http_headers") else { return };
    let mut headers = endpoint.take("headers").unwrap_or(AlloyValue::object(lists.line));
    let mut others = AlloyValue::object(lists.line);
    for (name, list) in lists.entries() {
        match list.items_of("secrets") {
            [tenant] if name.eq_ignore_ascii_case(tenancy::TENANT_HEADER.as_str()) => headers.set(name, tenant.clone()),
            _ => others.set(name, list.clone()),
        }
    }
    endpoint.set("headers", headers);
    endpoint.set("http_headers", others);
}

/// Rows wait under this name, so it must not pass to another endpoint when one is removed.
fn name_endpoint(writer: &AlloyComponent, endpoint: &AlloyValue) -> String {
    match endpoint.text_of("name") {
        Some(name) => format!("{} {name}", writer.id),
        None if writer.settings.items_of("endpoints").len() == 1 => writer.id.clone(),
        None => {
            let url = DestinationUrl::Endpoint(endpoint.text_of("url").unwrap_or_default().to_owned());
            format!("{} {}", writer.id, url.redacted())
        }
    }
}

fn numbered(id: &str, index: usize) -> String {
    if index == 0 { id.to_owned() } else { format!("{id}#{}", index + 1) }
}
