//! Reads arbitrary bytes as the log stream of a Docker container. Input in pieces must give the same messages as in
//! one piece.
#![no_main]

use discovery::ContainerLogMessage;
use discovery::parsers::LogStreamDecoder;
use libfuzzer_sys::fuzz_target;

fn decode(has_tty: bool, data: &[u8], chunk_bytes: usize) -> Option<Vec<ContainerLogMessage>> {
    let mut decoder = LogStreamDecoder::new(has_tty);
    let mut messages = Vec::new();
    for chunk in data.chunks(chunk_bytes) {
        messages.extend(decoder.decode(chunk).ok()?);
    }
    messages.extend(decoder.finish().ok()?);
    Some(messages)
}

fuzz_target!(|data: &[u8]| {
    for has_tty in [true, false] {
        assert_eq!(decode(has_tty, data, 5), decode(has_tty, data, usize::MAX));
    }
});
