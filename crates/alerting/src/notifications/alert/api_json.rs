//! Reads JSON as Alertmanager does, by the rules of Go: names of fields match in any letter case, `null` is an absent
//! value, invalid Unicode becomes U+FFFD, and what follows the first value is ignored.

use super::LabelMap;
use super::times::parse_api_time;
use crate::notifications::error::{NotificationError, invalid};
use serde::de::{Deserialize, Deserializer, Visitor};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::fmt;

/// The first byte of half a surrogate pair, encoded as if it were a character.
const SURROGATE_FIRST_BYTE: u8 = 0xed;

/// An object whose fields are parsed when they are asked for.
pub(crate) struct ApiObject<'a>(BTreeMap<ApiText, &'a RawValue>);

#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct ApiText(String);

impl<'a> ApiObject<'a> {
    pub fn parse(json: &'a str) -> Result<ApiObject<'a>, NotificationError> {
        let fields = Option::deserialize(&mut serde_json::Deserializer::from_str(json));
        fields.map(|fields| ApiObject(fields.unwrap_or_default())).or_else(|error| invalid(error.to_string()))
    }

    /// `kind` describes `T` in the error.
    pub fn field<T: Deserialize<'a>>(&self, name: &str, kind: &str) -> Result<Option<T>, NotificationError> {
        let Some((_, value)) = self.0.iter().rfind(|(key, _)| key.0.eq_ignore_ascii_case(name)) else {
            return Ok(None);
        };
        serde_json::from_str(RawValue::get(value)).or_else(|_| invalid(format!("{name} must be {kind}")))
    }

    pub fn optional_text(&self, name: &str) -> Result<Option<String>, NotificationError> {
        Ok(self.field::<ApiText>(name, "a string")?.map(|text| text.0))
    }

    pub fn text(&self, name: &str) -> Result<String, NotificationError> {
        self.optional_text(name).map(Option::unwrap_or_default)
    }

    pub fn labels(&self, name: &str) -> Result<LabelMap, NotificationError> {
        let pairs = self.field::<BTreeMap<ApiText, Option<ApiText>>>(name, "an object whose values are strings")?;
        Ok(pairs.into_iter().flatten().map(|(name, value)| (name.0, value.unwrap_or_default().0)).collect())
    }

    /// Returns zero for an absent time.
    pub fn time(&self, name: &str) -> Result<i64, NotificationError> {
        match self.text(name).ok().and_then(|text| parse_api_time(&text)) {
            Some(millis) => Ok(millis),
            None => invalid(format!("{name} must be a time such as \"2026-01-02T15:04:05Z\"")),
        }
    }
}

impl<'de> Deserialize<'de> for ApiText {
    /// `serde_json` refuses half a surrogate pair in a string, but not in bytes.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ApiText, D::Error> {
        deserializer.deserialize_bytes(ApiTextVisitor)
    }
}

struct ApiTextVisitor;

impl Visitor<'_> for ApiTextVisitor {
    type Value = ApiText;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_bytes<E>(self, bytes: &[u8]) -> Result<ApiText, E> {
        let mut text = String::with_capacity(bytes.len());
        for chunk in bytes.utf8_chunks() {
            text.push_str(chunk.valid());
            if chunk.invalid().starts_with(&[SURROGATE_FIRST_BYTE]) {
                text.push(char::REPLACEMENT_CHARACTER);
            }
        }
        Ok(ApiText(text))
    }
}
