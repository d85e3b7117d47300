//! Translates arbitrary bytes as Zipkin's JSON. The result must be a request whose size is in proportion.

use spans::SpanBatch;
use wire::conversion_limit::ConversionLimit;

pub const SEEDS: &[&[u8]] =
    &[br#"[{"traceId":"0123456789abcdef","id":"0123456789abcdef","name":"a","tags":{"b":"c"}}]"#];

pub fn run(json: &[u8]) {
    if let Ok(translated) = spans::requests::zipkin::translate(json, 1, &ConversionLimit::unlimited()) {
        assert!(translated.body.len() <= 8 * json.len());
        SpanBatch::table_of(&translated.body).expect("the request is well-formed");
    }
}
