//! Converts a node to the type of its field, as Go's `yaml.v2` does. Null is the zero value of any type, any scalar is
//! a text, and booleans are those of YAML 1.1. Errors about a type do not quote the value, which may be a secret.

use super::error::YamlError;
use super::node::{YamlContent, YamlNode};
use super::value::YamlNumber;
use serde::de::{DeserializeOwned, DeserializeSeed, Deserializer, IntoDeserializer, MapAccess, SeqAccess, Visitor};
use std::iter::Enumerate;
use std::slice;
use std::str::FromStr;

const TRUE_WORDS: [&str; 4] = ["true", "yes", "on", "y"];
const FALSE_WORDS: [&str; 4] = ["false", "no", "off", "n"];

/// Also takes `yes`, `no`, `on` and `off` in any case, as Go's programs do.
pub fn parse_bool(text: &str) -> Option<bool> {
    let is_among = |words: [&str; 4]| words.iter().any(|word| word.eq_ignore_ascii_case(text));
    if is_among(TRUE_WORDS) { Some(true) } else { is_among(FALSE_WORDS).then_some(false) }
}

impl YamlNode {
    /// Errors have the path of the key and its line. Avoid `flatten` and `untagged`, which hide the types of fields.
    pub fn deserialize<T: DeserializeOwned>(&self) -> Result<T, YamlError> {
        T::deserialize(self).map_err(|error| error.at(self.position))
    }

    fn wrong_type(&self, wanted: &str) -> YamlError {
        let found = match self.content {
            YamlContent::Null(_) => "null",
            YamlContent::Bool(_) => "a boolean",
            YamlContent::Number(_) => "a number",
            YamlContent::Text => "a text",
            YamlContent::List(_) => "a list",
            YamlContent::Map(_) => "a mapping",
        };
        YamlError::invalid(format!("expected {wanted}, found {found}"))
    }

    fn to_text(&self) -> Result<&str, YamlError> {
        match self.content {
            YamlContent::Null(_) => Ok(""),
            YamlContent::List(_) | YamlContent::Map(_) => Err(self.wrong_type("a text")),
            _ => Ok(&self.text),
        }
    }

    fn to_bool(&self) -> Result<bool, YamlError> {
        parse_bool(&self.text).or(self.is_null().then_some(false)).ok_or_else(|| self.wrong_type("true or false"))
    }

    fn to_integer(&self) -> Result<i128, YamlError> {
        let integer = match self.content {
            YamlContent::Null(_) => Some(0),
            YamlContent::Number(YamlNumber::Unsigned(value)) => Some(value.into()),
            YamlContent::Number(YamlNumber::Signed(value)) => Some(value.into()),
            YamlContent::Number(YamlNumber::Float(value)) => (value.fract() == 0.0).then_some(value as i128),
            _ => self.text.replace('_', "").parse().ok(),
        };
        integer.ok_or_else(|| self.wrong_type("a whole number"))
    }

    fn to_float(&self) -> Result<f64, YamlError> {
        match self.content {
            YamlContent::Null(_) => Ok(0.0),
            YamlContent::Number(YamlNumber::Unsigned(value)) => Ok(value as f64),
            YamlContent::Number(YamlNumber::Signed(value)) => Ok(value as f64),
            YamlContent::Number(YamlNumber::Float(value)) => Ok(value),
            _ => Err(self.wrong_type("a number")),
        }
    }

    /// Returns the number if it prints as it is spelled. As a number, the version 1.10 would become 1.1.
    fn to_same_spelling<T: FromStr + ToString>(&self) -> Option<T> {
        self.text.parse().ok().filter(|number: &T| number.to_string() == self.text)
    }
}

/// Defines methods of a deserializer that do the same as the method `$target`.
macro_rules! same_as {
    ($target:ident: $($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlError> {
            self.$target(visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for &YamlNode {
    type Error = YamlError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlError> {
        match self.content {
            YamlContent::Null(_) => visitor.visit_unit(),
            YamlContent::Bool(value) => visitor.visit_bool(value),
            YamlContent::Number(_) => match (self.to_same_spelling(), self.to_same_spelling()) {
                (Some(integer), _) => visitor.visit_i64(integer),
                (_, Some(float)) if self.text.contains('.') => visitor.visit_f64(float),
                _ => visitor.visit_str(&self.text),
            },
            YamlContent::Text => visitor.visit_str(&self.text),
            YamlContent::List(_) => self.deserialize_seq(visitor),
            YamlContent::Map(_) => self.deserialize_map(visitor),
        }
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlError> {
        visitor.visit_bool(self.to_bool()?)
    }

    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlError> {
        let value = self.to_integer()?;
        match (u64::try_from(value), i64::try_from(value)) {
            (Ok(unsigned), _) => visitor.visit_u64(unsigned),
            (_, Ok(signed)) => visitor.visit_i64(signed),
            _ => Err(YamlError::invalid("the number is too large")),
        }
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlError> {
        visitor.visit_f64(self.to_float()?)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlError> {
        visitor.visit_unit()
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlError> {
        visitor.visit_str(self.to_text()?)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlError> {
        match self.content {
            YamlContent::Null(_) => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlError> {
        match self.content {
            YamlContent::Null(_) | YamlContent::List(_) => {
                visitor.visit_seq(ListItems(self.items().iter().enumerate()))
            }
            _ => Err(self.wrong_type("a list")),
        }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, YamlError> {
        match self.content {
            YamlContent::Null(_) | YamlContent::Map(_) => visitor.visit_map(MapEntries(self.entries())),
            _ => Err(self.wrong_type("a mapping")),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, YamlError> {
        self.deserialize_map(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value, YamlError> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, YamlError> {
        visitor.visit_enum(self.to_text()?.into_deserializer())
    }

    same_as!(deserialize_i64: deserialize_i8 deserialize_i16 deserialize_i32);
    same_as!(deserialize_i64: deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64);
    same_as!(deserialize_str: deserialize_char deserialize_string deserialize_identifier);
    same_as!(deserialize_f64: deserialize_f32);
    serde::forward_to_deserialize_any!(bytes byte_buf unit unit_struct tuple tuple_struct);
}

struct ListItems<'a>(Enumerate<slice::Iter<'a, YamlNode>>);

impl<'de> SeqAccess<'de> for ListItems<'_> {
    type Error = YamlError;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, YamlError> {
        let Some((index, item)) = self.0.next() else { return Ok(None) };
        seed.deserialize(item).map(Some).map_err(|error| error.at(item.position).below_item(index))
    }
}

/// The entries whose values are not read yet.
struct MapEntries<'a>(&'a [(YamlNode, YamlNode)]);

impl<'de> MapAccess<'de> for MapEntries<'_> {
    type Error = YamlError;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, YamlError> {
        let Some((key, _)) = self.0.first() else { return Ok(None) };
        key.check_as_key()?;
        seed.deserialize(key).map(Some).map_err(|error| error.at(key.position))
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, YamlError> {
        let (key, value) = self.0.split_off_first().ok_or_else(|| YamlError::invalid("a value has no key"))?;
        seed.deserialize(value).map_err(|error| error.at(value.position).below_key(&key.text))
    }
}
