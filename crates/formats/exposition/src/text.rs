//! The text format and OpenMetrics. They differ in the unit of times, in exemplars, and in `# EOF`.
//!
//! The parser is more lenient than the specifications where the meaning is clear: it accepts empty lines, further
//! blanks, carriage returns and unknown types. Like Prometheus, it accepts labels without commas between them, and in
//! the text format, line breaks within quotes.

mod comment;
mod labels;
mod sample_line;

pub(crate) use labels::read_series;

use crate::error::{ExpositionFault, ParseStop};
use crate::item::{ExemplarList, ExposedValue, ExpositionItem, MetricFamily, ServedSample};
use crate::parser::ParserOptions;
use crate::series::{ExposedSeries, ServedSeries};
use comment::FamilyComment;
use labels::ends_in_quotes;
use sample_line::SampleLine;
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub(crate) const POSITION_UNIT: &str = "line";

pub(crate) struct TextParser {
    is_open_metrics: bool,
    options: ParserOptions,
    /// The line that is being read.
    pub line_number: u64,
    /// Its bytes from earlier pieces.
    partial_line: Vec<u8>,
    /// The length of `partial_line` up to its last line break, which is within quotes.
    continued_bytes: usize,
    /// Has no name between families.
    family: MetricFamily,
    exemplars: ExemplarList,
    has_ended: bool,
}

impl TextParser {
    pub fn new(is_open_metrics: bool, options: ParserOptions) -> TextParser {
        TextParser {
            is_open_metrics,
            options,
            line_number: 1,
            partial_line: Vec::new(),
            continued_bytes: 0,
            family: MetricFamily::default(),
            exemplars: ExemplarList::default(),
            has_ended: false,
        }
    }

    pub fn push<E>(
        &mut self,
        bytes: &[u8],
        each: &mut impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), ParseStop<E>> {
        let mut start = 0;
        for end in memchr::memchr_iter(b'\n', bytes) {
            let line = &bytes[start..end];
            self.check_length(line)?;
            if self.partial_line.is_empty() && !self.continues(line) {
                self.read_line(line, each)?;
                self.line_number += 1;
            } else {
                self.partial_line.extend_from_slice(line);
                self.end_partial_line(each)?;
            }
            start = end + 1;
        }
        self.check_length(&bytes[start..])?;
        self.partial_line.extend_from_slice(&bytes[start..]);
        Ok(())
    }

    pub fn finish<E>(
        &mut self,
        each: &mut impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), ParseStop<E>> {
        self.read_partial_line(each)?;
        if self.is_open_metrics && !self.has_ended {
            return Err(ExpositionFault::Invalid("OpenMetrics must end with # EOF").into());
        }
        self.end_family(each)
    }

    fn check_length(&self, more: &[u8]) -> Result<(), ExpositionFault> {
        let is_too_long = self.partial_line.len() + more.len() > self.options.max_item_bytes;
        if is_too_long { Err(ExpositionFault::TooLarge) } else { Ok(()) }
    }

    /// Whether the line break after `line` is part of a label.
    #[inline]
    fn continues(&self, line: &[u8]) -> bool {
        !self.is_open_metrics
            && ends_in_quotes(line, self.continued_bytes > 0)
            && (self.continued_bytes > 0 || !line.trim_ascii_start().starts_with(b"#"))
    }

    fn end_partial_line<E>(
        &mut self,
        each: &mut impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), ParseStop<E>> {
        let continues = self.continues(&self.partial_line[self.continued_bytes..]);
        self.partial_line.push(b'\n');
        if continues {
            self.continued_bytes = self.partial_line.len();
            return Ok(());
        }
        self.read_partial_line(each)
    }

    fn read_partial_line<E>(
        &mut self,
        each: &mut impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), ParseStop<E>> {
        let mut line = std::mem::take(&mut self.partial_line);
        self.read_line(&line, each)?;
        self.line_number += memchr::memchr_iter(b'\n', &line).count() as u64;
        self.continued_bytes = 0;
        line.clear();
        self.partial_line = line;
        Ok(())
    }

    fn read_line<E>(
        &mut self,
        line: &[u8],
        each: &mut impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), ParseStop<E>> {
        match line.trim_ascii() {
            [] => Ok(()),
            _ if self.has_ended => Err(ExpositionFault::Invalid("there is text after # EOF").into()),
            [b'#', comment @ ..] => self.read_comment(comment.trim_ascii_start(), each),
            sample => self.read_sample(sample, each),
        }
    }

    fn read_comment<E>(
        &mut self,
        comment: &[u8],
        each: &mut impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), ParseStop<E>> {
        self.has_ended = self.is_open_metrics && comment == b"EOF";
        let Some(comment) = FamilyComment::parse(comment) else { return Ok(()) };
        if comment.name != self.family.name.as_bytes() {
            self.end_family(each)?;
        }
        comment.apply(&mut self.family, self.is_open_metrics);
        Ok(())
    }

    fn read_sample<E>(
        &mut self,
        line: &[u8],
        each: &mut impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), ParseStop<E>> {
        // A quoted name is somewhere in the braces. It is taken to belong to the family.
        if !line.starts_with(self.family.name.as_bytes()) && !line.starts_with(b"{") {
            self.end_family(each)?;
        }
        self.exemplars.clear();
        let SampleLine { series, value, time } = SampleLine::parse(line, self.is_open_metrics, &mut self.exemplars)?;
        let key = xxh3_64_with_seed(series, self.options.key_seed);
        let sample = ServedSample {
            series: ServedSeries { key, source: ExposedSeries::Text(series), position: self.line_number },
            value: ExposedValue::Float(value),
            time,
            kind: (!self.family.name.is_empty()).then_some(self.family.kind),
            exemplars: &self.exemplars,
        };
        each(ExpositionItem::Sample(&sample)).map_err(ParseStop::Caller)
    }

    fn end_family<E>(
        &mut self,
        each: &mut impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), ParseStop<E>> {
        if !self.family.name.is_empty() {
            each(ExpositionItem::FamilyEnd(&self.family)).map_err(ParseStop::Caller)?;
        }
        self.family.clear();
        Ok(())
    }
}
