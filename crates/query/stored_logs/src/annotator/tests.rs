//! The annotator gives what the classifier, the level detector and a summary of whole lines give.

use super::*;
use crate::test_parts::{TestRow, fill_head, flush_head, noise};
use eval::source::RowBatch;
use line_reading::LineClassifier;
use model::LogPage;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use wire::discover::LevelDetector;

/// `$` stands for one of `TEXTS`, and `#` for one of `VALUES`.
const FORMS: &[&str] = &[
    r#"{"level":"info","msg":"record","record":{"error_severity":"$","message":"$"}}"#,
    r#"{"PRIORITY":"3","MESSAGE":"$","x":#}"#,
    r#"{"a":#,"b":"$","level":"$","msg":"$"}"#,
    r#"{"a":{"level":"$","b":{"lvl":"$"}},"c":#,"Level":"$","severity":"$","error":#}"#,
    r#"{"status":#,"Duration":#,"method":"GET","path":"$","r":{"status_code":#,"took":"$"},"err":"$"}"#,
    r#"{ "message": #, "level": # , "log": "$", "e": {}, "stack": "$" } "#,
    r#"{"level":{"lvl":"$"},"x":"$"}"#,
    r#"{"le\u0076el":"$","x":"$"}"#,
    r#"2026-03-01T10:00:00.1Z stdout F {"x":"$","level":"$","status":#,"url":"$"}"#,
    r#"# stderr F {"level":"$","msg":"$"}"#,
    r#"{"level":"$","msg":"$"#,
    r#"ts=# level=$ msg="$" status=# path=$"#,
    r#"::1 - - [01/Mar/2026:10:00:00 +0000] "GET /$ HTTP/1.1" # 5 "$" $"#,
    "$ $: #\n$",
    "$$$",
];
const TEXTS: &str = "|info|INFO|Warning|wrn|eRRoR|ERR|information|critical|Fatal.|trace|debug|notice|unknown|50|é|\
    \u{a0}|-|.|[|{| |an error|err=nil| lvl=dbg|/api/v1/a?b=c|12ms|GET /a 503 1s|KeyError: 1|panic: x|\
    Traceback (most recent call last):|Exception in thread a|thread 'a' panicked at b|Invalid HTTP_HOST header|\
    \\\"|\\\\|a\\nb|\\u0069nfo|\\ud800|\\u12|\\x|\t|\x1b[31m";
const VALUES: &str = concat!(
    r#"200|200|404|503|30|0|-1.5|true|null|false|[]|["error", 1]|"500"|"#,
    r#"01|1.|-|1e999|warn|1"a|1{|[1,]|[x]|["msg":"a"]|[{"message":"b"}]|[1}"#,
);
const NAMES: &str = "level|LVL|severity_text|severity_number|detected_level|exception_type|exception_message|release|\
    app_version|user";
const STREAMS: &str = r#"{a="1"}|{a="2"}|{a="3"}|{a="4"}|{a="5"}|{a="6"}|{level="notice"}|{severity_number="17"}"#;

static CHECKED_JSON_ROWS: AtomicU64 = AtomicU64::new(0);

fn seeded_row(row: u64) -> TestRow {
    let mut state = row;
    let mut pick = |choices: &'static str| {
        state = noise(state);
        choices.split('|').nth(state as usize % choices.split('|').count()).expect("a choice")
    };
    let mut line = String::new();
    for character in FORMS[row as usize % FORMS.len()].chars() {
        match character {
            '$' => line.push_str(pick(TEXTS)),
            '#' => line.push_str(pick(VALUES)),
            _ => line.push(character),
        }
    }
    let metadata = Labels::from_pairs((6..row % 10).map(|_| (pick(NAMES), pick(TEXTS))));
    (pick(STREAMS), 1_800_000_000_000_000_000 + row as i64 * 500_000_001, line, metadata)
}

fn plain_class(line: &str, metadata: &Labels, stream: &Labels) -> Labels {
    let mut pairs = Vec::new();
    LineClassifier::default()
        .classify(line, Some(metadata), stream, |name, value| pairs.push((name, value.to_owned())));
    pairs.retain(|(name, _)| STORED_LABELS.contains(name));
    let mut detector = LevelDetector::new(LEVEL_FIELDS.as_slice());
    stream.iter().chain(metadata.iter()).for_each(|(name, value)| detector.add_field(name, value));
    pairs.extend(detector.detect(line).map(|level| (DETECTED_LEVEL, level.to_owned())));
    Labels::from_pairs(pairs)
}

/// Compares each result of the annotator with that of the plain functions.
struct CheckedAnnotator {
    inner: LineAnnotator,
    pages: Vec<LogPage>,
}

impl RowAnnotator for CheckedAnnotator {
    fn begin_group(&mut self) {
        self.pages.clear();
        self.inner.begin_group();
    }

    fn begin_stream(&mut self, labels: &Labels) {
        self.pages.push(LogPage::new(labels.clone()));
        self.inner.begin_stream(labels);
    }

    fn add_row(&mut self, row: &SplitRow<'_>) -> u32 {
        let page = self.pages.last_mut().expect("a stream");
        let metadata = Labels::from_pairs(row.metadata.iter().copied());
        let class = self.inner.add_row(row);
        let want = plain_class(row.line, &metadata, &page.labels);
        assert_eq!(self.inner.classes.labels[class as usize], want, "{:?} {metadata} {}", row.line, page.labels);
        page.push(row.time, row.line, metadata);
        CHECKED_JSON_ROWS.fetch_add(row.first_json_slot.is_some().into(), Relaxed);
        class
    }

    fn take_classes(&mut self) -> ClassTable {
        self.inner.take_classes()
    }

    fn take_summary(&mut self) -> Option<Vec<Vec<u8>>> {
        let mut plain = SummaryBuilder::default();
        for page in self.pages.drain(..) {
            plain.add_rows(RowBatch::Lines(page), COARSE_RESOLUTION_SECONDS).expect("counted");
        }
        assert_eq!(self.inner.summary.finish(), plain.finish());
        None
    }

    fn summary_version(&self) -> u8 {
        SUMMARY_VERSION
    }
}

fn new_checked_annotator() -> Box<dyn RowAnnotator> {
    Box::new(CheckedAnnotator { inner: LineAnnotator::new(), pages: Vec::new() })
}

#[test]
fn classes_and_summaries_equal_those_of_the_plain_functions() {
    let rows: Vec<_> = (0..10_000).map(seeded_row).collect();
    flush_head(&fill_head(&rows, new_checked_annotator));
    assert!(CHECKED_JSON_ROWS.load(Relaxed) > 1000);
}

#[test]
fn other_classes_need_another_version() {
    let mut classes = String::new();
    for (stream, _, line, metadata) in (0..5000).map(seeded_row) {
        let stream = wire::loki::parse_labels(stream).expect("labels");
        classes.push_str(&plain_class(&line, &metadata, &stream).to_string());
    }
    assert_eq!(
        (CLASS_VERSION, model::labels::batch_id("", classes.as_bytes()).0 as u64),
        (5, 5_789_857_664_206_486_473),
        "stored classes would be outdated: raise CLASS_VERSION, then update this pair"
    );
}
