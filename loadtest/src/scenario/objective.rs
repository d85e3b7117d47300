//! The objectives of `--slo`: `[SOURCE.]MEASURE<LIMIT`.

use super::summary::{ScenarioReport, ServerSummary, SourceSummary};
use crate::args::parse_positive;
use std::str::FromStr;

/// Each returns `None` if the run was too short for it.
#[derive(Debug, Clone, Copy)]
enum MeasureReader {
    Source(fn(&SourceSummary) -> Option<f64>),
    Server(fn(&ServerSummary) -> Option<f64>),
}

/// Name, unit and value.
const MEASURES: [(&str, &str, MeasureReader); 9] = [
    ("p50", "ms", MeasureReader::Source(|source| Some(source.latency_ms.p50))),
    ("p90", "ms", MeasureReader::Source(|source| Some(source.latency_ms.p90))),
    ("p99", "ms", MeasureReader::Source(|source| Some(source.latency_ms.p99))),
    ("max", "ms", MeasureReader::Source(|source| Some(source.latency_ms.max))),
    ("failed", "%", MeasureReader::Source(|source| Some(100.0 * source.failed as f64 / source.requests as f64))),
    ("slowdown", "", MeasureReader::Source(|source| source.slowdown)),
    ("cores", "", MeasureReader::Server(|server| Some(server.cores))),
    ("merge_lag", "s", MeasureReader::Server(|server| server.worst(|sample| sample.merge_lag_seconds))),
    ("unindexed", "", MeasureReader::Server(|server| server.worst(|sample| sample.unindexed_objects))),
];

#[derive(Debug, Clone)]
pub struct ServiceObjective {
    text: String,
    /// `None` for each source except noise, or for the server.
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
        if source.is_some() && matches!(read, MeasureReader::Server(_)) {
            return Err(format!("{measure} is a measure of the server; write it without a source"));
        }
        let duration = || settings::duration::parse(limit).map_err(|error| error.to_string());
        let limit = match unit {
            "ms" => duration()?.as_secs_f64() * 1e3,
            "s" => duration()?.as_secs_f64(),
            _ => parse_positive(limit.strip_suffix(unit).ok_or_else(|| format!("the limit must end in {unit}"))?)?,
        };
        Ok(ServiceObjective { text: text.to_owned(), source, read, limit, unit })
    }
}

impl ServiceObjective {
    pub fn is_of_server(&self) -> bool {
        matches!(self.read, MeasureReader::Server(_))
    }

    /// A line for the server or each source that misses the objective. What could not be measured is a miss.
    pub fn misses(&self, report: &ScenarioReport) -> Vec<String> {
        let mut misses = Vec::new();
        match self.read {
            MeasureReader::Server(read) => {
                misses.extend(self.find_miss("the server", report.server.as_ref().and_then(read), "was not measured"));
            }
            MeasureReader::Source(read) => {
                for source in report.sources.iter().filter(|source| self.applies_to(source)) {
                    let value = if source.requests > source.failed { read(source) } else { None };
                    misses.extend(self.find_miss(source.name, value, "has too few successful requests"));
                }
            }
        }
        misses
    }

    fn applies_to(&self, source: &SourceSummary) -> bool {
        self.source.as_ref().map_or(!source.is_noise, |name| name == source.name)
    }

    fn find_miss(&self, subject: &str, value: Option<f64>, why_unknown: &str) -> Option<String> {
        match value {
            Some(value) if value < self.limit => None,
            Some(value) => Some(format!("{}: {subject} has {value:.2}{}", self.text, self.unit)),
            None => Some(format!("{}: {subject} {why_unknown}", self.text)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::backlog::BacklogSample;

    #[test]
    fn objectives_are_parsed_and_checked() {
        let mut logs = SourceSummary { name: "logs", requests: 200, failed: 1, ..SourceSummary::default() };
        logs.latency_ms.p99 = 300.0;
        let sources = vec![logs, SourceSummary { name: "noisy", is_noise: true, ..SourceSummary::default() }];
        let backlog = vec![
            BacklogSample { seconds: 60, merge_lag_seconds: 60, unindexed_objects: 9 },
            BacklogSample { seconds: 90, merge_lag_seconds: 30, unindexed_objects: 2 },
        ];
        let server = Some(ServerSummary { cores: 0.8, generator_cores: 0.1, backlog });
        let report = ScenarioReport { sources, server, ..ScenarioReport::default() };
        for (texts, misses) in [
            (&["p99<1s", "logs.failed<0.6%", "cores<1", "merge_lag<2m", "unindexed<10"][..], Some(0)),
            (&["logs.p99<300ms", "failed<0.5%", "slowdown<2", "noisy.p99<1s"], Some(1)),
            (&["cores<0.5", "merge_lag<1m", "unindexed<9"], Some(1)),
            (&["logs.cores<1", "merge_lag<5%"], None),
            (&["", "p99", "p98<1s", "p99<soon", "failed<1", "slowdown<nan"], None),
        ] {
            for text in texts {
                let found = text.parse::<ServiceObjective>().map(|objective| objective.misses(&report).len());
                assert_eq!(found.ok(), misses, "{text}");
            }
        }
    }
}
