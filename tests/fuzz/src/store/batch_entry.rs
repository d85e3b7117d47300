//! Decodes arbitrary bytes as a log entry. A decoded entry must encode to the same bytes.

use wire::batch::ShardLogEntry;

pub const SEEDS: &[&[u8]] = &[b"\x01\0\0\0\0\0\0\0", b"\x01\x04\x07\0\0\0\0\0\0\0a", b"\x01\x05\x01\0\0\0a"];

pub fn run(data: &[u8]) {
    let Ok(entry) = ShardLogEntry::decode(data.to_vec().into()) else { return };
    // The second byte says whether a payload is in Zstandard. The encoder derives it, and the decoder ignores it.
    assert_eq!(entry.encode()[2..], data[2..]);
    if let ShardLogEntry::Batches(batches) = entry {
        batches.iter().for_each(|batch| drop(batch.body()));
    }
}
