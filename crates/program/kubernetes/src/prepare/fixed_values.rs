//! Finds changes of the values that an installation must keep. No I/O.

use super::revision::{NEXT_SUFFIX, NewRevision};
use crate::object::{component_of, items_at, name_of, parse_quantity, source_of_file, text_at};
use serde_json::Value;

const REINSTALL: &str = "uninstall, delete the volumes and install again (docs/operating/kubernetes/uninstall.md)";

/// Returns a message for each change.
pub fn find_changes(revision: &NewRevision) -> Vec<String> {
    let new = revision.new_sets().next();
    let live = revision.live_sets.first();
    if let Some(change) = live.and_then(|live| find_replacement(live, new)) {
        return vec![change];
    }
    let Some(new) = new else { return Vec::new() };
    let mut changes = find_changed_settings(revision, &new["spec"]["template"]);
    if let Some(live) = live {
        changes.extend(find_changed_volume(revision));
        changes.extend(find_new_authority(revision, live, new));
    }
    changes
}

/// After either change, Helm would replace all pods by some with empty volumes.
fn find_replacement(live: &Value, new: Option<&Value>) -> Option<String> {
    let mode_of = |set: Option<&Value>| match set.map(component_of) {
        Some("single") => "single",
        Some(_) => "cluster",
        None => "agent",
    };
    let [old_mode, new_mode] = [Some(live), new].map(mode_of);
    if old_mode != new_mode {
        return Some(format!(
            "mode is {old_mode}, and a change to {new_mode} would leave the data behind. Keep it, or {REINSTALL}"
        ));
    }
    let [old_name, new_name] = [live, new?].map(|set| text_at(set, "/spec/serviceName").trim_end_matches("-members"));
    (old_name != new_name).then(|| {
        format!(
            "the objects are named {old_name}-…, and pods named {new_name}-… would have empty volumes. \
             Set fullnameOverride={old_name}, or {REINSTALL}"
        )
    })
}

fn find_changed_settings(revision: &NewRevision, pod: &Value) -> Vec<String> {
    let Some(old) = revision.previous_settings(pod).filter(|_| component_of(pod) == "ingester") else {
        return Vec::new();
    };
    let new = revision.settings_of(pod, NEXT_SUFFIX).unwrap_or_default();
    let changed = |pointer: &str| old.pointer(pointer).filter(|value| new.pointer(pointer) != Some(value));
    let mut changes = Vec::new();
    if let Some(name) = changed("/cluster/name") {
        changes.push(format!(
            "cluster.name is {name}, and ingesters of another cluster cannot use its volumes. Keep it, or {REINSTALL}"
        ));
    }
    if let Some(members) = changed("/ingester/placement/control") {
        changes.push(format!(
            "the control group was formed by {members}, and other members may form a second one. \
             Keep ingester.control and ingester.zones, or {REINSTALL}"
        ));
    }
    let domain = text_at(&old, "/tls/names/0/dns").split_once('.').unwrap_or_default().1;
    let is_running = !revision.live_sets.is_empty();
    if changes.is_empty() && is_running && revision.plan.uses_domain && changed("/tls/names/0/dns").is_some() {
        changes.push(format!(
            "tls.domain is {domain}, and members with another one would refuse those that run. \
             Keep it, or uninstall and install again with the same volumes"
        ));
    }
    changes
}

/// Kubernetes refuses any change of a claim template, but only after Helm has applied other objects.
fn find_changed_volume(revision: &NewRevision) -> Option<String> {
    let live_set = |new: &Value| revision.live_sets.iter().find(|live| name_of(live) == name_of(new));
    let (live, new) = revision.new_sets().find_map(|new| Some((live_set(new)?, new)))?;
    let claims = [items_at(live, "/spec/volumeClaimTemplates").first()?, &new["spec"]["volumeClaimTemplates"][0]];
    let volume = format!("{}.volume", component_of(live));
    let [old_class, new_class] = claims.map(|claim| text_at(claim, "/spec/storageClassName"));
    if old_class != new_class {
        return Some(format!(
            "{volume}.storageClass is {old_class:?}, and existing volumes cannot move. Keep it, or {REINSTALL}"
        ));
    }
    let [old_size, new_size] = claims.map(|claim| text_at(claim, "/spec/resources/requests/storage"));
    (parse_quantity(old_size) != parse_quantity(new_size))
        .then(|| format!("{volume}.size was {old_size} at the first install. Also set {volume}.initialSize={old_size}"))
}

fn find_new_authority(revision: &NewRevision, live: &Value, new: &Value) -> Option<String> {
    let [old, new] = [live, new].map(|set| source_of_file(&set["spec"]["template"], "secret", "tls/ca.crt"));
    let old = old.filter(|_| old != new && revision.plan.certificates.is_some())?;
    Some(format!(
        "the ingesters use the Secret {old}, and would refuse certificates of the hook's authority. \
         Keep tls.mode=secret, or uninstall and install again with the same volumes"
    ))
}
