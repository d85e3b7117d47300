//! Scrapes what tenants ask for: annotated pods, ServiceMonitors and PodMonitors.
//!
//! - `objects` and `annotations` are what tenants write, and `policy` is what the operator allows.
//! - `catalog` compiles each `monitor`, with its `selector` and within a `rule_budget`.
//! - `plan` joins them with the pods of this node. It picks `ports`, and `endpoint` makes a safe target of each.

mod annotations;
mod catalog;
mod endpoint;
mod monitor;
mod objects;
mod plan;
mod policy;
mod ports;
mod rule_budget;
mod selector;

pub use policy::TargetPolicy;

use crate::pod_metrics::timing::CHANGE_DELAY;
use crate::scraper::{ScrapeDefaults, ScrapeTarget};
use agent_core::context::{SourceContext, TenantPolicy};
use agent_core::status::{SourceStatus, StatusBoard};
use catalog::MonitorCatalog;
use discovery::{DiscoveryHub, ObjectSet, ObjectWatch, Pod, PodIndex, wait_for_change};
use futures::future::OptionFuture;
use monitor::MonitorKind;
use objects::{MonitorObject, ServiceObject};
use plan::{PlanInputs, RefusedSource, TargetPlan, plan_targets};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::{BTreeMap, HashMap};
use tokio::sync::watch;

const SERVICE_MONITORS_PATH: &str = "/apis/monitoring.coreos.com/v1/servicemonitors";
const POD_MONITORS_PATH: &str = "/apis/monitoring.coreos.com/v1/podmonitors";

struct TargetFollower {
    policy: TargetPolicy,
    context: SourceContext,
    hub: DiscoveryHub,
    pods: watch::Receiver<PodIndex>,
    service_monitors: ObjectWatch<MonitorObject>,
    pod_monitors: ObjectWatch<MonitorObject>,
    /// Watched only once there is a ServiceMonitor.
    services: Option<ObjectWatch<ServiceObject>>,
}

pub fn start(policy: TargetPolicy, context: &SourceContext, hub: &DiscoveryHub, defaults: &ScrapeDefaults) {
    if policy.annotated_pod_labels.is_none() && !policy.reads_monitors {
        return;
    }
    let (sender, targets) = watch::channel(Vec::new());
    crate::scraper::start_targets(context, defaults, targets);
    let watch_monitors =
        |path| if policy.reads_monitors { hub.watch_objects(path, None) } else { ObjectWatch::default() };
    let follower = TargetFollower {
        context: context.clone(),
        hub: hub.clone(),
        pods: hub.watch_pods(),
        service_monitors: watch_monitors(SERVICE_MONITORS_PATH),
        pod_monitors: watch_monitors(POD_MONITORS_PATH),
        services: None,
        policy,
    };
    context.node.spawn_until_stop("targets of tenants", follower.run(sender));
}

impl TargetFollower {
    async fn run(mut self, sender: watch::Sender<Vec<ScrapeTarget>>) {
        let mut catalog = self.read_monitors();
        let mut refusals = HashMap::new();
        loop {
            let plan = node::run_blocking(|| self.plan(&catalog));
            refusals = report_refusals(&self.context.status, refusals, plan.refusals);
            sender.send_replace(plan.targets);
            tokio::time::sleep(CHANGE_DELAY).await;
            tokio::select! {
                () = wait_for_change(Some(&mut self.pods)) => {}
                Some(()) = OptionFuture::from(self.services.as_mut().map(ObjectWatch::changed)) => {}
                () = self.service_monitors.changed() => catalog = self.read_monitors(),
                () = self.pod_monitors.changed() => catalog = self.read_monitors(),
            }
        }
    }

    fn read_monitors(&mut self) -> MonitorCatalog {
        let mut catalog = MonitorCatalog::default();
        for (kind, watch) in
            [(MonitorKind::Service, &mut self.service_monitors), (MonitorKind::Pod, &mut self.pod_monitors)]
        {
            let set = watch.current();
            set.shared().for_each(|object| catalog.add(kind, object));
            set.invalid().for_each(|(key, reason)| catalog.add_undecodable(kind, &key.namespace, &key.name, reason));
            if kind == MonitorKind::Service && set.iter().next().is_some() {
                self.services.get_or_insert_with(|| self.hub.watch_objects("/api/v1/services", None));
            }
        }
        catalog
    }

    fn plan(&mut self, monitors: &MonitorCatalog) -> TargetPlan {
        let pods = self.pods.borrow_and_update().clone();
        let services = self.services.as_mut().map(ObjectWatch::current);
        let services = services.iter().flat_map(ObjectSet::iter).collect();
        plan_targets(&PlanInputs {
            pods: &pods,
            services,
            monitors,
            policy: &self.policy,
            tenants: &self.context.tenants,
        })
    }
}

/// Returns the entries that are on the board from now on.
fn report_refusals(
    board: &StatusBoard,
    mut previous: HashMap<RefusedSource, SourceStatus>,
    refusals: BTreeMap<RefusedSource, String>,
) -> HashMap<RefusedSource, SourceStatus> {
    let report = |(source, reason): (RefusedSource, String)| {
        let register = || board.register("monitor", &source.job, &source.name, source.tenant.clone());
        let status = previous.remove(&source).unwrap_or_else(register);
        status.record_error(reason);
        (source, status)
    };
    refusals.into_iter().map(report).collect()
}

/// Returns the targets for pods, services and monitors in JSON, as the API server sends them. For fuzzing.
#[doc(hidden)]
pub fn targets_of_objects(objects: &[Value], policy: &TargetPolicy) -> Vec<ScrapeTarget> {
    plan_objects(objects, policy, &TenantPolicy::default()).targets
}

fn plan_objects(objects: &[Value], policy: &TargetPolicy, tenants: &TenantPolicy) -> TargetPlan {
    let of_kind = |kind: &'static str| objects.iter().filter(move |object| object["kind"] == kind);
    let pods = PodIndex::from_pods(of_kind("Pod").filter_map(decode_object::<Pod>));
    let services: Vec<_> = of_kind("Service").filter_map(decode_object::<ServiceObject>).collect();
    let mut monitors = MonitorCatalog::default();
    for (kind, name) in [(MonitorKind::Service, "ServiceMonitor"), (MonitorKind::Pod, "PodMonitor")] {
        of_kind(name).filter_map(decode_object::<MonitorObject>).for_each(|object| monitors.add(kind, object.into()));
    }
    plan_targets(&PlanInputs { pods: &pods, services: services.iter().collect(), monitors: &monitors, policy, tenants })
}

/// Goes through bytes, to use the same decoder as a watch.
fn decode_object<T: DeserializeOwned>(object: &Value) -> Option<T> {
    serde_json::from_slice(object.to_string().as_bytes()).ok()
}

#[cfg(test)]
mod tests;
