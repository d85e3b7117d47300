//! Reads the text with which a server answers a push.

/// Longest part of an answer that senders show, in bytes.
const MAX_SHOWN_BYTES: usize = 500;

/// Parses the number of refused rows in `… (3 of 100 rows refused)`.
pub fn refused_rows(text: &str) -> Option<u64> {
    let (text, _all_rows) = text.strip_suffix(" rows refused)")?.rsplit_once(" of ")?;
    text.rsplit([' ', '(']).next()?.parse().ok()
}

/// Returns the start of the first line. Proxies respond with whole HTML pages.
pub fn first_line(text: &str) -> &str {
    let line = text.lines().next().unwrap_or("");
    &line[..line.floor_char_boundary(MAX_SHOWN_BYTES)]
}
