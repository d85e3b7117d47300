//! Tests common log formats, and that the result does not depend on how the input is divided.

use super::*;
use proptest::prelude::*;

/// 2026-12-20T08:54:04Z.
const TIME: i64 = 1_797_756_844_000_000_000;

fn decode(pieces: &[&[u8]], options: &LineOptions) -> (Vec<LineEntry>, LineNotices) {
    let mut decoder = LineDecoder::new(options.clone(), TIME + 5);
    let mut entries = Vec::new();
    pieces.iter().for_each(|piece| decoder.feed(piece, &mut entries));
    decoder.finish(&mut entries);
    (entries, decoder.take_notices())
}

/// Reads the same log in all common encodings.
#[test]
fn all_common_encodings_are_read() {
    let lines = ["2026-12-20 08:54:04 für 5 € gekauft", "Zweite Zeile über alles"];
    let utf_16 = |text: &str, to: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(to).collect::<Vec<u8>>();
    let windows = |text: &str| encoding_rs::WINDOWS_1252.encode(text).0.into_owned();
    for end in ["\n", "\r\n", "\r"] {
        for last in ["", end] {
            let text = format!("{}{last}", lines.join(end));
            let marked = format!("\u{feff}{text}");
            for (name, bytes) in [
                ("UTF-8", text.clone().into_bytes()),
                ("UTF-8 with a mark", marked.clone().into_bytes()),
                ("UTF-16 LE", utf_16(&marked, u16::to_le_bytes)),
                ("UTF-16 BE", utf_16(&marked, u16::to_be_bytes)),
                ("Windows-1252", windows(&text)),
                ("zeros in front", [vec![0; 5000], text.clone().into_bytes()].concat()),
            ] {
                let (entries, _) = decode(&[&bytes], &LineOptions::default());
                let found: Vec<&str> = entries.iter().map(|entry| entry.line.as_str()).collect();
                assert_eq!(found, lines, "{name}, {end:?}");
                assert_eq!(entries[0].time, Some(TIME), "{name}");
                assert_eq!(
                    entries[1].end_offset,
                    bytes.len() as u64 - u64::from(last == "\r\n") * newline_bytes(name),
                    "{name}"
                );
            }
        }
    }
}

/// The size of a `\n` after `\r`, which is not part of an entry.
fn newline_bytes(name: &str) -> u64 {
    if name.starts_with("UTF-16") { 2 } else { 1 }
}

#[test]
fn binary_input_is_refused_and_text_with_stray_bytes_is_not() {
    let line = |number: usize| format!("download|Sun, 20 Dec 2026 08:54:04 GMT|US|/packages/lib{number}.whl\n");
    let text = |count: usize| (0..count).map(line).collect::<String>();
    let utf_16 = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    let noise = (0..300u64).flat_map(|number| xxhash_rust::xxh3::xxh3_64(&number.to_le_bytes()).to_le_bytes());
    for (name, bytes, is_text) in [
        ("raw snappy", encoding::snappy::compress(text(5_000).as_bytes()), false),
        ("little raw snappy", encoding::snappy::compress(text(10).as_bytes()), false),
        ("noise", noise.collect(), false),
        ("UTF-16 without a mark", utf_16("one\n"), false),
        ("Cyrillic UTF-16 without a mark", utf_16("Привет мир\n"), false),
        ("UTF-16", utf_16("\u{feff}one\n"), true),
        ("Windows-1252", b"\xc4rger f\xfcr 5 \x80\n".to_vec(), true),
        ("colours", b"\x1b[1m\xe4\x1b[0m \x1b[1mb\x1b[0m\n".to_vec(), true),
        ("separators", b"8=FIX.4.2\x019=5\x0135=0\x0110=161\x01\n".to_vec(), true),
        ("zeros", [&[0; 5000][..], b"one\n", &[0; 5000], b"two\n"].concat(), true),
        ("a line of junk", [b"\x16\x03\x01\x02\0\x01\0\x01\xfc\x03\n", text(5).as_bytes()].concat(), true),
    ] {
        let mut decoder = LineDecoder::new(LineOptions::default(), TIME);
        assert_eq!(decoder.check_text(&bytes).is_ok(), is_text, "{name}");
        decoder.feed(b"text\n", &mut Vec::new());
        assert_eq!(decoder.check_text(&bytes), Ok(()), "{name} after text");
    }

    let named = LineOptions { charset: TextCharset::from_name("utf-16le").expect("known"), ..LineOptions::default() };
    assert_eq!(LineDecoder::new(named.clone(), TIME).check_text(&utf_16("one\n")), Ok(()));
    assert_eq!(decode(&[&utf_16("one\n")], &named).0[0].line, "one");
}

#[test]
fn fastly_formats_are_read() {
    let one = r#"{"timestamp":"2026-12-20T08:54:04Z","status":200}"#;
    let two = r#"{"timestamp":1797756844,"a":"]},{"}"#;
    let classic = |line: &str| format!("<134>2026-12-20T08:54:03Z cache-bma1 edge[1]: {line}\n");
    let loggly = |line: &str| format!("<134>1 2026-12-20T08:54:03Z cache-bma1 edge 1 - [t@41058 tag=\"x\"] {line}\n");
    let logplex = |line: &str| {
        let message = format!("<134>1 2026-12-20T08:54:03Z cache-bma1 edge 1 - {line}\n");
        format!("{} {message}", message.len())
    };
    for body in [
        format!("[{one},{two}]"),
        format!("[{one},\n{two}]\n"),
        format!("{one}\n{two}"),
        classic(one) + &classic(two),
        loggly(one) + &loggly(two),
        logplex(one) + &logplex(two),
    ] {
        let (entries, notices) = decode(&[body.as_bytes()], &LineOptions::default());
        let found: Vec<_> = entries.iter().map(|entry| (entry.line.as_str(), entry.time)).collect();
        assert_eq!(found, [(one, Some(TIME)), (two, Some(TIME))], "{body}");
        assert!(notices.is_empty(), "{notices:?}");
    }
    let (entries, _) = decode(&[classic("GET /").as_bytes()], &LineOptions::default());
    assert_eq!((entries[0].time, entries[0].metadata.len()), (Some(TIME - 1_000_000_000), 4));

    let (entries, _) = decode(&[br#"{"timestamp":"[20/Dec/2026:08:54:04 +0000]"}"#], &LineOptions::default());
    assert_eq!(entries[0].time, Some(TIME));
}

#[test]
fn notices_describe_unusual_lines() {
    let read = |text: &str, options: LineOptions| {
        let (_, notices) = decode(&[text.as_bytes()], &options);
        notices.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
    };
    let field = LineOptions { times: TimeSource::Field("t".into()), ..LineOptions::default() };
    for (text, options, words) in [
        ("a\n02/12/2026 08:54:04 x\n", LineOptions::default(), &["1 line", "line 2", "02/12/2026", "time_format"][..]),
        ("2026-12-20 10:54:04 x", LineOptions::default(), &["in the future", "timezone"]),
        ("{\"t\":\"x\"}\n{\"t\":\"y\"}", field.clone(), &["2 lines", "line 1: \"x\"", "cannot be read"]),
        ("{}", field, &["without the time field"]),
        ("0123456789", LineOptions { max_line_bytes: 5, ..LineOptions::default() }, &["length limit"]),
        ("all good", LineOptions::default(), &[]),
    ] {
        let said = read(text, options);
        assert!(words.iter().all(|word| said.contains(word)) && said.is_empty() == words.is_empty(), "{text}: {said}");
    }
}

#[test]
fn detection_can_be_turned_off() {
    let options = LineOptions {
        detect: "none".parse().expect("reads"),
        times: TimeSource::Arrival,
        charset: TextCharset::from_name("utf-8").expect("known"),
        ..LineOptions::default()
    };
    let text = "[{\"a\":1},{}]\n<134>2026-12-20T08:54:04Z host x: y\nTraceback (most recent call last):\n  File\n";
    let (entries, _) = decode(&[text.as_bytes()], &options);
    let found: Vec<&str> = entries.iter().map(|entry| entry.line.as_str()).collect();
    assert_eq!(found, text.lines().collect::<Vec<_>>());
    assert!(entries.iter().all(|entry| entry.time.is_none() && entry.metadata.is_empty()));
    assert_eq!("traces, arrays".parse(), Ok(LineDetection { traces: true, syslog: false, arrays: true }));
    assert!(LineDetection::from_str("tracs").is_err_and(|error| error.contains("\"tracs\"")));
}

#[test]
fn flush_returns_complete_lines() {
    let mut decoder = LineDecoder::new(LineOptions::default(), TIME);
    let mut entries = Vec::new();
    decoder.feed(b"up\n", &mut entries);
    decoder.flush(&mut entries);
    decoder.feed(b"do", &mut entries);
    decoder.flush(&mut entries);
    decoder.feed(b"wn\n", &mut entries);
    decoder.flush(&mut entries);
    assert_eq!(entries.iter().map(|entry| entry.line.as_str()).collect::<Vec<_>>(), ["up", "down"]);
}

#[test]
fn reading_can_resume_in_the_middle_of_a_file() {
    for (text, mark) in [("one\ntwo\r\nthree\n", ""), ("one\ntwo\r\nthree\n", "\u{feff}")] {
        let bytes: Vec<u8> = match mark {
            "" => text.bytes().collect(),
            mark => format!("{mark}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        };
        let (whole, _) = decode(&[&bytes], &LineOptions::default());
        for (at, entry) in whole.iter().enumerate() {
            let mut decoder = LineDecoder::resume(LineOptions::default(), TIME, &bytes[..8], entry.end_offset);
            let mut rest = Vec::new();
            decoder.feed(&bytes[entry.end_offset as usize..], &mut rest);
            decoder.finish(&mut rest);
            let ends =
                |entries: &[LineEntry]| entries.iter().map(|e| (e.line.clone(), e.end_offset)).collect::<Vec<_>>();
            assert_eq!(ends(&rest), ends(&whole[at + 1..]));
        }
    }
}

proptest! {
    #[test]
    fn the_result_does_not_depend_on_the_pieces(
        bytes in prop::collection::vec(any::<u8>(), 0..60),
        text in "(\n|\r|\\[|\\{|\\}|\"|,|<134>| +at a\\(|Traceback \\(most recent call last\\):|2026-12-20 08:54:04|[a-eäE:]){0,40}",
        at in 0usize..200,
        utf_16: bool,
    ) {
        let text = match utf_16 {
            true => format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>(),
            false => text.into_bytes(),
        };
        for bytes in [bytes, text] {
            let (one, two) = bytes.split_at(at.min(bytes.len()));
            let whole = decode(&[&bytes], &LineOptions::default());
            prop_assert_eq!(&decode(&[one, two], &LineOptions::default()), &whole);
            let single: Vec<&[u8]> = bytes.chunks(1).collect();
            prop_assert_eq!(&decode(&single, &LineOptions::default()), &whole);
        }
    }
}
