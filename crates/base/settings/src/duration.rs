//! Durations in settings: `250ms`, `30s`, `1h30m`, `13d`, `1y`.
//!
//! For serde: `#[serde(with = "settings::duration")]`, and `settings::duration::option` for durations that may be
//! `null` or `"unlimited"`.

pub use model::duration::format;

use model::DurationDialect;
use serde::{Deserialize, Deserializer, Serializer, de};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not a duration: write 250ms, 30s, 1h30m or 13d")]
pub struct DurationError {
    text: String,
}

/// Parses a sum of numbers with units, in any order.
pub fn parse(text: &str) -> Result<Duration, DurationError> {
    DurationDialect::Settings.parse(text).map_err(|_| DurationError { text: text.to_owned() })
}

pub fn serialize<S: Serializer>(duration: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&format(*duration))
}

pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    let text = String::deserialize(deserializer)?;
    parse(&text).map_err(de::Error::custom)
}

pub mod option {
    //! For serde: a duration, or `null` or `"unlimited"` for none.

    use super::{Deserialize, Deserializer, Duration, Serializer, de};

    pub fn serialize<S: Serializer>(duration: &Option<Duration>, serializer: S) -> Result<S::Ok, S::Error> {
        match duration {
            Some(duration) => super::serialize(duration, serializer),
            None => serializer.serialize_str("unlimited"),
        }
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
        match Option::<String>::deserialize(deserializer)?.as_deref() {
            None | Some("unlimited") => Ok(None),
            Some(text) => super::parse(text).map(Some).map_err(de::Error::custom),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_and_printed() {
        for (text, nanos) in [("250ms", 250_000_000), ("1h30m", 5_400_000_000_000), ("1.5s", 1_500_000_000), ("0", 0)] {
            assert_eq!(parse(text).map(|d| d.as_nanos()), Ok(nanos), "{text}");
        }
        for bad in ["", "5", "s", "5 s", "-1s", "1x", "99999999999999w"] {
            assert!(parse(bad).is_err(), "{bad}");
        }
        for text in ["1d2h3m4s5ms6us7ns", "0s", "15m", "365d"] {
            assert_eq!(parse(text).map(format).as_deref(), Ok(text));
        }
    }
}
