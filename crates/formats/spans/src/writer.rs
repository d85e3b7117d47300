//! Turns rows back into OTLP. Fields with their default value are left out.

use crate::columns::{AttributeColumn, AttributeKey, AttributeShapes, AttributeType, AttributeValues, row_starts};
use crate::dictionary::DictionaryColumn;
use crate::fields::{NumberField, RowLevel, TextField};
use crate::ids::TraceId;
use crate::otlp::span_field;
use crate::shared_ids::SharedSpanIds;
use crate::table::{ColumnResult, SpanColumns};
use encoding::protobuf::{put_bytes, put_fixed32, put_fixed64, put_message, put_uint};
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_128;

pub struct OtlpWriter<'c> {
    numbers: Vec<&'c [i64]>,
    texts: Vec<&'c DictionaryColumn>,
    keys: &'c [AttributeKey],
    attributes: Vec<&'c AttributeColumn>,
    shapes: Vec<&'c AttributeShapes>,
    event_starts: Vec<u32>,
    link_starts: Vec<u32>,
    shared_ids: Option<&'c SharedSpanIds>,
}

impl<'c> OtlpWriter<'c> {
    /// Reads all columns.
    pub fn new(columns: &'c dyn SpanColumns) -> ColumnResult<OtlpWriter<'c>> {
        let keys = columns.attribute_keys();
        Ok(OtlpWriter {
            numbers: NumberField::ALL.into_iter().map(|field| columns.numbers(field)).collect::<ColumnResult<_>>()?,
            texts: TextField::ALL.into_iter().map(|field| columns.texts(field)).collect::<ColumnResult<_>>()?,
            attributes: (0..keys.len()).map(|key| columns.attribute(key)).collect::<ColumnResult<_>>()?,
            shapes: RowLevel::ALL.into_iter().map(|level| columns.shapes(level)).collect::<ColumnResult<_>>()?,
            event_starts: row_starts(columns.numbers(NumberField::EventCount)?),
            link_starts: row_starts(columns.numbers(NumberField::LinkCount)?),
            shared_ids: None,
            keys,
        })
    }

    /// Returns a writer of one trace that gives servers their own ids.
    pub fn separating(self, shared_ids: &'c SharedSpanIds) -> OtlpWriter<'c> {
        OtlpWriter { shared_ids: Some(shared_ids), ..self }
    }

    /// Appends spans as an `ExportTraceServiceRequest`, which has the fields of Tempo's `Trace`. Several can be
    /// concatenated. Spans of one resource and scope keep their order.
    pub fn write_request(&self, out: &mut Vec<u8>, spans: impl IntoIterator<Item = (TraceId, u32)>) {
        self.write_collected(out, spans.into_iter().collect());
    }

    fn write_collected(&self, out: &mut Vec<u8>, mut spans: Vec<(TraceId, u32)>) {
        let resource_of = |(_, row): &(TraceId, u32)| self.number(NumberField::Resource, *row) as u32;
        let scope_of = |(_, row): &(TraceId, u32)| self.number(NumberField::Scope, *row) as u32;
        spans.sort_by_key(|span| (resource_of(span), scope_of(span)));
        for spans in spans.chunk_by(|a, b| resource_of(a) == resource_of(b)) {
            put_message(out, 1, |out| {
                let resource = resource_of(&spans[0]);
                put_message(out, 1, |out| self.write_resource(out, resource));
                for spans in spans.chunk_by(|a, b| scope_of(a) == scope_of(b)) {
                    put_message(out, 2, |out| self.write_scope_spans(out, scope_of(&spans[0]), spans));
                }
                self.put_text(out, 3, TextField::ResourceSchemaUrl, resource);
            });
        }
    }

    /// Is equal for spans that are equal in all fields, also in different columns.
    pub fn content_hash(&self, row: u32) -> u128 {
        let mut content = Vec::new();
        self.write_span(&mut content, TraceId::default(), row);
        for (reference, hash) in
            [(NumberField::Resource, NumberField::ResourceHash), (NumberField::Scope, NumberField::ScopeHash)]
        {
            content.extend(self.number(hash, self.number(reference, row) as u32).to_le_bytes());
        }
        xxh3_128(&content)
    }

    fn write_resource(&self, out: &mut Vec<u8>, row: u32) {
        self.put_attributes(out, 1, RowLevel::Resource, row);
        self.put_count(out, 2, NumberField::ResourceDroppedAttributes, row);
    }

    fn write_scope_spans(&self, out: &mut Vec<u8>, scope: u32, spans: &[(TraceId, u32)]) {
        put_message(out, 1, |out| {
            self.put_text(out, 1, TextField::ScopeName, scope);
            self.put_text(out, 2, TextField::ScopeVersion, scope);
            self.put_attributes(out, 3, RowLevel::Scope, scope);
            self.put_count(out, 4, NumberField::ScopeDroppedAttributes, scope);
        });
        for (trace_id, row) in spans {
            put_message(out, 2, |out| self.write_span(out, *trace_id, *row));
        }
        self.put_text(out, 3, TextField::ScopeSchemaUrl, scope);
    }

    fn write_span(&self, out: &mut Vec<u8>, trace_id: TraceId, row: u32) {
        let start = self.number(NumberField::Start, row);
        let kind = self.number(NumberField::Kind, row);
        let ids = [NumberField::SpanId, NumberField::ParentId].map(|field| self.number(field, row));
        let [id, parent_id] = self.shared_ids.map_or(ids, |shared| shared.separate(ids, kind, start));

        put_bytes(out, span_field::TRACE_ID, &trace_id.0.to_be_bytes());
        put_span_id(out, span_field::SPAN_ID, id);
        self.put_text(out, span_field::TRACE_STATE, TextField::TraceState, row);
        put_span_id(out, span_field::PARENT_SPAN_ID, parent_id);
        self.put_text(out, span_field::NAME, TextField::Name, row);
        self.put_count(out, span_field::KIND, NumberField::Kind, row);
        put_fixed64(out, span_field::START_TIME, start as u64);
        put_fixed64(out, span_field::END_TIME, start.wrapping_add(self.number(NumberField::Duration, row)) as u64);
        self.put_attributes(out, span_field::ATTRIBUTES, RowLevel::Span, row);
        self.put_count(out, span_field::DROPPED_ATTRIBUTES, NumberField::DroppedAttributes, row);
        for event in children_of(&self.event_starts, row) {
            put_message(out, span_field::EVENTS, |out| self.write_event(out, event, start));
        }
        self.put_count(out, span_field::DROPPED_EVENTS, NumberField::DroppedEvents, row);
        for link in children_of(&self.link_starts, row) {
            put_message(out, span_field::LINKS, |out| self.write_link(out, link));
        }
        self.put_count(out, span_field::DROPPED_LINKS, NumberField::DroppedLinks, row);
        // Some clients expect a status even if it is empty.
        put_message(out, span_field::STATUS, |out| {
            self.put_text(out, 2, TextField::StatusMessage, row);
            self.put_count(out, 3, NumberField::Status, row);
        });
        self.put_flags(out, span_field::FLAGS, NumberField::Flags, row);
    }

    fn write_event(&self, out: &mut Vec<u8>, row: u32, span_start: i64) {
        put_fixed64(out, 1, span_start.wrapping_add(self.number(NumberField::EventOffset, row)) as u64);
        self.put_text(out, 2, TextField::EventName, row);
        self.put_attributes(out, 3, RowLevel::Event, row);
        self.put_count(out, 4, NumberField::EventDroppedAttributes, row);
    }

    fn write_link(&self, out: &mut Vec<u8>, row: u32) {
        let high = self.number(NumberField::LinkTraceHigh, row);
        let low = self.number(NumberField::LinkTraceLow, row);
        put_bytes(out, 1, &TraceId::from_halves(high, low).0.to_be_bytes());
        put_span_id(out, 2, self.number(NumberField::LinkSpanId, row));
        self.put_text(out, 3, TextField::LinkTraceState, row);
        self.put_attributes(out, 4, RowLevel::Link, row);
        self.put_count(out, 5, NumberField::LinkDroppedAttributes, row);
        self.put_flags(out, 6, NumberField::LinkFlags, row);
    }

    fn number(&self, field: NumberField, row: u32) -> i64 {
        self.numbers[field as usize][row as usize]
    }

    fn nonzero(&self, field: NumberField, row: u32) -> Option<i64> {
        Some(self.number(field, row)).filter(|value| *value != 0)
    }

    fn put_count(&self, out: &mut Vec<u8>, number: u32, field: NumberField, row: u32) {
        if let Some(value) = self.nonzero(field, row) {
            put_uint(out, number, value as u64);
        }
    }

    fn put_flags(&self, out: &mut Vec<u8>, number: u32, field: NumberField, row: u32) {
        let flags = self.number(field, row) as u32;
        if flags != 0 {
            put_fixed32(out, number, flags);
        }
    }

    fn put_text(&self, out: &mut Vec<u8>, number: u32, field: TextField, row: u32) {
        let text = self.texts[field as usize].bytes_at(row as usize);
        if !text.is_empty() {
            put_bytes(out, number, text);
        }
    }

    fn put_attributes(&self, out: &mut Vec<u8>, number: u32, level: RowLevel, row: u32) {
        for key in self.shapes[level as usize].keys_of(row as usize) {
            let column = self.attributes[*key as usize];
            let Some(position) = column.position_of(row) else { continue };
            put_message(out, number, |out| {
                put_bytes(out, 1, self.keys[*key as usize].name.as_bytes());
                put_message(out, 2, |out| write_value(out, column, position));
            });
        }
    }
}

fn put_span_id(out: &mut Vec<u8>, number: u32, id: i64) {
    if id != 0 {
        put_bytes(out, number, &id.to_be_bytes());
    }
}

fn children_of(starts: &[u32], row: u32) -> Range<u32> {
    starts[row as usize]..starts[row as usize + 1]
}

/// Writes the fields of an `AnyValue`.
fn write_value(out: &mut Vec<u8>, column: &AttributeColumn, position: usize) {
    match (&column.values, column.value_type) {
        (AttributeValues::Dictionary(texts), AttributeType::Text) => put_bytes(out, 1, texts.bytes_at(position)),
        (AttributeValues::Dictionary(encoded), _) => out.extend_from_slice(encoded.bytes_at(position)),
        (AttributeValues::Numbers(flags), AttributeType::Bool) => put_uint(out, 2, flags[position] as u64),
        (AttributeValues::Numbers(bits), AttributeType::Double) => put_fixed64(out, 4, bits[position] as u64),
        (AttributeValues::Numbers(numbers), _) => put_uint(out, 3, numbers[position] as u64),
    }
}
