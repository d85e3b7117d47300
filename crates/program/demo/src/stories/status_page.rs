//! A public page shows the state of all sites, the downloads of each package, and the capacity of the host.

use crate::client::{ADMINISTRATOR, DemoClient, PollTimer};
use http::Method;
use serde_json::{Value, json};

const PUBLIC_PATH: &str = "/status/community";
const API_PATH: &str = "/api/v1/ouro/status-pages/community";

/// Returns the path of the page once it has its states and figures.
pub async fn wait_for_page(client: &DemoClient) -> anyhow::Result<&'static str> {
    let definition = client.get(ADMINISTRATOR, API_PATH).await?["definition"].take();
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

fn is_complete(page: &Value) -> bool {
    let Some(applications) = page["applications"].as_array() else { return false };
    let has_ranking = page["panels"][0]["rows"][0].is_object();
    let has_capacity =
        page["capacity"]["cores"]["used"].as_array().is_some_and(|days| days.iter().any(Value::is_number));
    has_ranking
        && has_capacity
        && applications.iter().all(|one| one["state"] != "unknown" && one["availability"].is_number())
}
