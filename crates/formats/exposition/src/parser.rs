//! The parser for a body in any of the formats.

use crate::error::{ExpositionError, ParseStop};
use crate::item::ExpositionItem;
use crate::protobuf::{self, ProtobufParser};
use crate::text::{self, TextParser};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExpositionFormat {
    Text,
    OpenMetrics,
    Protobuf,
}

#[derive(Debug, Clone, Copy)]
pub struct ParserOptions {
    /// The longest line, and the largest metric in protobuf. A family may have any size.
    pub max_item_bytes: usize,
    /// For the keys of series. It should be secret, so that a target cannot make keys collide.
    pub key_seed: u64,
    /// Reports the native form of a histogram that has one, instead of the classic form.
    pub reads_native_histograms: bool,
    /// Reports the classic form of such a histogram too.
    pub always_reads_classic_histograms: bool,
}

/// Parses one body. After an error, it must not be used again.
pub struct ExpositionParser(FormatParser);

enum FormatParser {
    Text(Box<TextParser>),
    Protobuf(Box<ProtobufParser>),
}

impl ExpositionParser {
    pub fn new(format: ExpositionFormat, options: ParserOptions) -> ExpositionParser {
        ExpositionParser(match format {
            ExpositionFormat::Protobuf => FormatParser::Protobuf(Box::new(ProtobufParser::new(options))),
            _ => FormatParser::Text(Box::new(TextParser::new(format == ExpositionFormat::OpenMetrics, options))),
        })
    }

    /// Reads the next piece of the body, and calls `each` for the items that it completes.
    pub fn push<E: From<ExpositionError>>(
        &mut self,
        bytes: &[u8],
        mut each: impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let result = match &mut self.0 {
            FormatParser::Text(parser) => parser.push(bytes, &mut each),
            FormatParser::Protobuf(parser) => parser.push(bytes, &mut each),
        };
        result.map_err(|stop| self.add_position(stop))
    }

    /// Ends the body, and checks that it is complete.
    pub fn finish<E: From<ExpositionError>>(
        &mut self,
        mut each: impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let result = match &mut self.0 {
            FormatParser::Text(parser) => parser.finish(&mut each),
            FormatParser::Protobuf(parser) => parser.finish().map_err(ParseStop::Fault),
        };
        result.map_err(|stop| self.add_position(stop))
    }

    fn add_position<E: From<ExpositionError>>(&self, stop: ParseStop<E>) -> E {
        let (unit, number) = match &self.0 {
            FormatParser::Text(parser) => (text::POSITION_UNIT, parser.line_number),
            FormatParser::Protobuf(parser) => (protobuf::POSITION_UNIT, parser.family_number),
        };
        match stop {
            ParseStop::Fault(fault) => ExpositionError { unit, number, fault }.into(),
            ParseStop::Caller(error) => error,
        }
    }
}
