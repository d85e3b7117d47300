//! Parses the syslog headers of RFC 3164 and RFC 5424, and the variants of network devices, Fastly and Heroku.

use super::LineOptions;
use super::line_time::{LineTimeReader, SeenTime};
use super::notices::LineNotices;
use super::timestamps::{WrittenTime, looks_like_time, parse_leading_time};
use std::net::Ipv6Addr;

/// Cisco's devices write up to this many counters and names before the time.
const MAX_CISCO_PREFIXES: usize = 3;
const SEVERITY_NAMES: [&str; 8] = ["emergency", "alert", "critical", "error", "warning", "notice", "info", "debug"];

/// A syslog message and the fields of its header.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SyslogMessage<'l> {
    pub time: Option<SeenTime<'l>>,
    pub metadata: Vec<(&'static str, String)>,
    pub text: &'l str,
}

/// Parses whole messages, for a receiver that has found their ends.
pub struct SyslogParser {
    times: LineTimeReader,
}

/// A syslog message with its time resolved.
#[derive(Debug, PartialEq, Eq)]
pub struct SyslogFields<'l> {
    /// Unix nanoseconds; `None` if the header has no usable time.
    pub time: Option<i64>,
    /// Some of `hostname`, `app_name`, `process_id`, `message_id`, `structured_data` and `severity`.
    pub metadata: Vec<(&'static str, String)>,
    pub text: &'l str,
}

impl SyslogParser {
    /// Of the options, the time zone and the limit for future times apply.
    pub fn new(options: &LineOptions) -> SyslogParser {
        SyslogParser { times: LineTimeReader::new(options, 0) }
    }

    /// Returns `None` if the message does not start with a priority. `now` is in Unix nanoseconds.
    pub fn parse<'l>(&mut self, message: &'l str, now: i64) -> Option<SyslogFields<'l>> {
        let SyslogMessage { time, metadata, text } = read_syslog(message)?;
        self.times.set_now(now);
        let time = time.and_then(|seen| self.times.resolve(&seen, 0, &mut LineNotices::default()));
        Some(SyslogFields { time, metadata, text })
    }
}

/// Parses a line that starts with a priority, such as `<134>`, or with its length and a priority.
pub(super) fn read_syslog(line: &str) -> Option<SyslogMessage<'_>> {
    if !line.starts_with(|c: char| c == '<' || c.is_ascii_digit()) {
        return None;
    }
    let line = skip_length(line);
    let (priority, rest) = line.strip_prefix('<')?.split_once('>')?;
    let is_number = (1..=3).contains(&priority.len()) && priority.bytes().all(|byte| byte.is_ascii_digit());
    let priority = priority.parse().ok().filter(|number: &usize| is_number && *number <= 191)?;
    let mut message = rest.strip_prefix("1 ").and_then(read_rfc5424).unwrap_or_else(|| read_rfc3164(rest));
    // A JSON line has its own level, if any; the header's severity is that of the sender.
    if !message.text.starts_with('{') {
        message.metadata.push(("severity", SEVERITY_NAMES[priority % 8].to_owned()));
    }
    Some(message)
}

/// Removes the length of RFC 6587 (octet counting), as in `83 <40>1 …`.
fn skip_length(line: &str) -> &str {
    match line.split_once(' ') {
        Some((len, rest)) if len.len() <= 7 && rest.starts_with('<') && len.bytes().all(|b| b.is_ascii_digit()) => rest,
        _ => line,
    }
}

/// Parses `Dec 20 08:54:04 host name[1234]: text`. Devices leave out any of the parts, and write times in any format.
fn read_rfc3164(header: &str) -> SyslogMessage<'_> {
    let mut metadata = Vec::new();
    let (time, rest) = match split_time(header, &mut metadata) {
        // Cisco's devices end the header with a colon after the time.
        Some((time, rest)) if rest.starts_with(':') => (Some(time), rest[1..].trim_start()),
        Some((time, rest)) => (Some(time), split_host(rest.trim_start(), &mut metadata)),
        None => {
            metadata.clear();
            (None, header)
        }
    };
    // Without a time there may be no header at all, and `error: text` is a message.
    let text = match split_tag(rest).filter(|(_, process, _)| time.is_some() || !process.is_empty()) {
        Some((name, process, text)) => {
            metadata.extend([("app_name", name), ("process_id", process)]);
            text
        }
        None => rest,
    };
    SyslogMessage { time, metadata: non_empty_fields(&metadata), text }
}

/// Splits off the time, also after the sequence number and host of `52: router: *Dec 20 08:54:04.123: text`.
fn split_time<'l>(header: &'l str, metadata: &mut Vec<(&'static str, &'l str)>) -> Option<(SeenTime<'l>, &'l str)> {
    let mut rest = header.trim_start();
    for _ in 0..=MAX_CISCO_PREFIXES {
        // The marks say that the clock is not synchronized.
        let text = rest.strip_prefix(['*', '.']).unwrap_or(rest);
        if let Some((time @ WrittenTime::Civil { .. }, rest)) = parse_leading_time(text)
            && time.has_date()
        {
            // After a name, a time without a colon is part of the message: `backup: Dec 20 08:54:04 is missing`.
            return (metadata.is_empty() || rest.starts_with(':')).then(|| (SeenTime::parsed(time, text), rest));
        }
        let (word, behind) = rest.split_once(": ").filter(|(word, _)| word.is_empty() || is_host_name(word))?;
        let name = if word.bytes().all(|byte| byte.is_ascii_digit()) { "message_id" } else { "hostname" };
        // Of two sequence numbers, the second is the device's own.
        metadata.retain(|(known, _)| *known != name);
        metadata.push((name, word));
        rest = behind.trim_start();
    }
    None
}

/// Moves the first word to the metadata if it is a host, and not a tag or the only word. Returns the rest.
fn split_host<'l>(text: &'l str, metadata: &mut Vec<(&'static str, &'l str)>) -> &'l str {
    match text.split_once(' ') {
        Some((host, rest)) if is_host_name(host) && !text.starts_with("last message repeated") => {
            metadata.push(("hostname", host));
            rest.strip_prefix(": ").unwrap_or(rest).trim_start_matches(' ')
        }
        _ => text,
    }
}

fn is_host_name(word: &str) -> bool {
    let address = word.split_once('%').map_or(word, |(address, _interface)| address);
    let is_name = word.chars().all(|c| c.is_alphanumeric() || ".-_/@()".contains(c));
    is_name && !word.is_empty() || address.parse::<Ipv6Addr>().is_ok()
}

/// Splits `name: text`, `name[1234]: text` or `name[1234] text` into name, process and text.
fn split_tag(text: &str) -> Option<(&str, &str, &str)> {
    let (name, rest) = text.split_at(text.find([':', '[', ' ', '{', '"', '=', '|'])?);
    // The `%LINK-3-UPDOWN:` of Cisco's devices names the event, not a program.
    if name.is_empty() || name.starts_with('%') {
        return None;
    }
    let Some(rest) = rest.strip_prefix('[') else {
        return Some((name, "", rest.strip_prefix(": ").or((rest == ":").then_some(""))?));
    };
    let (process, rest) = rest.split_once(']').filter(|(process, _)| !process.contains(' '))?;
    let is_number = !process.is_empty() && process.bytes().all(|byte| byte.is_ascii_digit());
    let rest = rest.strip_prefix(':').or((is_number && rest.starts_with(' ')).then_some(rest))?;
    Some((name, process, rest.strip_prefix(' ').unwrap_or(rest)))
}

/// Parses `2026-12-20T08:54:04Z host app process message-id [data] text`. Heroku omits the structured data. Returns
/// `None` if the first word is neither a time nor `-`.
fn read_rfc5424(header: &str) -> Option<SyslogMessage<'_>> {
    let (word, after_word) = header.split_once(' ')?;
    let (time, rest) = match parse_leading_time(word) {
        // Meraki's devices write a Unix time and their name, and none of the other fields.
        Some((time @ WrittenTime::Unix { .. }, _)) => {
            let mut metadata = Vec::new();
            let text = split_host(after_word, &mut metadata);
            let time = Some(SeenTime::parsed(time, header));
            return Some(SyslogMessage { time, metadata: non_empty_fields(&metadata), text });
        }
        Some((time, "")) => (Some(SeenTime::parsed(time, header)), after_word),
        _ if word == "-" => (None, after_word),
        // A time with spaces, which RFC 5424 does not allow.
        _ if let Some((time, rest)) = parse_leading_time(header) => {
            (Some(SeenTime::parsed(time, header)), rest.strip_prefix(' ')?)
        }
        _ if looks_like_time(header) => (Some(SeenTime::unreadable(header)), after_word),
        _ => return None,
    };
    let mut parts = rest.splitn(5, ' ');
    let mut next = || parts.next().unwrap_or("");
    let host = next();
    let app = next();
    let process = next();
    let id = next();
    let text = next();
    let (data, text) = split_structured_data(text).unwrap_or(("", text));
    let metadata =
        [("hostname", host), ("app_name", app), ("process_id", process), ("message_id", id), ("structured_data", data)];
    Some(SyslogMessage { time, metadata: non_empty_fields(&metadata), text: text.trim_start_matches('\u{feff}') })
}

/// Removes empty values, which may be written as `-`.
fn non_empty_fields(metadata: &[(&'static str, &str)]) -> Vec<(&'static str, String)> {
    let told = metadata.iter().filter(|(_, value)| !matches!(*value, "" | "-"));
    told.map(|(name, value)| (*name, (*value).to_owned())).collect()
}

/// Splits structured data from the text: `-`, or any number of `[id name="value"]`.
fn split_structured_data(text: &str) -> Option<(&str, &str)> {
    if text == "-" {
        return Some(("", ""));
    }
    if let Some(text) = text.strip_prefix("- ") {
        return Some(("", text));
    }
    let mut in_value = false;
    let mut escaped = false;
    let mut has_value = false;
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            _ if at == 0 && byte != b'[' => return None,
            _ if escaped => escaped = false,
            b'\\' if in_value => escaped = true,
            b'"' => (in_value, has_value) = (!in_value, true),
            b'@' if !in_value => has_value = true,
            b']' if !in_value => match text.as_bytes().get(at + 1) {
                Some(b'[') => {}
                Some(b' ') if has_value => return Some((&text[..=at], &text[at + 2..])),
                None if has_value => return Some((text, "")),
                _ => return None,
            },
            b'{' if !in_value => return None,
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests;
