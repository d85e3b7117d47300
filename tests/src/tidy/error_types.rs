//! Finds public signatures whose error is a string.
//!
//! The compiler holds the other half of the rule: no other crate can call what is `pub(crate)`. Implementations of
//! `FromStr` and `TryFrom` are not checked, since serde and clap only print their errors.

const PUBLIC_ITEMS: [&str; 4] = ["pub fn ", "pub async fn ", "pub const fn ", "pub type "];
const TRAIT_METHODS: [&str; 2] = ["    fn ", "    async fn "];

/// Returns the first lines of such functions, aliases and methods of traits, counted from 1.
pub fn find_string_errors(text: &str) -> Vec<usize> {
    let lines: Vec<&str> = text.lines().collect();
    let mut found = Vec::new();
    let mut is_in_trait = false;
    for (at, line) in lines.iter().enumerate() {
        is_in_trait = (line.starts_with("pub trait ") && !line.ends_with('}')) || (is_in_trait && *line != "}");
        let is_method = is_in_trait && TRAIT_METHODS.iter().any(|start| line.starts_with(start));
        if is_method || PUBLIC_ITEMS.iter().any(|start| line.trim_start().starts_with(start)) {
            let more = lines[at..].iter().position(|line| line.ends_with(['{', '}', ';'])).unwrap_or(0);
            let signature = lines[at..=at + more].concat().replace("->", "");
            if signature.match_indices("Result<").any(|(start, _)| has_string_error(&signature[start..])) {
                found.push(at + 1);
            }
        }
    }
    found
}

/// `result` begins with `Result<`.
fn has_string_error(result: &str) -> bool {
    let mut depth = 0;
    let closes_result = |c: char| {
        depth += i32::from(c == '<') - i32::from(c == '>');
        c == '>' && depth == 0
    };
    let error =
        result.split_once(closes_result).and_then(|(types, _)| types.trim_end_matches([' ', ',']).rsplit_once(','));
    error.is_some_and(|(_, error)| matches!(error.rsplit([' ', '&']).next(), Some("String" | "str")))
}
