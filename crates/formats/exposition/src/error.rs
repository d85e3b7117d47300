//! Why a body cannot be parsed. No error quotes the body, which its reader may have no right to see.

use encoding::error::DecodeError;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{unit} {number}: {fault}")]
pub struct ExpositionError {
    /// `line`, or `metric family` in protobuf.
    pub unit: &'static str,
    /// Counts from 1.
    pub number: u64,
    pub fault: ExpositionFault,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ExpositionFault {
    #[error("{0}")]
    Invalid(&'static str),
    /// A line or metric exceeds `ParserOptions::max_item_bytes`.
    #[error("it is too large")]
    TooLarge,
}

impl From<DecodeError> for ExpositionFault {
    fn from(error: DecodeError) -> ExpositionFault {
        ExpositionFault::Invalid(match error {
            DecodeError::Protobuf { why } => why,
            DecodeError::Utf8 => "a text is not UTF-8",
            _ => "a field is cut off",
        })
    }
}

/// Why a parser stops: for a fault, which has no position yet, or for an error of its caller.
pub(crate) enum ParseStop<E> {
    Fault(ExpositionFault),
    Caller(E),
}

impl<E> From<ExpositionFault> for ParseStop<E> {
    fn from(fault: ExpositionFault) -> ParseStop<E> {
        ParseStop::Fault(fault)
    }
}

impl<E> From<DecodeError> for ParseStop<E> {
    fn from(error: DecodeError) -> ParseStop<E> {
        ParseStop::Fault(error.into())
    }
}
