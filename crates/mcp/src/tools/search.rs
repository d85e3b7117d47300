//! The tool `search`.

use super::lines::list_lines;
use crate::call::ToolCall;
use crate::error::ToolError;

const SCOPE_NOTE: &str = "Streams without service_name, if any, are not searched; `query` can select them.";

/// A line must match one of the alternatives, or none if they are excluded.
struct SearchCondition {
    alternatives: Vec<String>,
    is_excluded: bool,
    has_field: bool,
}

pub async fn search_lines(call: &ToolCall) -> Result<String, ToolError> {
    let conditions = parse_conditions(call.arguments.get("text").unwrap_or_default())?;
    let note = if call.arguments.get("application").is_none() { Some(SCOPE_NOTE) } else { None };
    list_lines(call, &(call.stream_selector() + &format_stages(&conditions)), note).await
}

fn parse_conditions(text: &str) -> Result<Vec<SearchCondition>, ToolError> {
    let mut conditions: Vec<SearchCondition> = Vec::new();
    let mut follows_or = false;
    let mut first_operator = None;
    let mut rest = text.trim();
    while !rest.is_empty() {
        // NOT is no operator, because of messages such as NOT NULL and NOT FOUND.
        if let Some((operator @ ("OR" | "AND"), after)) = rest.split_once(char::is_whitespace) {
            if *first_operator.get_or_insert(operator) != operator {
                return Err(ToolError::Invalid(
                    "AND with OR is ambiguous. `a b OR c` means a and (b or c).".to_owned(),
                ));
            }
            follows_or = operator == "OR";
            rest = after.trim_start();
            continue;
        }

        let (condition, after) = parse_term(rest);
        rest = after.trim_start();
        if follows_or && let Some(previous) = conditions.last_mut() {
            if previous.is_excluded || condition.is_excluded {
                return Err(ToolError::Invalid("OR cannot join an excluded word. Search twice.".to_owned()));
            }
            previous.alternatives.extend(condition.alternatives);
        } else if !condition.alternatives.is_empty() {
            conditions.push(condition);
        }
        follows_or = false;
    }
    Ok(conditions)
}

/// Reads a word, a field or a literal phrase. Also returns the text after it.
fn parse_term(mut text: &str) -> (SearchCondition, &str) {
    let mut condition = SearchCondition { alternatives: Vec::new(), is_excluded: false, has_field: false };

    // `--flag`, `->` and `-5` are words.
    if let Some(excluded) = text.strip_prefix('-')
        && excluded.starts_with(|first: char| first.is_alphabetic() || matches!(first, '"' | '/'))
    {
        condition.is_excluded = true;
        text = excluded;
    }

    let (term, after) = if let Some(quoted) = text.strip_prefix('"') {
        let (phrase, after) = quoted.split_once('"').unwrap_or((quoted, ""));
        (phrase.to_owned(), after)
    } else {
        let (word, after) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        if let Some(comparison) = parse_field(word) {
            condition.has_field = true;
            condition.alternatives.push(comparison);
        }
        (word.trim_matches('*').replace('*', "<_>"), after)
    };

    // What resembles a field may be plain text, such as `db:5432`.
    if !term.is_empty() && !condition.alternatives.contains(&term) {
        condition.alternatives.push(term);
    }
    (condition, after)
}

/// Returns `name:value` or `name=value` as a comparison of the stage `where`.
fn parse_field(word: &str) -> Option<String> {
    let (name, value) = word.split_once([':', '='])?;
    let value = value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(value);
    let is_name =
        name.starts_with(char::is_alphabetic) && name.chars().all(|c| c.is_alphanumeric() || "_.".contains(c));
    if !is_name || value.is_empty() || value.starts_with([':', '=', '"']) || value.starts_with("//") {
        return None;
    }
    Some(format!("{name}={}", value.replace('*', "<_>")))
}

fn format_stages(conditions: &[SearchCondition]) -> String {
    let mut terms = String::new();
    let mut filters = String::new();
    for condition in conditions {
        let sign = if condition.is_excluded { "-" } else { "" };
        let quoted: Vec<_> = condition.alternatives.iter().map(|text| model::quoted(text)).collect();
        match quoted.as_slice() {
            [term] if !condition.has_field => terms += &format!(" {sign}{term}"),
            _ => filters += &format!(" | where {sign}{}", quoted.join(" or ")),
        }
    }
    if terms.is_empty() { filters } else { format!(" | search{terms}{filters}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_becomes_stages() {
        for (text, want) in [
            (r#" a  "b c" -d -"e f"#, r#" | search "a" "b c" -"d" -"e f""#),
            ("--flag - -5", r#" | search "--flag" "-" "-5""#),
            (r#"a"|b\"#, r#" | search "a\"|b\\""#),
            (r#""" *"#, ""),
            ("a OR b c*d*", r#" | search "c<_>d" | where "a" or "b""#),
            ("a=1 -b:2", r#" | where "a=1" | where -"b=2" or "b:2""#),
            (r#""a=* OR b" http://c d:"#, r#" | search "a=* OR b" "http://c" "d:""#),
        ] {
            assert_eq!(format_stages(&parse_conditions(text).unwrap()), want);
            logql::parse(&format!(r#"{{a="b"}}{want}"#)).unwrap();
        }
        assert!(parse_conditions("a OR -b").is_err());
        assert!(parse_conditions("a AND b OR c").is_err());
    }
}
