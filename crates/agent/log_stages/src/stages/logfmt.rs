//! The stage `logfmt`.

use super::buffers::StageBuffers;
use super::keys::{MAX_MATCHED_NAMES, read_optional_regex, read_source};
use crate::dialect::StageDialect;
use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use encoding::json_scanner::{decode_escape, find_closing_quote};
use logql::{LogfmtMode, parse_logfmt};
use model::GoRegex;

const LOGFMT_MODE: LogfmtMode = LogfmtMode { strict: false, keep_empty: true };
/// Alloy stops at a line of this length, the limit of Go's `bufio.Scanner`.
const ALLOY_RECORD_LIMIT_BYTES: usize = 64 << 10;

#[derive(Debug)]
pub(crate) struct LogfmtStage {
    source: Option<String>,
    /// The name to extract, and its key as the parser returns it.
    mapping: Vec<(String, String)>,
    /// Selects further keys.
    regex: Option<GoRegex>,
    dialect: StageDialect,
}

impl LogfmtStage {
    pub fn read(config: &ConfigValue<'_>, dialect: StageDialect) -> LogfmtStage {
        let entries = config.get("mapping").entries();
        let regex = config.get("regex");
        if entries.is_empty() && regex.non_empty_text().is_none() {
            config.error("`mapping` is required");
        }

        let mut mapping: Vec<(String, String)> = Vec::new();
        for (name, value) in entries {
            let key = value.non_empty_text().unwrap_or(name);
            if dialect.is_promtail_or_alloy() {
                if dialect.is_alloy() && mapping.iter().any(|(_, known)| known == key) {
                    value.warn("another name has the same key; the agent extracts both, Alloy only one");
                }
                mapping.push((name.to_owned(), key.to_owned()));
            } else {
                // The parser converts keys to label names, so the wanted key goes through it too.
                let _ = parse_logfmt(key, LOGFMT_MODE, &mut |key, _| mapping.push((name.to_owned(), key.into_owned())));
            }
        }
        LogfmtStage { source: read_source(config), mapping, regex: read_optional_regex(&regex), dialect }
    }

    pub fn apply(&self, entry: &mut StageEntry, buffers: &mut StageBuffers) {
        let Some(input) = entry.copy_input(self.source.as_deref(), &mut buffers.input) else { return };
        let mut matched = 0;
        if self.dialect.is_promtail_or_alloy() {
            visit_exact_pairs(input, &mut buffers.output, |key, value| self.extract(key, value, entry, &mut matched));
        } else {
            // Only the strict mode fails.
            let _ = parse_logfmt(input, LOGFMT_MODE, &mut |key, value| self.extract(&key, &value, entry, &mut matched));
        }
    }

    fn extract(&self, key: &str, value: &str, entry: &mut StageEntry, matched: &mut usize) {
        for (name, _) in self.mapping.iter().filter(|(_, wanted)| wanted == key) {
            entry.extracted.set(name, value);
        }
        if let Some(regex) = &self.regex
            && *matched < MAX_MATCHED_NAMES
            && regex.is_match(key)
        {
            *matched += 1;
            entry.extracted.set(key, value);
        }
    }
}

/// Leaves keys as they are written. Returns `None` at the first mistake.
fn visit_exact_pairs(text: &str, buffer: &mut String, mut visit: impl FnMut(&str, &str)) -> Option<()> {
    for mut rest in text.split('\n').take_while(|record| record.len() < ALLOY_RECORD_LIMIT_BYTES) {
        while let Some(start) = rest.bytes().position(|byte| byte > b' ') {
            let (key, after_key) = split_word(&rest[start..]);
            if key.is_empty() || after_key.starts_with('"') || (!key.is_ascii() && key.contains('\u{fffd}')) {
                return None;
            }
            let (value, after_value) = match after_key.strip_prefix('=') {
                Some(text) => split_value(text, buffer)?,
                None => ("", after_key),
            };
            visit(key, value);
            rest = after_value;
        }
    }
    Some(())
}

fn split_word(text: &str) -> (&str, &str) {
    text.split_at(text.bytes().position(|byte| matches!(byte, 0..=b' ' | b'=' | b'"')).unwrap_or(text.len()))
}

fn split_value<'t: 'b, 'b>(text: &'t str, buffer: &'b mut String) -> Option<(&'b str, &'t str)> {
    if text.starts_with('"') {
        let end = find_closing_quote(text.as_bytes(), 1)?;
        return Some((unescape(&text[1..end], buffer)?, &text[end + 1..]));
    }
    let (value, rest) = split_word(text);
    if rest.starts_with(['=', '"']) { None } else { Some((value, rest)) }
}

/// The escapes are those of JSON, and `\'`. Only a value without any may have control characters.
fn unescape<'t>(mut text: &'t str, buffer: &'t mut String) -> Option<&'t str> {
    if !text.contains('\\') {
        return Some(text);
    }
    if text.bytes().any(|byte| byte < b' ') {
        return None;
    }

    buffer.clear();
    while let Some(offset) = text.find('\\') {
        let (plain, escape) = text.split_at(offset);
        let (decoded, length) =
            if escape.starts_with("\\'") { ('\'', 2) } else { decode_escape(escape.as_bytes()).ok()? };
        buffer.push_str(plain);
        buffer.push(decoded);
        text = escape.get(length..)?;
    }
    buffer.push_str(text);
    Some(buffer)
}
