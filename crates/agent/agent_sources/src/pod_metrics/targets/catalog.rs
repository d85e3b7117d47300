//! The monitors of the cluster. Those of a namespace are compiled when this agent first needs them.

use super::monitor::{Monitor, MonitorKind};
use super::objects::MonitorObject;
use super::policy::TargetPolicy;
use super::rule_budget::RuleBudget;
use std::cell::OnceCell;
use std::collections::HashMap;
use std::sync::Arc;

const MAX_NAMESPACE_ENDPOINTS: usize = 100;

#[derive(Default)]
pub struct MonitorCatalog {
    namespaces: HashMap<String, WrittenMonitors>,
}

#[derive(Default)]
struct WrittenMonitors {
    objects: Vec<(MonitorKind, Arc<MonitorObject>)>,
    undecodable: Vec<MonitorProblem>,
    compiled: OnceCell<CompiledMonitors>,
}

#[derive(Default)]
pub struct CompiledMonitors {
    pub monitors: Vec<Monitor>,
    pub problems: Vec<MonitorProblem>,
}

#[derive(Clone)]
pub struct MonitorProblem {
    pub job: String,
    pub reason: String,
}

impl MonitorCatalog {
    pub fn add(&mut self, kind: MonitorKind, object: Arc<MonitorObject>) {
        self.namespaces.entry(object.metadata.namespace.clone()).or_default().objects.push((kind, object));
    }

    pub fn add_undecodable(&mut self, kind: MonitorKind, namespace: &str, name: &str, reason: &str) {
        let problem = MonitorProblem { job: kind.job(namespace, name), reason: format!("cannot be read: {reason}") };
        self.namespaces.entry(namespace.to_owned()).or_default().undecodable.push(problem);
    }

    pub fn of_namespace(&self, namespace: &str, policy: &TargetPolicy) -> Option<&CompiledMonitors> {
        let written = self.namespaces.get(namespace)?;
        Some(written.compiled.get_or_init(|| written.compile(policy)))
    }
}

impl WrittenMonitors {
    /// The oldest monitors come first, so that a new one cannot push them over a limit.
    fn compile(&self, policy: &TargetPolicy) -> CompiledMonitors {
        let mut objects: Vec<_> = self.objects.iter().collect();
        objects.sort_by_key(|(_, object)| object.metadata.creation_timestamp);
        let mut compiled = CompiledMonitors { monitors: Vec::new(), problems: self.undecodable.clone() };
        let mut budget = RuleBudget::default();
        let mut endpoints = 0;
        for (kind, object) in objects {
            let namespace = &object.metadata.namespace;
            let mut report = |reason| {
                compiled.problems.push(MonitorProblem { job: kind.job(namespace, &object.metadata.name), reason })
            };
            endpoints += object.spec.endpoints.len().max(1);
            if endpoints > MAX_NAMESPACE_ENDPOINTS {
                report(format!("the monitors of a namespace can have {MAX_NAMESPACE_ENDPOINTS} endpoints together"));
                continue;
            }
            let Ok(monitor) = Monitor::compile(*kind, object, policy, &mut budget).map_err(&mut report) else {
                continue;
            };
            if monitor.wants_other_namespaces() && !policy.trusts(namespace) {
                report(format!(
                    "namespaceSelector: namespaces other than {namespace} are not scraped; \
                     the operator can allow this with kubernetes.trusted_namespaces"
                ));
            }
            compiled.monitors.push(monitor);
        }
        compiled
    }
}
