//! Splits a TCP stream into syslog messages (RFC 6587).
//!
//! A message that begins with a number, a space and `<` has that length. Any other one ends at a line feed, or at the
//! NUL byte that Python's `SysLogHandler` sends. The choice is made for each message.

/// The most digits of a length.
const MAX_LENGTH_DIGITS: usize = 8;

/// A message without its framing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyslogFrame {
    pub bytes: Vec<u8>,
    /// The bytes at its end that were dropped because of the limit.
    pub dropped_bytes: usize,
}

impl SyslogFrame {
    /// A datagram is one message, whatever it contains (RFC 5426).
    pub fn from_datagram(datagram: &[u8], max_bytes: usize) -> SyslogFrame {
        let length = datagram.iter().rposition(|byte| !b"\n\r\0".contains(byte)).map_or(0, |last| last + 1);
        SyslogFrame {
            bytes: datagram[..length.min(max_bytes)].to_vec(),
            dropped_bytes: length.saturating_sub(max_bytes),
        }
    }
}

/// Holds at most one incomplete message. The result does not depend on the sizes of the pieces.
pub struct FrameSplitter {
    max_bytes: usize,
    state: SplitterState,
    message: Vec<u8>,
    dropped_bytes: usize,
}

enum SplitterState {
    /// The bytes so far, which may be a length and its space.
    Undecided(Vec<u8>),
    Counted {
        missing_bytes: usize,
    },
    Delimited,
}

impl FrameSplitter {
    /// Longer messages than `max_bytes` are truncated.
    pub fn new(max_bytes: usize) -> FrameSplitter {
        FrameSplitter { max_bytes, state: SplitterState::Undecided(Vec::new()), message: Vec::new(), dropped_bytes: 0 }
    }

    /// Appends the messages that end in `input`. Empty ones are left out.
    pub fn feed(&mut self, mut input: &[u8], frames: &mut Vec<SyslogFrame>) {
        while let Some(&next) = input.first() {
            match &mut self.state {
                SplitterState::Undecided(head) if may_continue_length(head, next) => {
                    head.push(next);
                    input = &input[1..];
                }
                SplitterState::Undecided(_) => self.choose_framing(next),
                SplitterState::Counted { missing_bytes } => {
                    let (part, rest) = input.split_at(input.len().min(*missing_bytes));
                    *missing_bytes -= part.len();
                    let is_complete = *missing_bytes == 0;
                    self.append(part);
                    if is_complete {
                        self.end_message(frames);
                    }
                    input = rest;
                }
                SplitterState::Delimited => {
                    let Some(end) = memchr::memchr2(b'\n', 0, input) else { return self.append(input) };
                    self.append(&input[..end]);
                    self.end_message(frames);
                    input = &input[end + 1..];
                }
            }
        }
    }

    /// Ends the stream, and appends an unfinished message as it is.
    pub fn finish(&mut self, frames: &mut Vec<SyslogFrame>) {
        self.choose_framing(b'\n');
        self.end_message(frames);
    }

    fn choose_framing(&mut self, next: u8) {
        let SplitterState::Undecided(head) = &mut self.state else { return };
        let head = std::mem::take(head);
        if let Some(digits) = head.strip_suffix(b" ").filter(|_| next == b'<') {
            let missing_bytes = digits.iter().fold(0, |length, digit| 10 * length + usize::from(digit - b'0'));
            self.state = SplitterState::Counted { missing_bytes };
        } else {
            self.state = SplitterState::Delimited;
            self.append(&head);
        }
    }

    fn append(&mut self, bytes: &[u8]) {
        let kept_bytes = bytes.len().min(self.max_bytes - self.message.len());
        self.message.extend_from_slice(&bytes[..kept_bytes]);
        self.dropped_bytes += bytes.len() - kept_bytes;
    }

    fn end_message(&mut self, frames: &mut Vec<SyslogFrame>) {
        self.state = SplitterState::Undecided(Vec::new());
        let mut bytes = std::mem::take(&mut self.message);
        while bytes.pop_if(|last| b"\n\r\0".contains(last)).is_some() {}
        let dropped_bytes = std::mem::take(&mut self.dropped_bytes);
        if !bytes.is_empty() {
            frames.push(SyslogFrame { bytes, dropped_bytes });
        }
    }
}

fn may_continue_length(head: &[u8], next: u8) -> bool {
    match (head.last(), next) {
        (None, _) => matches!(next, b'1'..=b'9'),
        (Some(b' '), _) => false,
        (Some(_), b' ') => true,
        (Some(_), _) => next.is_ascii_digit() && head.len() < MAX_LENGTH_DIGITS,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    const MAX_BYTES: usize = 12;

    fn split(input: &[u8], piece_bytes: usize) -> Vec<SyslogFrame> {
        let mut splitter = FrameSplitter::new(MAX_BYTES);
        let mut frames = Vec::new();
        input.chunks(piece_bytes).for_each(|piece| splitter.feed(piece, &mut frames));
        splitter.finish(&mut frames);
        frames
    }

    fn check(input: &str, expected: &[(&str, usize)]) {
        let frame = |(text, dropped_bytes): &(&str, usize)| SyslogFrame {
            bytes: (*text).into(),
            dropped_bytes: *dropped_bytes,
        };
        for piece_bytes in 1..=input.len() {
            assert_eq!(
                split(input.as_bytes(), piece_bytes),
                expected.iter().map(frame).collect::<Vec<_>>(),
                "{input:?}"
            );
        }
    }

    #[test]
    fn both_framings_can_be_mixed() {
        check("<1>a\n<2>b\r\n\n<3>c\0<4>d", &[("<1>a", 0), ("<2>b", 0), ("<3>c", 0), ("<4>d", 0)]);
        check("6 <1>a\nb5 <2>c\n4 <3>d\n<4>e\n", &[("<1>a\nb", 0), ("<2>c", 0), ("<3>d", 0), ("<4>e", 0)]);
    }

    #[test]
    fn a_number_alone_is_no_length() {
        check("404 missing\n0 <1>a\n12\n7", &[("404 missing", 0), ("0 <1>a", 0), ("12", 0), ("7", 0)]);
        check("123456789 <1\n", &[("123456789 <1", 0)]);
    }

    #[test]
    fn a_long_message_does_not_damage_the_next() {
        check("<1>0123456789abc\n<2>x\n", &[("<1>012345678", 4), ("<2>x", 0)]);
        check("16 <1>0123456789a\nc4 <2>x", &[("<1>012345678", 4), ("<2>x", 0)]);
        check("99999999 <1>cut", &[("<1>cut", 0)]);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]
        #[test]
        fn pieces_do_not_matter(input in "[0-3 <a\n\0]{0,200}", piece_bytes in 1..20_usize) {
            let frames = split(input.as_bytes(), piece_bytes);
            prop_assert!(frames.iter().all(|frame| (1..=MAX_BYTES).contains(&frame.bytes.len())));
            prop_assert_eq!(frames, split(input.as_bytes(), usize::MAX));
        }
    }
}
