//! Decodes arbitrary bytes as a log entry. A decoded entry must encode to the same bytes.
#![no_main]

use libfuzzer_sys::fuzz_target;
use wire::batch::ShardLogEntry;

fuzz_target!(|data: Vec<u8>| {
    let Ok(entry) = ShardLogEntry::decode(data.clone().into()) else { return };
    assert_eq!(entry.encode(), data);
    if let ShardLogEntry::Batches(batches) = entry {
        batches.iter().for_each(|batch| drop(batch.body()));
    }
});
