//! How long a tenant's rows are kept. In settings, the name of a signal is the key of its value.

use model::{PerSignal, Signal};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::time::Duration;

/// How long rows are kept. Queries no longer return older ones; they are removed from the store when their objects are
/// rewritten.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RetentionSettings {
    /// How long rows of the signal are kept; null, "unlimited" or 0 keeps them forever.
    pub periods: PerSignal<Duration>,
    /// `limits.retention.shorter`: selectors of rows that are kept for a shorter time.
    pub shorter: Vec<ShorterRetention>,
}

/// A shorter retention for the rows of a selector.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShorterRetention {
    /// Exactly one must be set: `logs: '{app="a"} |= "debug"'`, `metrics: '{__name__=~"[^:]+"}'`, or
    /// `traces: '{ name = "GET /health" }'`.
    pub selectors: PerSignal<String>,
    /// How long these rows are kept; 0 applies the normal retention.
    pub keep: Duration,
}

impl RetentionSettings {
    pub fn with_period(mut self, signal: Signal, period: Duration) -> RetentionSettings {
        *self.periods.slot(signal) = Some(period);
        self
    }

    /// The retention of a signal; `None` keeps rows forever.
    pub fn period(&self, signal: Signal) -> Option<Duration> {
        self.periods.get(signal).copied().filter(|period| !period.is_zero())
    }

    /// The oldest time that is still kept, in the signal's unit. `now` is in Unix milliseconds.
    pub fn oldest_time(&self, signal: Signal, now: i64) -> i64 {
        self.period(signal).map_or(i64::MIN, |period| time_before(now, period, signal))
    }
}

impl ShorterRetention {
    pub fn new(signal: Signal, selector: &str, keep: Duration) -> ShorterRetention {
        ShorterRetention { selectors: PerSignal::from_iter([(signal, selector.to_owned())]), keep }
    }

    /// The signal and the selector; `None` unless exactly one selector is set.
    pub fn selector(&self) -> Option<(Signal, &str)> {
        let mut selectors = self.selectors.iter();
        let (signal, selector) = selectors.next()?;
        selectors.next().is_none().then_some((signal, selector.as_str()))
    }

    /// The oldest time of these rows that is still kept; see [`RetentionSettings::oldest_time`].
    pub fn oldest_time(&self, signal: Signal, now: i64) -> i64 {
        if self.keep.is_zero() { i64::MIN } else { time_before(now, self.keep, signal) }
    }
}

/// The time `age` before `now` (Unix milliseconds), in the signal's unit.
fn time_before(now: i64, age: Duration, signal: Signal) -> i64 {
    let age = i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
    now.saturating_sub(age).saturating_mul(signal.units_per_milli())
}

#[derive(Serialize, Deserialize)]
#[serde(transparent)]
struct PeriodText(#[serde(with = "settings::duration::option")] Option<Duration>);

#[derive(Serialize, Deserialize)]
#[serde(transparent)]
struct DurationText(#[serde(with = "settings::duration")] Duration);

impl Serialize for RetentionSettings {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        for signal in Signal::all() {
            let period = self.periods.get(signal).copied();
            if Signal::BUILT_IN.contains(&signal) || period.is_some() {
                map.serialize_entry(signal.name(), &PeriodText(period))?;
            }
        }
        map.serialize_entry("shorter", &self.shorter)?;
        map.end()
    }
}

impl<'de> Deserialize<'de> for RetentionSettings {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<RetentionSettings, D::Error> {
        let keys = &["logs", "metrics", "traces", "shorter"];
        let (periods, shorter) = PerSignal::<PeriodText>::deserialize_with_field(deserializer, keys)?;
        let periods = periods.iter().filter_map(|(signal, period)| Some((signal, period.0?))).collect();
        Ok(RetentionSettings { periods, shorter: shorter.unwrap_or_default() })
    }
}

impl Serialize for ShorterRetention {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        for (signal, selector) in self.selectors.iter() {
            map.serialize_entry(signal.name(), selector)?;
        }
        map.serialize_entry("keep", &DurationText(self.keep))?;
        map.end()
    }
}

impl<'de> Deserialize<'de> for ShorterRetention {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ShorterRetention, D::Error> {
        let keys = &["logs", "metrics", "traces", "keep"];
        let (selectors, keep) = PerSignal::<Option<String>>::deserialize_with_field(deserializer, keys)?;
        let DurationText(keep) = keep.ok_or_else(|| de::Error::missing_field("keep"))?;
        let selectors = selectors.iter().filter_map(|(signal, selector)| Some((signal, selector.clone()?))).collect();
        Ok(ShorterRetention { selectors, keep })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_are_keys_beside_the_other_fields() {
        let check = |json: &str, want: Result<&str, &str>| match (serde_json::from_str::<RetentionSettings>(json), want)
        {
            (Ok(found), Ok(want)) => assert_eq!(serde_json::to_string(&found).expect("encodes"), want),
            (Err(error), Err(want)) => assert!(error.to_string().contains(want), "{error}"),
            (found, _) => panic!("{json}: {found:?}"),
        };
        check("{}", Ok(r#"{"logs":"unlimited","metrics":"unlimited","traces":"unlimited","shorter":[]}"#));
        check(
            r#"{"shorter": [{"keep": "1h", "logs": null, "metrics": "up"}], "traces": "3h", "logs": "2h", "metrics": null}"#,
            Ok(r#"{"logs":"2h","metrics":"unlimited","traces":"3h","shorter":[{"metrics":"up","keep":"1h"}]}"#),
        );
        check(r#"{"log": "2h"}"#, Err("unknown field `log`, expected one of `logs`, `metrics`, `traces`, `shorter`"));
        check(r#"{"shorter": [{"metrics": "up"}]}"#, Err("missing field `keep`"));
    }
}
