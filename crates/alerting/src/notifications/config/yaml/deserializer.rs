//! Converts a node to the type of its field. Null is the zero value of any type, any scalar is a text, and booleans are
//! those of YAML 1.1. Errors about a type do not quote the value, which may be a secret.

use super::NodeError;
use super::tree::{NodeValue, YamlNode};
use serde::de::{DeserializeSeed, Deserializer, Error, IntoDeserializer, MapAccess, SeqAccess, Visitor};
use std::iter::Enumerate;
use std::slice;

const TRUE_WORDS: [&str; 4] = ["true", "yes", "on", "y"];
const FALSE_WORDS: [&str; 4] = ["false", "no", "off", "n"];

impl YamlNode {
    fn wrong_type(&self, wanted: &str) -> NodeError {
        let found = match self.value {
            NodeValue::Null => "null",
            NodeValue::Bool(_) => "a boolean",
            NodeValue::Integer(_) | NodeValue::Float(_) => "a number",
            NodeValue::Text => "a text",
            NodeValue::List(_) => "a list",
            NodeValue::Map(_) => "a mapping",
        };
        NodeError::custom(format!("expected {wanted}, found {found}"))
    }

    fn to_text(&self) -> Result<&str, NodeError> {
        match self.value {
            NodeValue::Null => Ok(""),
            NodeValue::List(_) | NodeValue::Map(_) => Err(self.wrong_type("a text")),
            _ => Ok(&self.text),
        }
    }

    fn is_spelled_as(&self, number: impl ToString) -> bool {
        self.text == number.to_string()
    }

    fn to_bool(&self) -> Result<bool, NodeError> {
        let is_among = |words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(&self.text));
        match self.value {
            NodeValue::Null => Ok(false),
            _ if is_among(&TRUE_WORDS) => Ok(true),
            _ if is_among(&FALSE_WORDS) => Ok(false),
            _ => Err(self.wrong_type("true or false")),
        }
    }

    fn to_integer(&self) -> Result<i128, NodeError> {
        match self.value {
            NodeValue::Null => Ok(0),
            NodeValue::Integer(value) => Ok(value.into()),
            NodeValue::Float(value) if value.fract() == 0.0 => Ok(value as i128),
            _ => self.text.replace('_', "").parse().map_err(|_| self.wrong_type("a whole number")),
        }
    }
}

/// Defines methods of a deserializer that do the same as the method `$target`.
macro_rules! same_as {
    ($target:ident: $($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeError> {
            self.$target(visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for &YamlNode {
    type Error = NodeError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeError> {
        match self.value {
            NodeValue::Null => visitor.visit_unit(),
            NodeValue::Bool(value) => visitor.visit_bool(value),
            NodeValue::Integer(value) if self.is_spelled_as(value) => visitor.visit_i64(value),
            NodeValue::Float(value) if self.is_spelled_as(value) => visitor.visit_f64(value),
            // As a number, the version 1.10 would become 1.1.
            NodeValue::Integer(_) | NodeValue::Float(_) | NodeValue::Text => visitor.visit_str(&self.text),
            NodeValue::List(_) => self.deserialize_seq(visitor),
            NodeValue::Map(_) => self.deserialize_map(visitor),
        }
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeError> {
        visitor.visit_bool(self.to_bool()?)
    }

    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeError> {
        let value = self.to_integer()?;
        match (u64::try_from(value), i64::try_from(value)) {
            (Ok(unsigned), _) => visitor.visit_u64(unsigned),
            (_, Ok(signed)) => visitor.visit_i64(signed),
            _ => Err(NodeError::custom("the number is too large")),
        }
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeError> {
        visitor.visit_str(self.to_text()?)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeError> {
        match self.value {
            NodeValue::Null => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeError> {
        match self.value {
            NodeValue::Null | NodeValue::List(_) => visitor.visit_seq(ListItems(self.items().iter().enumerate())),
            _ => Err(self.wrong_type("a list")),
        }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NodeError> {
        match self.value {
            NodeValue::Null | NodeValue::Map(_) => visitor.visit_map(MapEntries(self.entries())),
            _ => Err(self.wrong_type("a mapping")),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, NodeError> {
        self.deserialize_map(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value, NodeError> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, NodeError> {
        visitor.visit_enum(self.to_text()?.into_deserializer())
    }

    same_as!(deserialize_i64: deserialize_i8 deserialize_i16 deserialize_i32);
    same_as!(deserialize_i64: deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64);
    same_as!(deserialize_str: deserialize_char deserialize_string deserialize_identifier);
    serde::forward_to_deserialize_any!(f32 f64 bytes byte_buf unit unit_struct tuple tuple_struct ignored_any);
}

struct ListItems<'a>(Enumerate<slice::Iter<'a, YamlNode>>);

impl<'de> SeqAccess<'de> for ListItems<'_> {
    type Error = NodeError;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, NodeError> {
        let Some((index, item)) = self.0.next() else { return Ok(None) };
        seed.deserialize(item).map(Some).map_err(|error| error.at(item).below(format!("[{index}]")))
    }
}

/// The entries whose values are not read yet.
struct MapEntries<'a>(&'a [(YamlNode, YamlNode)]);

impl<'de> MapAccess<'de> for MapEntries<'_> {
    type Error = NodeError;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, NodeError> {
        self.0.first().map(|(key, _)| seed.deserialize(key).map_err(|error| error.at(key))).transpose()
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, NodeError> {
        let (key, value) = self.0.split_off_first().ok_or_else(|| NodeError::custom("a value has no key"))?;
        seed.deserialize(value).map_err(|error| error.at(value).below(format!(".{}", key.text)))
    }
}
