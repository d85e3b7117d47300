//! Popular values are stored once, and a scan reads only its columns.

use super::*;
use block::period_index::KeyQuery;
use log_columns::{ColumnId, StoredRows};
use model::{TimeGrid, lock};
use ouro_logs::{VisitedRows, period_query};
use std::ops::ControlFlow;
use std::sync::Mutex;
use xxhash_rust::xxh3::xxh3_128;

const LINES: u64 = 40_000;

fn digest(seed: u64) -> String {
    [0, 1].map(|half| format!("{:032x}", xxh3_128(&(2 * seed + half).to_le_bytes()))).concat()
}

/// Follows Zipf's law over 20,000 files, so that many occur once.
fn rank(number: u64) -> u64 {
    let fraction = (xxh3_128(&number.to_be_bytes()) % 1_000_000) as f64 / 1e6;
    (20.0 * 1001f64.powf(fraction)) as u64
}

fn downloads() -> Vec<TestLine> {
    let download = |number: u64| {
        let rank = rank(number);
        let country = ["US", "DE", "IS"][(number * 7 % 11 % 3) as usize];
        let text =
            format!("download|{country}|/files/{}/lib{rank}.whl|{}|pip/2{}.0", digest(rank), rank * 31, rank % 7);
        line("cdn", number as i64, &text)
    };
    (0..LINES).map(download).collect()
}

fn encode(lines: &[TestLine]) -> TenantPart {
    let mut store = TestStore::new(LogStoreSettings { page_rows: 1000, ..LogStoreSettings::default() });
    store.add("t", lines);
    store.encode().remove(0)
}

fn stored_bytes(part: &TenantPart) -> usize {
    part.sections.iter().map(|(_, bytes)| bytes.len()).sum()
}

#[test]
fn a_long_tail_is_stored_once_and_one_field_is_read_alone() {
    let lines = downloads();
    let part = encode(&lines);
    let distinct = BTreeSet::from_iter((0..LINES).map(rank)).len();
    let stored = stored_bytes(&part);
    assert!(stored < 55 * distinct + 6 * LINES as usize, "{stored} bytes for {distinct} files");

    let read = Arc::new(AtomicUsize::new(0));
    let reader = LogPartReader::open(Arc::new(CountingSections(MemorySections(part.sections), read.clone())));
    let reader = reader.expect("opens");
    let mut icelandic = 0;
    let count = |batch: &mut dyn StoredRows| {
        let templates = batch.line_templates().expect("reads").to_vec();
        let rows: Vec<u32> = (0..templates.len() as u32).filter(|row| templates[*row as usize] > 0).collect();
        let country: ColumnId = batch.line_template(1).expect("a template").slots[0].1;
        let values = batch.read_values(country, &rows).expect("reads");
        values.codes.iter().filter(|code| values.get(**code) == "IS").count()
    };
    let scan = reader.pages(&LineSelection::all()).with_time_grid(TimeGrid::ALL);
    let visited = scan.visit(|rows| {
        if let VisitedRows::Stored(batch) = rows {
            icelandic += count(batch);
        }
        ControlFlow::Continue(())
    });
    visited.expect("reads");
    assert_eq!(icelandic, lines.iter().filter(|line| line.text.contains("|IS|")).count());
    assert!(read.load(Ordering::Relaxed) < stored / 20, "{read:?} of {stored} bytes");
}

/// Records the distinct ranges that are read or announced, as a cache would request them from a bucket.
struct RequestedRanges(MemorySections, Mutex<BTreeSet<(u8, u64, u64)>>);

impl PartSections for RequestedRanges {
    fn read(&self, kind: u8, range: Range<u64>) -> Result<Bytes, block::BlockError> {
        self.prefetch(kind, range.clone());
        self.0.read(kind, range)
    }

    fn prefetch(&self, kind: u8, range: Range<u64>) {
        lock(&self.1).insert((kind, range.start, range.end));
    }

    fn prefetch_exactly(&self, kind: u8, range: Range<u64>) {
        self.prefetch(kind, range);
    }

    fn len(&self, kind: u8) -> Option<u64> {
        self.0.len(kind)
    }

    fn read_size(&self) -> u64 {
        self.0.read_size()
    }

    fn with_costs(self: Arc<Self>, _: &Arc<ReadCosts>) -> Arc<dyn PartSections> {
        self
    }
}

#[test]
fn neighbouring_columns_take_one_request_and_keys_can_be_left_out() {
    const DATA_SECTION: u8 = 3;
    const SEARCH_SECTION: u8 = 8;
    // A smaller row group may be stored as whole lines, depending on the templates that other tests have left.
    let mut store = TestStore::new(LogStoreSettings { group_rows: 3000, ..LogStoreSettings::default() });
    let lines = &downloads()[..12_000];
    for batch in lines.chunks(3000) {
        store.add("t", batch);
    }
    let sections = Arc::new(RequestedRanges(MemorySections(store.encode().remove(0).sections), Mutex::default()));
    let reader = LogPartReader::open(sections.clone()).expect("opens");
    let selection = LineSelection { contains: vec!["download|".to_owned()], ..LineSelection::all() };

    // Reads the last two fields. Returns the requests for a section.
    let scan = |reader: &LogPartReader, section: u8| {
        lock(&sections.1).clear();
        let mut values = 0;
        let visited = reader.pages(&selection).with_time_grid(TimeGrid::ALL).visit(|rows| {
            let VisitedRows::Stored(batch) = rows else { return ControlFlow::Break(()) };
            let rows = Vec::from_iter(0..batch.times().len() as u32);
            let slots = batch.line_template(1).expect("a template").slots;
            for column in Vec::from_iter(slots.into_iter().rev().take(2).map(|(_, column)| column)) {
                values += batch.read_values(column, &rows).expect("reads").codes.len();
            }
            ControlFlow::Continue(())
        });
        assert_eq!((visited.is_ok(), values), (true, 2 * lines.len()));
        lock(&sections.1).iter().filter(|(kind, ..)| *kind == section).count()
    };
    assert!(scan(&reader, SEARCH_SECTION) > 0);
    assert_eq!(scan(&reader.without_key_tables(), SEARCH_SECTION), 0);
    // The first scan has shown which columns are used. Each row group now needs its header, and both columns.
    assert_eq!(scan(&reader, DATA_SECTION), 2 * reader.group_count());
}

/// Returns a short value of one of several kinds. Columns of one kind get its encoding, and its own way to keys.
fn short_value(kind: u64, seed: u64) -> String {
    let number = xxh3_128(&(seed * 16 + kind).to_le_bytes()) as u64;
    let digits = number % 10u64.pow(1 + (number >> 60) as u32 % 10);
    match kind {
        0 => digits.to_string(),
        1 => (0..=number % 3).map(|at| char::from(b'a' + (number >> (8 + 8 * at)) as u8 % 26)).collect(),
        2 => format!("{}.{}.{}", number % 3, (number >> 8) % 40, (number >> 16) % 2000),
        3 => format!("10.{}.{}.{}", number % 4, (number >> 8) % 256, (number >> 16) % 256),
        4 => format!("2026-03-01T10:{:02}:{:02}.{}1Z", number % 60, (number >> 8) % 60, digits % 100_000_000),
        5 => format!("{}.{:02}", digits % 1000, number % 100),
        6 => format!("{digits}ms"),
        _ => format!("{digits:x}"),
    }
}

#[test]
fn searches_for_parts_of_many_short_values_miss_no_row() {
    const ROWS: u64 = 6000;
    const KINDS: u64 = 8;
    let text = |row: u64| Vec::from_iter((0..KINDS).map(|kind| short_value(kind, row))).join("|");
    let lines: Vec<TestLine> = (0..ROWS).map(|row| line("a", row as i64, &format!("row|{}|", text(row)))).collect();
    let mut store = TestStore::new(LogStoreSettings { page_rows: 50, ..LogStoreSettings::default() });
    store.add("t", &lines);
    let reader = open(store.encode().remove(0)).with_layout_cache(&Arc::new(LayoutCache::new(64 << 20)));
    let keys = reader.period_keys(0).expect("reads");

    for row in (0..ROWS).step_by(23) {
        for kind in 0..KINDS {
            let value = short_value(kind, row);
            let cut = row as usize % value.len();
            let time = TimeRange::new(row as i64, row as i64);
            for part in [format!("|{value}|"), format!("{}|", &value[cut..]), format!("|{}", &value[..=cut])] {
                let selection = LineSelection { contains: vec![part.clone()], range: time, ..LineSelection::all() };
                assert!(period_query(&selection).is_none_or(|query| meets(&query, &keys)), "{part} in a period");
                assert_eq!(lines_of(reader.pages(&selection)).len(), 1, "{part} in row {row}");
            }
        }
    }
}

fn meets(query: &KeyQuery, own: &[u64]) -> bool {
    match query {
        KeyQuery::Range { keys, bits } => own.iter().any(|key| keys.contains(key) && key & bits == *bits),
        KeyQuery::All(parts) => parts.iter().all(|part| meets(part, own)),
        KeyQuery::Any(parts) => parts.iter().any(|part| meets(part, own)),
    }
}

#[test]
fn searches_find_every_field_and_keys_rule_out_others() {
    let mut lines = downloads();
    lines.truncate(6000);
    lines.extend((0..3000).map(|number| line("json", number, &json(number as u64))));
    let searching = |text: &str| LineSelection { contains: vec![text.to_owned()], ..LineSelection::all() };

    let reader = open(encode(&lines));
    reader.verify().expect("is whole");
    let keys = reader.period_keys(0).expect("reads");
    let may_have = |text: &str| period_query(&searching(text)).is_none_or(|query| meets(&query, &keys));
    for own in lines.iter().step_by(997) {
        for field in own.text.split_inclusive(['|', ',']) {
            assert!(may_have(field), "{field}");
            let of_row = LineSelection { range: TimeRange::new(own.time, own.time), ..searching(field) };
            assert!(lines_of(reader.pages(&of_row)).contains(own), "{field}");
        }
    }
    for absent in ["|qz|", "|73519046|", " 0.0.1337 ", &digest(1)] {
        assert!(!may_have(absent), "{absent}");
    }
}
