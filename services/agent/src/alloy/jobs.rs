//! Makes the jobs of a source: one for each origin of its targets, or for each listener.

use super::conversion::AlloyComponent;
use super::differences::{describe_log_job, describe_scrape_job};
use super::functions::AlloyEnvironment;
use super::graph::{ComponentGraph, TargetOrigin, TargetPath, rules_of};
use super::host_job::host_settings;
use super::path_rules::move_rules_to_stage;
use super::report::{AlloyResult, fail};
use super::rules::{labels_of, replace_label, set_label};
use super::schema::ComponentRole::*;
use super::value::{AlloyContent, AlloyValue};
use agent_core::context::TENANT_LABEL;
use std::time::Duration;

/// Longer than any journal.
const UNLIMITED_AGE: &str = "876000h";
const RULES: &str = "relabel_configs";
const DOCKER_DISCOVERIES: &str = "docker_sd_configs";
const DOCKER_ID_LABEL: &str = "__meta_docker_container_id";
const DOCKER_STREAM_LABEL: &str = "__meta_docker_container_log_stream";

#[derive(Clone)]
pub enum TranslatedJob {
    Logs(AlloyValue),
    Scrape(AlloyValue),
    /// A key of the pipeline, and its value.
    Section(&'static str, AlloyValue),
    Host {
        settings: AlloyValue,
        labels: AlloyValue,
    },
}

pub struct JobBuilder<'b> {
    pub source: &'b AlloyComponent,
    pub graph: &'b ComponentGraph<'b>,
    pub environment: &'b AlloyEnvironment<'b>,
}

impl JobBuilder<'_> {
    pub fn build_jobs(&self) -> AlloyResult<Vec<TranslatedJob>> {
        match self.source.role {
            JournalSource => Ok(vec![self.finish_log_job(self.journal_job())?]),
            EventSource => Ok(vec![self.finish_log_job(self.event_job())?]),
            SyslogSource => {
                let listeners = self.source.settings.items_of("listeners");
                listeners.iter().map(|listener| self.finish_log_job(self.syslog_job(listener))).collect()
            }
            _ => {
                let paths = self.graph.target_paths(self.source, 0)?;
                paths.iter().filter_map(|path| self.job_for_targets(path).transpose()).collect()
            }
        }
    }

    fn job_for_targets(&self, path: &TargetPath<'_>) -> AlloyResult<Option<TranslatedJob>> {
        let mut job = self.source.settings.clone();
        job.append(RULES, rules_of(&path.steps));
        self.graph.charge(job.memory_bytes(), job.line)?;

        match path.origin {
            TargetOrigin::Listed(ref targets) => {
                job.append("static_configs", targets.iter().map(|target| static_config(target)))
            }
            TargetOrigin::Component(origin) => {
                self.graph.charge(origin.settings.memory_bytes(), job.line)?;
                match (origin.role, self.source.role) {
                    (Discovery(key), _) => job.append(key, [origin.settings.clone()]),
                    (HostExporter, Scrape) => return self.host_job(origin, &job),
                    (ContainerExporter, Scrape) => return self.container_job(origin, &job),
                    (ProbeExporter, Scrape) => return self.probe_job(origin, &job),
                    (OwnExporter, Scrape) => {
                        self.environment
                            .report
                            .warn(origin.settings.line, "ignored: Alloy's own metrics end with Alloy");
                        return Ok(None);
                    }
                    _ => return fail(job.line, format!("the targets of {} have no logs", origin.id)),
                }
            }
        }

        Ok(Some(match self.source.role {
            FileSource => self.finish_log_job(self.file_job(job, path)?)?,
            PodSource => self.finish_log_job(self.pod_job(job))?,
            DockerSource if lacks_containers(&job) => {
                let text = format!("ignored: Alloy too reads nothing from targets without {DOCKER_ID_LABEL}");
                self.environment.report.warn(job.line, text);
                return Ok(None);
            }
            DockerSource => self.finish_log_job(self.docker_job(job)?)?,
            _ => TranslatedJob::Scrape(self.scrape_job(job)),
        }))
    }

    fn file_job(&self, mut job: AlloyValue, path: &TargetPath<'_>) -> AlloyResult<AlloyValue> {
        if job.get(DOCKER_DISCOVERIES).is_some() {
            return fail(job.line, "files of discovery.docker are not supported; use loki.source.docker");
        }
        let match_step = path.steps.iter().position(|step| step.role == FileMatch);
        let later_rules = rules_of(&path.steps[match_step.unwrap_or(path.steps.len())..]);
        if later_rules.iter().any(|rule| rule.mentions("__path__")) {
            move_rules_to_stage(&mut job, later_rules)?;
        }

        job.take("legacy_positions_file");
        let has_own_match = job.take("file_match").is_some_and(|enabled| !enabled.is_zero());
        let mut ages =
            Vec::from_iter(path.steps.iter().filter_map(|step| step.settings.get("ignore_older_than").cloned()));
        if let Some(age) = job.take("ignore_older_than")
            && has_own_match
        {
            ages.push(age);
        }
        if let Some(age) = ages.into_iter().min_by_key(duration_of) {
            job.set("ignore_older_than", age);
        }

        let expands_patterns = has_own_match || match_step.is_some();
        let has_pattern = |target: &AlloyValue| {
            labels_of(target, "labels").any(|(name, path)| name == "__path__" && path.contains(['*', '?', '[', '{']))
        };
        if !expands_patterns
            && (job.get("static_configs").is_none() || job.items_of("static_configs").iter().any(has_pattern))
        {
            self.environment
                .report
                .warn(job.line, "the agent expands wildcards in __path__; Alloy needs file_match for that");
        }
        Ok(job.with("read_per_label_set", AlloyContent::Bool(true)))
    }

    fn docker_job(&self, mut job: AlloyValue) -> AlloyResult<AlloyValue> {
        let line = job.line;
        let discovery = job.items_of(DOCKER_DISCOVERIES).first();
        if discovery.is_none_or(|discovery| docker_host(discovery) != docker_host(&job)) {
            return fail(line, "the targets must come from a discovery.docker with the same host");
        }
        if let Some(rule) = job.items_of(RULES).iter().find(|rule| rule.mentions(DOCKER_STREAM_LABEL))
            && !self.graph.source_rules(self.source)?.iter().any(|rule| rule.mentions(DOCKER_STREAM_LABEL))
        {
            self.environment
                .report
                .warn(rule.line, "this rule now sees stdout or stderr; in Alloy, only relabel_rules do");
        }

        // Only a filter makes Docker list stopped containers for Alloy.
        if !discovery.and_then(|discovery| discovery.get("filters")).is_some_and(|filters| filters.mentions("exited")) {
            job = job.with("skip_stopped_containers", AlloyContent::Bool(true));
        }
        job.take("host");
        job.take("labels");
        job.append(RULES, labels_of(&self.source.settings, "labels").map(|(name, value)| set_label(line, name, value)));
        Ok(job)
    }

    fn syslog_job(&self, listener: &AlloyValue) -> AlloyValue {
        let mut listener = listener.clone();
        if listener.text_of("listen_protocol") == Some("udp")
            && let Some(tls) = listener.take("tls_config")
        {
            self.environment.report.warn(tls.line, "tls_config is ignored: UDP is not encrypted");
        }
        AlloyValue::object(listener.line).with("syslog", listener.content)
    }

    fn event_job(&self) -> AlloyValue {
        let mut events = self.source.settings.clone();
        let line = events.line;
        let job = events.take("job_name").unwrap_or(AlloyValue::new(line, "loki.source.kubernetes_events"));
        let labels = AlloyValue::object(line).with("job", job.content).with("instance", &*self.source.id);
        events.set("labels", labels);
        AlloyValue::object(line).with("kubernetes_events", events.content)
    }

    fn journal_job(&self) -> AlloyValue {
        let mut journal = self.source.settings.clone();
        let mut labels = journal.take("labels").unwrap_or(AlloyValue::object(journal.line));
        match labels.get("job") {
            Some(job) => self
                .environment
                .report
                .notice(job.line, "this job label counts; some versions of Alloy replace it by the component's name"),
            None => labels = labels.with("job", &*self.source.id),
        }
        journal.set("labels", labels);

        if let Some(name) = journal.take("legacy_position").and_then(|mut legacy| legacy.take("name")) {
            journal.set("legacy_job_name", name);
        }
        if journal.get("max_age").and_then(duration_of) == Some(Duration::ZERO) {
            self.environment
                .report
                .notice(journal.line, "max_age of 0 reads the whole journal; some versions of Alloy read 7h");
            journal = journal.with("max_age", UNLIMITED_AGE);
        }
        AlloyValue::object(journal.line).with("journal", journal.content)
    }

    fn finish_log_job(&self, mut job: AlloyValue) -> AlloyResult<TranslatedJob> {
        let source_rules = self.graph.source_rules(self.source)?;
        job.append(RULES, source_rules.iter().cloned());
        describe_log_job(self.source, &job, &source_rules, self.environment.report);
        if job.mentions(TENANT_LABEL) {
            return fail(
                job.line,
                format!("Alloy drops {TENANT_LABEL} at a source, and the agent would not; use stage.tenant"),
            );
        }
        Ok(TranslatedJob::Logs(job))
    }

    fn scrape_job(&self, mut job: AlloyValue) -> AlloyValue {
        let line = job.line;
        for (key, default) in
            [("job_name", &*self.source.id), ("scrape_interval", "1m"), ("metric_name_validation_scheme", "legacy")]
        {
            if job.get(key).is_none() {
                job = job.with(key, default);
            }
        }

        if let Some(is_on) = job.take("enable_protobuf_negotiation") {
            job.set("scrape_native_histograms", is_on);
        }
        describe_scrape_job(&job, self.environment.report);

        // Alloy gives targets these labels after the rules, the agent before them.
        let Some(rules) = job.take(RULES) else { return job };
        let mut all = rules.items().to_vec();
        for (label, key, default) in [
            ("job", "job_name", ""),
            ("__scheme__", "scheme", "http"),
            ("__metrics_path__", "metrics_path", "/metrics"),
        ] {
            let value = job.text_of(key).unwrap_or(default);
            if [label, "labelkeep", "labeldrop"].iter().any(|word| rules.mentions(word)) {
                if !job
                    .items_of("static_configs")
                    .iter()
                    .any(|target| labels_of(target, "labels").any(|own| own == (label, value)))
                {
                    all.insert(0, replace_label(line, label, value, ""));
                }
                all.push(replace_label(line, label, "", value));
            }
        }
        job.with(RULES, all)
    }

    /// `None` if the rules drop the exporter's target.
    fn host_job(&self, exporter: &AlloyComponent, scrape: &AlloyValue) -> AlloyResult<Option<TranslatedJob>> {
        let Some(mut labels) = self.exporter_labels(exporter, "integrations/unix", scrape)? else { return Ok(None) };
        let mut settings = host_settings(exporter, self.environment.report)?
            .with("interval", scrape.text_of("scrape_interval").unwrap_or("1m"));
        for name in ["job", "instance"] {
            if let Some(value) = labels.take(name) {
                settings.set(name, value);
            }
        }
        Ok(Some(TranslatedJob::Host { settings, labels }))
    }
}

/// Whether the targets are listed, and neither they nor a rule can name a container.
fn lacks_containers(job: &AlloyValue) -> bool {
    job.get("static_configs").is_some() && job.get(RULES).is_none() && !job.mentions(DOCKER_ID_LABEL)
}

/// Alloy's image runs in `/`, where a socket's path needs no first slash.
fn docker_host(settings: &AlloyValue) -> Option<String> {
    Some(settings.text_of("host")?.replace("unix:///", "unix://").replace("tcp://", "http://"))
}

/// A rule may supply the address.
fn static_config(target: &AlloyValue) -> AlloyValue {
    let mut labels = target.clone();
    let address = labels.take("__address__").unwrap_or(AlloyValue::new(target.line, ""));
    AlloyValue::object(target.line).with("targets", vec![address]).with("labels", labels.content)
}

fn duration_of(value: &AlloyValue) -> Option<Duration> {
    settings::duration::parse(value.as_text()?).ok()
}
