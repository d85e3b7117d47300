//! An alert fires for the broken site, and another one is at rest. There is no receiver, so nobody is notified.

use crate::client::{DemoClient, PollTimer};
use crate::community::MEETUPS;
use http::Method;
use serde_json::json;

pub async fn save_rules(client: &DemoClient) -> anyhow::Result<()> {
    let requests = "http_server_request_duration_seconds_count";
    let failed = format!(r#"sum by (job) (rate({requests}{{http_response_status_code=~"5.."}}[10m]))"#);
    // The start waits for the first alert, so the interval is short and the rule has no `for`.
    let group = json!({
        "name": "sites",
        "interval": "5s",
        "rules": [
            {
                "alert": "ManyFailedRequests",
                "expr": format!("{failed} / sum by (job) (rate({requests}[10m])) > 0.05"),
                "labels": {"severity": "critical"},
                "annotations": {"summary": "{{ $value | humanizePercentage }} of requests to {{ $labels.job }} fail"},
            },
            {
                "alert": "HighMemory",
                "expr": "process_resident_memory_bytes > 500e6",
                "for": "10m",
                "labels": {"severity": "warning"},
                "annotations": {"summary": "{{ $labels.job }} uses more than 500 MB"},
            },
        ],
    });
    client.send_json(Method::POST, MEETUPS, "/prometheus/config/v1/rules/community", &group).await?;
    Ok(())
}

pub async fn wait_until_firing(client: &DemoClient) -> anyhow::Result<()> {
    let timer = PollTimer::start();
    while client.get(MEETUPS, "/prometheus/api/v1/alerts").await?["data"]["alerts"][0]["state"] != "firing" {
        timer.pause("the alert does not fire").await?;
    }
    Ok(())
}
