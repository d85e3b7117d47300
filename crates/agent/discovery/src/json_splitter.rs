//! Cuts a JSON text that arrives in pieces into its objects, so that only one is in memory at a time.
//!
//! It only follows strings and brackets. The objects are checked when they are decoded.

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
    position: StringPosition,
    /// The object that has begun.
    object: Option<SplitObject>,
    is_in_items: bool,
    envelope: Vec<u8>,
}

#[derive(Clone, Copy, Default, PartialEq)]
enum StringPosition {
    #[default]
    Outside,
    Inside,
    AfterBackslash,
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
            let token;
            (token, *chunk) = chunk.split_at(self.token_length(chunk));
            let opens = self.advance(token[0])?;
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

    /// A token is the plain part of a string, or one byte.
    fn token_length(&self, chunk: &[u8]) -> usize {
        match self.position {
            StringPosition::Inside => memchr::memchr2(b'"', b'\\', chunk).map_or(chunk.len(), |at| at.max(1)),
            _ => 1,
        }
    }

    /// Takes the first byte of a token, and returns it if it is an opening bracket.
    fn advance(&mut self, byte: u8) -> Result<Option<u8>, JsonApiError> {
        use StringPosition::{AfterBackslash, Inside, Outside};
        match (self.position, byte) {
            (Outside, b'"') | (AfterBackslash, _) => self.position = Inside,
            (Inside, b'"') => self.position = Outside,
            (Inside, b'\\') => self.position = AfterBackslash,
            (Outside, b'}' | b']') => self.depth = self.depth.checked_sub(1).ok_or_else(unexpected_format)?,
            (Outside, b'{' | b'[') => {
                self.depth += 1;
                return Ok(Some(byte));
            }
            (Inside | Outside, _) => {}
        }
        Ok(None)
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
