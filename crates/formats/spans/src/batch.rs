//! Turns requests into columns, in the order of arrival.

mod attributes;
mod open_span;

use crate::columns::{AttributeColumn, AttributeKey, AttributeShapes};
use crate::dictionary::{DictionaryBuilder, DictionaryColumn};
use crate::fields::{NumberField, RowLevel, TextField};
use crate::gathered::{GatheredSpans, SpanRun};
use crate::ids::TraceId;
use crate::otlp::usual::{UsualSpanField, split_span_field};
use crate::otlp::{self, SpanGroup, span_field};
use crate::table::{ColumnResult, SpanColumns};
use attributes::{AttributeBuilder, BatchAttributes};
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufField, ProtobufFields};
use hashbrown::HashMap;
use open_span::{OpenSpan, read_span_id, read_trace_id};
use std::sync::Arc;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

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

    /// Has room for this many spans, without their attributes, events and links.
    pub fn with_capacity(spans: usize) -> SpanBatch {
        let capacity = |level| if level == RowLevel::Span { spans } else { 0 };
        SpanBatch {
            numbers: NumberField::ALL.map(|field| Vec::with_capacity(capacity(field.level()))),
            runs: Vec::with_capacity(spans),
            ..SpanBatch::default()
        }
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
            self.read_row(RowLevel::Resource, group.origin, 1, |field| {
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
            self.read_row(RowLevel::Scope, group.origin, 3, |field| {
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
        let first_event = self.numbers[NumberField::EventOffset as usize].len();
        let mut span = self.read_span(message)?;
        self.attributes.end_row(RowLevel::Span);
        let start = span[NumberField::Start];
        span[NumberField::Duration] = span.end.wrapping_sub(start);
        span[NumberField::Resource] = resource_row;
        span[NumberField::Scope] = scope_row;
        // The start may follow the events in the message.
        for time in &mut self.numbers[NumberField::EventOffset as usize][first_event..] {
            *time = time.wrapping_sub(start);
        }
        self.extend_runs(span.trace_id);
        for (column, number) in self.numbers.iter_mut().zip(span.numbers) {
            column.push(number);
        }
        self.push_text(TextField::Name, span.name);
        self.push_text(TextField::StatusMessage, span.status_message);
        self.push_text(TextField::TraceState, span.trace_state);
        Ok(())
    }

    /// Adds the attributes, events and links of a span, and returns its other fields.
    #[inline(always)]
    fn read_span<'m>(&mut self, mut rest: &'m [u8]) -> Result<OpenSpan<'m>, DecodeError> {
        let mut span = OpenSpan::default();
        loop {
            while let Some((field, tail)) = split_span_field(rest) {
                match field {
                    UsualSpanField::Attribute(attribute) => self.attributes.add(RowLevel::Span, attribute)?,
                    scalar => span.set_usual_field(scalar),
                }
                rest = tail;
            }
            let mut fields = ProtobufFields::new(rest);
            let Some(field) = fields.read()? else { return Ok(span) };
            match field.number {
                span_field::ATTRIBUTES => self.attributes.add(RowLevel::Span, field.bytes()?)?,
                span_field::EVENTS => {
                    self.add_event(field.bytes()?)?;
                    span[NumberField::EventCount] += 1;
                }
                span_field::LINKS => {
                    self.add_link(field.bytes()?)?;
                    span[NumberField::LinkCount] += 1;
                }
                _ => span.set_field(&field)?,
            }
            rest = fields.rest();
        }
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
        self.read_row(RowLevel::Event, message, 3, |field| {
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
        self.read_row(RowLevel::Link, message, 4, |field| {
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
        mut read_field: impl FnMut(ProtobufField<'m>) -> Result<(), DecodeError>,
    ) -> Result<(), DecodeError> {
        for field in ProtobufFields::new(message) {
            let field = field?;
            if field.number == attributes {
                self.attributes.add(level, field.bytes()?)?;
            } else {
                read_field(field)?;
            }
        }
        self.attributes.end_row(level);
        Ok(())
    }

    fn push_number(&mut self, field: NumberField, value: i64) {
        self.numbers[field as usize].push(value);
    }

    #[inline]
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
