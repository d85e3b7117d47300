//! Parses the query parameters and headers of a push of plain lines.

use crate::body::content_encoding;
use crate::error::PushError;
use axum::extract::Query;
use http::{HeaderMap, Uri, header};
use std::collections::BTreeMap;
use wire::lines::{InputCompression, LineOptions, TextCharset};
use wire::loki::is_label_name;
use xxhash_rust::xxh3::xxh3_64;

/// Headers whose value is new for each body and stays the same in its retries. `X-Request-Id` is not one: proxies set
/// it for each attempt.
const BODY_ID_HEADERS: [&str; 2] = ["idempotency-key", "logplex-frame-id"];

const LABELS_HEADER: &str = "x-ouro-labels";
const SUPPORTED_PARAMETERS: &str = "label, time_field, times, time_format, timezone, encoding and detect are supported";

/// The parameters of a push of plain lines.
#[derive(Debug, Clone)]
pub struct LineParameters {
    /// The labels of all lines, as in `{job="cdn"}`.
    pub labels: String,
    pub options: LineOptions,
    pub compression: InputCompression,
    /// Set if the sender gives the body an id.
    pub body_id: Option<u64>,
}

impl LineParameters {
    /// Labels come from parameters, or from a header for senders that cannot change the URL.
    pub fn from_request(uri: &Uri, headers: &HeaderMap) -> Result<LineParameters, PushError> {
        let refuse = |why: String| PushError::InvalidLines { why };
        let Query(parameters) =
            Query::<Vec<(String, String)>>::try_from_uri(uri).map_err(|error| refuse(error.to_string()))?;
        let mut labels = header_labels(headers).map_err(refuse)?;
        let mut options = LineOptions::default();
        if let Some(charset) = stated_charset(headers) {
            options.charset = charset;
        }
        for (name, value) in parameters {
            match name.as_str() {
                "label" => add_label(&mut labels, &value).map_err(refuse)?,
                name if options.set(name, &value).map_err(|error| refuse(error.text))? => {}
                _ => return Err(refuse(format!("unknown parameter {name:?}: {SUPPORTED_PARAMETERS}"))),
            }
        }
        if labels.values().all(String::is_empty) {
            return Err(refuse(format!(
                "lines need a label: ?label=NAME=VALUE, or the header {LABELS_HEADER}: NAME=VALUE"
            )));
        }
        let labels = wire::loki::label_text(labels.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        let body_id = read_body_id(headers);
        Ok(LineParameters { labels, options, compression: declared_compression(headers)?, body_id })
    }
}

fn header_labels(headers: &HeaderMap) -> Result<BTreeMap<String, String>, String> {
    let mut labels = BTreeMap::new();
    for value in headers.get_all(LABELS_HEADER) {
        let text = std::str::from_utf8(value.as_bytes()).map_err(|_| format!("{LABELS_HEADER} is not text"))?;
        let mut pairs = text.split(',').map(str::trim).filter(|pair| !pair.is_empty());
        pairs.try_for_each(|pair| add_label(&mut labels, pair))?;
    }
    Ok(labels)
}

fn add_label(labels: &mut BTreeMap<String, String>, pair: &str) -> Result<(), String> {
    let Some((name, value)) = pair.split_once('=').filter(|(name, _)| is_label_name(name)) else {
        return Err(format!("{pair:?} is not a label, write label=NAME=VALUE"));
    };
    match labels.insert(name.to_owned(), value.to_owned()) {
        Some(_) => Err(format!("the label {name:?} is given twice")),
        None => Ok(()),
    }
}

/// The `charset` of the content type. UTF-8 is ignored and detected instead, because many programs declare it whatever
/// they send.
fn stated_charset(headers: &HeaderMap) -> Option<TextCharset> {
    let value = headers.get(header::CONTENT_TYPE)?.to_str().ok()?;
    let mut parameters = value.split(';').skip(1).filter_map(|parameter| parameter.split_once('='));
    let (_, name) = parameters.find(|(name, _)| name.trim().eq_ignore_ascii_case("charset"))?;
    let charset = TextCharset::from_name(name.trim().trim_matches('"'))?;
    (Some(charset) != TextCharset::from_name("utf-8")).then_some(charset)
}

/// Without `Content-Encoding`, the compression is detected: many senders upload compressed files as they are.
fn declared_compression(headers: &HeaderMap) -> Result<InputCompression, PushError> {
    match content_encoding(headers).as_str() {
        "" | "identity" => Ok(InputCompression::Detect),
        "gzip" | "x-gzip" => Ok(InputCompression::Gzip),
        "zstd" => Ok(InputCompression::Zstd),
        "snappy" | "x-snappy-framed" => Ok(InputCompression::Snappy),
        found => Err(PushError::ContentEncoding { found: found.into(), expected: "gzip, zstd, snappy or nothing" }),
    }
}

/// Returns a hash of the id that the sender gives a body, if any.
fn read_body_id(headers: &HeaderMap) -> Option<u64> {
    let id = BODY_ID_HEADERS.iter().find_map(|name| headers.get(*name).filter(|id| !id.is_empty()))?;
    Some(xxh3_64(id.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderValue;

    use wire::lines::TimeSource;

    fn read(query: &str, header: Option<&str>) -> Result<(String, LineOptions), String> {
        let uri: Uri = format!("/ingest/lines{query}").parse().expect("a path");
        let mut headers = HeaderMap::new();
        if let Some(labels) = header {
            headers.insert(LABELS_HEADER, HeaderValue::from_bytes(labels.as_bytes()).expect("a value"));
        }
        let read = LineParameters::from_request(&uri, &headers).map_err(|error| error.to_string());
        read.map(|parameters| (parameters.labels, parameters.options))
    }

    #[test]
    fn labels_come_from_parameters_and_header() {
        let query = "?time_field=t&timezone=Europe/Berlin&label=b%3Dx%3Dy&label=a=%22%7D%26";
        for (query, header, labels, times) in [
            ("?label=job=cdn", None, r#"{job="cdn"}"#, TimeSource::Detect),
            ("?label=job=cdn&times=arrival", None, r#"{job="cdn"}"#, TimeSource::Arrival),
            ("", Some("job=ä"), r#"{job="ä"}"#, TimeSource::Detect),
            (
                query,
                Some("job=cdn, env=prod,"),
                r#"{a="\"}&", b="x=y", env="prod", job="cdn"}"#,
                TimeSource::Field("t".into()),
            ),
        ] {
            let (found, options) = read(query, header).expect(query);
            assert_eq!((found.as_str(), options.times), (labels, times));
        }
        for (query, header, word) in [
            ("", None, "need a label"),
            ("?label=a=", None, "need a label"),
            ("?label=a", None, "\"a\" is not a label"),
            ("?label=a-b=c", None, "is not a label"),
            ("?label=%7Ba=c", None, "is not a label"),
            ("?label=1=c", None, "is not a label"),
            ("?label==c", None, "is not a label"),
            ("?label=a=b&label=a=c", None, "\"a\" is given twice"),
            ("?label=a=b", Some("a=c"), "\"a\" is given twice"),
            ("?label=a=b&tiem_field=t", None, "unknown parameter \"tiem_field\""),
            ("", Some("nothing"), "\"nothing\" is not a label"),
            ("?label=a=b&timezone=Mars", None, "unknown time zone \"Mars\""),
            ("?label=a=b&encoding=x", None, "unknown encoding \"x\""),
            ("?label=a=b&times=x", None, "detect or arrival"),
            ("?label=a=b&detect=x", None, "traces,syslog,arrays"),
        ] {
            let error = read(query, header).expect_err("refused");
            assert!(error.contains(word), "{query}: {word:?} is not in {error:?}");
        }
    }

    #[test]
    fn a_declared_charset_other_than_utf8_is_used() {
        let stated = |content_type: &'static str| {
            let headers = HeaderMap::from_iter([(header::CONTENT_TYPE, HeaderValue::from_static(content_type))]);
            stated_charset(&headers)
        };
        assert_eq!(stated("text/plain; charset=\"Windows-1251\""), TextCharset::from_name("windows-1251"));
        for other in ["text/plain", "text/plain; charset=utf-8", "text/plain; charset=x", "application/json;x"] {
            assert_eq!(stated(other), None, "{other}");
        }
    }

    proptest::proptest! {
        #[test]
        fn any_query_is_read_or_refused(query in "[!-~&&[^#]]{0,60}", header in "\\PC{0,30}") {
            let Ok(uri) = format!("/ingest/lines?label={query}").parse::<Uri>() else { return Ok(()) };
            let mut headers = HeaderMap::new();
            headers.extend(HeaderValue::from_bytes(header.as_bytes()).ok().map(|v| (Some(http::HeaderName::from_static(LABELS_HEADER)), v)));
            if let Ok(lines) = LineParameters::from_request(&uri, &headers) {
                proptest::prop_assert!(wire::loki::parse_labels(&lines.labels).is_ok_and(|labels| !labels.is_empty()));
            }
        }
    }
}
