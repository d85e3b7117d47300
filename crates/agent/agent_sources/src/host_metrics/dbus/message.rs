//! The encoding of D-Bus messages, as far as calls with texts and their replies need it.
//!
//! Each value is aligned to its size, and a struct to 8 bytes. See the D-Bus Specification, "Message Protocol".

/// The fixed part of a header, with the length of its fields.
pub const HEAD_BYTES: usize = 16;
const METHOD_CALL: u8 = 1;
const METHOD_RETURN: u8 = 2;
const NO_AUTO_START: u8 = 2;
const PROTOCOL_VERSION: u8 = 1;
// The codes of header fields.
const PATH: u8 = 1;
const INTERFACE: u8 = 2;
const MEMBER: u8 = 3;
const REPLY_SERIAL: u8 = 5;
const DESTINATION: u8 = 6;
const SIGNATURE: u8 = 8;

pub struct MethodCall<'c> {
    pub destination: &'c str,
    pub path: &'c str,
    pub interface: &'c str,
    pub member: &'c str,
    pub arguments: &'c [&'c str],
}

#[derive(Debug, PartialEq)]
pub enum BusValue {
    Text(String),
    Number(u64),
}

/// Reads the values of a message in order. Its methods return `None` for invalid data.
pub struct MessageReader {
    bytes: Vec<u8>,
    offset: usize,
}

impl MethodCall<'_> {
    pub fn encode(&self, serial: u32) -> Vec<u8> {
        let mut body = Vec::new();
        self.arguments.iter().for_each(|argument| put_text(&mut body, argument));

        let mut fields = vec![SIGNATURE, 1, b'g', 0, self.arguments.len() as u8];
        fields.extend(self.arguments.iter().map(|_| b's').chain([0]));
        for (code, text) in
            [(PATH, self.path), (INTERFACE, self.interface), (MEMBER, self.member), (DESTINATION, self.destination)]
        {
            pad(&mut fields, 8);
            fields.extend([code, 1, if code == PATH { b'o' } else { b's' }, 0]);
            put_text(&mut fields, text);
        }

        let mut head = vec![b'l', METHOD_CALL, NO_AUTO_START, PROTOCOL_VERSION];
        head.extend([body.len() as u32, serial, fields.len() as u32].into_iter().flat_map(u32::to_le_bytes));
        pad(&mut fields, 8);
        [head, fields, body].concat()
    }
}

fn put_text(out: &mut Vec<u8>, text: &str) {
    pad(out, 4);
    out.extend((text.len() as u32).to_le_bytes());
    out.extend(text.bytes().chain([0]));
}

fn pad(out: &mut Vec<u8>, alignment: usize) {
    out.resize(out.len().next_multiple_of(alignment), 0);
}

impl MessageReader {
    pub fn new(bytes: Vec<u8>) -> MessageReader {
        MessageReader { bytes, offset: 0 }
    }

    /// Returns the size of the whole message, given its first [`HEAD_BYTES`].
    pub fn message_bytes(mut self) -> Option<usize> {
        let [_, body_bytes, _, field_bytes] = [4; 4].map(|size| self.number(size));
        usize::try_from(HEAD_BYTES as u64 + field_bytes?.next_multiple_of(8) + body_bytes?).ok()
    }

    /// Reads the header, and returns the number of the call that the message answers.
    pub fn reply_serial(&mut self) -> Option<u64> {
        self.offset = HEAD_BYTES - 4;
        let fields = self.structs(|field| field.number(1).zip(field.variant()))?;
        self.align(8);
        fields.into_iter().find_map(|(code, value)| match value {
            BusValue::Number(serial) if code == u64::from(REPLY_SERIAL) => Some(serial),
            _ => None,
        })
    }

    /// If not, the body has the text of an error.
    pub fn is_success(&self) -> bool {
        self.bytes.get(1) == Some(&METHOD_RETURN)
    }

    /// Reads an array of structs. `read` must consume one.
    pub fn structs<T>(&mut self, read: impl Fn(&mut MessageReader) -> Option<T>) -> Option<Vec<T>> {
        let length = self.number(4)? as usize;
        self.align(8);
        let start = self.offset;
        let mut items = Vec::new();
        while self.offset - start < length {
            self.align(8);
            items.push(read(self)?);
        }
        Some(items)
    }

    pub fn variant(&mut self) -> Option<BusValue> {
        match self.text_after_length(1)?.as_str() {
            "s" | "o" => self.text().map(BusValue::Text),
            "g" => self.text_after_length(1).map(BusValue::Text),
            "u" => self.number(4).map(BusValue::Number),
            "t" => self.number(8).map(BusValue::Number),
            _ => None,
        }
    }

    /// Reads a string or an object path.
    pub fn text(&mut self) -> Option<String> {
        self.text_after_length(4)
    }

    /// Reads an unsigned number of `size` bytes.
    pub fn number(&mut self, size: usize) -> Option<u64> {
        self.align(size);
        let is_big_endian = self.bytes.starts_with(b"B");
        let bytes = self.take(size)?.iter();
        let append = |number: u64, byte: &u8| (number << 8) | u64::from(*byte);
        Some(if is_big_endian { bytes.fold(0, append) } else { bytes.rfold(0, append) })
    }

    fn text_after_length(&mut self, size: usize) -> Option<String> {
        let length = self.number(size)? as usize;
        let text = str::from_utf8(self.take(length)?).ok()?.to_owned();
        self.take(1).map(|_| text)
    }

    fn take(&mut self, length: usize) -> Option<&[u8]> {
        let bytes = self.bytes.get(self.offset..)?.get(..length)?;
        self.offset += length;
        Some(bytes)
    }

    fn align(&mut self, alignment: usize) {
        self.offset = self.offset.next_multiple_of(alignment);
    }
}
