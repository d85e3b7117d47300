//! Finds bytes in HTTP/1 request targets that hyper rejects, such as the quotes in `?query={app="web"}`.
//!
//! Such URLs are common in the documentation of Loki and Prometheus, whose servers accept them. hyper responds with 400
//! before any handler runs, so these bytes are percent-encoded before hyper reads them.

/// Maximum number of bytes kept of a line; enough for the headers with the body's length.
const MAX_LINE: usize = 256;

/// The position of a connection in its sequence of requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestPhase {
    /// Between requests.
    Between,
    /// In a request line or headers.
    Head,
    /// In a request body.
    Body,
    /// HTTP/2, a WebSocket, or bytes that hyper will reject. They pass unchanged until the connection ends.
    Opaque,
}

/// Tracks the requests of an HTTP/1 connection, which may arrive in parts of any size.
///
/// hyper alone decides how requests are parsed. If the two disagree about a malformed request, this scanner can at
/// worst leave a target unchanged, or percent-encode bytes in the body of that request.
#[derive(Debug)]
pub struct TargetScanner {
    position: ScanPosition,
    /// The start of the current line, if its text matters.
    line: Vec<u8>,
    body: BodyLength,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ScanPosition {
    Start,
    Method,
    Target,
    Version,
    Header,
    Sized(u64),
    ChunkSize,
    Chunk(u64),
    Trailer,
    Opaque,
}

/// The length of the body according to the headers so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BodyLength {
    Bytes(u64),
    Chunked,
    Unknown,
}

impl Default for TargetScanner {
    fn default() -> TargetScanner {
        TargetScanner { position: ScanPosition::Start, line: Vec::new(), body: BodyLength::Bytes(0) }
    }
}

impl TargetScanner {
    pub fn phase(&self) -> RequestPhase {
        match self.position {
            ScanPosition::Start => RequestPhase::Between,
            ScanPosition::Method | ScanPosition::Target | ScanPosition::Version | ScanPosition::Header => {
                RequestPhase::Head
            }
            ScanPosition::Sized(_) | ScanPosition::ChunkSize | ScanPosition::Chunk(_) | ScanPosition::Trailer => {
                RequestPhase::Body
            }
            ScanPosition::Opaque => RequestPhase::Opaque,
        }
    }

    /// Scans until a byte has to be percent-encoded, and returns its index. The next call has to continue after this
    /// byte. Returns `None` if there is no such byte in `bytes`.
    pub fn next_to_encode(&mut self, bytes: &[u8]) -> Option<usize> {
        let mut at = 0;
        while let Some(rest) = bytes.get(at..).filter(|rest| !rest.is_empty()) {
            at += match self.position {
                ScanPosition::Start => self.read_start(rest[0]),
                ScanPosition::Method => self.read_method(rest),
                ScanPosition::Target => {
                    let end = rest.iter().position(|byte| matches!(byte, b' ' | b'\n') || must_be_encoded(*byte));
                    match end.map(|end| (end, rest[end])) {
                        None => rest.len(),
                        Some((end, b' ')) => {
                            self.position = ScanPosition::Version;
                            end + 1
                        }
                        Some((_, b'\n')) => self.give_up(),
                        Some((end, _)) => return Some(at + end),
                    }
                }
                ScanPosition::Version => self.skip_line(rest, ScanPosition::Header),
                ScanPosition::Header => self.read_line(rest, TargetScanner::end_header),
                ScanPosition::Sized(left) => self.skip_body(rest, left, ScanPosition::Sized, ScanPosition::Start),
                ScanPosition::ChunkSize => self.read_line(rest, TargetScanner::end_chunk_size),
                ScanPosition::Chunk(left) => self.skip_body(rest, left, ScanPosition::Chunk, ScanPosition::ChunkSize),
                ScanPosition::Trailer => self.read_line(rest, TargetScanner::end_trailer),
                ScanPosition::Opaque => return None,
            };
        }
        None
    }

    /// A method begins with a letter; empty lines may precede it. The first byte of a WebSocket frame is not a letter.
    fn read_start(&mut self, first: u8) -> usize {
        match first {
            b'\r' | b'\n' => 1,
            _ if first.is_ascii_alphabetic() => {
                self.position = ScanPosition::Method;
                0
            }
            _ => self.give_up(),
        }
    }

    /// Stops the search for targets at any unexpected byte. This also happens for HTTP/2, whose preface continues with
    /// `SM` on a separate line.
    fn read_method(&mut self, rest: &[u8]) -> usize {
        match rest.iter().position(|byte| !matches!(byte, b'A'..=b'Z' | b'a'..=b'z' | b'-' | b'_')) {
            None => rest.len(),
            Some(length) if rest[length] == b' ' => {
                self.position = ScanPosition::Target;
                length + 1
            }
            Some(_) => self.give_up(),
        }
    }

    fn skip_line(&mut self, rest: &[u8], next: ScanPosition) -> usize {
        match memchr::memchr(b'\n', rest) {
            Some(end) => {
                self.position = next;
                self.line.clear();
                self.body = BodyLength::Bytes(0);
                end + 1
            }
            None => rest.len(),
        }
    }

    /// Reads to the end of a line and passes its text to `end`.
    fn read_line(&mut self, rest: &[u8], end: fn(&mut TargetScanner, &[u8]) -> ScanPosition) -> usize {
        let newline = memchr::memchr(b'\n', rest);
        let part = &rest[..newline.unwrap_or(rest.len())];
        let room = MAX_LINE.saturating_sub(self.line.len()).min(part.len());
        self.line.extend_from_slice(&part[..room]);
        let Some(newline) = newline else { return rest.len() };
        let mut line = std::mem::take(&mut self.line);
        self.position = end(self, line.trim_ascii());
        line.clear();
        self.line = line;
        newline + 1
    }

    fn end_header(&mut self, line: &[u8]) -> ScanPosition {
        if line.is_empty() {
            return match self.body {
                BodyLength::Bytes(0) => ScanPosition::Start,
                BodyLength::Bytes(length) => ScanPosition::Sized(length),
                BodyLength::Chunked => ScanPosition::ChunkSize,
                BodyLength::Unknown => ScanPosition::Opaque,
            };
        }
        if let Some(value) = value_of(line, b"transfer-encoding") {
            let is_chunked = value.len() >= 7 && value[value.len() - 7..].eq_ignore_ascii_case(b"chunked");
            self.body = if is_chunked { BodyLength::Chunked } else { BodyLength::Unknown };
        } else if let Some(value) = value_of(line, b"content-length")
            && matches!(self.body, BodyLength::Bytes(_))
        {
            let length = std::str::from_utf8(value).ok().and_then(|text| text.parse().ok());
            self.body = length.map_or(BodyLength::Unknown, BodyLength::Bytes);
        }
        ScanPosition::Header
    }

    /// Parses a hexadecimal chunk size such as `1a` or `1A;extension`. The line break after a chunk counts as part of
    /// it.
    fn end_chunk_size(&mut self, line: &[u8]) -> ScanPosition {
        let digits = line.split(|byte| *byte == b';').next().unwrap_or_default().trim_ascii();
        let size = std::str::from_utf8(digits).ok().and_then(|digits| u64::from_str_radix(digits, 16).ok());
        match size {
            Some(0) => ScanPosition::Trailer,
            Some(size) => size.checked_add(2).map_or(ScanPosition::Opaque, ScanPosition::Chunk),
            None => ScanPosition::Opaque,
        }
    }

    fn end_trailer(&mut self, line: &[u8]) -> ScanPosition {
        if line.is_empty() { ScanPosition::Start } else { ScanPosition::Trailer }
    }

    fn skip_body(&mut self, rest: &[u8], left: u64, within: fn(u64) -> ScanPosition, next: ScanPosition) -> usize {
        let length = usize::try_from(left).unwrap_or(usize::MAX).min(rest.len());
        let left = left - length as u64;
        self.position = if left == 0 { next } else { within(left) };
        length
    }

    fn give_up(&mut self) -> usize {
        self.position = ScanPosition::Opaque;
        0
    }
}

fn value_of<'a>(line: &'a [u8], name: &[u8]) -> Option<&'a [u8]> {
    let value = line.get(name.len()..)?.strip_prefix(b":")?;
    line[..name.len()].eq_ignore_ascii_case(name).then(|| value.trim_ascii())
}

/// Whether a byte is invalid in URLs and rejected by hyper in a path or query. `#` is included: hyper would take it as
/// the start of a fragment and drop the rest of the query.
fn must_be_encoded(byte: u8) -> bool {
    matches!(byte, b'"' | b'<' | b'>' | b'`' | b'#' | 0x80..)
}

/// Appends `bytes` to `out` and percent-encodes the first byte and all others that `scanner` reports.
pub fn encode_from(scanner: &mut TargetScanner, mut bytes: &[u8], out: &mut Vec<u8>) {
    while let Some((first, rest)) = bytes.split_first() {
        out.extend(model::percent::encode_byte(*first).bytes());
        let next = scanner.next_to_encode(rest).unwrap_or(rest.len());
        out.extend_from_slice(&rest[..next]);
        bytes = &rest[next..];
    }
}

#[cfg(test)]
mod tests;
