//! Which tenant the rows of a pod or target belong to.

use crate::config::ConfigValue;
use model::tenant::{OURO_TENANT, TenantError};
use model::{Labels, TenantId};
use tenancy::{RelabelAction, RelabelRules};

/// The label by which the operator's rules set a tenant, as in Promtail.
pub const TENANT_LABEL: &str = "__tenant_id__";
pub const NAMESPACE_LABEL: &str = "__meta_kubernetes_namespace";
/// The tenant of the namespace `ouro`, whose own name is that of Ouro's own tenant. No namespace has a dot.
const OURO_NAMESPACE_TENANT: &str = "ouro.namespace";

/// Cheap to clone. By default, each namespace is a tenant.
#[derive(Debug, Clone, PartialEq)]
pub struct TenantPolicy {
    pub by_namespace: bool,
    /// See the discovered labels of a pod, with the tenant so far in [`TENANT_LABEL`].
    rules: RelabelRules,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TenantPolicyError {
    #[error("tenants.relabel_configs drops it")]
    Dropped,
    #[error("invalid {TENANT_LABEL}: {0}")]
    Invalid(#[from] TenantError),
}

impl Default for TenantPolicy {
    fn default() -> TenantPolicy {
        TenantPolicy { by_namespace: true, rules: RelabelRules::default() }
    }
}

impl TenantPolicy {
    /// Reads the section `tenants`.
    pub fn read(section: &ConfigValue<'_>) -> TenantPolicy {
        let by_namespace = section.get("by_namespace").boolean().unwrap_or(true);
        TenantPolicy { by_namespace, rules: section.get("relabel_configs").relabel_rules() }
    }

    /// Returns the tenant for the labels that discovery has given a target; `None` for the default tenant. Never pass
    /// labels that a tenant's own rules have changed.
    pub fn tenant_of(&self, discovered: &Labels) -> Result<Option<TenantId>, TenantPolicyError> {
        let Some(namespace) = discovered.get(NAMESPACE_LABEL) else { return Ok(None) };
        let name = if self.by_namespace { namespace } else { "" };
        let labels = self.rules.relabel(&discovered.with(TENANT_LABEL, name)).ok_or(TenantPolicyError::Dropped)?;
        match labels.get(TENANT_LABEL) {
            Some(OURO_TENANT) => Ok(Some(TenantId::new(OURO_NAMESPACE_TENANT)?)),
            name => Ok(name.map(TenantId::new).transpose()?),
        }
    }

    /// Like `tenant_of`, for a job of the operator, whose `relabel_configs` may have set [`TENANT_LABEL`].
    pub fn tenant_of_target(
        &self,
        discovered: &Labels,
        relabeled: &Labels,
    ) -> Result<Option<TenantId>, TenantPolicyError> {
        match relabeled.get(TENANT_LABEL) {
            // The usual rule copies the namespace.
            Some(OURO_TENANT) if discovered.get(NAMESPACE_LABEL).is_some() => {
                Ok(Some(TenantId::new(OURO_NAMESPACE_TENANT)?))
            }
            Some(name) => Ok(Some(TenantId::new(name)?)),
            None => self.tenant_of(discovered),
        }
    }

    /// Whether the tenant depends on more than the namespace. If so, rows must wait until their pod is known.
    pub fn needs_pod(&self) -> bool {
        self.rules.settings().iter().any(|rule| {
            let is_other = |name: &String| name != NAMESPACE_LABEL && name != TENANT_LABEL;
            rule.action == RelabelAction::LabelMap || rule.source_labels.iter().any(is_other)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::ConfigFile;

    fn read(settings: &str) -> TenantPolicy {
        TenantPolicy::read(&ConfigFile::parse("agent.yaml", settings).root())
    }

    fn tenant(policy: &TenantPolicy, namespace: &str, organisation: &str) -> Option<String> {
        let labels =
            Labels::from_pairs([(NAMESPACE_LABEL, namespace), ("__meta_kubernetes_pod_label_org", organisation)]);
        policy.tenant_of(&labels).unwrap().map(String::from)
    }

    #[test]
    fn a_namespace_is_a_tenant_but_never_ouros_own() {
        let policy = read("");
        assert_eq!(tenant(&policy, "pyladies", "").as_deref(), Some("pyladies"));
        assert_eq!(tenant(&policy, "ouro", "").as_deref(), Some("ouro.namespace"));
        assert_eq!((tenant(&policy, "", ""), policy.needs_pod()), (None, false));
        assert_eq!(tenant(&read("by_namespace: false"), "pyladies", ""), None);
    }

    #[test]
    fn rules_can_choose_by_the_labels_of_a_pod() {
        let policy = read(
            "relabel_configs: [{source_labels: [__meta_kubernetes_pod_label_org], regex: '', \
             target_label: __tenant_id__, replacement: infra}]",
        );
        assert_eq!(tenant(&policy, "pyladies", "psf").as_deref(), Some("pyladies"));
        assert_eq!(tenant(&policy, "kube-system", "").as_deref(), Some("infra"));
        assert!(policy.needs_pod());
    }
}
