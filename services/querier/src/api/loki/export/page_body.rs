//! Joins the time, the prefix and the rest of each line while a page is sent.

use super::line_format::ExportFormat;
use logql::{WrittenLine, WrittenLines};
use model::calendar::civil_from_days;
use std::collections::HashMap;
use wire::line_records::{RECORD_HEADER_BYTES, RowRecord, put_record};

const PIECE_BYTES: usize = 256 << 10;
const SECOND_NS: i64 = 1_000_000_000;
const DAY_SECONDS: i64 = 86_400;
/// Nanoseconds in 64 bits reach only years with four digits.
const TIME_PATTERN: [u8; 30] = *b"0000-00-00T00:00:00.000000000Z";
const JSON_START: &[u8] = br#"{"time":""#;

/// Returns the pieces of the body.
pub struct PageBody {
    heading: Vec<u8>,
    lines: WrittenLines,
    position: usize,
    start: LineStart,
}

/// What precedes the texts of a line.
enum LineStart {
    Nothing,
    Time(&'static [u8], TimeText),
    RecordHeader(PrefixNumbers),
}

impl PageBody {
    pub fn new(format: &ExportFormat, heading: String, lines: WrittenLines) -> PageBody {
        let start = match format {
            ExportFormat::JsonLines => LineStart::Time(JSON_START, TimeText::new()),
            ExportFormat::Csv(_) => LineStart::Time(b"", TimeText::new()),
            ExportFormat::Text => LineStart::Nothing,
            ExportFormat::Records => LineStart::RecordHeader(PrefixNumbers::new(&lines)),
        };
        PageBody { heading: heading.into_bytes(), lines, position: 0, start }
    }

    /// Call it before the first piece is taken.
    pub fn count_bytes(&self) -> usize {
        let texts = match &self.start {
            LineStart::RecordHeader(numbers) => numbers.text_bytes,
            _ => self.lines.text_bytes(),
        };
        self.heading.len() + self.lines.count() * self.start.bytes() + texts
    }
}

impl Iterator for PageBody {
    type Item = Vec<u8>;

    fn next(&mut self) -> Option<Vec<u8>> {
        let mut lines = Vec::new();
        let mut bytes = 0;
        while self.position < self.lines.count() && bytes < PIECE_BYTES {
            let line = self.lines.line(self.position);
            bytes += self.start.bytes() + line.prefix.len() + line.rest.len();
            lines.push(line);
            self.position += 1;
        }

        prefetch_lines(&lines);
        let mut piece = std::mem::take(&mut self.heading);
        piece.reserve_exact(bytes);
        for line in &lines {
            self.start.put_line(line, &mut piece);
        }
        if piece.is_empty() { None } else { Some(piece) }
    }
}

/// The lines are scattered over memory. In this short loop, the CPU waits for many of them at once.
fn prefetch_lines(lines: &[WrittenLine<'_>]) {
    let mut sum = 0;
    for WrittenLine { rest, .. } in lines.iter().filter(|line| !line.rest.is_empty()) {
        let last = rest.len() - 1;
        sum ^= rest[0] ^ rest[last / 3] ^ rest[2 * last / 3] ^ rest[last];
    }
    std::hint::black_box(sum);
}

impl LineStart {
    fn bytes(&self) -> usize {
        match self {
            LineStart::Nothing => 0,
            LineStart::Time(prefix, _) => prefix.len() + TIME_PATTERN.len(),
            LineStart::RecordHeader(_) => RECORD_HEADER_BYTES,
        }
    }

    fn put_line(&mut self, line: &WrittenLine<'_>, out: &mut Vec<u8>) {
        match self {
            LineStart::Nothing => {}
            LineStart::Time(prefix, time) => {
                out.extend_from_slice(prefix);
                out.extend_from_slice(time.format(line.time_ns));
            }
            LineStart::RecordHeader(numbers) => return put_record(out, &numbers.next_record(line)),
        }
        out.extend_from_slice(line.prefix);
        out.extend_from_slice(line.rest);
    }
}

/// Numbers the prefixes of a page in the order of their first lines.
struct PrefixNumbers {
    by_run: Vec<Option<u32>>,
    sent_prefixes: u32,
    /// Of all records.
    text_bytes: usize,
}

impl PrefixNumbers {
    fn new(lines: &WrittenLines) -> PrefixNumbers {
        let mut by_run = vec![None; lines.run_count()];
        let mut by_text = HashMap::new();
        let mut text_bytes = 0;
        for line in (0..lines.count()).map(|position| lines.line(position)) {
            text_bytes += line.rest.len();
            if by_run[line.run].is_none() {
                let next = by_text.len() as u32;
                by_run[line.run] = Some(*by_text.entry(line.prefix).or_insert(next));
            }
        }
        text_bytes += by_text.keys().map(|prefix| prefix.len()).sum::<usize>();
        PrefixNumbers { by_run, sent_prefixes: 0, text_bytes }
    }

    fn next_record<'l>(&mut self, line: &WrittenLine<'l>) -> RowRecord<'l> {
        let prefix_number = self.by_run[line.run].unwrap_or_default();
        let mut prefix: &[u8] = &[];
        if prefix_number == self.sent_prefixes {
            prefix = line.prefix;
            self.sent_prefixes += 1;
        }
        RowRecord { time_ns: line.time_ns, prefix_number, prefix, text: line.rest }
    }
}

/// RFC 3339 with nine decimals, so that the texts sort like the times.
struct TimeText {
    /// The Unix second that `text` has.
    second: Option<i64>,
    text: [u8; TIME_PATTERN.len()],
}

impl TimeText {
    fn new() -> TimeText {
        TimeText { second: None, text: TIME_PATTERN }
    }

    fn format(&mut self, time_ns: i64) -> &[u8; TIME_PATTERN.len()] {
        let second = time_ns.div_euclid(SECOND_NS);
        if self.second != Some(second) {
            self.second = Some(second);
            let (year, month, day) = civil_from_days(second.div_euclid(DAY_SECONDS));
            put_digits(&mut self.text[..4], year as u32);
            let clock = second.rem_euclid(DAY_SECONDS);
            for (at, number) in [(5, month), (8, day), (11, clock / 3600), (14, clock / 60 % 60), (17, clock % 60)] {
                put_digits(&mut self.text[at..at + 2], number as u32);
            }
        }
        put_digits(&mut self.text[20..29], time_ns.rem_euclid(SECOND_NS) as u32);
        &self.text
    }
}

fn put_digits(digits: &mut [u8], mut number: u32) {
    for digit in digits.iter_mut().rev() {
        *digit = b'0' + (number % 10) as u8;
        number /= 10;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn times_have_nine_decimals(first: i64, step in 0..2 * SECOND_NS) {
            let mut text = TimeText::new();
            for time_ns in [first, first.saturating_add(step)] {
                let expected = format!("{:.9}", jiff::Timestamp::from_nanosecond(time_ns.into()).expect("a time"));
                proptest::prop_assert_eq!(str::from_utf8(text.format(time_ns)), Ok(expected.as_str()));
            }
        }
    }
}
