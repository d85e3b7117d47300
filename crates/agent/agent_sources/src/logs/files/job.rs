//! The configuration of a job that reads files.

mod built_in;

pub use built_in::service_name_of;

use crate::host_name;
use crate::logs::files::encoding::parse_encoding;
use crate::logs::files::finder::{FolderScan, FolderWatch, PATH_EXCLUDE_LABEL, PATH_LABEL, PathGlob, PodJob};
use crate::logs::files::read_options::ReadOptions;
use crate::logs::files::saved_log::foreign_owner;
use crate::logs::time_keys::{TIME_KEYS, read_line_options};
use agent_core::config::ConfigValue;
use discovery::{DiscoveryConfig, DockerClient};
use encoding_rs::Encoding;
use jiff::tz::TimeZone;
use log_stages::LogJob;
use std::path::Path;
use tenancy::{RelabelAction, RelabelSettings};
use wire::lines::{LineClock, LineOptions, TimeSource};

const DEFAULT_POD_FOLDER: &str = "/var/log/pods";

#[derive(Debug, Clone)]
pub struct FileJob {
    pub(crate) log_job: LogJob,
    pub(crate) discovery: DiscoveryConfig,
    pub(crate) kind: JobKind,
    pub(crate) encoding: Option<&'static Encoding>,
    pub(crate) options: ReadOptions,
}

#[derive(Debug, Clone)]
pub enum JobKind {
    /// Each target names its files.
    Targets,
    Pods(PodJob),
    /// `daemon_job` is for lines that come from the daemon, and not from its files.
    Docker {
        daemon_job: LogJob,
    },
}

impl FileJob {
    /// Reads an item of Promtail's `scrape_configs`.
    pub fn read(job: &ConfigValue<'_>) -> FileJob {
        let discovery = DiscoveryConfig::read(job);
        if discovery.has_docker() {
            return FileJob::read_docker_job(job, discovery);
        }
        let log_job = LogJob::read(job);
        check_paths(job, &discovery, &log_job);
        let read_encoding = |name: &str| (!name.is_empty()).then(|| parse_encoding(name)).transpose();
        let encoding = job.get("encoding").convert(read_encoding).flatten();
        FileJob { log_job, discovery, kind: JobKind::Targets, encoding, options: ReadOptions::of_files(job) }
    }

    /// Reads times from the lines, unless the stages set them. Promtail and Alloy use the time of reading instead.
    pub fn reading_times(self, job: &ConfigValue<'_>) -> FileJob {
        if self.reads_containers() {
            return self;
        }
        let mut options = LineOptions { timezone: TimeZone::system(), ..LineOptions::default() };
        read_line_options(job, &TIME_KEYS, &mut options);
        let is_asked_for = TIME_KEYS.iter().any(|key| job.get(key).is_set());
        if options.times == TimeSource::Arrival || self.log_job.sets_times() && !is_asked_for {
            return self;
        }

        let clock = LineClock::new(&options);
        let clock = if job.get("timezone").is_set() { clock } else { clock.assuming_zone() };
        FileJob { log_job: self.log_job.with_clock(clock, &host_name()), ..self }
    }

    /// Reads the section `kubernetes.logs`.
    pub fn pods(section: &ConfigValue<'_>) -> FileJob {
        let folder = section.get("path").path().unwrap_or_else(|| DEFAULT_POD_FOLDER.into());
        let keeps_prefix = section.get("keep_prefix").boolean().unwrap_or(false);
        let read_name = |item: &ConfigValue<'_>| item.convert(built_in::pod_label_name);
        let pod_labels: Vec<String> = section.get("pod_labels").items().iter().filter_map(read_name).collect();
        let rules = built_in::pod_rules(&pod_labels);
        let build = |stages: String| LogJob::built_in("pods", &built_in::job_text(&rules, &stages), section);
        let log_job = build(built_in::cri_stage(keeps_prefix));
        let has_traefik = section.get("traefik").boolean().unwrap_or(true);
        let traefik_job = has_traefik.then(|| build(built_in::traefik_stages(keeps_prefix)));
        let own_rules = log_job.relabel_settings().get(rules.len()..).unwrap_or_default();
        let needs_pod = own_rules.iter().any(|rule| built_in::rule_needs_pod(rule, &pod_labels))
            || log_job.has_stage("tenant")
            || log_job.has_stage("match");
        let kind = JobKind::Pods(PodJob { folder, needs_pod, traefik_job });
        FileJob {
            log_job,
            discovery: DiscoveryConfig::node_pods(),
            kind,
            encoding: None,
            options: ReadOptions::default(),
        }
    }

    /// Reads the section `docker`.
    pub fn docker(section: &ConfigValue<'_>) -> FileJob {
        let discovery = DiscoveryConfig::docker(DockerClient::read_host(&section.get("host")));
        let rules = built_in::docker_rules();
        FileJob::of_docker(discovery, |stage| LogJob::built_in("docker", &built_in::job_text(&rules, stage), section))
    }

    /// Names the positions of the component of Alloy that this job replaces. Those of other components then do not count.
    pub fn set_foreign_positions(&mut self, path: &Path) {
        self.options.foreign_owner = Some(foreign_owner(path));
    }

    /// The rules and stages. Those of a Docker job begin with the stage `docker`.
    pub fn log_job(&self) -> &LogJob {
        &self.log_job
    }

    pub fn discovery(&self) -> &DiscoveryConfig {
        &self.discovery
    }

    /// Whether the lines are in the format of a container runtime.
    pub(crate) fn reads_containers(&self) -> bool {
        !matches!(self.kind, JobKind::Targets) || self.log_job.has_stage("cri") || self.log_job.has_stage("docker")
    }

    fn read_docker_job(job: &ConfigValue<'_>, discovery: DiscoveryConfig) -> FileJob {
        if discovery.has_kubernetes() || !discovery.static_log_targets().is_empty() {
            job.get("docker_sd_configs").warn("this job reads only containers; put its other targets into another job");
        }
        // Promtail's streams have the output only where a rule asks for it.
        let has_stream = sets_label(job.get("relabel_configs").relabel_rules().settings(), "stream");
        let ending = if has_stream { "" } else { ", {labeldrop: [stream]}" };
        let build =
            |stage: &str| LogJob::read_with_defaults(&built_in::job_text(&[], &format!("{stage}{ending}")), job);
        FileJob { options: ReadOptions::of_containers(job), ..FileJob::of_docker(discovery, build) }
    }

    fn of_docker(discovery: DiscoveryConfig, build: impl Fn(&str) -> LogJob) -> FileJob {
        let kind = JobKind::Docker { daemon_job: build("{cri: {}}") };
        FileJob { log_job: build("{docker: {}}"), discovery, kind, encoding: None, options: ReadOptions::default() }
    }
}

fn check_paths(job: &ConfigValue<'_>, discovery: &DiscoveryConfig, log_job: &LogJob) {
    let has_rule = sets_label(log_job.relabel_settings(), PATH_LABEL);
    if discovery.is_empty() {
        job.warn("this job has no targets, so it reads nothing; add static_configs with the label __path__");
    }
    if discovery.has_kubernetes() && !has_rule {
        job.get("kubernetes_sd_configs").warn("no rule of relabel_configs sets __path__, so no pod's log is read");
    }
    for target in discovery.static_log_targets() {
        if target.get(PATH_LABEL).is_none() && !has_rule {
            job.get("static_configs").warn("a target has no label __path__, so it names no file");
        }
        if let Some(pattern) = target.get(PATH_LABEL).filter(|pattern| job.is_checked() && matches_nothing(pattern)) {
            job.get("static_configs").warn(format!("no file matches {pattern} on this machine"));
        }
        for name in [PATH_LABEL, PATH_EXCLUDE_LABEL] {
            if let Some(Err(error)) = target.get(name).map(PathGlob::parse) {
                job.get("static_configs").error(format!("invalid {name}: {error}"));
            }
        }
    }
}

fn matches_nothing(pattern: &str) -> bool {
    let Ok(glob) = PathGlob::parse(pattern) else { return false };
    FolderWatch::new().is_ok_and(|watch| glob.find_files(&mut FolderScan::new(&watch)).is_empty())
}

fn sets_label(rules: &[RelabelSettings], name: &str) -> bool {
    let maps_to = |rule: &RelabelSettings| rule.action == RelabelAction::LabelMap && rule.replacement == name;
    rules.iter().any(|rule| rule.target_label == name || maps_to(rule))
}
