//! The section `statsd`.

use super::aggregator::StatsdAggregator;
use super::series_labels::LineLabeler;
use super::series_table::SeriesSettings;
use super::sockets::StatsdSockets;
use super::task::StatsdTask;
use crate::host::host_name;
use crate::receivers::listener::{ReceiverBindError, read_address};
use crate::receivers::senders::{HostSenders, SenderDirectory};
use agent_core::config::ConfigValue;
use agent_core::context::SourceContext;
use discovery::PodIndex;
use model::Labels;
use model::clock::unix_millis;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;
use tenancy::RelabelRules;
use tokio::sync::watch;

const DEFAULT_PORT: u16 = 8125;
const DEFAULT_INTERVAL: Duration = Duration::from_secs(15);
const MIN_INTERVAL: Duration = Duration::from_millis(100);
const MAX_INTERVAL: Duration = Duration::from_secs(3600);
const DEFAULT_EXPIRY: Duration = Duration::from_secs(15 * 60);
const DEFAULT_MAX_SERIES: usize = 10_000;

#[derive(Debug, Clone)]
pub struct StatsdReceiver {
    listen: Option<SocketAddr>,
    socket: Option<PathBuf>,
    host_senders: HostSenders,
    interval: Duration,
    job: String,
    instance: Option<String>,
    series: SeriesSettings,
    rules: RelabelRules,
}

impl StatsdReceiver {
    pub fn read(section: &ConfigValue<'_>) -> StatsdReceiver {
        let receiver = StatsdReceiver {
            listen: read_address(&section.get("listen"), DEFAULT_PORT),
            socket: section.get("socket").path_to_create(),
            host_senders: HostSenders::read(&section.get("host_senders")),
            interval: section.get("interval").duration().unwrap_or(DEFAULT_INTERVAL),
            job: section.get("job").non_empty_text().unwrap_or("statsd").to_owned(),
            instance: section.get("instance").non_empty_text().map(str::to_owned),
            series: SeriesSettings {
                max_series: section.get("max_series").parse().map_or(DEFAULT_MAX_SERIES, NonZeroUsize::get),
                expire_after: section.get("expire_after").duration().unwrap_or(DEFAULT_EXPIRY),
                has_gauge_deltas: section.get("gauge_deltas").boolean().unwrap_or(true),
            },
            rules: section.get("metric_relabel_configs").relabel_rules(),
        };
        if !(MIN_INTERVAL..=MAX_INTERVAL).contains(&receiver.interval) {
            section.get("interval").error("expected a duration from 100ms to 1h");
        } else if receiver.series.expire_after < receiver.interval {
            section.get("expire_after").error("must be at least as long as statsd.interval");
        }
        if receiver.listen.is_none() && receiver.socket.is_none() {
            section.get("listen").error("is off, and there is no statsd.socket");
        }
        receiver
    }

    /// Makes the name of the Kubernetes node the default of `instance`, in place of the host's name.
    pub fn on_node(self, node_name: Option<&str>) -> StatsdReceiver {
        StatsdReceiver { instance: self.instance.or(node_name.map(str::to_owned)), ..self }
    }

    /// With `pods`, only they and `host_senders` may send. Without, all lines belong to the default tenant.
    pub fn start(
        self,
        context: &SourceContext,
        pods: Option<watch::Receiver<PodIndex>>,
    ) -> Result<(), ReceiverBindError> {
        let sockets = StatsdSockets::bind(self.listen, self.socket.as_deref())?;
        let directory = SenderDirectory::new(pods, context.tenants.clone(), self.host_senders.clone());
        let aggregator = self.build_aggregator(&context.external_labels, unix_millis());
        StatsdTask::new(aggregator, directory, &context.status).spawn(sockets, self.interval, context);
        Ok(())
    }

    pub(super) fn build_aggregator(&self, external_labels: &Labels, now: i64) -> StatsdAggregator {
        let instance = self.instance.clone().unwrap_or_else(host_name);
        let labeler = LineLabeler {
            agent_labels: Labels::from_pairs([("job", &self.job), ("instance", &instance)]),
            external_labels: external_labels.clone(),
            rules: self.rules.clone(),
        };
        StatsdAggregator::new(labeler, self.series, self.interval, now)
    }
}
