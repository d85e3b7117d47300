//! Each tenant has a dashboard in Grafana's format.

use crate::client::DemoClient;
use crate::community::TENANTS;
use http::Method;

pub async fn save_dashboards(client: &DemoClient) -> anyhow::Result<()> {
    let dashboard = serde_json::from_slice(include_bytes!("dashboard.json"))?;
    for tenant in TENANTS {
        client.send_json(Method::PUT, tenant, "/api/v1/ouro/dashboards/sites", &dashboard).await?;
    }
    Ok(())
}
