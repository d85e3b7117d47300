//! Tests the times that are read from lines, and the notices about them.

use crate::lines::NoticeKind::{self, *};
use crate::lines::{LineDecoder, LineOptions};
use jiff::Timestamp;
use proptest::prelude::*;

const NOW: &str = "2024-12-01T12:00:00Z";

fn unix_nanos(time: &str) -> i64 {
    time.parse::<Timestamp>().expect("a time").as_nanosecond() as i64
}

/// Returns the time of each entry, or `-`, and the kind and number of lines of each notice.
fn read_at(now: &str, text: &str, options: &[(&str, &str)]) -> (Vec<String>, Vec<(NoticeKind, u64)>) {
    let mut line_options = LineOptions::default();
    for (name, value) in options {
        assert_eq!(line_options.set(name, value), Ok(true));
    }
    let mut decoder = LineDecoder::new(line_options, unix_nanos(now));
    let mut entries = Vec::new();
    decoder.feed(text.as_bytes(), &mut entries);
    decoder.finish(&mut entries);
    let show = |time: i64| Timestamp::from_nanosecond(time.into()).expect("in range").to_string();
    let times = entries.iter().map(|entry| entry.time.map_or("-".to_owned(), show)).collect();
    (times, decoder.take_notices().iter().map(|notice| (notice.kind, notice.lines)).collect())
}

/// Checks the time of one line, and its notice.
#[track_caller]
fn check(line: &str, options: &[(&str, &str)], time: &str, notice: Option<NoticeKind>) {
    let want = (vec![time.to_owned()], Vec::from_iter(notice.map(|kind| (kind, 1))));
    assert_eq!(read_at(NOW, line, options), want, "{line} with {options:?}");
}

#[test]
fn a_column_has_the_time_of_the_line_before_only_if_it_is_equal() {
    let zones = ["GMT|x", "GMT|y", "GMT+0200|x", "GMT|x", "GMT x", "GMT +0100 x"];
    let lines = zones.map(|zone| format!("a|Wed, 03 Jul 2024 07:06:42 {zone}"));
    let want = ["07", "07", "05", "07", "07", "06"].map(|hour| format!("2024-07-03T{hour}:06:42Z"));
    assert_eq!(read_at(NOW, &lines.join("\n"), &[]).0, want);
}

#[test]
fn default_formats_of_common_programs_are_read() {
    let formats = include_str!("formats.txt").replace('␛', "\x1b");
    for program in formats.split("\n\n").skip(1) {
        let (seconds, lines): (Vec<&str>, Vec<&str>) =
            program.lines().skip(1).filter_map(|l| l.split_once(' ')).unzip();
        let time = |seconds: &&str| if *seconds == "-" { "-".into() } else { format!("2024-07-03T07:06:{seconds}Z") };
        let want = (seconds.iter().map(time).collect(), Vec::new());
        assert_eq!(read_at(NOW, &lines.join("\n"), &[("timezone", "Europe/Berlin")]), want, "{program}");
        let (times, notices) = read_at(NOW, &lines.join("\n"), &[("times", "arrival")]);
        assert!(times.iter().all(|time| time == "-") && notices.is_empty(), "{program}");
    }
}

#[test]
fn zones_count_in_all_forms() {
    for (zones, utc) in [
        (&["Z", "z", " Z", " UTC", "UTC", " utc", " GMT", " (UTC)", "+00:00", " -0000", " Etc/UTC"][..], "12:00"),
        (&["+02", "+2", " +02", "+0200", " +0200", "+02:00", " +2:00", " +02:00:00", " +0200 CEST"], "10:00"),
        (&[" GMT+2", " UTC+02:00", " GMT+0200", " GMT +0200", " CEST", "CEST", " (CEST)", " MESZ", " SAST"], "10:00"),
        (&[" Europe/Berlin", "[Europe/Berlin]", "+02:00[Europe/Berlin]", " Etc/GMT-2"], "10:00"),
        (&[" -03", "-03", " BRT", " ADT", " UTC-3", " America/Argentina/Buenos_Aires"], "15:00"),
        (&[" +0545", " NPT", " Asia/Kathmandu"], "06:15"),
        (&[" +10", " AEST", " ChST"], "02:00"),
        (&[" CST +0800", " +0800 CST", " HKT"], "04:00"),
        (&[" NDT", " -0230", " America/St_Johns"], "14:30"),
    ] {
        for zone in zones {
            let time = format!("2024-07-03 12:00:00{zone}");
            for line in [format!("{time} [7] LOG:  x"), format!("[{time}] x"), format!(r#"{{"time":"{time}"}}"#), time]
            {
                check(&line, &[("timezone", "Asia/Tokyo")], &format!("2024-07-03T{utc}:00Z"), None);
            }
        }
    }
}

#[test]
fn the_configured_zone_decides_what_an_abbreviation_means() {
    for (time, zone, utc, notice) in [
        ("2024-07-03 12:00:00 IST", "Asia/Kolkata", "06:30", None),
        ("2024-07-03 12:00:00 IST", "Europe/Dublin", "11:00", None),
        ("2024-07-03 12:00:00 IST", "Asia/Jerusalem", "10:00", None),
        ("2024-07-03 12:00:00 CST", "Asia/Shanghai", "04:00", None),
        ("2024-07-03 12:00:00 CST", "America/Chicago", "18:00", None),
        ("2024-07-03 12:00:00 BST", "Europe/London", "11:00", None),
        ("2024-07-03 12:00:00 PST", "Asia/Manila", "04:00", None),
        ("2024-07-03 12:00:00 +11 users", "Pacific/Noumea", "01:00", None),
        ("2024-07-03 12:00:00 IST", "UTC", "12:00", Some(UnknownZone)),
        ("2024-07-03 12:00:00 CST", "Europe/Berlin", "10:00", Some(UnknownZone)),
        ("2024-07-03 12:00:00 BST", "UTC", "12:00", Some(UnknownZone)),
        ("2024-07-03 12:00:00 +11 users", "UTC", "12:00", Some(UnknownZone)),
        ("2024-07-03 12:00:00 NOVT [7] LOG:", "UTC", "12:00", Some(UnknownZone)),
        ("2024-07-03 12:00:00 XYZ app@shop LOG:  x", "UTC", "12:00", Some(UnknownZone)),
        ("[03-Jul-2024 12:00:00 Mars/Olympus] x", "UTC", "12:00", Some(UnknownZone)),
        ("2024-07-03 12:00:00 LHST x", "UTC", "12:00", Some(UnknownZone)),
        ("2024-07-03T12:00:00FOO x", "UTC", "12:00", Some(UnknownZone)),
        ("2024-07-03T12:00:00+25:00 x", "UTC", "12:00", Some(UnknownZone)),
        ("Wed Jul  3 12:00:00 XYZ 2024", "UTC", "12:00", Some(UnknownZone)),
        ("[03-Jul-2024 12:00:00 Europe/Atlantis] x", "UTC", "12:00", Some(UnknownZone)),
        ("2024-07-03 12:00:00 W. Europe Daylight Time x", "UTC", "12:00", Some(UnknownZone)),
        (r#"{"time":"2024-07-03 12:00:00 local"}"#, "UTC", "12:00", Some(UnknownZone)),
    ] {
        check(time, &[("timezone", zone)], &format!("2024-07-03T{utc}:00Z"), notice);
    }
}

#[test]
fn the_first_word_of_a_message_is_no_zone() {
    let messages = "INFO x|CRIT [7] x|ALERT] x|ERR x|WRN] x|\
                    GET [200] /|POST /|TEST 1|START x|AUDIT [7] x|Main] x|- x|-1 x|-12.5 C|+5 x|-10% x|\
                    -1234-main|Z axis|Zone 1|amqp x|AM-7 x|EST_QUEUE x|CAT=5|TCP/IP x|[EST] x|(main) x";
    for message in messages.split('|') {
        check(&format!("2024-07-03 12:00:00 {message}"), &[("timezone", "Asia/Tokyo")], "2024-07-03T03:00:00Z", None);
    }
}

#[test]
fn padded_quoted_and_unusual_times_are_read() {
    for (line, time) in [
        ("   2024-07-03 09:06:02 x", "09:06:02"),
        ("\t[ 2024-07-03 09:06:02 ] x", "09:06:02"),
        ("\"2024-07-03 09:06:02\",x", "09:06:02"),
        ("'2024-07-03 09:06:02' x", "09:06:02"),
        ("(2024-07-03 09:06:02) x", "09:06:02"),
        (" WARN 2024-07-03 09:06:02 x", "09:06:02"),
        ("[INFO ] [2024-07-03 09:06:02] x", "09:06:02"),
        ("2024- 7- 3  9:06:02 x", "09:06:02"),
        ("2024-7-3 9:6:2 x", "09:06:02"),
        (" 3 Jul 2024  9:06:02 x", "09:06:02"),
        ("2024-Jul-03 09:06:02 x", "09:06:02"),
        ("20240703-9:6:2:45|x", "09:06:02.045"),
        ("2024-07-03-09.06.02.5 x", "09:06:02.5"),
        ("2024-07-03 09:06:02,10.0.0.1,x", "09:06:02"),
        ("2024-07-03 09:06 x", "09:06:00"),
        ("2024-07-03 23:59:60 x", "23:59:59"),
        ("2024-07-03 09:06:02.1234567891 x", "09:06:02.123456789"),
        ("Jul 3, 2024 12:06:02 AM x", "00:06:02"),
        ("Jul 3, 2024 at 9:06:02\u{202f}PM x", "21:06:02"),
        ("2024-07-03 9:06:02 p.m. x", "21:06:02"),
        ("Wed Jul 3 09:06:02 2024 +0200", "07:06:02"),
        ("2024:07:03-09:06:02 x", "09:06:02"),
        ("2024-07-03 11:06:02 CEST-4711-LOG:  x", "09:06:02"),
        ("2024-07-03 06:06:02 -03-4711-LOG:  x", "09:06:02"),
        ("2024-07-03 05:06:02 EST5EDT x", "09:06:02"),
        ("Jul  3 09:06:02 2048 bytes", "09:06:02"),
        ("@40000000668514841dcd6500 x", "09:06:02.5"),
        ("1719997562123 x", "09:06:02.123"),
        ("1719997562123456789", "09:06:02.123456789"),
        (r#"{"time":" 2024-07-03 09:06:02 "}"#, "09:06:02"),
        (r#"{"time":0.25,"ts":"1719997562000"}"#, "09:06:02"),
        (r#"{"Time":"2020-01-01 00:00:00","time":1719997562}"#, "09:06:02"),
        (r#"{"\u0074ime":"2024-07-03 09:06:02","cut":"#, "09:06:02"),
    ] {
        check(line, &[], &format!("2024-07-03T{time}Z"), None);
    }
}

#[test]
fn a_missing_year_is_the_latest_possible() {
    check("Nov 30 08:00:00 x", &[], "2024-11-30T08:00:00Z", None);
    check("Dec 24 08:00:00 x", &[], "2023-12-24T08:00:00Z", None);
    assert_eq!(read_at("2027-01-01T00:00:00Z", "Feb 29 08:00:00 x", &[]).0, ["2024-02-29T08:00:00Z"]);
    let tokyo = [("timezone", "Asia/Tokyo")];
    assert_eq!(read_at("2024-12-31T16:00:00Z", "Jan  1 00:30:00 x", &tokyo).0, ["2024-12-31T15:30:00Z"]);
}

#[test]
fn times_that_are_not_understood_are_reported() {
    for (line, notice) in [
        ("24/07/03 09:06:42 INFO Executor: x", UnreadableTime),
        ("240703 090642 148 INFO x", UnreadableTime),
        ("[07.03 09:06:42] x", UnreadableTime),
        ("03-JUL-24 09:06:42 x", UnreadableTime),
        ("2024-13-03 09:06:42 x", UnreadableTime),
        ("2024-07-03 25:06:42 x", UnreadableTime),
        ("2024-07-03 09:06:42abc", UnreadableTime),
        ("Feb 30 09:06:42 x", UnreadableTime),
        ("0001-01-01T00:00:00Z x", UnreadableTime),
        ("2024年07月03日 09:06:42 x", UnreadableTime),
        ("июл 03 09:06:42 host x", UnreadableTime),
        ("INFO 24/07/03 09:06:42 x", UnreadableTime),
        ("192.0.2.7 - - [03/lip/2024:09:06:42 +0200] \"GET /\"", UnreadableTime),
        ("date=2024-07-03 time=09:06:42 devname=fw", UnreadableTime),
        (r#"{"timestamp":"yesterday"}"#, UnreadableTime),
        (r#"{"time":"24/07/03 09:06:42"}"#, UnreadableTime),
        ("<13>1 24-07-03T09:06:42Z host app - - - x", UnreadableTime),
        ("03/07/2024 09:06:42 x", AmbiguousDate),
        ("[Nest] 4711  - 07/03/2024, 9:06:42 AM     LOG [NestFactory] x", AmbiguousDate),
        (r#"192.0.2.7 - - [06/05/2024:11:19:31 -0000] "GET / HTTP/1.1" 200 5"#, AmbiguousDate),
        // Logback and Log4j 2 without a configuration, and the consoles of Serilog and zerolog.
        ("09:06:42.585 [main] INFO shop.Main -- started", NoDate),
        ("[09:06:42 INF] Started", NoDate),
        ("9:06AM INF started", NoDate),
        (r#"{"created_at":"2024-07-03T09:06:42Z"}"#, TimeInOtherField),
        ("2024-12-01 14:00:00 x", FutureTime),
    ] {
        check(line, &[], "-", Some(notice));
    }
    let inner = "api.log 2024-07-03 09:06:42 x\n";
    assert_eq!(read_at(NOW, &inner.repeat(2), &[]).1, []);
    assert_eq!(read_at(NOW, &inner.repeat(4), &[]).1, [(TimeInText, 4)]);
    let record = |lines: usize| format!("Start-Date: 2024-07-03  09:06:42\n{}", "Install: x\n".repeat(lines));
    assert_eq!(read_at(NOW, &record(3).repeat(3), &[]).1, [(TimeInText, 3)]);
    assert_eq!(read_at(NOW, &record(20).repeat(3), &[]).1, []);
    assert_eq!(read_at(NOW, &format!("2024-07-03 09:06:42 rows:\n{}", inner.repeat(4)), &[]).1, []);
}

#[test]
fn lines_without_times_give_no_notices() {
    for line in [
        "backup of 2024-07-03 09:06:42",
        "Last login: Wed Jul  3 09:06:42 2024",
        "Expires: Wed, 03 Jul 2024 07:06:42 GMT",
        "Expires: \"Wed, 03 Jul 2024 07:06:42 GMT\"",
        "until 2024-07-03T07:06:42Z",
        "done, 2024-07-03T07:06:42Z is next",
        "a|2024-07-03 07:06:42|b",
        "a|1719997562|b",
        "a|b|c|d|e|2024-07-03T07:06:42Z",
        "2024-07-03",
        "December 20",
        "1.2.3 4:5",
        "16:9 is wide",
        "10:30 lunch",
        "00:11:22:33:44:55 joined",
        "10.0.0.1:80 is up",
        "10.0.0.1 22:33 x",
        "2001:db8::1 is up",
        "Step 3/10 00:01:23",
        "12345 x",
        "123456 654321 x",
        "9999999999 x",
        "1719997562x",
        "[worker] 1500000000 bytes",
        "[12/50] Building x",
        "INFO:root:started",
        "INFO:     127.0.0.1:50 - \"GET / HTTP/1.1\" 200 OK",
        "x=1 time=5",
        r#"{"time":0.25,"t":"x","ts":null}"#,
        r#"{"time":{"start":1}}"#,
        r#"{"time":"12ms","timestamp":null,"size":1719997562}"#,
    ] {
        check(line, &[], "-", None);
    }
    let (times, _) = read_at(NOW, "2024-07-03 09:06:42 rows:\n[1] 2020-01-01 00:00:00", &[]);
    assert_eq!(times, ["2024-07-03T09:06:42Z", "-"]);
}

#[test]
fn earlier_lines_tell_the_order_of_day_and_month() {
    for (dates, want, notices) in [
        (["30/06/2024", "01/07/2024"], ["2024-06-30", "2024-07-01"], vec![]),
        (["6/30/2024", "7/1/2024"], ["2024-06-30", "2024-07-01"], vec![]),
        (["07-07-2024", "08-07-2024"], ["2024-07-07", "-"], vec![(AmbiguousDate, 1)]),
        (["12/07/2024", "13/07/2024"], ["-", "2024-07-13"], vec![(AmbiguousDate, 1)]),
    ] {
        let want = want.map(|date| if date == "-" { "-".into() } else { format!("{date}T09:00:00Z") });
        let text = dates.map(|date| format!("{date} 09:00:00 x\n")).concat();
        assert_eq!(read_at(NOW, &text, &[]), (want.to_vec(), notices), "{text}");
    }
}

/// In Berlin, clocks went back from 03:00 to 02:00 on 2024-10-27, at 01:00 in UTC.
#[test]
fn the_order_of_lines_tells_the_pass_of_a_repeated_hour() {
    for (now, local, utc, doubtful) in [
        (NOW, "02:10:00 02:50:00 02:05:00 02:55:00 03:01:00", "00:10:00 00:50:00 01:05:00 01:55:00 02:01:00", 0),
        (NOW, "02:59:59 02:00:01 02:59:58 02:00:02", "00:59:59 01:00:01 00:59:58 01:00:02", 0),
        (NOW, "02:30:05 02:30:00 02:10:00", "00:30:05 00:30:00 01:10:00", 0),
        (NOW, "02:10:00 02:20:00 03:30:00", "00:10:00 00:20:00 02:30:00", 2),
        (NOW, "02:30:00", "00:30:00", 1),
        (NOW, "03:30:00 02:30:00", "02:30:00 01:30:00", 1),
        ("2024-10-27T00:30:01Z", "02:30:00", "00:30:00", 0),
        ("2024-10-27T01:30:01Z", "02:30:00", "01:30:00", 0),
    ] {
        let text: String = local.split(' ').map(|time| format!("2024-10-27 {time} x\n")).collect();
        let times = utc.split(' ').map(|time| format!("2024-10-27T{time}Z")).collect();
        let notices = Vec::from_iter((doubtful > 0).then_some((RepeatedHour, doubtful)));
        assert_eq!(read_at(now, &text, &[("timezone", "Europe/Berlin")]), (times, notices), "{local}");
    }
    let berlin = [("timezone", "Europe/Berlin")];
    check("2024-10-27 02:30:00 CEST x", &berlin, "2024-10-27T00:30:00Z", None);
    check("2024-10-27 02:30:00 CET x", &berlin, "2024-10-27T01:30:00Z", None);
    check("[27-Oct-2024 02:30:00 Europe/Berlin] x", &[], "2024-10-27T00:30:00Z", Some(RepeatedHour));
    check("2024-03-31 02:30:00 x", &berlin, "2024-03-31T01:30:00Z", Some(SkippedHour));
}

#[test]
fn the_format_can_be_set() {
    for (line, format, time) in [
        ("[03/07/2024 09:06:42] x", "%d/%m/%Y %H:%M:%S", "2024-07-03T07:06:42Z"),
        ("[03/07/2024 09:06:42] x", "[%m/%d/%Y %H:%M:%S]", "2024-03-07T08:06:42Z"),
        ("03/07/2024 09:06:42.5 PM -03 x", "%d/%m/%Y %H:%M:%S", "2024-07-04T00:06:42.5Z"),
        ("03/07/2024 09:06:42 PM EDT x", "%d/%m/%Y %I:%M:%S %p %Z", "2024-07-04T01:06:42Z"),
        ("03/07/2024 09:06:42 +0000", "%d/%m/%Y %H:%M:%S %z", "2024-07-03T09:06:42Z"),
        ("24/07/03 09:06:42 INFO x", "%y/%m/%d %H:%M:%S", "2024-07-03T07:06:42Z"),
        ("240703 090642 148 INFO x", "%y%m%d %H%M%S", "2024-07-03T07:06:42Z"),
        ("[07.03 09:06:42] x", "%m.%d %H:%M:%S", "2024-07-03T07:06:42Z"),
        ("09:06:42.585 [main] x", "%H:%M:%S", "2024-12-01T08:06:42.585Z"),
        ("19:06:42 [main] x", "%H:%M:%S", "2024-11-30T18:06:42Z"),
        ("134681 node-246 1077804742 x", "%s", "2004-02-26T14:12:22Z"),
        ("api.log 2024-07-03 09:06:42 x", "%Y-%m-%d %H:%M:%S", "2024-07-03T07:06:42Z"),
        (r#"{"time":"03/07/2024 09:06:42"}"#, "%d/%m/%Y %H:%M:%S", "2024-07-03T07:06:42Z"),
        ("a=1 time=\"03/07/2024 09:06:42\"", "%d/%m/%Y %H:%M:%S", "2024-07-03T07:06:42Z"),
        ("date=2024-07-03 time=09:06:42 a=1", "date=%Y-%m-%d time=%H:%M:%S", "2024-07-03T07:06:42Z"),
    ] {
        check(line, &[("time_format", format), ("timezone", "Europe/Berlin")], time, None);
    }
    let format = [("time_format", "%d/%m/%Y %H:%M:%S")];
    check("plain", &format, "-", Some(UnreadableTime));
    let (_, notices) = read_at(NOW, "03/07/2024 09:06:42 x\nplain\n2024-07-03 09:06:42 x", &format);
    assert_eq!(notices, [(UnreadableTime, 1)]);
}

#[test]
fn the_field_can_be_set() {
    let time = "2024-07-03T07:06:42Z";
    for (line, field, time, notice) in [
        (r#"{"time":5,"at":1719990402}"#, "at", time, None),
        ("x=\"a b\" at=1719990402", "at", time, None),
        (r#"{"record":{"time":{"timestamp":1719990402.0}}}"#, "record.time.timestamp", time, None),
        (r#"{"event":{},"event.created":1719990402}"#, "event.created", time, None),
        (r#"{"at":{"$date":"2024-07-03T07:06:42Z"}}"#, "at", time, None),
        (r#"{"at":"yesterday"}"#, "at", "-", Some(UnreadableTime)),
        (r#"{"at":null}"#, "at", "-", Some(UnreadableTime)),
        (r#"{"x":{"at":1719990402}}"#, "at", "-", Some(NoTimeField)),
        ("plain", "at", "-", Some(NoTimeField)),
    ] {
        check(line, &[("time_field", field)], time, notice);
    }
    check(r#"{"at":"03/07/2024 07:06:42"}"#, &[("time_field", "at"), ("time_format", "%d/%m/%Y %T")], time, None);
}

#[test]
fn a_syslog_header_supplies_what_the_line_does_not_tell() {
    for (message, time) in [
        ("x", "07:06:42"),
        ("2024-07-03T07:06:41Z x", "07:06:41"),
        ("2024-07-03 09:06:41 x", "07:06:42"),
        ("09:06:41.585 [main] x", "07:06:42"),
        ("", "07:06:42"),
    ] {
        let line = format!("<14>1 2024-07-03T09:06:42+02:00 host app - - - {message}");
        check(&line, &[], &format!("2024-07-03T{time}Z"), None);
    }
    check("<14>Jul  3 09:06:42 host app: 2024-07-03 09:06:41.5 x", &[], "2024-07-03T09:06:41.5Z", None);
}

#[test]
fn a_resumed_w3c_log_stays_in_utc() {
    let mut options = LineOptions::default();
    options.set("timezone", "Asia/Tokyo").expect("a zone");
    let mut decoder = LineDecoder::resume(options, unix_nanos(NOW), b"#Software: IIS\r\n#Version: 1.0\r\n", 4096);
    let mut entries = Vec::new();
    decoder.feed(b"2024-07-03 07:06:42 10.0.0.1 GET /", &mut entries);
    decoder.finish(&mut entries);
    assert_eq!(entries[0].time, Some(unix_nanos("2024-07-03T07:06:42Z")));
}

proptest! {
    #[test]
    fn any_line_is_read(
        line in "(2024|07|3|1719990402|Jul|Wed|INFO|CEST|US/|PM|<13>1 |ä|\\x1b\\[|\\{\"t\":|[-+ :./,TZ\\[\\]\"=|]){1,24}",
        time in "(2024-07-03 09:06:42|Jul  3 9:06:42|9999-12-31 23:59:59)?",
    ) {
        for options in [&[("timezone", "Europe/Berlin")][..], &[("time_format", "%H:%M")], &[("time_field", "t.t")]] {
            read_at(NOW, &format!("{time}{line}"), options);
        }
    }
}
