//! YAML values without positions and spellings, as they are written or passed on as JSON.

use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde::{Serialize, Serializer};
use std::collections::HashSet;
use std::fmt;

/// Any value. Unlike in `serde_json::Value`, keys keep their order.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(untagged)]
pub enum YamlValue {
    Null,
    Bool(bool),
    Number(YamlNumber),
    Text(String),
    List(Vec<YamlValue>),
    #[serde(serialize_with = "serialize_entries")]
    Map(Vec<(String, YamlValue)>),
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
#[serde(untagged)]
pub enum YamlNumber {
    Unsigned(u64),
    Signed(i64),
    Float(f64),
}

impl YamlNumber {
    /// Returns `None` for what reads as an id: digits with a leading zero, or too many for 64 bits.
    pub(super) fn parse(text: &str) -> Option<YamlNumber> {
        let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
        let sign = if text.starts_with('-') { -1 } else { 1 };
        match unsigned {
            ".inf" | ".Inf" | ".INF" => return Some(YamlNumber::Float(f64::from(sign) * f64::INFINITY)),
            ".nan" | ".NaN" | ".NAN" if unsigned == text => return Some(YamlNumber::Float(f64::NAN)),
            _ => {}
        }

        let (digits, radix) = match unsigned.split_at_checked(2) {
            Some(("0x", digits)) => (digits, 16),
            Some(("0o", digits)) => (digits, 8),
            Some(("0b", digits)) => (digits, 2),
            _ => (unsigned, 10),
        };
        if !digits.chars().all(|digit| digit.is_digit(radix)) {
            return text.parse().ok().filter(|float: &f64| float.is_finite()).map(YamlNumber::Float);
        }
        if radix == 10 && digits.len() > 1 && digits.starts_with('0') {
            return None;
        }
        let integer = i128::from(sign) * i128::from_str_radix(digits, radix).ok()?;
        u64::try_from(integer).map(YamlNumber::Unsigned).or(i64::try_from(integer).map(YamlNumber::Signed)).ok()
    }
}

impl YamlValue {
    pub(super) fn remove_null_fields(&mut self) {
        match self {
            YamlValue::List(items) => items.iter_mut().for_each(YamlValue::remove_null_fields),
            YamlValue::Map(entries) => {
                entries.retain(|(_, value)| *value != YamlValue::Null);
                for (_, value) in entries {
                    value.remove_null_fields();
                }
            }
            _ => {}
        }
    }
}

fn serialize_entries<S: Serializer>(entries: &[(String, YamlValue)], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(entries.iter().map(|(key, value)| (key, value)))
}

impl<'de> Deserialize<'de> for YamlValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<YamlValue, D::Error> {
        deserializer.deserialize_any(YamlValueVisitor)
    }
}

struct YamlValueVisitor;

impl<'de> Visitor<'de> for YamlValueVisitor {
    type Value = YamlValue;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_unit<E: Error>(self) -> Result<YamlValue, E> {
        Ok(YamlValue::Null)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<YamlValue, E> {
        Ok(YamlValue::Bool(value))
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<YamlValue, E> {
        Ok(YamlValue::Number(YamlNumber::Unsigned(value)))
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<YamlValue, E> {
        Ok(YamlValue::Number(YamlNumber::Signed(value)))
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<YamlValue, E> {
        Ok(YamlValue::Number(YamlNumber::Float(value)))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<YamlValue, E> {
        Ok(YamlValue::Text(text.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<YamlValue, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = list.next_element()? {
            items.push(item);
        }
        Ok(YamlValue::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<YamlValue, A::Error> {
        let mut entries: Vec<(String, YamlValue)> = Vec::new();
        while let Some(entry) = map.next_entry()? {
            entries.push(entry);
        }

        let mut keys = HashSet::new();
        if let Some((key, _)) = entries.iter().find(|(key, _)| !keys.insert(key)) {
            return Err(A::Error::custom(format!("duplicate key {key}")));
        }
        Ok(YamlValue::Map(entries))
    }
}
