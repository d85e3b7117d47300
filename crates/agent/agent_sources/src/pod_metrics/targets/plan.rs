//! Decides, without any I/O, which ports of which pods are scraped, and what is refused.

use super::annotations::{self, ANNOTATED_JOB};
use super::catalog::MonitorCatalog;
use super::endpoint::{ScrapablePod, TenantEndpoint};
use super::monitor::{Monitor, MonitorKind};
use super::objects::ServiceObject;
use super::policy::TargetPolicy;
use super::ports::{copy_labels, select_ports};
use super::selector::has_labels;
use crate::scraper::ScrapeTarget;
use agent_core::context::{NAMESPACE_LABEL, TenantPolicy};
use discovery::{Pod, PodIndex};
use model::{Labels, LabelsBuilder, TenantId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The work that a namespace may cause for each target that it may have. One step compares a label.
const STEPS_PER_ALLOWED_TARGET: usize = 10_000;
/// For the labels and rules of a port, which may then be dropped.
const STEPS_PER_PORT: usize = 1000;

pub struct PlanInputs<'i> {
    pub pods: &'i PodIndex,
    pub services: Vec<&'i ServiceObject>,
    pub monitors: &'i MonitorCatalog,
    pub policy: &'i TargetPolicy,
    pub tenants: &'i TenantPolicy,
}

#[derive(Debug, Default)]
pub struct TargetPlan {
    pub targets: Vec<ScrapeTarget>,
    /// With the reasons.
    pub refusals: BTreeMap<RefusedSource, String>,
}

/// An entry of the status page.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RefusedSource {
    pub tenant: Option<TenantId>,
    pub job: String,
    pub name: String,
}

struct TenantPod<'i> {
    pod: &'i Pod,
    tenant: Option<TenantId>,
}

/// Plans the targets among the pods of one namespace.
struct NamespacePlanner<'i> {
    inputs: &'i PlanInputs<'i>,
    monitors: Vec<&'i Monitor>,
    services: Vec<&'i ServiceObject>,
    plan: TargetPlan,
    steps_left: usize,
}

/// The namespace has used up its steps.
struct TooMuchWork;

pub fn plan_targets(inputs: &PlanInputs<'_>) -> TargetPlan {
    let mut namespaces: BTreeMap<&str, Vec<TenantPod<'_>>> = BTreeMap::new();
    namespaces.extend(inputs.policy.trusted_namespaces.iter().map(|name| (name.as_str(), Vec::new())));
    for pod in inputs.pods.live() {
        if let Ok(tenant) = inputs.tenants.tenant_of(&pod.discovery_labels()) {
            namespaces.entry(&pod.metadata.namespace).or_default().push(TenantPod { pod, tenant });
        }
    }
    let mut plan = TargetPlan::default();
    for (namespace, mut pods) in namespaces {
        // At a limit, the oldest pods keep their targets.
        pods.sort_by_key(|pod| pod.pod.metadata.creation_timestamp);
        let part = NamespacePlanner::new(inputs, namespace).plan(namespace, &pods);
        plan.targets.extend(part.targets);
        plan.refusals.extend(part.refusals);
    }
    plan
}

impl<'i> NamespacePlanner<'i> {
    fn new(inputs: &'i PlanInputs<'i>, namespace: &str) -> NamespacePlanner<'i> {
        let policy = inputs.policy;
        let owners: BTreeSet<&str> = policy.trusted_namespaces.iter().map(String::as_str).chain([namespace]).collect();
        let compiled = owners.into_iter().filter_map(|owner| inputs.monitors.of_namespace(owner, policy));
        let monitors = compiled.flat_map(|compiled| &compiled.monitors);
        NamespacePlanner {
            inputs,
            monitors: monitors.filter(|monitor| monitor.reaches(namespace, policy)).collect(),
            services: inputs
                .services
                .iter()
                .copied()
                .filter(|service| service.metadata.namespace == namespace)
                .collect(),
            plan: TargetPlan::default(),
            steps_left: policy.limits.max_targets.max(100).saturating_mul(STEPS_PER_ALLOWED_TARGET),
        }
    }

    fn plan(mut self, namespace: &str, pods: &[TenantPod<'i>]) -> TargetPlan {
        let tenants = self.tenants_of_namespace(namespace, pods);
        let compiled = self.inputs.monitors.of_namespace(namespace, self.inputs.policy);
        for problem in compiled.iter().flat_map(|compiled| &compiled.problems) {
            self.refuse(&tenants, &problem.job, "spec", &problem.reason);
        }
        let planned = pods.iter().try_for_each(|pod| self.plan_pod(pod));
        if planned.and_then(|()| self.refuse_services_without_selector(&tenants)).is_err() {
            let reason = "its monitors and annotations select too many services and ports; the rest is not scraped";
            self.refuse(&tenants, "monitors", &format!("namespace {namespace}"), reason);
        }
        let share = self.inputs.policy.limits.max_samples / self.plan.targets.len().max(1);
        for target in &mut self.plan.targets {
            let limits = &mut Arc::make_mut(&mut target.settings).limits;
            limits.sample_limit = limits.sample_limit.min(share);
        }
        self.plan
    }

    /// Those who get the errors of the namespace's monitors. The tenant can depend on the labels of a pod.
    fn tenants_of_namespace(&self, namespace: &str, pods: &[TenantPod<'_>]) -> BTreeSet<Option<TenantId>> {
        match pods.is_empty() {
            true => {
                self.inputs.tenants.tenant_of(&Labels::from_pairs([(NAMESPACE_LABEL, namespace)])).into_iter().collect()
            }
            false => pods.iter().map(|pod| pod.tenant.clone()).collect(),
        }
    }

    fn plan_pod(&mut self, pod: &TenantPod<'i>) -> Result<(), TooMuchWork> {
        self.plan_annotations(pod)?;
        let labels = &pod.pod.metadata.labels;
        let selects_pod =
            |service: &&ServiceObject| !service.spec.selector.is_empty() && has_labels(labels, &service.spec.selector);
        self.spend(self.services.len())?;
        let services: Vec<_> = self.services.iter().copied().filter(selects_pod).collect();
        for monitor in self.monitors.clone() {
            let selector = &monitor.object.spec.selector;
            let candidates = match monitor.kind {
                MonitorKind::Pod => vec![(labels, None)],
                MonitorKind::Service => {
                    services.iter().map(|service| (&service.metadata.labels, Some(*service))).collect()
                }
            };
            self.spend(candidates.len().saturating_mul(selector.cost()))?;
            for (_, service) in candidates.into_iter().filter(|(labels, _)| selector.matches(labels)) {
                self.plan_monitor(monitor, pod, service)?;
            }
        }
        Ok(())
    }

    fn plan_annotations(&mut self, pod: &TenantPod<'_>) -> Result<(), TooMuchWork> {
        let policy = self.inputs.policy;
        let Some(copied) = policy.annotated_pod_labels.as_ref().filter(|_| annotations::is_annotated(pod.pod)) else {
            return Ok(());
        };
        let endpoint = annotations::read_endpoint(pod.pod, policy);
        let ports = annotations::read_ports(pod.pod).map_err(|reason| self.refuse_pod(pod, ANNOTATED_JOB, &reason));
        for port in ports.unwrap_or_default() {
            let mut labels = port.pod_labels(pod.pod);
            copy_labels(&mut labels, &pod.pod.metadata, copied);
            labels.set("job", ANNOTATED_JOB).set("node", &pod.pod.spec.node_name);
            self.add_target(&endpoint, pod, port.number, labels)?;
        }
        Ok(())
    }

    fn plan_monitor(
        &mut self,
        monitor: &Monitor,
        pod: &TenantPod<'_>,
        service: Option<&ServiceObject>,
    ) -> Result<(), TooMuchWork> {
        let declared_ports = pod.pod.spec.containers.iter().map(|container| container.ports.len()).sum::<usize>();
        let service_ports = service.map_or(0, |service| service.spec.ports.len());
        for (number, (spec, endpoint)) in monitor.object.spec.endpoints.iter().zip(&monitor.endpoints).enumerate() {
            self.spend((1 + declared_ports).saturating_mul(1 + service_ports))?;
            for port in select_ports(spec, pod.pod, service) {
                self.add_target(endpoint, pod, port.number, port.monitor_labels(monitor, number, pod.pod, service))?;
            }
        }
        Ok(())
    }

    fn add_target(
        &mut self,
        endpoint: &TenantEndpoint,
        pod: &TenantPod<'_>,
        port: Option<u16>,
        labels: LabelsBuilder,
    ) -> Result<(), TooMuchWork> {
        self.spend(STEPS_PER_PORT)?;
        let policy = self.inputs.policy;
        let target = ScrapablePod::check(pod.pod, &pod.tenant, self.inputs.pods, policy).and_then(|checked| {
            checked.map_or(Ok(None), |checked| endpoint.build_target(&checked, port, labels, policy))
        });
        let max_targets = policy.limits.max_targets;
        match target {
            Ok(None) => {}
            Ok(Some(target))
                if self.plan.targets.iter().any(|known| known.url == target.url && known.labels == target.labels) => {}
            Ok(Some(target)) if self.plan.targets.len() < max_targets => self.plan.targets.push(target),
            Ok(Some(_)) => {
                let reason = format!(
                    "the namespace has {max_targets} targets on this node already \
                     (kubernetes.namespace_limits.max_targets)"
                );
                self.refuse_pod(pod, &endpoint.job, &reason);
            }
            Err(reason) => self.refuse_pod(pod, &endpoint.job, &reason),
        }
        Ok(())
    }

    fn refuse_services_without_selector(&mut self, tenants: &BTreeSet<Option<TenantId>>) -> Result<(), TooMuchWork> {
        let services: Vec<_> =
            self.services.iter().copied().filter(|service| service.spec.selector.is_empty()).collect();
        for monitor in self.monitors.clone().into_iter().filter(|monitor| monitor.kind == MonitorKind::Service) {
            let selector = &monitor.object.spec.selector;
            self.spend(services.len().saturating_mul(selector.cost()))?;
            if let Some(service) = services.iter().find(|service| selector.matches(&service.metadata.labels)) {
                let name = format!("service {}/{}", service.metadata.namespace, service.metadata.name);
                let reason = "the service has no selector; only the pods that a service selects are scraped";
                self.refuse(tenants, &monitor.job(), &name, reason);
            }
        }
        Ok(())
    }

    fn spend(&mut self, steps: usize) -> Result<(), TooMuchWork> {
        self.steps_left = self.steps_left.checked_sub(steps).ok_or(TooMuchWork)?;
        Ok(())
    }

    fn refuse_pod(&mut self, pod: &TenantPod<'_>, job: &str, reason: &str) {
        let name = format!("pod {}/{}", pod.pod.metadata.namespace, pod.pod.metadata.name);
        self.refuse([&pod.tenant], job, &name, reason);
    }

    fn refuse<'t>(
        &mut self,
        tenants: impl IntoIterator<Item = &'t Option<TenantId>>,
        job: &str,
        name: &str,
        reason: &str,
    ) {
        for tenant in tenants {
            let source = RefusedSource { tenant: tenant.clone(), job: job.to_owned(), name: name.to_owned() };
            self.plan.refusals.entry(source).or_insert_with(|| reason.to_owned());
        }
    }
}
