//! A target after discovery and relabeling.

use crate::scraper::config::ScrapeSettings;
use agent_core::context::{NAMESPACE_LABEL, TenantPolicy};
use model::{Labels, TenantId};
use reqwest::Url;
use std::fmt;
use std::sync::Arc;

/// Equal targets are scraped once. A target in which anything changes starts anew, without a gap in its series.
#[derive(Debug, Clone, PartialEq)]
pub struct ScrapeTarget {
    /// The job on the status page.
    pub job: String,
    /// With its parameters. Neither they nor a user and password are shown anywhere.
    pub url: String,
    /// Added to each series; usually at least `job` and `instance`.
    pub labels: Labels,
    /// Gets `up`, `scrape_*` and the target's errors. It also gets the series, unless `series_tenants` is set.
    pub tenant: Option<TenantId>,
    /// Only for a target that the operator trusts, since what it serves then chooses the tenant.
    pub series_tenants: Option<SeriesTenants>,
    pub settings: Arc<ScrapeSettings>,
    /// If set, no request is sent. The target is down, with this text as its error.
    pub refusal: Option<String>,
}

impl ScrapeTarget {
    pub fn new(
        job: &str,
        url: String,
        labels: Labels,
        tenant: Option<TenantId>,
        settings: Arc<ScrapeSettings>,
    ) -> ScrapeTarget {
        ScrapeTarget { job: job.to_owned(), url, labels, tenant, series_tenants: None, settings, refusal: None }
    }

    /// The URL without user, password and parameters. The instance follows if it is not the URL's address.
    pub fn display_name(&self) -> String {
        let instance = self.labels.value("instance");
        let Ok(url) = Url::parse(&self.url) else { return instance.to_owned() };
        let name = format!("{}{}", url.origin().ascii_serialization(), url.path());
        if name.contains(instance) { name } else { format!("{name} ({})", outbound::without_credentials(instance)) }
    }
}

/// Where a series of a target with [`SeriesTenants`] goes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SeriesTenant {
    /// `None` is the default tenant.
    Known(Option<TenantId>),
    /// The tenant of the target.
    OfTarget,
    /// The sample is counted as lost, and the next scrape asks again.
    Unknown,
    Dropped,
}

type SeriesTenantChoice = dyn Fn(&Labels) -> SeriesTenant + Send + Sync;

/// Chooses the tenant of each series. Only clones are equal.
#[derive(Clone)]
pub struct SeriesTenants(Arc<SeriesTenantChoice>);

impl SeriesTenants {
    /// `choose` gets the labels after `metric_relabel_configs`. Its answer is kept for as long as the series exists.
    pub fn new(choose: impl Fn(&Labels) -> SeriesTenant + Send + Sync + 'static) -> SeriesTenants {
        SeriesTenants(Arc::new(choose))
    }

    /// Asks the policy about the label `namespace`. A series without it belongs to the tenant of the target.
    pub fn by_namespace_label(policy: TenantPolicy) -> SeriesTenants {
        SeriesTenants::new(move |labels| {
            let Some(namespace) = labels.get("namespace") else { return SeriesTenant::OfTarget };
            let tenant = policy.tenant_of(&Labels::from_pairs([(NAMESPACE_LABEL, namespace)]));
            tenant.map_or(SeriesTenant::Dropped, SeriesTenant::Known)
        })
    }

    pub fn choose(&self, labels: &Labels) -> SeriesTenant {
        (self.0)(labels)
    }
}

impl PartialEq for SeriesTenants {
    fn eq(&self, other: &SeriesTenants) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl fmt::Debug for SeriesTenants {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SeriesTenants")
    }
}
