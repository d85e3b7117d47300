//! What a translation refuses, changes or leaves out.

use agent_core::config::{ConfigFinding, FindingLevel};
use std::cell::RefCell;
use std::collections::BTreeSet;

pub struct AlloyError {
    line: u32,
    text: String,
}

pub type AlloyResult<T> = Result<T, AlloyError>;

pub fn fail<T>(line: u32, text: impl Into<String>) -> AlloyResult<T> {
    Err(AlloyError { line, text: text.into() })
}

#[derive(Default)]
pub struct TranslationReport(RefCell<BTreeSet<(u32, FindingLevel, String)>>);

impl TranslationReport {
    pub fn refuse(&self, error: AlloyError) {
        self.0.borrow_mut().insert((error.line, FindingLevel::Error, error.text));
    }

    /// The agent may send other rows than Alloy.
    pub fn warn(&self, line: u32, text: impl Into<String>) {
        self.0.borrow_mut().insert((line, FindingLevel::Warning, text.into()));
    }

    pub fn notice(&self, line: u32, text: impl Into<String>) {
        self.0.borrow_mut().insert((line, FindingLevel::Notice, text.into()));
    }

    pub fn has_errors(&self) -> bool {
        self.0.borrow().iter().any(|(_, level, _)| *level == FindingLevel::Error)
    }

    /// They have no file and no key yet.
    pub fn into_findings(self) -> Vec<ConfigFinding> {
        let finding = |(line, level, text)| ConfigFinding {
            level,
            file: String::new(),
            line: line as usize,
            key: String::new(),
            text,
        };
        self.0.into_inner().into_iter().map(finding).collect()
    }
}
