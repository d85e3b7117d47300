//! `--find-rate`: chooses the rates of consecutive runs, and reports the highest that the target has held.

use super::summary::ScenarioReport;
use crate::pypi::MEAN_LINE_BYTES;
use serde::Serialize;
use std::fmt;

/// The factor between two steps, until one rate was held and one was not.
const STRIDE: f64 = 1.5;
/// The search ends when those two differ by at most this factor, which takes two more steps.
const PRECISION: f64 = 1.11;
const MAX_STEPS: usize = 12;
/// At this share of its highest rate, an installation catches up on three minutes within seven.
const ADVISED_SHARE: f64 = 0.7;

#[derive(Debug, Default, Serialize)]
pub struct RateSearch {
    /// In lines per second.
    pub highest_held: Option<f64>,
    lowest_not_held: Option<f64>,
    steps: Vec<RateStep>,
}

#[derive(Debug, Serialize)]
struct RateStep {
    lines_per_second: f64,
    /// Why the rate was not held.
    overload: Option<String>,
    report: ScenarioReport,
}

impl RateSearch {
    /// Records a run, and returns the rate of the next one. `None` ends the search.
    pub fn record_step(&mut self, lines_per_second: f64, report: ScenarioReport) -> Option<f64> {
        let step = RateStep { lines_per_second, overload: find_overload(&report, lines_per_second), report };
        eprintln!("{step}");
        match step.overload {
            Some(_) => self.lowest_not_held = Some(lines_per_second),
            None => self.highest_held = Some(lines_per_second),
        }
        self.steps.push(step);

        if self.steps.len() >= MAX_STEPS {
            return None;
        }
        match (self.highest_held, self.lowest_not_held) {
            (Some(low), Some(high)) if high <= low * PRECISION => None,
            (Some(low), Some(high)) => Some((low * high).sqrt()),
            (Some(_), None) => Some(lines_per_second * STRIDE),
            (None, _) => Some(lines_per_second / STRIDE),
        }
    }
}

fn find_overload(report: &ScenarioReport, lines_per_second: f64) -> Option<String> {
    if let Some(pressure) = &report.pressure {
        if let Some(overload) = pressure.find_overload() {
            return Some(overload);
        }
        if pressure.has_fallen_behind(lines_per_second) {
            return Some("the encoders are too slow".to_owned());
        }
    }
    if let Some(source) = report.sources.iter().find(|source| source.failed > 0) {
        return Some(format!("{} requests of the source {} failed", source.failed, source.name));
    }
    if !report.is_sound() {
        return Some("the lines could not be counted afterwards".to_owned());
    }
    report.missed_objectives.first().map(|miss| format!("missed {miss}"))
}

impl fmt::Display for RateStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>9.0} lines/s  ", self.lines_per_second)?;
        match &self.overload {
            Some(overload) => write!(f, "not held: {overload}")?,
            None => write!(f, "held")?,
        }
        if let Some(rate) = self.report.pressure.as_ref().and_then(|pressure| pressure.encoding_rate()) {
            write!(f, "; encoded {rate:.0} lines/s")?;
        }
        if let Some(server) = &self.report.server {
            write!(f, " (cores: server {:.2}, generator {:.2})", server.cores, server.generator_cores)?;
        }
        // The text of a refusal names the limit.
        for source in &self.report.sources {
            for (kind, error) in &source.errors {
                write!(f, "\n{:19}{}: {} × {kind}: {}", "", source.name, error.count, error.first)?;
            }
        }
        Ok(())
    }
}

impl fmt::Display for RateSearch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for step in &self.steps {
            writeln!(f, "{step}")?;
        }
        let Some(rate) = self.highest_held else {
            return writeln!(f, "No rate was held. Begin with a lower --rate.");
        };

        let millions_a_day = rate * 86_400.0 / 1e6;
        let mb_per_second = rate * MEAN_LINE_BYTES / 1e6;
        write!(f, "The highest rate that was held is {rate:.0} lines/s: ")?;
        writeln!(f, "{mb_per_second:.1} MB/s, or {millions_a_day:.0} million lines a day.")?;
        writeln!(f, "Plan for {:.0} lines/s, so that senders can catch up after an outage.", rate * ADVISED_SHARE)?;
        if self.lowest_not_held.is_none() {
            writeln!(f, "The limit was not reached. Begin with a higher --rate.")?;
        }
        let held_steps = self.steps.iter().filter(|step| step.overload.is_none());
        if held_steps.filter_map(|step| step.report.pressure.as_ref()).any(|pressure| !pressure.knows_backlog()) {
            writeln!(f, "The server's backlog is unknown, so this rate may be too high. Name each --ingester.")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::summary::SourceSummary;

    fn search(capacity: f64) -> RateSearch {
        let mut search = RateSearch::default();
        let mut next = Some(58_000.0);
        while let Some(rate) = next {
            let logs = SourceSummary { requests: 2, failed: u64::from(rate > capacity), ..SourceSummary::default() };
            next = search.record_step(rate, ScenarioReport { sources: vec![logs], ..ScenarioReport::default() });
        }
        search
    }

    #[test]
    fn the_search_ends_just_below_the_capacity() {
        for capacity in [5000.0, 57_999.0, 58_000.0, 80_000.0, 1e6] {
            let found = search(capacity).highest_held.expect("a rate");
            assert!(found <= capacity && capacity < found * PRECISION, "{found} for {capacity}");
        }
        assert!(search(1.0).to_string().contains("No rate was held"));
        assert!(search(1e9).to_string().contains("The limit was not reached"));
    }
}
