//! The stage `pack`, which moves labels into the line. LogQL's `unpack` reverses it.

use super::go_json;
use crate::dialect::StageDialect;
use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use model::clock::unix_nanos;
use serde_json::Value;

#[derive(Debug)]
pub(crate) struct PackStage {
    /// Sorted.
    names: Vec<String>,
    sets_time: bool,
    dialect: StageDialect,
}

impl PackStage {
    pub fn read(config: &ConfigValue<'_>, dialect: StageDialect) -> PackStage {
        let mut names = config.get("labels").texts();
        names.sort_unstable();
        names.dedup();
        PackStage { names, sets_time: config.get("ingest_timestamp").boolean().unwrap_or(true), dialect }
    }

    pub fn apply(&self, entry: &mut StageEntry) {
        let mut packed = String::from("{");
        for name in &self.names {
            let mut value = entry.extracted_value(name);
            if value.is_none() && !self.dialect.is_alloy() {
                value = entry.label_if_set(name).filter(|label| !label.is_empty());
            }
            if let Some(value) = value {
                self.write_member(&mut packed, name, value);
                packed.push(',');
                entry.label_changes.remove(name);
            }
        }
        self.write_member(&mut packed, "_entry", &entry.line);
        packed.push('}');

        entry.set_line(&packed);
        if self.sets_time {
            entry.time = unix_nanos();
        }
    }

    fn write_member(&self, out: &mut String, name: &str, value: &str) {
        if self.dialect.is_alloy() {
            go_json::write_string(out, name);
            out.push(':');
            go_json::write_string(out, value);
        } else {
            out.push_str(&format!("{}:{}", Value::from(name), Value::from(value)));
        }
    }
}
