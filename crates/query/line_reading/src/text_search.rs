//! Searches for ASCII bytes. On short texts, the patterns of `str` take longer to set up than to search.

/// Like `str::split_once`, for a space that is near the start.
#[inline]
pub fn split_at_space(text: &str) -> Option<(&str, &str)> {
    let at = text.bytes().position(|byte| byte == b' ')?;
    Some((&text[..at], &text[at + 1..]))
}

/// Like `str::split_once`, for a byte that may be far away.
#[inline]
pub fn split_at_byte(text: &str, byte: u8) -> Option<(&str, &str)> {
    let at = memchr::memchr(byte, text.as_bytes())?;
    Some((&text[..at], &text[at + 1..]))
}

#[inline]
pub fn has_byte(text: &str, byte: u8) -> bool {
    !text.is_empty() && memchr::memchr(byte, text.as_bytes()).is_some()
}

/// The text up to the first space.
#[inline]
pub fn first_word(text: &str) -> &str {
    split_at_space(text).map_or(text, |(word, _)| word)
}

#[inline]
pub fn first_line(text: &str) -> &str {
    split_at_byte(text, b'\n').map_or(text, |(line, _)| line.strip_suffix('\r').unwrap_or(line))
}
