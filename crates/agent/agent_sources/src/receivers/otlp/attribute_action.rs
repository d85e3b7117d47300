//! Sets or removes an attribute in each resource, or in each log record, data point or span.

use super::body_check::{check_size, find_field};
use agent_core::config::ConfigValue;
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufFields, put_bytes, put_double, put_message, put_uint};
use wire::otlp::{OtlpSignal, read_attribute};

#[derive(Debug, Clone)]
pub struct AttributeAction {
    key: String,
    is_for_resource: bool,
    replaces: bool,
    inserts: bool,
    value: ValueSource,
}

#[derive(Debug, Clone)]
enum ValueSource {
    Removed,
    /// An encoded `AnyValue`.
    Fixed(Vec<u8>),
    Attribute(String),
    ResourceAttribute(String),
}

/// The messages between a request and its attributes.
#[derive(Clone, Copy, PartialEq)]
enum MessageKind {
    Request,
    ResourceRows,
    ScopeRows,
    Metric,
    /// With the number of the field that has a point's attributes.
    Points(u32),
    /// With the number of the field that has its attributes.
    Attributed(u32),
}

struct RequestEditor<'e> {
    action: &'e AttributeAction,
    signal: OtlpSignal,
    max_bytes: usize,
    /// What the action copies from the current resource.
    resource_value: Option<&'e [u8]>,
}

impl AttributeAction {
    pub fn read(section: &ConfigValue<'_>) -> AttributeAction {
        let name = section.get("action").required_text().unwrap_or("upsert").to_lowercase();
        if !["insert", "update", "upsert", "delete"].contains(&name.as_str()) {
            section.get("action").error("expected insert, update, upsert or delete");
        }
        AttributeAction {
            key: section.get("key").required_text().unwrap_or_default().to_owned(),
            is_for_resource: section.get("resource").boolean().unwrap_or(false),
            replaces: name != "insert",
            inserts: name != "update",
            value: if name == "delete" { ValueSource::Removed } else { read_value(section) },
        }
    }

    pub fn apply(&self, request: &[u8], signal: OtlpSignal, max_bytes: usize) -> Result<Vec<u8>, DecodeError> {
        let mut editor = RequestEditor { action: self, signal, max_bytes, resource_value: None };
        let mut edited = Vec::with_capacity(request.len());
        editor.copy_message(request, MessageKind::Request, &mut edited)?;
        Ok(edited)
    }
}

fn read_value(section: &ConfigValue<'_>) -> ValueSource {
    let mut value = Vec::new();
    if let Some(key) = section.get("from_attribute").non_empty_text() {
        return ValueSource::Attribute(key.to_owned());
    } else if let Some(key) = section.get("from_resource").non_empty_text() {
        return ValueSource::ResourceAttribute(key.to_owned());
    } else if let Some(flag) = section.get("bool_value").boolean() {
        put_uint(&mut value, 2, flag.into());
    } else if let Some(number) = section.get("number_value").parse::<f64>() {
        match number.fract() == 0.0 {
            true => put_uint(&mut value, 3, number as i64 as u64),
            false => put_double(&mut value, 4, number),
        }
    } else if section.get("value").is_list() {
        let mut items = Vec::new();
        for text in section.get("value").texts() {
            put_message(&mut items, 1, |item| put_bytes(item, 1, text.as_bytes()));
        }
        put_bytes(&mut value, 5, &items);
    } else if let Some(text) = section.get("value").text() {
        put_bytes(&mut value, 1, text.as_bytes());
    } else {
        section.error("an action needs `value` or `from_attribute`");
    }
    ValueSource::Fixed(value)
}

impl<'e> RequestEditor<'e> {
    fn copy_message(&mut self, message: &'e [u8], kind: MessageKind, out: &mut Vec<u8>) -> Result<(), DecodeError> {
        match kind {
            MessageKind::Attributed(number) => return self.edit_attributes(message, number, out),
            MessageKind::ResourceRows => self.begin_resource(message, out)?,
            _ => {}
        }

        let mut fields = ProtobufFields::new(message);
        loop {
            let start = fields.rest();
            let Some(field) = fields.read()? else { return Ok(()) };
            match self.child_kind(kind, field.number) {
                Some(child) => self.put_child(field.number, field.bytes()?, child, out)?,
                None => out.extend_from_slice(&start[..start.len() - fields.rest().len()]),
            }
        }
    }

    fn put_child(
        &mut self,
        number: u32,
        child: &'e [u8],
        kind: MessageKind,
        out: &mut Vec<u8>,
    ) -> Result<(), DecodeError> {
        let mut result = Ok(());
        put_message(out, number, |out| result = self.copy_message(child, kind, out));
        check_size(out.len(), self.max_bytes)?;
        result
    }

    fn begin_resource(&mut self, rows: &'e [u8], out: &mut Vec<u8>) -> Result<(), DecodeError> {
        let resource = find_field(rows, 1)?;
        if let ValueSource::ResourceAttribute(key) = &self.action.value {
            self.resource_value = find_attribute(resource.unwrap_or_default(), 1, key)?;
        }
        if resource.is_none() && self.action.is_for_resource {
            self.put_child(1, &[], MessageKind::Attributed(1), out)?;
        }
        Ok(())
    }

    /// Field numbers are those of opentelemetry-proto 1.x.
    fn child_kind(&self, parent: MessageKind, number: u32) -> Option<MessageKind> {
        use MessageKind::*;
        Some(match (parent, number, self.signal) {
            (Request, 1, _) => ResourceRows,
            (ResourceRows, 1, _) if self.action.is_for_resource => Attributed(1),
            (ResourceRows, 2, _) if !self.action.is_for_resource => ScopeRows,
            (ScopeRows, 2, OtlpSignal::Logs) => Attributed(6),
            (ScopeRows, 2, OtlpSignal::Traces) => Attributed(9),
            (ScopeRows, 2, OtlpSignal::Metrics) => Metric,
            (Metric, 5 | 7 | 11, _) => Points(7),
            (Metric, 9, _) => Points(9),
            (Metric, 10, _) => Points(1),
            (Points(attributes), 1, _) => Attributed(attributes),
            _ => return None,
        })
    }

    fn edit_attributes(&self, message: &[u8], number: u32, out: &mut Vec<u8>) -> Result<(), DecodeError> {
        let action = self.action;
        let value = match &action.value {
            ValueSource::Removed => None,
            ValueSource::Fixed(value) => Some(value.as_slice()),
            ValueSource::Attribute(key) => find_attribute(message, number, key)?,
            ValueSource::ResourceAttribute(_) => self.resource_value,
        };
        let exists = find_attribute(message, number, &action.key)?.is_some();
        let applies = if exists { action.replaces } else { action.inserts };
        if !applies || (value.is_none() && !matches!(action.value, ValueSource::Removed)) {
            out.extend_from_slice(message);
            return Ok(());
        }

        let mut fields = ProtobufFields::new(message);
        loop {
            let start = fields.rest();
            let Some(field) = fields.read()? else { break };
            if field.number != number || read_attribute(&field)?.0 != action.key {
                out.extend_from_slice(&start[..start.len() - fields.rest().len()]);
            }
        }
        if let Some(value) = value {
            put_message(out, number, |attribute| {
                put_bytes(attribute, 1, action.key.as_bytes());
                put_bytes(attribute, 2, value);
            });
        }
        Ok(())
    }
}

/// Returns the encoded value.
fn find_attribute<'m>(message: &'m [u8], number: u32, key: &str) -> Result<Option<&'m [u8]>, DecodeError> {
    for field in ProtobufFields::new(message).with_number(number) {
        let field = field?;
        if read_attribute(&field)?.0 == key {
            return Ok(Some(find_field(field.bytes()?, 2)?.unwrap_or_default()));
        }
    }
    Ok(None)
}
