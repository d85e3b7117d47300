//! No stage panics on any line. The first byte selects the stage, the rest is the line.
#![no_main]

use eval::source::{LogDirection, LogSelection, LogSource, PageIter, SourceError};
use libfuzzer_sys::fuzz_target;
use logql::{LogqlOptions, parse, select_entries};
use model::{Labels, LogPage};

const STAGES: [&str; 12] = [
    "| json",
    "| json x=\"a.b[0]\", y=\"a\"",
    "| logfmt",
    "| logfmt --strict --keep-empty",
    "| unpack",
    r"| regexp `(?P<a>\w+.)\b(?:é|.*?=)+(?P<b>[^ä]{1,3})?`",
    "| decolorize",
    "| classify",
    "| search \"ä<_>a\" -\"null\"",
    "| pattern \"<a> <_>b<c>\"",
    "|= ip(\"10.0.0.0/8\")",
    "| logfmt | json | line_format \"{{__line__ | fromJson}}\"",
];

struct SinglePage(LogPage);

impl LogSource for SinglePage {
    fn select(&self, _: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        Ok(Box::new(std::iter::once(Ok(self.0.clone()))))
    }
}

fuzz_target!(|input: (u8, &str)| {
    let stage = STAGES[usize::from(input.0) % STAGES.len()];
    let mut page = LogPage::new(Labels::from_pairs([("app", "x")]));
    page.push(1, input.1, Labels::empty());
    let expr = parse(&format!("{{app=\"x\"}} {stage}")).expect("a good query");
    select_entries(&SinglePage(page), &expr, 0, 10, 10, LogDirection::Forward, &LogqlOptions::default())
        .expect("an answer");
});
