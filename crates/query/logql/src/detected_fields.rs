//! Detects the fields of log lines: structured metadata, labels that the query parsed, and fields that `json` or
//! `logfmt` would extract.
//!
//! Clients build filters from the result. After the parsers that a field names, with or without its JSON path, each of
//! its values selects the lines in which it was found. Fields are therefore named as these stages name them.

use crate::error::LogqlError;
use crate::lexer::is_usable_name;
use crate::line_parsers::any_format::LENIENT_LOGFMT;
use crate::line_parsers::{json, logfmt};
use crate::log_entry::{LogEntry, StreamEntries};
use crate::options::LogqlOptions;
use crate::quantity;
use crate::row::{EXTRACTED_SUFFIX, extracted_name};
use crate::term_search::DETECTED_LEVEL;
use eval::EvalError;
use eval::budget::EvalBudget;
use hashbrown::{HashMap, HashSet};
use model::Labels;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// What a field takes besides its texts: its place in the map, and the first nodes of its two sets.
const FIELD_BYTES: usize = 768;
/// What a text takes in a set or a list, besides its bytes.
const TEXT_BYTES: usize = 2 * size_of::<String>();

/// A field that some of the lines have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DetectedField {
    pub kind: FieldType,
    pub values: BTreeSet<String>,
    /// The parsers that extract the field: `json`, `logfmt`, or none.
    pub parsers: BTreeSet<&'static str>,
    /// The keys that lead to the field in a JSON line, outermost first. Empty unless this path gives all its values.
    pub json_path: Vec<String>,
}

/// The type that fits all values of a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FieldType {
    Boolean,
    Int,
    Float,
    Duration,
    Bytes,
    String,
}

impl FieldType {
    /// Returns the name that Loki's API uses.
    pub fn name(self) -> &'static str {
        match self {
            FieldType::Boolean => "boolean",
            FieldType::Int => "int",
            FieldType::Float => "float",
            FieldType::Duration => "duration",
            FieldType::Bytes => "bytes",
            FieldType::String => "string",
        }
    }

    fn detect(value: &str) -> FieldType {
        if value == "true" || value == "false" {
            return FieldType::Boolean;
        }
        if value.parse::<i64>().is_ok() {
            return FieldType::Int;
        }
        let is_number = value.starts_with(|c: char| c.is_ascii_digit() || "+-.".contains(c));
        if !is_number {
            return FieldType::String;
        }
        if value.parse::<f64>().is_ok() && quantity::parse_number(value).is_ok() {
            return FieldType::Float;
        }
        let unit = value.trim_start_matches(|c: char| c.is_ascii_digit() || "+-.".contains(c)).trim_start();
        match unit.to_ascii_lowercase().as_str() {
            "b" | "kb" | "mb" | "gb" | "tb" | "pb" | "kib" | "mib" | "gib" | "tib" | "pib"
                if quantity::parse_bytes(value).is_ok() =>
            {
                FieldType::Bytes
            }
            _ if quantity::parse_go_duration(value).is_ok() => FieldType::Duration,
            _ => FieldType::String,
        }
    }

    fn widen(self, other: FieldType) -> FieldType {
        match (self, other) {
            (a, b) if a == b => a,
            (FieldType::Int | FieldType::Float, FieldType::Int | FieldType::Float) => FieldType::Float,
            _ => FieldType::String,
        }
    }
}

/// Detects the fields in the results of a log query, by name. Stream labels are not fields, and neither is
/// anything with a name that a query cannot use.
///
/// # Errors
/// The query exceeds its memory limit or was cancelled.
pub fn detect_fields(
    found: &[StreamEntries],
    options: &LogqlOptions,
) -> Result<BTreeMap<String, DetectedField>, LogqlError> {
    let budget = options.new_budget();
    let mut detector = FieldDetector { fields: HashMap::new(), budget };
    let mut namer = FieldNamer::default();
    for stream in found {
        for entry in &stream.entries {
            detector.budget.check_cancelled()?;
            namer.begin_entry(&stream.labels, entry);
            detector.add_entry(entry, &mut namer)?;
        }
    }

    detector.budget.hold_answer(detector.budget.used())?;
    detector.fields.retain(|name, _| !name.starts_with("__") && is_usable_name(name));
    Ok(detector.fields.into_iter().map(|(name, draft)| (name, draft.finish())).collect())
}

/// Where a value was found.
#[derive(Clone, Copy)]
enum FieldOrigin<'k> {
    /// In the structured metadata, or in a label that a stage of the query has set.
    Label,
    /// At these keys.
    Json(&'k [Cow<'k, str>]),
    /// `is_like_json` says that `json` with a path accepts the line, and sets an empty label that `logfmt` leaves.
    Logfmt { is_like_json: bool },
}

struct FieldDetector<'b> {
    fields: HashMap<String, FieldDraft>,
    budget: EvalBudget<'b>,
}

struct FieldDraft {
    field: DetectedField,
    /// They are sorted at the end.
    values: HashSet<String>,
    /// Whether `json` with the path would miss a value.
    has_wrong_path: bool,
}

/// Names the fields of a line as the parsers do.
#[derive(Default)]
struct FieldNamer<'e> {
    /// The names of stream labels and structured metadata. A field with such a name is renamed.
    stored: HashSet<&'e str>,
    /// What the stages of the query have set. Later parsers do not replace it.
    parsed: HashMap<&'e str, &'e str>,
    /// Of several fields with one name, the first counts.
    extracted: HashSet<Cow<'e, str>>,
}

impl<'e> FieldNamer<'e> {
    fn begin_entry(&mut self, labels: &'e Labels, entry: &'e LogEntry) {
        self.parsed.clear();
        self.parsed.extend(entry.parsed.iter());
        let names = labels.iter().chain(&entry.structured_metadata).map(|(name, _)| name);
        self.stored.clear();
        self.stored.extend(names.filter(|name| !self.parsed.contains_key(name)));
        self.extracted.clear();
    }

    /// Returns the label that a field becomes, or `None` if a filter would not find its value there.
    fn name_field(&mut self, name: Cow<'e, str>, value: &str) -> Option<Cow<'e, str>> {
        let name = if self.stored.contains(&*name) { extracted_name(&name) } else { name };
        if self.parsed.get(&*name).is_some_and(|parsed| *parsed != value) || !self.extracted.insert(name.clone()) {
            return None;
        }
        // A query with this name in a filter gets the level that is detected, and not the field.
        if name == DETECTED_LEVEL { None } else { Some(name) }
    }
}

impl FieldDetector<'_> {
    fn add_entry<'e>(&mut self, entry: &'e LogEntry, namer: &mut FieldNamer<'e>) -> Result<(), EvalError> {
        self.add_line(&entry.line, namer)?;

        for (name, value) in entry.structured_metadata.iter().chain(&entry.parsed) {
            if !namer.extracted.contains(name) {
                self.add_value(name, value, FieldOrigin::Label)?;
            }
        }
        Ok(())
    }

    /// The fields before a fault count, as they do in a query.
    fn add_line<'e>(&mut self, line: &'e str, namer: &mut FieldNamer<'e>) -> Result<(), EvalError> {
        let mut result = Ok(());
        let is_json = line.trim_start().starts_with('{');
        if is_json {
            let _ = json::parse_fields_with_keys(line, |name, value, keys| {
                if result.is_ok()
                    && let Some(name) = namer.name_field(name, &value)
                {
                    result = self.add_value(&name, &value, FieldOrigin::Json(keys));
                }
            });
        }

        // Pairs within JSON are fields only if the query has extracted them.
        if !line.contains('=') || (is_json && namer.parsed.is_empty()) {
            return result;
        }
        let origin = FieldOrigin::Logfmt { is_like_json: line.trim_start().starts_with(['{', '[', '"']) };
        let _ = logfmt::parse_pairs(line, LENIENT_LOGFMT, &mut |name, value| {
            if result.is_ok()
                && let Some(name) = namer.name_field(name, &value)
                && (!is_json || namer.parsed.contains_key(&*name))
            {
                result = self.add_value(&name, &value, origin);
            }
        });
        result
    }

    fn add_value(&mut self, name: &str, value: &str, origin: FieldOrigin<'_>) -> Result<(), EvalError> {
        if value.is_empty() {
            return Ok(());
        }
        let draft = self.fields.entry_ref(name).or_insert_with(|| FieldDraft::new(FieldType::detect(value)));
        if draft.values.is_empty() {
            self.budget.charge(FIELD_BYTES + name.len())?;
        }
        if !draft.values.contains(value) {
            draft.values.insert(value.to_owned());
            draft.field.kind = draft.field.kind.widen(FieldType::detect(value));
            self.budget.charge(TEXT_BYTES + value.len())?;
        }

        let field = &mut draft.field;
        match origin {
            FieldOrigin::Label => {}
            FieldOrigin::Json(keys) => {
                if field.parsers.insert("json") {
                    self.budget.charge(keys.iter().map(|key| TEXT_BYTES + key.len()).sum())?;
                    field.json_path = keys.iter().map(|key| key.to_string()).collect();
                }
                // Structured metadata may have been renamed to this name too, and a path would not replace it.
                draft.has_wrong_path |= field.json_path != keys || name.ends_with(EXTRACTED_SUFFIX);
            }
            FieldOrigin::Logfmt { is_like_json } => {
                field.parsers.insert("logfmt");
                draft.has_wrong_path |= is_like_json;
            }
        }
        Ok(())
    }
}

impl FieldDraft {
    fn new(kind: FieldType) -> FieldDraft {
        let field = DetectedField { kind, values: BTreeSet::new(), parsers: BTreeSet::new(), json_path: Vec::new() };
        FieldDraft { field, values: HashSet::new(), has_wrong_path: false }
    }

    fn finish(self) -> DetectedField {
        let mut field = self.field;
        field.values = self.values.into_iter().collect();
        // Clients write the keys into a query without escapes.
        let needs_escape = |key: &String| key.contains(['"', '\\', '\n']);
        if self.has_wrong_path || field.json_path.iter().any(needs_escape) {
            field.json_path.clear();
        }
        field
    }
}

#[cfg(test)]
mod tests;
