//! Lets the cluster of `ouro dev` monitor itself, as tenant `ouro`.

use anyhow::Context;
use model::Role;
use model::tenant::OURO_TENANT;
use std::path::Path;
use std::time::Duration;

const ALERTS: &str = include_str!("../../../../deploy/alerts/ouro.yaml");
const DASHBOARD: &str = include_str!("../../../../deploy/dashboards/ouro.json");
const SAVE_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns tables for a member's settings file. For a ruler, also writes the file with the alerts.
pub fn member_settings(role: Role, data: &Path, push_url: &str) -> anyhow::Result<String> {
    let mut tables = format!("[observe]\npush_url = {push_url:?}\n[traces]\nlog = true\nsample_ratio = 0\n");
    if role == Role::Ruler {
        let rules = data.join("rules");
        let folder = rules.join(OURO_TENANT);
        std::fs::create_dir_all(&folder)
            .and_then(|()| std::fs::write(folder.join("ouro.yaml"), ALERTS))
            .with_context(|| format!("cannot write alerts to {}", folder.display()))?;
        tables += &format!("[ruler]\nfolder = {rules:?}\n");
    }
    Ok(tables)
}

/// Keeps an existing dashboard, which the user may have changed. The cluster also works without one.
pub async fn save_dashboard(query_url: &str) {
    let saved = async {
        let client = client::http::http_client_builder(query_url).timeout(SAVE_TIMEOUT).build()?;
        let url = format!("{query_url}/api/v1/ouro/dashboards/ouro-cluster");
        let request = |method| client.request(method, &url).header(tenancy::TENANT_HEADER, OURO_TENANT);
        if request(http::Method::GET).send().await?.status() == http::StatusCode::NOT_FOUND {
            request(http::Method::PUT).body(DASHBOARD).send().await?.error_for_status()?;
        }
        anyhow::Ok(())
    };
    if let Err(error) = saved.await {
        eprintln!("ouro: cannot save the dashboard: {error:#}");
    }
}
