//! The answer of `/ready`, for members and for a single process.

use axum::http::{HeaderMap, StatusCode, Uri};
use model::tenant::ANONYMOUS;
use node::ProcessHealth;
use tenancy::TENANT_HEADER;

#[derive(Clone)]
pub struct ReadinessPage {
    pub health: ProcessHealth,
    /// Whether requests without a tenant may see the causes of faults. The route needs no credential.
    pub shows_causes: bool,
    /// The lines that the parameter `verbose` adds.
    pub details: &'static str,
}

impl ReadinessPage {
    /// Returns 503 if the caller or the process has a reason, otherwise 200. Both list the current faults.
    pub fn render(&self, uri: &Uri, headers: &HeaderMap, unready_reason: Option<String>) -> (StatusCode, String) {
        let mut names = uri.query().unwrap_or_default().split('&').filter_map(|pair| pair.split('=').next());
        let details = if names.any(|name| name == "verbose") { self.details } else { "" };
        // A proxy for tenants passes this route, and a cause can name other tenants.
        let names_tenant = headers.get_all(TENANT_HEADER).iter().any(|tenant| tenant != ANONYMOUS);
        let faults = self.health.describe_faults(self.shows_causes && !names_tenant).concat();
        match unready_reason.or_else(|| self.health.unready_reason()) {
            Some(reason) => (StatusCode::SERVICE_UNAVAILABLE, format!("not ready: {reason}\n{faults}{details}")),
            None if faults.is_empty() => (StatusCode::OK, format!("ready\n{details}")),
            None => (StatusCode::OK, format!("ready, but {faults}{details}")),
        }
    }
}
