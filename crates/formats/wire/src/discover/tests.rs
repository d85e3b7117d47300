//! Finds service names and levels in labels and lines.

use super::*;
use tenancy::DiscoverySettings;

#[test]
fn levels_are_detected() {
    let fields = DiscoverySettings::default().level_fields;
    let check = |seen: &[(&str, &str)], line: &str, want: Option<&str>| {
        let mut level = LevelDetector::new(&fields);
        for (name, value) in seen {
            level.add_field(name, value);
        }
        assert_eq!(level.detect(line), want, "{seen:?} {line:?}");
    };
    for (line, want) in [
        ("", "unknown"),
        ("nothing of that kind", "unknown"),
        ("Traceback (most recent call last):\n  File \"a.py\", line 3\nKeyError: 'x'", "error"),
        ("thread 'main' panicked at src/main.rs:3:5:", "error"),
        ("no panic: all is well", "unknown"),
        ("information desk is a terror to debugging", "unknown"),
        ("terrors and debuggers", "unknown"),
        ("2024-01-01T00:00:00Z WARN slow", "warn"),
        ("[ERR] it broke: info follows", "error"),
        ("x inf y", "unknown"),
        (r#"{"level":"inf"}"#, "info"),
        (r#"{"a":{"level":"error"},"level":"debug"}"#, "debug"),
        (r#"{"level":"debug","a":{"level":"error"}}"#, "debug"),
        (r#"{"a":{"severity":"error"}}"#, "error"),
        (r#"{"a":{"b":{"severity":"fatal"}},"m":"x warn"}"#, "fatal"),
        (r#"{"a":[1,"error"],"level":5,"c":null}"#, "error"),
        (r#"{"level":"warn","cut":"#, "warn"),
        ("\x1b[31mERROR\x1b[0m save order", "error"),
        ("\x1b[36mlevel\x1b[0m=warn an error", "warn"),
        ("10:00 \x1b[32mINF\x1b[0m retry after error", "info"),
        ("10:00 UTC [7] STATEMENT:  select * from error", "info"),
        ("10:00 [emerg] 7#7: bind() failed", "fatal"),
        (r#"::1 - - [x] "GET / HTTP/1.1" 200 9 "-" "PANIC [crit]""#, "unknown"),
        ("GET /a/b.FAIL FAIL", "unknown"),
        ("a red alert] in WRN_CODES", "unknown"),
        (r#"{"reqId":"a","level":2,"message":"an error"}"#, "warn"),
        (r#"{"level":2,"reqId":"a"}"#, "unknown"),
        (r#"{"level":30,"msg":"an error"}"#, "info"),
        ("a=b level=crit msg=x", "unknown"),
        (r#"msg="an error" level="warning" x=y"#, "warn"),
        ("leveled=error severity=trace", "trace"),
        ("=level=info", "info"),
        (r#"{"level":"info","msg":"saved","record":{"level":"error"}}"#, "info"),
        (r#"{"msg":"an error","record":7}"#, "error"),
        (r#"{"PRIORITY":"1","msg":"a ticket"}"#, "unknown"),
        (r#"{"PRIORITY":"8","MESSAGE":"a"}"#, "unknown"),
        (r#"{"PRIORITY":"4","MESSAGE":"cut sho"#, "warn"),
        (r#"{"MESSAGE":"\"PRIORITY\":\"0\"","PRIORITY":"7"}"#, "debug"),
        ("get|1|2|3|error|5|6|7|8", "unknown"),
        ("get|/a|error|3|4|5|6|7|8", "unknown"),
        ("get|1|2|error|4|5|6|7|8", "error"),
        ("get|1|2|3|ERROR|5|6|7|8", "error"),
        ("get|1|2|3|error|5|6|7|it broke", "error"),
        ("get|1|2|3|error|5", "error"),
        (r#"{"message":"an error","log.level":"info"}"#, "info"),
        (r#"{"Body":"an error","SeverityText":"Information"}"#, "info"),
        (r#"msg="an error" log.level=dbg"#, "debug"),
        (r#"msg="an error" SEVERITY_TEXT=warn"#, "warn"),
        ("GET /help/error/12.html 200", "unknown"),
        ("to info.example.org in 3 ms", "unknown"),
        ("backup of debug-symbols done by log_error", "unknown"),
        ("[warn] slow", "warn"),
        ("there was an error.", "error"),
        ("error: it broke", "error"),
        ("state=error code=7", "error"),
        ("1 trace.go:897] Failed loading config; disabling tracing", "unknown"),
        (r#"{"msg":"batch done","errors":0}"#, "unknown"),
        (r#"{"err":null,"error": "","warn":0,"debug":false,"m":"x"}"#, "unknown"),
        (r#"{"error":"refused"}"#, "error"),
        ("error= err=<nil> m=x", "unknown"),
        (r#"{"request":"GET /a?levels=x%7Cerror&b","status":200}"#, "unknown"),
    ] {
        check(&[], line, Some(want));
    }
    check(&[("level", "Warning")], "error", Some("warn"));
    check(&[("log_level", "Information")], "error", Some("info"));
    check(&[("Severity_Text", "trc")], "error", Some("trace"));
    check(&[("level", "notice")], "error", Some("notice"));
    check(&[("level", "notice"), ("severity", "warn")], "error", Some("warn"));
    check(&[("level", "a text that is too long to be a level")], "error", Some("error"));
    check(&[("severity_number", "10")], "error", Some("info"));
    check(&[("severity_number", "25")], "error", Some("error"));
    check(&[("severity_number", "0")], "x", Some("unknown"));
    check(&[("severity_text", "ERROR"), ("severity_number", "1")], "x", Some("error"));
    check(&[("detected_level", "x")], "error", None);
    check(&[("detected_level", "")], "error", Some("error"));
}

#[test]
fn service_names_are_discovered() {
    let names = ["app".to_owned(), "job".to_owned()];
    let labels =
        |name: &str| [("job", "j"), ("app", ""), ("other", "x")].into_iter().find(|l| l.0 == name).map(|l| l.1);
    assert_eq!(service_name(&names, labels), Some("j"));
    assert_eq!(service_name(&names, |_| None), Some("unknown_service"));
    assert_eq!(service_name(&[], labels), None);

    let syslog = |name: &str| ["job", "app_name"].into_iter().find(|label| *label == name);
    assert_eq!(service_name(&DiscoverySettings::default().service_name, syslog), Some("app_name"));
}

proptest::proptest! {
    #[test]
    fn any_line_has_a_level(line: String) {
        let fields = DiscoverySettings::default().level_fields;
        proptest::prop_assert!(LevelDetector::new(&fields).detect(&line).is_some());
    }
}

#[test]
fn every_word_of_the_table_is_found_at_any_offset() {
    for (name, level) in LogLevel::names_in(LevelUse::Word) {
        let upper_case = name.to_uppercase();
        for spelling in [name, &upper_case, &format!("{}{}", &upper_case[..1], &name[1..])] {
            for padding in 0..70 {
                let line = format!("{} terror errors [{spelling}] text", "x".repeat(padding));
                assert_eq!(level_in_text(&line), Some(level), "{line}");
            }
        }
    }
}

#[test]
fn a_key_is_a_whole_word_however_long_the_word_before_is() {
    let fields = ["level".to_owned()];
    // Searching backwards for the start of each of these keys would take minutes.
    let word = "level=".repeat(200_000);
    assert_eq!(level_in_logfmt(&word, &fields), None);
    assert_eq!(level_in_logfmt(&format!("{word}info\tlevel=warn"), &fields), Some(LogLevel::Warn));
}

#[test]
fn the_end_of_the_header_hides_no_level() {
    let search = &*LEVEL_SEARCH;
    for word in ["error", "Warn", "ERR", "WRN", "[crit]", "LOG:", "terror", "a=1 FATAL", "\"x\" WRN info", "INF=1"] {
        for padding in (0..4).chain(245..260) {
            let line = format!("{}{word} DBG debug", " ".repeat(padding));
            let everywhere = search.words_and_marks.find_iter(line.as_bytes()).map(|found| found.start());
            assert_eq!(level_in_text(&line), level_in_words(&line, everywhere), "{word} after {padding}");
        }
    }
}
