//! The formats in which lines are exported.

use crate::error::QueryError;
use encoding::csv::{csv_text, write_csv_text};
use eval::json::{write_pairs, write_string};
use logql::StagedLine;
use wire::line_records;

const MAX_COLUMNS: usize = 100;

#[derive(Clone)]
pub enum ExportFormat {
    JsonLines,
    /// With the fields that stand between the time and the line.
    Csv(Vec<String>),
    Text,
    /// For `ouro export --parquet`; see [`line_records`].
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
            ExportFormat::Text => "text/plain; charset=utf-8",
            ExportFormat::Records => "application/octet-stream",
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

    /// Writes what follows the time of a line, and is the same for all lines of a stream.
    pub fn write_stream(&self, line: &StagedLine<'_, '_>, out: &mut String) {
        match self {
            ExportFormat::JsonLines => {
                out.push_str(r#"","labels":"#);
                write_pairs(out, line.stream_labels());
                out.push_str(r#","metadata":"#);
            }
            ExportFormat::Records => line_records::write_pairs(out, line.stream_labels()),
            ExportFormat::Csv(_) | ExportFormat::Text => {}
        }
    }

    /// Writes what stands between the stream and the text of a line.
    pub fn write_labels(&self, line: &StagedLine<'_, '_>, out: &mut String) {
        match self {
            ExportFormat::JsonLines => {
                write_pairs(out, line.metadata());
                if line.parsed_labels().next().is_some() {
                    out.push_str(r#","parsed":"#);
                    write_pairs(out, line.parsed_labels());
                }
                out.push_str(r#","line":"#);
            }
            ExportFormat::Csv(columns) => {
                for name in columns {
                    out.push(',');
                    write_csv_text(out, line.get(name).unwrap_or_default());
                }
                out.push(',');
            }
            ExportFormat::Text => {}
            ExportFormat::Records => {
                line_records::write_pairs(out, line.metadata());
                line_records::write_pairs(out, line.parsed_labels());
            }
        }
    }

    pub fn write_line(&self, text: &str, out: &mut String) {
        match self {
            ExportFormat::JsonLines => {
                write_string(out, text);
                out.push_str("}\n");
            }
            ExportFormat::Csv(_) => {
                write_csv_text(out, text);
                out.push('\n');
            }
            ExportFormat::Text => out.extend([text, "\n"]),
            ExportFormat::Records => out.push_str(text),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_do_not_take_the_titles_of_the_time_and_the_line() {
        let format = ExportFormat::Csv(["line", "a,b", "time"].map(String::from).into());
        assert_eq!(format.format_header(), "time,label_line,\"a,b\",label_time,line\n");
    }
}
