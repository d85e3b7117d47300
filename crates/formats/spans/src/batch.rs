//! Turns requests into columns, in the order of arrival.

mod attributes;

use crate::columns::{AttributeColumn, AttributeKey, AttributeShapes};
use crate::dictionary::{DictionaryBuilder, DictionaryColumn};
use crate::fields::{NumberField, RowLevel, TextField};
use crate::gathered::{GatheredSpans, SpanRun};
use crate::ids::{SpanId, TraceId};
use crate::otlp::{self, SpanGroup, span_field};
use crate::table::{ColumnResult, SpanColumns};
use attributes::{AttributeBuilder, BatchAttributes};
use hashbrown::HashMap;
use std::sync::Arc;
use wire::error::DecodeError;
use wire::protobuf::{ProtobufField, ProtobufFields};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

const LONG_ID: DecodeError = DecodeError::Protobuf { why: "the id of a trace or span is too long" };

/// Collects the spans of requests. Unknown fields are dropped, and so is the second of two attributes with the same key
/// and type.
#[derive(Default)]
pub struct SpanBatch {
    numbers: [Vec<i64>; NumberField::ALL.len()],
    texts: [(DictionaryBuilder, Vec<u32>); TextField::ALL.len()],
    attributes: AttributeBuilder,
    runs: Vec<SpanRun>,
    /// The rows of resources and scopes by their hash.
    origins: HashMap<(RowLevel, u64), i64>,
}

impl SpanBatch {
    /// Returns the spans of one request as a table.
    pub fn table_of(body: &[u8]) -> Result<GatheredSpans, DecodeError> {
        let mut batch = SpanBatch::default();
        batch.add_request(body)?;
        Ok(batch.finish())
    }

    pub fn span_count(&self) -> usize {
        self.numbers[NumberField::SpanId as usize].len()
    }

    pub fn attribute_key_count(&self) -> usize {
        self.attributes.key_count()
    }

    /// Adds the spans of an `ExportTraceServiceRequest`. After an error, the batch must be dropped.
    pub fn add_request(&mut self, body: &[u8]) -> Result<(), DecodeError> {
        for resource in otlp::resources(body) {
            let resource = resource?;
            let mut resource_row = None;
            for scope in resource.scopes() {
                let scope = scope?;
                let mut spans = scope.spans().peekable();
                if spans.peek().is_some() {
                    let resource_row = match resource_row {
                        Some(row) => row,
                        None => *resource_row.insert(self.add_resource(&resource)?),
                    };
                    let scope_row = self.add_scope(&scope)?;
                    spans.try_for_each(|span| self.add_span(span?, resource_row, scope_row))?;
                }
            }
        }
        Ok(())
    }

    /// Returns the row of the resource, for [`Self::add_span`].
    pub fn add_resource(&mut self, group: &SpanGroup<'_>) -> Result<i64, DecodeError> {
        let (row, is_new) = self.find_origin(NumberField::ResourceHash, group);
        if is_new {
            let mut dropped = 0;
            self.read_row(RowLevel::Resource, group.origin, 1, |_, field| {
                if field.number == 2 {
                    dropped = field.int()?;
                }
                Ok(())
            })?;
            self.push_number(NumberField::ResourceDroppedAttributes, dropped);
            self.push_text(TextField::ResourceSchemaUrl, group.schema_url);
        }
        Ok(row)
    }

    /// Returns the row of the scope, for [`Self::add_span`].
    pub fn add_scope(&mut self, group: &SpanGroup<'_>) -> Result<i64, DecodeError> {
        let (row, is_new) = self.find_origin(NumberField::ScopeHash, group);
        if is_new {
            let mut name: &[u8] = &[];
            let mut version: &[u8] = &[];
            let mut dropped = 0;
            self.read_row(RowLevel::Scope, group.origin, 3, |_, field| {
                match field.number {
                    1 => name = field.bytes()?,
                    2 => version = field.bytes()?,
                    4 => dropped = field.int()?,
                    _ => {}
                }
                Ok(())
            })?;
            self.push_number(NumberField::ScopeDroppedAttributes, dropped);
            self.push_text(TextField::ScopeName, name);
            self.push_text(TextField::ScopeVersion, version);
            self.push_text(TextField::ScopeSchemaUrl, group.schema_url);
        }
        Ok(row)
    }

    /// Returns the row of a resource or scope, and whether its other columns must still be added.
    fn find_origin(&mut self, hash_field: NumberField, group: &SpanGroup<'_>) -> (i64, bool) {
        let hash = xxh3_64_with_seed(group.origin, xxh3_64(group.schema_url));
        let next_row = self.numbers[hash_field as usize].len() as i64;
        let row = *self.origins.entry((hash_field.level(), hash)).or_insert(next_row);
        if row == next_row {
            self.push_number(hash_field, hash as i64);
        }
        (row, row == next_row)
    }

    /// Adds a message `Span`. After an error, the batch must be dropped.
    pub fn add_span(&mut self, message: &[u8], resource_row: i64, scope_row: i64) -> Result<(), DecodeError> {
        use NumberField as Number;
        let mut numbers = [0; NumberField::ALL.len()];
        let mut texts: [&[u8]; TextField::ALL.len()] = Default::default();
        let mut trace_id = TraceId::default();
        let mut end = 0;
        let first_event = self.numbers[Number::EventOffset as usize].len();
        self.read_row(RowLevel::Span, message, span_field::ATTRIBUTES, |batch, field| {
            match field.number {
                span_field::TRACE_ID => trace_id = read_trace_id(&field)?,
                span_field::SPAN_ID => numbers[Number::SpanId as usize] = read_span_id(&field)?,
                span_field::PARENT_SPAN_ID => numbers[Number::ParentId as usize] = read_span_id(&field)?,
                span_field::TRACE_STATE => texts[TextField::TraceState as usize] = field.bytes()?,
                span_field::NAME => texts[TextField::Name as usize] = field.bytes()?,
                span_field::KIND => numbers[Number::Kind as usize] = field.int()?,
                span_field::START_TIME => numbers[Number::Start as usize] = field.fixed64()? as i64,
                span_field::END_TIME => end = field.fixed64()? as i64,
                span_field::DROPPED_ATTRIBUTES => numbers[Number::DroppedAttributes as usize] = field.int()?,
                span_field::DROPPED_EVENTS => numbers[Number::DroppedEvents as usize] = field.int()?,
                span_field::DROPPED_LINKS => numbers[Number::DroppedLinks as usize] = field.int()?,
                span_field::FLAGS => numbers[Number::Flags as usize] = field.fixed32()?.into(),
                span_field::STATUS => {
                    (numbers[Number::Status as usize], texts[TextField::StatusMessage as usize]) = read_status(&field)?;
                }
                span_field::EVENTS => {
                    batch.add_event(field.bytes()?)?;
                    numbers[Number::EventCount as usize] += 1;
                }
                span_field::LINKS => {
                    batch.add_link(field.bytes()?)?;
                    numbers[Number::LinkCount as usize] += 1;
                }
                _ => {}
            }
            Ok(())
        })?;
        let start = numbers[Number::Start as usize];
        numbers[Number::Duration as usize] = end.wrapping_sub(start);
        numbers[Number::Resource as usize] = resource_row;
        numbers[Number::Scope as usize] = scope_row;
        // The start may follow the events in the message.
        for time in &mut self.numbers[Number::EventOffset as usize][first_event..] {
            *time = time.wrapping_sub(start);
        }
        self.extend_runs(trace_id);
        for field in NumberField::ALL.into_iter().filter(|field| field.level() == RowLevel::Span) {
            self.push_number(field, numbers[field as usize]);
        }
        for field in TextField::ALL.into_iter().filter(|field| field.level() == RowLevel::Span) {
            self.push_text(field, texts[field as usize]);
        }
        Ok(())
    }

    fn extend_runs(&mut self, trace_id: TraceId) {
        let row = self.span_count() as u32;
        match self.runs.last_mut() {
            Some(run) if run.trace_id == trace_id => run.rows.end += 1,
            _ => self.runs.push(SpanRun { source: 0, trace_id, rows: row..row + 1 }),
        }
    }

    fn add_event(&mut self, message: &[u8]) -> Result<(), DecodeError> {
        let mut time = 0;
        let mut name: &[u8] = &[];
        let mut dropped = 0;
        self.read_row(RowLevel::Event, message, 3, |_, field| {
            match field.number {
                1 => time = field.fixed64()? as i64,
                2 => name = field.bytes()?,
                4 => dropped = field.int()?,
                _ => {}
            }
            Ok(())
        })?;
        self.push_number(NumberField::EventOffset, time);
        self.push_number(NumberField::EventDroppedAttributes, dropped);
        self.push_text(TextField::EventName, name);
        Ok(())
    }

    fn add_link(&mut self, message: &[u8]) -> Result<(), DecodeError> {
        let mut trace_id = TraceId::default();
        let mut span_id = 0;
        let mut trace_state: &[u8] = &[];
        let mut dropped = 0;
        let mut flags = 0;
        self.read_row(RowLevel::Link, message, 4, |_, field| {
            match field.number {
                1 => trace_id = read_trace_id(&field)?,
                2 => span_id = read_span_id(&field)?,
                3 => trace_state = field.bytes()?,
                5 => dropped = field.int()?,
                6 => flags = field.fixed32()?.into(),
                _ => {}
            }
            Ok(())
        })?;
        let [high, low] = trace_id.halves();
        self.push_number(NumberField::LinkTraceHigh, high);
        self.push_number(NumberField::LinkTraceLow, low);
        self.push_number(NumberField::LinkSpanId, span_id);
        self.push_number(NumberField::LinkFlags, flags);
        self.push_number(NumberField::LinkDroppedAttributes, dropped);
        self.push_text(TextField::LinkTraceState, trace_state);
        Ok(())
    }

    /// Adds the attributes of a message, which have the field number `attributes`, and passes on its other fields.
    fn read_row<'m>(
        &mut self,
        level: RowLevel,
        message: &'m [u8],
        attributes: u32,
        mut read_field: impl FnMut(&mut SpanBatch, ProtobufField<'m>) -> Result<(), DecodeError>,
    ) -> Result<(), DecodeError> {
        for field in ProtobufFields::new(message) {
            let field = field?;
            if field.number == attributes {
                self.attributes.add(level, field.bytes()?)?;
            } else {
                read_field(self, field)?;
            }
        }
        self.attributes.end_row(level);
        Ok(())
    }

    fn push_number(&mut self, field: NumberField, value: i64) {
        self.numbers[field as usize].push(value);
    }

    fn push_text(&mut self, field: TextField, value: &[u8]) {
        let (dictionary, codes) = &mut self.texts[field as usize];
        codes.push(dictionary.intern(value));
    }

    /// Orders the spans, and drops those that are equal to another.
    pub fn finish(self) -> GatheredSpans {
        let texts = self.texts.map(|(dictionary, codes)| DictionaryColumn { values: dictionary.finish(), codes });
        let columns = BatchColumns { numbers: self.numbers, texts, attributes: self.attributes.finish() };
        GatheredSpans::new(vec![Arc::new(columns)], self.runs).expect("columns in memory can be read")
    }
}

fn read_trace_id(field: &ProtobufField<'_>) -> Result<TraceId, DecodeError> {
    TraceId::from_bytes(field.bytes()?).ok_or(LONG_ID)
}

fn read_span_id(field: &ProtobufField<'_>) -> Result<i64, DecodeError> {
    Ok(SpanId::from_bytes(field.bytes()?).ok_or(LONG_ID)?.0 as i64)
}

/// Returns the code and the message.
fn read_status<'m>(status: &ProtobufField<'m>) -> Result<(i64, &'m [u8]), DecodeError> {
    let mut code = 0;
    let mut message: &[u8] = &[];
    for field in status.message()? {
        let field = field?;
        match field.number {
            2 => message = field.bytes()?,
            3 => code = field.int()?,
            _ => {}
        }
    }
    Ok((code, message))
}

struct BatchColumns {
    numbers: [Vec<i64>; NumberField::ALL.len()],
    texts: [DictionaryColumn; TextField::ALL.len()],
    attributes: BatchAttributes,
}

impl SpanColumns for BatchColumns {
    fn row_count(&self, level: RowLevel) -> ColumnResult<usize> {
        Ok(self.attributes.shapes[level as usize].codes.len())
    }

    fn numbers(&self, field: NumberField) -> ColumnResult<&[i64]> {
        Ok(&self.numbers[field as usize])
    }

    fn texts(&self, field: TextField) -> ColumnResult<&DictionaryColumn> {
        Ok(&self.texts[field as usize])
    }

    fn attribute_keys(&self) -> &[AttributeKey] {
        &self.attributes.keys
    }

    fn attribute(&self, key: usize) -> ColumnResult<&AttributeColumn> {
        Ok(&self.attributes.columns[key])
    }

    fn shapes(&self, level: RowLevel) -> ColumnResult<&AttributeShapes> {
        Ok(&self.attributes.shapes[level as usize])
    }
}
