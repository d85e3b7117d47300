//! Scans arbitrary bytes as requests, at once and in parts. Both must give the same result, and a second pass must
//! change nothing.
#![no_main]

use http_server::request_target::{TargetScanner, encode_from};
use libfuzzer_sys::fuzz_target;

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

fuzz_target!(|bytes: &[u8]| {
    let Some((length, bytes)) = bytes.split_first() else { return };
    let whole = encoded(std::iter::once(bytes));
    assert_eq!(encoded(bytes.chunks(usize::from(*length).max(1))), whole);
    assert_eq!(encoded(std::iter::once(&whole[..])), whole);
});
