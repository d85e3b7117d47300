//! Removes the values from database statements. This is no parser: it must cope with any dialect, and with texts that
//! are cut off or not SQL at all.

/// Statements that agree up to this length count as one. The condition often follows a long list of columns.
const MAX_STATEMENT_BYTES: usize = 4096;

/// Replaces literals and placeholders by `?` and lists of them by one, and drops comments and repeated white space.
pub fn normalize_statement(statement: &str) -> String {
    let mut out = String::new();
    let mut rest = statement.trim();
    while let Some(first) = rest.chars().next().filter(|_| out.len() < MAX_STATEMENT_BYTES) {
        let len = if let Some(len) = value_len(rest) {
            push_value(&mut out);
            len
        } else if let Some(len) = blank_len(rest) {
            if !out.is_empty() && !out.ends_with(' ') {
                out.push(' ');
            }
            len
        } else {
            let len = name_len(rest).max(first.len_utf8());
            out.push_str(&rest[..rest.floor_char_boundary(len.min(MAX_STATEMENT_BYTES))]);
            len
        };
        rest = &rest[len..];
    }
    out.truncate(out.trim_end().len());
    out
}

fn push_value(out: &mut String) {
    match out.trim_end().strip_suffix("?,") {
        Some(before) => out.truncate(before.len() + 1),
        None => out.push('?'),
    }
}

fn is_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

fn len_while(text: &str, accepts: impl Fn(char) -> bool) -> usize {
    text.find(|character| !accepts(character)).unwrap_or(text.len())
}

/// Returns the length up to and including `end`, which is looked for from `start`, or that of the whole text.
fn len_through(text: &str, start: usize, end: &str) -> usize {
    text[start..].find(end).map_or(text.len(), |position| start + position + end.len())
}

/// Returns the length of the literal or placeholder with which a text begins.
fn value_len(text: &str) -> Option<usize> {
    match text.as_bytes() {
        [b'\'', ..] => Some(quoted_len(text)),
        [b'0'..=b'9', ..] => Some(len_while(text, |character| is_word(character) || character == '.')),
        [b'$', b'0'..=b'9', ..] => Some(1 + len_while(&text[1..], is_word)),
        [b'%', b's', ..] => Some(2),
        [b'%', b'(', ..] => Some(len_through(text, 2, ")s")),
        [b'?', ..] => Some(1),
        _ => None,
    }
}

/// Two quotes within a literal stand for one.
fn quoted_len(text: &str) -> usize {
    let mut len = 0;
    while text[len..].starts_with('\'') {
        len = len_through(text, len + 1, "'");
    }
    len
}

/// Returns the length of the white space or comment with which a text begins. Comments often have the id of the span.
fn blank_len(text: &str) -> Option<usize> {
    match text.as_bytes() {
        [b'/', b'*', ..] => Some(len_through(text, 2, "*/")),
        [b'-', b'-', ..] => Some(len_through(text, 2, "\n")),
        _ => Some(len_while(text, char::is_whitespace)).filter(|len| *len > 0),
    }
}

/// Digits in a name are no value.
fn name_len(text: &str) -> usize {
    match text.as_bytes() {
        [b'"' | b'`', ..] => len_through(text, 1, &text[..1]),
        _ => len_while(text, is_word),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn values_are_removed() {
        for (statement, want) in [
            (r#"SELECT "t1"."2" FROM t1 WHERE id = %s LIMIT 21"#, r#"SELECT "t1"."2" FROM t1 WHERE id = ? LIMIT ?"#),
            ("select a\n  from b where c in (1, 2.5,'x') and d=$12", "select a from b where c in (?) and d=?"),
            ("UPDATE a SET b = 'it''s', c = %(c)s /*traceparent='00-1'*/", "UPDATE a SET b = ?, c = ?"),
            ("-- who\nGET user:4711", "GET user:?"),
            ("SELECT 'cut off", "SELECT ?"),
        ] {
            assert_eq!(normalize_statement(statement), want);
        }
        assert_eq!(normalize_statement(&"é".repeat(MAX_STATEMENT_BYTES)).len(), MAX_STATEMENT_BYTES);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn no_text_grows(statement in "[-'\"`/*%($)s?,1é€ \n]{0,16}") {
            prop_assert!(normalize_statement(&statement).len() <= statement.len());
        }
    }
}
