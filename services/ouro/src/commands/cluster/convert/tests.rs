//! Converted limits pass the server's check, and keep each row at least as long as before.

use super::*;
use logql::LogqlExpr;
use model::{Labels, Matcher, Signal};
use proptest::prelude::*;
use serde_json::json;
use settings::yaml::{self, YamlLimits};
use tenancy::LimitTable;

const SELECTORS: [&str; 6] =
    [r#"{a="1"}"#, r#"{a="2"}"#, r#"{b="1"}"#, r#"{a="1",b!="2"}"#, r#"{a=~"1|2"}"#, r#"{b=~".+",a!~"2"}"#];

/// An index into `SELECTORS`, a priority, and days.
type ModelRule = (usize, u8, u64);

/// The texts are Loki's file and overrides, and Mimir's. An empty one is not given.
fn convert(texts: [&str; 4]) -> anyhow::Result<String> {
    let [loki, loki_overrides, mimir, mimir_overrides] =
        texts.map(|text| (!text.is_empty()).then(|| yaml::parse(text, YamlLimits::FILE).unwrap()));
    convert_limits(
        &OldLimits::new(OldSystem::Loki, loki, loki_overrides)?,
        &OldLimits::new(OldSystem::Mimir, mimir, mimir_overrides)?,
    )
}

fn limits_of(text: &str, tenant: &str) -> TenantLimits {
    TenantLimits::clone(
        &LimitTable::new(&check_settings(text).expect(text)).tenant_limits(&TenantId::new(tenant).unwrap()),
    )
}

fn matches(selector: &str, stream: &Labels) -> bool {
    matches!(logql::parse(selector).unwrap(), LogqlExpr::Log(log) if Matcher::all_match(&log.matchers, stream))
}

fn limits_json((days, rules): &(Option<u64>, Option<Vec<ModelRule>>)) -> Value {
    let rule = |(selector, priority, days): &ModelRule| json!({"selector": SELECTORS[*selector], "priority": priority, "period": format!("{days}d")});
    let rules = rules.as_ref().map(|rules| Vec::from_iter(rules.iter().map(rule)));
    json!({"retention_period": days.map(|days| format!("{days}d")), "retention_stream": rules})
}

proptest! {
    #[test]
    fn no_stream_expires_earlier(
        [global, own] in prop::array::uniform2((
            prop::option::of(0..6u64),
            prop::option::of(prop::collection::vec((0..SELECTORS.len(), 0..3u8, 1..9u64), 0..4)),
        )),
        is_enabled in prop::bool::weighted(0.9),
    ) {
        let config = json!({"limits_config": limits_json(&global), "compactor": {"retention_enabled": is_enabled}});
        let overrides = json!({"overrides": {"t": limits_json(&own)}});
        let text = convert([&yaml::to_string(&config), &yaml::to_string(&overrides), "", ""]).unwrap();

        for (tenant, own) in [("t", &own), ("other", &(None, None))] {
            let retention = limits_of(&text, tenant).retention;
            for (a, b) in ["", "1", "2"].into_iter().flat_map(|a| ["", "1", "2"].map(|b| (a, b))) {
                let stream = Labels::from_pairs([("a", a), ("b", b), ("service_name", "s")]);
                let shorter = retention.shorter.iter().filter(|entry| matches(entry.selector().unwrap().1, &stream));
                let kept = shorter.map(|entry| entry.keep).chain(retention.period(Signal::Logs)).min();
                let kept = kept.map_or(u64::MAX, |kept| kept.as_secs() / 86_400);

                let choose = |rules: &Option<Vec<ModelRule>>| {
                    let matching = rules.iter().flatten().filter(|rule| matches(SELECTORS[rule.0], &stream));
                    matching.map(|&(_, priority, days)| (priority, days)).max().map(|(_, days)| days)
                };
                let days = |chosen: Option<u64>| {
                    chosen.or(own.0).or(global.0).filter(|days| is_enabled && *days > 0).unwrap_or(u64::MAX)
                };
                let with_both_lists = days(choose(&own.1).or(choose(&global.1)));
                if own.1.is_some() && global.1.is_some() {
                    prop_assert!(kept >= with_both_lists.max(days(choose(&own.1))), "{a},{b}: {text}");
                } else {
                    prop_assert_eq!(kept, with_both_lists, "{},{}: {}", a, b, text);
                }
            }
        }
    }
}

#[test]
fn keys_keep_their_meaning_or_have_a_comment() {
    let text = convert([
        "{auth_enabled: false, limits_config: {ingestion_rate_mb: 1.5, max_line_size: 1MB, max_query_length: 721h, \
         max_label_names_per_series: 50, per_stream_rate_limit: 3M}}",
        "overrides: {fake: {max_line_size: 0}}",
        "limits: {max_global_series_per_user: 1e6, max_label_names_per_series: 30, compactor_blocks_retention_period: 1y}",
        "overrides: {t: {ingestion_rate: 1024, max_global_series_per_user: 0, compactor_blocks_retention_period: 0}}",
    ])
    .unwrap();
    assert!(text.contains("# Loki's per_stream_rate_limit is left out"), "{text}");

    let other = limits_of(&text, "other");
    assert_eq!((other.ingestion_rate, other.max_query_range, other.max_series), (None, None, Some(1_000_000)));
    assert_eq!((other.max_line_size.0, other.max_label_names), (1 << 20, 50));
    assert_eq!(other.retention.period(Signal::Metrics).unwrap().as_secs(), 365 * 86_400);
    let own = limits_of(&text, "t");
    assert_eq!(
        (own.ingestion_rate.unwrap().0, own.max_series, own.retention.period(Signal::Metrics)),
        (2 << 20, None, None)
    );
    assert_eq!(limits_of(&text, "anonymous").max_line_size.0, 8 << 20);
}

#[test]
fn the_file_of_one_system_does_not_limit_the_other_signal() {
    let both = "max_label_names_per_series: 15, max_label_name_length: 9, max_label_value_length: 9, \
                creation_grace_period: 1m";
    let loki = format!(
        "{{{both}, max_query_length: 721h, reject_old_samples_max_age: 1w, query_timeout: 1m, \
         max_query_bytes_read: 1GB, ingestion_rate_mb: 4}}"
    );
    let mimir = format!(
        "{{{both}, max_total_query_length: 1d, past_grace_period: 1h, max_fetched_chunk_bytes_per_query: 9, \
         ingestion_rate: 9}}"
    );

    for (files, other) in [
        ([&*format!("limits_config: {loki}"), "", "", ""], "metrics"),
        (["limits_config: {}", &format!("overrides: {{t: {loki}}}"), "", ""], "metrics"),
        (["", "", &format!("limits: {mimir}"), ""], "logs"),
        (["", "", "limits: {}", &format!("overrides: {{t: {mimir}}}")], "logs"),
    ] {
        let text = convert(files).unwrap();
        assert_eq!(json!(limits_of(&text, "t")), json!(TenantLimits::default()), "{text}");
        assert!(text.contains(&format!("would also limit {other}")) && !text.contains("left out"), "{text}");
    }

    let text = convert(["limits_config: {max_label_names_per_series: 99}", "", "", ""]).unwrap();
    assert_eq!(limits_of(&text, "t").max_label_names, 99);
}

#[test]
fn files_with_default_limits_are_taken() {
    let text = convert(["schema_config: {configs: []}", "", "blocks_storage: {backend: s3}", ""]).unwrap();
    assert_eq!(json!(limits_of(&text, "t")), json!(TenantLimits::default()), "{text}");
}

#[test]
fn files_that_may_hide_a_longer_retention_are_refused() {
    for (config, overrides, expected) in [
        ("loki: {limits_config: {}}", "", "has no `limits_config`"),
        ("{limits_config: {}, runtime_config: {file: a}}", "", "--loki-overrides"),
        ("limits_config: {}", "data: {}", "has no `overrides`"),
        ("limits_config: {}", "overrides: {t: {retention_period: '${DAYS}'}}", "of t: line 1: cannot convert"),
        ("limits_config: {retention_stream: [{selector: a, period: 9d}]}", "", "retention_stream"),
    ] {
        let error = format!("{:#}", convert([config, overrides, "", ""]).unwrap_err());
        assert!(error.contains(expected), "{error}");
    }
}
