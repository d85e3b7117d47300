//! Finds the queries in a dashboard's JSON, of any format, without parsing or changing the rest.

use crate::error::DashboardError;
use bytes::Bytes;
use serde_json::Deserializer;
use std::borrow::Cow;
use std::ops::Range;

/// Within a string, its quotes would be escaped.
const QUERY_KEY: &str = "\"expr\"";

/// Adds the parentheses with which the queries of a stored dashboard keep their meaning.
pub fn disambiguate_queries(json: Bytes) -> Bytes {
    let mut edited = Vec::new();
    let mut copied = 0;
    for (bytes, query) in find_queries(&json) {
        if let Cow::Owned(query) = logql::disambiguate(&query)
            && bytes.start >= copied
        {
            edited.extend_from_slice(&json[copied..bytes.start]);
            edited.extend(serde_json::Value::from(query).to_string().bytes());
            copied = bytes.end;
        }
    }
    if copied == 0 {
        return json;
    }
    edited.extend_from_slice(&json[copied..]);
    edited.into()
}

pub fn check_queries(json: &[u8]) -> Result<(), DashboardError> {
    Ok(find_queries(json).try_for_each(|(_, query)| logql::check_unambiguous(&query))?)
}

/// Returns each query with the place of its string.
fn find_queries(json: &[u8]) -> impl Iterator<Item = (Range<usize>, String)> {
    let text = std::str::from_utf8(json).unwrap_or_default();
    text.match_indices(QUERY_KEY).filter_map(move |(at, _)| {
        let value = text[at + QUERY_KEY.len()..].trim_start().strip_prefix(':')?.trim_start();
        let mut strings = Deserializer::from_str(value).into_iter::<String>();
        let query = strings.next()?.ok()?;
        let start = text.len() - value.len();
        Some((start..start + strings.byte_offset(), query))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ambiguous_query_is_refused_and_a_stored_one_keeps_its_meaning() {
        let dashboard = |condition: &str| {
            let query = format!(r#""{{a=\"$a\"}} | where \"{condition}\"""#);
            format!(
                r#"{{"title": "expr", "panels": [{{"expr": 1}}, {{"expr" : {query}}}, {{"expr":{query}}}], "n": 1.0}}"#
            )
        };
        let stored = dashboard("a=1 b=1 OR c=1");
        assert!(check_queries(stored.as_bytes()).is_err());

        let read = disambiguate_queries(stored.into());
        assert_eq!(read, dashboard("a=1 (b=1 OR c=1)"));
        assert!(check_queries(&read).is_ok());
    }
}
