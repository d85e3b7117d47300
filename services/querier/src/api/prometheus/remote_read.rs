//! Prometheus remote read (`prometheus.ReadRequest`, compressed with snappy). Answers with samples or with chunks, as
//! the client prefers.
//!
//! Formats: Prometheus' `prompb/remote.proto` and `prompb/types.proto`.

mod chunk_stream;
mod read_query;
mod samples;

use crate::api::api_request::ApiRequest;
use crate::api::loki::request::failure;
use crate::api::prometheus::remote_read::read_query::RemoteReadQuery;
use crate::error::QueryError;
use crate::execution::QueryOptions;
use crate::execution::query_context::QueryContext;
use crate::execution::request_scope::parse_in_scope;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use encoding::error::DecodeError;
use encoding::protobuf::ProtobufFields;
use encoding::snappy;
use model::{MatchOp, Matcher, RegexBudget, TimeRange};
use std::sync::Arc;

/// The maximum size of a request after decompression.
const MAX_REQUEST_BYTES: usize = 1 << 20;
/// The maximum number of queries in a request.
const MAX_QUERIES: usize = 100;
const MAX_MATCHERS: usize = 500;

/// `prometheus.ReadRequest.ResponseType`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ResponseType {
    Samples,
    Chunks,
}

/// Handles a request. As in Prometheus, errors are plain text, and a query over its limits is a bad request.
pub async fn remote_read(request: ApiRequest) -> Response {
    answer_request(&request).await.unwrap_or_else(|error| failure(&error))
}

async fn answer_request(request: &ApiRequest) -> Result<Response, QueryError> {
    let refused = |e: DecodeError| QueryError::new(e.reason(), format!("remote read: {e}"));
    let message = snappy::decompress(&request.body, MAX_REQUEST_BYTES).map_err(refused)?;
    let (queries, kind) = parse_in_scope(message.len(), |regexes| decode_request(&message, regexes))?;
    let admitted = request.admit_tenants()?;
    // The response has no place for warnings, so it must be complete.
    let options =
        QueryOptions { require_complete: true, no_retry: kind == ResponseType::Chunks, ..QueryOptions::default() };
    if kind == ResponseType::Chunks {
        let body = chunk_stream::stream_body(request.querier.clone(), admitted, options, queries).await?;
        return Ok(([(header::CONTENT_TYPE, chunk_stream::CHUNKED_READ_TYPE)], body).into_response());
    }
    let work = move |context: &QueryContext| samples::answer_samples(context, &queries);
    let (body, _) = request.querier.executor().run_query(admitted, options, Arc::new(work)).await?;
    let headers = [(header::CONTENT_TYPE, "application/x-protobuf"), (header::CONTENT_ENCODING, "snappy")];
    Ok((headers, body).into_response())
}

/// Returns the queries and the first response type that the client accepts and this server supports.
fn decode_request(
    request: &[u8],
    regexes: &mut RegexBudget,
) -> Result<(Vec<RemoteReadQuery>, ResponseType), QueryError> {
    let mut queries = Vec::new();
    let mut kinds = Vec::new();
    for field in ProtobufFields::new(request) {
        let field = field.map_err(invalid)?;
        if field.number == 1 {
            if queries.len() == MAX_QUERIES {
                return Err(invalid(format!("more than {MAX_QUERIES} queries in a request")));
            }
            queries.push(decode_query(field.message().map_err(invalid)?, regexes)?);
        }
        if field.number == 2 {
            let mut add = |kind: u64| {
                kinds.extend(match kind {
                    0 => Some(ResponseType::Samples),
                    1 => Some(ResponseType::Chunks),
                    _ => None,
                });
                Ok(())
            };
            field.varints(&mut add).map_err(invalid)?;
        }
    }
    Ok((queries, kinds.first().copied().unwrap_or(ResponseType::Samples)))
}

fn decode_query(fields: ProtobufFields<'_>, regexes: &mut RegexBudget) -> Result<RemoteReadQuery, QueryError> {
    let mut query = RemoteReadQuery { range: TimeRange::new(0, 0), matchers: Vec::new() };
    for field in fields {
        let field = field.map_err(invalid)?;
        match field.number {
            1 => query.range.min = field.int().map_err(invalid)?,
            2 => query.range.max = field.int().map_err(invalid)?,
            3 if query.matchers.len() == MAX_MATCHERS => {
                return Err(invalid(format!("more than {MAX_MATCHERS} matchers in a query")));
            }
            3 => query.matchers.push(decode_matcher(field.message().map_err(invalid)?, regexes)?),
            _ => {}
        }
    }
    Ok(query)
}

fn decode_matcher(fields: ProtobufFields<'_>, regexes: &mut RegexBudget) -> Result<Matcher, QueryError> {
    let mut op = MatchOp::Equal;
    let mut name = "";
    let mut value = "";
    for field in fields {
        let field = field.map_err(invalid)?;
        match field.number {
            1 => {
                op = match field.varint().map_err(invalid)? {
                    0 => MatchOp::Equal,
                    1 => MatchOp::NotEqual,
                    2 => MatchOp::Regex,
                    3 => MatchOp::NotRegex,
                    other => return Err(invalid(format!("unknown matcher type {other}"))),
                }
            }
            2 => name = field.text().map_err(invalid)?,
            3 => value = field.text().map_err(invalid)?,
            _ => {}
        }
    }
    Matcher::with_budget(name.to_owned(), op, value.to_owned(), regexes).map_err(invalid)
}

fn invalid(why: impl std::fmt::Display) -> QueryError {
    QueryError::bad_input(format!("remote read: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(request: &[u8]) -> Result<(Vec<RemoteReadQuery>, ResponseType), QueryError> {
        decode_request(request, &mut RegexBudget::default())
    }
    use encoding::protobuf::{put_bytes, put_uint};

    fn encode_test_matcher(kind: u64, name: &str, value: &str) -> Vec<u8> {
        let mut out = Vec::new();
        put_uint(&mut out, 1, kind);
        put_bytes(&mut out, 2, name.as_bytes());
        put_bytes(&mut out, 3, value.as_bytes());
        out
    }

    fn encode_test_request(matchers: &[Vec<u8>]) -> Vec<u8> {
        let mut query = Vec::new();
        let mut out = Vec::new();
        put_uint(&mut query, 1, -5i64 as u64);
        put_uint(&mut query, 2, 1000);
        matchers.iter().for_each(|matcher| put_bytes(&mut query, 3, matcher));
        put_bytes(&mut out, 1, &query);
        out
    }

    #[test]
    fn requests_are_decoded() {
        let read = decode(&encode_test_request(&[
            encode_test_matcher(0, "__name__", "up"),
            encode_test_matcher(3, "job", "a.*"),
        ]))
        .expect("a request");
        let not = Matcher::new("job", MatchOp::NotRegex, "a.*").expect("a matcher");
        let want =
            RemoteReadQuery { range: TimeRange::new(-5, 1000), matchers: vec![Matcher::equal("__name__", "up"), not] };
        assert_eq!(read, (vec![want], ResponseType::Samples));
        assert_eq!(decode(b""), Ok((Vec::new(), ResponseType::Samples)));
        // The types may be packed or not. Unknown ones are skipped.
        for (bytes, kind) in [
            (&[0x10, 1][..], ResponseType::Chunks),
            (&[0x10, 0, 0x10, 1], ResponseType::Samples),
            (&[0x12, 2, 1, 0], ResponseType::Chunks),
            (&[0x12, 2, 9, 1], ResponseType::Chunks),
            (&[0x10, 9], ResponseType::Samples),
        ] {
            assert_eq!(decode(bytes), Ok((Vec::new(), kind)), "{bytes:?}");
        }
    }

    #[test]
    fn bad_requests_are_refused() {
        for (bytes, word) in [
            (encode_test_request(&[encode_test_matcher(4, "a", "b")]), "matcher type 4"),
            (encode_test_request(&[encode_test_matcher(2, "a", "(")]), "missing closing )"),
            (encode_test_request(&[vec![0x0a, 9]]), "too early"),
            (vec![0x0a], "too early"),
            (encode_test_request(&[]).repeat(MAX_QUERIES + 1), "more than 100 queries"),
        ] {
            let error = decode(&bytes).expect_err("refused");
            assert!(error.text.contains(word), "{}", error.text);
        }
    }
}
