//! Popular values are stored once, a scan reads only its columns, and both formats have the same rows.

use super::*;
use block::period_index::KeyQuery;
use log_columns::{ColumnId, StoredRows};
use model::TimeGrid;
use ouro_logs::{LogFormat, VisitedRows, period_query};
use std::ops::ControlFlow;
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

fn encode(lines: &[TestLine], format: LogFormat) -> TenantPart {
    let mut store = TestStore::new(LogStoreSettings { page_rows: 1000, ..LogStoreSettings::default() });
    store.head = store.head.with_format(Arc::new(move || format));
    store.add("t", lines);
    store.encode().remove(0)
}

fn stored_bytes(part: &TenantPart) -> usize {
    part.sections.iter().map(|(_, bytes)| bytes.len()).sum()
}

#[test]
fn a_long_tail_is_stored_once_and_one_field_is_read_alone() {
    let lines = downloads();
    let part = encode(&lines, LogFormat::Columns);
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

fn meets(query: &KeyQuery, own: &[u64]) -> bool {
    match query {
        KeyQuery::Range { keys, bits } => own.iter().any(|key| keys.contains(key) && key & bits == *bits),
        KeyQuery::All(parts) => parts.iter().all(|part| meets(part, own)),
        KeyQuery::Any(parts) => parts.iter().any(|part| meets(part, own)),
    }
}

#[test]
fn both_formats_find_every_field_and_their_keys_rule_out_others() {
    let mut lines = downloads();
    lines.truncate(6000);
    lines.extend((0..3000).map(|number| line("json", number, &json(number as u64))));
    let searching = |text: &str| LineSelection { contains: vec![text.to_owned()], ..LineSelection::all() };

    for format in [LogFormat::Pages, LogFormat::Columns] {
        let reader = open(encode(&lines, format));
        reader.verify().expect("is whole");
        let keys = reader.period_keys(0).expect("reads");
        let may_have = |text: &str| period_query(&searching(text)).is_none_or(|query| meets(&query, &keys));
        for own in lines.iter().step_by(997) {
            for field in own.text.split_inclusive(['|', ',']) {
                assert!(may_have(field), "{field} in {format:?}");
                let of_row = LineSelection { range: TimeRange::new(own.time, own.time), ..searching(field) };
                assert!(lines_of(reader.pages(&of_row)).contains(own), "{field} in {format:?}");
            }
        }
        for absent in ["|qz|", "|73519046|", " 0.0.1337 ", &digest(1)] {
            assert!(!may_have(absent), "{absent} in {format:?}");
        }
    }
}
