//! Stops the conversion of a JSON body when its result grows too large.
//!
//! Protobuf is usually shorter than JSON. But `0,` can become nine bytes, and a span of Zipkin gets all its defaults.

use encoding::error::DecodeError;
use encoding::json_scanner::{JsonExpected, JsonResult, JsonScanner};
use std::cell::Cell;

const REPLACEMENT_BYTES: usize = char::REPLACEMENT_CHARACTER.len_utf8();

pub struct ConversionLimit {
    max_bytes: usize,
    /// The size at which the conversion was stopped.
    refused_bytes: Cell<Option<usize>>,
}

impl ConversionLimit {
    /// For JSON that does not come from outside.
    pub fn unlimited() -> ConversionLimit {
        ConversionLimit { max_bytes: usize::MAX, refused_bytes: Cell::new(None) }
    }

    /// Runs a conversion of `json`.
    ///
    /// # Errors
    /// If it needs more than `max_bytes`, and more than `json` has.
    pub fn apply<T>(
        json: &[u8],
        max_bytes: usize,
        convert: impl FnOnce(&ConversionLimit) -> T,
    ) -> Result<T, DecodeError> {
        let too_large = |len| DecodeError::TooLarge { len, limit: max_bytes };
        let limit = ConversionLimit { max_bytes: max_bytes.max(json.len()), refused_bytes: Cell::new(None) };

        // The scanner repairs a whole string before a conversion sees its length.
        if json.len() > max_bytes / REPLACEMENT_BYTES {
            let len = repaired_len(json);
            if len > limit.max_bytes {
                return Err(too_large(len));
            }
        }

        let converted = convert(&limit);
        limit.refused_bytes.get().map_or(Ok(converted), |len| Err(too_large(len)))
    }

    /// Takes the bytes that the conversion holds. The error only ends the scan: [`Self::apply`] replaces it.
    #[inline]
    pub fn check(&self, bytes: usize, scanner: &JsonScanner<'_>) -> JsonResult<()> {
        if bytes <= self.max_bytes {
            return Ok(());
        }
        self.refused_bytes.set(Some(bytes));
        Err(scanner.error(JsonExpected::Value))
    }
}

/// Returns the length of a text once its invalid UTF-8 is replaced.
fn repaired_len(text: &[u8]) -> usize {
    text.utf8_chunks().map(|chunk| chunk.valid().len() + chunk.invalid().len().min(1) * REPLACEMENT_BYTES).sum()
}
