//! An alert fires for the broken site, and another one is at rest. There is no receiver, so nobody is notified.

use crate::client::{DemoClient, PollTimer};
use crate::community::MEETUPS;

pub async fn wait_until_firing(client: &DemoClient) -> anyhow::Result<()> {
    let timer = PollTimer::start();
    while client.get(MEETUPS, "/prometheus/api/v1/alerts").await?["data"]["alerts"][0]["state"] != "firing" {
        timer.pause("the alert does not fire").await?;
    }
    Ok(())
}
