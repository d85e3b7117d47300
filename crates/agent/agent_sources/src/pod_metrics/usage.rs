//! What containers use, under the names and labels of cAdvisor.
//!
//! - `kubelet` fetches the response that `cadvisor` turns into series, and `volumes` scrapes the kubelet's own metrics.
//! - cAdvisor misses containers that live for a few seconds. The `tracker` therefore follows the `runs` of each
//!   `tracked_pod` from their start, through `cgroups` and `cgroup_tree`.
//!
//! Both sources write the same `container_series`, from one task, so that no container is counted twice. The scraper
//! cannot do that, which is why cAdvisor is not one of its targets.

mod cadvisor;
mod cgroup_tree;
mod cgroups;
mod container_series;
mod kubelet;
mod runs;
mod tracked_pod;
mod tracker;
mod volumes;

use crate::pod_metrics::series::SeriesWriter;
use crate::pod_metrics::timing::{read_interval, ticks};
use crate::scraper::ScrapeDefaults;
use agent_core::config::ConfigValue;
use agent_core::context::SourceContext;
use cadvisor::CadvisorReport;
use container_series::default_names;
use discovery::{DiscoveryHub, PodIndex, wait_for_change};
use kubelet::{KubeletClient, KubeletConfig};
use model::clock::unix_millis;
use model::lock;
use std::collections::HashSet;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;
use tracker::CgroupTracker;

const DEFAULT_INTERVAL: Duration = Duration::from_secs(10);
const DEFAULT_CGROUP_PATH: &str = "/sys/fs/cgroup";
/// How long the first report waits for the lists of pods and nodes.
const MAX_SYNC_WAIT: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub struct UsageJob {
    interval: Duration,
    kept_names: HashSet<String>,
    kubelet: Option<KubeletConfig>,
    cgroup_path: Option<PathBuf>,
}

struct UsageReporter {
    job: UsageJob,
    context: SourceContext,
    node_name: String,
    pods: watch::Receiver<PodIndex>,
    kubelet: Option<KubeletClient>,
    tracker: Option<Arc<Mutex<CgroupTracker>>>,
}

impl UsageJob {
    /// Reads the sections `cadvisor` and `pod_state`, each of which is `None` if it is turned off.
    pub fn read(cadvisor: Option<&ConfigValue<'_>>, pod_state: Option<&ConfigValue<'_>>) -> UsageJob {
        let keep = cadvisor.map(|section| section.get("keep")).filter(ConfigValue::is_set);
        let read_cgroup_path = |section: &ConfigValue<'_>| {
            let path = section.get("cgroup_path").path().unwrap_or_else(|| DEFAULT_CGROUP_PATH.into());
            section.get("cgroups").boolean().unwrap_or(true).then_some(path)
        };
        UsageJob {
            interval: cadvisor
                .map_or(DEFAULT_INTERVAL, |section| read_interval(&section.get("interval"), DEFAULT_INTERVAL)),
            kept_names: keep.map_or_else(default_names, |names| names.texts().into_iter().collect()),
            kubelet: cadvisor.map(KubeletConfig::read),
            cgroup_path: pod_state.and_then(read_cgroup_path),
        }
    }

    /// Does nothing unless the agent is limited to a node.
    pub fn start(mut self, context: &SourceContext, hub: &DiscoveryHub, defaults: &ScrapeDefaults) {
        let Some(node_name) = hub.node_name().filter(|_| self.kubelet.is_some() || self.cgroup_path.is_some()) else {
            return;
        };
        let kubelet = self.kubelet.take().map(|config| KubeletClient::start(config, node_name, context, hub, defaults));
        let tracker = self.cgroup_path.take().map(|mount| {
            let tracker = Arc::new(Mutex::new(CgroupTracker::new(mount, &context.status, context.tenants.clone())));
            context.node.spawn_until_stop("cgroups", follow_cgroups(Arc::clone(&tracker), hub.watch_pods()));
            tracker
        });
        let node_name = node_name.to_owned();
        let reporter =
            UsageReporter { job: self, context: context.clone(), node_name, pods: hub.watch_pods(), kubelet, tracker };
        context.node.spawn_until_stop("container usage", reporter.run());
    }
}

impl UsageReporter {
    async fn run(mut self) {
        let _ = tokio::time::timeout(MAX_SYNC_WAIT, self.pods.wait_for(|pods| pods.is_synced)).await.map(drop);
        let mut writer = SeriesWriter::new(&self.context);
        let mut ticks = ticks(self.job.interval);
        loop {
            ticks.tick().await;
            let mut report = self.read_cadvisor().await;
            let now = unix_millis();
            if let Some(tracker) = &self.tracker {
                lock(tracker).add_series(&mut report, &self.node_name, now);
                report.series.values.retain(|(_, labels), _| {
                    labels.metric_name() == "up" || self.job.kept_names.contains(labels.metric_name())
                });
            }
            writer.write_all(report.series, now).await;
        }
    }

    async fn read_cadvisor(&mut self) -> CadvisorReport {
        let Some(kubelet) = &mut self.kubelet else { return CadvisorReport::default() };
        let response = kubelet.fetch_cadvisor(&self.job.kept_names).await;
        let is_up = response.is_some();
        let pods = self.pods.borrow().clone();
        let mut report = response.unwrap_or_default().into_report(&pods, &self.context, &self.node_name);
        let target = [("job", container_series::USAGE_JOB), ("instance", &self.node_name), ("node", &self.node_name)];
        report.series.object(None, &target).add("up", &[], is_up);
        report
    }
}

async fn follow_cgroups(tracker: Arc<Mutex<CgroupTracker>>, mut pods: watch::Receiver<PodIndex>) {
    loop {
        let index = pods.borrow_and_update().clone();
        if index.is_synced {
            node::run_blocking(|| lock(&tracker).update_pods(&index, unix_millis()));
        }
        let polls = async {
            loop {
                let pause = lock(&tracker).poll(unix_millis());
                tokio::time::sleep(pause).await;
            }
        };
        tokio::select! {
            () = wait_for_change(Some(&mut pods)) => {}
            () = polls => {}
        }
    }
}

#[cfg(test)]
mod tests;
