//! A map from signals to values.

use crate::Signal;
use serde::de::{self, DeserializeSeed, IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use std::fmt;
use std::marker::PhantomData;

/// At most one value for each signal. A lookup is an index, and nothing is allocated.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct PerSignal<T>([Option<T>; Signal::COUNT]);

impl<T> PerSignal<T> {
    pub fn get(&self, signal: Signal) -> Option<&T> {
        self.0[signal.index()].as_ref()
    }

    /// The place of a signal's value, to set, change or remove it.
    pub fn slot(&mut self, signal: Signal) -> &mut Option<T> {
        &mut self.0[signal.index()]
    }

    /// The values in the order of the signals' codes.
    pub fn iter(&self) -> impl Iterator<Item = (Signal, &T)> {
        Signal::all().zip(&self.0).filter_map(|(signal, value)| Some((signal, value.as_ref()?)))
    }

    /// The signals that have a value.
    pub fn signals(&self) -> impl Iterator<Item = Signal> {
        self.iter().map(|(signal, _)| signal)
    }

    /// Deserializes a map whose keys are the names of signals, and possibly one other field.
    ///
    /// `keys` are suggested for an unknown key. The one of them that is no signal is the name of the field. Unlike with
    /// `#[serde(flatten)]`, an error keeps the path of its key.
    pub fn deserialize_with_field<'de, D, F>(
        deserializer: D,
        keys: &'static [&'static str],
    ) -> Result<(PerSignal<T>, Option<F>), D::Error>
    where
        D: Deserializer<'de>,
        T: Deserialize<'de>,
        F: Deserialize<'de>,
    {
        deserializer.deserialize_map(MapVisitor { keys, types: PhantomData })
    }
}

impl<T> Default for PerSignal<T> {
    fn default() -> PerSignal<T> {
        PerSignal([const { None }; Signal::COUNT])
    }
}

/// A later value replaces an earlier one of the same signal.
impl<T> FromIterator<(Signal, T)> for PerSignal<T> {
    fn from_iter<I: IntoIterator<Item = (Signal, T)>>(pairs: I) -> PerSignal<T> {
        let mut values = PerSignal::default();
        for (signal, value) in pairs {
            *values.slot(signal) = Some(value);
        }
        values
    }
}

impl<T: fmt::Debug> fmt::Debug for PerSignal<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for PerSignal<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<PerSignal<T>, D::Error> {
        const KEYS: &[&str] = &[Signal::Logs.name(), Signal::Metrics.name(), Signal::Traces.name()];
        PerSignal::deserialize_with_field::<D, IgnoredAny>(deserializer, KEYS).map(|(values, _)| values)
    }
}

struct MapVisitor<T, F> {
    keys: &'static [&'static str],
    types: PhantomData<(T, F)>,
}

impl<'de, T: Deserialize<'de>, F: Deserialize<'de>> Visitor<'de> for MapVisitor<T, F> {
    type Value = (PerSignal<T>, Option<F>);

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a section")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut values = PerSignal::default();
        let mut field = None;
        while let Some(key) = map.next_key_seed(KeySeed(self.keys))? {
            match key {
                Some(signal) => *values.slot(signal) = Some(map.next_value()?),
                None => field = Some(map.next_value()?),
            }
        }
        Ok((values, field))
    }
}

/// Reads a key: a signal, or `None` for the other field.
struct KeySeed(&'static [&'static str]);

impl<'de> DeserializeSeed<'de> for KeySeed {
    type Value = Option<Signal>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Option<Signal>, D::Error> {
        let key = String::deserialize(deserializer)?;
        match Signal::from_name(&key) {
            None if !self.0.contains(&key.as_str()) => Err(de::Error::unknown_field(&key, self.0)),
            signal => Ok(signal),
        }
    }
}
