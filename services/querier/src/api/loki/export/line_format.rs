//! The formats in which lines are exported.

use crate::error::QueryError;
use encoding::csv::{csv_text, write_csv_text};
use eval::json::{write_pairs, write_string};
use logql::StagedLine;
use model::Labels;
use model::calendar::civil_from_days;

const SECOND_NS: i64 = 1_000_000_000;
const DAY_SECONDS: i64 = 86_400;
const MAX_COLUMNS: usize = 100;

#[derive(Clone)]
pub enum ExportFormat {
    JsonLines,
    /// With the fields that stand between the time and the line.
    Csv(Vec<String>),
    Text,
    /// For `ouro export --parquet`, which would otherwise undo the work of `JsonLines`. Tabs separate the time in
    /// nanoseconds, the labels, the metadata, the parsed labels, the length of the line, and the line as it is. Label
    /// sets are JSON. Another layout needs another name, because commands and servers can be of different releases.
    Records,
}

impl ExportFormat {
    pub fn parse(name: &str, columns: Vec<String>) -> Result<ExportFormat, QueryError> {
        if columns.len() > MAX_COLUMNS {
            return Err(QueryError::bad_input(format!("an export has at most {MAX_COLUMNS} columns")));
        }
        match name {
            "csv" => Ok(ExportFormat::Csv(columns)),
            "jsonl" | "text" | "records" if !columns.is_empty() => {
                Err(QueryError::bad_input("only format=csv has columns"))
            }
            "jsonl" => Ok(ExportFormat::JsonLines),
            "text" => Ok(ExportFormat::Text),
            "records" => Ok(ExportFormat::Records),
            _ => Err(QueryError::bad_input(format!("unknown format {name:?}: write jsonl, csv or text"))),
        }
    }

    pub fn content_type(&self) -> &'static str {
        match self {
            ExportFormat::JsonLines => "application/x-ndjson",
            ExportFormat::Csv(_) => "text/csv; charset=utf-8",
            ExportFormat::Text | ExportFormat::Records => "text/plain; charset=utf-8",
        }
    }

    /// Returns what precedes the first line.
    pub fn format_header(&self) -> String {
        let ExportFormat::Csv(columns) = self else { return String::new() };
        let title = |name: &String| match name.as_str() {
            "time" | "line" => format!("label_{name},"),
            _ => csv_text(name) + ",",
        };
        format!("time,{}line\n", String::from_iter(columns.iter().map(title)))
    }
}

/// Remembers the texts that neighbouring lines share.
pub struct LineFormatter<'f> {
    format: &'f ExportFormat,
    /// A day since 1970, and its text up to the time.
    day: Option<(i64, String)>,
    /// A stream, and its labels as JSON.
    stream: Option<(Labels, String)>,
}

impl<'f> LineFormatter<'f> {
    pub fn new(format: &'f ExportFormat) -> LineFormatter<'f> {
        LineFormatter { format, day: None, stream: None }
    }

    pub fn write_line(&mut self, line: &StagedLine<'_, '_>, out: &mut String) {
        match self.format {
            ExportFormat::JsonLines => self.write_json(line, out),
            ExportFormat::Csv(columns) => {
                self.write_time(line.time_ns(), out);
                for text in columns.iter().map(|name| line.get(name).unwrap_or_default()).chain([line.text()]) {
                    out.push(',');
                    write_csv_text(out, text);
                }
            }
            ExportFormat::Text => out.push_str(line.text()),
            ExportFormat::Records => self.write_record(line, out),
        }
        out.push('\n');
    }

    fn write_json(&mut self, line: &StagedLine<'_, '_>, out: &mut String) {
        out.push_str(r#"{"time":""#);
        self.write_time(line.time_ns(), out);
        out.push_str(r#"","labels":"#);
        self.write_stream(line, out);
        out.push_str(r#","metadata":"#);
        write_pairs(out, line.metadata());
        if line.parsed_labels().next().is_some() {
            out.push_str(r#","parsed":"#);
            write_pairs(out, line.parsed_labels());
        }
        out.push_str(r#","line":"#);
        write_string(out, line.text());
        out.push('}');
    }

    fn write_record(&mut self, line: &StagedLine<'_, '_>, out: &mut String) {
        let mut digits = itoa::Buffer::new();
        out.push_str(digits.format(line.time_ns()));
        out.push('\t');
        self.write_stream(line, out);
        out.push('\t');
        write_pairs(out, line.metadata());
        out.push('\t');
        write_pairs(out, line.parsed_labels());
        out.push('\t');
        out.push_str(digits.format(line.text().len()));
        out.push('\t');
        out.push_str(line.text());
    }

    fn write_stream(&mut self, line: &StagedLine<'_, '_>, out: &mut String) {
        match (line.unchanged_stream(), &self.stream) {
            (Some(stream), Some((known, json))) if stream.ptr_eq(known) => out.push_str(json),
            (stream, _) => {
                let start = out.len();
                write_pairs(out, line.stream_labels());
                self.stream = stream.map(|stream| (stream.clone(), out[start..].to_owned()));
            }
        }
    }

    /// RFC 3339 with nine decimals, so that the texts sort like the times.
    fn write_time(&mut self, time_ns: i64, out: &mut String) {
        let day = time_ns.div_euclid(DAY_SECONDS * SECOND_NS);
        self.day.take_if(|(known, _)| *known != day);
        out.push_str(&self.day.get_or_insert_with(|| (day, format_day(day))).1);

        // Sparse streams have a new second in each line, and `write!` would take longer than the rest of such a line.
        let second = time_ns.div_euclid(SECOND_NS).rem_euclid(DAY_SECONDS) as u32;
        let clock = second / 3600 * 10_000 + second / 60 % 60 * 100 + second % 60;
        // The added 1 keeps the leading zeros.
        let mut buffer = itoa::Buffer::new();
        let digits = buffer.format((1_000_000 + i64::from(clock)) * SECOND_NS + time_ns.rem_euclid(SECOND_NS));
        for part in [&digits[1..3], ":", &digits[3..5], ":", &digits[5..7], ".", &digits[7..16], "Z"] {
            out.push_str(part);
        }
    }
}

fn format_day(days: i64) -> String {
    let (year, month, day) = civil_from_days(days);
    format!("{year:04}-{month:02}-{day:02}T")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_do_not_take_the_titles_of_the_time_and_the_line() {
        let format = ExportFormat::Csv(["line", "a,b", "time"].map(String::from).into());
        assert_eq!(format.format_header(), "time,label_line,\"a,b\",label_time,line\n");
    }

    proptest::proptest! {
        #[test]
        fn times_have_nine_decimals(first: i64, step in 0..2 * SECOND_NS) {
            let mut formatter = LineFormatter::new(&ExportFormat::Text);
            for time_ns in [first, first.saturating_add(step)] {
                let mut text = String::new();
                formatter.write_time(time_ns, &mut text);
                let time = jiff::Timestamp::from_nanosecond(time_ns.into()).expect("a time");
                proptest::prop_assert_eq!(text, format!("{time:.9}"));
            }
        }
    }
}
