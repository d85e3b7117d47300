//! Translates Alloy's configuration into the `pipelines` of the agent's own file.
//!
//! 1. `lexer` and `parser` turn the `files` into blocks with a `value` for each attribute, and evaluate `functions`
//!    and `operators`, which may read `local_files`.
//! 2. `conversion` gives each component the agent's keys, by the tables in `schema`.
//! 3. `graph` follows the references from each source back to its targets, and forward to its writers.
//! 4. `jobs` and `host_job` make the jobs of a source, and `pipelines` joins them with its writers.
//!    `exporters` and `pod_job` have the jobs that collect in another way, and `receivers` the sources that listen.
//!
//! Values keep their lines. The agent's usual readers check the result, and their findings point into Alloy's file.

mod conversion;
mod differences;
mod exporters;
mod files;
mod functions;
mod graph;
mod host_job;
mod jobs;
mod lexer;
mod local_files;
mod merged_jobs;
mod operators;
mod parser;
mod path_rules;
mod pipelines;
mod pod_job;
mod receivers;
mod report;
mod rules;
mod schema;
mod stage_settings;
mod url_advice;
mod value;

pub use files::AlloyFiles;

use crate::args::{AgentArgs, VariableLookup};
use agent_core::config::{ConfigFile, ConfigFinding, ConfigValue, FindingLevel};
use functions::{AlloyEnvironment, FileLookup};
use report::TranslationReport;
use schema::ComponentRole;
use std::collections::{BTreeMap, HashSet};
use std::path::Path;
use value::AlloyValue;

pub struct AlloyTranslation {
    root: AlloyValue,
    report: TranslationReport,
    components_by_line: BTreeMap<u32, String>,
    /// The lines on which the components begin that are refused as a whole.
    refused_lines: HashSet<u32>,
    url_advice: Option<String>,
    files: AlloyFiles,
}

impl AlloyTranslation {
    /// `storage` is Alloy's `--storage.path`. Opens no file and no connection.
    pub fn new(text: &str, storage: &Path, variable: VariableLookup<'_>) -> AlloyTranslation {
        let files = AlloyFiles::of_text(Path::new(""), text.to_owned());
        AlloyTranslation::translate(files, storage, variable, &|_| Ok(None))
    }

    /// Also reads the files that components name.
    pub(crate) fn of_files(files: AlloyFiles, args: &AgentArgs, variable: VariableLookup<'_>) -> AlloyTranslation {
        let read_file = |path: &Path| files::read_named_file(path, args.check);
        AlloyTranslation::translate(files, &args.alloy_storage_folder(), variable, &read_file)
    }

    fn translate(
        files: AlloyFiles,
        storage: &Path,
        variable: VariableLookup<'_>,
        read_file: FileLookup<'_>,
    ) -> AlloyTranslation {
        let report = TranslationReport::default();
        let local_files = local_files::find_local_files(&files, variable);
        let environment =
            AlloyEnvironment { variable, read_file, local_files, report: &report, computed_bytes: 0.into() };
        let blocks = parser::parse(&files, &environment).map_err(|error| report.refuse(error)).unwrap_or_default();
        let components = conversion::convert_components(&blocks, &environment);
        let pipelines = pipelines::build_pipelines(&components, storage, &environment);

        let mut refused_lines = HashSet::new();
        for component in components.values() {
            match component.role {
                ComponentRole::Refused => _ = refused_lines.insert(component.settings.line),
                ComponentRole::Unneeded(why) => report.warn(component.settings.line, format!("ignored: {why}")),
                _ => {}
            }
        }

        AlloyTranslation {
            root: AlloyValue::object(1).with("pipelines", pipelines),
            components_by_line: blocks.iter().map(|block| (block.line, block.id())).collect(),
            refused_lines,
            url_advice: (report.has_errors() && !blocks.is_empty()).then(|| url_advice::advise_urls(&blocks, &files)),
            files,
            report,
        }
    }

    /// Gives each job for logs this `max_label_values`, for which Alloy's syntax has no place.
    pub fn limit_label_values(&mut self, limit: usize) {
        let pipelines =
            self.root.items_of("pipelines").iter().map(|pipeline| pipelines::with_label_limit(pipeline, limit));
        self.root.set("pipelines", AlloyValue::new(1, Vec::from_iter(pipelines)));
    }

    /// The text of an own file with the same meaning, without secrets.
    pub fn to_yaml(&self) -> String {
        settings::yaml::to_string(&self.root.clone().without_secrets().to_node().to_value())
    }

    /// Lets `read` read the result. Returns its findings and those of the translation, each with its component.
    pub fn read(self, path: &Path, is_checked: bool, read: impl FnOnce(&ConfigValue<'_>)) -> Vec<ConfigFinding> {
        let file = ConfigFile::from_tree(path, &self.root.to_node());
        let file = if is_checked { file.checked() } else { file };
        read(&file.root());

        let mut findings = self.report.into_findings();
        findings.extend(file.finish());
        findings.retain(|finding| {
            let start = self.components_by_line.range(..=finding.line as u32).next_back();
            start.is_none_or(|(start, _)| *start as usize == finding.line || !self.refused_lines.contains(start))
        });
        for finding in &mut findings {
            if let Some((_, key)) = finding.key.rsplit_once('.').filter(|(_, key)| !key.ends_with(']')) {
                finding.text = format!("{key}: {}", finding.text);
            }
            let component = self.components_by_line.range(..=finding.line as u32).next_back();
            finding.key = component.map(|(_, id)| id.clone()).unwrap_or_default();
        }

        // A component is read once for each pipeline that has it.
        let mut seen = HashSet::new();
        findings.retain(|finding| seen.insert((finding.line, finding.text.clone())));
        findings.sort_by_key(|finding| finding.line);

        if let Some(text) = self.url_advice {
            let line = findings.iter().find(|finding| finding.is_error()).map_or(1, |finding| finding.line);
            findings.push(ConfigFinding {
                level: FindingLevel::Notice,
                file: String::new(),
                line,
                key: String::new(),
                text,
            });
        }
        for finding in &mut findings {
            let (file, line) = self.files.locate(finding.line as u32);
            finding.file = file.path.display().to_string();
            finding.line = line as usize;
        }
        findings
    }
}

#[cfg(test)]
mod tests;
