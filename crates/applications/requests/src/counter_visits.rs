//! The requests of visitors in a counter: without probes, and without the retries of Traefik.

use crate::counter_metrics::{CountedSeries, CounterMetric};
use crate::probe_requests::{ProbeBytes, ProbeRequests, ToldProbes};
use crate::request_reader::RequestReader;
use crate::traefik;
use model::{Labels, MemoryReservation, TimeRange};
use querier::QueryError;
use std::collections::BTreeMap;

impl CounterMetric {
    /// Passes on the requests of visitors at the samples within `range`. A series can come twice. Returns what the
    /// counter of sizes has of the probes that are left out.
    pub fn visit_series(
        &self,
        reader: &RequestReader<'_>,
        range: TimeRange,
        lookback_ms: i64,
        mut visit: impl FnMut(CountedSeries) -> Result<(), QueryError>,
    ) -> Result<ProbeBytes, QueryError> {
        // Spans tell their probes themselves, and a counter of sizes does not show whether it has them.
        let memory = MemoryReservation::new(&reader.metrics.context.memory);
        let mut probes = ProbeRequests::default();
        if !self.convention.is_of_spans() && self.convention.size_metric != Some(self.name.as_str()) {
            probes = ProbeRequests::read(reader, range, &memory)?;
        }
        let mut visit_visitors = |mut series: CountedSeries| {
            probes.take_from(&mut series);
            visit(series)
        };

        let mut told: BTreeMap<String, ToldProbes> = BTreeMap::new();
        if self.convention.is_of_traefik() {
            traefik::visit_requests(self, reader, range, lookback_ms, visit_visitors)?;
        } else {
            let note_checks = |labels: &Labels| {
                let own = ToldProbes::of_checks(labels);
                let known = told.entry(self.convention.application(labels, &reader.jobs).to_owned()).or_insert(own);
                *known = own.max(*known);
            };
            self.read_with_checks(reader, range, lookback_ms, note_checks, |_, series| visit_visitors(series))?;
        }
        let probe_bytes = probes.sum_bytes(&told);
        for series in probes.give_back(&told) {
            visit(series)?;
        }
        Ok(probe_bytes)
    }
}
