//! Parses bodies whole and in pieces, and compares the items as lines of text.

use crate::*;
use ExpositionFormat::{OpenMetrics, Protobuf, Text};
use encoding::protobuf::{put_bytes, put_double, put_doubles, put_sint, put_uint};

const OPTIONS: ParserOptions = ParserOptions {
    max_item_bytes: 400,
    key_seed: 7,
    reads_native_histograms: true,
    always_reads_classic_histograms: false,
};

fn describe(item: ExpositionItem<'_>) -> Result<String, ExpositionError> {
    let sample = match item {
        ExpositionItem::Sample(sample) => sample,
        ExpositionItem::FamilyEnd(MetricFamily { name, kind, help, unit }) => {
            return Ok(format!("end {name} {kind:?} {help} {unit}").trim_end().to_owned());
        }
    };
    let mut labels = LabelBuffer::default();
    sample.series.read_labels(&mut labels)?;
    let mut text = join_labels(labels.iter()).replace("__name__=", "");
    text += &match sample.value {
        ExposedValue::Float(value) => format!(" {value}"),
        ExposedValue::Histogram(value) => {
            let spans: Vec<_> = value.positive_spans.iter().map(|span| (span.offset, span.length)).collect();
            format!(" {}/{} schema {} {spans:?} {:?}", value.sum, value.count, value.schema, value.positive)
        }
    };
    text.extend(sample.time.map(|time| format!(" @{time}")));
    for (labels, value, time) in sample.exemplars.iter() {
        text += &format!(" # {} {value} {time:?}", join_labels(labels));
    }
    Ok(text)
}

fn join_labels<'a>(labels: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    labels.map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("|")
}

fn parse_pieces(format: ExpositionFormat, options: ParserOptions, body: &[u8], piece_bytes: usize) -> Vec<String> {
    let mut items = Vec::new();
    let mut parser = ExpositionParser::new(format, options);
    let mut each = |item: ExpositionItem<'_>| describe(item).map(|text| items.push(text));
    let pushed = body.chunks(piece_bytes).try_for_each(|piece| parser.push(piece, &mut each));
    let error = pushed.and_then(|()| parser.finish(&mut each)).err();
    items.extend(error.map(|error| error.to_string()));
    items
}

/// Also checks that the size of the pieces does not matter, and that no damaged form of the body panics.
fn check_with(format: ExpositionFormat, options: ParserOptions, body: &[u8], expected: &[&str]) {
    for piece_bytes in [usize::MAX, 1, 2, 3, 7, 64] {
        assert_eq!(parse_pieces(format, options, body, piece_bytes), expected, "pieces of {piece_bytes}");
    }
    for at in 0..body.len() {
        for byte in [0, 0x7f, 0xff, b'"', b'\\', b'}'] {
            let mut damaged = body.to_vec();
            damaged[at] = byte;
            assert_eq!(parse_pieces(format, options, &damaged, 5), parse_pieces(format, options, &damaged, usize::MAX));
        }
    }
}

fn check(format: ExpositionFormat, body: impl AsRef<[u8]>, expected: &[&str]) {
    check_with(format, OPTIONS, body.as_ref(), expected);
}

#[test]
fn text_has_families_values_and_times() {
    let body = "# HELP a One\\ntwo.\n# TYPE a counter\na 1\n\n# other\n a { z = \"1\" , b=\"\", }\t-Inf  -5\r\nb 1e3";
    check(Text, body, &["a 1", "a|b=|z=1 -inf @-5", "end a Counter One\ntwo.", "b 1000"]);
    check(Text, "a NaN\na{}18446744073709551616\n# EOF\nb +0.5", &["a NaN", "a 18446744073709552000", "b 0.5"]);
}

#[test]
fn text_has_escapes_and_quoted_names() {
    check(Text, r#"a{b="}\"\\ #\d é"} 1"#, &[r#"a|b=}"\ #\d é 1"#]);
    let body = "# TYPE \"a.b c\" gauge\n{\"x.é\"=\"1\", \"a.b c\"} 2\n";
    check(Text, body, &["a.b c|x.é=1 2", "end a.b c Gauge"]);
}

#[test]
fn labels_may_have_line_breaks_and_lack_commas() {
    check(Text, "a{b=\"1\" c=\"2\"d=\"\"} 1\n", &["a|b=1|c=2|d= 1"]);
    let body = "# a \"\na{b=\"} 1\n\n# \\\"\n\",c=\"\nx\"} 2\nb";
    check(Text, body, &["a|b=} 1\n\n# \"\n|c=\nx 2", "line 7: expected a series and a number"]);
    check(OpenMetrics, "a{b=\"\n\"} 1\n", &["line 1: expected a series and a number"]);
}

#[test]
fn invalid_text_is_refused_with_its_line() {
    for (line, why) in [
        (&b"<html> 1"[..], "expected the name of a metric"),
        (b"a", "expected a series and a number"),
        (b"a 0x1", "expected a series and a number"),
        (b"a 1 2.5", "expected a timestamp after the value"),
        (b"a{b=1} 1", "expected a value in quotes"),
        (b"a{b} 1", "expected = after the name of a label"),
        (b"a{b=\"\\\"} 1", "a quote is not closed"),
        (b"a{b=\"1\";c=\"2\"} 1", "expected the name of a label"),
        (b"a{b=\"1} 1\nc{} 2\n", "a quote is not closed"),
        (&[&b"a{b=\""[..], &[b'\n'; 400]].concat(), "it is too large"),
        (b"a{b=\"1\",b=\"2\"} 1", "a label occurs twice"),
        (b"a{\"\"=\"1\"} 1", "a label has no name"),
        (b"a{b=\"\xff\"} 1", "a label is not UTF-8"),
        (b"{b=\"1\"} 1", "a series has no name"),
        (&[b'a'; 401], "it is too large"),
    ] {
        check(Text, [b"ok 1\n", line].concat(), &["ok 1", &format!("line 2: {why}")]);
    }
}

#[test]
fn open_metrics_has_exemplars_units_and_an_end() {
    let body =
        "# TYPE a counter\n# UNIT a bytes\na_total{b=\"#\"} 1 2.5 # {id=\"} #\"} 3 4\na_created 5 # {} 6\n# EOF\n";
    let first = "a_total|b=# 1 @2500 # id=} # 3 Some(4000)";
    check(OpenMetrics, body, &[first, "a_created 5 #  6 None", "end a Counter  bytes"]);
    check(OpenMetrics, "a 1", &["a 1", "line 1: OpenMetrics must end with # EOF"]);
    check(OpenMetrics, "# EOF\na 1", &["line 2: there is text after # EOF"]);
    check(OpenMetrics, "a 1 # b", &["line 1: expected the labels of an exemplar after #"]);
    check(OpenMetrics, "a 1 NaN", &["line 1: expected a timestamp after the value"]);
}

fn message(write: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut out = Vec::new();
    write(&mut out);
    out
}

fn put_label(out: &mut Vec<u8>, name: &str, value: &str) {
    let mut label = Vec::new();
    put_bytes(&mut label, 1, name.as_bytes());
    put_bytes(&mut label, 2, value.as_bytes());
    put_bytes(out, 1, &label);
}

/// A family `a` with `count` metrics, which have the label `b` and `content` in the field `field`.
fn family(kind: u64, field: u32, content: &[u8], b: &str, count: usize) -> Vec<u8> {
    let mut metric = Vec::new();
    put_label(&mut metric, "b", b);
    put_bytes(&mut metric, field, content);
    let mut family = Vec::new();
    put_bytes(&mut family, 1, b"a");
    put_uint(&mut family, 3, kind);
    (0..count).for_each(|_| put_bytes(&mut family, 4, &metric));
    put_bytes(&mut family, 5, b"s");
    message(|out| encoding::varint::put_bytes(out, &family))
}

fn exemplar() -> Vec<u8> {
    message(|out| {
        put_label(out, "id", "x");
        put_double(out, 2, 0.5);
        put_bytes(out, 3, &message(|out| put_uint(out, 1, 9)));
    })
}

/// A histogram with one classic bucket, followed by further fields.
fn histogram(write_more: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut bucket = Vec::new();
    put_uint(&mut bucket, 1, 2);
    put_double(&mut bucket, 2, 1.0);
    put_bytes(&mut bucket, 3, &exemplar());
    let mut histogram = Vec::new();
    put_uint(&mut histogram, 1, 3);
    put_double(&mut histogram, 2, 4.5);
    put_bytes(&mut histogram, 3, &bucket);
    write_more(&mut histogram);
    family(4, 7, &histogram, "1", 1)
}

fn put_span(out: &mut Vec<u8>, length: u64) {
    let mut span = Vec::new();
    put_sint(&mut span, 1, -1);
    put_uint(&mut span, 2, length);
    put_bytes(out, 12, &span);
}

#[test]
fn protobuf_has_counters_and_summaries() {
    let mut counter = Vec::new();
    put_double(&mut counter, 1, 2.0);
    put_bytes(&mut counter, 2, &exemplar());
    let mut summary = Vec::new();
    put_uint(&mut summary, 1, 3);
    put_bytes(&mut summary, 3, &message(|out| put_double(out, 1, 1.0)));
    put_bytes(&mut summary, 4, b"");
    let body = [family(0, 3, &counter, "1", 1), family(2, 4, &summary, "2", 1)].concat();
    let counter = ["a|b=1 2 # id=x 0.5 Some(9000)", "end a Counter  s"];
    let summary = ["a_count|b=2 3", "a_sum|b=2 0", "a|b=2|quantile=1.0 0", "end a Summary  s"];
    check(Protobuf, body, &[&counter[..], &summary].concat());
}

#[test]
fn protobuf_has_native_and_classic_histograms() {
    let first_bucket = "a_bucket|b=1|le=1.0 2 # id=x 0.5 Some(9000)";
    let classic = ["a_count|b=1 3", "a_sum|b=1 4.5", first_bucket, "a_bucket|b=1|le=+Inf 3", "end a Histogram  s"];
    let native = "a|b=1 4.5/3 schema 3 [(-1, 2)] [2.0, 1.0] # id=x 0.5 Some(9000)";
    let with_counts = |write_counts: fn(&mut Vec<u8>)| {
        histogram(|out| {
            put_sint(out, 5, 3);
            put_span(out, 2);
            write_counts(out);
        })
    };
    let body = with_counts(|out| put_bytes(out, 13, &[4, 1]));
    check(Protobuf, histogram(|_| ()), &classic);
    check(Protobuf, &body, &[native, classic[4]]);
    check(Protobuf, with_counts(|out| put_doubles(out, 14, &[2.0, 1.0])), &[native, classic[4]]);
    check_with(Protobuf, ParserOptions { reads_native_histograms: false, ..OPTIONS }, &body, &classic);
    let both = ParserOptions { always_reads_classic_histograms: true, ..OPTIONS };
    check_with(Protobuf, both, &body, &[&[native][..], &classic].concat());
}

#[test]
fn protobuf_limits_a_metric_and_not_its_family() {
    let items = parse_pieces(Protobuf, OPTIONS, &family(1, 2, &[], "1", 1000), 100);
    assert_eq!((items.len(), items[1000].as_str()), (1001, "end a Gauge  s"));
    check(Protobuf, family(1, 2, &[], &"x".repeat(400), 1), &["metric family 1: it is too large"]);
    let many_buckets = message(|out| (0..80).for_each(|_| put_bytes(out, 3, b"")));
    check(Protobuf, family(4, 7, &many_buckets, &"x".repeat(150), 1), &["metric family 1: it is too large"]);
}

#[test]
fn invalid_protobuf_is_refused() {
    check(Protobuf, &family(1, 2, &[], "1", 1)[..9], &["metric family 1: the body is cut off"]);
    check(Protobuf, family(9, 2, &[], "1", 1), &["metric family 1: its type is not known"]);
    check(Protobuf, [2, 0x0a, 5, 0], &["metric family 1: a field is longer than its family"]);
    let why = "metric family 1: the spans of a native histogram do not match its buckets";
    check(Protobuf, histogram(|out| put_span(out, u32::MAX.into())), &[why]);
}

#[test]
fn keys_tell_the_series_of_a_body_apart() {
    let body = [histogram(|_| ()), family(1, 2, &[], "1", 2), family(1, 2, &[], "2", 1)].concat();
    let mut keys = std::collections::HashSet::new();
    let result = ExpositionParser::new(Protobuf, OPTIONS).push(&body, |item| {
        if let ExpositionItem::Sample(sample) = item {
            keys.insert(sample.series.key);
        }
        Ok::<(), ExpositionError>(())
    });
    assert_eq!((result, keys.len()), (Ok(()), 6));
}
