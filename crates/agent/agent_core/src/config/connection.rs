//! Reads the keys of Prometheus's `http_config`, which stand among the other keys of a job, a discovery or a destination.

use super::value::ConfigValue;
use outbound::{ConfigOrigin, ConnectionConfig, HIDDEN_SECRET, HttpClientConfig, OutboundError};
use serde::de::value::{Error, MapDeserializer, SeqDeserializer};
use serde::de::{IntoDeserializer, Visitor};
use serde::{Deserialize, Deserializer, forward_to_deserialize_any};

impl ConfigValue<'_> {
    /// Reads the credentials, TLS settings, proxy and headers of this section.
    pub fn connection(&self) -> ConnectionConfig {
        if self.get("enable_http2").boolean() == Some(true) {
            self.get("enable_http2").ignore("the agent uses HTTP/1.1");
        }
        let keys = HttpClientConfig::deserialize(KeyReader { value: self.clone(), is_path: false });
        let keys = keys.map_err(|error| self.error(error)).unwrap_or_default();

        let config = ConfigOrigin::Agent.connection(&keys).map_err(|error| match error {
            OutboundError::InvalidKey { key, why } => self.get(key).error(why),
            error => self.error(error),
        });
        let config = config.unwrap_or_default();
        if let Err(error) = config.check_usable() {
            self.warn(error);
        }
        config
    }
}

/// Reads only the keys that a struct has. A value of the wrong type becomes a finding, and reading goes on.
struct KeyReader<'f> {
    value: ConfigValue<'f>,
    is_path: bool,
}

fn visit_entries<'de, V: Visitor<'de>>(entries: Vec<(&str, KeyReader<'_>)>, visitor: V) -> Result<V::Value, Error> {
    visitor.visit_map(MapDeserializer::new(entries.into_iter()))
}

impl<'de> Deserializer<'de> for KeyReader<'_> {
    type Error = Error;

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        names: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let mut entries = Vec::new();
        for &name in names {
            let value = self.value.get(name);
            if value.is_set() {
                entries.push((name, KeyReader { value, is_path: name.ends_with("_file") || name == "files" }));
            }
        }
        visit_entries(entries, visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let entries = self.value.entries().into_iter();
        visit_entries(entries.map(|(name, value)| (name, KeyReader { value, is_path: false })).collect(), visitor)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let items = self.value.items().into_iter().map(|value| KeyReader { value, is_path: self.is_path });
        visitor.visit_seq(SeqDeserializer::new(items))
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.value.text() == Some(HIDDEN_SECRET) {
            self.value.warn("this secret was hidden when the file was printed; set the real value if it is still used");
        }
        match self.is_path {
            true => visitor.visit_str(&self.value.path().unwrap_or_default().to_string_lossy()),
            false => visitor.visit_str(self.value.text().unwrap_or_default()),
        }
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bool(self.value.boolean().unwrap_or_default())
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    /// The keys without a type are those that must be empty.
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if !self.value.is_section() && self.value.non_empty_text().is_some() {
            self.value.refuse("this key is not supported");
        }
        visitor.visit_unit()
    }

    forward_to_deserialize_any! {
        i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str bytes byte_buf unit unit_struct newtype_struct tuple
        tuple_struct enum identifier
    }
}

impl IntoDeserializer<'_, Error> for KeyReader<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}
