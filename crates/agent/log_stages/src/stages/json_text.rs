//! Finds values in a JSON text without building a tree. Values are returned as they are written.

use encoding::json_scanner::{JsonExpected, JsonResult, JsonScanner, decode_escape};
use std::ops::Range;

/// Checks that `text` is an object, and sets `found[i]` to the place of the member `names[i]`.
pub(super) fn find_members(
    text: &str,
    names: &[impl AsRef<str>],
    found: &mut [Option<Range<usize>>],
) -> JsonResult<()> {
    visit_members(text, |name, value| {
        if let Some(index) = names.iter().position(|wanted| wanted.as_ref() == name) {
            found[index] = Some(value);
        }
    })
}

/// Checks that `text` is an object, and calls `visit` with the name and the place of each member.
pub(super) fn visit_members(text: &str, mut visit: impl FnMut(&str, Range<usize>)) -> JsonResult<()> {
    let mut scanner = JsonScanner::new(text.as_bytes());
    let mut buffer = String::new();
    scanner.read_raw_object(|scanner, name| {
        let value = skip_value(scanner, text)?;
        let name = match name.has_escapes {
            true => decode_string(&text[name.range.start - 1..name.range.end + 1], &mut buffer),
            false => text.get(name.range),
        };
        if let Some(name) = name {
            visit(name, value);
        }
        Ok(())
    })?;
    scanner.expect_end()
}

pub(super) fn find_member<'t>(object: &'t str, name: &str) -> Option<&'t str> {
    let mut found = [None];
    find_members(object, &[name], &mut found).ok()?;
    object.get(found[0].take()?)
}

/// A negative index counts from the end.
pub(super) fn find_item(array: &str, index: isize) -> Option<&str> {
    let index = match usize::try_from(index) {
        Ok(index) => index,
        Err(_) => visit_items(array, |_, _| {})?.checked_add_signed(index)?,
    };
    let mut found = None;
    visit_items(array, |number, range| {
        if number == index {
            found = Some(range);
        }
    })?;
    array.get(found?)
}

/// Returns the number of items.
fn visit_items(array: &str, mut visit: impl FnMut(usize, Range<usize>)) -> Option<usize> {
    let mut count = 0;
    let read = JsonScanner::new(array.as_bytes()).read_array(|scanner| {
        visit(count, skip_value(scanner, array)?);
        count += 1;
        Ok(())
    });
    read.ok().map(|()| count)
}

fn skip_value(scanner: &mut JsonScanner<'_>, text: &str) -> JsonResult<Range<usize>> {
    let first = scanner.peek().ok_or(scanner.error(JsonExpected::Value))?;
    let start = scanner.offset();
    match first {
        // The scanner's own way would decode the string.
        b'"' => scanner.read_raw_string().map(drop)?,
        // And it would convert the number.
        b'0'..=b'9' => {
            let word = &text.as_bytes()[scanner.read_word()];
            if !word.iter().all(|byte| matches!(byte, b'0'..=b'9' | b'.' | b'e' | b'E' | b'+' | b'-')) {
                return Err(scanner.error(JsonExpected::Value));
            }
        }
        _ => scanner.skip_value().map(drop)?,
    }
    Ok(start..scanner.offset())
}

/// Removes the quotes and decodes the escapes. Returns `None` for any value but a valid string.
pub(super) fn decode_string<'t>(value: &'t str, buffer: &'t mut String) -> Option<&'t str> {
    let mut rest = value.strip_prefix('"')?.strip_suffix('"')?;
    buffer.clear();
    while let Some(offset) = memchr::memchr(b'\\', rest.as_bytes()) {
        let (decoded, length) = decode_escape(&rest.as_bytes()[offset..]).ok()?;
        buffer.push_str(&rest[..offset]);
        buffer.push(decoded);
        rest = rest.get(offset + length..)?;
    }
    if buffer.is_empty() {
        return Some(rest);
    }
    buffer.push_str(rest);
    Some(buffer)
}
