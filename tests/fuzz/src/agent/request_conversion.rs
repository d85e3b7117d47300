//! Converts a request as the pipelines of a receiver do: through actions, into OTLP, lines or series.

use agent_core::config::ConfigFile;
use agent_sources::receivers::ReceiverOutput;
use agent_sources::receivers::parsers::ConvertedRows;
use encoding::protobuf::ProtobufFields;
use model::Labels;
use std::sync::LazyLock;
use wire::otlp::{OtlpSignal, from_json, sanitize};

pub const SEEDS: &[&[u8]] = &[
    b"\n\x16\x12\x14\x12\x12*\x06\n\x04line2\x08\n\x01a\x12\x03\n\x01b",
    b"\n\x1a\n\x07{a=\"b\"}\x12\x0f\n\x02\x08\x01\x12\x01x\x1a\x06\n\x01k\x12\x01v",
    b"\n\x10\n\x06\n\x01a\x12\x01b\x12\x02\x10\x01\x1a\x00\x22\x00",
    br#"{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"intValue":1}}]},"scopeLogs":[{
      "scope":{"name":"s"},"logRecords":[{"severityNumber":9,"spanId":"00000000000000ab",
      "body":{"kvlistValue":{"values":[{"key":"<","value":{"arrayValue":{"values":[{"doubleValue":1.5},{}]}}}]}},
      "attributes":[{"key":"a","value":{"bytesValue":"YQ=="}},{"key":"loki.tenant","value":{"stringValue":"a"}}]}]}]}]}"#,
    br#"{"resourceMetrics":[{"scopeMetrics":[{"scope":{"name":"s"},"metrics":[
      {"name":"g","unit":"1","gauge":{"dataPoints":[{"asInt":1,"exemplars":[{"asInt":1,"spanId":"00000000000000ab"}]}]}},
      {"name":"h","histogram":{"aggregationTemporality":2,"dataPoints":[{"bucketCounts":[1,2],"explicitBounds":[1]}]}},
      {"name":"e","exponentialHistogram":{"aggregationTemporality":2,"dataPoints":[{"positive":{"bucketCounts":[1]}}]}},
      {"name":"s","summary":{"dataPoints":[{"quantileValues":[{"quantile":1}]}]}}]}]}]}"#,
];

/// Deleting `loki.format` makes each line JSON.
const ACTIONS: &str = "attributes: [{action: insert, key: a, number_value: 1, resource: true},
    {action: upsert, key: b, from_attribute: a}, {action: update, key: a, from_resource: service.name},
    {action: insert, key: loki.attribute.labels, value: [b]},
    {action: delete, key: loki.format}, {action: delete, key: loki.format, resource: true}]";
const PIPELINES: [(Option<OtlpSignal>, &str); 7] = [
    (Some(OtlpSignal::Logs), "signal: logs"),
    (Some(OtlpSignal::Metrics), "signal: metrics"),
    (Some(OtlpSignal::Traces), "signal: traces"),
    (Some(OtlpSignal::Logs), "signal: logs, logs: [job_name: a]"),
    (Some(OtlpSignal::Metrics), "signal: metrics, remote_write: [], series: {resource_to_telemetry_conversion: true}"),
    (None, "signal: prometheus, remote_write: []"),
    (None, "signal: loki, logs: [job_name: a]"),
];

static OUTPUTS: LazyLock<Vec<(Option<OtlpSignal>, ReceiverOutput)>> = LazyLock::new(|| {
    let mut outputs = Vec::new();
    for (signal, keys) in PIPELINES {
        let actions = if signal.is_some() { ACTIONS } else { "" };
        let file = ConfigFile::parse("pipeline.yaml", &format!("{{{keys}, {actions}}}"));
        outputs.push((signal, ReceiverOutput::read(&file.root())));
        assert_eq!(file.finish(), []);
    }
    outputs
});

/// The input is protobuf, or OTLP's JSON.
pub fn run(data: &[u8]) {
    for (signal, output) in OUTPUTS.iter() {
        let json = signal.and_then(|signal| from_json(data, signal).ok());
        let request = json.map_or_else(|| data.to_vec(), |json| json.body);
        let sender_name = (*signal == Some(OtlpSignal::Metrics)).then_some("host");

        match (output.convert_protobuf(request, sender_name, &Labels::from_pairs([("site", "a")])), signal) {
            (Ok(ConvertedRows::Otlp(edited)), Some(signal)) => assert!(sanitize(&edited, *signal).is_ok()),
            (Ok(ConvertedRows::Lines(lines)), Some(_)) => {
                for line in lines {
                    assert!(serde_json::from_slice::<serde_json::Value>(line.text.as_bytes()).is_ok(), "{}", line.text);
                }
            }
            (Ok(ConvertedRows::Series(converted)), _) => {
                for field in ProtobufFields::new(&converted.series.concat()) {
                    let mut series = field.and_then(|field| field.message()).expect("a series is a message");
                    assert!(series.all(|part| part.is_ok()));
                }
            }
            _ => {}
        }
    }
}
