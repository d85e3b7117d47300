//! Reads arbitrary bytes as lines, compressed or not, with several options for their times. Input in pieces must give the
//! same entries and notices as in one piece, and a push of the entries must be readable. Entries with times must all be
//! distinct.

use wire::lines::{
    EntryBatch, HTTP_WINDOW_LOG, InputCompression, LineDecoder, LineEntry, LineNotices, LineOptions, RepeatWindow,
    StreamInflater,
};

pub const SEEDS: &[&[u8]] = &[
    b"2026-11-30T22:31:58Z a\n  b\n2026-11-30T22:31:58Z a\n",
    b"a|Mon, 30 Nov 2026 22:31:58 GMT|b\n::1 \"Mon, 30 Nov 2026 22:31:58 GMT\"\n",
    b"\xff\x06\0\0sNaPpY\x01\x06\0\0\0\0\0\0a\n",
    b"\x80\x01\x04a\n\x01\x02\xfe\x02\0",
];

/// Stops reading compressed data that expands to more than this.
const LIMIT: usize = 1 << 20;
/// The length of the input chooses one of these.
const OPTIONS: [(&str, &str); 5] = [
    ("times", "detect"),
    ("timezone", "Europe/Berlin"),
    ("time_format", "%d/%m/%y %H:%M:%S"),
    ("time_format", "%H:%M"),
    ("time_field", "a.b"),
];

fn inflate(mut data: &[u8]) -> Vec<u8> {
    let mut inflater = StreamInflater::new(InputCompression::Detect, HTTP_WINDOW_LOG).expect("begins");
    let mut text = Vec::new();
    while text.len() < LIMIT && inflater.inflate(&mut data, &mut text).unwrap_or(false) {}
    let _ = inflater.finish(&mut text);
    text
}

fn decode<'a>(pieces: impl Iterator<Item = &'a [u8]>, (name, value): (&str, &str)) -> (Vec<LineEntry>, LineNotices) {
    let mut options = LineOptions::default();
    options.set(name, value).expect("valid");
    let mut decoder = LineDecoder::new(options, 1_797_756_844_000_000_000);
    let mut entries = Vec::new();
    pieces.for_each(|piece| decoder.feed(piece, &mut entries));
    decoder.finish(&mut entries);
    (entries, decoder.take_notices())
}

pub fn run(data: &[u8]) {
    let text = inflate(data);
    let option = OPTIONS[data.len() % OPTIONS.len()];
    let whole = decode(std::iter::once(text.as_slice()), option);
    assert_eq!(decode(text.chunks(3), option), whole);
    let (mut entries, _) = whole;
    let mut previous = None;
    let mut left = entries.len();
    let mut window = RepeatWindow::default();
    let mut distinct = std::collections::HashSet::new();
    while let Some(mut batch) = EntryBatch::take(&mut entries, 1000, 2000, true) {
        if batch.assign_times(&mut previous, 1, &mut window) == 0 {
            assert!(batch.entries.iter().all(|entry| distinct.insert((entry.time, entry.content_hash()))));
        }
        let body = batch.encode_push("{a=\"b\"}", Some(7));
        let rows = wire::loki::streams(&body)
            .map(|stream| stream.expect("reads").entries().inspect(|entry| assert!(entry.is_ok())).count());
        left -= rows.sum::<usize>();
    }
    assert_eq!(left, 0);
}
