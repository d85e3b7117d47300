//! Values of templates, with Go's formatting and comparison.

use crate::number;
use crate::times;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// Cheap to clone.
#[derive(Debug, Clone, PartialEq)]
pub enum TemplateValue {
    Nil,
    Bool(bool),
    Int(i64),
    Float(f64),
    Text(Arc<str>),
    /// Unix nanoseconds, in UTC.
    Time(i64),
    /// Nanoseconds.
    Duration(i64),
    /// `map[string]string`: missing keys are empty strings.
    Labels(Arc<BTreeMap<String, String>>),
    /// `map[string]interface{}`, the result of `args`.
    Args(Arc<ArgsMap>),
    /// A structure. Accessing another field is an error.
    Record(Arc<[(&'static str, TemplateValue)]>),
    List(Arc<[TemplateValue]>),
}

#[derive(Debug, PartialEq)]
pub struct ArgsMap {
    pub values: BTreeMap<String, TemplateValue>,
    /// The nesting of other `args` in it.
    pub depth: usize,
}

impl TemplateValue {
    pub fn text(text: impl Into<Arc<str>>) -> TemplateValue {
        TemplateValue::Text(text.into())
    }

    pub fn labels(labels: &BTreeMap<String, String>) -> TemplateValue {
        TemplateValue::Labels(Arc::new(labels.clone()))
    }

    /// A series of a query result.
    pub fn sample(labels: &BTreeMap<String, String>, value: f64) -> TemplateValue {
        TemplateValue::Record(Arc::new([
            ("Labels", TemplateValue::labels(labels)),
            ("Value", TemplateValue::Float(value)),
        ]))
    }

    /// The name of the Go type.
    pub fn kind(&self) -> &'static str {
        match self {
            TemplateValue::Nil => "nil",
            TemplateValue::Bool(_) => "bool",
            TemplateValue::Int(_) => "int",
            TemplateValue::Float(_) => "float64",
            TemplateValue::Text(_) => "string",
            TemplateValue::Time(_) => "time.Time",
            TemplateValue::Duration(_) => "time.Duration",
            TemplateValue::Labels(_) => "map[string]string",
            TemplateValue::Args(_) => "map[string]interface {}",
            TemplateValue::Record(_) => "struct",
            TemplateValue::List(_) => "[]sample",
        }
    }

    pub fn is_true(&self) -> bool {
        match self {
            TemplateValue::Nil => false,
            TemplateValue::Bool(value) => *value,
            TemplateValue::Int(value) => *value != 0,
            TemplateValue::Float(value) => *value != 0.0,
            TemplateValue::Text(text) => !text.is_empty(),
            TemplateValue::Time(_) | TemplateValue::Duration(_) | TemplateValue::Record(_) => true,
            TemplateValue::Labels(labels) => !labels.is_empty(),
            TemplateValue::Args(args) => !args.values.is_empty(),
            TemplateValue::List(list) => !list.is_empty(),
        }
    }

    /// The steps that reading the whole value counts as.
    pub fn weight(&self) -> usize {
        match self {
            TemplateValue::Text(text) => text.len() / 16,
            TemplateValue::Labels(labels) => {
                labels.iter().map(|(name, value)| 1 + (name.len() + value.len()) / 16).sum()
            }
            TemplateValue::Args(args) => args.values.len(),
            TemplateValue::List(list) => list.iter().map(|item| 1 + item.weight()).sum(),
            _ => 0,
        }
    }

    /// Compares for `lt`, `le`, `gt` and `ge`. Returns Go's error for types without an order.
    pub fn compare(&self, other: &TemplateValue) -> Result<Option<Ordering>, &'static str> {
        Ok(match (self, other) {
            (TemplateValue::Int(a), TemplateValue::Int(b)) => Some(a.cmp(b)),
            (TemplateValue::Float(a), TemplateValue::Float(b)) => a.partial_cmp(b),
            (TemplateValue::Text(a), TemplateValue::Text(b)) => Some(a.cmp(b)),
            (TemplateValue::Bool(_), TemplateValue::Bool(_)) => return Err("invalid type for comparison"),
            _ => return Err("incompatible types for comparison"),
        })
    }

    /// Compares for `eq` and `ne`.
    pub fn equals(&self, other: &TemplateValue) -> Result<bool, &'static str> {
        match (self, other) {
            (TemplateValue::Bool(a), TemplateValue::Bool(b)) => Ok(a == b),
            (TemplateValue::Time(a), TemplateValue::Time(b))
            | (TemplateValue::Duration(a), TemplateValue::Duration(b)) => Ok(a == b),
            (TemplateValue::Nil, other) | (other, TemplateValue::Nil) => Ok(*other == TemplateValue::Nil),
            _ => Ok(self.compare(other)?.is_some_and(Ordering::is_eq)),
        }
    }
}

/// Formats as Go's `%v`.
impl fmt::Display for TemplateValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TemplateValue::Nil => f.write_str("<no value>"),
            TemplateValue::Bool(value) => write!(f, "{value}"),
            TemplateValue::Int(value) => write!(f, "{value}"),
            TemplateValue::Float(value) => f.write_str(&number::shortest(*value)),
            TemplateValue::Text(text) => f.write_str(text),
            TemplateValue::Time(ns) => f.write_str(&times::show(*ns)),
            TemplateValue::Duration(ns) => f.write_str(&times::show_duration(*ns)),
            TemplateValue::Labels(labels) => map(f, labels.iter()),
            TemplateValue::Args(args) => map(f, args.values.iter()),
            TemplateValue::Record(fields) => joined(f, "{", fields.iter().map(|(_, value)| value), "}"),
            TemplateValue::List(list) => joined(f, "[", list.iter(), "]"),
        }
    }
}

fn map<'m, V: fmt::Display + 'm>(
    f: &mut fmt::Formatter<'_>,
    pairs: impl Iterator<Item = (&'m String, V)>,
) -> fmt::Result {
    joined(f, "map[", pairs.map(|(name, value)| fmt::from_fn(move |f| write!(f, "{name}:{value}"))), "]")
}

fn joined(
    f: &mut fmt::Formatter<'_>,
    open: &str,
    values: impl Iterator<Item = impl fmt::Display>,
    close: &str,
) -> fmt::Result {
    f.write_str(open)?;
    for (at, value) in values.enumerate() {
        write!(f, "{}{value}", if at > 0 { " " } else { "" })?;
    }
    f.write_str(close)
}
