//! Filters that run on columns and use the index select the same lines as those that read each line.
#![no_main]

use libfuzzer_sys::fuzz_target;
use ouro_block::MemorySections;
use ouro_eval::source::{LogDirection, LogSelection, LogSource, PageIter, SourceError};
use ouro_logql::LogqlOptions;
use ouro_logs::{LineSelection, LogPartReader};
use std::sync::Arc;

/// `§` stands for a text of the input.
const FORMATS: [&str; 5] =
    [r#"{"n":#,"a":"§","b":§,"_entry":"n#"}"#, r#"{"n":#,"b":{"c":{§}},"a":[§]}"#, r#"n=# a=§ b="§""#, r#"# - § "§" x"#, "§ # §"];
const STAGES: [&str; 13] = [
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
    "§",
];
/// These make a row group large enough for columns.
const ROWS: usize = 300;
const PADDING_BYTES: usize = 32;

struct PartSource {
    reader: LogPartReader,
    uses_hints: bool,
}

impl LogSource for PartSource {
    fn select(&self, selection: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        let hints = if self.uses_hints { selection.hints.clone() } else { Default::default() };
        Ok(Box::new(self.reader.pages(&LineSelection { hints, ..LineSelection::all() }).map(|page| Ok(page.expect("a page")))))
    }
}

fuzz_target!(|input: (u8, u8, &str, &str, &str)| {
    let (format, stages, searched, first, second) = input;
    let stages = STAGES[usize::from(stages) % STAGES.len()].replace('§', searched);
    let Ok(query) = ouro_logql::parse(&format!("{{app=\"a\"}} {stages}")) else { return };

    let values = [first, second, searched, "1"];
    let line = |row: usize| {
        let format = FORMATS[usize::from(format) % FORMATS.len()].replace('#', &(1_000_003 * row).to_string());
        format.replacen('§', values[row % 4], 1).replacen('§', values[row / 4 % 4], 1) + &" ".repeat(PADDING_BYTES)
    };
    let lines: Vec<String> = (0..ROWS).map(line).collect();
    let part = ouro_logs_fuzz::encode(&["{app=\"a\"}"], &lines.iter().map(String::as_str).collect::<Vec<_>>(), 256);
    let reader = LogPartReader::open(Arc::new(MemorySections(part.sections))).expect("opens");

    let [from_columns, from_lines] = [true, false].map(|uses_hints| {
        let source = PartSource { reader: reader.clone(), uses_hints };
        ouro_logql::select_entries(&source, &query, 0, i64::MAX, ROWS, LogDirection::Forward, &LogqlOptions::default()).ok()
    });
    assert!(from_columns == from_lines, "{stages}");
});
