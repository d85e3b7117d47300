//! Detects the fields of log lines: structured metadata, labels that the query parsed, and fields that `json` or
//! `logfmt` would extract.

use crate::error::LogqlError;
use crate::line_parsers::json;
use crate::line_parsers::logfmt::{self, LogfmtMode};
use crate::log_entry::{LogEntry, StreamEntries};
use crate::options::LogqlOptions;
use crate::row::{extracted_name, sanitize_label_name};
use eval::EvalError;
use eval::budget::EvalBudget;
use hashbrown::{HashMap, HashSet};
use model::{CompactCollect, Labels};
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

const LENIENT_LOGFMT: LogfmtMode = LogfmtMode { strict: false, keep_empty: false };
/// What a field takes besides its texts: its place in the map, and the first nodes of its two sets.
const FIELD_BYTES: usize = 768;
/// What a text takes in a set or a list, besides its bytes.
const TEXT_BYTES: usize = 2 * size_of::<String>();

/// Names and values. Of several with one name, the first counts.
pub type LineFieldList<'l> = Vec<(Cow<'l, str>, Cow<'l, str>)>;

/// A field that some of the lines have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DetectedField {
    pub kind: FieldType,
    pub values: BTreeSet<String>,
    /// The parsers that extract the field: `json`, `logfmt`, or none.
    pub parsers: BTreeSet<&'static str>,
    /// The keys that lead to the field in a JSON line, outermost first. Empty if `json` does not extract it.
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
        if value.parse::<f64>().is_ok() {
            return FieldType::Float;
        }
        let unit = value.trim_start_matches(|c: char| c.is_ascii_digit() || "+-.".contains(c)).trim_start();
        match unit.to_ascii_lowercase().as_str() {
            "b" | "kb" | "mb" | "gb" | "tb" | "pb" | "kib" | "mib" | "gib" | "tib" | "pib" => FieldType::Bytes,
            "ns" | "us" | "µs" | "ms" | "s" | "m" | "h" => FieldType::Duration,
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

/// Returns the metadata and the parsed labels of an entry, and what `| json | logfmt` would add. It costs much less than
/// these stages, which sort and copy all fields. `labels` are those of its [`StreamEntries`].
pub fn list_fields<'e>(labels: &Labels, entry: &'e LogEntry) -> LineFieldList<'e> {
    let own = entry.parsed.iter().chain(&entry.structured_metadata);
    let mut fields: LineFieldList<'e> = own.map(|(name, value)| (name.into(), value.into())).collect();
    let mut stored_names: HashSet<&str> = labels.iter().map(|(name, _)| name).collect();
    for (name, _) in &entry.parsed {
        stored_names.remove(name);
    }

    let mut add = |name: Cow<'e, str>, value| {
        fields.push((if stored_names.contains(&*name) { extracted_name(&name) } else { name }, value));
    };
    // The fields before a fault count.
    let _ = json::parse_fields(&entry.line, &mut add);
    if entry.line.contains('=') {
        let _ = logfmt::parse_pairs(&entry.line, LENIENT_LOGFMT, &mut add);
    }
    fields
}

/// Detects the fields in the results of a log query, by name. Stream labels are not fields.
///
/// # Errors
/// The query exceeds its memory limit or was cancelled.
pub fn detect_fields(
    found: &[StreamEntries],
    options: &LogqlOptions,
) -> Result<BTreeMap<String, DetectedField>, LogqlError> {
    let budget = options.new_budget();
    let mut detector = FieldDetector { fields: HashMap::new(), budget };
    for entry in found.iter().flat_map(|stream| &stream.entries) {
        detector.budget.check_cancelled()?;
        for (name, value) in entry.structured_metadata.iter().chain(&entry.parsed) {
            detector.add_value(name, value, None)?;
        }
        detector.add_line(&entry.line)?;
    }

    detector.budget.hold_answer(detector.budget.used())?;
    let fields = detector.fields.into_iter();
    Ok(fields
        .map(|(name, (field, values))| (name, DetectedField { values: values.into_iter().collect(), ..field }))
        .compact_collect())
}

struct FieldDetector<'b> {
    /// The values are sorted at the end.
    fields: HashMap<String, (DetectedField, HashSet<String>)>,
    budget: EvalBudget<'b>,
}

impl FieldDetector<'_> {
    /// Ignores a line that cannot be parsed to its end.
    fn add_line(&mut self, line: &str) -> Result<(), EvalError> {
        let mut fields = LineFieldList::new();
        let mut add = |name, value| fields.push((name, value));
        let is_json = line.trim_start().starts_with('{');
        let (parser, is_valid) = match is_json {
            true => ("json", json::parse_fields(line, &mut add).is_ok()),
            false => ("logfmt", logfmt::parse_pairs(line, LENIENT_LOGFMT, &mut add).is_ok()),
        };
        if !is_valid {
            return Ok(());
        }

        let mut seen = HashSet::with_capacity(fields.len());
        let mut lacks_path = false;
        for (name, value) in fields.iter().filter(|field| seen.insert(&field.0) && !field.1.is_empty()) {
            lacks_path |= self.add_value(name, value, Some(parser))?.is_some_and(|field| field.json_path.is_empty());
        }

        if is_json
            && lacks_path
            && let Ok(object) = serde_json::from_str(line)
        {
            self.add_json_paths(&object, &mut Vec::new())?;
        }
        Ok(())
    }

    /// Returns the field, unless its name is reserved.
    fn add_value(
        &mut self,
        name: &str,
        value: &str,
        parser: Option<&'static str>,
    ) -> Result<Option<&DetectedField>, EvalError> {
        if name.starts_with("__") {
            return Ok(None);
        }
        let (field, values) = self.fields.entry_ref(name).or_insert_with(|| {
            let kind = FieldType::detect(value);
            (
                DetectedField { kind, values: BTreeSet::new(), parsers: BTreeSet::new(), json_path: Vec::new() },
                HashSet::new(),
            )
        });
        field.parsers.extend(parser);

        if values.is_empty() {
            self.budget.charge(FIELD_BYTES + name.len())?;
        }
        if !values.contains(value) {
            values.insert(value.to_owned());
            field.kind = field.kind.widen(FieldType::detect(value));
            self.budget.charge(TEXT_BYTES + value.len())?;
        }
        Ok(Some(field))
    }

    /// The recursion is bounded, because `serde_json` parses at most 128 nested objects.
    fn add_json_paths(&mut self, object: &Map<String, Value>, path: &mut Vec<String>) -> Result<(), EvalError> {
        for (key, value) in object {
            self.budget.check_cancelled()?;
            path.push(key.clone());
            match value {
                Value::Object(inner) => self.add_json_paths(inner, path)?,
                Value::Array(_) | Value::Null => {}
                _ => self.add_json_path(path)?,
            }
            path.pop();
        }
        Ok(())
    }

    fn add_json_path(&mut self, path: &[String]) -> Result<(), EvalError> {
        let joined = path.join("_");
        if let Some((field, _)) = self.fields.get_mut(&*sanitize_label_name(&joined))
            && field.json_path.is_empty()
            && field.parsers.contains("json")
        {
            self.budget.charge(joined.len() + path.len() * TEXT_BYTES)?;
            field.json_path = path.to_vec();
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stream_of(lines: &[&str]) -> StreamEntries {
        let labels = Labels::from_pairs([("trace_id", "x")]);
        let entry = |line: &&str| LogEntry {
            time_ns: 1,
            position: 0,
            line: (*line).to_owned(),
            structured_metadata: labels.clone(),
            parsed: Labels::empty(),
            empty_fields: Vec::new(),
        };
        StreamEntries { entries: lines.iter().map(entry).collect(), labels }
    }

    fn check(lines: &[&str], want: &[(&str, FieldType, usize, &[&str])]) {
        let mut found = detect_fields(&[stream_of(lines)], &LogqlOptions::default()).expect("fields");
        let metadata = found.remove("trace_id").expect("structured metadata");
        assert!(metadata.parsers.is_empty() && metadata.kind == FieldType::String);
        let found: Vec<_> = found.iter().map(|(n, f)| (&**n, f.kind, f.values.len(), f.parsers.clone())).collect();
        let want: Vec<_> = want.iter().map(|(n, k, c, p)| (*n, *k, *c, p.iter().copied().collect())).collect();
        assert_eq!(found, want, "{lines:?}");
    }

    #[test]
    fn json_fields_have_a_path() {
        let stream = stream_of(&[r#"{"a": {"b-c": {"d": 1}}, "e": 2, "f": [3]}"#]);
        let found = detect_fields(&[stream], &LogqlOptions::default()).expect("fields");
        assert_eq!(
            (&found["a_b_c_d"].json_path[..], &found["e"].json_path[..]),
            (&["a", "b-c", "d"].map(String::from)[..], &["e".to_owned()][..])
        );
    }

    #[test]
    fn fields_are_detected_by_parsers() {
        check(
            &[r#"{"status": 200, "took": "12ms", "ok": true}"#, r#"{"status": 404, "took": "1s", "ok": false}"#],
            &[
                ("ok", FieldType::Boolean, 2, &["json"]),
                ("status", FieldType::Int, 2, &["json"]),
                ("took", FieldType::Duration, 2, &["json"]),
            ],
        );
        check(
            &["size=10KB ratio=1 user=ann", "size=1MB ratio=0.5 user=7"],
            &[
                ("ratio", FieldType::Float, 2, &["logfmt"]),
                ("size", FieldType::Bytes, 2, &["logfmt"]),
                ("user", FieldType::String, 2, &["logfmt"]),
            ],
        );
        check(&["a=1", r#"{"a": 2}"#], &[("a", FieldType::Int, 2, &["json", "logfmt"])]);
        check(&["{broken", ""], &[]);
    }

    #[test]
    fn detected_fields_count_towards_the_memory_of_the_query() {
        let line = Vec::from_iter((0..2000).map(|number| format!("k{number}=1"))).join(" ");
        let options = LogqlOptions { max_memory: 1 << 20, ..LogqlOptions::default() };
        let error = detect_fields(&[stream_of(&[&line])], &options).expect_err("too many fields");
        assert!(error.to_string().contains("limits.query_memory"), "{error}");
    }

    #[test]
    fn a_long_name_is_not_copied_for_all_fields_of_its_object() {
        let line = format!(r#"{{"{}": {{{}"b": 1}}}}"#, "x".repeat(100_000), r#""a": 1,"#.repeat(1000));
        let stream = stream_of(&[&line]);
        assert!(list_fields(&stream.labels, &stream.entries[0]).len() < 100);
    }

    #[test]
    fn listed_fields_are_named_as_by_the_stages() {
        let stream = stream_of(&[r#"{"trace_id": 1, "a": {"b": "c d=e f"}}"#]);
        let fields = Labels::from_pairs(list_fields(&stream.labels, &stream.entries[0]));
        assert_eq!(fields.to_string(), r#"{a_b="c d=e f", d="e", trace_id="x", trace_id_extracted="1"}"#);
    }
}
