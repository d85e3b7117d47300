//! The settings of the demo's server. Any operator can use them too.

use crate::community::WEBSITE;
use crate::stories::{lost_variable, repeated_query, suspicious_package};
use crate::timeline::DemoTimeline;
use anyhow::Context;
use serde_json::json;
use settings::SettingsSources;
use std::path::Path;

/// Other variables could name the data folder, bucket or receivers of a real installation.
const USED_VARIABLES: [&str; 3] = ["OURO_LISTEN", "OURO_LOG__LEVEL", "OURO_LOG__FORMAT"];

pub fn write_settings(folder: &Path, timeline: DemoTimeline) -> anyhow::Result<SettingsSources> {
    let data = folder.join("data");
    let settings = json!({
        "data": data.to_str().context("the path of the temporary folder is not UTF-8 (TMPDIR)")?,
        "log": {"level": "warn,audit=off"},
        "shards": {"logs": 1, "metrics": 1},
        // The data need not survive a crash.
        "ingester": {"consensus": {"journal": {"sync": false}}},
        "querier": {"slow_query": "1m"},
        // It sends 74 series, so the operator's page shows it near a limit.
        "tenants": {WEBSITE: {"max_series": 80}},
        "web": {
            "notice": "This is a demo, and its data is made up. Everything is deleted when it ends.",
            "suggestions": [
                lost_variable::suggestion(timeline),
                repeated_query::suggestion(timeline),
                suspicious_package::suggestion(timeline),
            ],
            "prices": {
                "log_gb": 0.5,
                "span_gb": 0.3,
                "million_samples": 0.5,
                "stored_gb_month": 0.02,
            },
            "hosting_prices": {
                "core_hour": 0.04,
                "memory_gib_hour": 0.005,
                "million_requests": 0.75,
                "delivered_gb": 0.08,
            },
        },
    });
    let file = folder.join("ouro.yaml");
    std::fs::write(&file, format!("{settings:#}")).with_context(|| format!("cannot write {}", file.display()))?;

    let mut variables = Vec::new();
    for name in USED_VARIABLES {
        if let Ok(value) = std::env::var(name) {
            variables.push((name.to_owned(), value));
        }
    }
    Ok(SettingsSources::default().with_file(Some(&file)).with_variables(variables))
}
