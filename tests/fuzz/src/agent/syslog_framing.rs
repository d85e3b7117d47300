//! Splits arbitrary bytes into syslog messages. They must keep the limit, and not depend on the sizes of the pieces.

use agent_sources::logs::{FrameSplitter, SyslogFrame};

pub const SEEDS: &[&[u8]] = &[b"\x025 <13>a<13>b\n"];

const MAX_BYTES: usize = 64;

fn split(input: &[u8], piece_bytes: usize) -> Vec<SyslogFrame> {
    let mut splitter = FrameSplitter::new(MAX_BYTES);
    let mut frames = Vec::new();
    input.chunks(piece_bytes).for_each(|piece| splitter.feed(piece, &mut frames));
    splitter.finish(&mut frames);
    frames
}

pub fn run(data: &[u8]) {
    let Some((piece_bytes, input)) = data.split_first() else { return };
    let frames = split(input, usize::from(*piece_bytes) + 1);
    assert!(frames.iter().all(|frame| (1..=MAX_BYTES).contains(&frame.bytes.len())));
    assert_eq!(frames, split(input, usize::MAX));
    assert!(SyslogFrame::from_datagram(input, MAX_BYTES).bytes.len() <= MAX_BYTES);
}
