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
const VARIABLE_PREFIX: &str = "CHAT_";
/// Between the project and the rest of a variable's name. With a single `_`, `shop` could name those of `shop-eu`.
const VARIABLE_SEPARATOR: &str = "__";

#[derive(Deserialize)]
struct SubscriptionStates {
    before: BTreeMap<String, Value>,
    after: BTreeMap<String, Value>,
}

pub fn read_subscription(place: &PlacedNode, project: &str) -> Result<Value, FileMistake> {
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
            let variable = parse_variable(value.text(&key)?, project).map_err(|why| value.mistake(why))?;
            destinations.push((std::env::var(variable).ok().filter(|url| !url.is_empty()), key));
        } else {
            return Err(value.mistake(format!("unknown key `{key}` (known: services, {kinds})")));
        }
    }
    let [(target, kind)] = &destinations[..] else {
        return Err(place.mistake(format!("a subscription has exactly one of {kinds}")));
    };
    Ok(json!({"kind": kind, "target": target, "services": services}))
}

/// Returns the name of the variable. One pipeline applies the files of many teams, so each can name only its own.
fn parse_variable(text: &str, project: &str) -> Result<String, String> {
    let own = project_variable(project);
    let advice = format!("write ${own}, or ${own}{VARIABLE_SEPARATOR}NAME");
    // A template inserts the name of the project as it is.
    let Some(name) = text.strip_prefix('$').map(to_variable_name) else {
        return Err(format!("the URL is a secret, so it belongs in a variable of the environment; {advice}"));
    };
    if name != own && !name.starts_with(&format!("{own}{VARIABLE_SEPARATOR}")) {
        return Err(format!("the variable is not one of this project; {advice}"));
    }
    Ok(name)
}

/// Differs for all names, such as `shop-eu`, `shop_eu` and `Shop-EU`, and never is another's with a separator after it.
fn project_variable(project: &str) -> String {
    let is_word = |word: &str| !word.is_empty() && word.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9'));
    if project.split('-').all(is_word) {
        return format!("{VARIABLE_PREFIX}{}", to_variable_name(project));
    }
    let hex = Vec::from_iter(project.bytes().map(|byte| format!("{byte:02X}"))).concat();
    format!("{VARIABLE_PREFIX}_{hex}")
}

fn to_variable_name(text: &str) -> String {
    text.replace(|one: char| !one.is_ascii_alphanumeric(), "_").to_ascii_uppercase()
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
pub async fn list_subscriptions(
    client: &ApiClient,
    project: &str,
    tenant: &TenantId,
) -> anyhow::Result<Map<String, Value>> {
    let mut all = Map::new();
    for (name, saved) in send(client, tenant, Map::new(), true).await?.before {
        let kind = saved["kind"].as_str().unwrap_or_default();
        let mut target = saved["target"].clone();
        if SECRET_KINDS.contains(&kind) {
            let words = if tenant.as_str() == project { name.clone() } else { format!("{tenant}_{name}") };
            target = format!("${}{VARIABLE_SEPARATOR}{}", project_variable(project), to_variable_name(&words)).into();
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
