//! What the agent is to run, from its arguments and up to three files.

mod destinations;
mod file_text;
mod fingerprint;
mod job_group;
mod own_file;
mod prometheus_file;
mod promtail_file;
mod switch_notes;

pub use fingerprint::Fingerprinted;
pub use job_group::JobGroup;
pub use own_file::{BuiltinSources, StatusSettings};

use crate::args::{AgentArgs, VariableLookup};
use agent_core::config::{ConfigFile, ConfigFinding, ConfigValue, FindingLevel};
use agent_core::outbox::Destination;
use destinations::MainServer;
use discovery::KubernetesAccess;
use model::ByteSize;
use std::path::{Path, PathBuf};
use telemetry::LogSettings;

/// Stands for the own file if the command line names no file at all.
const HOST_DEFAULTS: &str = "{journal: true, docker: true, host_metrics: true}";

pub struct AgentPlan {
    pub destinations: Vec<Destination>,
    /// The jobs of the own file. The built-in sources use its routes too.
    pub own: JobGroup,
    pub builtin: BuiltinSources,
    /// The jobs of Promtail's and Prometheus's files.
    pub imported: Vec<JobGroup>,
    pub promtail_positions: Option<PathBuf>,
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
        let has_imports = args.promtail.is_some() || args.prometheus.is_some();
        let own_file = match &args.config {
            Some(path) => reader.open(path),
            None => ConfigFile::parse("arguments", if has_imports { "" } else { HOST_DEFAULTS }),
        };
        let server = MainServer::read(&own_file.root(), args, variable);
        let mut plan = own_file::read(&own_file.root(), args, &server);
        reader.findings.extend(own_file.finish());
        if let Some(path) = &args.promtail {
            reader.read_file(path, |_, root| promtail_file::read(root, &server, &mut plan));
        }
        if let Some(path) = &args.prometheus {
            reader.read_file(path, |reader, root| prometheus_file::read(root, &server, &mut plan, reader));
        }
        (plan, reader.findings)
    }

    pub fn groups(&self) -> impl Iterator<Item = &JobGroup> {
        std::iter::once(&self.own).chain(&self.imported)
    }

    /// Says what would run, and where its rows would go.
    pub fn summary(&self) -> String {
        let count = |jobs: fn(&JobGroup) -> usize| self.groups().map(jobs).sum::<usize>();
        let mut parts = vec![
            format!("log jobs: {}", count(|group| group.file_jobs.len() + group.source_jobs.len())),
            format!("scrape jobs: {}", count(|group| group.scrape_jobs.len())),
        ];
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
        let bytes = std::fs::read(path).unwrap_or_else(|error| {
            let file = path.display().to_string();
            let text = format!("cannot read the file: {error}");
            self.findings.push(ConfigFinding { level: FindingLevel::Error, file, line: 1, key: String::new(), text });
            Vec::new()
        });
        // Comments in other encodings do no harm.
        let text = settings::decode_text(&bytes).unwrap_or_else(|error| error.lossy_text);
        file_text::parse(path, &text, self.args, self.variable)
    }
}

#[cfg(test)]
mod tests;
