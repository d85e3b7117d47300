//! Reads arbitrary bytes as a journal file. Reading must end, with no more entries than the file has room for.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::io::Write;

fuzz_target!(|data: &[u8]| {
    let mut file = tempfile::tempfile().expect("a temporary file");
    file.write_all(&[b"LPKSHHRH", data].concat()).expect("room for the file");
    assert!(log_sources::count_journal_entries(file) <= data.len());
});
