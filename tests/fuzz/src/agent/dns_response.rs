//! Reads arbitrary bytes as the response of a name server.

use discovery::parsers::parse_response;

pub const SEEDS: &[&[u8]] =
    &[b"\0\x01\x81\x80\0\x01\0\x01\0\0\0\0\x01a\0\0\x01\0\x01\xc0\x0c\0\x01\0\x01\0\0\0\x01\0\x04\x7f\0\0\x01"];

/// A, NS, MX, AAAA and SRV.
const TYPE_CODES: [u16; 5] = [1, 2, 15, 28, 33];

pub fn run(data: &[u8]) {
    for type_code in TYPE_CODES {
        let _ = parse_response(data, "a", type_code);
    }
}
