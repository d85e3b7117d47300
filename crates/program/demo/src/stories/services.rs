//! The sites of two tenants are declared services, so the report leaves out their calls to `accounts` and
//! `package-search`. Their pods are measured in the operator's tenant. The third tenant has no services, and so shows
//! Ouro's proposals.

use crate::client::{ADMINISTRATOR, DemoClient};
use crate::community::{CONFERENCE_SITE, MEETUP_SITE, PACKAGE_INDEX, PLATFORM};
use crate::traffic::probes::probe_target;
use http::Method;
use serde_json::json;

/// Only this source reaches back through the last month.
const REQUEST_METRIC: &str = "http_server_request_duration_seconds";

pub async fn declare_services(client: &DemoClient) -> anyhow::Result<()> {
    for application in [&MEETUP_SITE, &CONFERENCE_SITE, &PACKAGE_INDEX] {
        let tenant = application.tenant;
        let name = application.name;
        let declaration = json!({
            "requests": {"source": "metric", "tenant": tenant, "metric": REQUEST_METRIC, "applications": [name]},
            "probe": {"tenant": tenant, "targets": [probe_target(application)]},
            "resources": {"tenant": PLATFORM, "namespaces": [name]},
        });
        let changes = json!({"tenant": tenant, "services": {name: declaration}});
        client.send_json(Method::POST, ADMINISTRATOR, "/api/v1/ouro/services/changes", &changes).await?;
    }
    Ok(())
}
