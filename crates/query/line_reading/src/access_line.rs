//! Finds a request in a line of text: by a layout of the table, or else by the words around a method and a path.

use crate::field_role::{FieldRole, KnownField, TimeUnit, is_status};
use crate::format_table::FORMATS;

const METHODS: [&str; 7] = ["GET", "POST", "PUT", "HEAD", "DELETE", "PATCH", "OPTIONS"];
const STATUS_PHRASES: &str = "OK,Created,Accepted,No Content,Partial Content,Moved Permanently,Found,See Other,\
    Not Modified,Temporary Redirect,Permanent Redirect,Bad Request,Unauthorized,Forbidden,Not Found,Method Not Allowed,\
    Conflict,Too Many Requests,Internal Server Error,Bad Gateway,Service Unavailable,Gateway Timeout";
/// A status is at most so many words from the method or the path.
const MAX_STATUS_DISTANCE: usize = 5;

/// A line, split at its method and path.
pub struct RequestWords<'l> {
    before: &'l str,
    pub method: &'l str,
    pub path: &'l str,
    after: &'l str,
}

/// Passes the fields of the line's request to `add`, if it has one. The first value of a field is the best.
pub fn read_access_line<'l>(line: &'l str, mut add: impl FnMut(FieldRole, &'l str)) -> Option<()> {
    let Some(request) = RequestWords::find(line) else {
        return match FORMATS.responses.iter().find(|layout| layout.matches(line)) {
            Some(layout) => layout.read(line, add),
            None => read_status_line(line, add),
        };
    };

    // The server writes the status right after the request. A layout could match in what the client has sent.
    let status = request.status_after();
    let status = status.or_else(|| request.status_before().filter(|_| find_duration(line).is_some()));
    if let Some(status) = status {
        add(FieldRole::new(KnownField::Status), status);
    }
    let layout =
        FORMATS.requests.iter().find(|layout| (layout.has_details || status.is_none()) && layout.matches(line));
    if layout.and_then(|layout| layout.read(line, &mut add)).is_none() && status.is_none() {
        return None;
    }

    add(FieldRole::new(KnownField::Method), request.method);
    add(FieldRole::new(KnownField::Path), request.path);
    add_duration(line, request.after, add);
    Some(())
}

/// `response` is the part of the line after its request.
pub fn add_duration<'l>(line: &'l str, response: &'l str, mut add: impl FnMut(FieldRole, &'l str)) {
    if let Some(duration) = find_duration(line).or_else(|| trailing_seconds(response)) {
        add(FieldRole { is_general: true, ..FieldRole::duration_in(TimeUnit::Seconds) }, duration);
    }
}

/// Reads a message such as `404 Not Found (3ms)`. After other words, it could be the answer of another server.
fn read_status_line<'l>(line: &'l str, mut add: impl FnMut(FieldRole, &'l str)) -> Option<()> {
    let (head, details) = line.strip_suffix(')')?.rsplit_once('(')?;
    let (status, phrase) = head.rsplit(']').next()?.trim_ascii().split_once(' ')?;
    if !is_status(status) || !STATUS_PHRASES.split(',').any(|known| known == phrase) {
        return None;
    }

    add(FieldRole::duration_in(TimeUnit::Seconds), find_duration(details)?);
    add(FieldRole::new(KnownField::Status), status);
    Some(())
}

impl<'l> RequestWords<'l> {
    /// Finds the first method that a path or a URL follows, or `OPTIONS *`.
    pub fn find(line: &'l str) -> Option<RequestWords<'l>> {
        memchr::memchr_iter(b'/', line.as_bytes()).find_map(|slash| {
            let lead = match line.as_bytes()[..slash].last()? {
                b' ' | b'"' | b'\t' => &line[..slash],
                b':' => line[..slash].strip_suffix("http:").or(line[..slash].strip_suffix("https:"))?,
                b'P' => {
                    let before = line[..slash].strip_suffix("OPTIONS * HTTP")?;
                    let after = &line[slash - " HTTP".len()..];
                    return Some(RequestWords { before, method: "OPTIONS", path: "*", after });
                }
                _ => return None,
            };
            let gap = lead.bytes().rev().take_while(|byte| matches!(byte, b' ' | b'\t' | b'"' | b'|' | b']')).count();
            let words = &lead[..lead.len() - gap];
            let known = METHODS.iter().find_map(|method| Some((words.strip_suffix(method)?, *method)));
            let (before, method) = known.or_else(|| split_quoted_method(words))?;

            let target = &line[lead.len()..];
            let (path, after) =
                target.split_at(memchr::memchr2(b' ', b'\t', target.as_bytes()).unwrap_or(target.len()));
            if known.is_none() && !after.starts_with(" HTTP/") {
                return None;
            }
            Some(RequestWords { before, method, path: path.trim_end_matches(['"', ',']), after })
        })
    }

    /// Clients log whole URLs too. Their requests are not those of the application.
    pub fn is_served(&self) -> bool {
        if self.follows_origin() {
            return false;
        }
        self.path.starts_with('/') || self.after.starts_with(" HTTP/")
    }

    /// Matches `https://example.org:443 "GET /`.
    fn follows_origin(&self) -> bool {
        let Some(lead) = self.before.strip_suffix(" \"") else { return false };
        let host = lead.trim_end_matches(|c: char| c.is_ascii_digit());
        host.ends_with(':') && host.rsplit(' ').next().is_some_and(|word| word.contains("://"))
    }

    fn status_after(&self) -> Option<&'l str> {
        let mut words = self.after.split_ascii_whitespace().filter_map(trim_punctuation).take(MAX_STATUS_DISTANCE);
        let status = words.find(|word| is_status(word) || !may_precede_status(word))?;
        (is_status(status) && self.is_served() && words.next().and_then(TimeUnit::parse).is_none()).then_some(status)
    }

    /// A number in brackets would be that of a process.
    fn status_before(&self) -> Option<&'l str> {
        let words = self.before.rsplit([' ', '\t', '|']).filter(|word| word.len() > 1).take(MAX_STATUS_DISTANCE);
        let mut values = words.take_while(|word| !word.bytes().all(|byte| byte.is_ascii_alphabetic()));
        values.find(|word| is_status(word)).filter(|_| self.is_served())
    }
}

/// The common log format quotes the request, so it can have any method, such as those of WebDAV and of scanners.
fn split_quoted_method(words: &str) -> Option<(&str, &str)> {
    let length = words.bytes().rev().take_while(u8::is_ascii_uppercase).count();
    let (before, method) = words.split_at(words.len() - length);
    if length >= 3 && before.ends_with('"') { Some((before, method)) } else { None }
}

fn trim_punctuation(word: &str) -> Option<&str> {
    let start = word.bytes().position(|byte| byte.is_ascii_alphanumeric())?;
    let end = word.bytes().rposition(|byte| byte.is_ascii_alphanumeric())?;
    Some(&word[start..=end])
}

/// Matches the protocol, addresses, durations and a few verbs. After any other word, a number means something else.
fn may_precede_status(word: &str) -> bool {
    word.starts_with("HTTP")
        || (word.starts_with(|c: char| c.is_ascii_digit()) && !word.bytes().all(|byte| byte.is_ascii_digit()))
        || matches!(
            word,
            "status" | "code" | "responded" | "returned" | "completed" | "failed" | "Error" | "with" | "for"
        )
}

/// Finds the first `12ms` or `12 ms` that is a word of its own.
fn find_duration(line: &str) -> Option<&str> {
    let bytes = line.as_bytes();
    memchr::memchr_iter(b's', bytes).find_map(|last| {
        if !matches!(bytes.get(last + 1), None | Some(b' ' | b'\t' | b'\r' | b')' | b']' | b',' | b'|')) {
            return None;
        }
        // 0xb5 and 0xbc end the two forms of `µ`.
        if !matches!(bytes[..last], [.., b'0'..=b'9' | b' ' | b'c' | b'd' | b'm' | b'n' | b'u' | 0xb5 | 0xbc]) {
            return None;
        }

        let word_start = |end: usize| {
            let gap =
                bytes[..end].iter().rposition(|byte| matches!(byte, b' ' | b'\t' | b'(' | b'[' | b',' | b'|' | b'+'));
            gap.map_or(0, |gap| gap + 1)
        };
        let mut start = word_start(last);
        if TimeUnit::parse(&line[start..=last]).is_some() {
            start = word_start(start.checked_sub(1)?);
        }
        if !bytes[start].is_ascii_digit() {
            return None;
        }
        let text = &line[start..=last];
        let unit = &text[text.bytes().rposition(|byte| byte.is_ascii_digit())? + 1..];
        TimeUnit::parse(unit.trim_ascii()).map(|_| text)
    })
}

/// Finds the `0.071` that many servers append to the common log format.
fn trailing_seconds(text: &str) -> Option<&str> {
    let whole = text.trim_end_matches(|c: char| c.is_ascii_digit()).strip_suffix('.')?;
    let before = whole.trim_end_matches(|c: char| c.is_ascii_digit());
    (before.ends_with(' ') && text.len() - whole.len() > 2).then(|| &text[before.len()..])
}
