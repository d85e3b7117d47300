//! Lines as applications write them, and lines that nobody should.

use super::*;
use crate::fold_event;
use model::LogPage;
use proptest::prelude::*;

fn describe(line: &str, metadata: Option<&Labels>) -> String {
    let mut reader = LineReader::default();
    reader.read_line(line, metadata, None);
    let LineReader { pattern, duration, .. } = reader;
    let took = duration.map(|duration| format!(" in {:.3}", duration.seconds)).unwrap_or_default();
    format!("{:?} {:?} {}{took}", pattern.severity, pattern.kind, pattern.title)
}

#[test]
fn lines_get_their_patterns() {
    for (line, want) in [
        ("2026-03-01 10:00:00,123 WARNING retry 2 of 5", "Warning Message WARNING retry <_> of <_>"),
        ("\x1b[31mERROR\x1b[0m disk full", "Error Message ERROR disk full"),
        ("ERROR:app2:no such table", "Error Message ERROR:<_>:no such table"),
        ("worker: ValueError: bad", "Error Message worker: ValueError: bad"),
        ("INFO no error found", "Info Message INFO no error found"),
        ("sent event=signup error=nil", "Info Message sent event=signup error=nil"),
        (r#"level=error msg="pay 17" err="card \"x\" declined" id=a"#, r#"Error Message pay <_>: card "x" declined"#),
        (r#"{"level":50,"event":"x","msg":"lost","error":null}"#, "Error Message lost"),
        (r#"{"level":50.0,"msg":"lost"}"#, "Error Message lost"),
        (r#"{"method":"GET","path":"/a","status":200.0}"#, "Info Request GET /a 200"),
        (r#"{"method":"GET","path":"/a","status":5.03E2}"#, "Error Request GET /a 503"),
        ("method=GET path=/a status=502.00", "Error Request GET /a 502"),
        (r#"{"method":"GET","path":"/a","status":200.5,"msg":"odd"}"#, "Info Message odd"),
        (r#"{"level":"error","msg":"cut sho"#, "Error Message cut sho"),
        ("KeyError: 'S3_BUCKET'", "Error Exception KeyError: 'S3_BUCKET'"),
        ("2026-03-01T10:00:00.1Z stderr F a.exceptions.Bad: no", "Error Exception a.exceptions.Bad: no"),
        ("ERROR x\nTraceback (most recent call last):\n  f(msg=1)\nOdd: 1\nHINT: y", "Error Exception Odd: <_>"),
        (r#"{"msg":"x","stack":"TypeError: a\n    at f (a.js:1)"}"#, "Error Exception TypeError: a"),
        ("panic: nil map\n\ngoroutine 1 [running]:", "Error Exception panic: nil map"),
        ("Traceback (most recent call last):", "Info Untitled "),
        ("    raise error from None", "Info Untitled "),
        ("main.(*Server).run(0xc000, {0x1, 0x2})", "Info Untitled "),
        (
            r#"::1 - - [01/Mar/2026:10:00:00 +0000] "GET /error/1?a=b HTTP/1.1" 200 5 rt=0.25"#,
            "Info Request GET /error/<_> 200 in 0.250",
        ),
        (r#"INFO:     127.0.0.1:5 - "POST /cart HTTP/1.1" 500 Internal Server Error"#, "Error Request POST /cart 500"),
        (r#"{"message":"GET /wp-admin 404 12ms"}"#, "Info Request GET <_> 404 in 0.012"),
        (
            r#"{"DownstreamStatus":502,"Duration":3000000,"RequestMethod":"GET","RequestPath":"\/a","msg":""}"#,
            "Error Request GET /a 502 in 0.003",
        ),
        ("E0301 10:00:00.1 1 c.go:1] Failed to watch", "Error Message c.go:<_>] Failed to watch"),
        ("LOG:  select error from jobs", "Info Message LOG:  select error from jobs"),
        ("[emerg] bind() failed", "Error Message [emerg] bind() failed"),
        ("ERROR:shop.views:pay(17)", "Error Message ERROR:shop.views:pay(<_>)"),
        ("WARN again\njava.io.IOException: x", "Warning Exception java.io.IOException: x"),
        ("10:00 a.Pool run\nWARNING: again\njava.io.IOException: x", "Warning Exception java.io.IOException: x"),
        ("10:00 a.Pool run\nSEVERE: no pool", "Error Message SEVERE: no pool"),
        ("connection refused\nHINT: start it", "Error Message connection refused"),
        ("  2026-03-01T10:00:00Z ERROR pool: lost", "Error Message ERROR pool: lost"),
        ("    ERROR = 3", "Info Untitled "),
        ("    error: 'a'", "Info Untitled "),
        ("<4>retry after error", "Warning Message <<_>>retry after error"),
        ("backup finished without error", "Info Message backup finished without error"),
        ("Compiled with no error", "Info Message Compiled with no error"),
        ("job finished, error count 0", "Info Message job finished, error count <_>"),
        ("job finished, error count 3", "Error Message job finished, error count <_>"),
        ("read with no error, then a write error", "Error Message read with no error, then a write error"),
        ("RESULT err=0", "Info Message RESULT err=<_>"),
        ("TypeError [ERR_X]: y", "Error Exception TypeError [ERR_X]: y"),
        (r#"{"level":400,"level_name":"ERROR","message":"a"}"#, "Error Message a"),
        (r#"{"user":{"level":50},"level":"info","msg":"a"}"#, "Info Message a"),
        (r#"{"method":"GET","path":"/a","status":500,"error":"no db"}"#, "Error Request GET /a 500: no db"),
        ("GET /a => generated 5 bytes in 12 msecs (HTTP/1.1 500) 2 headers", "Error Request GET /a 500 in 0.012"),
        (r#"[GIN] 10:00 | 500 |  2ms | ::1 | GET   "/a""#, "Error Request GET /a 500 in 0.002"),
        ("[2026-03-01 10:00:00,1: ERROR/MainProcess] lost", "Error Message [<_>: ERROR/<_>] lost"),
        ("[2026-03-01 10:00:00,1: INFO/MainProcess] no error", "Info Message [<_>: INFO/<_>] no error"),
        (r#"INFO "GET /v2/a HTTP/1.1" status: 500 len: 17 time: 0.19"#, "Error Request GET /v2/a 500 in 0.190"),
        ("    TypeError: no price", "Error Exception TypeError: no price"),
        ("Debug: db, error \n    TypeError: no price\n    at f", "Error Exception TypeError: no price"),
        ("    KeyError: lambda error: None,", "Info Untitled "),
        ("    LastError: nil", "Info Untitled "),
        ("\tLastError: nil", "Info Untitled "),
        ("\tError:      \tNot equal", "Info Untitled "),
        ("\tbuiltins.AssertionError: ", "Error Exception AssertionError:"),
        ("\tshop.OutOfStock: a", "Error Exception shop.OutOfStock: a"),
        ("\tshop.Cart", "Info Untitled "),
        ("  |     KeyError: a", "Info Untitled "),
        ("[trace] [a] 500 Internal Server Error (0.02s, 50/s)", "Error Request <_> <_> 500 in 0.020"),
        ("[info] 500 Rows (2ms)", "Info Message [info] <_> Rows (<_>)"),
        ("[info] got 502 Bad Gateway (2ms)", "Info Message [info] got <_> Bad Gateway (<_>)"),
        (r#""GET /a" Error (404): "Not found""#, "Info Request GET <_> 404"),
        ("level=debug msg=a", "Debug Message a"),
        (
            r#"2026/03/01 10:00:00 [error] 7#7: *1 connect() failed, client: ::1, request: "GET /?a=b HTTP/1.1", host: "a""#,
            "Error Message [error] <_> connect() failed",
        ),
        (
            r#"[error] 7#7: *1 open() "/a.css" failed (2: No such file or directory), client: ::1"#,
            r#"Warning Message [error] <_> open() "<_>" failed (<_>: No such file or directory)"#,
        ),
        (
            "[crit] connect() to unix:/a failed (2: No such file or directory)",
            "Error Message [crit] connect() to unix:<_> failed (<_>: No such file or directory)",
        ),
        (
            "a.exceptions.DisallowedHost: Invalid HTTP_HOST header: 'a'",
            "Warning Exception a.exceptions.DisallowedHost: Invalid HTTP_HOST header: 'a'",
        ),
        ("path=/a status=200 duration=17", "Info Request <_> /a 200 in 0.017"),
        ("path=/a status=200 duration=NaN", "Info Request <_> /a 200"),
        ("INFO set level=error", "Info Message INFO set level=error"),
        ("[warn] got ERROR: connection refused", "Warning Message [warn] got ERROR: connection refused"),
        ("WARN slow GET /a 200", "Warning Request GET /a 200"),
        ("GET /a-ERROR 200", "Info Request GET /a-ERROR 200"),
        ("ERROR stopping\npanic: nil map\n\ngoroutine 1 [running]:", "Error Exception panic: nil map"),
        ("GET /a by user 512", "Info Message GET <_> by user <_>"),
        ("GET /a 512 ms", "Info Message GET <_> ms"),
        ("[512] GET /a 3ms", "Info Message GET <_>"),
        ("called GET https://pay.example/a 503", "Info Message called GET https:<_>"),
        (r#""GET /a HTTP/1.1" 200 5 "-" "a [500]: GET / status=500""#, "Info Request GET /a 200"),
        (r#""GET /a HTTP/9.9" 505 5"#, "Warning Request GET /a 505"),
        ("level=error method=GET path=/a status=403", "Warning Request GET /a 403"),
        ("thread 'a' panicked at a.rs:1:2:\nno pool", "Error Exception thread 'a' panicked at a.rs:<_>: no pool"),
    ] {
        assert_eq!(describe(line, None), want, "{line}");
    }
}

#[test]
fn a_record_is_named_by_its_kind_unless_it_says_more() {
    let record = |value: &str| {
        format!("fetch|Wed, 03 Jul 2024 07:06:42 GMT|DE|/a/b-1.0.zip|TLSv1.3|{value}||sdist|tool/2.4 {{\"ci\":null}}")
    };
    for value in ["left-pad", "", "é", "New Zealand", "0.1", "error", "Fatal", "panic", "warning"] {
        assert_eq!(describe(&record(value), None), "Info Message fetch|<_>", "{value}");
        assert_eq!(describe(&record(value).replace('|', "\t"), None), "Info Message fetch\t<_>", "{value}");
    }
    for (value, severity) in [
        ("ERROR", "Error"),
        (" warn ", "Warning"),
        ("Connection refused", "Error"),
        ("ERROR/Worker-1", "Error"),
        (&format!("/{}: connection refused", "a/".repeat(200)), "Error"),
        ("user signed in", "Info"),
        ("OUT_OF_MEMORY", "Info"),
        ("denied", "Info"),
        ("java.io.IOException", "Info"),
    ] {
        let description = describe(&record(value), None);
        assert!(description.starts_with(severity) && description.contains("|DE|"), "{description}");
    }

    let failed = Labels::from_pairs([("level", "error")]);
    assert!(describe(&record("a"), Some(&failed)).contains("|DE|"));
    assert!(describe("job|10:00|error|a|b|c|d|e|f", None).starts_with("Error"));
    assert_eq!(describe("fetch|DE|a|b", None), "Info Message fetch|DE|a|b");
    assert_eq!(describe("|a|b|c|d|e|f|g|h", None), "Info Message |a|b|c|d|e|f|g|h");
}

#[test]
fn opentelemetry_attributes_name_the_exception() {
    let metadata =
        Labels::from_pairs([("exception_type", "KeyError"), ("exception_message", "'A'"), ("severity_text", "WARN")]);
    assert_eq!(describe("request failed", Some(&metadata)), "Warning AttachedException KeyError: 'A'");

    let trace = [("exception_type", "Error"), ("exception_stacktrace", "Error\n    at f (a.js:1:2)")];
    let mut reader = LineReader::default();
    reader.read_line("request failed", Some(&Labels::from_pairs(trace)), None);
    assert_eq!(reader.pattern.full_title(), "Error @ a.js in f");
}

#[test]
fn exceptions_have_names() {
    for (title, want) in [
        ("http: panic serving <_>: nil map", Some("panic")),
        ("Exception in thread \"main\" java.io.IOException: a", Some("java.io.IOException")),
        ("app.rb:<_>:in `read': no file (Errno::ENOENT)", Some("Errno::ENOENT")),
        ("shop.OutOfStock: a", Some("shop.OutOfStock")),
        ("FATAL ERROR: out of memory", None),
    ] {
        assert_eq!(crate::exception_name(title), want, "{title}");
    }
}

/// Lines of the pieces that readers look for. A regular expression as the strategy would be slow for so many.
fn any_line() -> impl Strategy<Value = String> {
    const WORDS: &str = concat!(
        r#"{"|msg|path|status|level|500|GET /|2 stdout F|AError|12|ms|µs|http:/|host|Completed |<_>| [|] "|"#,
        "\n\tat |\n  File \"|\", line |:in '|\n#|.php:1|.go:1|(|)| @ ",
    );
    const SIGNS: [&str; 12] = [" ", "|", "=", "\"", ":", ",", "\\", "\n", "\x1b", "/", "é", "}"];
    // All signs together are as likely as one word.
    let pieces = Vec::from_iter(WORDS.split('|').flat_map(|word| [word; SIGNS.len()]).chain(SIGNS));
    prop::collection::vec(prop::sample::select(pieces), 0..=400).prop_map(|pieces| pieces.concat())
}

proptest! {
    #[test]
    fn requests_are_read_in_formats_that_no_program_has(
        lead in r"(2026-03-01 10:00:00,503 )?(INFO |\[info\] )?(\[417\] )?(shop\.http: )?",
        gap in r" | - | \| |\t",
        request in r#"POST /cart/17|"POST /cart/17 HTTP/1\.1"|POST +"/cart/17"|\[POST\] /cart/17\?a=404"#,
        took in r"250ms|0\.25s|250000µs|\(250\.0ms\)",
        status in "200|302|500|503",
        order in Just(vec![0, 1, 2, 3]).prop_shuffle(),
    ) {
        let parts = [request.as_str(), &status, &took, "192.0.2.7"];
        let line = lead + &order.iter().map(|part| parts[*part]).collect::<Vec<_>>().join(&gap);
        let severity = if status.starts_with('5') { "Error" } else { "Info" };
        prop_assert_eq!(describe(&line, None), format!("{severity} Request POST /cart/<_> {status} in 0.250"), "{}", line);
    }

    #[test]
    fn a_stated_level_wins_over_the_message(
        lead in r"(2026-03-01T10:00:00Z |Mar  1 10:00:00 web shop\[7\]: )?(\[main\] )?",
        level in r"WARN|WRN|\[(W|warn|Warning +|http:warn)\]|<warning>|\| warn \||app\.WARNING:",
        message in "( ERROR| error:| INFO| connection refused| panic:| KeyError:| ok){1,4}",
    ) {
        let line = lead + &level + &message;
        prop_assert!(describe(&line, None).starts_with("Warning Message"), "{}", line);
    }

    #[test]
    fn a_short_title_hides_no_level_of_the_header(
        kind in "fetch|error|panic|Note",
        value in r"(a|17|/b|error|ERROR|warn|W|panic|Connection refused|Killed|null|[ =:./\[\]]){1,5}",
        position in 0usize..3,
    ) {
        let mut values = ["x"; 8];
        values[position] = &value;
        let line = format!("{kind}|{}", values.join("|"));
        if describe(&line, None) == format!("Info Message {kind}|<_>") {
            // Behind a bracket, it is read like any other line.
            prop_assert!(describe(&format!("({line}"), None).starts_with("Info Message"), "{}", line);
        }
    }

    #[test]
    fn titles_of_any_line_are_short(line in any_line()) {
        prop_assert!(describe(&line, None).len() < 400);
        let mut reader = LineReader::default();
        reader.read_line(&format!("AError: a\n{line}"), None, None);
        let pattern = &reader.pattern;
        let full_title = pattern.full_title();
        prop_assert_eq!(crate::split_frame(&full_title), (pattern.title.as_str(), pattern.frame()));
        prop_assert!(pattern.frame().len() < 300);
        crate::LineClassifier::default().classify(&line, None, &Labels::empty(), |_, value| assert!(!value.is_empty()));
        let mut page = LogPage::new(Labels::empty());
        line.split('\n').for_each(|line| page.push(1, line, Labels::empty()));
        prop_assert!(fold_event(&page, 1, "AError").is_some());
    }
}

#[test]
fn a_quoted_request_can_have_any_method() {
    for (request, is_request) in
        [("PROPFIND /dav HTTP/1.1", true), ("SELECT /dav FROM", false), ("Get /dav HTTP/1.1", false)]
    {
        let mut reader = LineReader::default();
        reader.read_line(&format!(r#"::1 - - [01/Mar/2026:10:00:00 +0000] "{request}" 207 157"#), None, None);
        assert_eq!(reader.pattern.request().is_some(), is_request, "{request}");
    }
}

#[test]
fn a_severity_number_counts_without_a_text() {
    for (number, text, expected) in
        [("17", "", "Error"), ("21", "", "Error"), ("13", "", "Warning"), ("9", "ERROR", "Error")]
    {
        let metadata = Labels::from_pairs([("severity_number", number), ("severity_text", text)]);
        assert!(describe("cannot save", Some(&metadata)).starts_with(expected), "{number} {text}");
    }
}
