//! The values of literals, attributes and intrinsics.
//!
//! Equality, order and hashes here are those of identity, as groups and series need them: `1` is not `1.0`, and NaN is
//! itself. The comparisons of the language are in `operators`.

use go_template::time_layout::format_go_duration;
use serde::{Deserialize, Serialize};
use spans::{AttributeValue, SpanId, SpanKind, SpanStatus, TraceId};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

/// The type of a value, its number and its bytes.
type ScalarIdentity<'a> = (u8, i128, &'a [u8]);

/// A value that borrows from a table or a query.
#[derive(Debug, Clone, Copy)]
pub enum FieldValue<'a> {
    Nil,
    Bool(bool),
    Int(i64),
    Double(f64),
    /// Nanoseconds.
    Duration(i64),
    Text(&'a str),
    Status(SpanStatus),
    Kind(SpanKind),
    TraceId(TraceId),
    SpanId(SpanId),
    /// An array, a map, bytes, or an attribute without a value.
    Composite(AttributeValue<'a>),
}

/// An owned value. It is displayed as a literal.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum TraceqlValue {
    Nil,
    Bool(bool),
    Int(i64),
    Double(f64),
    /// Nanoseconds.
    Duration(i64),
    Text(String),
    Status(SpanStatus),
    Kind(SpanKind),
    /// Its elements are no arrays. No literal is one.
    Array(Vec<TraceqlValue>),
}

impl<'a> From<AttributeValue<'a>> for FieldValue<'a> {
    #[inline]
    fn from(value: AttributeValue<'a>) -> FieldValue<'a> {
        match value {
            AttributeValue::Text(text) => FieldValue::Text(text),
            AttributeValue::Bool(flag) => FieldValue::Bool(flag),
            AttributeValue::Int(int) => FieldValue::Int(int),
            AttributeValue::Double(double) => FieldValue::Double(double),
            other => FieldValue::Composite(other),
        }
    }
}

impl<'a> FieldValue<'a> {
    /// Returns any kind of number. Durations are nanoseconds.
    #[inline]
    pub fn as_f64(self) -> Option<f64> {
        match self {
            FieldValue::Int(int) | FieldValue::Duration(int) => Some(int as f64),
            FieldValue::Double(double) => Some(double),
            _ => None,
        }
    }

    /// Returns a text, or an id as Tempo shows it: that of a trace without zeros in front.
    pub(crate) fn as_text(self) -> Option<Cow<'a, str>> {
        match self {
            FieldValue::Text(text) => Some(text.into()),
            FieldValue::TraceId(id) => Some(format!("{:x}", id.0).into()),
            FieldValue::SpanId(id) => Some(id.to_string().into()),
            _ => None,
        }
    }

    pub(crate) fn is_nil(self) -> bool {
        matches!(self, FieldValue::Nil)
    }

    /// Returns the elements of an array, but for malformed ones.
    pub(crate) fn elements(self) -> Option<impl Iterator<Item = FieldValue<'a>>> {
        let FieldValue::Composite(AttributeValue::Array(fields)) = self else { return None };
        let elements = fields.flatten().filter(|field| field.number == 1);
        Some(elements.filter_map(|field| AttributeValue::read(&field).ok()).map(FieldValue::from))
    }

    /// Ids become texts. So do maps and inner arrays, as JSON, and bytes, in base64.
    pub fn to_value(self) -> TraceqlValue {
        match self.elements() {
            Some(elements) => TraceqlValue::Array(elements.map(FieldValue::to_scalar).collect()),
            None => self.to_scalar(),
        }
    }

    fn to_scalar(self) -> TraceqlValue {
        match self {
            FieldValue::Nil => TraceqlValue::Nil,
            FieldValue::Bool(flag) => TraceqlValue::Bool(flag),
            FieldValue::Int(int) => TraceqlValue::Int(int),
            FieldValue::Double(double) => TraceqlValue::Double(double),
            FieldValue::Duration(ns) => TraceqlValue::Duration(ns),
            FieldValue::Status(status) => TraceqlValue::Status(status),
            FieldValue::Kind(kind) => TraceqlValue::Kind(kind),
            FieldValue::Text(_) | FieldValue::TraceId(_) | FieldValue::SpanId(_) => {
                TraceqlValue::Text(self.as_text().unwrap_or_default().into_owned())
            }
            FieldValue::Composite(value) => {
                let mut text = String::new();
                value.write_text(&mut text).map_or(TraceqlValue::Nil, |()| TraceqlValue::Text(text))
            }
        }
    }

    fn identity(self) -> ScalarIdentity<'a> {
        match self {
            FieldValue::Nil => (0, 0, &[]),
            FieldValue::Bool(flag) => (1, flag.into(), &[]),
            FieldValue::Int(int) => (2, int.into(), &[]),
            FieldValue::Double(double) => (3, ordered_bits(double).into(), &[]),
            FieldValue::Duration(ns) => (4, ns.into(), &[]),
            FieldValue::Text(text) => (5, 0, text.as_bytes()),
            FieldValue::Status(status) => (6, status as i128, &[]),
            FieldValue::Kind(kind) => (7, kind as i128, &[]),
            FieldValue::TraceId(id) => (8, id.0 as i128, &[]),
            FieldValue::SpanId(id) => (9, id.0.into(), &[]),
            FieldValue::Composite(AttributeValue::Array(fields)) => (10, 0, fields.rest()),
            FieldValue::Composite(AttributeValue::Map(fields)) => (11, 0, fields.rest()),
            FieldValue::Composite(AttributeValue::Bytes(bytes)) => (12, 0, bytes),
            FieldValue::Composite(_) => (13, 0, &[]),
        }
    }
}

/// Returns an integer with the order of [`f64::total_cmp`].
fn ordered_bits(double: f64) -> i64 {
    let bits = double.to_bits() as i64;
    if bits < 0 { bits ^ i64::MAX } else { bits }
}

impl PartialEq for FieldValue<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.identity() == other.identity()
    }
}

impl Eq for FieldValue<'_> {}

impl Hash for FieldValue<'_> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.identity().hash(state);
    }
}

impl TraceqlValue {
    /// Returns the value as results show it: a text without quotes, and anything else as a literal.
    pub fn to_text(&self) -> String {
        match self {
            TraceqlValue::Text(text) => text.clone(),
            TraceqlValue::Int(int) => int.to_string(),
            other => other.to_string(),
        }
    }

    pub fn heap_bytes(&self) -> usize {
        match self {
            TraceqlValue::Text(text) => text.len(),
            TraceqlValue::Array(elements) => elements.iter().map(|one| size_of_val(one) + one.heap_bytes()).sum(),
            _ => 0,
        }
    }

    /// An array is nil.
    #[inline]
    pub(crate) fn as_scalar(&self) -> FieldValue<'_> {
        match self {
            TraceqlValue::Nil | TraceqlValue::Array(_) => FieldValue::Nil,
            TraceqlValue::Bool(flag) => FieldValue::Bool(*flag),
            TraceqlValue::Int(int) => FieldValue::Int(*int),
            TraceqlValue::Double(double) => FieldValue::Double(*double),
            TraceqlValue::Duration(ns) => FieldValue::Duration(*ns),
            TraceqlValue::Text(text) => FieldValue::Text(text),
            TraceqlValue::Status(status) => FieldValue::Status(*status),
            TraceqlValue::Kind(kind) => FieldValue::Kind(*kind),
        }
    }

    fn identity(&self) -> (Option<&[TraceqlValue]>, ScalarIdentity<'_>) {
        let elements = if let TraceqlValue::Array(elements) = self { Some(&elements[..]) } else { None };
        (elements, self.as_scalar().identity())
    }
}

impl PartialEq for TraceqlValue {
    fn eq(&self, other: &TraceqlValue) -> bool {
        self.identity() == other.identity()
    }
}

impl Eq for TraceqlValue {}

impl PartialOrd for TraceqlValue {
    fn partial_cmp(&self, other: &TraceqlValue) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for TraceqlValue {
    fn cmp(&self, other: &TraceqlValue) -> Ordering {
        self.identity().cmp(&other.identity())
    }
}

impl Hash for TraceqlValue {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.identity().hash(state);
    }
}

impl fmt::Display for TraceqlValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TraceqlValue::Nil => f.write_str("nil"),
            TraceqlValue::Bool(flag) => write!(f, "{flag}"),
            // Its digits without the sign are too large for a literal.
            TraceqlValue::Int(i64::MIN) => f.write_str("minInt"),
            TraceqlValue::Int(int) => write!(f, "{int}"),
            TraceqlValue::Double(double) => write!(f, "{double:?}"),
            TraceqlValue::Duration(ns) => f.write_str(&format_go_duration(*ns)),
            TraceqlValue::Text(text) => f.write_str(&go_template::quote::quote(text)),
            TraceqlValue::Status(status) => f.write_str(status.name()),
            TraceqlValue::Kind(kind) => f.write_str(kind.name()),
            TraceqlValue::Array(elements) => write!(f, "[{}]", CommaSeparated(elements)),
        }
    }
}

pub(crate) struct CommaSeparated<'i, T>(pub &'i [T]);

impl<T: fmt::Display> fmt::Display for CommaSeparated<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, item) in self.0.iter().enumerate() {
            write!(f, "{}{item}", if position == 0 { "" } else { ", " })?;
        }
        Ok(())
    }
}
