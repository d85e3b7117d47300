//! Finds where the first steps of an expression can match, in one pass without backtracking.
//!
//! This is the shift-or search of Baeza-Yates and Gonnet, with positions that may repeat. Each bit of a state stands for
//! a position, and is clear if the text so far can end there.

use log_columns::ByteSet;
use std::ops::Range;

pub const MAX_LINKS: usize = u32::BITS as usize;

/// One byte of a set, or several.
#[derive(Clone, Copy)]
pub struct ChainLink {
    pub set: ByteSet,
    pub repeats: bool,
}

#[derive(Debug)]
pub struct ClassChain {
    /// For each byte, the links that lack it.
    mismatches: [u32; 256],
    /// The links that do not repeat.
    single: u32,
    last: u32,
}

impl ClassChain {
    /// Uses the first [`MAX_LINKS`]. Returns `None` if there are too few to gain anything.
    pub fn new(links: &[ChainLink]) -> Option<ClassChain> {
        let links = &links[..links.len().min(MAX_LINKS)];
        let bits =
            |test: &dyn Fn(&ChainLink) -> bool| links.iter().rfold(0, |bits, link| bits << 1 | u32::from(test(link)));
        (links.len() > 1).then(|| ClassChain {
            mismatches: std::array::from_fn(|byte| bits(&|link| !link.set.contains(byte as u8))),
            single: bits(&|link| !link.repeats),
            last: 1 << (links.len() - 1),
        })
    }

    /// Returns the first start of a match, and its first end.
    pub fn find(&self, text: &[u8]) -> Option<Range<usize>> {
        let mut state = u32::MAX;
        let end = text.iter().position(|byte| {
            state = (state << 1) & (state | self.single) | self.mismatches[usize::from(*byte)];
            state & self.last == 0
        })?;

        // A match that starts earlier and ends later meets this one at some link, so it can end here too.
        let mut reached = self.last;
        let mut start = end;
        for (at, byte) in text[..end].iter().enumerate().rev() {
            reached = (reached >> 1 | reached & !self.single) & !self.mismatches[usize::from(*byte)];
            if reached == 0 {
                break;
            }
            start = if reached & 1 == 1 { at } else { start };
        }
        Some(start..end + 1)
    }
}
