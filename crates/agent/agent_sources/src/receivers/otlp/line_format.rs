//! Turns requests into lines with labels. Log records become what Alloy's `otelcol.exporter.loki` makes of them.

use super::body_check::{check_size, find_field};
use crate::logs::pushed::PushedLine;
use discovery::sanitize_label_name;
use encoding::error::DecodeError;
use encoding::json_string::write_string;
use encoding::protobuf::ProtobufFields;
use model::Labels;
use model::clock::unix_nanos;
use std::collections::BTreeMap;
use wire::otlp::{AttributeValue, read_attribute};

/// Attributes that name others, which become labels.
const RESOURCE_HINT: &str = "loki.resource.labels";
const RECORD_HINT: &str = "loki.attribute.labels";
const TENANT_HINT: &str = "loki.tenant";
const FORMAT_HINT: &str = "loki.format";
const HINTS: [&str; 4] = [RESOURCE_HINT, RECORD_HINT, TENANT_HINT, FORMAT_HINT];
/// Each has four severity numbers.
const LEVELS: [&str; 6] = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"];
const LINE_OVERHEAD_BYTES: usize = 128;
/// JSON writes a control character as `\u0001`.
const MAX_ESCAPE_BYTES: usize = 6;
/// Of a stream's labels, and of a line's metadata. Stages find both by a linear search.
const MAX_PAIRS: usize = 1000;

type AttributeMap<'a> = BTreeMap<&'a str, AttributeValue<'a>>;

#[derive(Default)]
struct LogRecord<'a> {
    time: u64,
    observed_time: u64,
    severity_number: u64,
    severity: &'a str,
    body: Option<AttributeValue<'a>>,
    flags: u32,
    trace_id: &'a [u8],
    span_id: &'a [u8],
    attributes: AttributeMap<'a>,
}

/// Leaves out members without a value.
#[derive(Default)]
struct JsonMembers(String);

pub fn lines_of_push(request: &[u8], max_bytes: usize) -> Result<Vec<PushedLine>, DecodeError> {
    let mut lines = Vec::new();
    let mut bytes = 0;
    for stream in wire::loki::streams(request) {
        let stream = stream?;
        let labels = wire::loki::parse_labels(stream.labels)
            .map_err(|_| DecodeError::Protobuf { why: "the labels of a stream are not valid" })?;
        check_pairs(labels.len())?;
        for entry in stream.entries() {
            let entry = entry?;
            bytes += stream.labels.len() + entry.line.len() + LINE_OVERHEAD_BYTES;
            check_size(bytes, max_bytes)?;
            check_pairs(entry.metadata().take(MAX_PAIRS + 1).count())?;
            let metadata = Labels::from_pairs(entry.metadata().collect::<Result<BTreeMap<_, _>, _>>()?);
            lines.push(PushedLine { labels: labels.clone(), time: entry.time, text: entry.line.to_owned(), metadata });
        }
    }
    Ok(lines)
}

pub fn lines_of_records(request: &[u8], max_bytes: usize) -> Result<Vec<PushedLine>, DecodeError> {
    let mut lines = Vec::new();
    let mut bytes = 0;
    for of_resource in ProtobufFields::new(request).with_number(1) {
        let of_resource = of_resource?;
        let encoded_resource = find_field(of_resource.bytes()?, 1)?.unwrap_or_default();
        check_size(encoded_resource.len() * MAX_ESCAPE_BYTES, max_bytes)?;
        let resource = read_attributes(encoded_resource, 1)?;

        for of_scope in of_resource.message()?.with_number(2) {
            let of_scope = of_scope?;
            let encoded_scope = find_field(of_scope.bytes()?, 1)?.unwrap_or_default();
            let shared_bytes = encoded_resource.len() + encoded_scope.len();
            check_size(shared_bytes * MAX_ESCAPE_BYTES, max_bytes)?;
            let scope = format_scope(encoded_scope)?;

            for record in of_scope.message()?.with_number(2) {
                let record = record?.bytes()?;
                check_size((shared_bytes + record.len()) * MAX_ESCAPE_BYTES, max_bytes)?;
                let line = LogRecord::read(record)?.to_line(&resource, &scope)?;
                // The resource takes time for each record, even if the line has none of it.
                bytes += encoded_resource.len().max(line.text.len()) + line.labels.packed().len() + LINE_OVERHEAD_BYTES;
                check_size(bytes, max_bytes)?;
                lines.push(line);
            }
        }
    }
    Ok(lines)
}

fn check_pairs(count: usize) -> Result<(), DecodeError> {
    if count > MAX_PAIRS {
        return Err(DecodeError::Protobuf { why: "a line has more than 1000 labels or pairs of metadata" });
    }
    Ok(())
}

impl<'a> LogRecord<'a> {
    fn read(message: &'a [u8]) -> Result<LogRecord<'a>, DecodeError> {
        let mut record = LogRecord { attributes: read_attributes(message, 6)?, ..LogRecord::default() };
        for field in ProtobufFields::new(message) {
            let field = field?;
            match field.number {
                1 => record.time = field.fixed64()?,
                2 => record.severity_number = field.varint()?,
                3 => record.severity = field.text()?,
                5 => record.body = Some(AttributeValue::read(&field)?).filter(|body| *body != AttributeValue::Empty),
                8 => record.flags = field.fixed32()?,
                9 => record.trace_id = field.bytes()?,
                10 => record.span_id = field.bytes()?,
                11 => record.observed_time = field.fixed64()?,
                _ => {}
            }
        }
        Ok(record)
    }

    fn to_line(&self, resource: &AttributeMap<'a>, scope: &str) -> Result<PushedLine, DecodeError> {
        let labels = self.choose_labels(resource)?;
        check_pairs(labels.len())?;
        let text = match resource.get(FORMAT_HINT).or(self.attributes.get(FORMAT_HINT)) {
            Some(AttributeValue::Text("raw")) => format_text(self.body.as_ref())?,
            _ => self.to_json(resource, scope, &|key| !HINTS.contains(&key) && !labels.contains_key(key))?,
        };

        let labels: Vec<_> = labels.into_iter().map(|(key, value)| (label_name(key), value)).collect();
        let time = [self.time, self.observed_time].into_iter().find(|time| *time != 0);
        Ok(PushedLine {
            labels: Labels::from_pairs(labels.iter().map(|(name, value)| (name.as_str(), value.as_str()))),
            time: time.map_or_else(unix_nanos, |time| time as i64),
            text,
            metadata: Labels::empty(),
        })
    }

    /// By the key of their attribute.
    fn choose_labels(&self, resource: &AttributeMap<'a>) -> Result<BTreeMap<&'a str, String>, DecodeError> {
        let mut labels = BTreeMap::from([("exporter", "OTLP".to_owned())]);
        if let Some(service) = resource.get("service.name") {
            let mut job = String::new();
            if let Some(namespace) = resource.get("service.namespace") {
                namespace.write_text(&mut job)?;
                job.push('/');
            }
            service.write_text(&mut job)?;
            labels.insert("job", job);
        }

        let own = &self.attributes;
        let mut chosen = AttributeMap::new();
        if let Some(instance) = resource.get("service.instance.id") {
            chosen.insert("instance", *instance);
        }
        let with_tenant = if resource.contains_key(TENANT_HINT) { resource } else { own };
        for (hint, attributes) in [
            (resource.get(RESOURCE_HINT), resource),
            (own.get(RESOURCE_HINT), resource),
            (own.get(RECORD_HINT), own),
            (with_tenant.get(TENANT_HINT), with_tenant),
        ] {
            // A list is formatted as JSON.
            for key in format_text(hint)?.split(',') {
                chosen.extend(attributes.get_key_value(key.trim_matches(['[', '"', ']']).trim()));
            }
        }
        for (key, value) in chosen {
            labels.insert(key, format_text(Some(&value))?);
        }

        if let Some(level) = level_name(self.severity_number) {
            labels.insert("level", if own.contains_key("level") { format_text(own.get("level"))? } else { level });
        }
        Ok(labels)
    }

    fn to_json(
        &self,
        resource: &AttributeMap<'_>,
        scope: &str,
        keeps: &dyn Fn(&str) -> bool,
    ) -> Result<String, DecodeError> {
        let mut members = JsonMembers::default();
        if let Some(body) = &self.body {
            members.add_json("body", &format_json(body)?);
        }
        members.add_text("traceid", &format_id(self.trace_id));
        members.add_text("spanid", &format_id(self.span_id));
        members.add_text("severity", self.severity);
        if self.flags != 0 {
            members.add_json("flags", &self.flags.to_string());
        }
        members.add_json("attributes", &format_attributes(&self.attributes, keeps)?);
        members.add_json("resources", &format_attributes(resource, keeps)?);
        members.add_json("instrumentation_scope", scope);

        // Go escapes these, and line filters depend on the spelling.
        Ok(format!("{{{}}}", members.0).replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026"))
    }
}

impl JsonMembers {
    fn add_json(&mut self, key: &str, json: &str) {
        if !json.is_empty() {
            self.add_key(key);
            self.0.push_str(json);
        }
    }

    fn add_text(&mut self, key: &str, text: &str) {
        if !text.is_empty() {
            self.add_key(key);
            write_string(&mut self.0, text);
        }
    }

    fn add_key(&mut self, key: &str) {
        if !self.0.is_empty() {
            self.0.push(',');
        }
        write_string(&mut self.0, key);
        self.0.push(':');
    }

    /// An empty text if there are no members.
    fn into_object(self) -> String {
        if self.0.is_empty() { self.0 } else { format!("{{{}}}", self.0) }
    }
}

fn read_attributes(message: &[u8], number: u32) -> Result<AttributeMap<'_>, DecodeError> {
    let mut attributes = AttributeMap::new();
    for field in ProtobufFields::new(message).with_number(number) {
        let (key, value) = read_attribute(&field?)?;
        attributes.insert(key, value);
    }
    Ok(attributes)
}

fn format_scope(scope: &[u8]) -> Result<String, DecodeError> {
    let mut members = JsonMembers::default();
    let name = find_field(scope, 1)?.unwrap_or_default();
    if !name.is_empty() {
        members.add_text("name", &String::from_utf8_lossy(name));
        members.add_text("version", &String::from_utf8_lossy(find_field(scope, 2)?.unwrap_or_default()));
        members.add_json("attributes", &format_attributes(&read_attributes(scope, 3)?, &|_| true)?);
    }
    Ok(members.into_object())
}

fn format_attributes(attributes: &AttributeMap<'_>, keeps: &dyn Fn(&str) -> bool) -> Result<String, DecodeError> {
    let mut members = JsonMembers::default();
    for (key, value) in attributes {
        if keeps(key) {
            members.add_json(key, &format_json(value)?);
        }
    }
    Ok(members.into_object())
}

fn format_text(value: Option<&AttributeValue<'_>>) -> Result<String, DecodeError> {
    let mut text = String::new();
    if let Some(value) = value {
        value.write_text(&mut text)?;
    }
    Ok(text)
}

fn format_json(value: &AttributeValue<'_>) -> Result<String, DecodeError> {
    let text = format_text(Some(value))?;
    Ok(match value {
        AttributeValue::Empty => "null".to_owned(),
        AttributeValue::Double(number) if number.is_finite() => text,
        AttributeValue::Text(_) | AttributeValue::Bytes(_) | AttributeValue::Double(_) => {
            let mut quoted = String::new();
            write_string(&mut quoted, &text);
            quoted
        }
        _ => text,
    })
}

/// An id of zeros is absent.
fn format_id(id: &[u8]) -> String {
    let number = id.iter().fold(0u128, |number, byte| number << 8 | u128::from(*byte));
    if number == 0 || id.len() > size_of::<u128>() { String::new() } else { format!("{number:00$x}", id.len() * 2) }
}

fn level_name(severity_number: u64) -> Option<String> {
    let index = usize::try_from(severity_number.checked_sub(1)?).ok()?;
    Some(format!("{}{}", LEVELS.get(index / 4)?, ["", "2", "3", "4"][index % 4]))
}

fn label_name(key: &str) -> String {
    let name = sanitize_label_name(key);
    match name.as_bytes() {
        [b'0'..=b'9', ..] => format!("key_{name}"),
        [b'_', b'_', ..] => name,
        [b'_', ..] => format!("key{name}"),
        _ => name,
    }
}
