//! The objectives of `--slo`: `[SOURCE.]MEASURE<LIMIT`.

use super::summary::SourceSummary;
use crate::args::parse_positive;
use std::str::FromStr;

/// `None` if the run has too few requests for it.
type MeasureReader = fn(&SourceSummary) -> Option<f64>;

/// Name, unit and value.
const MEASURES: [(&str, &str, MeasureReader); 6] = [
    ("p50", "ms", |source| Some(source.latency_ms.p50)),
    ("p90", "ms", |source| Some(source.latency_ms.p90)),
    ("p99", "ms", |source| Some(source.latency_ms.p99)),
    ("max", "ms", |source| Some(source.latency_ms.max)),
    ("failed", "%", |source| Some(100.0 * source.failed as f64 / source.requests as f64)),
    ("slowdown", "", |source| source.slowdown),
];

#[derive(Debug, Clone)]
pub struct ServiceObjective {
    text: String,
    /// `None` for each source except noise.
    pub source: Option<String>,
    read: MeasureReader,
    limit: f64,
    unit: &'static str,
}

impl FromStr for ServiceObjective {
    type Err = String;

    fn from_str(text: &str) -> Result<ServiceObjective, String> {
        let (left, limit) =
            text.trim().split_once('<').ok_or("write [SOURCE.]MEASURE<LIMIT, such as logs.p99<250ms")?;
        let (source, measure) = left.split_once('.').map_or((None, left), |(source, rest)| (Some(source.into()), rest));
        let known = MEASURES.into_iter().find(|(name, ..)| *name == measure);
        let (_, unit, read) = known.ok_or_else(|| format!("the measures are {}", MEASURES.map(|m| m.0).join(", ")))?;
        let limit = match unit {
            "ms" => settings::duration::parse(limit).map_err(|error| error.to_string())?.as_secs_f64() * 1e3,
            _ => parse_positive(limit.strip_suffix(unit).ok_or_else(|| format!("the limit must end in {unit}"))?)?,
        };
        Ok(ServiceObjective { text: text.to_owned(), source, read, limit, unit })
    }
}

impl ServiceObjective {
    /// A line for each source that misses the objective. What could not be measured is a miss.
    pub fn misses(&self, sources: &[SourceSummary]) -> Vec<String> {
        let applies =
            |source: &&SourceSummary| self.source.as_ref().map_or(!source.is_noise, |name| name == source.name);
        let miss = |source: &SourceSummary| match (self.read)(source).filter(|_| source.requests > source.failed) {
            Some(value) if value < self.limit => None,
            Some(value) => Some(format!("{}: {} has {value:.2}{}", self.text, source.name, self.unit)),
            None => Some(format!("{}: {} has too few successful requests", self.text, source.name)),
        };
        sources.iter().filter(applies).filter_map(miss).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objectives_are_parsed_and_checked() {
        let mut logs = SourceSummary { name: "logs", requests: 200, failed: 1, ..SourceSummary::default() };
        logs.latency_ms.p99 = 300.0;
        let sources = [logs, SourceSummary { name: "noisy", is_noise: true, ..SourceSummary::default() }];
        for (texts, misses) in [
            (&["p99<1s", "logs.failed<0.6%"][..], Some(0)),
            (&["logs.p99<300ms", "failed<0.5%", "slowdown<2", "noisy.p99<1s"], Some(1)),
            (&["", "p99", "p98<1s", "p99<soon", "failed<1", "slowdown<nan"], None),
        ] {
            for text in texts {
                let found = text.parse::<ServiceObjective>().map(|objective| objective.misses(&sources).len());
                assert_eq!(found.ok(), misses, "{text}");
            }
        }
    }
}
