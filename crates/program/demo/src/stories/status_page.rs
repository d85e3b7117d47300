//! A public page shows the state of all sites, the most popular packages, and the capacity of the host.

use crate::client::{ADMINISTRATOR, DemoClient, PollTimer};
use crate::community::{APPLICATIONS, PACKAGES, PLATFORM, project_name};
use crate::traffic::downloads::DOWNLOAD_CONTAINER;
use http::Method;
use sample_data::pypi::formats::DOWNLOAD_PARSER;
use serde_json::{Value, json};

const PUBLIC_PATH: &str = "/status/community";
const API_PATH: &str = "/api/v1/ouro/status-pages/community";
const DOWNLOAD_METRIC: &str = "downloads";

pub async fn save_download_rule(client: &DemoClient) -> anyhow::Result<()> {
    let lines = format!(r#"{{container="{DOWNLOAD_CONTAINER}"}} {DOWNLOAD_PARSER}"#);
    let group = json!({
        "name": "downloads",
        "interval": "1h",
        "exact": true,
        "rules": [{"record": DOWNLOAD_METRIC, "expr": format!("sum by (project) (count_over_time({lines} [1h]))")}],
    });
    client.send_json(Method::POST, PACKAGES, "/loki/api/v1/rules/statistics", &group).await?;
    Ok(())
}

/// Returns the path of the page once it has its states and figures.
pub async fn publish_page(client: &DemoClient) -> anyhow::Result<&'static str> {
    let definition = define_page();
    let timer = PollTimer::start();
    loop {
        // Each save reads the figures again.
        client.send_json(Method::PUT, ADMINISTRATOR, API_PATH, &definition).await?;
        if is_complete(&client.get(ADMINISTRATOR, &format!("{PUBLIC_PATH}/status.json")).await?) {
            break;
        }
        timer.pause("the status page lacks states or figures").await?;
    }

    let notice = json!({"kind": "incident", "text": "The list of meetups does not load. We are looking into it."});
    client.send_json(Method::PUT, ADMINISTRATOR, &format!("{API_PATH}/notice"), &notice).await?;
    Ok(PUBLIC_PATH)
}

fn define_page() -> Value {
    let mut applications = Vec::new();
    for application in APPLICATIONS {
        applications.push(json!({
            "tenant": application.tenant,
            "application": application.name,
            "name": application.public_name,
            "group": project_name(application.tenant),
        }));
    }

    json!({
        "title": "Example Community",
        "description": "The sites that our volunteers run.",
        "applications": applications,
        "panels": [{
            "tenant": PACKAGES,
            "title": "Most downloaded packages",
            "metric": DOWNLOAD_METRIC,
            "top": {"label": "project", "days": 2, "limit": 8},
        }],
        "capacity_tenants": [PLATFORM],
    })
}

fn is_complete(page: &Value) -> bool {
    let Some(applications) = page["applications"].as_array() else { return false };
    let has_ranking = page["panels"][0]["rows"][0].is_object();
    let has_capacity =
        page["capacity"]["cores"]["used"].as_array().is_some_and(|days| days.iter().any(Value::is_number));
    has_ranking
        && has_capacity
        && applications.iter().all(|one| one["state"] != "unknown" && one["availability"].is_number())
}
