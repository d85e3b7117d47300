//! The log of a container, as the daemon sends it.

use outbound::json_api::JsonApiError;
use reqwest::Response;

/// A stream number, three zeros, and the length of the message.
const FRAME_HEADER_BYTES: usize = 8;
/// Docker splits longer lines into several messages.
const DOCKER_PIECE_BYTES: usize = 16 << 10;
const MAX_MESSAGE_BYTES: usize = 1 << 20;
/// An idle stream keeps a buffer of at most this size.
const IDLE_BUFFER_BYTES: usize = 4 << 10;

/// A line, or a piece of a long one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContainerLogMessage {
    /// Unix time. All pieces of a line have the same.
    pub time_nanos: i64,
    pub is_stderr: bool,
    /// Without the line end. A piece may end inside a UTF-8 character.
    pub text: Vec<u8>,
    /// Whether the line goes on in the next message of the same output.
    pub is_partial: bool,
}

pub struct ContainerLogStream {
    response: Response,
    decoder: LogStreamDecoder,
}

impl ContainerLogStream {
    pub(super) fn new(response: Response, has_tty: bool) -> ContainerLogStream {
        ContainerLogStream { response, decoder: LogStreamDecoder::new(has_tty) }
    }

    /// Waits for at least one message, and returns all that have arrived. Returns `None` when the container has
    /// stopped. Cancel-safe.
    pub async fn next_messages(&mut self) -> Result<Option<Vec<ContainerLogMessage>>, JsonApiError> {
        loop {
            let Some(chunk) = self.response.chunk().await? else {
                return Ok(self.decoder.finish()?.map(|message| vec![message]));
            };
            let messages = self.decoder.decode(&chunk)?;
            if !messages.is_empty() {
                return Ok(Some(messages));
            }
        }
    }
}

/// Each message begins with its time. Without a terminal it is in a frame; with one, messages simply follow each other.
pub struct LogStreamDecoder {
    has_tty: bool,
    buffer: Vec<u8>,
}

impl LogStreamDecoder {
    pub fn new(has_tty: bool) -> LogStreamDecoder {
        LogStreamDecoder { has_tty, buffer: Vec::new() }
    }

    pub fn decode(&mut self, chunk: &[u8]) -> Result<Vec<ContainerLogMessage>, JsonApiError> {
        self.buffer.extend_from_slice(chunk);
        let take_message = if self.has_tty { take_terminal_message } else { take_frame };
        let mut rest = self.buffer.as_slice();
        let mut messages = Vec::new();
        while let Some(message) = take_message(&mut rest)? {
            messages.push(message);
        }
        if rest.len() > MAX_MESSAGE_BYTES {
            return Err(invalid("a log message is larger than 1 MiB"));
        }
        self.buffer.drain(..self.buffer.len() - rest.len());
        if self.buffer.is_empty() {
            self.buffer.shrink_to(IDLE_BUFFER_BYTES);
        }
        Ok(messages)
    }

    /// Returns a terminal's last message if it has no line end.
    pub fn finish(&mut self) -> Result<Option<ContainerLogMessage>, JsonApiError> {
        match std::mem::take(&mut self.buffer) {
            rest if rest.is_empty() => Ok(None),
            rest if self.has_tty => parse_message(&rest, false).map(Some),
            _ => Err(invalid("the log ends inside a message")),
        }
    }
}

fn take_frame(rest: &mut &[u8]) -> Result<Option<ContainerLogMessage>, JsonApiError> {
    let Some((&[output, _, _, _, length @ ..], body)) = rest.split_first_chunk::<FRAME_HEADER_BYTES>() else {
        return Ok(None);
    };
    let Some((message, after)) = body.split_at_checked(u32::from_be_bytes(length) as usize) else { return Ok(None) };
    *rest = after;
    match output {
        0..=2 => parse_message(message, output == 2).map(Some),
        _ => Err(invalid(&format!("the daemon cannot read the log: {}", String::from_utf8_lossy(message).trim()))),
    }
}

/// A message ends with its line, or after a full piece where its time is repeated.
fn take_terminal_message(rest: &mut &[u8]) -> Result<Option<ContainerLogMessage>, JsonApiError> {
    let line_end = memchr::memchr(b'\n', rest).map(|at| at + 1);
    let line = &rest[..line_end.unwrap_or(rest.len())];
    let Some(end) = find_piece_end(line).or(line_end) else { return Ok(None) };
    let (message, after) = rest.split_at(end);
    *rest = after;
    let mut message = parse_message(message, false)?;
    if !message.is_partial {
        message.text.pop_if(|last| *last == b'\r');
    }
    Ok(Some(message))
}

fn find_piece_end(line: &[u8]) -> Option<usize> {
    let time = &line[..=memchr::memchr(b' ', line)?];
    let earliest = time.len() + DOCKER_PIECE_BYTES;
    Some(earliest + memchr::memmem::find(line.get(earliest..)?, time)?)
}

fn parse_message(message: &[u8], is_stderr: bool) -> Result<ContainerLogMessage, JsonApiError> {
    let split = || {
        let space = memchr::memchr(b' ', message)?;
        let time: jiff::Timestamp = str::from_utf8(&message[..space]).ok()?.parse().ok()?;
        Some((i64::try_from(time.as_nanosecond()).ok()?, &message[space + 1..]))
    };
    let (time_nanos, text) = split().ok_or_else(|| invalid("a log message does not begin with a time"))?;
    let line = text.strip_suffix(b"\n");
    Ok(ContainerLogMessage { time_nanos, is_stderr, text: line.unwrap_or(text).to_vec(), is_partial: line.is_none() })
}

fn invalid(text: &str) -> JsonApiError {
    JsonApiError::InvalidResponse(text.to_owned())
}
