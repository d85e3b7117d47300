//! Deserializes merged settings. Errors contain the path of the wrong key.
//!
//! Figment's own deserializer gives no error for a list in place of a section. It takes the list's items as the
//! section's fields, in their order.

use crate::value_error::ValueError;
use figment::error::Kind;
use figment::value::{Dict, Empty, Value};
use serde::de::value::StrDeserializer;
use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, Error, Expected, IntoDeserializer, MapAccess, SeqAccess, VariantAccess,
    Visitor,
};
use serde::forward_to_deserialize_any;

type Result<T> = std::result::Result<T, ValueError>;

/// Deserializes a value; errors contain the key path from here.
pub struct ValueDeserializer<'v>(pub &'v Value);

fn prepend_key(key: &str) -> impl Fn(ValueError) -> ValueError {
    move |error| error.below_key(key)
}

fn wrong_type(value: &Value, wanted: &dyn Expected) -> ValueError {
    figment::Error::from(Kind::InvalidType(value.to_actual(), wanted.to_string())).into()
}

impl<'de> Deserializer<'de> for ValueDeserializer<'de> {
    type Error = ValueError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.0 {
            Value::String(_, text) => visitor.visit_str(text),
            Value::Char(_, char) => visitor.visit_char(*char),
            Value::Bool(_, truth) => visitor.visit_bool(*truth),
            Value::Num(_, number) => {
                let unsigned = number.to_u128().and_then(|number| u64::try_from(number).ok());
                let signed = number.to_i128().and_then(|number| i64::try_from(number).ok());
                match (unsigned, signed, number.to_f64()) {
                    (Some(number), ..) => visitor.visit_u64(number),
                    (_, Some(number), _) => visitor.visit_i64(number),
                    (.., number) => visitor.visit_f64(number.unwrap_or(f64::NAN)),
                }
            }
            Value::Empty(_, Empty::None) => visitor.visit_none(),
            Value::Empty(_, Empty::Unit) => visitor.visit_unit(),
            Value::Dict(_, dict) => visitor.visit_map(DictAccess { rest: dict.iter(), current: None }),
            Value::Array(_, values) => visitor.visit_seq(ArrayAccess { rest: values.iter().enumerate() }),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.0 {
            Value::Empty(..) => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        let variant = match self.0 {
            Value::String(_, name) => Some((name, None)),
            Value::Dict(_, dict) if dict.len() == 1 => dict.iter().next().map(|(name, value)| (name, Some(value))),
            _ => None,
        };
        match variant {
            Some((name, value)) => visitor.visit_enum(EnumVariant { name, value }),
            None => self.deserialize_any(visitor),
        }
    }

    // Types that expect one kind of value get code for that kind only.
    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.0 {
            Value::Dict(_, dict) => visitor.visit_map(DictAccess { rest: dict.iter(), current: None }),
            other => Err(wrong_type(other, &visitor)),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        self.deserialize_map(visitor)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.0 {
            Value::Array(_, values) => visitor.visit_seq(ArrayAccess { rest: values.iter().enumerate() }),
            other => Err(wrong_type(other, &visitor)),
        }
    }

    forward_to_deserialize_any! {
        bool u8 u16 u32 u64 u128 i8 i16 i32 i64 i128 f32 f64 char str string bytes byte_buf unit
        ignored_any unit_struct tuple_struct tuple identifier
    }
}

struct DictAccess<'v> {
    rest: <&'v Dict as IntoIterator>::IntoIter,
    current: Option<(&'v String, &'v Value)>,
}

impl<'de> MapAccess<'de> for DictAccess<'de> {
    type Error = ValueError;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>> {
        self.current = self.rest.next();
        let Some((key, _)) = self.current else { return Ok(None) };
        let name: StrDeserializer<'_, ValueError> = key.as_str().into_deserializer();
        seed.deserialize(name).map(Some).map_err(prepend_key(key))
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value> {
        let Some((key, value)) = self.current else { return Err(ValueError::custom("a value without its key")) };
        seed.deserialize(ValueDeserializer(value)).map_err(prepend_key(key))
    }
}

struct ArrayAccess<'v> {
    rest: std::iter::Enumerate<std::slice::Iter<'v, Value>>,
}

impl<'de> SeqAccess<'de> for ArrayAccess<'de> {
    type Error = ValueError;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        let Some((at, value)) = self.rest.next() else { return Ok(None) };
        seed.deserialize(ValueDeserializer(value)).map(Some).map_err(prepend_key(&at.to_string()))
    }
}

/// An enum variant: `name`, or `name: value`.
struct EnumVariant<'v> {
    name: &'v str,
    value: Option<&'v Value>,
}

impl<'de> EnumAccess<'de> for EnumVariant<'de> {
    type Error = ValueError;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self)> {
        let name: StrDeserializer<'_, ValueError> = self.name.into_deserializer();
        Ok((seed.deserialize(name)?, self))
    }
}

impl<'de> EnumVariant<'de> {
    fn no_value(&self) -> ValueError {
        ValueError::custom(format!("`{}` needs a value", self.name))
    }
}

impl<'de> VariantAccess<'de> for EnumVariant<'de> {
    type Error = ValueError;

    fn unit_variant(self) -> Result<()> {
        match self.value {
            None => Ok(()),
            Some(_) => Err(ValueError::custom(format!("`{}` has no value", self.name))),
        }
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value> {
        seed.deserialize(ValueDeserializer(self.value.ok_or_else(|| self.no_value())?)).map_err(prepend_key(self.name))
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value> {
        ValueDeserializer(self.value.ok_or_else(|| self.no_value())?)
            .deserialize_any(visitor)
            .map_err(prepend_key(self.name))
    }

    fn struct_variant<V: Visitor<'de>>(self, _: &'static [&'static str], visitor: V) -> Result<V::Value> {
        ValueDeserializer(self.value.ok_or_else(|| self.no_value())?)
            .deserialize_any(visitor)
            .map_err(prepend_key(self.name))
    }
}
