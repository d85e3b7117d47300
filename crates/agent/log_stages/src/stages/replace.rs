//! The stage `replace`, which replaces the groups of each match and keeps the rest of it.

use super::buffers::StageBuffers;
use super::keys::{read_required, read_source};
use super::template::EntryTemplate;
use crate::dialect::StageDialect;
use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use go_template::MAX_TEXT_BYTES;
use model::GoRegex;
use model::go_regex::parse_go_regex;
use regex_automata::meta::Regex;
use std::borrow::Cow;

#[derive(Debug)]
pub(crate) struct ReplaceStage {
    source: Option<String>,
    /// [`GoRegex`] does not tell where the groups of each match are.
    regex: Regex,
    /// By the number of the group.
    group_names: Vec<Option<String>>,
    replacement: EntryTemplate,
    dialect: StageDialect,
}

impl ReplaceStage {
    pub const NO_GROUPS_TEXT: &str = "this replaces nothing; put the part to replace in parentheses";

    pub fn read(config: &ConfigValue<'_>, dialect: StageDialect) -> Option<ReplaceStage> {
        let source = read_source(config);
        let replacement = config.get("replace").convert(|text| EntryTemplate::parse(text, dialect));
        let replacement = replacement.unwrap_or(EntryTemplate::Literal(String::new()));
        if dialect.is_alloy() && replacement.reads_extracted_values() {
            config.notice("if this template fails, the agent removes the matched text; Alloy leaves it");
        }

        let expression = config.get("expression");
        let stage = read_required(&expression, |pattern| ReplaceStage::new(pattern, replacement))?;
        if !stage.has_groups() {
            expression.warn(ReplaceStage::NO_GROUPS_TEXT);
        }
        Some(ReplaceStage { source, dialect, ..stage })
    }

    /// Returns a stage that changes the line, or why the expression is invalid.
    pub(crate) fn new(pattern: &str, replacement: EntryTemplate) -> Result<ReplaceStage, String> {
        let regex = compile(pattern)?;
        let group_names = regex.group_info().all_names().map(|(_, _, name)| name.map(str::to_owned)).collect();
        Ok(ReplaceStage { source: None, regex, group_names, replacement, dialect: StageDialect::Agent })
    }

    pub fn has_groups(&self) -> bool {
        self.group_names.len() > 1
    }

    /// Returns the number of matches.
    pub fn apply(&self, entry: &mut StageEntry, buffers: &mut StageBuffers) -> u64 {
        let StageBuffers { input, output, .. } = buffers;
        let input = entry.copy_input(self.source.as_deref(), input);
        let Some(input) = input.filter(|input| self.regex.is_match(*input)) else { return 0 };
        output.clear();
        let (match_count, named_groups) = self.replace_groups(entry, input, output);
        match &self.source {
            Some(source) => entry.extracted.set(source, output),
            None => entry.set_line(output),
        }
        for (name, text) in named_groups {
            entry.extracted.set(name, &text);
        }
        match_count
    }

    /// The stage often hides secrets. So a template that fails gives an empty text, and a result that grows too long
    /// is cut: neither leaves the original.
    ///
    /// Alloy extracts named groups last, so they are returned, after the number of matches.
    fn replace_groups(
        &self,
        entry: &mut StageEntry,
        input: &str,
        output: &mut String,
    ) -> (u64, Vec<(&str, Cow<'_, str>)>) {
        let is_alloy = self.dialect.is_alloy();
        // Redaction joins the parts of a container's line, which can be longer than any stored line.
        let max_bytes = MAX_TEXT_BYTES.max(input.len() + MAX_TEXT_BYTES / 2);
        let mut named_groups = Vec::new();
        let mut copied = 0;
        let mut match_count = 0;
        for groups in self.regex.captures_iter(input) {
            match_count += 1;
            for (number, name) in self.group_names.iter().enumerate().skip(1) {
                let Some(group) = groups.get_group(number) else { continue };
                let line = if is_alloy { None } else { Some(entry.line.as_str()) };
                let text = self.replacement.render(entry, input.get(group.range()), line).unwrap_or_default();
                if match_count == 1
                    && let Some(name) = name
                {
                    if is_alloy {
                        named_groups.push((name.as_str(), text.clone()));
                    } else {
                        entry.extracted.set(name, &text);
                    }
                }

                // A group inside another is replaced with the outer one.
                if let Some(before) = input.get(copied..group.start) {
                    output.extend([before, &text]);
                    copied = group.end;
                }
                if output.len() > max_bytes {
                    output.truncate(output.floor_char_boundary(max_bytes));
                    return (match_count, named_groups);
                }
            }
        }
        output.push_str(input.get(copied..).unwrap_or_default());
        (match_count, named_groups)
    }
}

fn compile(pattern: &str) -> Result<Regex, String> {
    // This checks the syntax and the cost.
    GoRegex::new(pattern).map_err(|error| error.to_string())?;
    let tree = parse_go_regex(pattern).ok_or("invalid regular expression")?;
    Regex::builder().build_from_hir(&tree).map_err(|error| error.to_string())
}
