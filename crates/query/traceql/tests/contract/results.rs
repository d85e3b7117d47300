//! Queries on a few traces, and the spans that they find.

use crate::{pipeline, unlimited};
use ouro_traceql::{SpanFieldReader, Spanset, TraceqlValue, parse_attribute_name};
use spans::fixture::PlainValue::{Array, Bool, Double, Int};
use spans::fixture::{PlainSpan, PlainValue, table_of};
use spans::{GatheredSpans, SpanColumns, SpanKind, SpanStatus, TextField, TraceId};

const MS: i64 = 1_000_000;

fn text(text: &str) -> PlainValue {
    PlainValue::Text(text.into())
}

/// ```text
/// get ─┬─ auth            job ── mail        ping ⇄ pong (a loop)
///      └─ view ─┬─ q1
///               └─ q2
/// lost ── stray (the parent of `lost` is missing)
/// ```
fn shop() -> GatheredSpans {
    let web = |id, parent, name| PlainSpan::new(0xa, id, parent, name).in_service("web");
    let event = |name: &str, error: &str| (2 * MS, name.to_owned(), vec![("error".to_owned(), text(error))]);
    table_of(&[
        PlainSpan { kind: SpanKind::Server, ..web(1, 0, "get") }.at(0, 100 * MS).with("code", Int(500)),
        web(2, 1, "auth").at(MS, 5 * MS).with("code", text("200")).with("cached", Bool(true)),
        web(3, 1, "view").at(10 * MS, 80 * MS).with("code", Double(200.0)).with("service.name", text("own")),
        web(4, 3, "q1").at(11 * MS, 10 * MS).with("rows", Int(7)).with("tables", Array(vec![text("a"), text("b")])),
        PlainSpan {
            status: SpanStatus::Error,
            events: vec![event("retry", "busy"), event("fail", "gone")],
            ..web(5, 3, "q2")
        }
        .at(30 * MS, 30 * MS)
        .with("rows", Int(2))
        .with("tables", Array(vec![text("b")])),
        web(6, 99, "lost").at(40 * MS, MS),
        web(7, 6, "stray").at(40 * MS, MS).with("cached", Bool(false)),
        PlainSpan { links: vec![(0xa, 3, Vec::new())], ..PlainSpan::new(0xb, 1, 0, "job") }
            .at(200 * MS, 9 * MS)
            .in_service("worker"),
        PlainSpan { scope_name: "smtp".into(), ..PlainSpan::new(0xb, 2, 1, "mail") }.at(205 * MS, 20 * MS),
        PlainSpan::new(0xc, 1, 2, "ping").at(300 * MS, MS),
        PlainSpan::new(0xc, 2, 1, "pong").at(301 * MS, MS),
    ])
}

fn describe_attributes(attributes: &[(String, TraceqlValue)]) -> impl Iterator<Item = String> {
    attributes.iter().map(|(name, value)| format!("{name}={}", value.to_text()))
}

/// `want` has the names of the spans of each spanset, and then its attributes.
fn check(cases: &[(&str, &str)]) {
    let table = shop();
    let names = table.texts(TextField::Name).expect("it is in memory");
    let describe = |spanset: &Spanset| {
        let spans = spanset.rows.iter().map(|row| names.text_at(*row as usize).to_owned());
        spans.chain(describe_attributes(&spanset.attributes)).collect::<Vec<_>>().join(" ")
    };
    for (query, want) in cases {
        let spansets = pipeline(query).evaluate(&table, &[0, 1, 2], &unlimited()).expect(query);
        assert_eq!(spansets.iter().map(describe).collect::<Vec<_>>().join("; "), *want, "{query}");
    }
}

#[test]
fn values_compare_by_their_types() {
    check(&[
        ("{ .code = 200 }", "view"),
        ("{ .code = `200` }", "auth"),
        ("{ .code != 200 }", "get"),
        ("{ 200.5 < .code }", "get"),
        ("{ .code =~ `20` }", ""),
        ("{ .code !~ `5..` }", "auth"),
        ("{ .cached }", "auth"),
        ("{ !.cached }", "stray"),
        ("{ .rows = nil && duration >= 80ms }", "get view"),
        ("{ .rows / 2 = 3 }", "q1"),
        ("{ .rows / 2.0 = 3.5 }", "q1"),
        ("{ .rows / 0 != 1 }", ""),
        ("{ .rows * maxInt > maxInt }", "q1 q2"),
        ("{ duration > .rows * 10ms }", "q2"),
        ("{ .tables = `b` }", "q1 q2"),
        ("{ .tables != `a` }", "q2"),
        ("{ .tables != 1 }", ""),
        ("{ .service.name = `own` }", "view"),
        ("{ .service.name = `web` && duration > 50ms }", "get"),
        ("{ resource.service.name = `web` && duration > 50ms }", "get view"),
    ]);
}

#[test]
fn intrinsics_have_their_values() {
    check(&[
        ("{ kind = server || status = error }", "get q2"),
        ("{ event:name = `fail` && event:timeSinceStart = 2ms }", "q2"),
        ("{ event.error != `busy` }", "q2"),
        ("{ link:traceID = `0A` && link:spanID = `3` }", "job"),
        ("{ instrumentation:name = `smtp` }", "mail"),
        ("{ trace:id = `000b` && span:id != `1` }", "mail"),
        ("{ trace:id =~ `b` && span:id =~ `0{15}1` }", "job"),
        ("{ span:parentID = `3` }", "q1 q2"),
        ("{ span:parentID = `` }", "get; job"),
        ("{ traceDuration = 25ms }", "job mail"),
        ("{ rootServiceName = `worker` && rootName = `job` }", "job mail"),
        ("{ rootName = `ping` }", "ping pong"),
        ("{ span:childCount = 2 }", "get view"),
        ("{ nestedSetParent < 0 }", "get; job"),
        ("{ nestedSetParent = 0 }", "lost; ping"),
        ("{ nestedSetLeft = 4 && nestedSetRight = 9 && nestedSetParent = 1 }", "view"),
        ("{ parent.name = `view` && duration * 4 > parent.duration }", "q2"),
    ]);
}

#[test]
fn spansets_are_related_grouped_and_counted() {
    check(&[
        ("{ name = `get` } >> { .rows > 0 }", "q1 q2"),
        ("{ name = `get` } > {}", "auth view"),
        ("{ status = error } << {}", "get view"),
        ("{ status = error } &< {}", "view q2"),
        ("{ status = error } ~ {}", "q1"),
        ("{ name = `lost` || name = `ping` } >> {}", "stray; pong"),
        ("{} !< { resource.service.name = `web` }", "auth q1 q2 stray"),
        ("{ name = `job` } && { name = `mail` || name = `get` }", "job mail"),
        ("{ name = `job` } || { name = `get` }", "get; job"),
        ("{} | count() = 2", "job mail count()=2; ping pong count()=2"),
        ("{ .rows > 0 } | avg(.rows) = 4.5 | sum(duration) > 1ms", "q1 q2 avg(.rows)=4.5 sum(duration)=40ms"),
        ("{ .rows > 0 } | max(.rows) - min(.rows) > count()", "q1 q2 max(.rows)=7 min(.rows)=2 count()=2"),
        ("{} | max(.missing) != 1", ""),
        ("{ .rows > 0 } | by(status)", "q1 by(status)=unset; q2 by(status)=error"),
        ("{ trace:id = `b` } | by(.service.name)", "job by(.service.name)=worker; mail by(.service.name)=nil"),
        ("{ .rows > 0 } | by(.tables) | coalesce()", "q1 q2"),
        ("{ .rows > 0 } | by(.rows) | {} ~ {}", ""),
        ("({ .rows > 0 } | by(.rows)) ~ {}", "q1 q2"),
    ]);
}

#[test]
fn results_show_what_the_query_names() {
    let table = shop();
    let q2 = 4;
    for (query, want) in [
        ("{ duration > 1ms && name != `` && rootName != `` }", ""),
        ("{ .rows > 1 && span.rows < 5 || .missing } | select(status, .tables)", r#"rows=2 status=error tables=["b"]"#),
        ("{} | by(resource.service.name) | max(nestedSetLeft) > 0", "service.name=web nestedSetLeft=7"),
        ("{} | select(event.error)", "error=busy"),
        ("{ event.error =~ `g.*` }", "error=gone"),
    ] {
        let shown = pipeline(query).shown_attributes(&table, &[q2], &unlimited()).expect(query);
        assert_eq!(describe_attributes(&shown[0]).collect::<Vec<_>>().join(" "), want, "{query}");
    }
}

#[test]
fn encoded_values_are_those_of_the_rows() {
    let table = shop();
    let budget = unlimited();
    let rows: Vec<u32> = (0..11).collect();
    for (name, distinct) in [(".code", 4), (".service.name", 4), ("kind", 2), ("trace:id", 3), ("event:name", 2)] {
        let reader = SpanFieldReader::new(&table, &parse_attribute_name(name).expect(name), &budget).expect(name);
        let (values, codes) = reader.encode(&rows);
        assert_eq!(values.len(), distinct, "{name}");
        assert!(rows.iter().all(|row| values[codes[*row as usize] as usize] == reader.value(*row)), "{name}");
    }
}

#[test]
fn pipelines_know_what_they_need() {
    let table = shop();
    for (query, needs_whole_traces, candidates) in [
        ("{ nestedSetParent < 0 && true } | select(nestedSetLeft)", true, Some(vec![0, 7])),
        ("{ -1 != nestedSetParent && trace:id = `b` }", true, Some(vec![8])),
        ("{ status = error } || { .cached } | by(name)", false, Some(vec![1, 4])),
        ("{ nestedSetParent <= 0 }", true, None),
        ("{ traceDuration > 1s && status = error }", true, Some(vec![4])),
        ("{ traceDuration > 1s || status = error }", true, None),
        ("{ rootServiceName = `worker` }", true, Some(vec![7])),
        ("{ rootServiceName != `worker` }", true, None),
        ("{ nestedSetParent < 0 } >> { status = error }", true, Some(vec![4])),
        ("{ status = error } !>> {}", true, None),
        ("{ .cached } | count() > 5", true, Some(vec![1])),
    ] {
        let pipeline = pipeline(query);
        let rows = pipeline.candidate_rows(&table, &unlimited()).expect(query).map(|rows| rows.to_vec());
        assert_eq!((pipeline.needs_whole_traces(), rows), (needs_whole_traces, candidates), "{query}");
    }
    assert_eq!(pipeline("{ .a } >> { trace:id = `0b` && .b }").required_trace_id(), Some(TraceId(0xb)));
    assert_eq!(pipeline("{ trace:id = `0b` } !>> {}").required_trace_id(), None);
    assert!(pipeline("{ true && 1 < 2 } | select(.a)").matches_all());
}
