//! Reads arbitrary bytes as the log stream of a Docker container. Input in pieces must give the same messages as in
//! one piece.

use discovery::ContainerLogMessage;
use discovery::parsers::LogStreamDecoder;

pub const SEEDS: &[&[u8]] = &[b"\x01\0\0\0\0\0\0\x172026-11-30T22:31:58Z a\n"];

fn decode(has_tty: bool, data: &[u8], chunk_bytes: usize) -> Option<Vec<ContainerLogMessage>> {
    let mut decoder = LogStreamDecoder::new(has_tty);
    let mut messages = Vec::new();
    for chunk in data.chunks(chunk_bytes) {
        messages.extend(decoder.decode(chunk).ok()?);
    }
    messages.extend(decoder.finish().ok()?);
    Some(messages)
}

pub fn run(data: &[u8]) {
    for has_tty in [true, false] {
        assert_eq!(decode(has_tty, data, 5), decode(has_tty, data, usize::MAX));
    }
}
