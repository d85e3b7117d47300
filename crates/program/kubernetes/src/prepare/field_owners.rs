//! Lets Helm overwrite what `kubectl scale` and `kubectl edit` have changed.
//!
//! Kubernetes records who set each field, and Helm 4 fails with a conflict at a field of someone else. It would do so
//! after the drain, and after it has applied other objects. A field without an owner causes no conflict.

use super::revision::{NEXT_SUFFIX, NewRevision};
use crate::api::{NamespaceApi, ObjectKind};
use crate::object::{items_at, name_of, text_at};
use anyhow::bail;
use serde_json::{Value, json};

/// Controllers change the status of a workload at any time, which makes a patch fail.
const MAX_ATTEMPTS: u32 = 10;

pub async fn return_fields_to_helm(api: &NamespaceApi, revision: &NewRevision) -> anyhow::Result<()> {
    // The workloads of an autoscaler have no `replicas`.
    for workload in revision.plan.workloads.iter().filter(|workload| !workload["spec"]["replicas"].is_null()) {
        let kind = if workload["kind"] == "StatefulSet" { ObjectKind::StatefulSet } else { ObjectKind::Deployment };
        return_section(api, kind, name_of(workload), "spec", &json!({"replicas": workload["spec"]["replicas"]}))
            .await?;
    }
    for name in &revision.plan.settings {
        if let Some(next) = revision.objects.get(ObjectKind::ConfigMap, &format!("{name}{NEXT_SUFFIX}")) {
            return_section(api, ObjectKind::ConfigMap, name, "data", &next["data"]).await?;
        }
    }
    Ok(())
}

async fn return_section(
    api: &NamespaceApi,
    kind: ObjectKind,
    name: &str,
    section: &str,
    wanted: &Value,
) -> anyhow::Result<()> {
    for _ in 0..MAX_ATTEMPTS {
        let Some(object) = api.get(kind, name).await? else { return Ok(()) };
        let Some(owners) = remove_owners(&object, section, wanted) else { return Ok(()) };
        let version = &object["metadata"]["resourceVersion"];
        if api.patch(kind, name, &json!({"metadata": {"resourceVersion": version, "managedFields": owners}})).await? {
            println!("this revision overwrites a manual change of the {kind:?} {name}");
            return Ok(());
        }
    }
    bail!("the {kind:?} {name} keeps changing; try again")
}

/// Returns `managedFields` without the claims of kubectl and of scalers on fields that differ from `wanted`, if there
/// are any.
fn remove_owners(object: &Value, section: &str, wanted: &Value) -> Option<Vec<Value>> {
    let changed = wanted.as_object()?.iter().filter(|(key, value)| object[section][key.as_str()] != **value);
    let fields: Vec<String> = changed.map(|(key, _)| format!("f:{key}")).collect();
    let is_manual = |owner: &&mut Value| {
        owner["subresource"] == "scale"
            || ["kubectl-edit", "kubectl-patch", "kubectl-replace"].contains(&text_at(owner, "/manager"))
    };
    let before = items_at(object, "/metadata/managedFields");
    let mut owners = before.to_vec();
    for owner in owners.iter_mut().filter(is_manual) {
        if let Some(owned) = owner.pointer_mut(&format!("/fieldsV1/f:{section}")).and_then(Value::as_object_mut) {
            owned.retain(|field, _| !fields.contains(field));
        }
    }
    (owners != before).then_some(owners)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_manual_claims_on_changed_fields_are_removed() {
        let owner = |manager: &str, subresource: &str, spec: Value| json!({"manager": manager, "subresource": subresource, "fieldsV1": {"f:spec": spec}});
        let both = json!({"f:replicas": {}, "f:template": {}});
        let helm = owner("helm", "", both.clone());
        let owners =
            [helm.clone(), owner("kubectl", "scale", json!({"f:replicas": {}})), owner("kubectl-edit", "", both)];
        let object = json!({"metadata": {"managedFields": owners}, "spec": {"replicas": 5}});
        let after =
            vec![helm, owner("kubectl", "scale", json!({})), owner("kubectl-edit", "", json!({"f:template": {}}))];
        assert_eq!(remove_owners(&object, "spec", &json!({"replicas": 3})), Some(after));
        assert_eq!(remove_owners(&object, "spec", &json!({"replicas": 5})), None);
    }
}
