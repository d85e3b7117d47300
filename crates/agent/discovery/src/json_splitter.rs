//! Cuts a JSON text that arrives in pieces into its objects, so that only one is in memory at a time.
//!
//! It only follows strings and brackets. The objects are checked when they are decoded.

use encoding::json_scanner::find_closing_quote;
use outbound::json_api::JsonApiError;

/// etcd stores 1.5 MiB for an object, and JSON takes up to six bytes for one.
pub const MAX_OBJECT_BYTES: usize = 16 << 20;
const MAX_ENVELOPE_BYTES: usize = 64 << 10;

#[derive(Debug, PartialEq, Eq)]
pub enum SplitObject {
    Whole(Vec<u8>),
    TooLarge,
}

#[derive(Default)]
pub struct JsonSplitter {
    /// The number of brackets around the objects.
    object_depth: usize,
    depth: usize,
    /// Within a string: the bytes to pass over, which is 1 if the last piece has ended with an escaping backslash.
    string_offset: Option<usize>,
    /// The object that has begun.
    object: Option<SplitObject>,
    is_in_items: bool,
    envelope: Vec<u8>,
}

impl JsonSplitter {
    /// For objects that follow each other.
    pub fn for_stream() -> JsonSplitter {
        JsonSplitter::default()
    }

    /// For the items of `{"items": […], …}`.
    pub fn for_list() -> JsonSplitter {
        JsonSplitter { object_depth: 2, ..JsonSplitter::default() }
    }

    /// Consumes `chunk` up to the end of the next object. Returns `None` when all of it is consumed.
    pub fn next_object(&mut self, chunk: &mut &[u8]) -> Result<Option<SplitObject>, JsonApiError> {
        while !chunk.is_empty() {
            let (length, opens) = self.advance(chunk)?;
            let token;
            (token, *chunk) = chunk.split_at(length);
            if self.object.is_none() && opens == Some(b'{') && self.is_at_object_start() {
                self.object = Some(SplitObject::Whole(Vec::new()));
            }
            match &mut self.object {
                None => self.add_to_envelope(token, opens)?,
                Some(SplitObject::Whole(bytes)) if bytes.len() + token.len() <= MAX_OBJECT_BYTES => bytes.extend(token),
                Some(object) => *object = SplitObject::TooLarge,
            }
            if self.depth == self.object_depth && self.object.is_some() {
                return Ok(self.object.take());
            }
        }
        Ok(None)
    }

    /// The list so far, without its items.
    pub fn envelope(&self) -> &[u8] {
        &self.envelope
    }

    /// Passes a token: the rest of a string, or else one byte. Returns its length, and the bracket that it opens.
    fn advance(&mut self, chunk: &[u8]) -> Result<(usize, Option<u8>), JsonApiError> {
        if let Some(offset) = self.string_offset.take() {
            if let Some(quote) = find_closing_quote(chunk, offset) {
                return Ok((quote + 1, None));
            }
            let backslashes = chunk[offset..].iter().rev().take_while(|byte| **byte == b'\\').count();
            self.string_offset = Some(backslashes % 2);
            return Ok((chunk.len(), None));
        }

        match chunk[0] {
            b'"' => self.string_offset = Some(0),
            b'}' | b']' => self.depth = self.depth.checked_sub(1).ok_or_else(unexpected_format)?,
            bracket @ (b'{' | b'[') => {
                self.depth += 1;
                return Ok((1, Some(bracket)));
            }
            _ => {}
        }
        Ok((1, None))
    }

    fn is_at_object_start(&self) -> bool {
        self.depth == self.object_depth + 1 && (self.object_depth == 0 || self.is_in_items)
    }

    fn add_to_envelope(&mut self, token: &[u8], opens: Option<u8>) -> Result<(), JsonApiError> {
        if self.object_depth == 0 {
            return if token.trim_ascii().is_empty() { Ok(()) } else { Err(unexpected_format()) };
        }
        if self.is_in_items && self.depth >= self.object_depth {
            return Ok(());
        }
        self.is_in_items = opens == Some(b'[') && self.depth == self.object_depth;
        self.envelope.extend(token);
        if self.envelope.len() > MAX_ENVELOPE_BYTES { Err(unexpected_format()) } else { Ok(()) }
    }
}

fn unexpected_format() -> JsonApiError {
    JsonApiError::InvalidResponse("it is not the JSON of a Kubernetes API server".into())
}
