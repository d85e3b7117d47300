//! What the agent is to run, from its arguments and up to four files.

mod destinations;
mod file_text;
mod fingerprint;
mod job_group;
mod label_limit;
mod multiline_notes;
mod own_file;
mod pipelines;
mod prometheus_file;
mod promtail_dump;
mod promtail_file;
mod switch_notes;

pub use fingerprint::Fingerprinted;
pub use job_group::JobGroup;
pub use own_file::{BuiltinSources, StatusSettings};

use crate::alloy::{AlloyFiles, AlloyTranslation};
use crate::args::{AgentArgs, VariableLookup};
use agent_core::config::{ConfigFile, ConfigFinding, ConfigValue, FindingLevel};
use agent_core::outbox::{Destination, DestinationUrl};
use agent_sources::logs::SourceJob;
use agent_sources::scraper::ScrapeDefaults;
use destinations::MainServer;
use discovery::KubernetesAccess;
use model::ByteSize;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use telemetry::LogSettings;

/// Stands for the own file if the command line names no file at all.
const HOST_DEFAULTS: &str = "{journal: true, docker: true, host_metrics: true}";

pub struct AgentPlan {
    pub destinations: Vec<Destination>,
    /// The jobs of the own file. The built-in sources use its routes too.
    pub own: JobGroup,
    pub builtin: BuiltinSources,
    /// The jobs of Promtail's and Prometheus's files, and of each pipeline.
    pub imported: Vec<JobGroup>,
    /// What `--print` shows.
    pub printed_translation: Option<String>,
    /// The files in which Promtail and Alloy have saved their positions.
    pub foreign_positions: Vec<PathBuf>,
    pub kubernetes: KubernetesAccess,
    pub queue_size: ByteSize,
    pub status: StatusSettings,
    pub log: LogSettings,
}

/// Reads files, and collects their findings.
struct PlanReader<'a> {
    args: &'a AgentArgs,
    variable: VariableLookup<'a>,
    findings: Vec<ConfigFinding>,
}

impl AgentPlan {
    /// Reads the files. The plan must not run if a finding is an error.
    pub fn read(args: &AgentArgs, variable: VariableLookup<'_>) -> (AgentPlan, Vec<ConfigFinding>) {
        let mut reader = PlanReader { args, variable, findings: file_text::check_flag_files(args) };
        let own_file = match &args.config {
            Some(path) => reader.open(path),
            None => ConfigFile::parse("arguments", if args.has_imports() { "" } else { HOST_DEFAULTS }),
        };
        let server = MainServer::read(&own_file.root(), args, variable);
        let global = own_file.root().get("global");
        let defaults = ScrapeDefaults::read(&global);
        let is_normalization_set = global.get("normalize_bounds").is_set();
        let alloy_label_limit = own_file.root().get("alloy").get("max_label_values").parse();
        let mut plan = own_file::read(&own_file.root(), args, &server, &defaults);
        pipelines::read(&own_file.root().get("pipelines"), &server, &defaults, &mut plan);
        reader.findings.extend(own_file.finish());

        if let Some(path) = &args.promtail {
            reader.read_file(path, |_, root| promtail_file::read(root, &server, &mut plan));
        }
        if let Some(path) = &args.prometheus {
            reader.read_file(path, |reader, root| prometheus_file::read(root, &server, &mut plan, reader));
        }
        if let Some(path) = &args.alloy
            && let Ok(files) = AlloyFiles::read(path).map_err(|(path, error)| reader.refuse_unreadable(&path, &error))
        {
            let mut translation = AlloyTranslation::of_files(files, args, variable);
            if let Some(limit) = alloy_label_limit {
                translation.limit_label_values(limit);
            }
            plan.printed_translation = args.print.then(|| translation.to_yaml());
            reader.findings.extend(translation.read(path, args.check, |root| {
                switch_notes::describe_alloy(&root.get("pipelines"), &server, is_normalization_set);
                pipelines::read(&root.get("pipelines"), &server, &defaults, &mut plan);
            }));
        }
        (plan, reader.findings)
    }

    pub fn groups(&self) -> impl Iterator<Item = &JobGroup> {
        std::iter::once(&self.own).chain(&self.imported)
    }

    /// Returns the index among the [`groups`](Self::groups) of the one whose destinations get the agent's status. Without
    /// the agent's metrics, that is the first which takes lines, so that its default tenant learns of its losses.
    pub fn status_group(&self) -> Option<usize> {
        if !self.status.sends_problems {
            return None;
        }
        if self.status.sends_metrics {
            return Some(0);
        }
        let is_server = |name: &Arc<str>| {
            self.destinations.iter().any(|to| to.name == *name && matches!(to.url, DestinationUrl::Server(_)))
        };
        let takes_lines = |group: &JobGroup| {
            let has_logs = !group.file_jobs.is_empty() || !group.source_jobs.is_empty();
            has_logs || group.routes.iter().all(|route| is_server(&route.destination))
        };
        self.imported.iter().position(takes_lines).map(|index| index + 1)
    }

    fn source_jobs(&self) -> Vec<&SourceJob> {
        self.groups().flat_map(|group| &group.source_jobs).map(|job| &job.source).collect()
    }

    /// Says what would run, and where its rows would go.
    pub fn summary(&self) -> String {
        let count = |jobs: fn(&JobGroup) -> usize| self.groups().map(jobs).sum::<usize>();
        let mut parts = vec![
            format!("log jobs: {}", count(|group| group.file_jobs.len() + group.source_jobs.len())),
            format!("scrape jobs: {}", count(|group| group.scrape_jobs.len())),
        ];
        parts.extend(self.groups().any(|group| group.host_metrics.is_some()).then(|| "host metrics".to_owned()));
        for (name, pipelines) in [
            ("container metrics", count(|group| group.container_metrics.iter().len())),
            ("probes", count(|group| group.probes.iter().len())),
            ("receivers", count(|group| group.receiver.iter().len())),
        ] {
            if pipelines > 0 {
                parts.push(format!("pipelines of {name}: {pipelines}"));
            }
        }
        parts.extend(self.builtin.names().map(str::to_owned));
        format!("valid; {}; sends to {}", parts.join(", "), self.used_addresses().join(", "))
    }

    pub fn used_addresses(&self) -> Vec<String> {
        let uses_own = !self.own.is_empty() || self.builtin.names().next().is_some() || self.imported.is_empty();
        let routes = || self.groups().skip(usize::from(!uses_own)).flat_map(|group| &group.routes);
        let used = self.destinations.iter().filter(|to| routes().any(|route| route.destination == to.name));
        let mut addresses: Vec<String> = used.map(|to| to.url.redacted()).collect();
        addresses.dedup();
        addresses
    }
}

impl PlanReader<'_> {
    fn read_file(&mut self, path: &Path, read: impl FnOnce(&mut Self, &ConfigValue<'_>)) {
        let file = self.open(path);
        read(self, &file.root());
        self.findings.extend(file.finish());
    }

    /// A file that cannot be read is empty, after an error.
    fn open(&mut self, path: &Path) -> ConfigFile {
        let text = self.read_text(path).unwrap_or_default();
        file_text::parse(path, &text, self.args, self.variable)
    }

    fn refuse_unreadable(&mut self, path: &Path, error: &std::io::Error) {
        let file = path.display().to_string();
        let text = format!("cannot read the file: {error}");
        self.findings.push(ConfigFinding { level: FindingLevel::Error, file, line: 1, key: String::new(), text });
    }

    fn read_text(&mut self, path: &Path) -> Option<String> {
        let decode = |bytes: Vec<u8>| settings::decode_with_comments(&bytes, &["#"]).map_err(std::io::Error::other);
        std::fs::read(path).and_then(decode).map_err(|error| self.refuse_unreadable(path, &error)).ok()
    }
}

#[cfg(test)]
mod tests;
