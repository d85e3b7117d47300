//! Requests are translated, and bad ones are refused.

use encoding::protobuf::{put_bytes, put_message, put_uint};
use ouro_spans::api::grpc::{TempoCallKind, frame_response, read_frame};
use ouro_spans::api::tag_search::{DurationBounds, SearchTags, jaeger_query, parse_logfmt_tags, tempo_query};
use ouro_spans::api::tempo::{TempoEmptyStats, TempoTagValues};
use ouro_spans::api::{Message, parse_trace_id};
use proptest::prelude::*;

#[test]
fn trace_ids_are_hexadecimal_or_base64() {
    for (text, want) in [
        ("0aB", Some(0xab)),
        ("AAAAAAAAAAAAAAAAAAD//w==", Some(0xffff)),
        ("AAAAAAAAAAAAAAAAAAD__w==", Some(0xffff)),
        ("AAAAAAAAAAE=", Some(1)),
        ("AQ==", None),
        ("latest", None),
        ("", None),
        (&"1".repeat(33), None),
    ] {
        assert_eq!(parse_trace_id(text).ok().map(|id| id.0), want, "{text}");
    }
}

#[test]
fn tags_become_traceql() {
    for (tags, want) in [
        ("", Some("{  }")),
        ("name=a.b", Some(r#"{ name =~ "(?is).*a\\.b.*" }"#)),
        (r#" a\b="x \"y\"" c "#, Some(r#"{ (."a\\b" =~ "(?is).*x \"y\".*") } && { ."c" != nil }"#)),
        ("code=-1.5", Some(r#"{ (."code" =~ "(?is).*-1\\.5.*" || ."code" = -1.5) }"#)),
        ("ip=1.2.3", Some(r#"{ (."ip" =~ "(?is).*1\\.2\\.3.*") }"#)),
        ("error=true", Some(r#"{ (."error" =~ "(?is).*true.*" || ."error" = true || status = error) }"#)),
        ("status.code=2", Some("{ status = error }")),
        ("status=}", Some("{ false }")),
        ("a=1 a=2", None),
        ("a=\"open", None),
        ("\"a b\"=c", None),
        ("=c", None),
        (&(0..33).map(|number| format!("k{number} ")).collect::<String>(), None),
    ] {
        let query = parse_logfmt_tags(tags).and_then(|tags| tempo_query(&tags, DurationBounds::default()));
        assert_eq!(query.ok().as_deref(), want, "{tags}");
    }
}

#[test]
fn durations_are_of_traces_for_tempo_and_of_spans_for_jaeger() {
    let bounds = DurationBounds { min: Some(5), max: None };
    assert_eq!(tempo_query(&SearchTags::new(), bounds).expect("a query"), "{ traceDuration >= 5ns }");
    let tags = parse_logfmt_tags("span.kind=client db=a").expect("tags");
    assert_eq!(
        jaeger_query("web", Some("GET \"/\""), &tags, bounds).expect("a query"),
        r#"{ resource.service.name = "web" && name = "GET \"/\"" && (."db" = "a") && kind = client && duration >= 5ns }"#
    );
}

#[test]
fn the_tag_event_of_jaeger_is_the_name_of_an_event() {
    let tags = parse_logfmt_tags("event=exception").expect("tags");
    assert_eq!(
        jaeger_query("web", None, &tags, DurationBounds::default()).expect("a query"),
        r#"{ resource.service.name = "web" && (event:name = "exception" || .event = "exception") }"#
    );
}

fn check_call(kind: TempoCallKind, texts: &[(u32, &str)], numbers: &[(u32, u64)], want: &str) {
    let mut message = Vec::new();
    texts.iter().for_each(|(field, text)| put_bytes(&mut message, *field, text.as_bytes()));
    numbers.iter().for_each(|(field, number)| put_uint(&mut message, *field, *number));
    let params = kind.decode_params(&message).expect("a call");
    assert_eq!(params.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("&"), want);
}

#[test]
fn calls_become_parameters() {
    use TempoCallKind::{Metrics, Search, TagNames, TagValues};
    check_call(Search, &[], &[(4, 1), (5, 0)], "limit=1");
    check_call(
        Search,
        &[(8, "{}")],
        &[(2, 7), (5, 10), (6, 20), (9, 4)],
        "q={}&minDuration=7ms&start=10&end=20&spss=4",
    );
    check_call(TagNames, &[(1, "span"), (2, "{}")], &[(3, 1), (4, 2), (5, 3)], "scope=span&q={}&start=1&end=2&limit=3");
    check_call(TagValues, &[(1, ".a")], &[(4, 1), (5, 2), (6, 3)], "tag=.a&start=1&end=2&limit=3");
    check_call(Metrics, &[(1, "q")], &[(2, 5), (4, 9), (16, 2)], "q=q&start=00000000005&step=9ns&exemplars=2");
    let mut with_tag = Vec::new();
    put_message(&mut with_tag, 1, |entry| [1, 2].into_iter().for_each(|field| put_bytes(entry, field, b"a")));
    assert_eq!(Search.decode_params(&with_tag).expect("a call"), [("tags".to_owned(), "a=\"a\"".to_owned())]);
}

fn frame(flag: u8, message: &[u8]) -> Vec<u8> {
    [&[flag][..], &(message.len() as u32).to_be_bytes(), message].concat()
}

#[test]
fn a_request_is_one_message_of_limited_size() {
    let large = vec![0; 300 << 10];
    for (body, encoding, want) in [
        (frame(0, b"abc"), "gzip", Ok(&b"abc"[..])),
        (frame(1, &encoding::gzip::compress(b"abc")), "gzip", Ok(&b"abc"[..])),
        (frame(1, b"abc"), "brotli", Err("unsupported")),
        (frame(2, b"abc"), "", Err("gRPC message")),
        (frame(0, b"abc").repeat(2), "", Err("gRPC message")),
        (Vec::new(), "", Err("gRPC message")),
        (frame(0, &large), "", Err("limit")),
        (frame(1, &encoding::gzip::compress(&large)), "gzip", Err("invalid message")),
    ] {
        match (read_frame(&body, encoding), want) {
            (Ok(message), Ok(want)) => assert_eq!(message, want),
            (Err(error), Err(word)) => assert!(error.to_string().contains(word), "{error}"),
            (got, _) => panic!("{:?} instead of {want:?}", got.map(|message| message.len())),
        }
    }
}

#[test]
fn a_long_response_is_divided_between_messages() {
    for (values, want) in [(0, &[(0, true)][..]), (2, &[(2, true)]), (5, &[(2, false), (2, false), (1, true)])] {
        let response =
            TempoTagValues { tag_values: vec!["x".repeat(1 << 20); values], metrics: Some(TempoEmptyStats {}) };
        let body = frame_response(&response.encode_to_vec());
        let mut rest = &body[..];
        let mut messages = Vec::new();
        while let Some(([0, length @ ..], later)) = rest.split_first_chunk::<5>() {
            let (message, later) = later.split_at(u32::from_be_bytes(*length) as usize);
            let message = TempoTagValues::decode(message).expect("a message");
            messages.push((message.tag_values.len(), message.metrics.is_some()));
            rest = later;
        }
        assert_eq!(messages, want);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn any_input_is_handled(bytes in prop::collection::vec(0u8..40, 0..30), text in "[aé=\" \\\\]{0,12}") {
        for kind in [TempoCallKind::Search, TempoCallKind::TagNames, TempoCallKind::TagValues, TempoCallKind::Metrics] {
            drop(kind.decode_params(&bytes));
        }
        drop(read_frame(&bytes, "gzip"));
        drop(parse_logfmt_tags(&text));
    }
}
