//! Lists of series, label names and label values.

use crate::api::prometheus::request::{PreparedQuery, PrometheusRequest, parse_limit, write_limited_list};
use crate::api::request_params::{self, parse_metadata_range, parse_selectors};
use crate::error::QueryError;
use crate::execution::answer_size;
use encoding::json_string::max_string_bytes;
use eval::json;
use eval::value::QueryAnnotations;
use std::sync::Arc;

pub fn labels(request: &PrometheusRequest) -> PreparedQuery {
    list_values(request, String::new())
}

/// An empty `name` lists the names of labels.
fn list_values(request: &PrometheusRequest, name: String) -> PreparedQuery {
    let range = parse_metadata_range(&request.params)?;
    let selectors = parse_selectors(&request.params)?;
    let limit = request.params.get_parsed("limit", parse_limit)?;

    Ok(Arc::new(move |context| {
        let values = context.metrics.label_values(&name, &selectors, range)?;
        context.reserve_answer(values.iter().map(|value| max_string_bytes(value)).sum())?;
        Ok(write_limited_list(values.iter().map(|value| &**value), limit))
    }))
}

pub fn label_values(request: &PrometheusRequest) -> PreparedQuery {
    let name = unescape_label_name(&request.path_name);
    let work = list_values(request, name.clone())?;
    if name.is_empty() { Err(QueryError::bad_input("invalid label name: \"\"")) } else { Ok(work) }
}

pub fn series(request: &PrometheusRequest) -> PreparedQuery {
    let range = parse_metadata_range(&request.params)?;
    let selectors = parse_selectors(&request.params)?;
    if selectors.is_empty() {
        return Err(QueryError::bad_input("no match[] parameter provided"));
    }
    let limit = request.params.get_parsed("limit", parse_limit)?.filter(|l| *l > 0).unwrap_or(usize::MAX);

    Ok(Arc::new(move |context| {
        let found = request_params::sort_label_sets(context.metrics.matching_series(&selectors, range)?);
        context.reserve_answer(found.iter().take(limit).map(answer_size::labels_bytes).sum())?;
        let mut out = String::new();
        let mut warnings = QueryAnnotations::default();
        json::write_list(&mut out, found.iter().take(limit), json::write_labels);
        if found.len() > limit {
            warnings.add_warning("results truncated due to limit".into());
        }
        Ok((out, warnings))
    }))
}

/// Decodes a label name from a path. After the prefix `U__`, `_HEX_` is the character with that code and `__` is an
/// underscore. Like Prometheus, returns a name that is not escaped correctly unchanged.
fn unescape_label_name(name: &str) -> String {
    name.strip_prefix("U__").and_then(decode_escapes).unwrap_or_else(|| name.to_owned())
}

fn decode_escapes(escaped: &str) -> Option<String> {
    let mut out = String::new();
    let mut rest = escaped;
    while let Some(at) = rest.find('_') {
        out.push_str(&rest[..at]);
        rest = &rest[at + 1..];
        if let Some(after) = rest.strip_prefix('_') {
            out.push('_');
            rest = after;
            continue;
        }
        let (code, after) = rest.split_once('_')?;
        if code.len() > 6 || !code.bytes().all(|b| b.is_ascii_hexdigit()) {
            return None;
        }
        out.push(char::from_u32(u32::from_str_radix(code, 16).ok()?)?);
        rest = after;
    }
    out.push_str(rest);
    Some(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escaped_label_names_are_decoded() {
        for (name, want) in [
            ("job", "job"),
            ("U__http_2e_status", "http.status"),
            ("U__a__b", "a_b"),
            ("U__label_2e_with__dots", "label.with_dots"),
            ("U___1F600_", "\u{1F600}"),
            ("U__a_b", "U__a_b"),
            ("U__a_zz_", "U__a_zz_"),
            ("U__a_D800_", "U__a_D800_"),
            ("U__a_FFFFFFFF_", "U__a_FFFFFFFF_"),
            ("U__", ""),
        ] {
            assert_eq!(unescape_label_name(name), want, "{name}");
        }
    }
}
