//! Makes the pipelines of the components that receive requests: one for each signal and path.

mod otlp_endpoint;
mod processors;

use super::conversion::AlloyComponent;
use super::jobs::{JobBuilder, TranslatedJob};
use super::pipelines::{add_endpoints, push_pipeline, start_pipeline};
use super::report::{AlloyResult, TranslationReport, fail};
use super::schema::ComponentRole::*;
use super::value::{AlloyContent, AlloyValue};
use otlp_endpoint::build_endpoint;
use processors::list_actions;

const SIGNALS: [&str; 3] = ["logs", "metrics", "traces"];
/// The tenants that the senders of `loki.source.api` may name at a time.
const MAX_PUSH_TENANTS: usize = 1000;
const SERIES_DIFFERENCES: &str = "unlike Alloy, the agent sends exponential histograms without send_native_histograms";

/// The way of one signal from its receiver to a component.
#[derive(Clone)]
struct SignalPath {
    name: String,
    signal: &'static str,
    actions: Vec<AlloyValue>,
    depth: usize,
}

struct ReceiverPipelines<'r> {
    builder: &'r JobBuilder<'r>,
    receiver: AlloyValue,
    pipelines: &'r mut Vec<AlloyValue>,
}

pub fn add_receiver<'r>(builder: &'r JobBuilder<'r>, pipelines: &'r mut Vec<AlloyValue>) -> AlloyResult<()> {
    let source = builder.source;
    let report = builder.environment.report;
    let start = |signal| SignalPath { name: format!("{} {signal}", source.id), signal, actions: Vec::new(), depth: 0 };
    if source.role == OtlpSource {
        let mut all = ReceiverPipelines { builder, receiver: otlp_listener(&source.settings, report)?, pipelines };
        for signal in SIGNALS {
            all.follow_outputs(source, &start(signal))?;
        }
        return Ok(());
    }

    let mut job = source.settings.clone();
    let receiver = push_listener(&job.take("http").unwrap_or(AlloyValue::object(job.line)));
    if source.role == RemoteWriteSource {
        report.warn(job.line, "the agent takes requests of up to 4 MiB, and always passes on native histograms");
        let mut all = ReceiverPipelines { builder, receiver, pipelines };
        return all.add_forwarded(source, &TranslatedJob::Section("series", job), &start("prometheus"));
    }

    report.warn(job.line, "the agent takes pushes of up to 4 MiB, and has no /loki/api/v1/raw or /ready");
    report.notice(
        job.line,
        format!("any sender chooses its tenant with X-Scope-OrgID; the agent takes {MAX_PUSH_TENANTS} at a time"),
    );
    let receiver = receiver
        .with("trust_tenant_header", AlloyContent::Bool(true))
        .with("max_tenants", &*MAX_PUSH_TENANTS.to_string());
    job.append("relabel_configs", builder.graph.source_rules(source)?);
    ReceiverPipelines { builder, receiver, pipelines }.add_forwarded(source, &TranslatedJob::Logs(job), &start("loki"))
}

impl<'r> ReceiverPipelines<'r> {
    fn follow_outputs(&mut self, component: &'r AlloyComponent, path: &SignalPath) -> AlloyResult<()> {
        let JobBuilder { graph, environment, .. } = *self.builder;
        let mut pipeline = AlloyValue::object(component.settings.line).with("name", &*path.name);

        for link in graph.output_links(component, path.signal, path.depth)? {
            let (other, export) = graph.resolve(link)?;
            let action_bytes: usize = path.actions.iter().map(AlloyValue::memory_bytes).sum();
            graph.charge(other.settings.memory_bytes() + action_bytes + path.name.len(), link.line)?;
            let mut next =
                SignalPath { name: format!("{}>{}", path.name, other.id), depth: path.depth + 1, ..path.clone() };

            match (other.role, export, path.signal) {
                (Refused | Unneeded(_), ..) => {}
                (OtlpProcessor, "input", _) => {
                    next.actions.extend(list_actions(other, path.signal, environment)?);
                    self.follow_outputs(other, &next)?;
                }
                (OtlpExporter { .. }, "input", _) => {
                    pipeline.append("exporters", [build_endpoint(other, path.signal, self.builder)?]);
                }
                (LineExporter, "input", "logs") => {
                    let line = other.settings.line;
                    check_line_format(&path.actions)?;
                    environment
                        .report
                        .notice(line, "a sender's hints cannot choose logfmt, or labels from nested maps");
                    let job = AlloyValue::object(line).with("use_incoming_timestamp", AlloyContent::Bool(true));
                    self.add_forwarded(other, &TranslatedJob::Logs(job), &next)?;
                }
                (SeriesExporter, "input", "metrics") => {
                    environment.report.warn(other.settings.line, SERIES_DIFFERENCES);
                    self.add_forwarded(other, &TranslatedJob::Section("series", other.settings.clone()), &next)?;
                }
                (LineExporter | SeriesExporter, "input", signal) => {
                    environment.report.warn(link.line, format!("{} takes no {signal}, in Alloy as here", other.id));
                }
                _ => return fail(link.line, format!("{}.{export} does not receive OTLP", other.id)),
            }
        }

        if pipeline.get("exporters").is_some() { self.add_pipeline(pipeline, path) } else { Ok(()) }
    }

    /// Follows the `forward_to` of a component that makes lines or series.
    fn add_forwarded(
        &mut self,
        component: &'r AlloyComponent,
        job: &TranslatedJob,
        path: &SignalPath,
    ) -> AlloyResult<()> {
        let graph = self.builder.graph;
        for forward in graph.forward_paths(component, 0)? {
            let mut name = path.name.clone();
            name.extend(forward.steps.iter().map(|step| format!(">{}", step.id)));

            let mut pipeline = start_pipeline(&name, job.clone(), &forward, component.settings.line);
            for writer in &forward.writers {
                add_endpoints(&mut pipeline, writer, &forward, graph)?;
            }
            self.add_pipeline(pipeline, path)?;
        }
        Ok(())
    }

    fn add_pipeline(&mut self, pipeline: AlloyValue, path: &SignalPath) -> AlloyResult<()> {
        let mut pipeline = pipeline.with("signal", path.signal);
        pipeline.set("receiver", self.receiver.clone());
        pipeline.append("attributes", path.actions.iter().cloned());

        self.builder.graph.charge(pipeline.memory_bytes(), pipeline.line)?;
        push_pipeline(self.pipelines, pipeline)
    }
}

fn otlp_listener(settings: &AlloyValue, report: &TranslationReport) -> AlloyResult<AlloyValue> {
    let mut listener = AlloyValue::object(settings.line);
    for (block, key, default) in [("http", "listen", "0.0.0.0:4318"), ("grpc", "grpc_listen", "0.0.0.0:4317")] {
        let Some(server) = settings.get(block) else {
            listener = listener.with(key, AlloyContent::Bool(false));
            continue;
        };
        let mut address = server.get("endpoint").cloned().unwrap_or(AlloyValue::new(server.line, default));
        if let AlloyContent::Text(text) = &mut address.content
            && text.ends_with(':')
        {
            report.warn(address.line, "the port is empty, so the system chooses one, as for Alloy");
            text.push('0');
        }
        listener.set(key, address);

        for origin in server.items_of("allowed_origins") {
            match origin.as_text() {
                Some("") => {}
                Some("http://*" | "https://*") => {
                    report.notice(origin.line, "this allows pages of both http and https");
                    listener.append("allowed_origins", [AlloyValue::new(origin.line, "*")]);
                }
                Some(text) if text != "*" && text.contains('*') => {
                    report.warn(
                        origin.line,
                        format!("{text} is ignored: the agent refuses these pages until you list their origins"),
                    );
                }
                _ => listener.append("allowed_origins", [origin.clone()]),
            }
        }

        for (name, only) in [
            ("transport", "tcp"),
            ("logs_url_path", "/v1/logs"),
            ("metrics_url_path", "/v1/metrics"),
            ("traces_url_path", "/v1/traces"),
        ] {
            if let Some(value) = server.get(name).filter(|value| value.as_text() != Some(only)) {
                return fail(value.line, format!("{name} is supported only as {only}"));
            }
        }
    }
    Ok(listener)
}

fn push_listener(server: &AlloyValue) -> AlloyValue {
    let host = server.text_of("listen_address").unwrap_or("0.0.0.0");
    let port = server.get("listen_port").map_or("8080".to_owned(), |port| port.to_node().text);
    let address = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
    AlloyValue::object(server.line).with("listen", &*address).with("grpc_listen", AlloyContent::Bool(false))
}

fn check_line_format(actions: &[AlloyValue]) -> AlloyResult<()> {
    match actions.iter().find(|action| action.mentions("loki.format") && action.mentions("logfmt")) {
        Some(action) => fail(action.line, "loki.format is supported as json or raw"),
        None => Ok(()),
    }
}
