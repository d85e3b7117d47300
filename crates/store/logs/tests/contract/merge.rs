//! The parts of a merge have the rows of all inputs, in order and within the size limits.

use block::{MemorySections, TenantPart};
use bytes::Bytes;
use model::{BatchId, ByteSize, TenantId, TimeRange};
use ouro_logs::{LineSelection, LogHead, LogMerge, LogPartReader, LogStoreSettings};
use proptest::prelude::*;
use std::collections::HashSet;
use std::sync::Arc;
use wire::batch::BatchHeader;

/// App, time, text, and a value of structured metadata, if there is one.
pub type LineTuple = (String, i64, String, String);

fn batch(lines: &[LineTuple]) -> (BatchHeader, Bytes) {
    let mut builder = wire::loki::LokiPushBuilder::new();
    for run in lines.chunk_by(|a, b| a.0 == b.0) {
        let labels = format!("{{app={:?}}}", run[0].0);
        builder.begin_stream(&labels);
        for (_, time, text, metadata) in run {
            builder.entry(*time, text, (!metadata.is_empty()).then_some(("trace", metadata.as_str())));
        }
    }
    let body = builder.finish();
    let header = BatchHeader::of_loki_push(BatchId(1), TenantId::anonymous(), &body).expect("a push");
    (header, encoding::snappy::compress(&body).into())
}

/// A flushed row group ends with a whole batch.
const MAX_GROUP_BYTES: u64 = 3000 + 60 * 60;

fn settings() -> LogStoreSettings {
    LogStoreSettings { row_group: ByteSize(3000), page_rows: 7, ..LogStoreSettings::default() }
}

/// Flushes these batches and opens the part.
pub fn flushed(batches: &[Vec<LineTuple>]) -> Option<LogPartReader> {
    let head = LogHead::new(settings());
    for (index, lines) in batches.iter().enumerate() {
        let (header, payload) = batch(lines);
        head.apply(index as u64 + 1, &header, &payload, Arc::new(payload.clone())).expect("applies");
    }
    let part = head.freeze(batches.len() as u64).encode().next()?.expect("encodes");
    Some(open(part))
}

fn open(part: TenantPart) -> LogPartReader {
    let reader = LogPartReader::open(Arc::new(MemorySections(part.sections))).expect("opens");
    reader.verify().expect("is whole");
    assert_eq!(reader.rows(), part.rows);
    reader
}

pub fn lines(reader: &LogPartReader) -> Vec<LineTuple> {
    let mut lines = Vec::new();
    for page in reader.pages(&LineSelection::all()) {
        let page = page.expect("decodes");
        for row in 0..page.len() {
            let metadata = page.metadata(row).map_or("", |metadata| metadata.value("trace")).to_owned();
            lines.push((page.labels.value("app").to_owned(), page.times[row], page.line(row).to_owned(), metadata));
        }
    }
    lines
}

fn merged(inputs: &[LogPartReader], range: TimeRange, part_bytes: u64) -> Vec<TenantPart> {
    let merge = LogMerge::new(TenantId::anonymous(), inputs, range, part_bytes, &settings()).expect("begins");
    merge.collect::<Result<_, _>>().expect("merges")
}

/// Sorts by stream and time. Ties keep their order.
pub fn sorted(mut lines: Vec<LineTuple>) -> Vec<LineTuple> {
    lines.sort_by(|a, b| (&a.0, a.1).cmp(&(&b.0, b.1)));
    lines
}

/// Rows with equal stream and time must be in the order in which they were sent, and without duplicates.
fn check(inputs: &[Vec<Vec<LineTuple>>], range: TimeRange, part_bytes: u64) {
    let readers: Vec<LogPartReader> = inputs.iter().filter_map(|batches| flushed(batches)).collect();
    let mut want = sorted(inputs.iter().flatten().flatten().filter(|l| range.contains(l.1)).cloned().collect());
    let mut seen = HashSet::new();
    want.retain(|line| seen.insert(line.clone()));
    let parts = merged(&readers, range, part_bytes);
    for part in &parts {
        assert!(
            part.rows > 0 && part.raw_bytes < part_bytes.saturating_add(MAX_GROUP_BYTES),
            "{} bytes",
            part.raw_bytes
        );
    }
    let again: Vec<LogPartReader> = parts.into_iter().map(open).collect();
    let got: Vec<LineTuple> = again.iter().flat_map(lines).collect();
    assert_eq!(sorted(got), want);
    // Merging the result again changes nothing.
    let twice: Vec<LineTuple> =
        merged(&again, range, u64::MAX).into_iter().flat_map(|part| lines(&open(part))).collect();
    assert_eq!(sorted(twice), want);
}

fn any_line() -> impl Strategy<Value = LineTuple> {
    let text = prop_oneof![
        (0u32..50).prop_map(|n| format!("{{\"status\":{n},\"path\":\"/a/{}\",\"ms\":{}.5}}", n % 7, n * 3)),
        "[a-z ]{0,30}",
        (0u64..9).prop_map(|n| format!("user {n} has {:08x}-aaaa-4bbb-8ccc-{:012x}", n * 77, n * 12345)),
    ];
    ("[a-e]", 0i64..300, text, prop_oneof![3 => Just(String::new()), 1 => "[a-f0-9]{1,8}"])
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn a_merge_has_the_rows_of_its_inputs(
        inputs in prop::collection::vec(prop::collection::vec(prop::collection::vec(any_line(), 1..60), 1..4), 0..6),
        since in prop_oneof![Just(i64::MIN), 0i64..400],
        part_bytes in prop_oneof![Just(u64::MAX), 1u64..10_000],
        resent in prop::option::of(0..40usize),
    ) {
        let mut inputs = inputs;
        if let Some((skipped, first)) = resent.zip(inputs.first()) {
            let again: Vec<LineTuple> = first[0].iter().skip(skipped).cloned().collect();
            inputs.last_mut().expect("has one")[0].splice(..0, again);
            inputs.last_mut().expect("has one")[0].truncate(60);
        }
        check(&inputs, TimeRange::new(since, i64::MAX), part_bytes);
    }
}

#[test]
fn a_merge_counts_the_duplicates_it_drops() {
    let line = |n: i64| ("a".to_owned(), n, format!("line {n}"), String::new());
    let lines = |from: i64, until: i64| (from..until).map(line).collect::<Vec<LineTuple>>();
    let inputs =
        [flushed(&[lines(0, 60)]), flushed(&[lines(50, 90), lines(80, 100)])].map(|part| part.expect("a part"));
    let mut merge = LogMerge::new(TenantId::anonymous(), &inputs, TimeRange::ALL, 500, &settings()).expect("begins");
    let rows: u64 = merge.by_ref().map(|part| part.expect("merges").rows).sum();
    let stored: u64 = inputs.iter().map(LogPartReader::rows).sum();
    assert_eq!((rows, merge.duplicates()), (100, stored - 100));
}

#[test]
fn full_row_groups_are_copied_unless_they_must_change() {
    // The inputs overlap in time, and have different lines at equal times.
    let line = |input: i64, n: i64| ("a".to_owned(), n / 2, format!("line {n} of input {input}"), String::new());
    let input = |number: i64| (0..150).map(|n| line(number, n)).collect::<Vec<_>>();
    let copied_rows = |batches: [Vec<LineTuple>; 3], range: TimeRange| {
        check(&batches.clone().map(|batch| vec![batch]), range, u64::MAX);
        let inputs = batches.map(|batch| flushed(&[batch]).expect("a part"));
        let merge = LogMerge::new(TenantId::anonymous(), &inputs, range, u64::MAX, &settings());
        let mut merge = merge.expect("begins");
        merge.next().expect("a part").expect("merges");
        merge.copied_rows()
    };

    let all = || [input(0), input(1), input(2)];
    assert_eq!(copied_rows(all(), TimeRange::ALL), 450);
    assert_eq!(copied_rows(all(), TimeRange::new(1, i64::MAX)), 0);
    let with_retry = [input(2), vec![line(0, 77)]].concat();
    assert_eq!(copied_rows([input(0), input(1), with_retry], TimeRange::ALL), 300);
    assert_eq!(copied_rows([input(0), input(1)[..9].to_vec(), input(2)], TimeRange::ALL), 300);
}

#[test]
fn duplicates_are_found_among_many_rows_after_a_late_one() {
    // Half of the rows have the last time.
    let line = |n: i64| ("a".to_owned(), (1 << 50) + n.min(2000), format!("line {n}"), String::new());
    let mut lines: Vec<LineTuple> = (0..4000).map(line).collect();
    lines.insert(0, ("a".to_owned(), 1, "late".to_owned(), String::new()));
    let retries: Vec<LineTuple> = lines.iter().step_by(500).cloned().collect();
    let batches = lines.chunks(150).map(<[LineTuple]>::to_vec).collect();
    check(&[batches, vec![retries]], TimeRange::ALL, u64::MAX);
}

#[test]
fn row_groups_whose_pages_exceed_the_memory_are_sorted_in_several_rounds() {
    // A row group of each input has one page of 100 kB, and the inputs take turns in time.
    let line = |input: i64, n: i64| ("a".to_owned(), 100 * n + input, "x".repeat(25_000), String::new());
    let settings = LogStoreSettings { row_group: ByteSize(250_000), ..settings() };
    for (count, is_sorted) in [(9, true), (12, false)] {
        let mut sent = Vec::from_iter((0..count).map(|input| Vec::from_iter((0..4).map(|n| line(input, n)))));
        let expected = sorted(sent.concat());
        sent.push(vec![line(0, 1)]);
        let inputs = Vec::from_iter(sent.chunks(1).filter_map(flushed));

        let merge = LogMerge::new(TenantId::anonymous(), &inputs, TimeRange::ALL, u64::MAX, &settings);
        let found = lines(&open(merge.expect("begins").next().expect("a part").expect("merges")));
        assert_eq!(found.is_sorted_by_key(|line| line.1), is_sorted, "{count} inputs");
        assert!(sorted(found) == expected, "the repeated line is dropped from {count} inputs");
    }
}

#[test]
fn empty_merges_have_no_parts() {
    assert!(merged(&[], TimeRange::ALL, 1).is_empty());
    let old = flushed(&[vec![("a".into(), 5, "old".into(), String::new())]]).expect("a part");
    assert!(merged(std::slice::from_ref(&old), TimeRange::new(6, i64::MAX), 1).is_empty());
}

/// A damaged input ends the merge with an error.
#[test]
fn damage_is_an_error() {
    let line = |n: i64| ("a".to_owned(), n, format!("line {n} {}", n * 7919), String::new());
    let input: Vec<LineTuple> = (0..200).map(line).collect();
    let head = LogHead::new(settings());
    let (header, payload) = batch(&input);
    head.apply(1, &header, &payload, Arc::new(payload.clone())).expect("applies");
    let mut part = head.freeze(1).encode().next().expect("a part").expect("encodes");
    for (_, data) in part.sections.iter_mut().filter(|(kind, _)| *kind == 3) {
        let mut bytes = data.to_vec();
        let at = bytes.len() - 1;
        bytes[at] ^= 1;
        *data = bytes.into();
    }
    let reader = LogPartReader::open(Arc::new(MemorySections(part.sections))).expect("opens");
    let merge = LogMerge::new(TenantId::anonymous(), &[reader], TimeRange::ALL, u64::MAX, &settings()).expect("begins");
    let all: Vec<_> = merge.collect();
    assert!(all.len() == 1 && all[0].is_err());
}

#[test]
fn a_row_group_shares_its_fingerprint_only_with_its_copies() {
    let full_part = |app: &str, text: &str, metadata: &str| {
        let line = |time| (app.to_owned(), time, text.repeat(20), metadata.to_owned());
        flushed(&[(0..30).map(line).collect()]).expect("a part")
    };
    let fingerprint = |part: &LogPartReader, group| part.group_fingerprint(group).expect("reads").expect("has one");
    // These have the same times and sizes.
    let parts = [("b", "one", "x"), ("a", "one", "x"), ("b", "two", "x"), ("b", "one", "y")];
    let parts = parts.map(|(app, text, metadata)| full_part(app, text, metadata));
    let fingerprints = parts.each_ref().map(|part| fingerprint(part, 0));
    assert_eq!(HashSet::from(fingerprints).len(), parts.len());

    let copied = open(merged(&parts, TimeRange::ALL, u64::MAX).remove(0));
    assert_eq!([0, 1, 2, 3].map(|group| fingerprint(&copied, group)), fingerprints);
    let shortened = open(merged(&parts[..1], TimeRange::new(1, 99), u64::MAX).remove(0));
    assert_ne!(fingerprint(&shortened, 0), fingerprints[0]);
}
