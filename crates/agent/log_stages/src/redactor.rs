//! Runs the rules of `limits.redact`, each of which is a stage `replace`.

use crate::dialect::StageDialect;
use crate::entry::StageEntry;
use crate::stages::{EntryTemplate, ReplaceStage, StageBuffers, hash_with_key};
use agent_core::context::LogStream;
use model::{InvalidSetting, Labels};
use ring_crypto::hmac;
use tenancy::{RedactionRule, RedactionSettings};
use wire::discover::{DETECTED_LEVEL, SERVICE_NAME};
use wire::lines::REPEAT_METADATA;
use wire::loki::stored_name;

/// No text begins with this byte, so the hash of a number never equals that of a value in a line.
const NUMBER_PREFIX: u8 = 0xff;
const MIN_KEY_BYTES: usize = 16;
const MILLISECOND_NANOS: i64 = 1_000_000;
/// A time that is no whole millisecond moves by less than this, which rarely changes the order of lines.
const FINE_SHIFT_NANOS: i64 = 1_000;

/// Compiled rules with their key. `Debug` does not show the key.
#[derive(Debug)]
pub struct Redactor {
    rules: Vec<CompiledRule>,
    key: hmac::Key,
}

#[derive(Debug)]
struct CompiledRule {
    source: Option<String>,
    is_hash: bool,
    stage: ReplaceStage,
}

/// Redacts one text after the other with the same buffers.
pub struct RedactionRun<'r> {
    redactor: &'r Redactor,
    stream: LogStream,
    entry: StageEntry,
    buffers: StageBuffers,
    has_lost_text: bool,
    match_counts: Vec<u64>,
}

impl Redactor {
    /// # Errors
    /// A rule is invalid. The key of the error is relative to `limits.redact`.
    pub fn new(rules: &[RedactionRule], key: &[u8]) -> Result<Redactor, InvalidSetting> {
        let key = hmac::Key::new(hmac::HMAC_SHA256, key);
        let mut compiled = Vec::new();
        for (index, rule) in rules.iter().enumerate() {
            compiled.push(compile_rule(rule, &key).map_err(|why| why.within(format!("rules.{index}")))?);
        }
        Ok(Redactor { rules: compiled, key })
    }

    /// Reads the key, and compiles the rules.
    ///
    /// # Errors
    /// Senders see the errors, so these do not quote the path, which may be a key in the wrong place.
    pub fn load(settings: &RedactionSettings) -> Result<Redactor, InvalidSetting> {
        let path = settings.key_file.as_ref().ok_or_else(|| InvalidSetting::new("key_file", "is missing"))?;
        let key =
            std::fs::read(path).map_err(|error| InvalidSetting::new("key_file", format!("cannot be read: {error}")))?;
        let key = key.trim_ascii_end();
        if key.len() < MIN_KEY_BYTES {
            return Err(InvalidSetting::new("key_file", format!("has fewer than {MIN_KEY_BYTES} bytes")));
        }
        Redactor::new(&settings.rules, key)
    }

    /// Tells keys apart without revealing them.
    pub fn key_id(&self) -> String {
        format!("{:016x}", hash_with_key(&self.key, &[NUMBER_PREFIX]))
    }

    /// Hashes a number that was derived from the original text, so that the result reveals nothing about that text.
    pub fn conceal(&self, number: u64) -> u64 {
        let mut data = [NUMBER_PREFIX; 9];
        data[1..].copy_from_slice(&number.to_le_bytes());
        hash_with_key(&self.key, &data)
    }

    fn has_rule_for(&self, source: &str) -> bool {
        self.rules.iter().any(|rule| rule.source.as_deref() == Some(source))
    }

    pub fn start_run(&self) -> RedactionRun<'_> {
        let stream = LogStream { tenant: None, labels: Labels::empty() };
        let entry = StageEntry::new(&stream);
        RedactionRun {
            redactor: self,
            stream,
            entry,
            buffers: StageBuffers::default(),
            has_lost_text: false,
            match_counts: vec![0; self.rules.len()],
        }
    }
}

fn compile_rule(rule: &RedactionRule, key: &hmac::Key) -> Result<CompiledRule, InvalidSetting> {
    if rule.hash && !rule.replace.is_empty() {
        return Err(InvalidSetting::because("replace", "a rule has either `replace` or `hash`"));
    }
    if rule.source.as_ref().is_some_and(|name| !wire::loki::is_label_name(name)) {
        return Err(InvalidSetting::because("source", "write the name as queries show it, such as client_address"));
    }

    let replacement = match rule.hash {
        true => EntryTemplate::KeyedHash(Box::new(key.clone())),
        false => EntryTemplate::parse(&rule.replace, StageDialect::Agent)
            .map_err(|why| InvalidSetting::because("replace", why))?,
    };
    let stage = ReplaceStage::new(&rule.expression, replacement);
    let stage = stage.map_err(|why| InvalidSetting::because("expression", why))?;
    if !stage.has_groups() {
        return Err(InvalidSetting::because("expression", ReplaceStage::NO_GROUPS_TEXT));
    }
    Ok(CompiledRule { source: rule.source.clone(), is_hash: rule.hash, stage })
}

/// A pushed line that has lost text moves forward by less than this, unless an equal line has taken that time.
pub fn shift_range_nanos(time: i64) -> i64 {
    if time % MILLISECOND_NANOS == 0 { MILLISECOND_NANOS } else { FINE_SHIFT_NANOS }
}

/// Whether Ouro or a client library writes such a value. A rule for card numbers or keys would match it by chance, and
/// so break histograms and the links to traces.
fn is_generated_metadata(name: &str, value: &str) -> bool {
    let is_hex = |digits| value.len() == digits && value.bytes().all(|byte| byte.is_ascii_hexdigit());
    match name {
        "trace_id" | "traceID" => is_hex(32),
        "span_id" | "spanID" => is_hex(16),
        "le" | "quantile" => value.parse::<f64>().is_ok(),
        "observed_timestamp" => value.parse::<u64>().is_ok(),
        "severity_number" | "flags" | REPEAT_METADATA => value.parse::<u32>().is_ok(),
        DETECTED_LEVEL => {
            matches!(value, "trace" | "debug" | "info" | "warn" | "error" | "critical" | "fatal" | "unknown")
        }
        _ => false,
    }
}

impl RedactionRun<'_> {
    /// Redacts a line, or the value of the metadata or attribute `name`. Returns `None` if it does not change.
    pub fn redact(&mut self, name: Option<&str>, text: &str) -> Option<&str> {
        // Empty metadata is not stored, and no rule may create it.
        if name.is_some() && text.is_empty() {
            return None;
        }
        let name = name.map(stored_name);
        let is_generated = name.as_ref().is_some_and(|name| is_generated_metadata(name, text));

        self.entry.reset(&self.stream, 0, text, &[]);
        let mut has_replaced = false;
        for (rule, total) in self.redactor.rules.iter().zip(&mut self.match_counts) {
            let applies = if rule.source.is_some() { rule.source.as_deref() == name.as_deref() } else { !is_generated };
            if applies {
                let match_count = rule.stage.apply(&mut self.entry, &mut self.buffers);
                *total += match_count;
                has_replaced |= match_count > 0 && !rule.is_hash;
            }
        }
        if self.entry.line == text {
            return None;
        }
        self.has_lost_text |= has_replaced;
        Some(&self.entry.line)
    }

    /// Redacts the value of a label. Labels identify a series or stream, so a value that has lost text ends in a keyed
    /// hash of the original. Reserved labels, such as the name of a metric, do not change.
    pub fn redact_label(&mut self, name: &str, value: &str) -> Option<String> {
        if name.starts_with("__") {
            return None;
        }
        let earlier_loss = self.take_has_lost_text();
        let mut redacted = self.redact(Some(name), value).map(str::to_owned);
        if std::mem::replace(&mut self.has_lost_text, earlier_loss) {
            let hash = hash_with_key(&self.redactor.key, value.as_bytes());
            redacted = redacted.map(|text| format!("{text}~{hash:016x}"));
        }
        redacted
    }

    /// Redacts all labels of a series or stream. Returns `None` if none changes.
    pub fn redact_labels(&mut self, labels: &Labels) -> Option<Labels> {
        let mut changed = None;
        let mut service_name = None;
        for (name, value) in labels {
            let Some(redacted) = self.redact_label(name, value) else { continue };
            let all: &mut Labels = changed.get_or_insert_with(|| labels.clone());
            *all = all.with(name, &redacted);
            // The name of the service can be a copy of this label, which a rule with a `source` would leave.
            if name != SERVICE_NAME && labels.value(SERVICE_NAME) == value && self.redactor.has_rule_for(name) {
                service_name = Some(redacted);
            }
        }

        let Some(mut name) = service_name else { return changed };
        if self.redactor.has_rule_for(SERVICE_NAME) {
            name = self.redact_label(SERVICE_NAME, &name).unwrap_or(name);
        }
        changed.map(|all| all.with(SERVICE_NAME, &name))
    }

    /// Returns how often each rule has matched.
    pub fn into_match_counts(self) -> Vec<u64> {
        self.match_counts
    }

    /// Returns whether other texts could have given the results since the last call. Hashes keep texts distinct.
    pub fn take_has_lost_text(&mut self) -> bool {
        std::mem::take(&mut self.has_lost_text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compile(rules: &str) -> Result<Redactor, InvalidSetting> {
        Redactor::new(&serde_json::from_str::<Vec<RedactionRule>>(rules).expect("rules"), b"Jefe")
    }

    #[test]
    fn rules_replace_and_hash_groups_of_their_source() {
        let rules = r#"[{"expression": "^<(.*)>", "hash": true}, {"expression": "pw=(\\S+)", "replace": "***"},
                        {"expression": "(.+)", "replace": "{{ .Value | trunc 4 }}", "source": "ip"}]"#;
        let redactor = compile(rules).expect("valid");
        let mut run = redactor.start_run();
        for (source, text, want, has_lost_text) in [
            // Test case 2 of RFC 4231.
            (None, "<what do ya want for nothing?> x", Some("<5bdcc146bf60754e> x"), false),
            (None, "pw=a pw=b", Some("pw=*** pw=***"), true),
            (None, "pw=***", None, false),
            (Some("ip"), "192.0.2.7", Some("192."), true),
            (Some("other"), "pw=a", Some("pw=***"), true),
            (Some("other"), "192.0.2.7", None, false),
        ] {
            assert_eq!(run.redact(source, text), want);
            assert_eq!(run.take_has_lost_text(), has_lost_text, "{text}");
        }
        assert_eq!(run.into_match_counts(), [1, 4, 1]);
    }

    #[test]
    fn labels_stay_distinct() {
        let rules =
            r#"[{"expression": "(\\d+)", "replace": "N"}, {"expression": "(.+)", "source": "app", "hash": true}]"#;
        let redactor = compile(rules).expect("valid");
        let mut run = redactor.start_run();
        let [one, two] = ["1", "2"].map(|id| {
            let labels = [("__name__", "m1"), ("le", "0.5"), ("id", id), ("app", "kim-1"), ("service_name", "kim-1")];
            run.redact_labels(&Labels::from_pairs(labels)).expect("changed")
        });
        assert_eq!([one.metric_name(), one.value("le"), &one.value("id")[..2]], ["m1", "0.5", "N~"]);
        assert_ne!(one.value("id"), two.value("id"));
        assert!(!one.value("app").contains("kim"));
        assert_eq!(one.value("app"), one.value("service_name"));
        assert!(!run.take_has_lost_text());
    }

    #[test]
    fn generated_metadata_changes_only_by_its_name() {
        let redactor =
            compile(r#"[{"expression": "(\\d{16})"}, {"expression": "(1)", "source": "flags"}]"#).expect("valid");
        for (name, value, want) in [
            ("span.id", "1234567890123456", None),
            ("observed_timestamp", "1767323045000000000", None),
            ("span_id", "card 1234567890123456", Some("card ")),
            ("flags", "1", Some("")),
        ] {
            assert_eq!(redactor.start_run().redact(Some(name), value), want, "{name}");
        }
    }

    #[test]
    fn invalid_rules_are_named() {
        for (rule, want) in [
            (r#"{"expression": "("}"#, "rules.0.expression: error parsing regexp"),
            (r#"{"expression": "a+"}"#, "rules.0.expression: this replaces nothing"),
            (r#"{"expression": "(a)", "replace": "{{"}"#, "rules.0.replace"),
            (r#"{"expression": "(a)", "replace": "b", "hash": true}"#, "either `replace` or `hash`"),
            (r#"{"expression": "(a)", "source": "client.address"}"#, "rules.0.source"),
        ] {
            let error = compile(&format!("[{rule}]")).expect_err("invalid");
            assert!(error.text.contains(want), "{}", error.text);
        }
    }
}
