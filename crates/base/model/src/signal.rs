//! The identifier of a kind of data, such as logs or metrics.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::fmt;

/// The names of the codes 1, 2 and so on. They are stored, and never change.
///
/// Codes that have no implementation yet have a name too, so that a member can read the catalog and the placement of a
/// cluster that has more signals than it implements.
const NAMES: [&str; Signal::COUNT] =
    ["logs", "metrics", "traces", "profiles", "signal5", "signal6", "signal7", "signal8"];

/// The kind of rows that a shard, a segment or a request has.
///
/// This is only an identifier. The signals that a process implements are those of its `signals::SignalRegistry`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Signal(u8);

#[expect(non_upper_case_globals, reason = "they are used like the variants of an enum")]
impl Signal {
    /// Lines of text.
    pub const Logs: Signal = Signal(1);
    /// Float and histogram samples.
    pub const Metrics: Signal = Signal(2);
    /// Spans. The time of a row is the start of its span.
    pub const Traces: Signal = Signal(3);
}

impl Signal {
    /// The signals that have shards from the start. Settings, metrics and the placement list them even where they are unused.
    pub const INITIAL: [Signal; 2] = [Signal::Logs, Signal::Metrics];
    /// The signals that settings offer.
    pub const BUILT_IN: [Signal; 3] = [Signal::Logs, Signal::Metrics, Signal::Traces];
    pub(crate) const COUNT: usize = 8;

    pub const fn from_code(code: u8) -> Option<Signal> {
        if code >= 1 && code as usize <= Signal::COUNT { Some(Signal(code)) } else { None }
    }

    pub fn from_name(name: &str) -> Option<Signal> {
        Signal::all().find(|signal| signal.name() == name)
    }

    /// All identifiers in the order of their codes, including those without an implementation.
    pub fn all() -> impl Iterator<Item = Signal> {
        (1..=Signal::COUNT as u8).map(Signal)
    }

    pub const fn name(self) -> &'static str {
        NAMES[self.index()]
    }

    /// A stable number for disk and wire formats.
    pub const fn code(self) -> u8 {
        self.0
    }

    pub fn is_initial(self) -> bool {
        Signal::INITIAL.contains(&self)
    }

    /// Time units of this signal per millisecond. Times are Unix nanoseconds as in OpenTelemetry, except that metrics
    /// have the milliseconds of Prometheus.
    pub fn units_per_milli(self) -> i64 {
        if self == Signal::Metrics { 1 } else { 1_000_000 }
    }

    pub(crate) const fn index(self) -> usize {
        self.0 as usize - 1
    }
}

impl fmt::Display for Signal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl fmt::Debug for Signal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Serialize for Signal {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for Signal {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Signal, D::Error> {
        deserializer.deserialize_str(NameVisitor)
    }
}

struct NameVisitor;

impl de::Visitor<'_> for NameVisitor {
    type Value = Signal;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the name of a signal")
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<Signal, E> {
        Signal::from_name(name).ok_or_else(|| E::invalid_value(de::Unexpected::Str(name), &self))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_and_names_never_change() {
        for (code, name, units) in [(1, "logs", 1_000_000), (2, "metrics", 1), (3, "traces", 1_000_000)] {
            let signal = Signal::from_code(code).expect("a code");
            assert_eq!((signal.code(), signal.name(), signal.units_per_milli()), (code, name, units));
            assert_eq!(Signal::from_name(name), Some(signal));
        }
        assert_eq!([Signal::from_code(0), Signal::from_code(9), Signal::from_name("Logs")], [None; 3]);
    }
}
