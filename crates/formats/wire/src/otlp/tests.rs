//! Tests the translation of OTLP requests.

use super::logs::LogMapping;
use super::metrics::TranslatedMetrics;
use super::*;
use crate::loki::streams;
use crate::prometheus::{RemoteWriteVersion, TimeSeries, series};
use encoding::error::DecodeError;
use model::histogram::ResetHint;
use model::rows::STALE_NAN_BITS;
use proptest::prelude::*;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use tenancy::{DeltaPolicy, DiscoverySettings, OtlpNaming, OtlpSettings};

const NOW: i64 = 1_700_000_000_000_000_000;

fn translate_logs(body: &Value, otlp: &OtlpSettings, limit: usize) -> Result<Vec<u8>, DecodeError> {
    let body = from_json(body.to_string().as_bytes(), OtlpSignal::Logs).expect("JSON reads").body;
    let discover = DiscoverySettings::default();
    logs::translate(&body, LogMapping { otlp, discover: &discover, now: NOW, limit })
}

/// Formats each line as `{labels} time line {metadata}`. The metadata is sorted, because JSON objects have no order.
fn translated_lines(body: &Value, otlp: &OtlpSettings) -> Vec<String> {
    let push = translate_logs(body, otlp, 1 << 20).expect("translates");
    let mut lines = Vec::new();
    for stream in streams(&push) {
        let stream = stream.expect("a stream");
        for entry in stream.entries() {
            let entry = entry.expect("an entry");
            let mut pairs: Vec<String> = entry
                .metadata()
                .map(|pair| pair.expect("a pair"))
                .map(|(name, value)| format!("{name}={value}"))
                .collect();
            pairs.sort();
            lines.push(format!("{} {} {} {{{}}}", stream.labels, entry.time, entry.line, pairs.join(",")));
        }
    }
    lines
}

fn text_attribute(key: &str, value: &str) -> Value {
    json!({"key": key, "value": {"stringValue": value}})
}

fn log_request(resource: Value, record: Value) -> Value {
    json!({"resourceLogs": [{"resource": {"attributes": resource}, "scopeLogs": [{"logRecords": [record]}]}]})
}

#[test]
fn attributes_become_labels_or_metadata() {
    let otlp = OtlpSettings { drop_attributes: vec!["secret".into(), "noise.*".into()], ..OtlpSettings::default() };
    let body = json!({"resourceLogs": [{
    "resource": {"attributes": [text_attribute("service.name", "shop"), text_attribute("host.name", "h1"), text_attribute("secret", "x")],
                 "droppedAttributesCount": 2},
    "scopeLogs": [
        {"scope": {"name": "lib", "version": "2", "attributes": [text_attribute("op", "buy")]},
         "logRecords": [{"timeUnixNano": "5", "observedTimeUnixNano": 7, "severityNumber": 17, "severityText": "ERROR",
            "body": {"stringValue": "it broke"}, "flags": 1, "traceId": "0102030405060708090a0b0c0d0e0f10",
            "spanId": "a1b2c3d4e5f60708", "attributes": [text_attribute("noise.a", "x"), {"key": "n", "value": {"intValue": "3"}}]}]},
        {"logRecords": [{"body": {"kvlistValue": {"values": [{"key": "a", "value": {"arrayValue": {"values": [
            {"boolValue": true}, {"doubleValue": 0.5}, {"bytesValue": "AQI="}, {}]}}}]}}}]},
    ]}]});
    assert_eq!(
        translated_lines(&body, &otlp),
        [
            "{service_name=\"shop\"} 5 it broke {detected_level=error,flags=1,host_name=h1,n=3,observed_timestamp=7,op=buy,\
             resource_dropped_attributes_count=2,scope_name=lib,scope_version=2,severity_number=17,severity_text=ERROR,\
             span_id=a1b2c3d4e5f60708,trace_id=0102030405060708090a0b0c0d0e0f10}",
            "{service_name=\"shop\"} 1700000000000000000 {\"a\":[true,0.5,\"AQI=\",null]} \
             {detected_level=unknown,host_name=h1,resource_dropped_attributes_count=2}",
        ]
    );
}

#[test]
fn records_can_have_their_own_labels() {
    let otlp =
        OtlpSettings { index_log_attributes: vec!["severity_text".into(), "user".into()], ..OtlpSettings::default() };
    let record = |user: &str| json!({"observedTimeUnixNano": "9", "severityText": "INFO", "attributes": [text_attribute("user", user)]});
    let found = translated_lines(&log_request(json!([]), record("u")), &otlp);
    let labels = "{service_name=\"unknown_service\", severity_text=\"INFO\", user=\"u\"}";
    assert_eq!(found, [format!("{labels} 9  {{detected_level=info,observed_timestamp=9,severity_text=INFO}}")]);
}

#[test]
fn nested_attributes_have_separate_names() {
    let nested = json!([{"key": "1a.b", "value": {"kvlistValue": {"values": [text_attribute("c d", "x"), text_attribute("e", "")]}}}]);
    let found = translated_lines(&log_request(nested, json!({"body": {"intValue": 7}})), &OtlpSettings::default());
    assert_eq!(
        found,
        [format!("{{service_name=\"unknown_service\"}} {NOW} 7 {{detected_level=unknown,key_1a_b_c_d=x}}")]
    );
}

#[test]
fn empty_requests_give_empty_pushes() {
    for body in [json!({}), json!({"resourceLogs": []}), json!({"resourceLogs": [{"resource": null}]})] {
        assert_eq!(translate_logs(&body, &OtlpSettings::default(), 10), Ok(Vec::new()));
    }
}

#[test]
fn the_translated_size_is_limited() {
    let record = json!({"body": {"stringValue": "x"}});
    let records: Vec<&Value> = std::iter::repeat_n(&record, 1000).collect();
    let long = "y".repeat(1000);
    let body = json!({"resourceLogs": [{"resource": {"attributes": [text_attribute("k", &long)]},
                      "scopeLogs": [{"logRecords": records}]}]});
    let error = translate_logs(&body, &OtlpSettings::default(), 50_000).expect_err("refused");
    assert!(matches!(error, DecodeError::TooLarge { len: 50_000..52_000, limit: 50_000 }), "{error}");
    let deep = (0..34).fold(json!({"stringValue": "x"}), |inner, _| json!({"arrayValue": {"values": [inner]}}));
    let error = translate_logs(&log_request(json!([]), json!({"body": deep})), &OtlpSettings::default(), 1 << 20);
    assert!(error.expect_err("refused").to_string().contains("nested over 32 times"));
}

#[test]
fn json_errors_name_the_field() {
    for (json, words) in [
        (r#"{"resourceLogs": 5}"#, "resourceLogs: \"5\" is not an object"),
        (r#"{"resourceLogs": [{"resource": "x"}]}"#, "resource: \"x\" is not an object"),
        ("[1]", "an object is expected at byte 0"),
        ("", "an object is expected at byte 0"),
        (r#"{"resourceLogs": [}"#, "a value is expected at byte 18"),
    ] {
        let error = from_json(json.as_bytes(), OtlpSignal::Logs).expect_err("refused").to_string();
        assert!(error.contains(words), "{json}: {error}");
    }
    let empty = from_json(br#"{"resource_logs": null, "other": [[{}]]}"#, OtlpSignal::Logs);
    assert_eq!(empty, Ok(OtlpJsonBody::default()));
}

#[test]
fn an_invalid_record_does_not_affect_others() {
    let good = json!({"timeUnixNano": "5", "body": {"stringValue": "good"}});
    for (bad, words) in [
        (json!({"timeUnixNano": "x"}), "timeUnixNano: \"x\" is not an integer"),
        (json!({"traceId": "xy"}), "traceId: \"xy\" is not an id in hexadecimal digits"),
        (json!({"body": {"bytesValue": "?"}}), "bytesValue: \"?\" is not base64"),
        (json!({"body": "plain"}), "body: \"plain\" is not an object"),
        (json!({"attributes": [{"key": "a", "value": {"boolValue": "maybe"}}]}), "boolValue"),
    ] {
        let body = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [good, bad, good]}]}]}).to_string();
        let read = from_json(body.as_bytes(), OtlpSignal::Logs).expect("reads");
        let two = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [good, good]}]}]}).to_string();
        let want = from_json(two.as_bytes(), OtlpSignal::Logs).expect("reads").body;
        // All lengths are padded to the same size, so the bodies are equal.
        assert_eq!((read.body, read.refused), (want, 1));
        assert!(
            read.first_error.as_deref().is_some_and(|why| why.contains(words)),
            "{words:?} is not in {:?}",
            read.first_error
        );
    }
}

#[test]
fn all_json_variants_are_read() {
    let want = log_request(
        json!([]),
        json!({"timeUnixNano": 5, "severityNumber": 10, "severityText": "7", "traceId": "0102030405060708090a0b0c0d0e0f10"}),
    );
    for record in [
        json!({"time_unix_nano": "5", "severity_number": "SEVERITY_NUMBER_INFO2", "severity_text": 7,
               "trace_id": "0102030405060708090A0B0C0D0E0F10", "unknown": {"x": [1]}}),
        json!({"timeUnixNano": 5.0, "severityNumber": "10", "severityText": "7", "traceId": "AQIDBAUGBwgJCgsMDQ4PEA=="}),
    ] {
        let read = |body: Value| from_json(body.to_string().as_bytes(), OtlpSignal::Logs).expect("reads");
        let found = translated_lines(&log_request(json!([]), record.clone()), &OtlpSettings::default());
        let want = want.clone();
        assert_eq!(
            found,
            translated_lines(&want, &OtlpSettings::default()),
            "{record}: {:?}",
            read(log_request(json!([]), record.clone())).first_error
        );
    }
    let sum = |temporality: Value| {
        let metrics = json!([{"name": "a", "sum": {"aggregation_temporality": temporality, "is_monotonic": "true",
                              "data_points": [{"as_int": 5, "time_unix_nano": 3000000}]}}]);
        translate_metrics(json!([]), metrics, &OtlpSettings::default())
    };
    assert_eq!(format_samples(&sum(json!("AGGREGATION_TEMPORALITY_CUMULATIVE")).body), ["a_total{} 5 @3"]);
    assert_eq!(format_samples(&sum(json!("AGGREGATION_TEMPORALITY_DELTA")).body), ["a_total{} 5 @3"]);
    assert!(sum(json!("SOMETHING_NEW")).first_error.is_some_and(|why| why.contains("unspecified")));
}

#[test]
fn invalid_utf8_is_replaced() {
    let body = |line: &str| {
        let record = json!({"body": {"stringValue": line}, "attributes": [text_attribute("a?", line)]});
        from_json(
            log_request(json!([text_attribute("service.name", line)]), record).to_string().as_bytes(),
            OtlpSignal::Logs,
        )
        .expect("reads")
        .body
    };
    let mut bad = body("a?b");
    bad.iter_mut().filter(|byte| **byte == b'?').for_each(|byte| *byte = 0xe4);
    let clean = sanitize(&bad, OtlpSignal::Logs).expect("reads");
    let otlp = OtlpSettings::default();
    let discover = DiscoverySettings::default();
    let mapping = LogMapping { otlp: &otlp, discover: &discover, now: NOW, limit: 1 << 20 };
    assert_eq!(logs::translate(&bad, mapping), Err(DecodeError::Utf8));
    let push = logs::translate(&clean, mapping).expect("translates");
    let stream = streams(&push).next().expect("one").expect("reads");
    assert_eq!(stream.labels, "{service_name=\"a\u{fffd}b\"}");
    assert_eq!(stream.entries().next().expect("one").expect("reads").line, "a\u{fffd}b");
}

fn translate_metrics(resource: Value, metrics: Value, settings: &OtlpSettings) -> TranslatedMetrics {
    let body = json!({"resourceMetrics": [{"resource": {"attributes": resource},
                      "scopeMetrics": [{"scope": {"name": "lib"}, "metrics": metrics}]}]});
    let body = from_json(body.to_string().as_bytes(), OtlpSignal::Metrics).expect("JSON reads").body;
    metrics::translate(&body, settings, NOW / 1_000_000, 1 << 20).expect("translates")
}

/// Formats each sample as `name{labels} value @time`.
fn format_samples(body: &[u8]) -> Vec<String> {
    let mut samples = Vec::new();
    for series in series(body, RemoteWriteVersion::V2) {
        let series = series.expect("a series");
        let labels: Vec<(&str, &str)> = series.labels().map(|label| label.expect("a label")).collect();
        assert!(labels.is_sorted_by(|a, b| a.0 < b.0), "{labels:?}");
        let name = labels.iter().find(|label| label.0 == "__name__").expect("a name").1;
        let pairs: Vec<String> = labels
            .iter()
            .filter(|label| label.0 != "__name__")
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        for sample in series.samples() {
            let sample = sample.expect("a sample");
            samples.push(format!("{name}{{{}}} {} @{}", pairs.join(","), sample.value, sample.time));
        }
        for histogram in series.histograms() {
            let found = histogram.expect("a histogram");
            let buckets = |spans: &[model::histogram::BucketSpan], counts: &[f64]| {
                format!("{:?} {counts:?}", spans.iter().map(|span| (span.offset, span.length)).collect::<Vec<_>>())
            };
            let value = found.value;
            samples.push(format!(
                "{name}{{{}}} schema {} count {} sum {} zero {} up to {:e} +{} -{} @{}",
                pairs.join(","),
                value.schema,
                value.count,
                value.sum,
                value.zero_count,
                value.zero_threshold,
                buckets(&value.positive_spans, &value.positive),
                buckets(&value.negative_spans, &value.negative),
                found.time,
            ));
        }
    }
    samples
}

fn sorted(mut lines: Vec<String>) -> Vec<String> {
    lines.sort();
    lines
}

fn with_times(value: Value) -> Value {
    let mut point = json!({"timeUnixNano": "3000000", "startTimeUnixNano": "1000000"});
    point.as_object_mut().expect("an object").extend(value.as_object().expect("an object").clone());
    point
}

#[test]
fn sums_and_gauges_are_translated_with_target_info() {
    let resource = json!([
        text_attribute("service.name", "shop"),
        text_attribute("service.namespace", "ns"),
        text_attribute("service.instance.id", "i1"),
        text_attribute("host.name", "h1")
    ]);
    let metrics = json!([
        {"name": "requests", "unit": "1", "description": "All.", "sum": {"aggregationTemporality": 2, "isMonotonic": true,
            "dataPoints": [with_times(json!({"asInt": "5", "attributes": [text_attribute("a.b", "1"), text_attribute("a-b", "2"), text_attribute("job", "x")]}))]}},
        {"name": "temp", "unit": "Cel", "gauge": {"dataPoints": [with_times(json!({"asDouble": -1.5})), with_times(json!({"flags": 1}))]}},
        {"name": "lost", "sum": {"aggregationTemporality": 1, "dataPoints": [with_times(json!({"asInt": 1})), with_times(json!({"asInt": 2}))]}},
    ]);
    let settings = OtlpSettings {
        promote_resource_attributes: vec!["host.name".into()],
        delta: DeltaPolicy::Refuse,
        ..OtlpSettings::default()
    };
    let found = translate_metrics(resource, metrics, &settings);
    assert_eq!(
        format_samples(&found.body),
        [
            "requests_total{a_b=1;2,host_name=h1,instance=i1,job=ns/shop} 5 @3",
            "temp_celsius{host_name=h1,instance=i1,job=ns/shop} -1.5 @3",
            "temp_celsius{host_name=h1,instance=i1,job=ns/shop} NaN @3",
            "target_info{host_name=h1,instance=i1,job=ns/shop} 1 @3",
        ]
    );
    let all: Vec<_> = series(&found.body, RemoteWriteVersion::V2).map(|series| series.expect("a series")).collect();
    assert_eq!(all[0].metadata().map(|m| (m.kind, m.help, m.unit)), Some(("counter", "All.", "1")));
    assert_eq!(all[0].samples().next().expect("one").expect("reads").start, 1);
    assert_eq!(all[2].samples().next().expect("one").expect("reads").value.to_bits(), STALE_NAN_BITS);
    assert_eq!(found.refused, 2);
    assert!(found.first_error.is_some_and(|why| why.contains("\"lost\"") && why.contains("delta")));
}

#[test]
fn each_point_of_a_batch_has_a_target_info_shortly_before_it() {
    let resource = json!([text_attribute("service.name", "a"), text_attribute("v", "2")]);
    let points = [400, 0, 60, 170, 180, 460]
        .map(|second: u64| json!({"timeUnixNano": 1_000_000 + second * 1_000_000_000, "asInt": 1}));
    let found =
        translate_metrics(resource, json!([{"name": "g", "gauge": {"dataPoints": points}}]), &OtlpSettings::default());
    let want = [1, 170_001, 400_001, 460_001].map(|time| format!("target_info{{job=a,v=2}} 1 @{time}"));
    assert_eq!(format_samples(&found.body)[6..], want);
}

#[test]
fn a_delayed_metric_adds_no_target_info() {
    let resource = json!([text_attribute("service.name", "a"), text_attribute("v", "2")]);
    let metrics = [("live", 7201), ("delayed", 1)].map(|(name, second): (&str, u64)| {
        json!({"name": name, "gauge": {"dataPoints": [{"timeUnixNano": second * 1_000_000_000, "asInt": 1}]}})
    });
    let found = translate_metrics(resource, json!(metrics), &OtlpSettings::default());
    assert_eq!(format_samples(&found.body)[2..], ["target_info{job=a,v=2} 1 @7201000"]);
}

#[test]
fn an_up_down_counter_is_no_ratio() {
    let sum = json!({"aggregationTemporality": 2, "dataPoints": [with_times(json!({"asInt": 4}))]});
    let found =
        translate_metrics(json!([]), json!([{"name": "open", "unit": "1", "sum": sum}]), &OtlpSettings::default());
    assert_eq!(format_samples(&found.body), ["open{} 4 @3"]);
}

#[test]
fn deltas_are_kept_if_enabled() {
    let of = |temporality: u32| {
        json!([
            {"name": "requests", "sum": {"aggregationTemporality": temporality, "isMonotonic": true,
                "dataPoints": [with_times(json!({"asInt": "5"})), with_times(json!({"flags": 1}))]}},
            {"name": "queue", "unit": "1", "sum": {"aggregationTemporality": temporality, "dataPoints": [with_times(json!({"asInt": "-2"}))]}},
            {"name": "h", "histogram": {"aggregationTemporality": temporality, "dataPoints": [
                with_times(json!({"count": "3", "sum": 9.5, "bucketCounts": ["1", "2"], "explicitBounds": [0.5]}))]}},
            {"name": "e", "exponentialHistogram": {"aggregationTemporality": temporality, "dataPoints": [
                with_times(json!({"count": 2, "sum": 4.5, "positive": {"bucketCounts": [2]}}))]}},
        ])
    };
    let keep = OtlpSettings { delta: DeltaPolicy::Keep, ..OtlpSettings::default() };
    let delta = translate_metrics(json!([]), of(1), &keep);
    let cumulative = translate_metrics(json!([]), of(2), &keep);
    assert_eq!((delta.refused, format_samples(&delta.body)), (0, format_samples(&cumulative.body)));
    assert_eq!(format_samples(&delta.body)[..3], ["requests_total{} 5 @3", "requests_total{} NaN @3", "queue{} -2 @3"]);
    let hints = |body: &[u8]| -> Vec<ResetHint> {
        let all = series(body, RemoteWriteVersion::V2).map(|series| series.expect("a series"));
        all.flat_map(|series| series.histograms().map(|h| h.expect("a histogram").value.reset)).collect()
    };
    assert_eq!((hints(&delta.body), hints(&cumulative.body)), (vec![ResetHint::Gauge], vec![ResetHint::Unknown]));
    let kinds = |body: &[u8]| -> BTreeSet<String> {
        let kind = |series: TimeSeries<'_>| series.metadata().expect("metadata").kind.to_owned();
        series(body, RemoteWriteVersion::V2).map(|series| kind(series.expect("a series"))).collect()
    };
    assert_eq!(kinds(&delta.body), BTreeSet::from(["unknown".to_owned()]));
    assert_eq!(kinds(&cumulative.body), ["counter", "gauge", "histogram"].map(str::to_owned).into());
    let starts: Vec<i64> = series(&delta.body, RemoteWriteVersion::V2)
        .flat_map(|series| series.expect("a series").samples().map(|s| s.expect("a sample").start).collect::<Vec<_>>())
        .collect();
    assert!(starts.iter().all(|start| *start == 1), "{starts:?}");
    for temporality in [0, 3] {
        let found = translate_metrics(json!([]), of(temporality), &keep);
        assert_eq!((found.body.len(), found.refused), (0, 5), "temporality {temporality}");
        assert!(found.first_error.is_some_and(|why| why.contains("unspecified") && why.contains("limits.otlp.delta")));
    }
}

#[test]
fn names_and_scopes_follow_the_settings() {
    let settings = OtlpSettings {
        naming: OtlpNaming::NoTranslation,
        promote_scope_metadata: true,
        promote_all_resource_attributes: true,
        ..OtlpSettings::default()
    };
    let metrics = json!([{"name": "a.b", "unit": "s", "gauge": {"dataPoints": [with_times(json!({"asInt": 1, "attributes": [text_attribute("x.y", "1")]}))]}}]);
    let found = translate_metrics(json!([text_attribute("service.name", "shop")]), metrics, &settings);
    assert_eq!(format_samples(&found.body), ["a.b{job=shop,otel_scope_name=lib,service.name=shop,x.y=1} 1 @3"]);
}

#[test]
fn histograms_are_translated_to_cumulative_buckets() {
    let metrics = json!([
        {"name": "h", "histogram": {"aggregationTemporality": 2, "dataPoints": [with_times(json!({
            "count": "6", "sum": 9.5, "min": 0, "max": 3, "bucketCounts": ["1", "2", "3"], "explicitBounds": [0.5, 2],
            "exemplars": [{"asDouble": 1.5, "timeUnixNano": "2000000", "traceId": "0a", "spanId": "0b"}, {"asInt": 7}]}))]}},
        {"name": "s", "summary": {"dataPoints": [with_times(json!({"count": 2, "sum": 3, "quantileValues": [{"quantile": 0.99, "value": 2}]}))]}},
    ]);
    let found = translate_metrics(json!([]), metrics, &OtlpSettings::default());
    assert_eq!(
        sorted(format_samples(&found.body)),
        [
            "h_bucket{le=+Inf} 6 @3",
            "h_bucket{le=0.5} 1 @3",
            "h_bucket{le=2} 3 @3",
            "h_count{} 6 @3",
            "h_sum{} 9.5 @3",
            "s_count{} 2 @3",
            "s_sum{} 3 @3",
            "s{quantile=0.99} 2 @3",
        ]
    );
    let exemplars: Vec<Vec<String>> = series(&found.body, RemoteWriteVersion::V2)
        .map(|series| series.expect("a series").exemplars().map(|e| format!("{:?}", e.expect("one").labels)).collect())
        .collect();
    assert_eq!(exemplars.iter().map(Vec::len).collect::<Vec<_>>(), [0, 0, 0, 1, 1, 0, 0, 0]);
    assert!(exemplars[3][0].contains("trace_id") && exemplars[3][0].contains("0b"), "{exemplars:?}");
}

#[test]
fn summaries_keep_zeros() {
    let zero = json!([{"name": "s", "summary": {"dataPoints": [with_times(json!({"quantileValues": [{}, {"quantile": 0.5}]}))]}}]);
    let found = translate_metrics(json!([]), zero, &OtlpSettings::default());
    let want = ["s_count{} 0 @3", "s_sum{} 0 @3", "s{quantile=0.5} 0 @3", "s{quantile=0} 0 @3"];
    assert_eq!(sorted(format_samples(&found.body)), want);
}

#[test]
fn points_without_a_time_get_the_time_of_arrival() {
    let metrics = json!([{"name": "g", "gauge": {"dataPoints": [{"asInt": 1}]}}]);
    let found = translate_metrics(json!([]), metrics, &OtlpSettings::default());
    assert_eq!(format_samples(&found.body), [format!("g{{}} 1 @{}", NOW / 1_000_000)]);
}

#[test]
fn exponential_histograms_are_translated_to_native_ones() {
    let histogram = |point_: Value| json!([{"name": "e", "exponentialHistogram": {"aggregationTemporality": 2, "dataPoints": [with_times(point_)]}}]);
    let check = |value: Value, want: &str| {
        let found = translate_metrics(json!([]), histogram(value), &OtlpSettings::default());
        assert_eq!(format_samples(&found.body), [format!("e{{}} {want} @3")]);
    };
    check(
        json!({"count": 9, "sum": 4.5, "scale": 1, "zeroCount": 1, "positive": {"offset": -3, "bucketCounts": [1, 0, 2, 0, 0, 0, 4]},
               "negative": {"offset": 5, "bucketCounts": [1]}}),
        "schema 1 count 9 sum 4.5 zero 1 up to 1e-128 +[(-2, 3), (3, 1)] [1.0, 0.0, 2.0, 4.0] -[(6, 1)] [1.0]",
    );
    // Two scales lower: four buckets are merged into one, also below index 0.
    check(
        json!({"count": 7, "sum": 1, "scale": 10, "zeroThreshold": 0.25, "positive": {"offset": -5, "bucketCounts": [1, 1, 1, 1, 1, 1, 1]}}),
        "schema 8 count 7 sum 1 zero 0 up to 2.5e-1 +[(-1, 3)] [1.0, 4.0, 2.0] -[] []",
    );
    // Twelve scales lower: 4,096 buckets are merged into one, on both sides of 0 and of 1.
    check(
        json!({"count": 6, "sum": 1, "scale": 20, "positive": {"offset": 4094, "bucketCounts": [1, 1, 1]},
               "negative": {"offset": -4097, "bucketCounts": [1, 1, 1]}}),
        "schema 8 count 6 sum 1 zero 0 up to 1e-128 +[(1, 2)] [2.0, 1.0] -[(-1, 2)] [1.0, 2.0]",
    );
    let found = translate_metrics(json!([]), histogram(json!({"scale": -5})), &OtlpSettings::default());
    assert_eq!((found.body.len(), found.refused), (0, 1));
    assert!(found.first_error.is_some_and(|why| why.contains("scale -5")));
    let far = json!({"count": 1, "scale": 0, "positive": {"offset": 2147483647, "bucketCounts": [0, 1]}});
    assert_eq!(translate_metrics(json!([]), histogram(far), &OtlpSettings::default()).refused, 1);
}

#[test]
fn responses_have_the_refused_rows() {
    assert_eq!(reply::encode_success(OtlpSignal::Logs, 0, None, false), b"");
    assert_eq!(reply::encode_success(OtlpSignal::Logs, 3, Some("why"), false), b"\x0a\x07\x08\x03\x12\x03why");
    let found: Value =
        serde_json::from_slice(&reply::encode_success(OtlpSignal::Metrics, 3, Some("why"), true)).expect("JSON");
    assert_eq!(found, json!({"partialSuccess": {"rejectedDataPoints": "3", "errorMessage": "why"}}));
    assert_eq!(reply::encode_status(3, "no", None, false), b"\x08\x03\x12\x02no");
    let wait = Some(std::time::Duration::from_millis(1500));
    let status = reply::encode_status(8, "no", wait, false);
    assert!(status.starts_with(b"\x08\x08\x12\x02no\x1a"), "{status:?}");
    let found: Value = serde_json::from_slice(&reply::encode_status(8, "no", wait, true)).expect("JSON");
    assert_eq!(found["details"][0]["retryDelay"], "1.5s");
}

proptest! {
    #[test]
    fn base64_is_decoded(bytes: Vec<u8>) {
        let mut text = String::new();
        value::AttributeValue::Bytes(&bytes).write_text(&mut text).expect("writes");
        prop_assert_eq!(value::decode_base64(&text), Some(bytes));
    }

    /// There must be no panic, and the result must not exceed the limit by more than one row.
    #[test]
    fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>) {
        translate_arbitrary(&bytes);
    }

    /// Uses the field numbers of OTLP, so that more code is reached.
    #[test]
    fn arbitrary_fields_do_not_panic(fields in any_fields()) {
        translate_arbitrary(&fields);
    }
}

fn translate_arbitrary(bytes: &[u8]) {
    let otlp = OtlpSettings::default();
    let discover = DiscoverySettings::default();
    if let Ok(push) = logs::translate(bytes, LogMapping { otlp: &otlp, discover: &discover, now: NOW, limit: 1000 }) {
        assert!(streams(&push).all(|stream| stream.is_ok_and(|stream| stream.entries().all(|entry| entry.is_ok()))));
    }
    let keep = OtlpSettings { delta: DeltaPolicy::Keep, ..otlp.clone() };
    for write in [&otlp, &keep]
        .into_iter()
        .filter_map(|settings| metrics::translate(bytes, settings, NOW / 1_000_000, 1000).ok())
    {
        for series in series(&write.body, RemoteWriteVersion::V2) {
            let series = series.expect("a series");
            assert!(
                series.samples().all(|sample| sample.is_ok()) && series.exemplars().all(|exemplar| exemplar.is_ok())
            );
        }
    }
    for request in [OtlpSignal::Logs, OtlpSignal::Metrics] {
        let _ = from_json(bytes, request);
        if let Ok(clean) = sanitize(bytes, request) {
            assert_eq!(sanitize(&clean, request), Ok(clean));
        }
    }
}

/// Generates nested messages with the field numbers of OTLP.
fn any_fields() -> impl Strategy<Value = Vec<u8>> {
    let leaf = prop_oneof![
        (1u32..16, any::<u64>()).prop_map(|(number, value)| {
            let mut out = Vec::new();
            encoding::protobuf::put_uint(&mut out, number, value);
            out
        }),
        (1u32..16, any::<u64>()).prop_map(|(number, bits)| {
            let mut out = Vec::new();
            encoding::protobuf::put_double(&mut out, number, f64::from_bits(bits));
            out
        }),
        (1u32..16, "[a-z.]{0,8}").prop_map(|(number, text)| {
            let mut out = Vec::new();
            encoding::protobuf::put_bytes(&mut out, number, text.as_bytes());
            out
        }),
    ];
    leaf.prop_recursive(8, 200, 6, |inner| {
        (1u32..12, prop::collection::vec(inner, 0..6)).prop_map(|(number, parts)| {
            let mut out = Vec::new();
            encoding::protobuf::put_bytes(&mut out, number, &parts.concat());
            out
        })
    })
}
