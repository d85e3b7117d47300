//! What the operators of a substitution make of a value.

use model::GoRegex;

/// `^` is upper case and `,` lower case: once for the first character, twice for all.
pub fn change_case(value: &str, operator: &str) -> String {
    let end = if operator.len() == 1 { value.ceil_char_boundary(1) } else { value.len() };
    let (changed, rest) = value.split_at(end);
    let changed = if operator.starts_with('^') { changed.to_uppercase() } else { changed.to_lowercase() };
    changed + rest
}

/// Counts in bytes, and from the end if `start` is negative. Returns `None` if an argument is not a number.
pub fn substring(value: &str, start: &str, length: &str) -> Option<String> {
    let start: isize = start.parse().ok()?;
    let start = usize::try_from(start).unwrap_or(value.len().saturating_add_signed(start));
    let length = if length.is_empty() { value.len() } else { length.parse().ok()? };
    let bytes: Vec<u8> = value.bytes().skip(start).take(length).collect();
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

/// `old` is a plain text, not a pattern.
pub fn replace(value: &str, operator: &str, old: &str, new: &str) -> String {
    match operator {
        "/" => value.replacen(old, new, 1),
        "//" => value.replace(old, new),
        "/#" => value.strip_prefix(old).map_or_else(|| value.to_owned(), |rest| format!("{new}{rest}")),
        _ => value.strip_suffix(old).map_or_else(|| value.to_owned(), |rest| format!("{rest}{new}")),
    }
}

/// Removes the shortest or longest start that is not empty and matches. An invalid pattern matches nothing.
pub fn remove_prefix(value: &str, pattern: &str, is_longest: bool) -> String {
    let Some(pattern) = compile_pattern(pattern) else { return value.to_owned() };
    let mut ends = (1..=value.len()).filter(|end| value.get(..*end).is_some_and(|start| pattern.is_match(start)));
    let end = if is_longest { ends.next_back() } else { ends.next() };
    value[end.unwrap_or(0)..].to_owned()
}

/// Promtail reads this pattern backwards, so `[0-9]` is invalid in it.
pub fn remove_suffix(value: &str, pattern: &str, is_longest: bool) -> String {
    let backwards = |text: &str| text.chars().rev().collect::<String>();
    backwards(&remove_prefix(&backwards(value), &backwards(pattern), is_longest))
}

/// A pattern has `*`, `?`, classes such as `[^a-z]`, and `\` before a plain character.
fn compile_pattern(pattern: &str) -> Option<GoRegex> {
    let mut regex = String::from("(?s)");
    let mut is_in_class = false;
    let mut characters = pattern.chars();
    while let Some(character) = characters.next() {
        match (character, is_in_class) {
            ('*', false) => regex.push_str(".*"),
            ('?', false) => regex.push('.'),
            ('^' | '-', true) => regex.push(character),
            ('[', false) | (']', true) => {
                regex.push(character);
                is_in_class = !is_in_class;
            }
            _ => {
                let plain = if character == '\\' { characters.next()? } else { character };
                regex.push_str(&format!("\\x{{{:x}}}", u32::from(plain)));
            }
        }
    }
    GoRegex::anchored(&regex).ok()
}
