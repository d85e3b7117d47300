//! How long a tenant's rows are kept. In settings, the name of a signal is the key of its value.

use model::{PerSignal, Signal};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::time::Duration;

/// How long rows are kept. Queries no longer return older ones; they are removed from the store when their objects are
/// rewritten.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RetentionSettings {
    /// How long rows of the signal are kept; null, "unlimited" or 0 keeps them forever, and "logs" keeps
    /// spans as long as logs.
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
    ///
    /// Traces without a period have that of logs, so settings from before traces bound them too.
    pub fn period(&self, signal: Signal) -> Option<Duration> {
        let inherited = self.periods.get(Signal::Logs).filter(|_| signal == Signal::Traces);
        self.periods.get(signal).or(inherited).copied().filter(|period| !period.is_zero())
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

    /// Whether these rows are those of `other`, and expire no later.
    pub(crate) fn includes(&self, other: &ShorterRetention) -> bool {
        self.selectors == other.selectors && (other.keep.is_zero() || (!self.keep.is_zero() && self.keep <= other.keep))
    }

    /// The oldest time of these rows that is still kept; see [`RetentionSettings::oldest_time`].
    pub fn oldest_time(&self, signal: Signal, now: i64) -> i64 {
        if self.keep.is_zero() { i64::MIN } else { time_before(now, self.keep, signal) }
    }
}

/// The time `age` before `now` (Unix milliseconds), in the signal's unit.
fn time_before(now: i64, age: Duration, signal: Signal) -> i64 {
    let age = model::duration::saturating_millis(age);
    now.saturating_sub(age).saturating_mul(signal.units_per_milli())
}

/// A period as settings have it.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "lowercase")]
enum PeriodText {
    /// The period of logs.
    Logs,
    Unlimited,
    #[serde(untagged)]
    Limited(#[serde(with = "settings::duration")] Duration),
}

impl PeriodText {
    fn new(signal: Signal, period: Option<Duration>) -> PeriodText {
        match period {
            Some(period) => PeriodText::Limited(period),
            None if signal == Signal::Traces => PeriodText::Logs,
            None => PeriodText::Unlimited,
        }
    }

    /// The reverse of [`Self::new`].
    fn period(self, signal: Signal) -> Result<Option<Duration>, String> {
        match (self, signal) {
            (PeriodText::Limited(period), _) => Ok(Some(period)),
            (PeriodText::Unlimited, Signal::Traces) => Ok(Some(Duration::ZERO)),
            (PeriodText::Unlimited, _) | (PeriodText::Logs, Signal::Traces) => Ok(None),
            (PeriodText::Logs, _) => {
                Err(format!("{signal} needs a duration; only traces can be kept as long as `logs`"))
            }
        }
    }
}

impl<'de> Deserialize<'de> for PeriodText {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<PeriodText, D::Error> {
        match Option::<String>::deserialize(deserializer)?.as_deref() {
            None | Some("unlimited") => Ok(PeriodText::Unlimited),
            Some("logs") => Ok(PeriodText::Logs),
            Some(text) => settings::duration::parse(text).map(PeriodText::Limited).map_err(de::Error::custom),
        }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(transparent)]
struct DurationText(#[serde(with = "settings::duration")] Duration);

impl Serialize for RetentionSettings {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        for signal in Signal::all() {
            let period = self.periods.get(signal).copied();
            if Signal::BUILT_IN.contains(&signal) || period.is_some() {
                map.serialize_entry(signal.name(), &PeriodText::new(signal, period))?;
            }
        }
        map.serialize_entry("shorter", &self.shorter)?;
        map.end()
    }
}

impl<'de> Deserialize<'de> for RetentionSettings {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<RetentionSettings, D::Error> {
        let keys = &["logs", "metrics", "traces", "shorter"];
        let (texts, shorter) = PerSignal::<PeriodText>::deserialize_with_field(deserializer, keys)?;
        let mut periods = PerSignal::default();
        for (signal, text) in texts.iter() {
            *periods.slot(signal) = text.period(signal).map_err(de::Error::custom)?;
        }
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
        check("{}", Ok(r#"{"logs":"unlimited","metrics":"unlimited","traces":"logs","shorter":[]}"#));
        check(
            r#"{"shorter": [{"keep": "1h", "logs": null, "metrics": "up"}], "traces": "3h", "logs": "2h", "metrics": null}"#,
            Ok(r#"{"logs":"2h","metrics":"unlimited","traces":"3h","shorter":[{"metrics":"up","keep":"1h"}]}"#),
        );
        check(r#"{"log": "2h"}"#, Err("unknown field `log`, expected one of `logs`, `metrics`, `traces`, `shorter`"));
        check(r#"{"shorter": [{"metrics": "up"}]}"#, Err("missing field `keep`"));
        check(r#"{"metrics": "logs"}"#, Err("metrics needs a duration"));
    }

    #[test]
    fn traces_are_kept_as_long_as_logs_unless_they_have_a_period() {
        let check = |json: &str, want_seconds: Option<u64>| {
            let read: RetentionSettings = serde_json::from_str(json).expect("valid");
            assert_eq!(read.period(Signal::Traces), want_seconds.map(Duration::from_secs), "{json}");
            let written = serde_json::to_string(&read).expect("encodes");
            assert_eq!(serde_json::from_str::<RetentionSettings>(&written).expect("valid"), read);
        };
        check(r#"{"metrics": "9s"}"#, None);
        check(r#"{"logs": "9s"}"#, Some(9));
        check(r#"{"logs": "9s", "traces": "logs"}"#, Some(9));
        check(r#"{"logs": "9s", "traces": "20s"}"#, Some(20));
        for forever in [r#""0s""#, r#""unlimited""#, "null"] {
            check(&format!(r#"{{"logs": "9s", "traces": {forever}}}"#), None);
        }
    }
}
