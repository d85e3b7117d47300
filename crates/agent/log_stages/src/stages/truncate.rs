//! The stage `truncate`, which cuts long lines and values.

use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use agent_core::context::TENANT_LABEL;
use std::collections::BTreeSet;

/// The extracted value that lists the source types in which something was cut.
const TRUNCATED_FIELD: &str = "truncated";
const SOURCE_TYPES: [(&str, TruncatedPart); 4] = [
    ("line", TruncatedPart::Line),
    ("label", TruncatedPart::Labels),
    ("structured_metadata", TruncatedPart::Metadata),
    ("extracted", TruncatedPart::Extracted),
];

#[derive(Debug)]
pub(crate) struct TruncateStage {
    rules: Vec<TruncateRule>,
}

#[derive(Debug)]
struct TruncateRule {
    source_type: &'static str,
    part: TruncatedPart,
    /// Empty for all.
    names: Vec<String>,
    /// The limit without the suffix.
    kept_bytes: usize,
    suffix: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TruncatedPart {
    Line,
    Labels,
    Metadata,
    Extracted,
}

impl TruncateStage {
    pub fn read(config: &ConfigValue<'_>) -> TruncateStage {
        let rules = config.get("rules").items();
        if rules.is_empty() {
            config.error("at least one rule is required");
        }
        TruncateStage { rules: rules.iter().filter_map(TruncateRule::read).collect() }
    }

    pub fn apply(&self, entry: &mut StageEntry) {
        for rule in &self.rules {
            if rule.apply(entry) {
                let mut types = BTreeSet::from([rule.source_type]);
                if let Some(earlier) = entry.extracted_value(TRUNCATED_FIELD) {
                    types.extend(earlier.split(','));
                }
                let types = Vec::from_iter(types).join(",");
                entry.extracted.set(TRUNCATED_FIELD, &types);
            }
        }
    }
}

impl TruncateRule {
    fn read(config: &ConfigValue<'_>) -> Option<TruncateRule> {
        let source_type = config.get("source_type").convert(|text| {
            let found = SOURCE_TYPES.into_iter().find(|(name, _)| *name == text);
            found.ok_or("expected line, label, structured_metadata or extracted")
        });
        let (source_type, part) = source_type.unwrap_or(SOURCE_TYPES[0]);
        let names = config.get("sources").texts();
        if part == TruncatedPart::Line && !names.is_empty() {
            config.get("sources").error("this needs a `source_type` other than line");
        }

        let suffix = config.get("suffix").text().unwrap_or_default().to_owned();
        let limit = config.get("limit");
        limit.required_text()?;
        let kept_bytes = limit.size()?.as_usize().saturating_sub(suffix.len());
        if kept_bytes == 0 {
            limit.error("this must be above 0, and above the length of `suffix`");
        }
        Some(TruncateRule { source_type, part, names, kept_bytes, suffix })
    }

    /// Returns whether anything was cut.
    fn apply(&self, entry: &mut StageEntry) -> bool {
        let (cut_pairs, fields) = match self.part {
            TruncatedPart::Line => {
                let Some(line) = self.cut_text(&entry.line) else { return false };
                entry.set_line(&line);
                return true;
            }
            TruncatedPart::Labels => (self.cut_values(entry.label_pairs()), &mut entry.label_changes),
            TruncatedPart::Metadata => (self.cut_values(entry.metadata.pairs()), &mut entry.metadata),
            TruncatedPart::Extracted => (self.cut_values(entry.extracted_pairs()), &mut entry.extracted),
        };
        for (name, value) in &cut_pairs {
            fields.set(name, value);
        }
        !cut_pairs.is_empty()
    }

    fn cut_values<'e>(&self, pairs: impl Iterator<Item = (&'e str, &'e str)>) -> Vec<(String, String)> {
        let mut cut_pairs = Vec::new();
        for (name, value) in pairs {
            // The start of one tenant's name may be the name of another.
            let is_selected =
                self.names.is_empty() && name != TENANT_LABEL || self.names.iter().any(|selected| selected == name);
            if is_selected && let Some(value) = self.cut_text(value) {
                cut_pairs.push((name.to_owned(), value));
            }
        }
        cut_pairs
    }

    fn cut_text(&self, text: &str) -> Option<String> {
        if text.len() <= self.kept_bytes {
            return None;
        }
        Some([&text[..text.floor_char_boundary(self.kept_bytes)], &self.suffix].concat())
    }
}
