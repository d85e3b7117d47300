//! Reads every field of a span, a resource or a scope, and compares it with a tenant's limits.

use crate::attribute_cache::AttributeCache;
use crate::otlp::SpanGroup;
use crate::otlp::usual::{ScalarAttribute, UsualSpanField, split_span_field};
use crate::requests::head::SpanHead;
use crate::requests::refusal::SpanDefect;
use crate::requests::repair::repair_text;
use crate::requests::schema::{MAX_KEY_BYTES, SpanFieldType, SpanMessage};
use encoding::protobuf::{ProtobufField, ProtobufFields};
use hashbrown::HashSet;
use model::ByteSize;
use tenancy::TraceLimits;

/// Of arrays and maps. Readers of values recurse.
pub const MAX_DEPTH: u32 = 32;
/// An event with its time has 11 bytes, and a link with its ids 30. Empty ones have 2, and up to 48 as columns.
const MIN_BYTES_PER_EVENT: u64 = 8;

/// Each has a column: the message with the attribute, the field number of its value, and its name.
type ColumnKey<'a> = (SpanMessage, u32, &'a [u8]);

/// Inspects the messages of one request.
pub struct SpanInspector<'a> {
    limits: &'a TraceLimits,
    max_value_bytes: usize,
    keys: HashSet<ColumnKey<'a>>,
    /// The keys that the current message has added.
    new_keys: Vec<ColumnKey<'a>>,
    /// Attributes that need no repair, and whose keys stay in `keys`.
    accepted: AttributeCache<()>,
    facts: InspectedMessage<'a>,
}

#[derive(Debug, Clone, Copy, Default)]
pub struct InspectedMessage<'a> {
    /// Only for a span.
    pub head: SpanHead<'a>,
    /// Whether a value is too long, or is not UTF-8.
    pub needs_repair: bool,
    pub long_values: u64,
    /// After the repair, apart from changed length prefixes.
    size_bytes: u64,
    attributes: u32,
    events_and_links: u64,
}

impl<'a> SpanInspector<'a> {
    pub fn new(limits: &'a TraceLimits) -> SpanInspector<'a> {
        SpanInspector {
            limits,
            max_value_bytes: limits.max_value_size.as_usize(),
            keys: HashSet::new(),
            new_keys: Vec::new(),
            accepted: AttributeCache::default(),
            facts: InspectedMessage::default(),
        }
    }

    pub fn inspect_span(
        &mut self,
        span: &'a [u8],
        allows_start: impl Fn(i64) -> bool,
    ) -> Result<InspectedMessage<'a>, SpanDefect> {
        self.inspect(span.len(), |inspector| {
            inspector.read_span(span)?;
            let head = inspector.facts.head;
            head.check_ids()?;
            if allows_start(head.start) { Ok(()) } else { Err(SpanDefect::Start(head.start)) }
        })
    }

    /// Inspects a resource or a scope.
    pub fn inspect_origin(
        &mut self,
        kind: SpanMessage,
        group: &SpanGroup<'a>,
    ) -> Result<InspectedMessage<'a>, SpanDefect> {
        self.inspect(group.origin.len() + group.schema_url.len(), |inspector| {
            inspector.read_text(group.schema_url, inspector.max_value_bytes);
            inspector.read_message(kind, group.origin, 0).map(drop)
        })
    }

    /// The keys of a refused message do not count, so that it does not cause others to be refused.
    fn inspect(
        &mut self,
        len: usize,
        read: impl FnOnce(&mut Self) -> Result<(), SpanDefect>,
    ) -> Result<InspectedMessage<'a>, SpanDefect> {
        self.facts = InspectedMessage { size_bytes: len as u64, ..InspectedMessage::default() };
        self.new_keys.clear();
        let result = read(self).and_then(|()| self.check_size());
        if result.is_err() {
            for key in &self.new_keys {
                self.keys.remove(key);
            }
        }
        result.map(|()| self.facts)
    }

    fn check_size(&self) -> Result<(), SpanDefect> {
        let size = ByteSize(self.facts.size_bytes);
        let count = self.facts.events_and_links;
        if size.0 > self.limits.max_span_size.0 {
            return Err(SpanDefect::TooLarge { size, limit: self.limits.max_span_size });
        }
        if count * MIN_BYTES_PER_EVENT > size.0 {
            return Err(SpanDefect::EmptyEvents { count, size });
        }
        Ok(())
    }

    fn read_span(&mut self, mut rest: &'a [u8]) -> Result<(), SpanDefect> {
        loop {
            while let Some((field, tail)) = split_span_field(rest) {
                self.facts.head.add_usual_field(&field);
                match field {
                    UsualSpanField::Name(name) => self.read_text(name, self.max_value_bytes),
                    UsualSpanField::Attribute(attribute) => self.read_attribute(SpanMessage::Span, attribute)?,
                    _ => {}
                }
                rest = tail;
            }
            let mut fields = ProtobufFields::new(rest);
            let Some(field) = fields.read()? else { return Ok(()) };
            self.facts.head.add_field(&field);
            self.read_field(SpanMessage::Span, &field, 0)?;
            rest = fields.rest();
        }
    }

    /// Returns the number of the last known field, which tells the type of an `AnyValue`.
    fn read_message(&mut self, kind: SpanMessage, message: &'a [u8], depth: u32) -> Result<u32, SpanDefect> {
        let mut last_known = 0;
        let mut fields = ProtobufFields::new(message);
        while let Some(field) = fields.read()? {
            if kind.field_type(field.number) != SpanFieldType::Unknown {
                self.read_field(kind, &field, depth)?;
                last_known = field.number;
            }
        }
        Ok(last_known)
    }

    #[inline(always)]
    fn read_field(&mut self, kind: SpanMessage, field: &ProtobufField<'a>, depth: u32) -> Result<(), SpanDefect> {
        match kind.field_type(field.number) {
            SpanFieldType::Attribute => self.read_attribute(kind, field.bytes()?),
            SpanFieldType::Nested(inner) => self.read_nested(inner, field.bytes()?, depth),
            scalar_type => self.read_scalar(scalar_type, field),
        }
    }

    fn read_nested(&mut self, kind: SpanMessage, message: &'a [u8], depth: u32) -> Result<(), SpanDefect> {
        let depth = depth + u32::from(matches!(kind, SpanMessage::Array | SpanMessage::Map));
        if depth > MAX_DEPTH {
            return Err(SpanDefect::TooDeep { limit: MAX_DEPTH });
        }
        self.facts.events_and_links += u64::from(matches!(kind, SpanMessage::Event | SpanMessage::Link));
        self.read_message(kind, message, depth).map(drop)
    }

    #[inline(always)]
    fn read_scalar(&mut self, scalar_type: SpanFieldType, field: &ProtobufField<'a>) -> Result<(), SpanDefect> {
        match scalar_type {
            SpanFieldType::Varint => field.varint().map(drop)?,
            SpanFieldType::Fixed32 => field.fixed32().map(drop)?,
            SpanFieldType::Fixed64 => field.fixed64().map(drop)?,
            SpanFieldType::Text => self.read_text(field.bytes()?, self.max_value_bytes),
            SpanFieldType::Key => self.read_text(field.bytes()?, MAX_KEY_BYTES),
            SpanFieldType::Bytes if field.bytes()?.len() > self.max_value_bytes => {
                self.note_repair(field.bytes()?.len(), self.max_value_bytes, self.max_value_bytes);
            }
            SpanFieldType::Id(expected) if field.bytes()?.len() > expected => {
                return Err(SpanDefect::IdLength { len: field.bytes()?.len(), expected });
            }
            _ => {}
        }
        Ok(())
    }

    #[inline(always)]
    fn read_attribute(&mut self, owner: SpanMessage, message: &'a [u8]) -> Result<(), SpanDefect> {
        self.facts.attributes += 1;
        if self.facts.attributes > self.limits.max_attributes {
            return Err(SpanDefect::TooManyAttributes { limit: self.limits.max_attributes });
        }
        if self.accepted.get(owner as u8, message).is_some() { Ok(()) } else { self.read_new_attribute(owner, message) }
    }

    #[inline(never)]
    fn read_new_attribute(&mut self, owner: SpanMessage, message: &'a [u8]) -> Result<(), SpanDefect> {
        let Some(ScalarAttribute { name, value_type, text, .. }) = ScalarAttribute::read(message) else {
            return self.read_any_attribute(owner, message);
        };
        // The lengths in a short attribute are ASCII too, so one check covers its name and its text.
        if message.len() > MAX_KEY_BYTES.min(self.max_value_bytes) || !message.is_ascii() {
            self.read_text(name, MAX_KEY_BYTES);
            self.read_text(text, self.max_value_bytes);
        }
        self.add_key((owner, value_type, name))?;

        if !self.facts.needs_repair && self.new_keys.is_empty() {
            self.accepted.insert(owner as u8, message, ());
        }
        Ok(())
    }

    fn read_any_attribute(&mut self, owner: SpanMessage, message: &'a [u8]) -> Result<(), SpanDefect> {
        let mut name: &[u8] = &[];
        let mut value_type = 0;
        let mut fields = ProtobufFields::new(message);
        while let Some(field) = fields.read()? {
            match field.number {
                1 => {
                    name = field.bytes()?;
                    self.read_text(name, MAX_KEY_BYTES);
                }
                2 => value_type = self.read_message(SpanMessage::AnyValue, field.bytes()?, 0)?,
                _ => {}
            }
        }
        self.add_key((owner, value_type, name))
    }

    #[inline(always)]
    fn add_key(&mut self, key: ColumnKey<'a>) -> Result<(), SpanDefect> {
        if self.keys.contains(&key) { Ok(()) } else { self.add_new_key(key) }
    }

    #[cold]
    fn add_new_key(&mut self, key: ColumnKey<'a>) -> Result<(), SpanDefect> {
        if self.keys.len() >= self.limits.max_attribute_keys as usize {
            return Err(SpanDefect::TooManyKeys { limit: self.limits.max_attribute_keys });
        }
        self.keys.insert(key);
        self.new_keys.push(key);
        Ok(())
    }

    #[inline]
    fn read_text(&mut self, text: &[u8], max_bytes: usize) {
        if text.len() > max_bytes || !(text.is_ascii() || str::from_utf8(text).is_ok()) {
            self.note_repair(text.len(), repair_text(text, max_bytes).len(), max_bytes);
        }
    }

    #[cold]
    fn note_repair(&mut self, len: usize, repaired_len: usize, max_bytes: usize) {
        self.facts.needs_repair = true;
        self.facts.long_values += u64::from(len > max_bytes);
        self.facts.size_bytes = self.facts.size_bytes - len as u64 + repaired_len as u64;
    }
}
