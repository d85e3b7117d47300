//! The series of nodes.

use super::STATE_JOB;
use super::pod_series::{add_condition, resource_unit};
use crate::pod_metrics::series::ObjectSeriesSet;
use discovery::{Node, sanitize_label_name};
use std::collections::BTreeSet;

/// Nodes belong to the default tenant. The tenants that are in `set` by now get only the number of those that are not
/// ready: it explains their own failures, names no node, and fires none of the operator's alerts.
pub fn add_nodes(set: &mut ObjectSeriesSet, nodes: &[&Node]) {
    let is_ready =
        |node: &Node| node.status.conditions.iter().any(|state| state.kind == "Ready" && state.status == "True");
    let not_ready = nodes.iter().filter(|node| !is_ready(node)).count();
    let tenants: BTreeSet<_> = set.values.keys().filter_map(|(tenant, _)| tenant.clone()).collect();
    for tenant in tenants {
        set.object(Some(tenant), &[STATE_JOB]).add("kube_nodes_not_ready", &[], not_ready as f64);
    }
    nodes.iter().for_each(|node| add_node(set, node));
}

fn add_node(set: &mut ObjectSeriesSet, node: &Node) {
    let series = &mut set.object(None, &[STATE_JOB, ("node", &node.metadata.name)]);
    series.add("kube_node_spec_unschedulable", &[], node.spec.unschedulable);
    for condition in &node.status.conditions {
        add_condition(series, "kube_node_status_condition", "status", &[("condition", &condition.kind)], condition);
    }
    for (name, amounts) in [
        ("kube_node_status_capacity", &node.status.capacity),
        ("kube_node_status_allocatable", &node.status.allocatable),
    ] {
        for (resource, amount) in amounts {
            series.add(
                name,
                &[("resource", &sanitize_label_name(resource)), ("unit", resource_unit(resource))],
                amount.0,
            );
        }
    }
}
