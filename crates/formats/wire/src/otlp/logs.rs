//! Translates OTLP log records to a Loki push. The resource attributes chosen by the tenant become labels, all others
//! structured metadata.
//!
//! The metadata has the names of Loki's documentation: those of the attributes and scope attributes, `scope_name`,
//! `scope_version`, `severity_text`, `severity_number`, `observed_timestamp`, `trace_id`, `span_id`, `flags` and
//! `…dropped_attributes_count`.

use super::names::push_label;
use super::value::{AttributeValue, for_each_value, read_attribute, write_display, write_hex};
use crate::discover::{self, SERVICE_NAME};
use crate::loki::{LokiPushBuilder, label_text};
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufField, ProtobufFields};
use std::collections::BTreeMap;
use tenancy::{DiscoverySettings, OtlpSettings};

/// The options of a translation.
#[derive(Debug, Clone, Copy)]
pub struct LogMapping<'a> {
    pub otlp: &'a OtlpSettings,
    pub discover: &'a DiscoverySettings,
    /// Unix nanoseconds, for records without a time.
    pub now: i64,
    /// The maximum size of the result in bytes.
    pub limit: usize,
}

type SortedLabels = BTreeMap<String, String>;

/// The common properties of a resource's records.
struct ResourceContext<'m> {
    labels: SortedLabels,
    /// The formatted labels.
    label_text: String,
    /// The level detection, which has already seen the labels.
    level: OptionalDetector<'m>,
}

fn format_labels(labels: &SortedLabels) -> String {
    label_text(labels.iter().map(|(name, value)| (name.as_str(), value.as_str())))
}

/// Structured metadata in the order in which it was sent.
#[derive(Debug, Default)]
struct MetadataPairs(Vec<(String, String)>);

struct LogTranslation<'m> {
    mapping: LogMapping<'m>,
    builder: LokiPushBuilder,
    name: String,
    text: String,
    line: String,
}

/// Translates a request to an uncompressed push, which is empty if there are no records.
pub fn translate(body: &[u8], mapping: LogMapping<'_>) -> Result<Vec<u8>, DecodeError> {
    let mut this = LogTranslation {
        mapping,
        builder: LokiPushBuilder::new(),
        name: String::new(),
        text: String::new(),
        line: String::new(),
    };
    for field in ProtobufFields::new(body).with_number(1) {
        this.translate_resource_logs(&field?)?;
    }
    Ok(this.builder.finish())
}

impl LogTranslation<'_> {
    fn translate_resource_logs(&mut self, field: &ProtobufField<'_>) -> Result<(), DecodeError> {
        let mut labels = SortedLabels::new();
        let mut common = MetadataPairs::default();
        for part in field.message()?.with_number(1) {
            self.read_resource(&part?, &mut labels, &mut common)?;
        }
        self.add_service_name(&mut labels);
        let resource = ResourceContext {
            label_text: format_labels(&labels),
            level: OptionalDetector::new(self.mapping.discover, &labels),
            labels,
        };
        let of_resource = common.0.len();
        for part in field.message()?.with_number(2) {
            self.translate_scope_logs(&part?, &resource, &mut common)?;
            common.0.truncate(of_resource);
        }
        Ok(())
    }

    /// Divides the attributes of a resource into labels and metadata.
    fn read_resource(
        &mut self,
        field: &ProtobufField<'_>,
        labels: &mut SortedLabels,
        common: &mut MetadataPairs,
    ) -> Result<(), DecodeError> {
        for part in field.message()? {
            let part = part?;
            match part.number {
                1 => {
                    let (key, value) = read_attribute(&part)?;
                    let index = self.mapping.otlp.index_attributes.iter().any(|name| name == key);
                    match index {
                        true => self.flatten(key, &value, &mut |name, text| {
                            if !text.is_empty() {
                                labels.insert(name.to_owned(), text.to_owned());
                            }
                        })?,
                        false => self.flatten(key, &value, &mut |name, text| common.add(name, text))?,
                    }
                }
                2 => common.add_count("resource_dropped_attributes_count", part.varint()?),
                _ => {}
            }
        }
        Ok(())
    }

    fn add_service_name(&self, labels: &mut SortedLabels) {
        if !labels.contains_key(SERVICE_NAME) {
            let found = discover::service_name(&self.mapping.discover.service_name, |name| {
                labels.get(name).map(String::as_str)
            });
            if let Some(service) = found.map(str::to_owned) {
                labels.insert(SERVICE_NAME.to_owned(), service);
            }
        }
    }

    fn translate_scope_logs(
        &mut self,
        field: &ProtobufField<'_>,
        resource: &ResourceContext<'_>,
        common: &mut MetadataPairs,
    ) -> Result<(), DecodeError> {
        for part in field.message()?.with_number(1) {
            self.read_scope(&part?, common)?;
        }
        let mut open = false;
        for part in field.message()?.with_number(2) {
            self.write_record(&part?, resource, common, &mut open)?;
        }
        Ok(())
    }

    fn read_scope(&mut self, field: &ProtobufField<'_>, common: &mut MetadataPairs) -> Result<(), DecodeError> {
        for part in field.message()? {
            let part = part?;
            match part.number {
                1 => common.add("scope_name", part.text()?),
                2 => common.add("scope_version", part.text()?),
                3 => {
                    let (key, value) = read_attribute(&part)?;
                    self.flatten(key, &value, &mut |name, text| common.add(name, text))?;
                }
                4 => common.add_count("scope_dropped_attributes_count", part.varint()?),
                _ => {}
            }
        }
        Ok(())
    }

    /// Adds a line. `open` tells whether the builder's current stream is the one with the resource's labels.
    fn write_record(
        &mut self,
        field: &ProtobufField<'_>,
        resource: &ResourceContext<'_>,
        common: &MetadataPairs,
        open: &mut bool,
    ) -> Result<(), DecodeError> {
        let record = OtlpRecord::read(field)?;
        let own = self.record_labels(&record)?;
        match own {
            None if *open => {}
            None => {
                self.builder.begin_stream(&resource.label_text);
                *open = true;
            }
            Some(own) => {
                let mut all = resource.labels.clone();
                all.extend(own);
                self.builder.begin_stream(&format_labels(&all));
                *open = false;
            }
        }
        let mut line = std::mem::take(&mut self.line);
        line.clear();
        record.body.write_text(&mut line)?;
        self.builder.begin_entry(record.time(self.mapping.now), &line);
        let mut text = std::mem::take(&mut self.text);
        let mut level = resource.level;
        for (name, value) in &common.0 {
            level.add_field(name, value);
            self.builder.add_metadata(name, value);
        }
        self.write_record_metadata(&record, &mut text, &mut level)?;
        if let Some(level) = level.detect(&line) {
            self.builder.add_metadata(discover::DETECTED_LEVEL, level);
        }
        self.builder.end_entry();
        (self.line, self.text) = (line, text);
        match self.builder.len() > self.mapping.limit {
            true => Err(DecodeError::TooLarge { len: self.builder.len(), limit: self.mapping.limit }),
            false => Ok(()),
        }
    }

    /// Returns the labels that the record itself has, if the tenant enables any.
    fn record_labels(&mut self, record: &OtlpRecord<'_>) -> Result<Option<SortedLabels>, DecodeError> {
        let wanted = &self.mapping.otlp.index_log_attributes;
        if wanted.is_empty() {
            return Ok(None);
        }
        let mut labels = SortedLabels::new();
        let is_wanted = |key: &str| wanted.iter().any(|name| name == key);
        if !record.severity_text.is_empty() && is_wanted("severity_text") {
            labels.insert("severity_text".to_owned(), record.severity_text.to_owned());
        }
        for part in record.fields {
            let part = part?;
            if part.number != ATTRIBUTES_FIELD {
                continue;
            }
            let (key, value) = read_attribute(&part)?;
            if is_wanted(key) {
                self.flatten(key, &value, &mut |name, text| drop(labels.insert(name.to_owned(), text.to_owned())))?;
            }
        }
        Ok((!labels.is_empty()).then_some(labels))
    }

    fn write_record_metadata(
        &mut self,
        record: &OtlpRecord<'_>,
        text: &mut String,
        level: &mut OptionalDetector<'_>,
    ) -> Result<(), DecodeError> {
        for part in record.fields {
            let part = part?;
            if part.number != ATTRIBUTES_FIELD {
                continue;
            }
            let (key, value) = read_attribute(&part)?;
            if self.is_dropped(key) || self.mapping.otlp.index_log_attributes.iter().any(|name| name == key) {
                continue;
            }
            let mut name = std::mem::take(&mut self.name);
            name.clear();
            push_label(&mut name, key);
            for_each_value(&mut name, &value, text, &mut |name, value| {
                level.add_field(name, value);
                self.builder.add_metadata(name, value);
            })?;
            self.name = name;
        }
        let mut add = |name: &str, value: &str| {
            if !value.is_empty() {
                level.add_field(name, value);
                self.builder.add_metadata(name, value);
            }
        };
        for (name, number) in [
            ("severity_number", record.severity),
            ("observed_timestamp", record.observed),
            ("dropped_attributes_count", record.dropped),
            ("flags", u64::from(record.flags)),
        ] {
            text.clear();
            if number != 0 {
                write_display(text, number);
            }
            add(name, text);
        }
        add("severity_text", record.severity_text);
        add("event_name", record.event);
        for (name, id) in [("trace_id", record.trace), ("span_id", record.span)] {
            text.clear();
            write_hex(text, id);
            add(name, text);
        }
        Ok(())
    }

    fn is_dropped(&self, key: &str) -> bool {
        self.mapping.otlp.drops_attribute(key.as_bytes())
    }

    fn flatten(
        &mut self,
        key: &str,
        value: &AttributeValue<'_>,
        each: &mut dyn FnMut(&str, &str),
    ) -> Result<(), DecodeError> {
        if self.is_dropped(key) {
            return Ok(());
        }
        self.name.clear();
        push_label(&mut self.name, key);
        for_each_value(&mut self.name, value, &mut self.text, each)
    }
}

impl MetadataPairs {
    fn add(&mut self, name: &str, value: &str) {
        if !value.is_empty() {
            self.0.push((name.to_owned(), value.to_owned()));
        }
    }

    fn add_count(&mut self, name: &str, count: u64) {
        if count > 0 {
            self.0.push((name.to_owned(), count.to_string()));
        }
    }
}

/// Detects levels, if the tenant enables that.
#[derive(Clone, Copy)]
struct OptionalDetector<'a>(Option<discover::LevelDetector<'a>>);

impl<'a> OptionalDetector<'a> {
    fn new(settings: &'a DiscoverySettings, labels: &SortedLabels) -> OptionalDetector<'a> {
        let mut level = settings.levels.then(|| discover::LevelDetector::new(&settings.level_fields));
        if let Some(level) = &mut level {
            labels.iter().for_each(|(name, value)| level.add_field(name, value));
        }
        OptionalDetector(level)
    }

    fn add_field(&mut self, name: &str, value: &str) {
        if let Some(level) = &mut self.0 {
            level.add_field(name, value);
        }
    }

    fn detect(&self, line: &str) -> Option<&str> {
        self.0.as_ref().and_then(|level| level.detect(line))
    }
}

/// The field number of a record's attributes.
const ATTRIBUTES_FIELD: u32 = 6;

struct OtlpRecord<'a> {
    fields: ProtobufFields<'a>,
    time: u64,
    observed: u64,
    severity: u64,
    severity_text: &'a str,
    event: &'a str,
    body: AttributeValue<'a>,
    dropped: u64,
    flags: u32,
    trace: &'a [u8],
    span: &'a [u8],
}

impl<'a> OtlpRecord<'a> {
    fn read(field: &ProtobufField<'a>) -> Result<OtlpRecord<'a>, DecodeError> {
        let mut record = OtlpRecord {
            fields: field.message()?,
            time: 0,
            observed: 0,
            severity: 0,
            severity_text: "",
            event: "",
            body: AttributeValue::Empty,
            dropped: 0,
            flags: 0,
            trace: &[],
            span: &[],
        };
        for part in record.fields {
            let part = part?;
            match part.number {
                1 => record.time = part.fixed64()?,
                2 => record.severity = part.varint()?,
                3 => record.severity_text = part.text()?,
                5 => record.body = AttributeValue::read(&part)?,
                7 => record.dropped = part.varint()?,
                8 => record.flags = part.fixed32()?,
                9 => record.trace = part.bytes()?,
                10 => record.span = part.bytes()?,
                11 => record.observed = part.fixed64()?,
                12 => record.event = part.text()?,
                _ => {}
            }
        }
        Ok(record)
    }

    /// The time of the event, else the time when it was observed, else `now`.
    fn time(&self, now: i64) -> i64 {
        let time = if self.time != 0 { self.time } else { self.observed };
        if time == 0 { now } else { i64::try_from(time).unwrap_or(i64::MAX) }
    }
}
