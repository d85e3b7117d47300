//! Reads arbitrary files as a block. In fuzzing builds, the reader does not check checksums.

use encoding::cursor::ByteCursor;
use model::TimeRange;
use std::io::Write;
use tsdb::{BlockFile, BlockFiles, BlockScan, TsdbBlock, TsdbMeta};

/// One series with floats, histograms, a staleness marker and a tombstone.
pub const SEEDS: &[&[u8]] = &[b"\x0c\x01\x30\xba\x30\x01\x02\x04\x04\xa6\x1b\x07\xb4\x5b\x85\xbd\x40\xdd\
    \x01\0\0\0\x0d\x01\0\x02\x02\x3f\xf0\0\0\0\0\0\0\x01\0\x3e\x07\x2b\x96\x3a\x02\0\x03\0\0\x78\0\x7c\0\x67\
    \x80\x0f\xc0\x0c\x40\x18\0\0\0\0\0\0\xf0\0\xf8\0\x7c\0\x3e\0\x1f\0\x1b\0\0\x07\x40\0\0\0\0\0\x1e\0\x1f\
    \x7f\xff\x80\x08\x60\0\xff\x48\0\0\0\0\0\x08\xf7\x07\x3e\x58\xba\xaa\xd7\0\x02\0\0\0\x08\0\0\0\x02\x01\
    \x61\x01\x62\x31\x70\x55\x3b\0\0\0\0\0\0\0\0\0\0\0\x0a\x01\0\x01\x02\x02\x01\x08\x01\x02\x26\x20\x70\xc8\
    \x56\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x15\0\0\0\0\0\0\0\x2f\0\0\0\0\0\0\0\x2f\0\0\0\0\0\0\0\x2f\0\0\0\0\
    \0\0\0\x2f\xc9\x2e\xaf\x57"];

/// The tombstones and the chunks, each after its length, and then the index.
pub fn run(data: &[u8]) {
    let mut cursor = ByteCursor::new(data);
    let Ok(tombstones) = cursor.read_bytes() else { return };
    let Ok(chunks) = cursor.read_bytes() else { return };
    let files = BlockFiles {
        index: to_file(cursor.rest()),
        tombstones: Some(to_file(tombstones)),
        chunks: [(1, to_file(chunks))].into(),
    };
    let meta = TsdbMeta::parse(br#"{"minTime":0,"maxTime":9}"#).expect("it is valid");
    if let Ok(block) = TsdbBlock::open("block", &meta, files) {
        super::encode_and_verify(&Vec::from_iter(BlockScan::new(&[&block], TimeRange::ALL)));
    }
}

fn to_file(data: &[u8]) -> BlockFile {
    let mut file = tempfile::tempfile().expect("a temporary file");
    file.write_all(data).expect("it is written");
    BlockFile::new(file).expect("it has a size")
}
