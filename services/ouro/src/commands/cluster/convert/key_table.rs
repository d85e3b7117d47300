//! Which limit of Loki or Mimir becomes which setting, except for the retention.

use super::old_limits::OldTenantLimits;
use super::section::SettingsSection;
use LimitUnit::*;
use model::{ByteSize, Signal};
use serde_json::{Value, json};
use settings::yaml::{YamlNode, parse_bool};
use std::time::Duration;
use tenancy::TenantLimits;

pub const UNLIMITED: u64 = u64::MAX;
/// Remote write 1.0 repeats the labels with each sample. This leaves room for the long ones of Kubernetes.
const SAMPLE_BYTES: u64 = 512;
const MIN_OUT_OF_ORDER_MILLIS: u64 = 3_600_000;

#[derive(Clone, Copy)]
pub enum LimitUnit {
    Count,
    Bytes,
    Millis,
}

/// A number for which larger means more permissive.
struct AmountRow {
    setting: &'static str,
    unit: LimitUnit,
    /// Loki's and Mimir's. An empty one has no counterpart.
    keys: [&'static str; 2],
    /// What their 0 becomes. Some settings cannot be unlimited.
    zero: u64,
    /// Whether the setting limits both logs and metrics.
    is_shared: bool,
}

const fn single(setting: &'static str, unit: LimitUnit, keys: [&'static str; 2], zero: u64) -> AmountRow {
    AmountRow { setting, unit, keys, zero, is_shared: false }
}

const fn shared(setting: &'static str, unit: LimitUnit, keys: [&'static str; 2], zero: u64) -> AmountRow {
    AmountRow { setting, unit, keys, zero, is_shared: true }
}

const AMOUNTS: &[AmountRow] = &[
    single("max_line_size", Bytes, ["max_line_size", ""], 8 << 20),
    single("max_metadata_size", Bytes, ["max_structured_metadata_size", ""], 1 << 20),
    single("max_log_rows", Count, ["max_entries_limit_per_query", ""], 1_000_000),
    single("max_tails", Count, ["max_concurrent_tail_requests", ""], 1000),
    single("max_series", Count, ["", "max_global_series_per_user"], UNLIMITED),
    single("max_series_per_metric", Count, ["", "max_global_series_per_metric"], UNLIMITED),
    single("ha.max_clusters", Count, ["", "ha_max_clusters"], 10_000),
    shared("max_label_names", Count, ["max_label_names_per_series"; 2], 1000),
    shared("max_label_name_length", Count, ["max_label_name_length"; 2], 65_535),
    shared("max_label_value_length", Count, ["max_label_value_length"; 2], 65_535),
    shared("creation_grace", Millis, ["creation_grace_period"; 2], 0),
    shared("reject_old", Millis, ["reject_old_samples_max_age", "past_grace_period"], UNLIMITED),
    shared("max_query_range", Millis, ["max_query_length", "max_total_query_length"], UNLIMITED),
    shared("query_timeout", Millis, ["query_timeout", ""], 3_600_000),
    shared("query_bytes", Bytes, ["max_query_bytes_read", "max_fetched_chunk_bytes_per_query"], 1 << 50),
];

type ValueReader = fn(&YamlNode) -> Option<Value>;

/// The setting, the keys of Loki and Mimir, and how the value is read.
const VALUES: &[(&str, [&str; 2], ValueReader)] = &[
    ("line_truncate", ["max_line_size_truncate", ""], read_flag),
    ("discover.levels", ["discover_log_levels", ""], read_flag),
    ("discover.level_fields", ["log_level_fields", ""], read_value),
    ("discover.service_name", ["discover_service_name", ""], read_value),
    ("deletion", ["deletion_mode", ""], |mode| Some((mode.text == "filter-and-delete").into())),
    ("ha.enabled", ["", "accept_ha_samples"], read_flag),
    ("ha.cluster_label", ["", "ha_cluster_label"], read_value),
    ("ha.replica_label", ["", "ha_replica_label"], read_value),
    ("relabel", ["", "metric_relabel_configs"], read_value),
];

/// Further changes of meaning.
const NOTES: [(&str, &str); 5] = [
    ("max_query_range", "It also applies to traces."),
    ("query_bytes", "Ouro counts stored bytes, which are compressed."),
    ("max_series", "Each of the tenant's shards enforces its share."),
    ("max_tails", "Ouro counts on each querier."),
    ("deletion", "Ouro's delete requests always destroy rows, and also cover metrics and traces."),
];

impl LimitUnit {
    pub fn parse(self, text: &str) -> Option<u64> {
        let digits = text.trim_end_matches(char::is_alphabetic);
        match self {
            Count => parse_scaled(text, 1),
            // Loki's KB has 1024 bytes.
            Bytes => match text[digits.len()..].trim_end_matches(['i', 'b', 'B']) {
                "" => parse_scaled(digits, 1),
                prefix => parse_scaled(digits, model::size::unit_bytes(&format!("{prefix}iB"))?),
            },
            Millis => settings::duration::parse(text).ok()?.as_nanos().div_ceil(1_000_000).try_into().ok(),
        }
    }

    pub fn format(self, amount: u64) -> Value {
        match self {
            _ if amount == UNLIMITED => json!("unlimited"),
            Count => json!(amount),
            Bytes => json!(ByteSize(amount)),
            Millis => json!(settings::duration::format(Duration::from_millis(amount))),
        }
    }
}

/// `sides` are Loki's limits and Mimir's.
pub fn convert_keys(sides: &[OldTenantLimits<'_>; 2], section: &mut SettingsSection) -> anyhow::Result<()> {
    AMOUNTS.iter().try_for_each(|row| convert_amount(row, sides, section))?;
    for &(setting, keys, read) in VALUES {
        for (side, key) in sides.iter().zip(keys) {
            if let Some(value) = side.parse(key, read)? {
                section.set(setting, value, format!("{}\n{}", side.describe(key), note_for(setting)));
            }
        }
    }

    convert_rate("ingestion_rate", ["ingestion_rate_mb", "ingestion_rate"], sides, section)?;
    convert_rate("ingestion_burst", ["ingestion_burst_size_mb", "ingestion_burst_size"], sides, section)?;

    let [loki, mimir] = sides;
    if loki.parse("reject_old_samples", |node| parse_bool(&node.text))? == Some(false) {
        section.set("reject_old", "unlimited", loki.describe("reject_old_samples") + "\nThis also applies to metrics.");
    }
    if let Some(window) = mimir.parse("out_of_order_time_window", |node| Millis.parse(&node.text))? {
        let comment = mimir.describe("out_of_order_time_window") + "\nOuro's ruler needs at least 1h.";
        section.set("out_of_order_window", Millis.format(window.max(MIN_OUT_OF_ORDER_MILLIS)), comment);
    }
    Ok(())
}

fn convert_amount(
    row: &AmountRow,
    sides: &[OldTenantLimits<'_>; 2],
    section: &mut SettingsSection,
) -> anyhow::Result<()> {
    let mut amount = 0;
    let mut comments = Vec::new();
    let mut other_signal = None;
    for ((side, key), signal) in sides.iter().zip(row.keys).zip([Signal::Logs, Signal::Metrics]) {
        match side.parse(key, |node| row.unit.parse(&node.text))? {
            Some(0) if row.zero > 0 => {
                amount = amount.max(row.zero);
                comments.push(side.describe(key) + ", which would allow nothing here");
            }
            Some(own) => {
                amount = amount.max(own);
                comments.push(side.describe(key));
            }
            None => other_signal = Some(signal),
        }
    }
    if comments.is_empty() {
        return Ok(());
    }

    // A signal without a file may come from another system, such as Prometheus, which had no such limit.
    if row.is_shared {
        let default = default_amount(row.setting, row.unit);
        match other_signal {
            Some(signal) if amount < default => {
                comments.push(format!("That would also limit {signal}, so Ouro's default stays."));
                amount = default;
            }
            _ => comments.push("Logs and metrics share this, so the larger value counts.".into()),
        }
    }
    comments.push(note_for(row.setting).into());
    section.set(row.setting, row.unit.format(amount), comments.join("\n"));
    Ok(())
}

/// Adds Loki's MiB and Mimir's samples.
fn convert_rate(
    setting: &'static str,
    keys: [&'static str; 2],
    sides: &[OldTenantLimits<'_>; 2],
    section: &mut SettingsSection,
) -> anyhow::Result<()> {
    let mut sum = 0u64;
    let mut comment = String::new();
    for ((side, key), unit_bytes) in sides.iter().zip(keys).zip([1 << 20, SAMPLE_BYTES]) {
        let bytes = side.parse(key, |node| parse_scaled(&node.text, unit_bytes))?;
        comment.extend(bytes.map(|_| side.describe(key) + "\n"));
        sum = sum.saturating_add(bytes.unwrap_or_else(|| default_amount(setting, Bytes)));
    }

    if !comment.is_empty() {
        comment += &format!(
            "All signals share this sum. A sample counts as {SAMPLE_BYTES} bytes, and a missing part as Ouro's default."
        );
        section.set(setting, Bytes.format(sum), comment);
    }
    Ok(())
}

fn default_amount(setting: &str, unit: LimitUnit) -> u64 {
    let value = &json!(TenantLimits::default())[setting];
    value.as_u64().or_else(|| unit.parse(value.as_str()?)).unwrap_or(UNLIMITED)
}

fn note_for(setting: &str) -> &'static str {
    NOTES.iter().find(|(name, _)| *name == setting).map_or("", |(_, note)| note)
}

fn parse_scaled(text: &str, factor: u64) -> Option<u64> {
    let number = text.trim().replace('_', "").parse::<f64>().ok().filter(|number| *number >= 0.0)?;
    Some((number * factor as f64).ceil() as u64)
}

fn read_flag(node: &YamlNode) -> Option<Value> {
    parse_bool(&node.text).map(Value::Bool)
}

fn read_value(node: &YamlNode) -> Option<Value> {
    serde_json::to_value(node.to_value()).ok()
}
