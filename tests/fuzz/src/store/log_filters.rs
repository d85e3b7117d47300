//! Filters that run on columns and use the index select the same lines as those that read each line.

use block::MemorySections;
use eval::source::{LogDirection, PageIter, PageSource, SourceError};
use logql::LogqlOptions;
use logs::{LineSelection, LogPartReader};
use std::sync::Arc;

pub const SEEDS: &[&[u8]] = &[b"\0\x04a\0b\x002", b"\x06\x041\x002\x003"];

/// `§` stands for a text of the input. The members between `¦` of an object change their order from line to line.
const FORMATS: [&str; 7] = [
    r#"{"n":#,"a":"§","b":§,"_entry":"n#"}"#,
    r#"{"n":#,"b":{"c":{§}},"a":[§]}"#,
    r#"n=# a=§ b="§""#,
    r#"# - § "§" x"#,
    "§ # §",
    "x|§|#.1.7|§/y",
    r#""n":#¦"a":"§"¦"b":§¦"c":{"d":1}¦"c_d":2¦"e":[]¦"f":null¦"_entry":"n#""#,
];
const STAGES: [&str; 15] = [
    "|= `§`",
    "!= `§`",
    "|~ `§`",
    "| search `§`",
    "| json | a=`§` or b!=``",
    "| json a=`a[0]`, b | a=`§` or __error__!=``",
    "| logfmt | a=`§`",
    "| logfmt --strict | b!=`` or __error__!=``",
    "| pattern `<_>§<a> <b>` | a!=``",
    "| regexp `§(?P<a>\\S+) (?P<b>.*?)\\b` | a=~`.*1` or b!=``",
    "| regexp `(?P<a>§)` | a=~`...+`",
    "| unpack |= `§`",
    "| search words `§`",
    "| pattern `<_>|<a>|<_>/<b>` | a=`§`",
    "§",
];
/// These make a row group large enough for columns.
const ROWS: usize = 300;
const PADDING_BYTES: usize = 32;

struct PartSource {
    reader: LogPartReader,
    uses_hints: bool,
}

impl PageSource for PartSource {
    fn pages(&self, selection: &LineSelection) -> Result<PageIter<'_>, SourceError> {
        let hints = if self.uses_hints { selection.hints.clone() } else { Default::default() };
        Ok(Box::new(
            self.reader.pages(&LineSelection { hints, ..LineSelection::all() }).map(|page| Ok(page.expect("a page"))),
        ))
    }
}

fn reorder(format: &str, row: usize) -> String {
    let mut members: Vec<&str> = format.split('¦').collect();
    let count = members.len();
    members.rotate_left(row % count);
    members.swap(0, row / count % count);
    if count == 1 { format.to_owned() } else { format!("{{{}}}", members.join(",")) }
}

/// Two bytes choose the format and the stages. NULs separate the searched text and two values.
pub fn run(data: &[u8]) {
    let Some((&[format, stages], rest)) = data.split_first_chunk() else { return };
    let rest = String::from_utf8_lossy(rest);
    let mut texts = rest.splitn(3, '\0');
    let [searched, first, second] = std::array::from_fn(|_| texts.next().unwrap_or_default());
    let stages = STAGES[usize::from(stages) % STAGES.len()].replace('§', searched);
    let Ok(query) = logql::parse(&format!("{{app=\"a\"}} {stages}")) else { return };

    let values = [first, second, searched, "1"];
    let line = |row: usize| {
        let format =
            reorder(FORMATS[usize::from(format) % FORMATS.len()], row).replace('#', &(1_000_003 * row).to_string());
        format.replacen('§', values[row % 4], 1).replacen('§', values[row / 4 % 4], 1) + &" ".repeat(PADDING_BYTES)
    };
    let lines: Vec<String> = (0..ROWS).map(line).collect();
    let part = super::log_part::encode(&["{app=\"a\"}"], &lines.iter().map(String::as_str).collect::<Vec<_>>(), 256);
    let reader = LogPartReader::open(Arc::new(MemorySections(part.sections))).expect("opens");

    let [from_columns, from_lines] = [true, false].map(|uses_hints| {
        let source = PartSource { reader: reader.clone(), uses_hints };
        logql::select_entries(&source, &query, 0, i64::MAX, ROWS, LogDirection::Forward, &LogqlOptions::default()).ok()
    });
    assert!(from_columns == from_lines, "{stages}");
}
