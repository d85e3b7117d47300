//! The Prometheus exposition of Ouro's own metrics. Components count in plain atomics and add their values here on each
//! scrape, so there is no registry.

use crate::histogram::DurationHistogram;
use std::fmt::Write;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExposedKind {
    Counter,
    Gauge,
    Histogram,
}

/// One value of a metric.
#[derive(Debug, Clone, PartialEq)]
pub struct ExposedMetric {
    /// The name of the metric family.
    pub name: &'static str,
    /// `_bucket`, `_sum` or `_count` for a histogram, otherwise empty.
    pub suffix: &'static str,
    pub help: &'static str,
    pub kind: ExposedKind,
    pub labels: Vec<(&'static str, String)>,
    pub value: f64,
}

/// All metric values of one scrape.
#[derive(Debug, Default)]
pub struct Exposition {
    values: Vec<ExposedMetric>,
}

impl Exposition {
    /// Adds a counter; `name` must end with `_total`.
    pub fn counter(&mut self, name: &'static str, help: &'static str, labels: &[(&'static str, &str)], value: u64) {
        self.float_counter(name, help, labels, value as f64);
    }

    /// Adds a counter with fractions, such as seconds.
    pub fn float_counter(
        &mut self,
        name: &'static str,
        help: &'static str,
        labels: &[(&'static str, &str)],
        value: f64,
    ) {
        self.push(ExposedKind::Counter, name, "", help, labels, value);
    }

    pub fn gauge(&mut self, name: &'static str, help: &'static str, labels: &[(&'static str, &str)], value: f64) {
        self.push(ExposedKind::Gauge, name, "", help, labels, value);
    }

    pub fn histogram(
        &mut self,
        name: &'static str,
        help: &'static str,
        labels: &[(&'static str, &str)],
        histogram: &DurationHistogram,
    ) {
        for (bound, count) in histogram.cumulative_buckets() {
            let labels = [labels, &[("le", bound.as_str())]].concat();
            self.push(ExposedKind::Histogram, name, "_bucket", help, &labels, count as f64);
        }
        self.push(ExposedKind::Histogram, name, "_sum", help, labels, histogram.sum_seconds());
        self.push(ExposedKind::Histogram, name, "_count", help, labels, histogram.count() as f64);
    }

    fn push(
        &mut self,
        kind: ExposedKind,
        name: &'static str,
        suffix: &'static str,
        help: &'static str,
        labels: &[(&'static str, &str)],
        value: f64,
    ) {
        let labels = labels.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        self.values.push(ExposedMetric { name, suffix, help, kind, labels, value });
    }

    pub fn metrics(&self) -> &[ExposedMetric] {
        &self.values
    }

    /// Formats as Prometheus text format 0.0.4, grouped by metric family.
    pub fn to_text(&self) -> String {
        let mut sorted: Vec<&ExposedMetric> = self.values.iter().collect();
        sorted.sort_by_key(|meter| meter.name);
        let mut text = String::with_capacity(sorted.len() * 96);
        let mut family = "";
        for meter in sorted {
            if meter.name != family {
                family = meter.name;
                let kind = match meter.kind {
                    ExposedKind::Counter => "counter",
                    ExposedKind::Gauge => "gauge",
                    ExposedKind::Histogram => "histogram",
                };
                // Writing to a string cannot fail.
                let _ = write!(text, "# HELP {family} {}\n# TYPE {family} {kind}\n", meter.help);
            }
            text.extend([meter.name, meter.suffix]);
            for (at, (name, value)) in meter.labels.iter().enumerate() {
                let value = value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
                let _ = write!(text, "{}{name}=\"{value}\"", if at == 0 { '{' } else { ',' });
            }
            let _ = writeln!(text, "{} {}", if meter.labels.is_empty() { "" } else { "}" }, meter.value);
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_is_what_prometheus_reads() {
        let mut out = Exposition::default();
        out.counter("b_total", "Bees.", &[("kind", "a\"b")], 3);
        out.gauge("a", "Ants.", &[], 1.5);
        out.counter("b_total", "Bees.", &[("kind", "c"), ("x", "y")], 4);
        let want = "# HELP a Ants.\n# TYPE a gauge\na 1.5\n# HELP b_total Bees.\n# TYPE b_total counter\n\
                    b_total{kind=\"a\\\"b\"} 3\nb_total{kind=\"c\",x=\"y\"} 4\n";
        assert_eq!(out.to_text(), want);
    }
}
