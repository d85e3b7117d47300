//! Reads arbitrary bytes as a journal file. Reading must end, with no more entries than the file has room for.

use std::io::Write;

pub const SEEDS: &[&[u8]] = &[&[0; 272]];

pub fn run(data: &[u8]) {
    let mut file = tempfile::tempfile().expect("a temporary file");
    file.write_all(&[b"LPKSHHRH", data].concat()).expect("room for the file");
    assert!(agent_sources::logs::count_journal_entries(file) <= data.len());
}
