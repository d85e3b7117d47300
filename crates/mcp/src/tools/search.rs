//! The tool `search`.

use super::lines::list_lines;
use crate::call::ToolCall;
use crate::error::ToolError;

pub async fn search_lines(call: &ToolCall) -> Result<String, ToolError> {
    let terms = quote_terms(call.arguments.get("text").unwrap_or_default());
    if terms.is_empty() {
        return Err(ToolError::Invalid("`text` needs a word to search for.".to_owned()));
    }
    let selector = call.application_selector().unwrap_or_else(|| r#"{service_name=~".+"}"#.to_owned());
    list_lines(call, &format!("{selector} | search {}", terms.join(" "))).await
}

/// Returns words and phrases as the terms of LogQL's stage `search`.
fn quote_terms(text: &str) -> Vec<String> {
    let mut terms = Vec::new();
    let mut rest = text.trim();
    while !rest.is_empty() {
        // `--flag`, `->` and `-5` are words.
        let mut sign = "";
        if let Some(excluded) = rest.strip_prefix('-')
            && excluded.starts_with(|first: char| first.is_alphabetic() || matches!(first, '"' | '/'))
        {
            sign = "-";
            rest = excluded;
        }

        let (term, after) = match rest.strip_prefix('"') {
            Some(phrase) => phrase.split_once('"').unwrap_or((phrase, "")),
            None => rest.split_once(char::is_whitespace).unwrap_or((rest, "")),
        };
        if !term.is_empty() {
            terms.push(format!("{sign}{}", model::quoted(term)));
        }
        rest = after.trim_start();
    }
    terms
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_and_phrases_become_terms() {
        for (text, want) in [
            (r#" a  "b c" -d -"e f"#, r#""a" "b c" -"d" -"e f""#),
            ("--flag - -5", r#""--flag" "-" "-5""#),
            (r#"a"|b\"#, r#""a\"|b\\""#),
            (r#""""#, ""),
        ] {
            assert_eq!(quote_terms(text).join(" "), want);
        }
    }
}
