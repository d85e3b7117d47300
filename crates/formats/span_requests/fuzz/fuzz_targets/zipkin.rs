//! Translates arbitrary bytes as Zipkin's JSON. The result must be a request whose size is in proportion.
#![no_main]

use libfuzzer_sys::fuzz_target;
use spans::SpanBatch;
use wire::conversion_limit::ConversionLimit;

fuzz_target!(|json: &[u8]| {
    if let Ok(translated) = spans::requests::zipkin::translate(json, 1, &ConversionLimit::unlimited()) {
        assert!(translated.body.len() <= 8 * json.len());
        SpanBatch::table_of(&translated.body).expect("the request is well-formed");
    }
});
