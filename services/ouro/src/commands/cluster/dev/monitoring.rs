//! Lets the cluster of `ouro dev` monitor itself, as tenant `ouro`.

use model::tenant::OURO_TENANT;
use reqwest::{Method, StatusCode};
use std::time::Duration;

const DASHBOARD: &str = include_str!("../../../../../../deploy/dashboards/ouro.json");
const SAVE_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns tables for a member's settings file.
pub fn member_settings(push_url: &str) -> String {
    format!("[observe]\npush_url = {push_url:?}\n[tenants.{OURO_TENANT}.rules]\nshipped = ['ouro']\n")
}

/// Keeps an existing dashboard, which the user may have changed. The cluster also works without one.
pub async fn save_dashboard(query_url: &str) {
    let saved = async {
        let client = outbound::client_builder().timeout(SAVE_TIMEOUT).build()?;
        let url = format!("{query_url}/api/v1/ouro/dashboards/ouro-cluster");
        let request = |method| client.request(method, &url).header(tenancy::TENANT_HEADER, OURO_TENANT);
        if request(Method::GET).send().await?.status() == StatusCode::NOT_FOUND {
            request(Method::PUT).body(DASHBOARD).send().await?.error_for_status()?;
        }
        anyhow::Ok(())
    };
    if let Err(error) = saved.await {
        eprintln!("ouro: cannot save the dashboard: {error:#}");
    }
}
