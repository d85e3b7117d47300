//! Round trips of lines: through a head, its parts, flushes and a merge.

mod line_layout;

use crate::choices::RandomChoices;
use crate::columns::CorrelatedColumns;
use block::{MemorySections, TenantPart};
use bytes::Bytes;
use line_layout::DrawnLayout;
use logs::{LineSelection, LogHead, LogMerge, LogPartReader, LogStoreError, LogStoreSettings};
use model::{BatchId, ByteSize, Labels, LogPage, TenantId, TimeRange};
use std::sync::Arc;
use wire::batch::BatchHeader;

const SEARCHES_PER_CHECK: usize = 4;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct DrawnLine {
    stream: String,
    time: i64,
    text: String,
    metadata: Labels,
}

/// Panics unless the drawn lines come back from each place where they rest, also to searches.
pub fn check_logs(choices: &mut RandomChoices) {
    let lines = draw_lines(choices);
    let settings = draw_settings(choices);

    // Senders repeat batches, so the flushes overlap.
    let cut = choices.pick(&[0, 1, lines.len() / 2, lines.len()]);
    let resent = choices.pick(&[0, 0, 1, 100]).min(cut);
    let mut flushed = Vec::new();
    for own in [&lines[..cut], &lines[cut - resent..]] {
        if !own.is_empty() {
            flushed.push(check_flush(own, &settings, choices));
        }
    }

    let merge = LogMerge::new(TenantId::anonymous(), &flushed, TimeRange::ALL, u64::MAX, &settings).expect("a merge");
    let mut merged = merge.with_annotator(stored_logs::new_annotator);
    check_part(merged.next().expect("a part").expect("merges"), &lines, choices);
    assert!(merged.next().is_none(), "the merge has a second part");
}

fn draw_settings(choices: &mut RandomChoices) -> LogStoreSettings {
    let defaults = LogStoreSettings::default();
    if !choices.one_in(3) {
        return defaults;
    }
    // Few rows then have several pages and row groups, as many rows have by default.
    LogStoreSettings { row_group: ByteSize(choices.pick(&[40 << 10, 1 << 20])), page_rows: 64, ..defaults }
}

fn draw_lines(choices: &mut RandomChoices) -> Vec<DrawnLine> {
    // Columns begin at 12 KiB, a second page at 2,049 rows, and a dictionary is judged at 8,192 values.
    let rows = if choices.one_in(100) { 9000 } else { choices.pick(&[1, 30, 200, 200, 300, 300, 500, 700, 2100]) };
    let width = choices.pick(&[1, 2, 3, 3, 4, 6, 9, if rows <= 200 { 40 } else { 2 }]);
    let mut table = CorrelatedColumns::new(rows, choices);
    let fields: Vec<Vec<String>> = (0..width).map(|_| table.draw_texts(choices)).collect();
    let mut metadata: Vec<(String, Vec<String>)> = Vec::new();
    for number in 0..choices.pick(&[0, 0, 0, 1, 3]) {
        let values = if choices.one_in(3) { fields[0].clone() } else { table.draw_texts(choices) };
        metadata.push((format!("meta{number}"), values));
    }
    let layouts: Vec<DrawnLayout> =
        (0..choices.pick(&[1, 1, 2, 5])).map(|_| DrawnLayout::draw(width, choices)).collect();
    let streams = choices.pick(&[1, 1, 2, 40]);
    let rows_per_layout = choices.pick(&[1, 1, 100]);

    let mut of_rows = choices.fork();
    let mut layout = &layouts[0];
    let mut lines = Vec::with_capacity(rows);
    for (row, time) in table.times.iter().enumerate() {
        if row % rows_per_layout == 0 {
            layout = &layouts[of_rows.below(layouts.len())];
        }
        let values: Vec<&str> = fields.iter().map(|field| field[row].as_str()).collect();
        lines.push(DrawnLine {
            stream: format!("{{pod=\"web-{}\"}}", of_rows.below(streams)),
            time: *time,
            text: layout.write(&values, &mut of_rows),
            metadata: Labels::from_pairs(metadata.iter().map(|(name, values)| (name.as_str(), values[row].as_str()))),
        });
    }
    if choices.one_in(8) {
        of_rows.shuffle(&mut lines);
    }
    lines
}

fn check_flush(lines: &[DrawnLine], settings: &LogStoreSettings, choices: &mut RandomChoices) -> LogPartReader {
    let head = LogHead::new(settings.clone()).with_annotator(stored_logs::new_annotator);
    let mut index = 0;
    for batch in lines.chunks(choices.pick(&[50, 1000])) {
        index += 1;
        let (header, payload) = encode_batch(index, batch);
        head.apply(index, &header, &payload, Arc::new(payload.clone())).expect("applies");
    }

    if choices.one_in(2) {
        for task in head.part_tasks() {
            task.run().expect("encodes a full row group");
        }
        let tenant = TenantId::anonymous();
        let view = head.view();
        view.encode_selected(&tenant, &LineSelection::all()).expect("encodes for a query");
        let mut found = collect_lines(view.pages(&tenant, &LineSelection::all()));
        found.dedup();
        assert_same_lines("the head", &found, &sort_distinct(lines));
    }

    let part = head.freeze(index).encode().next().expect("a part").expect("flushes");
    check_part(part, lines, choices)
}

fn encode_batch(index: u64, lines: &[DrawnLine]) -> (BatchHeader, Bytes) {
    let mut builder = wire::loki::LokiPushBuilder::new();
    for run in lines.chunk_by(|a, b| a.stream == b.stream) {
        builder.begin_stream(&run[0].stream);
        for line in run {
            builder.entry(line.time, &line.text, line.metadata.iter());
        }
    }
    let body = builder.finish();
    let header = BatchHeader::of_loki_push(BatchId(index.into()), TenantId::anonymous(), &body).expect("a push");
    (header, encoding::snappy::compress(&body).into())
}

fn check_part(part: TenantPart, sent: &[DrawnLine], choices: &mut RandomChoices) -> LogPartReader {
    let reader = LogPartReader::open(Arc::new(MemorySections(part.sections))).expect("opens");
    reader.verify().expect("is whole");
    let read = |selection: &LineSelection| {
        let mut found = collect_lines(reader.pages(selection));
        // Only a merge compares its row groups with each other.
        found.dedup();
        found
    };
    let sent = sort_distinct(sent);
    assert_same_lines("the part", &read(&LineSelection::all()), &sent);

    for _ in 0..SEARCHES_PER_CHECK {
        let selection = draw_search(&sent, choices);
        let is_wanted =
            |line: &DrawnLine| selection.range.contains(line.time) && line.text.contains(&selection.contains[0]);
        let mut found = read(&selection);
        found.retain(is_wanted);
        let wanted: Vec<DrawnLine> = sent.iter().filter(|line| is_wanted(line)).cloned().collect();
        assert_same_lines(&format!("a search for {:?}", selection.contains[0]), &found, &wanted);
    }
    reader
}

/// Searches for a piece of one line, sometimes only from its time on.
fn draw_search(lines: &[DrawnLine], choices: &mut RandomChoices) -> LineSelection {
    let line = &lines[choices.below(lines.len())];
    let start = choices.below(line.text.len() + 1);
    let text = line.text.chars().skip(start).take(choices.pick(&[2, 5, 8, 14, 25, 60])).collect();
    let range = if choices.one_in(3) { TimeRange::new(line.time, i64::MAX) } else { TimeRange::ALL };
    LineSelection { contains: vec![text], range, ..LineSelection::all() }
}

/// Returns the lines sorted.
fn collect_lines(pages: impl Iterator<Item = Result<LogPage, LogStoreError>>) -> Vec<DrawnLine> {
    let mut lines = Vec::new();
    for page in pages {
        let page = page.expect("decodes");
        let stream = page.labels.to_string();
        for (row, time) in page.times.iter().enumerate() {
            let metadata = page.metadata(row).cloned().unwrap_or_else(Labels::empty);
            lines.push(DrawnLine { stream: stream.clone(), time: *time, text: page.line(row).to_owned(), metadata });
        }
    }
    lines.sort();
    lines
}

fn sort_distinct(lines: &[DrawnLine]) -> Vec<DrawnLine> {
    let mut lines = lines.to_vec();
    lines.sort();
    lines.dedup();
    lines
}

fn assert_same_lines(source: &str, found: &[DrawnLine], sent: &[DrawnLine]) {
    for position in 0..found.len().max(sent.len()) {
        assert_eq!(found.get(position), sent.get(position), "line {position} of {source}");
    }
}
