//! Subscriptions in a file, and the calls that save them. A file has the name of a variable in the place of a secret URL.

use crate::difference::ItemDifference;
use crate::mistake::{FileMistake, PlacedNode};
use client::http::{ApiClient, parse_response};
use http::Method;
use model::TenantId;
use projects::ItemChange;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

const PLAIN_KINDS: [&str; 2] = ["mail", "receiver"];
const SECRET_KINDS: [&str; 5] = ["slack", "discord", "mattermost", "teams", "webhook"];
/// A pull request could otherwise have any variable of its pipeline sent to the server.
const VARIABLE_PREFIX: &str = "$CHAT_";

#[derive(Deserialize)]
struct SubscriptionStates {
    before: BTreeMap<String, Value>,
    after: BTreeMap<String, Value>,
}

pub fn read_subscription(place: &PlacedNode) -> Result<Value, FileMistake> {
    let kinds = [&PLAIN_KINDS[..], &SECRET_KINDS].concat().join(", ");
    let mut destinations = Vec::new();
    let mut services = Vec::new();
    for (key, value) in place.entries("a subscription")? {
        if key == "services" {
            for service in value.items() {
                services.push(service.text("a service")?.to_owned());
            }
        } else if PLAIN_KINDS.contains(&key.as_str()) {
            destinations.push((Some(value.text(&key)?.to_owned()), key));
        } else if SECRET_KINDS.contains(&key.as_str()) {
            let variable = value.text(&key)?;
            if !variable.starts_with(VARIABLE_PREFIX) {
                let why =
                    format!("the URL is a secret; write a variable of the environment, such as {VARIABLE_PREFIX}SHOP");
                return Err(value.mistake(why));
            }
            destinations.push((std::env::var(&variable[1..]).ok().filter(|url| !url.is_empty()), key));
        } else {
            return Err(value.mistake(format!("unknown key `{key}` (known: services, {kinds})")));
        }
    }
    let [(target, kind)] = &destinations[..] else {
        return Err(place.mistake(format!("a subscription has exactly one of {kinds}")));
    };
    Ok(json!({"kind": kind, "target": target, "services": services}))
}

/// Returns the differences of each change.
pub async fn change_subscriptions(
    client: &ApiClient,
    tenant: &TenantId,
    changes: &[&ItemChange],
    is_dry_run: bool,
) -> anyhow::Result<Vec<Vec<ItemDifference>>> {
    let wanted = Map::from_iter(changes.iter().map(|change| (change.key.id.clone(), json!(change.content))));
    let SubscriptionStates { before, after } = send(client, tenant, wanted, is_dry_run).await?;
    let compare = |id| Vec::from_iter(ItemDifference::of_values(id, before.get(id), after.get(id)));
    Ok(changes.iter().map(|change| compare(&change.key.id)).collect())
}

/// Returns those that files have declared, as a file has them.
pub async fn list_subscriptions(client: &ApiClient, tenant: &TenantId) -> anyhow::Result<Map<String, Value>> {
    let mut all = Map::new();
    for (name, saved) in send(client, tenant, Map::new(), true).await?.before {
        let kind = saved["kind"].as_str().unwrap_or_default();
        let mut target = saved["target"].clone();
        if SECRET_KINDS.contains(&kind) {
            let words = format!("{tenant}_{name}").replace(|one: char| !one.is_ascii_alphanumeric(), "_");
            target = format!("{VARIABLE_PREFIX}{}", words.to_ascii_uppercase()).into();
        }
        let mut fields = json!({kind: target});
        if saved["services"] != json!([]) {
            fields["services"] = saved["services"].clone();
        }
        all.insert(name, fields);
    }
    Ok(all)
}

async fn send(
    client: &ApiClient,
    tenant: &TenantId,
    subscriptions: Map<String, Value>,
    is_dry_run: bool,
) -> anyhow::Result<SubscriptionStates> {
    let path = format!("/api/v1/alerts/subscriptions/changes?tenant={}", model::percent::encode_query(tenant.as_str()));
    let body = json!({"subscriptions": subscriptions, "is_dry_run": is_dry_run});
    parse_response(client.change(Method::POST, &path, body.to_string()).await?.as_bytes())
}
