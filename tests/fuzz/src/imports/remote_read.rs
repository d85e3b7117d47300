//! Both kinds of responses to a remote read, and the chunks in them.

use tsdb::remote_read::{read_frame, read_response};

/// A chunk of integer histograms, and one sample.
pub const SEEDS: &[&[u8]] = &[
    b"\x0a\x36\x12\x34\x18\x02\x22\x30\0\x02\0\0\x78\0\x7c\0\x67\x80\x0f\xc0\x0c\
    \x40\x18\0\0\0\0\0\0\xf0\0\xf8\0\x7c\0\x3e\0\x1f\0\x1b\0\0\x07\x40\0\0\0\0\0\x1e\0\x1f\x7f\xff\x80\x08",
    b"\x0a\x18\x0a\x16\x0a\x06\x0a\x01\x61\x12\x01\x62\x12\x0c\x09\0\0\0\0\0\0\
    \xf0\x3f\x10\xe8\x07",
];

pub fn run(data: &[u8]) {
    for series in [read_frame(data), read_response(data)].into_iter().flatten() {
        super::encode_and_verify(&series);
    }
}
