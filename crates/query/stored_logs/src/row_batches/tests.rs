//! Stored rows answer like plain lines, and what changes no answer costs little.

mod grouping;
mod offers;
mod other_level_fields;
mod response_sizes;

use super::generator::{SECOND, TestDice};
use super::*;
use crate::new_annotator;
use crate::test_parts::{TestRow, fill_head_with, flush_head};
use block::MemorySections;
use eval::source::{
    LogDirection, LogRead, LogSource, PageIter, PageScans, PageSource, PlannedScan, RowProducer, ScanOptions,
    SearchOptions, SourceError, scan_locally, single_scan,
};
use eval::value::QueryValue;
use log_columns::ScanCounts;
use log_columns::{LineSelection, RowView};
use logql::LogqlOptions;
use logs::{LogPartReader, LogStoreSettings, add_detected_levels};
use model::{Labels, LogPage};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Enough for columns to be smaller than whole lines.
const ROWS: usize = 900;

/// Ignores all hints, so that the engine evaluates each row on its own.
struct PlainSource(Vec<LogPage>);

struct StoredSource {
    reader: LogPartReader,
    level_fields: Arc<[String]>,
    uses_views: bool,
}

impl PageSource for PlainSource {
    fn pages(&self, _: &LineSelection) -> Result<PageIter<'_>, SourceError> {
        Ok(Box::new(self.0.iter().cloned().map(Ok)))
    }
}

impl StoredSource {
    fn new(rows: &[TestRow]) -> StoredSource {
        let settings = LogStoreSettings { page_rows: 256, ..Default::default() };
        let part = flush_head(&fill_head_with(settings, rows, new_annotator));
        let reader = LogPartReader::open(Arc::new(MemorySections(part.sections))).expect("opens");
        StoredSource {
            reader,
            level_fields: tenancy::TenantLimits::default().discover.level_fields.into(),
            uses_views: false,
        }
    }

    fn pages(&self, selection: &LineSelection) -> LogPageIter {
        self.reader.pages(&LineSelection { level_fields: Some(self.level_fields.clone()), ..selection.clone() })
    }

    fn with_levels(&self, page: Result<LogPage, LogStoreError>) -> LogPage {
        let mut page = page.expect("a page");
        add_detected_levels(&mut page, &self.level_fields);
        page
    }

    /// Passes some batches as two views, which together have all their rows.
    fn pass_in_views(&self, batch: RowBatch<'_>, sink: RowSink<'_>) -> ControlFlow<()> {
        match batch {
            RowBatch::Stored(rows) if self.uses_views && rows.times().len() > 1 => {
                let count = rows.times().len() as u32;
                sink(RowBatch::Stored(&mut RowView::with_rows(rows, (0..count / 2).collect())))?;
                sink(RowBatch::Stored(&mut RowView::with_rows(rows, (count / 2..count).collect())))
            }
            batch => sink(batch),
        }
    }

    fn to_plain(&self) -> PlainSource {
        PlainSource(self.reader.pages(&LineSelection::all()).map(|page| self.with_levels(page)).collect())
    }
}

impl LogSource for StoredSource {
    fn search_lines(&self, read: &LogRead, _: &SearchOptions) -> Result<PageScans<'_>, SourceError> {
        Ok(single_scan(Box::new(self.pages(&read.selection).map(|page| Ok(self.with_levels(page))))))
    }

    fn scan_rows(&self, read: &LogRead, scan: &ScanOptions) -> Result<PlannedScan<'_>, SourceError> {
        let pages = self.pages(&read.selection).with_time_grid(scan.time_grid);
        let rows: RowProducer<'_> = Box::new(|sink: RowSink<'_>| {
            assert!(produce_rows(pages, &mut |batch| self.pass_in_views(batch, sink)).is_ok());
            Ok(())
        });
        Ok(scan_locally(|_| vec![rows]))
    }
}

/// Returns a line for each row or series. Sums are rounded, since their last digits depend on the order of rows.
fn ask(source: &dyn LogSource, query: &str) -> (Vec<String>, ScanCounts) {
    let options = LogqlOptions::default();
    let expr = logql::parse(query).expect(query);
    let answer = if expr.is_metric() {
        logql::evaluate_range(source, &expr, 0, 100 * SECOND, 20 * SECOND, &options).map(|value| {
            let QueryValue::Matrix(all) = value else { panic!("{value:?}") };
            all.iter().map(|series| format!("{:?} {:.6?}", series.labels, series.points)).collect()
        })
    } else {
        logql::select_entries(source, &expr, 0, 100 * SECOND, ROWS, LogDirection::Forward, &options).map(|streams| {
            streams
                .iter()
                .flat_map(|stream| &stream.entries)
                .map(|entry| format!("{} {}", entry.time_ns, entry.line))
                .collect()
        })
    };
    (answer.unwrap_or_else(|error| vec![error.to_string()]), options.scan_stats.counts())
}

fn check_seeds(seeds: std::ops::Range<u64>) {
    let mut parts_with_columns = 0;
    for seed in seeds.clone() {
        let mut dice = TestDice::new(seed, true);
        let stored = StoredSource { uses_views: seed % 2 == 1, ..StoredSource::new(&dice.rows(ROWS)) };
        let plain = stored.to_plain();
        let sizes = stored.reader.sizes().expect("readable");
        parts_with_columns +=
            usize::from(sizes.iter().filter(|(name, _)| name.starts_with("dictionary of")).count() > 2);
        for _ in 0..25 {
            let query = dice.expand("$QUERY");
            let (found, _) = ask(&stored, &query);
            let (expected, _) = ask(&plain, &query);
            let difference = (0..=ROWS).map(|at| (found.get(at), expected.get(at))).find(|(a, b)| a != b);
            assert_eq!(difference, None, "seed {seed}: {query}");
        }
    }
    assert!(2 * parts_with_columns > seeds.count(), "only {parts_with_columns} seeds have tested columns");
}

#[test]
fn stored_rows_answer_like_plain_lines() {
    check_seeds(0..12);
}

#[test]
#[ignore = "takes minutes; the step long_tests runs it"]
fn stored_rows_answer_like_plain_lines_for_many_seeds() {
    check_seeds(12..1000);
}

/// A format, and the stages that extract its `status`.
const PARSED_FORMATS: [(&str, &str); 7] = [
    (r#"{"level":"$level","status":$status,"path":"$path","at":{"ip":"$ip","list":[#]},"id":"$id"}"#, "| json"),
    (r#"ts=$time level=$level status=$status text="$text" id=$id"#, "| logfmt"),
    (r#"$ip - - [$time] "GET $path HTTP/1.1" $status # "$word" $id"#, r#"| pattern `<_>" <status> `"#),
    (r#"$ip [$time] "GET $path HTTP/1.1" $status # $id"#, r#"| pattern `<_> HTTP/1.1" <status> <_>`"#),
    (
        r#"$ip [$time] "GET $path HTTP/1.1" $status # $id"#,
        r#"| regexp `^\S+ .*?"\w+ \S+ [^"]*" (?P<status>\d{3}) \d+`"#,
    ),
    (r#"{"status":"$status","id":"$id","_entry":"$time"}"#, "| unpack"),
    ("$time stdout F $object", "| pattern `<_> <_> <_> <body>` | line_format `{{.body}}` | json"),
];

fn rows_of(format: &str, dice: &mut TestDice) -> Vec<TestRow> {
    (0..3000).map(|row| (r#"{app="a"}"#, 1 + row * SECOND / 30, dice.expand(format), Labels::empty())).collect()
}

#[test]
fn what_changes_no_answer_at_most_doubles_the_work() {
    for (seed, (format, parser)) in (0..).zip(PARSED_FORMATS) {
        let mut dice = TestDice::new(seed, false);
        let rows = rows_of(format, &mut dice);
        // Plain lines arrive with a level, and those of OpenTelemetry with any attributes.
        let sources = [("none", ""), ("detected_level", "$level"), ("trace_id", "$id")].map(|(name, value)| {
            let mut rows = rows.clone();
            rows.iter_mut().for_each(|row| row.3 = Labels::from_pairs([(name, dice.expand(value))]));
            StoredSource::new(&rows)
        });
        let plain = sources[0].to_plain();

        for form in ["sum by (status) (count_over_time(LOG [20s]))", "sum(count_over_time(LOG | status>=300 [20s]))"] {
            let query =
                |before: &str, after: &str| form.replace("LOG", &format!(r#"{{app="a"}} {before} {parser} {after}"#));
            let (expected, _) = ask(&plain, &query("", ""));
            let (_, usual) = ask(&sources[0], &query("", ""));
            assert_eq!(usual.lines_built, 0, "{format}");

            for _ in 0..12 {
                let before = ["", r#"|= """#, r#"|~ ".*""#, "| decolorize", "| drop __error__"][dice.below(5)];
                let afters = [
                    "",
                    "| json | drop __error__",
                    "| logfmt",
                    "| label_format x=status | label_format status=x",
                    "| classify",
                    "| keep status",
                ];
                let query = query(before, afters[dice.below(afters.len())]);
                let (found, counts) = ask(&sources[dice.below(sources.len())], &query);
                assert_eq!(found, expected, "{query}");
                assert!(
                    counts.lines_built == 0 && counts.bytes_decoded <= 2 * usual.bytes_decoded,
                    "{query}: {counts:?}"
                );
            }
        }
    }
}

#[test]
fn fields_of_any_format_are_counted_from_columns() {
    let formats =
        ["$object", "ts=$time status=$status text=$word", "$time stdout F $object", "job # ended status=$status"];
    for format in formats {
        let stored = StoredSource::new(&rows_of(format, &mut TestDice::new(0, false)));
        let query = r#"sum by (status) (count_over_time({app="a"} | extract_fields [20s]))"#;
        let (found, counts) = ask(&stored, query);
        assert_eq!((found.len(), counts.lines_built), (4, 0), "{format}");
        assert_eq!(found, ask(&stored.to_plain(), query).0, "{format}");
    }
}

#[test]
fn escaped_colors_are_no_part_of_a_field() {
    let mut rows = rows_of("$object", &mut TestDice::new(0, false));
    for (number, row) in rows.iter_mut().take(600).enumerate() {
        let color = 31 + number % 3;
        row.2 = format!(r#"{{"who":"\u001b[{color}mann\u001b[m","log":"by=\u001b[1mbob\u001b[m ok","n":{number}}}"#);
    }
    let stored = StoredSource::new(&rows);
    for stages in [r#"| where "who=ann""#, r#"| where "by=bob""#, r#"| extract_fields | who="ann" | log=~"by=bob ok""#]
    {
        for source in [&stored as &dyn LogSource, &stored.to_plain()] {
            assert_eq!(ask(source, &format!(r#"{{app="a"}} {stages}"#)).0.len(), 600, "{stages}");
        }
    }
    let counted = r#"sum by (who) (count_over_time({app="a"} | extract_fields [100s]))"#;
    assert_eq!(ask(&stored, counted).0, ask(&stored.to_plain(), counted).0);
}

#[test]
fn the_index_keeps_rows_whose_words_touch_colors() {
    for line in [
        "␛[36mwho=␛[mZebu␛[1mlon␛[m",
        r#"{"who":"Zebulon","text":"\u001b[31mQuixote"}"#,
        r#"{"who":"\u001B[31mZebu\u001b[1mlon\u001b[m"}"#,
        r#"who="\u001b[31mZebulon\u001b[39m" n=1"#,
    ] {
        let mut rows = rows_of("$object", &mut TestDice::new(0, false));
        rows[1500].2 = line.replace('␛', "\x1b");
        let stored = StoredSource::new(&rows);
        let word = if line.contains("Quixote") { "quixote" } else { "zebulon" };
        let search = format!(r#"| search words "{word}""#);
        for stages in [&search, r#"| where "who=Zebulon""#, r#"| extract_fields | who="Zebulon""#] {
            let (found, counts) = ask(&stored, &format!(r#"{{app="a"}} {stages}"#));
            assert!(found.len() == 1 && counts.rows_read <= 512, "{stages}: {found:?}, {counts:?}");
        }
    }
}

#[test]
fn every_form_of_a_search_reads_few_rows() {
    let mut rows = rows_of("$object", &mut TestDice::new(0, false));
    rows[1500].2 = rows[1500].2.replace(r#""text":""#, r#""who":"Zebulon","text":""#);
    rows[1500].3 = Labels::from_pairs([("trace_id", "0af7651916cd43dd8448eb211c80319c")]);
    let stored = StoredSource::new(&rows);
    for stages in [
        r#"|= "ebulo""#,
        r#"|~ "(?i)ZEBULON|quixote""#,
        r#"| search "zebulon" | classify"#,
        r#"| json | who="Zebulon""#,
        r#"| search "0af7651916cd43dd8448eb211c80319c""#,
        r#"| trace_id="0af7651916cd43dd8448eb211c80319c""#,
    ] {
        let (found, counts) = ask(&stored, &format!(r#"{{app="a"}} {stages}"#));
        assert!(found.len() == 1 && counts.rows_read <= 512 && counts.lines_built <= 2, "{stages}: {counts:?}");
    }
}

#[test]
fn only_lines_with_an_awaited_value_are_parsed() {
    let mut rows = rows_of("$time job-@@@@@ of $id", &mut TestDice::new(0, false));
    rows[1500].2 = rows[1500].2.replace("job-", "job-99999-");
    let (found, counts) = ask(&StoredSource::new(&rows), r#"{app="a"} | regexp `job-(?P<job>\d+)` | job="99999""#);
    assert!(found.len() == 1 && counts.lines_built <= 2, "{counts:?}");
}

#[test]
fn joined_lines_are_parsed_without_being_built() {
    let stored = StoredSource::new(&rows_of("level=$level status=$status id=$id", &mut TestDice::new(0, false)));
    let query = |stages: &str| format!(r#"sum by (status) (count_over_time({{app="a"}} {stages} | logfmt [20s]))"#);
    let (expected, usual) = ask(&stored, &query(""));
    for stages in
        ["| line_format `{{.app}}: {{__line__}}`", "| logfmt a=`status`, id | line_format `id={{.id}} status={{.a}}`"]
    {
        let (found, counts) = ask(&stored, &query(stages));
        assert_eq!((&found, counts.lines_built, counts.bytes_decoded), (&expected, 0, usual.bytes_decoded), "{stages}");
    }
}

#[test]
fn members_in_any_order_are_read_as_columns() {
    let format = r#"{⟨"level":"$level"·"status":$status·"path":"$path"·"at":{"ip":"$ip"}·"id":"$id"·"n":#⟩}"#;
    let rows = rows_of(format, &mut TestDice::new(0, false));
    let stored = StoredSource::new(&rows);
    let plain = stored.to_plain();
    let lines = plain.0.iter().flat_map(|page| (0..page.len()).map(|row| page.line(row)));
    assert!(lines.eq(rows.iter().map(|row| row.2.as_str())));

    let query = r#"sum by (at_ip) (count_over_time({app="a"} |= "simple" | json | level="warn" [20s]))"#;
    let (found, counts) = ask(&stored, query);
    assert_eq!(found, ask(&plain, query).0);
    assert!(counts.lines_built <= 10, "{counts:?}");
}

#[test]
fn stages_run_once_for_each_value_of_a_row_group() {
    let stored = StoredSource::new(&rows_of("level=$level status=$status id=$id", &mut TestDice::new(0, false)));
    let evaluations = Arc::new(AtomicUsize::new(0));
    let count_checks = |stages: &str| {
        let counter = evaluations.clone();
        // A template checks for cancellation each time that it runs.
        let is_cancelled = Arc::new(move || counter.fetch_add(1, Relaxed) == usize::MAX);
        let options = LogqlOptions { is_cancelled, ..LogqlOptions::default() };
        let query = format!(r#"sum by (x) (count_over_time({{app="a"}} | logfmt {stages} [200s]))"#);
        logql::evaluate_instant(&stored, &logql::parse(&query).expect("a query"), 101 * SECOND, &options)
            .expect("runs");
        evaluations.swap(0, Relaxed)
    };
    let once = count_checks("| label_format x=`{{upper .level}}{{.status}}`");
    let often = count_checks(&"| label_format x=`{{upper .level}}{{.status}}`".repeat(11));
    let combinations = 3 * 4;
    assert!(often - once <= 10 * 4 * combinations, "{once} and {often}");
}

#[test]
fn joined_lines_have_a_size_limit() {
    let stored = StoredSource::new(&rows_of("status=$status", &mut TestDice::new(0, false))[..8]);
    let stages = format!("| line_format `{}`", "{{__line__}}".repeat(60)).repeat(4);
    let (found, _) = ask(&stored, &format!(r#"count_over_time({{app="a"}} {stages} |= "status" [20s])"#));
    assert!(found[0].contains("TemplateFormatErr"), "{found:?}");
}

#[test]
fn bytes_are_counted_without_any_column() {
    let stored = StoredSource::new(&rows_of("$object", &mut TestDice::new(0, false)));
    let query = r#"bytes_over_time({app="a"} [20s])"#;
    let (found, counts) = ask(&stored, query);
    assert_eq!((found, counts.bytes_decoded), (ask(&stored.to_plain(), query).0, 0));
}

#[test]
fn many_filters_across_columns_build_each_line_once() {
    let stored = StoredSource::new(&rows_of("took # # ms", &mut TestDice::new(1, false)));
    let query = r#"count_over_time({app="a"} != "1 2" != "2 3" != "3 4" != "4 5" [20s])"#;
    let (found, counts) = ask(&stored, query);
    assert_eq!(found, ask(&stored.to_plain(), query).0);
    assert!((1..=3000).contains(&counts.lines_built), "{counts:?}");
}

#[test]
fn levels_are_counted_without_any_column() {
    let stored = StoredSource::new(&rows_of("$time $level $text", &mut TestDice::new(0, false)));
    for (by, stages) in [("level, detected_level", "| drop __error__"), ("line_level", "| classify")] {
        let (found, counts) = ask(&stored, &format!(r#"sum by ({by}) (count_over_time({{app="a"}} {stages} [20s]))"#));
        assert_eq!((found.len(), counts.bytes_decoded), (3, 0), "{by}");
    }
}

#[test]
fn patterns_count_every_line() {
    for seed in 0..4 {
        let stored = StoredSource::new(&TestDice::new(seed, true).rows(ROWS));
        let all = logql::parse(r#"{app=~".+"}"#).expect("a query");
        let found = logql::mine_patterns(&stored, &all, (0, 101 * SECOND), 10 * SECOND, &LogqlOptions::default())
            .expect("patterns");
        for step in (0..10).map(|step| step * 10 * SECOND) {
            assert_eq!(found.iter().filter_map(|pattern| pattern.counts.get(&step)).sum::<u64>(), ROWS as u64 / 10);
        }
    }
}
