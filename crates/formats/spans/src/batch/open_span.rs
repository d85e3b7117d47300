//! The fields that a span has once, while its message is read.

use crate::fields::NumberField;
use crate::ids::{SpanId, TraceId};
use crate::otlp::span_field;
use crate::otlp::usual::UsualSpanField;
use encoding::error::DecodeError;
use encoding::protobuf::ProtobufField;
use std::ops::{Index, IndexMut};

const LONG_ID: DecodeError = DecodeError::Protobuf { why: "the id of a trace or span is too long" };
/// The numbers of spans precede those of the other levels.
const SPAN_NUMBERS: usize = NumberField::EventOffset as usize;

#[derive(Default)]
pub(super) struct OpenSpan<'m> {
    pub trace_id: TraceId,
    /// Unix nanoseconds.
    pub end: i64,
    pub numbers: [i64; SPAN_NUMBERS],
    pub name: &'m [u8],
    pub status_message: &'m [u8],
    pub trace_state: &'m [u8],
}

impl<'m> OpenSpan<'m> {
    #[inline(always)]
    pub fn set_usual_field(&mut self, field: UsualSpanField<'m>) {
        match field {
            UsualSpanField::TraceId(id) => self.trace_id = TraceId(u128::from_be_bytes(*id)),
            UsualSpanField::SpanId(id) => self[NumberField::SpanId] = i64::from_be_bytes(*id),
            UsualSpanField::Name(name) => self.name = name,
            UsualSpanField::Start(time) => self[NumberField::Start] = time as i64,
            UsualSpanField::End(time) => self.end = time as i64,
            UsualSpanField::Status(code) => self.set_status(code.into(), &[]),
            UsualSpanField::Number(field, value) => self[field] = value,
            UsualSpanField::Attribute(_) => {}
        }
    }

    pub fn set_field(&mut self, field: &ProtobufField<'m>) -> Result<(), DecodeError> {
        match field.number {
            span_field::TRACE_ID => self.trace_id = read_trace_id(field)?,
            span_field::SPAN_ID => self[NumberField::SpanId] = read_span_id(field)?,
            span_field::PARENT_SPAN_ID => self[NumberField::ParentId] = read_span_id(field)?,
            span_field::TRACE_STATE => self.trace_state = field.bytes()?,
            span_field::NAME => self.name = field.bytes()?,
            span_field::KIND => self[NumberField::Kind] = field.int()?,
            span_field::START_TIME => self[NumberField::Start] = field.fixed64()? as i64,
            span_field::END_TIME => self.end = field.fixed64()? as i64,
            span_field::DROPPED_ATTRIBUTES => self[NumberField::DroppedAttributes] = field.int()?,
            span_field::DROPPED_EVENTS => self[NumberField::DroppedEvents] = field.int()?,
            span_field::DROPPED_LINKS => self[NumberField::DroppedLinks] = field.int()?,
            span_field::FLAGS => self[NumberField::Flags] = field.fixed32()?.into(),
            span_field::STATUS => read_status(field).map(|(code, message)| self.set_status(code, message))?,
            _ => {}
        }
        Ok(())
    }

    fn set_status(&mut self, code: i64, message: &'m [u8]) {
        self[NumberField::Status] = code;
        self.status_message = message;
    }
}

impl Index<NumberField> for OpenSpan<'_> {
    type Output = i64;

    fn index(&self, field: NumberField) -> &i64 {
        &self.numbers[field as usize]
    }
}

impl IndexMut<NumberField> for OpenSpan<'_> {
    fn index_mut(&mut self, field: NumberField) -> &mut i64 {
        &mut self.numbers[field as usize]
    }
}

pub(super) fn read_trace_id(field: &ProtobufField<'_>) -> Result<TraceId, DecodeError> {
    TraceId::from_bytes(field.bytes()?).ok_or(LONG_ID)
}

pub(super) fn read_span_id(field: &ProtobufField<'_>) -> Result<i64, DecodeError> {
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fields::RowLevel;

    #[test]
    fn all_numbers_of_a_span_have_room() {
        for field in NumberField::ALL {
            assert_eq!(field.level() == RowLevel::Span, (field as usize) < SPAN_NUMBERS, "{field:?}");
        }
    }
}
