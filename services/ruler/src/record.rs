//! Parses the results of queries and encodes series for remote write.

use crate::error::RulerError;
use crate::group::RuleSpec;
use encoding::error::DecodeError;
use encoding::protobuf::put_bytes;
use model::histogram::ResetHint;
use model::{Histogram, Labels, LabelsBuilder, labels::METRIC_NAME, rows::STALE_NAN_BITS};
use serde::Deserialize;
use std::collections::{BTreeMap, HashSet};
use wire::prometheus::write::{put_histogram, put_labels, put_sample};
use wire::prometheus::{RemoteWriteVersion, TimeSeries};

/// The maximum number of series per push, far below the limits of distributors.
pub const MAX_SERIES_PER_PUSH: usize = 2000;

/// The JSON answer to a range query. Only label sets are read.
#[derive(Debug, Deserialize)]
struct RangeQueryAnswer {
    data: RangeData,
}

#[derive(Debug, Deserialize)]
struct RangeData {
    #[serde(rename = "resultType")]
    _result_type: RangeResultType,
    result: Vec<AnswerSeries>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum RangeResultType {
    Matrix,
}

#[derive(Debug, Deserialize)]
struct AnswerSeries {
    metric: BTreeMap<String, String>,
}

/// The value of a series at the time of an evaluation.
#[derive(Debug, Clone, PartialEq)]
pub enum RecordedValue {
    Float(f64),
    Histogram(Box<Histogram>),
}

impl RecordedValue {
    pub fn as_float(&self) -> Option<f64> {
        if let RecordedValue::Float(value) = self { Some(*value) } else { None }
    }

    /// Returns a stale marker. It ends series of floats and of histograms.
    pub fn stale() -> RecordedValue {
        RecordedValue::Float(f64::from_bits(STALE_NAN_BITS))
    }
}

/// A series of a result: labels and value.
pub type LabeledSample<V = f64> = (BTreeMap<String, String>, V);

/// Parses the result of an instant query, a `prometheus.QueryResult`. Histograms that cannot be stored, such as those
/// with negative buckets, are omitted.
pub fn parse_samples(answer: &[u8]) -> Result<Vec<LabeledSample<RecordedValue>>, RulerError> {
    let unreadable = |error: DecodeError| RulerError::InvalidAnswer(error.to_string());
    let mut found = Vec::new();
    for series in wire::prometheus::series(answer, RemoteWriteVersion::V1) {
        let series = series.map_err(unreadable)?;
        let pairs = series.labels().map(|pair| pair.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let metric = pairs.collect::<Result<BTreeMap<_, _>, _>>().map_err(unreadable)?;
        match first_value(&series) {
            Some(Err(DecodeError::Histogram { why })) => {
                tracing::warn!(why, ?metric, "invalid histogram not recorded");
            }
            Some(value) => found.push((metric, value.map_err(unreadable)?)),
            None => return Err(RulerError::InvalidAnswer("a series has no value".into())),
        }
    }
    Ok(found)
}

fn first_value(series: &TimeSeries<'_>) -> Option<Result<RecordedValue, DecodeError>> {
    let floats = series.samples().map(|sample| Ok(RecordedValue::Float(sample?.value)));
    let histograms = series.histograms().map(|sample| {
        let mut value = sample?.value;
        // The reset hint refers to the previous sample of the source, not to that of the recorded series.
        if value.reset != ResetHint::Gauge {
            value.reset = ResetHint::Unknown;
        }
        Ok(RecordedValue::Histogram(Box::new(value)))
    });
    floats.chain(histograms).next()
}

/// Parses the label sets of a range query's result.
pub fn parse_label_sets(answer: &[u8]) -> Result<Vec<BTreeMap<String, String>>, RulerError> {
    let answer: RangeQueryAnswer =
        serde_json::from_slice(answer).map_err(|e| RulerError::InvalidAnswer(e.to_string()))?;
    Ok(answer.data.result.into_iter().map(|element| element.metric).collect())
}

/// Returns the labels of the recorded series for a label set of the result.
pub fn recorded_labels(rule: &RuleSpec, metric: &BTreeMap<String, String>) -> Labels {
    let mut labels = LabelsBuilder::default();
    for (name, value) in metric.iter().chain(&rule.labels) {
        labels.set(name.as_str(), value.as_str());
    }
    labels.set(METRIC_NAME, rule.name.as_str());
    labels.build()
}

/// Returns the series of a recording rule. `limit` is zero for no limit.
pub fn recorded_series(
    rule: &RuleSpec,
    found: Vec<LabeledSample<RecordedValue>>,
    limit: usize,
) -> Result<Vec<(Labels, RecordedValue)>, RulerError> {
    let series: Vec<_> = found.into_iter().map(|(metric, value)| (recorded_labels(rule, &metric), value)).collect();
    if series.iter().map(|(labels, _)| labels).collect::<HashSet<_>>().len() != series.len() {
        return Err(RulerError::DuplicateSeries("rule"));
    }
    check_limit(series.len(), limit, "series")?;
    Ok(series)
}

/// Checks the limit of a group, which is zero for no limit.
pub fn check_limit(found: usize, limit: usize, what: &'static str) -> Result<(), RulerError> {
    if limit > 0 && found > limit { Err(RulerError::OverLimit { limit, found, what }) } else { Ok(()) }
}

/// Encodes an uncompressed body of remote write 1.0. `time` is in Unix milliseconds.
pub fn encode_push(series: &[(Labels, RecordedValue)], time: i64) -> Vec<u8> {
    let mut request = Vec::new();
    let mut message = Vec::new();
    for (labels, value) in series {
        message.clear();
        put_labels(&mut message, labels);
        match value {
            RecordedValue::Float(value) => put_sample(&mut message, time, *value),
            RecordedValue::Histogram(value) => put_histogram(&mut message, time, value),
        }
        put_bytes(&mut request, 1, &message);
    }
    request
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::histogram::BucketSpan;

    fn rule() -> RuleSpec {
        let labels = BTreeMap::from([("tier".into(), "a".into()), ("gone".into(), String::new())]);
        RuleSpec {
            name: "job:up:sum".into(),
            expr: String::new(),
            language: model::RuleLanguage::PromQl,
            printed_expr: String::new(),
            reads: crate::group::ReadMetrics::Any,
            labels,
            alerting: None,
        }
    }

    fn histogram(count: f64, reset: ResetHint) -> RecordedValue {
        let positive_spans = vec![BucketSpan { offset: 1, length: 1 }];
        let value = Histogram { count, sum: 9.0, reset, positive_spans, positive: vec![count], ..Histogram::default() };
        RecordedValue::Histogram(Box::new(value))
    }

    /// Results of instant queries have the same format as remote write bodies.
    fn answer(series: &[(&[(&str, &str)], RecordedValue)]) -> Vec<u8> {
        let series: Vec<_> =
            series.iter().map(|(pairs, value)| (Labels::from_pairs(pairs.iter().copied()), value.clone())).collect();
        encode_push(&series, 1500)
    }

    #[test]
    fn recorded_series_have_the_rules_name_and_labels() {
        let answer = answer(&[
            (&[("__name__", "up"), ("job", "x"), ("gone", "y")], RecordedValue::Float(3.0)),
            (&[("job", "h")], histogram(2.5, ResetHint::Gauge)),
            (&[("job", "resets")], histogram(2.5, ResetHint::Yes)),
            (&[("job", "bad")], histogram(-1.0, ResetHint::Unknown)),
            (&[], RecordedValue::Float(f64::INFINITY)),
        ]);
        let recorded = recorded_series(&rule(), parse_samples(&answer).expect("reads"), 4).expect("makes");
        let series = |pairs: &str| format!(r#"{{__name__="job:up:sum", {pairs}tier="a"}}"#);
        let found: Vec<_> = recorded.into_iter().map(|(labels, value)| (labels.to_string(), value)).collect();
        assert_eq!(
            found,
            [
                (series(r#"job="x", "#), RecordedValue::Float(3.0)),
                (series(r#"job="h", "#), histogram(2.5, ResetHint::Gauge)),
                (series(r#"job="resets", "#), histogram(2.5, ResetHint::Unknown)),
                (series(""), RecordedValue::Float(f64::INFINITY)),
            ]
        );
        let matrix = br#"{"data":{"resultType":"matrix","result":[{"metric":{"a":"b"},"values":[[1,"2"]]},
            {"metric":{"h":"b"},"histograms":[[1,{"count":"2","sum":"1","buckets":[[0,"1","2","2"]]}]]}]}}"#;
        assert_eq!(parse_label_sets(matrix).expect("reads").len(), 2);
        let vector = br#"{"data":{"resultType":"vector","result":[]}}"#;
        assert!(parse_label_sets(b"{}").is_err() && parse_label_sets(vector).is_err());
        for bad in [&b"{}"[..], &[0x0a], &[0x0a, 0], &[0x0a, 2, 0x12, 9]] {
            assert!(matches!(parse_samples(bad), Err(RulerError::InvalidAnswer(_))), "{bad:?}");
        }
    }

    #[test]
    fn limits_and_duplicates_are_errors() {
        let of = |name: &str| (BTreeMap::from([("__name__".to_owned(), name.to_owned())]), RecordedValue::Float(1.0));
        let twice = recorded_series(&rule(), vec![of("a"), of("b")], 0);
        assert!(matches!(twice, Err(RulerError::DuplicateSeries(_))), "only the name differs");
        let two = vec![of("a"), (BTreeMap::from([("l".to_owned(), "1".to_owned())]), RecordedValue::Float(1.0))];
        assert!(matches!(
            recorded_series(&rule(), two.clone(), 1),
            Err(RulerError::OverLimit { limit: 1, found: 2, .. })
        ));
        assert_eq!(recorded_series(&rule(), two, 2).expect("makes").len(), 2);
    }
}
