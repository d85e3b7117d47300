//! Log lines from the responses of Loki's API.

use crate::http::parse_response;
use anyhow::Context;
use model::Labels;
use parquet::data_type::ByteArray;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Names and values, sorted by name.
pub type ByteArrayPairs = Arc<[(ByteArray, ByteArray)]>;

#[derive(Debug, Clone)]
pub struct ExportedLine {
    /// Unix nanoseconds.
    pub time: i64,
    text: ByteArray,
    /// Stream labels.
    pub labels: ByteArrayPairs,
    structured_metadata: ByteArrayPairs,
    /// Labels that pipeline stages extracted.
    parsed: ByteArrayPairs,
}

impl ExportedLine {
    pub fn text(&self) -> &str {
        self.text.as_utf8().unwrap_or_default()
    }

    pub fn stream(&self) -> Labels {
        to_labels(self.labels.iter())
    }

    /// Includes the parsed labels.
    pub fn metadata(&self) -> Labels {
        to_labels(self.structured_metadata.iter().chain(&*self.parsed))
    }

    /// Estimates its size between Loki's components. There, each line can be a stream, whose labels repeat its own.
    pub fn message_bytes(&self) -> usize {
        let own_bytes = pair_bytes(&self.structured_metadata) + pair_bytes(&self.parsed);
        self.text.len() + pair_bytes(&self.labels) + 2 * own_bytes + 32
    }
}

fn pair_bytes(pairs: &ByteArrayPairs) -> usize {
    pairs.iter().map(|(name, value)| name.len() + value.len() + 6).sum()
}

fn to_labels<'p>(pairs: impl Iterator<Item = &'p (ByteArray, ByteArray)> + Clone) -> Labels {
    let texts = pairs.filter_map(|(name, value)| Some((name.as_utf8().ok()?, value.as_utf8().ok()?)));
    Labels::from_sorted(texts.clone()).unwrap_or_else(|| Labels::from_pairs(texts))
}

#[derive(Deserialize)]
struct LogsResponse {
    data: LogsData,
    #[serde(default)]
    warnings: Vec<String>,
}

#[derive(Deserialize)]
struct LogsData {
    result: Vec<LogsStream>,
}

#[derive(Deserialize)]
struct LogsStream {
    stream: BTreeMap<String, String>,
    values: Vec<LogsEntry>,
}

/// Unix nanoseconds, the line, and labels that are not of the stream.
#[derive(Deserialize)]
struct LogsEntry(String, String, #[serde(default)] EntryLabels);

#[derive(Default, Deserialize)]
struct EntryLabels {
    #[serde(default, rename = "structuredMetadata")]
    structured_metadata: BTreeMap<String, String>,
    #[serde(default)]
    parsed: BTreeMap<String, String>,
}

/// Parses a response with `categorize-labels`. Returns its lines, stream by stream, and its warnings.
pub fn parse_lines(answer: &[u8]) -> anyhow::Result<(Vec<ExportedLine>, Vec<String>)> {
    let answer: LogsResponse = parse_response(answer)?;
    let mut lines = Vec::new();
    for stream in answer.data.result {
        let labels = to_pairs(stream.stream);
        for LogsEntry(time, text, others) in stream.values {
            lines.push(ExportedLine {
                time: time
                    .parse()
                    .with_context(|| format!("the response has a line with the invalid time {time:?}"))?,
                text: text.into_bytes().into(),
                labels: labels.clone(),
                structured_metadata: to_pairs(others.structured_metadata),
                parsed: to_pairs(others.parsed),
            });
        }
    }
    Ok((lines, answer.warnings))
}

fn to_pairs(names: BTreeMap<String, String>) -> ByteArrayPairs {
    names.into_iter().map(|(name, value)| (name.into_bytes().into(), value.into_bytes().into())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_have_their_labels() {
        let answer = r#"{"status":"success","data":{"resultType":"streams","encodingFlags":["categorize-labels"],"result":[
            {"stream":{"app":"web","pod":"a\"b"},"values":[
                ["1700000000123456789","GET / é\n",{"structuredMetadata":{"trace_id":"1"},"parsed":{"status":"200","x":""}}],
                ["1700000000123456791","",{}]]},
            {"stream":{},"values":[["1700000000123456790","bare"]]}],"stats":{}}}"#;
        let (lines, _) = parse_lines(answer.as_bytes()).expect("lines");
        let show = |line: &ExportedLine| {
            format!("{} {} {} {:?}", line.time % 1000, line.stream(), line.metadata(), line.text())
        };
        assert_eq!(
            Vec::from_iter(lines.iter().map(show)),
            [
                r#"789 {app="web", pod="a\"b"} {status="200", trace_id="1"} "GET / é\n""#,
                r#"791 {app="web", pod="a\"b"} {} """#,
                r#"790 {} {} "bare""#,
            ]
        );
    }

    #[test]
    fn incomplete_responses_are_errors() {
        for (answer, why) in [
            ("<html>", "cannot parse"),
            (r#"{"data":{"result":[{"stream":{},"values":[["soon","a"]]}]}}"#, "soon"),
            (r#"{"data":{"result":[{"stream":{},"values":[["1"]]}]}}"#, "cannot parse"),
        ] {
            let error = format!("{:#}", parse_lines(answer.as_bytes()).expect_err("refused"));
            assert!(error.contains(why), "{error}");
        }
    }
}
