//! Turns the labels that discovery finds into a target.

use crate::scraper::config::{MAX_INTERVAL, ScrapeSettings};
use crate::scraper::reserved_labels::{self, INTERVAL_LABEL, PATH_LABEL, SCHEME_LABEL, TIMEOUT_LABEL};
use crate::scraper::target::ScrapeTarget;
use agent_core::config::ConfigValue;
use agent_core::context::{TenantPolicy, TenantPolicyError};
use discovery::ADDRESS_LABEL;
use model::{Labels, LabelsBuilder};
use reqwest::Url;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tenancy::RelabelRules;

const INSTANCE_LABEL: &str = "instance";
/// The usual rules take the interval from an annotation, which a tenant writes.
const MIN_RELABELED_INTERVAL: Duration = Duration::from_secs(1);

/// Why a discovered target cannot be scraped. No text has an address or a parameter.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TargetError {
    #[error("{ADDRESS_LABEL} must be a host with an optional port, without a scheme or a path")]
    Address,
    #[error("{SCHEME_LABEL} must be http or https")]
    Scheme,
    #[error("{0} must be a duration above 0, such as 30s")]
    Duration(&'static str),
    #[error(transparent)]
    Tenant(#[from] TenantPolicyError),
}

pub(super) struct TargetRelabeling {
    pub job_name: String,
    pub settings: Arc<ScrapeSettings>,
    /// For a target that lacks them.
    default_labels: Labels,
    params: BTreeMap<String, Vec<String>>,
    rules: RelabelRules,
}

impl TargetRelabeling {
    pub fn read(job: &ConfigValue<'_>, settings: Arc<ScrapeSettings>) -> TargetRelabeling {
        let job_name = job.get("job_name").required_text().unwrap_or_default().to_owned();
        let params = job.get("params").entries();
        let params: BTreeMap<_, _> = params.iter().map(|(name, values)| ((*name).to_owned(), values.texts())).collect();
        let scheme = job.get("scheme").convert(|scheme| check_scheme(scheme).ok_or("expected http or https"));
        let mut labels = LabelsBuilder::default();
        labels.set("job", &job_name);
        let path = job.get("metrics_path").text().unwrap_or_default();
        reserved_labels::add_defaults(&mut labels, scheme.unwrap_or_default(), path, &params, &settings);
        let rules = job.get("relabel_configs").relabel_rules();
        TargetRelabeling { job_name, settings, default_labels: labels.build(), params, rules }
    }

    /// Returns `None` if the rules or the tenant policy drop the target.
    pub fn build_target(
        &self,
        discovered: &Labels,
        tenants: &TenantPolicy,
    ) -> Result<Option<ScrapeTarget>, TargetError> {
        let all = Labels::from_pairs(self.default_labels.iter().chain(discovered));
        let Some(relabeled) = self.rules.relabel(&all) else { return Ok(None) };
        let tenant = match tenants.tenant_of_target(discovered, &relabeled) {
            Err(TenantPolicyError::Dropped) => return Ok(None),
            tenant => tenant?,
        };
        let mut labels = relabeled.without(|name| name.starts_with("__"));
        if labels.get(INSTANCE_LABEL).is_none() {
            labels = labels.with(INSTANCE_LABEL, &outbound::without_credentials(relabeled.value(ADDRESS_LABEL)));
        }
        let url = self.build_url(&relabeled)?;
        Ok(Some(ScrapeTarget::new(&self.job_name, url.into(), labels, tenant, self.settings_for(&relabeled)?)))
    }

    fn build_url(&self, labels: &Labels) -> Result<Url, TargetError> {
        let scheme = check_scheme(labels.value(SCHEME_LABEL)).ok_or(TargetError::Scheme)?;
        let address = labels.get(ADDRESS_LABEL).filter(|address| !address.contains(['/', '\\', '?', '#']));
        let address = address.ok_or(TargetError::Address)?;
        let mut url = Url::parse(&format!("{scheme}://{address}")).map_err(|_| TargetError::Address)?;
        url.set_path(labels.value(PATH_LABEL));
        for (name, values) in reserved_labels::merge_params(self.params.clone(), labels) {
            url.query_pairs_mut().extend_pairs(values.iter().map(|value| (&name, value)));
        }
        Ok(url)
    }

    fn settings_for(&self, labels: &Labels) -> Result<Arc<ScrapeSettings>, TargetError> {
        let read = |label| {
            let duration = settings::duration::parse(labels.value(label)).ok();
            duration.filter(|duration| !duration.is_zero()).ok_or(TargetError::Duration(label))
        };
        let interval = read(INTERVAL_LABEL)?.min(MAX_INTERVAL).max(MIN_RELABELED_INTERVAL.min(self.settings.interval));
        let timeout = read(TIMEOUT_LABEL)?.min(interval);
        if (interval, timeout) == (self.settings.interval, self.settings.timeout) {
            return Ok(Arc::clone(&self.settings));
        }
        Ok(Arc::new(ScrapeSettings { interval, timeout, ..ScrapeSettings::clone(&self.settings) }))
    }
}

fn check_scheme(scheme: &str) -> Option<&'static str> {
    ["http", "https"].into_iter().find(|known| scheme.eq_ignore_ascii_case(known))
}
