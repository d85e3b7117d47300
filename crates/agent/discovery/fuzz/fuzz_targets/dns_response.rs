//! Reads arbitrary bytes as the response of a name server.
#![no_main]

use discovery::parsers::parse_response;
use libfuzzer_sys::fuzz_target;

/// A, NS, MX, AAAA and SRV.
const TYPE_CODES: [u16; 5] = [1, 2, 15, 28, 33];

fuzz_target!(|data: &[u8]| {
    for type_code in TYPE_CODES {
        let _ = parse_response(data, "a", type_code);
    }
});
