//! The stage `pack`, which moves labels into the line. LogQL's `unpack` reverses it.

use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use model::clock::unix_nanos;
use serde_json::Value;

#[derive(Debug)]
pub(crate) struct PackStage {
    /// Sorted.
    names: Vec<String>,
    sets_time: bool,
}

impl PackStage {
    pub fn read(config: &ConfigValue<'_>) -> PackStage {
        let mut names = config.get("labels").texts();
        names.sort_unstable();
        names.dedup();
        PackStage { names, sets_time: config.get("ingest_timestamp").boolean().unwrap_or(true) }
    }

    pub fn apply(&self, entry: &mut StageEntry) {
        let mut members = String::new();
        for name in &self.names {
            let label = Some(entry.label(name)).filter(|value| !value.is_empty());
            if let Some(value) = entry.extracted_value(name).or(label) {
                members += &format!("{}:{},", Value::from(name.as_str()), Value::from(value));
                entry.label_changes.remove(name);
            }
        }
        entry.set_line(&format!("{{{members}\"_entry\":{}}}", Value::from(entry.line.as_str())));
        if self.sets_time {
            entry.time = unix_nanos();
        }
    }
}
