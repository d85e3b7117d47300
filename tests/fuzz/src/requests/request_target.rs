//! Scans arbitrary bytes as requests, at once and in parts. Both must give the same result, and a second pass must
//! change nothing.

use http_server::request_target::{TargetScanner, encode_from};

pub const SEEDS: &[&[u8]] = &[b"\x03GET /a?query={a=\"b\"} HTTP/1.1\r\nHost: a\r\n\r\n"];

fn encoded<'a>(pieces: impl Iterator<Item = &'a [u8]>) -> Vec<u8> {
    let mut scanner = TargetScanner::default();
    let mut out = Vec::new();
    for piece in pieces {
        let first = scanner.next_to_encode(piece).unwrap_or(piece.len());
        out.extend_from_slice(&piece[..first]);
        encode_from(&mut scanner, &piece[first..], &mut out);
    }
    out
}

pub fn run(bytes: &[u8]) {
    let Some((length, bytes)) = bytes.split_first() else { return };
    let whole = encoded(std::iter::once(bytes));
    assert_eq!(encoded(bytes.chunks(usize::from(*length).max(1))), whole);
    assert_eq!(encoded(std::iter::once(&whole[..])), whole);
}
