//! Sends the history, sets up the stories, and keeps the traffic going.

use crate::client::{ADMINISTRATOR, DemoClient, LINES_PATH, SAMPLES_PATH, SPANS_PATH};
use crate::community::{MEETUPS, PLATFORM, TENANTS};
use crate::stories::{alert, projects, report, status_page};
use crate::timeline::{DemoTimeline, PUSH_SECONDS, next_period};
use crate::traffic::{TenantTraffic, TrafficBodies};
use http::Method;
use model::clock::unix_millis;
use serde_json::Value;
use std::path::Path;
use std::time::Duration;

/// Returns only if the start fails.
pub async fn play_demo(url: &str, project_folder: &Path, timeline: DemoTimeline) -> anyhow::Result<()> {
    println!("Making up two days in the life of a small community…");
    let client = DemoClient::new(url);
    projects::apply_projects(url, project_folder).await?;

    let mut all_traffic = Vec::new();
    for tenant in TENANTS.into_iter().chain([PLATFORM]) {
        let mut traffic = TenantTraffic::new(tenant, timeline);
        for period in timeline.history_periods() {
            push_bodies(&client, tenant, &traffic.generate(period)).await?;
        }
        all_traffic.push(traffic);
    }
    // Only flushed rows are counted for the report and the status page.
    client.send_json(Method::POST, ADMINISTRATOR, "/flush?wait=true", &Value::Null).await?;

    tokio::select! {
        Err(error) = finish_stories(&client, url, project_folder, timeline) => Err(error),
        () = continue_traffic(&client, all_traffic, timeline.start) => Ok(()),
    }
}

async fn finish_stories(
    client: &DemoClient,
    url: &str,
    project_folder: &Path,
    timeline: DemoTimeline,
) -> anyhow::Result<()> {
    let report_path = report::close_report(client, timeline).await?;
    let status_path = status_page::wait_for_page(client).await?;
    alert::wait_until_firing(client).await?;

    println!(
        "The demo is ready at {url}/ui/?tenant={MEETUPS}

  public status page    {url}{status_path}
  report for a sponsor  {url}{report_path}
  for assistants (MCP)  {url}/mcp
  files of the projects {}

Start with the red tile. Ctrl-C ends the demo and deletes its data.",
        project_folder.display()
    );
    Ok(())
}

/// A failed push is dropped, and does not end the demo: a visitor may have deleted its tenant.
async fn continue_traffic(client: &DemoClient, mut all_traffic: Vec<TenantTraffic>, mut sent_until: i64) {
    let mut has_warned = false;
    loop {
        let interval_ms = PUSH_SECONDS * 1000;
        tokio::time::sleep(Duration::from_millis((interval_ms - unix_millis() % interval_ms) as u64)).await;
        let Some(period) = next_period(sent_until, unix_millis() / 1000) else { continue };
        sent_until = period.end;

        for traffic in &mut all_traffic {
            let bodies = traffic.generate(period.clone());
            if let Err(error) = push_bodies(client, traffic.tenant, &bodies).await
                && !has_warned
            {
                eprintln!("Some traffic of the tenant {} is missing: {error:#}", traffic.tenant);
                has_warned = true;
            }
        }
    }
}

/// Spans come first, so the trace of a stored line can be found.
async fn push_bodies(client: &DemoClient, tenant: &str, bodies: &TrafficBodies) -> anyhow::Result<()> {
    client.push(tenant, SPANS_PATH, &bodies.spans).await?;
    client.push(tenant, LINES_PATH, &bodies.lines).await?;
    client.push(tenant, SAMPLES_PATH, &bodies.samples).await
}
