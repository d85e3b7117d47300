//! Splits arbitrary bytes into lines. Input in pieces must give the same lines as in one piece.
#![no_main]

use file_logs::parsers::LineSplitter;
use libfuzzer_sys::fuzz_target;

fn split(data: &[u8], chunk_bytes: usize) -> Vec<(Vec<u8>, u64)> {
    let mut lines = Vec::new();
    let mut splitter = LineSplitter::default();
    splitter.start_file();
    for chunk in data.chunks(chunk_bytes) {
        splitter.feed(chunk, |line, cut_bytes| lines.push((line.to_vec(), cut_bytes)));
    }
    splitter.finish(|line, cut_bytes| lines.push((line.to_vec(), cut_bytes)));
    lines
}

fuzz_target!(|data: &[u8]| {
    assert_eq!(split(data, 3), split(data, usize::MAX));
});
