//! Tests syslog headers as daemons and devices send them.

use super::*;

/// Shows the metadata without the severity, whether there is a time, and the text.
fn describe(line: &str) -> String {
    let message = read_syslog(line).expect(line);
    let fields = message.metadata.iter().filter(|(name, _)| *name != "severity");
    let fields: String = fields.map(|(name, value)| format!("{name}={value} ")).collect();
    let has_time = message.time.is_some_and(|seen| seen.written.is_some());
    format!("{}{fields}| {}", if has_time { "time " } else { "" }, message.text)
}

#[test]
fn headers_of_rfc_3164_are_parsed() {
    for (header, want) in [
        ("2026-12-20T08:54:04Z cache1 edge[12]: GET /", "time hostname=cache1 app_name=edge process_id=12 | GET /"),
        ("Dec 20 08:54:04 mx postfix/qmgr[7]: a: b", "time hostname=mx app_name=postfix/qmgr process_id=7 | a: b"),
        ("Dec  2 08:54:04 mx cron[7]:[job] x", "time hostname=mx app_name=cron process_id=7 | [job] x"),
        ("Dec 20 08:54:04 mx cron[7] x", "time hostname=mx app_name=cron process_id=7 | x"),
        (" Dec 20 08:54:04 2026 mx cron: x", "time hostname=mx app_name=cron | x"),
        ("Dec 20 08:54:04 CET mx cron: x", "time hostname=mx app_name=cron | x"),
        ("Dec 20 08:54:04 WEST cron: x", "time hostname=WEST app_name=cron | x"),
        ("Dec 20 08:54:04 2001:db8::1  cron: x", "time hostname=2001:db8::1 app_name=cron | x"),
        ("Dec 20 08:54:04 fe80:: cron: x", "time hostname=fe80:: app_name=cron | x"),
        ("Dec 20 08:54:04 mx it broke: twice", "time hostname=mx | it broke: twice"),
        ("Dec 20 08:54:04 mx [job]: x", "time hostname=mx | [job]: x"),
        ("Dec 20 08:54:04 mx CEF:0|a|b: c", "time hostname=mx | CEF:0|a|b: c"),
        // Without a host
        ("Dec 20 08:54:04 cron: a b", "time app_name=cron | a b"),
        ("Dec 20 08:54:04 cron[7]: a: b", "time app_name=cron process_id=7 | a: b"),
        ("Dec 20 08:54:04 rebooting", "time | rebooting"),
        ("Dec 20 08:54:04 {\"a\": 1}", "time | {\"a\": 1}"),
        ("Dec 20 08:54:04 src=10.0.0.1 dst=10.0.0.2", "time | src=10.0.0.1 dst=10.0.0.2"),
        ("Dec 20 08:54:04 last message repeated 2 times", "time | last message repeated 2 times"),
        // Without a time
        ("cron[7]: x", "app_name=cron process_id=7 | x"),
        ("error: x", "| error: x"),
        ("1 file was copied to the disk", "| 1 file was copied to the disk"),
        ("backup: Dec 20 08:54:04 is missing", "| backup: Dec 20 08:54:04 is missing"),
        // Cisco's IOS, NX-OS, ASA and Meraki
        ("52: *Dec 20 08:54:04.123: %SYS-5-RESTART: x", "time message_id=52 | %SYS-5-RESTART: x"),
        (
            "52: r1: 000049: Dec 20 08:54:04 CET: %SYS-5-RESTART: x",
            "time hostname=r1 message_id=000049 | %SYS-5-RESTART: x",
        ),
        (": 2026 Dec 20 08:54:04 UTC: %ETHPORT-5-IF_UP: x", "time | %ETHPORT-5-IF_UP: x"),
        ("Dec 20 2026 08:54:04 fw : %ASA-6-302013: x", "time hostname=fw | %ASA-6-302013: x"),
        ("1 1797756844.5 MX84 flows src=10.0.0.1", "time hostname=MX84 | flows src=10.0.0.1"),
    ] {
        assert_eq!(describe(&format!("<134>{header}")), want);
    }
}

#[test]
fn headers_of_rfc_5424_are_parsed() {
    for (rest, want) in [
        ("- - x", "| x"),
        ("- - \u{feff}[up] x", "| [up] x"),
        ("- State changed", "| State changed"),
        ("- [up] x", "| [up] x"),
        (
            "ID7 [a@1 b=\"c]\\\"\\\\\"][d e=\"\"] x",
            "message_id=ID7 structured_data=[a@1 b=\"c]\\\"\\\\\"][d e=\"\"] | x",
        ),
        ("- [a@1]", "structured_data=[a@1] | "),
        ("- [a@1 b=\"c x", "| [a@1 b=\"c x"),
    ] {
        for (start, time) in
            [("<14>1 -", ""), ("83 <14>1 2026-12-20T08:54:04Z", "time "), ("<14>1 Dec 20 08:54:04", "time ")]
        {
            let want = format!("{time}hostname=host app_name=app process_id=web.3 {want}");
            assert_eq!(describe(&format!("{start} host app web.3 {rest}")), want);
        }
    }
}

#[test]
fn the_priority_gives_the_severity_of_lines_that_are_not_json() {
    assert_eq!(read_syslog("<131>x").expect("has a priority").metadata, [("severity", "error".to_owned())]);
    assert_eq!(read_syslog("<131>{}").expect("has a priority").metadata, []);
    for line in ["", "<", "<a>", "<999>x", "<1", "12 x", "<p>text</p>", "ä", "<1234>x", "1 <b>x"] {
        assert_eq!(read_syslog(line), None, "{line}");
    }
}

proptest::proptest! {
    #[test]
    fn no_word_is_lost(line in "<13>(1 )?(- |Dec 20 08:54:04|52: ){0,2}([-\\[\\]\"@:= 7ä]|word){0,24}") {
        let message = read_syslog(&line).expect("has a priority");
        let in_metadata: usize = message.metadata.iter().map(|(_, value)| value.matches("word").count()).sum();
        proptest::prop_assert!(line.ends_with(message.text));
        proptest::prop_assert_eq!(in_metadata + message.text.matches("word").count(), line.matches("word").count());
    }
}
