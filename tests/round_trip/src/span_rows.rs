//! Round trips of spans: through head parts, flushes and a merge.

mod drawing;
mod stages;

use crate::choices::RandomChoices;
use model::ByteSize;
use stages::{DrawnSpanHead, assert_has_spans, encode_span, merge_parts};
use traces::TraceStoreSettings;

/// Encoders treat lists of 64 and 128 numbers and dictionaries of over 256 values differently from shorter ones.
const SPAN_COUNTS: [usize; 12] = [1, 2, 5, 20, 20, 40, 70, 70, 70, 140, 140, 300];
/// The index of traces needs this many for a second bucket.
const RARE_SPAN_COUNT: usize = 1300;

pub fn check_traces(choices: &mut RandomChoices) {
    let count = if choices.one_in(60) { RARE_SPAN_COUNT } else { choices.pick(&SPAN_COUNTS) };
    let mut spans = drawing::draw_spans(count, choices);
    if choices.one_in(4) {
        choices.fork().shuffle(&mut spans);
    }
    // Senders repeat a request whose answer they have missed.
    if choices.one_in(6) {
        spans.extend_from_within(..count.div_ceil(10));
    }
    let sent: Vec<_> = spans.iter().map(encode_span).collect();

    let mut head = DrawnSpanHead::new(draw_settings(count, choices));
    let mut segments = Vec::new();
    let flushes = choices.pick(&[1, 1, 1, 2, 3]);
    for of_flush in sent.chunks(sent.len().div_ceil(flushes)) {
        let mut pushed = 0;
        for batch in of_flush.chunks(of_flush.len().div_ceil(choices.pick(&[1, 2, 5]))) {
            head.push(batch);
            pushed += batch.len();
            if choices.one_in(8) {
                assert_has_spans(&head.query(), &of_flush[..pushed]);
            }
        }
        segments.push(head.flush());
    }
    assert_has_spans(&segments, &sent);

    let block = merge_parts(&segments, &draw_settings(count, choices));
    block.verify().expect("the block is consistent");
    assert_has_spans(&[block], &sent);
}

fn draw_settings(spans: usize, choices: &mut RandomChoices) -> TraceStoreSettings {
    let default = TraceStoreSettings::default();
    match choices.below(8) {
        0 => TraceStoreSettings { group_rows: spans.div_ceil(choices.pick(&[1, 2, 5])) as u32, ..default },
        1 => TraceStoreSettings { row_group: ByteSize(spans as u64 * 100), ..default },
        _ => default,
    }
}
