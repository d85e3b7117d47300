//! The contents of `local.file` components as values. Credentials do not need this: the agent follows their files.

use super::files::AlloyFiles;
use super::functions::AlloyEnvironment;
use super::parser::parse;
use super::report::{AlloyResult, TranslationReport, fail};
use super::value::{AlloyContent, AlloyValue};
use crate::args::VariableLookup;
use std::collections::BTreeMap;
use std::path::Path;

/// What opening a file counts as, so that a configuration reads at most a thousand.
const READ_OVERHEAD_BYTES: usize = 16 << 10;

/// The path of each `local.file`, by the reference to its content.
pub type LocalFiles = BTreeMap<String, AlloyValue>;

/// An expression may come before the file that it uses, so this is a pass of its own. The next one reports errors.
pub fn find_local_files(files: &AlloyFiles, variable: VariableLookup<'_>) -> LocalFiles {
    let environment = AlloyEnvironment {
        variable,
        read_file: &|_| Ok(None),
        local_files: LocalFiles::new(),
        report: &TranslationReport::default(),
        computed_bytes: 0.into(),
    };

    let mut found = LocalFiles::new();
    for mut block in parse(files, &environment).unwrap_or_default() {
        if block.name == "local.file"
            && let Some(path) = block.attributes.take("filename")
        {
            found.insert(block.id() + ".content", path);
        }
    }
    found
}

impl AlloyEnvironment<'_> {
    /// Replaces the references to files at any depth.
    pub fn insert_files(&self, value: &mut AlloyValue) -> AlloyResult<()> {
        match &mut value.content {
            AlloyContent::Reference(name) => {
                if let Some(path) = self.local_files.get(name).and_then(AlloyValue::as_text) {
                    value.content = AlloyContent::Text(self.read_text(path, value.line)?.unwrap_or_default());
                }
            }
            AlloyContent::List(items) => {
                for item in items {
                    self.insert_files(item)?;
                }
            }
            AlloyContent::Object(entries) => {
                for (_, entry) in entries {
                    self.insert_files(entry)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// `None` if a check finds no file, which may be on another machine.
    pub fn read_text(&self, path: &str, line: u32) -> AlloyResult<Option<String>> {
        self.charge(READ_OVERHEAD_BYTES + path.len(), line)?;
        match (self.read_file)(Path::new(path)) {
            Ok(Some(text)) => {
                self.charge(text.len(), line)?;
                self.report.warn(line, format!("the agent does not watch {path}; reload it after a change"));
                Ok(Some(text))
            }
            Ok(None) => {
                let effect = "its content is not checked, and the agent does not start without it";
                self.report.warn(line, format!("{path} is missing on this machine; {effect}"));
                Ok(None)
            }
            Err(error) => fail(line, format!("cannot read {path}: {error}")),
        }
    }
}
