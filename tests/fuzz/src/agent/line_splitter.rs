//! Splits arbitrary bytes into lines. Input in pieces must give the same lines as in one piece.

use agent_sources::logs::files::parsers::LineSplitter;

pub const SEEDS: &[&[u8]] = &[b"a\r\nb\n\nc", b"\xff\xfea\0\n\0"];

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

pub fn run(data: &[u8]) {
    assert_eq!(split(data, 3), split(data, usize::MAX));
}
