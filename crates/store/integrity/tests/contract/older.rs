//! Segments that releases wrote in the formats 5 and 6 of logs are read, indexed and merged.

use block::period_index::PeriodIndex;
use block::{MemorySections, PartSections, SegmentReader};
use logs::{LineSelection, LogPartReader};
use model::{Signal, TenantId, TimeRange};
use ouro_integrity::{LoadedObject, verify_object};
use signals::MergeRequest;
use std::sync::Arc;

/// Each has the [`stored_lines`]. The releases 00e09b8, d430c4c and c153c7f wrote them.
const SEGMENTS: [(u8, &[u8]); 3] = [
    (5, include_bytes!("logs-version-5-without-appendix.seg")),
    (5, include_bytes!("logs-version-5.seg")),
    (6, include_bytes!("logs-version-6.seg")),
];
const FIRST_TIME: i64 = 1_766_000_000_000_000_000;
const INDEX_SECTION: u8 = 1;

/// The time, the text and the id of the trace.
type ExpectedLine = (i64, String, Option<String>);

fn stored_lines() -> Vec<ExpectedLine> {
    let mut lines = Vec::new();
    for n in 0..200i64 {
        let status = if n % 20 == 0 { 500 } else { 200 };
        let duration = n as f64 * 1.5;
        let path = format!("/simple/{}/", n % 17);
        let web = format!(r#"{{"method": "GET", "path": "{path}", "status": {status}, "duration": {duration:.1}}}"#);
        let level = if n % 10 == 0 { "error" } else { "info" };
        let worker = format!(r#"level={level} msg="job {n} done" took={n}ms id={n:08x}"#);
        let cron = match n % 50 {
            0 => format!("Traceback (most recent call last):\nKeyError: 'NAME_{}' été", n % 3),
            _ => format!("tick {n}"),
        };

        let trace_id = (n % 4 == 0).then(|| format!("{n:016x}"));
        lines.extend([web, worker, cron].map(|text| (FIRST_TIME + n * 4_000_000_001, text, trace_id.clone())));
    }
    lines.sort();
    lines
}

fn tenant() -> TenantId {
    TenantId::new("b").expect("a name")
}

fn test_object(data: &'static [u8]) -> LoadedObject {
    LoadedObject { name: "segment".to_owned(), data: data.into() }
}

fn open_sections(data: &'static [u8]) -> Arc<dyn PartSections> {
    SegmentReader::open(test_object(data)).expect("opens").tenant_sections(&tenant()).expect("there")
}

fn searching(text: &str) -> LineSelection {
    LineSelection { contains: vec![text.to_owned()], ..LineSelection::all() }
}

/// Returns the lines that have a text.
fn read_lines(reader: &LogPartReader, text: &str) -> Vec<ExpectedLine> {
    let mut lines = Vec::new();
    for page in reader.pages(&searching(text)) {
        let page = page.expect("reads");
        for row in (0..page.len()).filter(|row| page.line(*row).contains(text)) {
            let trace_id = page.metadata(row).and_then(|metadata| metadata.get("trace_id")).map(str::to_owned);
            lines.push((page.times[row], page.line(row).to_owned(), trace_id));
        }
    }
    lines.sort();
    lines
}

fn check(sections: Arc<dyn PartSections>, version: u8) {
    assert_eq!(sections.read(INDEX_SECTION, 0..1).expect("reads")[0], version);

    let reader = LogPartReader::open(sections).expect("opens");
    for text in ["", "id=0000004d", "level=error", "/simple/3/", "été", "absent"] {
        let mut expected = stored_lines();
        expected.retain(|(_, line, _)| line.contains(text));
        assert_eq!(read_lines(&reader, text), expected, "{text:?} in version {version}");
    }
}

#[test]
fn older_logs_are_read() {
    for (version, data) in SEGMENTS {
        let verified = verify_object(test_object(data), None, &builtin_signals::default_registry());
        assert_eq!(verified.expect("whole").rows, 600);
        check(open_sections(data), version);
    }
}

#[test]
fn a_merge_writes_older_logs_in_the_newest_format() {
    let registry = builtin_signals::default_registry();
    let request = MergeRequest {
        tenant: &tenant(),
        limits: &Default::default(),
        range: TimeRange::ALL,
        deletes: &[],
        repeats: &[],
        part_bytes: u64::MAX,
        expected_rows: None,
        sampling_neighbours: None,
    };
    for (_, data) in SEGMENTS {
        let merge = registry.get(Signal::Logs).expect("a signal").merge(vec![open_sections(data)], &request);
        let part = merge.expect("opens").next().expect("a part").expect("merges");
        check(Arc::new(MemorySections(part.sections)), 7);
    }
}

#[test]
fn older_logs_get_a_period_index() {
    let kinds = builtin_signals::default_registry().get(Signal::Logs).expect("a signal").derived_kinds();
    let kind = kinds.iter().find(|kind| kind.profile().name == logs::LOG_INDEX_KIND).expect("a kind");
    let parts = SEGMENTS.map(|(_, data)| open_sections(data));
    let mut bytes = Vec::new();
    kind.build(&mut parts.iter().cloned().map(Ok), &[], &std::env::temp_dir(), &mut bytes).expect("builds");
    let index = PeriodIndex::from_bytes(bytes.into()).expect("opens");

    for (text, is_stored) in [(" took=77ms ", true), ("/simple/3/", true), ("\nKeyError: ", true), (" absent ", false)]
    {
        let query = logs::period_query(&searching(text)).expect("keys");
        let found = index.find_groups(&query, &[true; SEGMENTS.len()]).expect("reads");
        assert_eq!(found, vec![vec![is_stored]; SEGMENTS.len()], "{text:?}");
    }
}
