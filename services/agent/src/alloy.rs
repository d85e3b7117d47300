//! Translates Alloy's configuration into the `pipelines` of the agent's own file.
//!
//! 1. `lexer` and `parser` turn the text into blocks with a `value` for each attribute, and evaluate its `functions`.
//! 2. `conversion` gives each component the agent's keys, by the tables in `schema`.
//! 3. `graph` follows the references from each source back to its targets, and forward to its writers.
//! 4. `jobs` and `host_job` make the jobs of a source, and `pipelines` joins them with its writers.
//!
//! Values keep their lines. The agent's usual readers check the result, and their findings point into Alloy's file.

mod conversion;
mod functions;
mod graph;
mod host_job;
mod jobs;
mod lexer;
mod parser;
mod pipelines;
mod report;
mod rules;
mod schema;
mod value;

use crate::args::VariableLookup;
use agent_core::config::{ConfigFile, ConfigFinding, ConfigValue};
use functions::AlloyEnvironment;
use model::{CompactCollect, CompactSort};
use report::TranslationReport;
use std::collections::{BTreeMap, HashSet};
use std::path::Path;
use value::AlloyValue;

pub struct AlloyTranslation {
    root: AlloyValue,
    report: TranslationReport,
    components_by_line: BTreeMap<u32, String>,
}

impl AlloyTranslation {
    /// `storage` is Alloy's `--storage.path`. Opens no file and no connection.
    pub fn new(text: &str, storage: &Path, variable: VariableLookup<'_>) -> AlloyTranslation {
        let report = TranslationReport::default();
        let environment = AlloyEnvironment { variable, report: &report };
        let blocks = parser::parse(text, &environment).map_err(|error| report.refuse(error)).unwrap_or_default();
        let components = conversion::convert_components(&blocks, &report);
        let pipelines = pipelines::build_pipelines(&components, storage, &environment);

        AlloyTranslation {
            root: AlloyValue::object(1).with("pipelines", pipelines),
            components_by_line: blocks.iter().map(|block| (block.line, block.id())).compact_collect(),
            report,
        }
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
        for finding in &mut findings {
            if let Some((_, key)) = finding.key.rsplit_once('.').filter(|(_, key)| !key.ends_with(']')) {
                finding.text = format!("{key}: {}", finding.text);
            }
            let component = self.components_by_line.range(..=finding.line as u32).next_back();
            finding.key = component.map(|(_, id)| id.clone()).unwrap_or_default();
            finding.file = path.display().to_string();
        }

        // A component is read once for each pipeline that has it.
        let mut seen = HashSet::new();
        findings.retain(|finding| seen.insert((finding.line, finding.text.clone())));
        findings.compact_sort_by_key(|finding| finding.line);
        findings
    }
}

#[cfg(test)]
mod tests;
