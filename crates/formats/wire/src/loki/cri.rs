//! Parses lines that a container runtime wrote and an agent sent unchanged, such as `2026-11-30T22:31:58.123456789Z
//! stdout F message`.
//!
//! The format is `<RFC 3339 time> <stdout|stderr> <P|F>[:<tag>…] <message>`, as described for the Kubernetes container
//! runtime interface (CRI). `P` means that the message continues in the next line of the same output.

use super::discovered::with_service_name;
use super::{LokiPushBuilder, PushEntry, PushStream, label_text, parse_labels, streams};
use encoding::error::DecodeError;
use model::Labels;
use std::borrow::Cow;
use tenancy::TenantLimits;

/// The label for the output of a line, with the name that Loki's agents use. A stream is divided into at most three:
/// one for each output, and one for lines in other formats.
const STREAM_LABEL: &str = "stream";
const OUTPUTS: [&str; 2] = ["stdout", "stderr"];
/// A time with nanoseconds and an offset has 35.
const MAX_TIME_BYTES: usize = 40;

/// A parsed CRI line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CriLine<'a> {
    /// Unix nanoseconds.
    pub time: i64,
    /// `stdout` or `stderr`.
    pub output: &'a str,
    /// Whether the message continues in the next line.
    pub is_partial: bool,
    pub message: &'a str,
}

/// Returns `None` if the line is not in the CRI format.
pub fn parse_cri_line(line: &str) -> Option<CriLine<'_>> {
    // This check excludes most other lines without parsing a time.
    if line.as_bytes().get(10) != Some(&b'T') {
        return None;
    }
    // Other lines begin with a time too, and can be long and have no space.
    let time_len = line.bytes().take(MAX_TIME_BYTES + 1).position(|byte| byte == b' ')?;
    let (time, rest) = line.split_at(time_len);
    let output = OUTPUTS.into_iter().find(|output| rest[1..].starts_with(output))?;
    let rest = rest[1 + output.len()..].strip_prefix(' ')?;
    let (tags, message) = rest.split_once(' ').unwrap_or((rest, ""));
    let is_partial = match tags.split(':').next()? {
        "P" => true,
        "F" => false,
        _ => return None,
    };
    let time: jiff::Timestamp = time.parse().ok()?;
    Some(CriLine { time: i64::try_from(time.as_nanosecond()).ok()?, output, is_partial, message })
}

/// Returns for each of some consecutive lines how many divided lines continue after it: at most one for each output.
/// Redaction joins their parts only within one push, so a push should end where none does.
pub fn count_unfinished_lines<'l>(lines: impl ExactSizeIterator<Item = &'l str>) -> Vec<usize> {
    let mut outputs = Vec::new();
    let mut counts = Vec::with_capacity(lines.len());
    for line in lines {
        if let Some(part) = parse_cri_line(line) {
            outputs.retain(|output| *output != part.output);
            if part.is_partial {
                outputs.push(part.output);
            }
        }
        counts.push(outputs.len());
    }
    counts
}

/// A complete line, which may be joined from several CRI lines.
struct JoinedLine<'a> {
    time: i64,
    output: &'a str,
    text: Cow<'a, str>,
    /// The entry whose metadata the line gets: the first of the joined ones.
    entry: PushEntry<'a>,
    /// Whether the rest did not fit, and is the next line of this output.
    is_continued: bool,
}

/// A push whose CRI lines are parsed.
#[derive(Debug)]
pub struct UnwrappedCri {
    pub body: Vec<u8>,
    /// The entries whose text continues in the next one, because it is too long. They are counted through all streams.
    pub continued_entries: Vec<usize>,
}

/// The entries of a stream.
#[derive(Default)]
struct CriStream<'a> {
    lines: Vec<JoinedLine<'a>>,
    /// Entries in other formats.
    others: Vec<PushEntry<'a>>,
}

impl<'a> CriStream<'a> {
    fn lines_of(&self, output: &str) -> impl Iterator<Item = &JoinedLine<'a>> {
        self.lines.iter().filter(move |line| line.output == output)
    }
}

/// Parses all CRI lines of a push. Returns `None` if there are none.
///
/// An entry gets the time of its line, and the output as the label `stream`. The output becomes metadata instead if the
/// stream already has such a label or the maximum number of labels. Partial lines in the same stream of the push are
/// joined, up to `limits.max_line_size`. Other lines do not change.
///
/// # Errors
///
/// Fails if the push cannot be decoded, or if the result is larger than `limits.max_push_inflated`.
pub fn unwrap_cri(body: &[u8], limits: &TenantLimits) -> Result<Option<UnwrappedCri>, DecodeError> {
    if !has_cri_lines(body)? {
        return Ok(None);
    }
    let limit = limits.max_push_inflated.as_usize();
    let mut builder = LokiPushBuilder::new();
    let mut continued_entries = Vec::new();
    let mut entry_count = 0;
    for stream in streams(body) {
        let stream = stream?;
        let unwrapped = read_cri_stream(&stream, limits.max_line_size.as_usize())?;
        // A stream with invalid labels is copied, so that the later check reports them.
        if !unwrapped.lines.is_empty()
            && let Ok(labels) = parse_labels(stream.labels)
        {
            write_cri_stream(&mut builder, &stream, &labels, &unwrapped, limits)?;
            for (index, line) in OUTPUTS.iter().flat_map(|output| unwrapped.lines_of(output)).enumerate() {
                if line.is_continued {
                    continued_entries.push(entry_count + index);
                }
            }
            entry_count += unwrapped.lines.len() + unwrapped.others.len();
        } else {
            builder.copy_stream(&stream);
            entry_count += stream.entries().count();
        }
        if builder.len() > limit {
            return Err(DecodeError::TooLarge { len: builder.len(), limit });
        }
    }
    Ok(Some(UnwrappedCri { body: builder.finish(), continued_entries }))
}

fn has_cri_lines(body: &[u8]) -> Result<bool, DecodeError> {
    for stream in streams(body) {
        for entry in stream?.entries() {
            if parse_cri_line(entry?.line).is_some() {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

fn read_cri_stream<'a>(stream: &PushStream<'a>, max_line: usize) -> Result<CriStream<'a>, DecodeError> {
    let mut unwrapped = CriStream::default();
    // The unfinished line of each output.
    let mut open: Vec<JoinedLine<'a>> = Vec::new();
    for entry in stream.entries() {
        let entry = entry?;
        let Some(parts) = parse_cri_line(entry.line) else {
            unwrapped.others.push(entry);
            continue;
        };
        let before = open.iter().position(|line| line.output == parts.output).map(|at| open.swap_remove(at));
        let line = match before {
            Some(mut line) if line.text.len() + parts.message.len() <= max_line => {
                line.text.to_mut().push_str(parts.message);
                line
            }
            before => {
                unwrapped.lines.extend(before.map(|line| JoinedLine { is_continued: true, ..line }));
                let text = Cow::Borrowed(parts.message);
                JoinedLine { time: parts.time, output: parts.output, text, entry, is_continued: false }
            }
        };
        if parts.is_partial { &mut open } else { &mut unwrapped.lines }.push(line);
    }
    unwrapped.lines.append(&mut open);
    Ok(unwrapped)
}

fn write_cri_stream(
    builder: &mut LokiPushBuilder,
    stream: &PushStream<'_>,
    labels: &Labels,
    unwrapped: &CriStream<'_>,
    limits: &TenantLimits,
) -> Result<(), DecodeError> {
    for output in OUTPUTS {
        let mut lines = unwrapped.lines_of(output).peekable();
        if lines.peek().is_none() {
            continue;
        }
        let with_output = labels.with(STREAM_LABEL, output);
        let most = limits.max_label_names as usize;
        let has_room = with_service_name(with_output.clone(), &limits.discover).len() <= most;
        let is_label = !labels.is_empty() && labels.get(STREAM_LABEL).is_none() && has_room;
        match is_label {
            true => builder.begin_stream(&label_text(with_output.iter())),
            false => builder.begin_stream(stream.labels),
        };
        for line in lines {
            builder.begin_entry(line.time, &line.text);
            for pair in line.entry.metadata() {
                let (name, value) = pair?;
                builder.add_metadata(name, value);
            }
            if !is_label {
                builder.add_metadata(STREAM_LABEL, output);
            }
            builder.end_entry();
        }
    }
    if !unwrapped.others.is_empty() {
        builder.begin_stream(stream.labels);
        for entry in &unwrapped.others {
            builder.copy_entry(entry);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ByteSize;
    use proptest::prelude::*;

    /// 2026-11-30T22:31:58Z
    const SECOND: i64 = 1_796_077_918_000_000_000;

    #[test]
    fn cri_lines_are_parsed() {
        let parts =
            |nanos, output, is_partial, message| Some(CriLine { time: SECOND + nanos, output, is_partial, message });
        for (line, want) in [
            ("2026-11-30T22:31:58.123456789Z stdout F a message", parts(123_456_789, "stdout", false, "a message")),
            ("2026-11-30T23:31:58.5+01:00 stderr P half", parts(500_000_000, "stderr", true, "half")),
            ("2026-11-30T22:31:58Z stdout F  two  spaces ", parts(0, "stdout", false, " two  spaces ")),
            ("2026-11-30T22:31:58Z stdout P:x:y é", parts(0, "stdout", true, "é")),
            ("2026-11-30T22:31:58Z stdout F ", parts(0, "stdout", false, "")),
            ("2026-11-30T22:31:58Z stdout F", parts(0, "stdout", false, "")),
            ("2026-11-30T22:31:58Z stdout F a\nb", parts(0, "stdout", false, "a\nb")),
            // Other formats.
            ("", None),
            ("2026-11-30T22:31:58Z", None),
            ("2026-11-30T22:31:58Z stdout", None),
            ("2026-11-30T22:31:58Z stdout ", None),
            ("2026-11-30T22:31:58Z stdout message", None),
            ("2026-11-30T22:31:58Z stdout Full message", None),
            ("2026-11-30T22:31:58Z stdin F message", None),
            ("2026-11-30T22:31:58Z  stdout F message", None),
            ("2026-11-30T22:31:58 stdout F without a zone", None),
            ("2026-11-31T22:31:58Z stdout F no such day", None),
            ("9999-11-30T22:31:58Z stdout F beyond the times of rows", None),
            (" 2026-11-30T22:31:58Z stdout F message", None),
            ("yesterday, Tuesday stdout F message", None),
        ] {
            assert_eq!(parse_cri_line(line), want, "{line:?}");
        }
    }

    fn limits() -> TenantLimits {
        TenantLimits { max_line_size: ByteSize(20), max_label_names: 4, ..TenantLimits::default() }
    }

    /// Formats each line as `labels seconds line metadata`.
    fn read(body: &[u8]) -> Vec<String> {
        let all = streams(body).map(|stream| stream.expect("reads")).flat_map(|stream| {
            stream.entries().map(move |entry| {
                let entry = entry.expect("reads");
                let metadata: Vec<String> = entry
                    .metadata()
                    .map(|pair| pair.expect("reads"))
                    .map(|(name, value)| format!(" {name}={value}"))
                    .collect();
                format!("{} {} {:?}{}", stream.labels, entry.time / 1_000_000_000, entry.line, metadata.concat())
            })
        });
        all.collect()
    }

    /// Pushes lines at 1 s, 2 s, … with their number as metadata. In a line, `T5` stands for the time 5 s.
    fn check(labels: &str, lines: &[&str], want: &[&str]) {
        let mut builder = LokiPushBuilder::new();
        builder.begin_stream(labels);
        for (line, n) in lines.iter().zip(1i64..) {
            let line = match line.strip_prefix('T') {
                Some(rest) => format!("1970-01-01T00:00:0{rest}").replacen(' ', "Z ", 1),
                None => (*line).to_owned(),
            };
            builder.entry(n * 1_000_000_000, &line, [("n", n.to_string().as_str())]);
        }
        let body = builder.finish();
        let got = unwrap_cri(&body, &limits()).expect("a good body");
        assert_eq!(got.map(|got| read(&got.body)).unwrap_or_default(), want, "{labels} {lines:?}");
    }

    #[test]
    fn outputs_are_stored_as_a_label() {
        check(
            r#"{a="b"}"#,
            &["T5 stdout F one", "T6 stderr F two", "plain", "T4 stdout F three"],
            &[
                r#"{a="b", stream="stdout"} 5 "one" n=1"#,
                r#"{a="b", stream="stdout"} 4 "three" n=4"#,
                r#"{a="b", stream="stderr"} 6 "two" n=2"#,
                r#"{a="b"} 3 "plain" n=3"#,
            ],
        );
        check(r#"{a="b"}"#, &["plain", "2026 stdout F not one"], &[]);
        check(r#"{a="b"}"#, &[], &[]);
    }

    #[test]
    fn outputs_are_metadata_if_a_label_is_not_possible() {
        let one = &["T5 stdout F one"];
        check(r#"{a="b", stream="x"}"#, one, &[r#"{a="b", stream="x"} 5 "one" n=1 stream=stdout"#]);
        // The discovered service name would be the fifth label.
        check(r#"{a="b", c="d", e="f"}"#, one, &[r#"{a="b", c="d", e="f"} 5 "one" n=1 stream=stdout"#]);
        check(r#"{a="b", c="d"}"#, one, &[r#"{a="b", c="d", stream="stdout"} 5 "one" n=1"#]);
        // The later check reports these errors.
        check("{}", one, &[r#"{} 5 "one" n=1 stream=stdout"#]);
        check("{a=", one, &[r#"{a= 1 "1970-01-01T00:00:05Z stdout F one" n=1"#]);
    }

    #[test]
    fn partial_lines_are_joined() {
        let labels = r#"{a="b"}"#;
        check(
            labels,
            &[
                "T1 stdout P one ",
                "T2 stderr P err",
                "plain",
                "T3 stdout P two ",
                "T4 stdout F three",
                "T5 stderr F or",
            ],
            &[
                r#"{a="b", stream="stdout"} 1 "one two three" n=1"#,
                r#"{a="b", stream="stderr"} 2 "error" n=2"#,
                r#"{a="b"} 3 "plain" n=3"#,
            ],
        );
        // A partial line is stored if the rest is not in the same push.
        check(labels, &["T1 stdout P one"], &[r#"{a="b", stream="stdout"} 1 "one" n=1"#]);
        // Joined lines have at most 20 bytes. Longer single lines are not truncated here.
        check(
            labels,
            &["T1 stdout P 0123456789", "T2 stdout P 0123456789", "T3 stdout P x", "T4 stdout F y", "T5 stdout F z"],
            &[
                r#"{a="b", stream="stdout"} 1 "01234567890123456789" n=1"#,
                r#"{a="b", stream="stdout"} 3 "xy" n=3"#,
                r#"{a="b", stream="stdout"} 5 "z" n=5"#,
            ],
        );
        check(
            labels,
            &["T1 stdout P 0123456789012345678901234", "T2 stdout F x"],
            &[r#"{a="b", stream="stdout"} 1 "0123456789012345678901234" n=1"#, r#"{a="b", stream="stdout"} 2 "x" n=2"#],
        );
    }

    #[test]
    fn the_result_is_limited() {
        let mut builder = LokiPushBuilder::new();
        builder.begin_stream(r#"{a="b"}"#).entry(1, "1970-01-01T00:00:05Z stdout F x", []);
        let limits = TenantLimits { max_push_inflated: ByteSize(10), ..limits() };
        let error = unwrap_cri(&builder.finish(), &limits).expect_err("too large");
        assert!(matches!(error, DecodeError::TooLarge { limit: 10, .. }), "{error:?}");
    }

    proptest! {
        #[test]
        fn any_bytes_are_parsed_or_refused(body: Vec<u8>) {
            let _ = unwrap_cri(&body, &limits());
        }

        #[test]
        fn messages_are_complete(
            lines in prop::collection::vec(("(stdout|stderr)", "[PF]", "[a-zé ]{0,12}"), 0..20),
            plain in "[a-z ]{0,10}",
        ) {
            let mut builder = LokiPushBuilder::new();
            builder.begin_stream(r#"{a="b"}"#).entry(1, &plain, []);
            for (output, tag, message) in &lines {
                builder.entry(1, &format!("1970-01-01T00:00:05Z {output} {tag} {message}"), []);
            }
            let body = builder.finish();
            let Some(made) = unwrap_cri(&body, &limits()).expect("a good body") else {
                prop_assert!(lines.is_empty());
                return Ok(());
            };
            for output in ["stdout", "stderr"] {
                let label = format!("stream=\"{output}\"");
                let of_output = streams(&made.body).map(|stream| stream.expect("reads")).filter(|s| s.labels.contains(&label));
                let texts = of_output.flat_map(|stream| stream.entries().map(|entry| entry.expect("reads").line).collect::<Vec<_>>());
                let got: Vec<&str> = texts.collect();
                let want: String = lines.iter().filter(|(o, ..)| o == output).map(|(_, _, message)| message.as_str()).collect();
                prop_assert_eq!(got.concat(), want);
                prop_assert!(got.iter().all(|line| line.len() <= 24));
            }
        }
    }
}
