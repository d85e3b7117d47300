//! Log lines as rows of a Parquet file, and their formats in responses.

use crate::export::parquet_table::{LeafColumn, TableRow};
use crate::http::parse_response;
use anyhow::Context;
use bytes::Bytes;
use hashbrown::HashMap;
use hashbrown::hash_map::Entry;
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

impl TableRow for ExportedLine {
    const NAME: &'static str = "lines";

    const SCHEMA: &'static str = "message lines {
        required int64 timestamp (TIMESTAMP(NANOS,true));
        required binary line (STRING);
        required group labels (MAP) {
            repeated group key_value { required binary key (STRING); required binary value (STRING); } }
        required group structured_metadata (MAP) {
            repeated group key_value { required binary key (STRING); required binary value (STRING); } }
        required group parsed (MAP) {
            repeated group key_value { required binary key (STRING); required binary value (STRING); } }
    }";

    const LEAF_COLUMNS: &'static [LeafColumn<ExportedLine>] = &[
        LeafColumn::Int(|line, cells| cells.push(line.time)),
        LeafColumn::Text(|line, cells| cells.push(line.text.clone())),
        LeafColumn::Text(|line, cells| cells.push_list(0, pair_names(&line.labels))),
        LeafColumn::Text(|line, cells| cells.push_list(0, pair_values(&line.labels))),
        LeafColumn::Text(|line, cells| cells.push_list(0, pair_names(&line.structured_metadata))),
        LeafColumn::Text(|line, cells| cells.push_list(0, pair_values(&line.structured_metadata))),
        LeafColumn::Text(|line, cells| cells.push_list(0, pair_names(&line.parsed))),
        LeafColumn::Text(|line, cells| cells.push_list(0, pair_values(&line.parsed))),
    ];

    fn size(&self) -> usize {
        let own: usize = [&self.structured_metadata, &self.parsed]
            .iter()
            .flat_map(|pairs| pairs.iter())
            .map(|(name, value)| name.len() + value.len() + 64)
            .sum();
        self.text.len() + own + size_of::<ExportedLine>()
    }
}

pub fn pair_names(pairs: &ByteArrayPairs) -> impl Iterator<Item = ByteArray> {
    pairs.iter().map(|(name, _)| name.clone())
}

pub fn pair_values(pairs: &ByteArrayPairs) -> impl Iterator<Item = ByteArray> {
    pairs.iter().map(|(_, value)| value.clone())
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

/// Parses a page of Ouro's route `export` in the format `records`. Each distinct label set is parsed once.
pub fn parse_records(page: &Bytes) -> anyhow::Result<Vec<ExportedLine>> {
    let mut known: HashMap<&str, ByteArrayPairs> = HashMap::new();
    let mut lines = Vec::new();
    let mut rest = simdutf8::basic::from_utf8(page)?;
    while !rest.is_empty() {
        let ([time, labels, metadata, parsed], text) = take_record(&mut rest).context("cannot parse the response")?;
        lines.push(ExportedLine {
            time: time.parse().with_context(|| format!("the response has a line with the invalid time {time:?}"))?,
            text: page.slice_ref(text.as_bytes()).into(),
            labels: find_pairs(labels, &mut known)?,
            structured_metadata: find_pairs(metadata, &mut known)?,
            parsed: find_pairs(parsed, &mut known)?,
        });
    }
    Ok(lines)
}

/// Returns the first four fields of a record, and its line.
fn take_record<'r>(rest: &mut &'r str) -> Option<([&'r str; 4], &'r str)> {
    let mut take_field = || {
        let (field, later) = rest.split_at(memchr::memchr(b'\t', rest.as_bytes())?);
        *rest = &later[1..];
        Some(field)
    };
    let fields = [take_field()?, take_field()?, take_field()?, take_field()?];
    let len = take_field()?.parse().ok()?;
    let (text, later) = rest.split_at_checked(len)?;
    *rest = later.strip_prefix('\n')?;
    Some((fields, text))
}

fn find_pairs<'j>(json: &'j str, known: &mut HashMap<&'j str, ByteArrayPairs>) -> anyhow::Result<ByteArrayPairs> {
    Ok(match known.entry(json) {
        Entry::Occupied(entry) => entry.get().clone(),
        Entry::Vacant(entry) => entry.insert(to_pairs(parse_response(json.as_bytes())?)).clone(),
    })
}

fn to_pairs(names: BTreeMap<String, String>) -> ByteArrayPairs {
    names.into_iter().map(|(name, value)| (name.into_bytes().into(), value.into_bytes().into())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::export::parquet_table::{ParquetTable, tests::read_rows};
    use crate::export::target::ExportTarget;

    #[tokio::test]
    async fn files_have_the_exported_lines() {
        let answer = r#"{"status":"success","data":{"resultType":"streams","encodingFlags":["categorize-labels"],"result":[
            {"stream":{"app":"web","pod":"a\"b"},"values":[
                ["1700000000123456789","GET / é\n",{"structuredMetadata":{"trace_id":"1"},"parsed":{"status":"200","x":""}}],
                ["1700000000123456791","",{}]]},
            {"stream":{},"values":[["1700000000123456790","bare"]]}],"stats":{}}}"#;
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("lines.parquet");
        let mut table = ParquetTable::new(ExportTarget::new(&path, false).expect("a file"), Vec::new());
        let (mut lines, _) = parse_lines(answer.as_bytes()).expect("lines");
        lines.sort_by_key(|line| line.time);
        table.add_rows(lines).await.expect("added");
        table.finish().await.expect("written").persist().expect("kept");
        let map = |text: &str| text.replace('\'', "\"");
        assert_eq!(
            read_rows(&path),
            [
                "{timestamp: 1700000000123456789, line: 'GET / é\n', labels: {'app' -> 'web', 'pod' -> 'a\"b'}, \
                 structured_metadata: {'trace_id' -> '1'}, parsed: {'status' -> '200', 'x' -> ''}}",
                "{timestamp: 1700000000123456790, line: 'bare', labels: {}, structured_metadata: {}, parsed: {}}",
                "{timestamp: 1700000000123456791, line: '', labels: {'app' -> 'web', 'pod' -> 'a\"b'}, \
                 structured_metadata: {}, parsed: {}}",
            ]
            .map(map)
        );
    }

    #[test]
    fn records_have_any_text_and_must_be_whole() {
        let page = "-5\t{\"a\":\"x\\ty\"}\t{}\t{\"n\":\"1\"}\t5\té\t\n\"\n7\t{}\t{\"id\":\"2\"}\t{}\t0\t\n";
        let lines = parse_records(&Bytes::from(page)).expect("lines");
        let show =
            |line: &ExportedLine| format!("{} {} {} {:?}", line.time, line.stream(), line.metadata(), line.text());
        assert_eq!(
            Vec::from_iter(lines.iter().map(show)),
            [r#"-5 {a="x\ty"} {n="1"} "é\t\n\"""#, r#"7 {} {id="2"} """#]
        );

        let whole = |len: &usize| parse_records(&Bytes::copy_from_slice(&page.as_bytes()[..*len])).is_ok();
        assert_eq!((1..=page.len()).filter(whole).count(), lines.len());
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
