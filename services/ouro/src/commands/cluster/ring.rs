//! `ouro ring` and `ouro shards`: list the members and the shards of a cluster.

use crate::args::ShowArgs;
use crate::output::json_output::{array_items, fetch_or_print, format_value};
use crate::output::table::format_table;
use serde_json::Value;

/// Lists the members.
pub async fn show_ring(args: ShowArgs) -> anyhow::Result<()> {
    let Some(ring) = fetch_or_print::<Value>(&args, "/ring").await? else { return Ok(()) };
    let mut rows: Vec<Vec<String>> =
        array_items(&ring["members"]["live"]).map(|member| member_row(member, true)).collect();
    rows.extend(array_items(&ring["members"]["down"]).map(|lost| member_row(&lost["member"], false)));
    print!("{}", format_table(&["member", "role", "zone", "address", "version", "state"], &rows));
    if let Some(version) = ring["feature_version"].as_u64() {
        let outdated: Vec<String> = array_items(&ring["outdated"]).map(format_value).collect();
        let advice = if outdated.is_empty() { String::new() } else { format!("; upgrade {}", outdated.join(", ")) };
        println!("feature version {version}{advice}");
    }
    Ok(())
}

/// Lists the shards.
pub async fn show_shards(args: ShowArgs) -> anyhow::Result<()> {
    let Some(ring) = fetch_or_print::<Value>(&args, "/ring").await? else { return Ok(()) };
    let rows: Vec<Vec<String>> = array_items(&ring["groups"]).map(shard_row).collect();
    print!("{}", format_table(&["shard", "leader", "term", "entries", "replicas (lag)", "state"], &rows));
    for spread in array_items(&ring["spread"]) {
        let [tenant, signal, shards] = ["tenant", "signal", "shards"].map(|key| format_value(&spread[key]));
        println!("tenant {tenant} sends enough {signal} for {shards} shards");
    }
    let silent: Vec<String> = array_items(&ring["silent"]).map(format_value).collect();
    if !silent.is_empty() {
        println!("no response from {}", silent.join(", "));
    }
    if array_items(&ring["groups"]).any(lacks_majority) {
        println!("no majority: start the ingesters that are away; if they are gone for good, run `ouro recover`");
    }
    Ok(())
}

fn lacks_majority(group: &Value) -> bool {
    group["has_majority"] == false
}

fn member_row(member: &Value, is_live: bool) -> Vec<String> {
    let state = match (is_live, member["draining"] == true) {
        (true, false) => "alive",
        (true, true) => "draining",
        (false, true) => "left",
        (false, false) => "lost",
    };
    let cells = ["name", "role", "zone", "address", "version"].map(|key| format_value(&member[key]));
    cells.into_iter().chain([state.to_owned()]).collect()
}

fn shard_row(group: &Value) -> Vec<String> {
    let replica = |replica: &Value| {
        let lag = replica["lag"].as_u64().map_or_else(|| "?".to_owned(), |lag| lag.to_string());
        let learns = if replica["voter"].as_bool() == Some(true) { "" } else { ", learns" };
        let away = if replica["active"].as_bool() == Some(true) { "" } else { ", silent" };
        format!("{} ({lag}{learns}{away})", format_value(&replica["member"]))
    };
    let replicas: Vec<String> = array_items(&group["replicas"]).map(replica).collect();
    let state = match (group["leader"].is_null(), group["moving"].as_bool()) {
        (true, _) if lacks_majority(group) => "no majority",
        (true, _) => "no leader",
        (_, Some(true)) => "moving",
        _ => "",
    };
    vec![
        format_value(&group["name"]),
        format_value(&group["leader"]),
        format_value(&group["term"]),
        format_value(&group["entries"]),
        replicas.join(", "),
        state.to_owned(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_shard_is_one_row() {
        let shard = json!({
            "name": "logs-3", "leader": null, "term": 7, "entries": 12, "moving": false,
            "replicas": [{"member": "a", "voter": true, "lag": 0, "active": true},
                         {"member": "b", "voter": false, "lag": null, "active": false}],
        });
        assert_eq!(shard_row(&shard), ["logs-3", "-", "7", "12", "a (0), b (?, learns, silent)", "no leader"]);
    }
}
