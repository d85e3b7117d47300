//! Finds a test's own rows in the catalog, among those that Ouro adds: its telemetry, verdicts and figures.

use crate::client::TestClient;
use model::Signal;
use serde_json::Value;

/// The rows that one tenant has in a segment or block.
#[derive(Debug)]
pub struct PushedPart {
    /// The name of the object in the bucket.
    pub object: String,
    pub rows: u64,
}

/// Returns the parts with rows that were pushed to the tenant, sorted by the names of their objects.
///
/// The blocks of counts are left out. So are verdicts, until a merge joins them with pushed samples.
pub async fn list_pushed_parts(client: &TestClient, tenant: &str, signal: Signal) -> Vec<PushedPart> {
    let snapshot = client.get_json("", "/snapshot", &[]).await;
    let catalog = &snapshot["catalog"];
    let mut parts = Vec::new();

    for (name, block) in catalog["blocks"].as_object().expect("blocks") {
        if block["tenant"] == tenant && block["signal"] == signal.name() && block["counts"].is_null() {
            parts.push(PushedPart { object: name.clone(), rows: pushed_rows(block) });
        }
    }
    for (name, segment) in catalog["segments"].as_object().expect("segments") {
        for part in segment["tenants"].as_array().expect("tenants") {
            if part["tenant"] == tenant && segment["shard"]["signal"] == signal.name() && pushed_rows(part) > 0 {
                parts.push(PushedPart { object: name.clone(), rows: pushed_rows(part) });
            }
        }
    }

    parts.sort_by(|one, other| one.object.cmp(&other.object));
    parts
}

/// Returns the sum of the rows of [`list_pushed_parts`].
pub async fn count_stored_rows(client: &TestClient, tenant: &str, signal: Signal) -> u64 {
    list_pushed_parts(client, tenant, signal).await.iter().map(|part| part.rows).sum()
}

fn pushed_rows(entry: &Value) -> u64 {
    entry["rows"].as_u64().expect("rows") - entry["size"]["free_rows"].as_u64().unwrap_or(0)
}
