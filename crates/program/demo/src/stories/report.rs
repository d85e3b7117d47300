//! A sponsor has a closed report on the last month, with the market value of its hosting.

use crate::client::{ADMINISTRATOR, DemoClient, PollTimer};
use crate::community::{TENANTS, project_name};
use crate::timeline::DemoTimeline;
use anyhow::Context;
use http::Method;
use serde_json::{Value, json};

const REPORTS_PATH: &str = "/api/v1/ouro/reports";

/// Waits until the history is counted. Returns the path of the public link.
pub async fn close_report(client: &DemoClient, timeline: DemoTimeline) -> anyhow::Result<String> {
    let definition = json!({
        "month": timeline.last_month().strftime("%Y-%m").to_string(),
        "title": "What Example Cloud's donation served",
        "message": "Thank you for another month of servers. They kept our events, packages and documentation online.",
        "projects": TENANTS.map(|tenant| json!({"name": project_name(tenant), "tenants": [tenant]})),
    });

    let timer = PollTimer::start();
    loop {
        let draft =
            client.send_json(Method::POST, ADMINISTRATOR, &format!("{REPORTS_PATH}/draft"), &definition).await?;
        let Some(obstacle) = draft["obstacles"][0].as_str() else { break };
        timer.pause(obstacle).await?;
    }

    let report = client.send_json(Method::POST, ADMINISTRATOR, REPORTS_PATH, &definition).await?;
    let id = report["id"].as_str().context("the report has no id")?;
    let shared =
        client.send_json(Method::PUT, ADMINISTRATOR, &format!("{REPORTS_PATH}/{id}/link"), &Value::Null).await?;
    Ok(format!("/reports/{}", shared["secret"].as_str().context("the report has no link")?))
}
