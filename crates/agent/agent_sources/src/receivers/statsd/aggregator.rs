//! Turns the datagrams of known senders into the samples of their tenants. No I/O.

use super::line::{LineError, parse_line};
use super::series_labels::LineLabeler;
use super::series_table::{FlushInterval, SeriesSettings, TenantSeriesTable};
use crate::receivers::senders::{KnownSender, SenderAddress};
use agent_core::context::TenantRequests;
use model::{Labels, TenantId};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tenancy::RelabelRules;

pub struct StatsdSender {
    pub identity: KnownSender,
    labels: Labels,
    pod_uid: Option<Arc<str>>,
}

pub struct StatsdAggregator {
    labeler: LineLabeler,
    settings: SeriesSettings,
    tenants: HashMap<Option<TenantId>, TenantSeriesTable>,
    /// The current interval, whose end is not set yet.
    interval: FlushInterval,
}

impl StatsdAggregator {
    /// All times are in Unix milliseconds.
    pub fn new(labeler: LineLabeler, settings: SeriesSettings, interval: Duration, start: i64) -> StatsdAggregator {
        let interval = FlushInterval { start, end: start, number: 0, nominal_length: interval };
        StatsdAggregator { labeler, settings, tenants: HashMap::new(), interval }
    }

    pub fn describe_sender(&self, address: SenderAddress, identity: KnownSender) -> StatsdSender {
        let pod_uid = identity.pod.as_ref().map(|pod| pod.metadata.uid.as_str().into());
        StatsdSender { labels: self.labeler.sender_labels(address, &identity), pod_uid, identity }
    }

    /// Returns the number of accepted lines, and passes each other one to `refuse`.
    pub fn add_datagram(
        &mut self,
        sender: &StatsdSender,
        datagram: &[u8],
        time: i64,
        mut refuse: impl FnMut(&str, LineError),
    ) -> u64 {
        let table = self.tenants.entry(sender.identity.tenant.clone()).or_default();
        let mut add_line = |text| {
            let line = parse_line(text)?;
            let Some(labels) = self.labeler.series_labels(&line, &sender.labels)? else { return Ok(()) };
            table.add(labels, &line, sender.pod_uid.as_ref(), time, &self.settings)
        };
        let text = String::from_utf8_lossy(datagram);
        let mut accepted = 0;
        for line in text.lines().map(str::trim_ascii).filter(|line| !line.is_empty()) {
            match add_line(line) {
                Ok(()) => accepted += 1,
                Err(error) => refuse(line, error),
            }
        }
        accepted
    }

    /// Ends the interval. Times of samples always rise, even if the clock does not.
    pub fn flush(&mut self, now: i64, has_pod_ended: impl Fn(&str) -> bool) -> TenantRequests {
        let interval = FlushInterval { end: now.max(self.interval.start + 2), ..self.interval };
        self.interval = FlushInterval { start: interval.end, number: interval.number + 1, ..interval };
        let mut requests = Vec::new();
        self.tenants.retain(|tenant, table| {
            let flushed = table.flush(interval, &self.settings, &has_pod_ended);
            requests.extend(flushed.into_iter().map(|request| (tenant.clone(), request)));
            !table.is_empty()
        });
        requests
    }
}

/// Returns the remote write requests for one datagram.
pub fn aggregate_datagram(datagram: &[u8]) -> Vec<Vec<u8>> {
    let rules = RelabelRules::default();
    let labeler = LineLabeler { agent_labels: Labels::empty(), external_labels: Labels::empty(), rules };
    let settings = SeriesSettings { max_series: 100, expire_after: Duration::MAX, has_gauge_deltas: true };
    let mut aggregator = StatsdAggregator::new(labeler, settings, Duration::from_secs(1), 0);
    let sender = aggregator.describe_sender(SenderAddress::Socket, KnownSender::default());
    aggregator.add_datagram(&sender, datagram, 1, |_, _| {});
    aggregator.flush(2, |_| false).into_iter().map(|(_, request)| request.bytes).collect()
}
