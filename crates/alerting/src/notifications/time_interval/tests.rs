//! The edges of each kind of range, and what Alertmanager refuses.

use super::*;

fn parse(periods: &str) -> Result<TimeInterval, String> {
    settings::yaml::from_str(&format!("{{name: i, time_intervals: [{periods}]}}")).map_err(|error| error.to_string())
}

/// Times are in UTC.
fn check(periods: &str, inside: &[&str], outside: &[&str]) {
    let interval = parse(periods).expect(periods);
    for time in inside.iter().chain(outside) {
        let time_ms = format!("{time}Z").parse::<Timestamp>().expect(time).as_millisecond();
        // The second answer comes from the cache.
        let answers = [interval.contains(time_ms), interval.contains(time_ms)];
        assert_eq!(answers, [inside.contains(time); 2], "{periods} at {time}");
    }
}

#[test]
fn ranges_contain_their_times() {
    check("{}", &["2030-01-01T00:00"], &[]);
    check("", &[], &["2030-01-01T00:00"]);
    check("{weekdays: []}", &[], &["2030-01-01T00:00"]);
    check(
        "{times: [{start_time: 09:30, end_time: 17:00}, {start_time: 23:00, end_time: 24:00}]}",
        &["2030-01-01T09:30", "2030-01-01T16:59:59", "2030-01-01T23:59:59"],
        &["2030-01-01T09:29:59", "2030-01-01T17:00", "2030-01-02T00:00"],
    );
    check(
        "{weekdays: ['Sunday:tuesday', FRIDAY]}",
        &["2030-01-06T00:00", "2030-01-08T23:59", "2030-01-11T12:00"],
        &["2030-01-05T23:59", "2030-01-09T00:00"],
    );
    check(
        "{days_of_month: [1, '-2:-1']}",
        &["2030-02-01T00:00", "2030-02-27T00:00", "2028-02-29T00:00", "2030-03-31T00:00"],
        &["2030-02-02T00:00", "2028-02-27T00:00", "2030-03-29T00:00"],
    );
    check("{days_of_month: ['30:31', -31]}", &["2030-04-30T00:00", "2030-05-01T00:00"], &["2030-02-28T00:00"]);
    check("{days_of_month: ['-31:-28']}", &["2030-02-01T00:00"], &["2030-02-02T00:00"]);
    check(
        "{months: ['january:2', 12], years: ['2030:2031']}, {years: [2040]}",
        &["2030-01-01T00:00", "2031-02-28T00:00", "2031-12-31T23:59", "2040-06-01T00:00"],
        &["2029-12-31T23:59", "2030-03-01T00:00", "2032-01-01T00:00"],
    );
}

#[test]
fn locations_follow_daylight_saving() {
    check("{weekdays: [monday], location: Pacific/Auckland}", &["2024-01-07T11:00"], &["2024-01-08T11:00"]);
    // Berlin skipped this hour on 31 March, and had it twice on 27 October.
    check(
        "{times: [{start_time: 02:00, end_time: 03:00}], location: Europe/Berlin}",
        &["2024-03-30T01:00", "2024-04-01T00:00", "2024-10-27T00:30", "2024-10-27T01:30"],
        &["2024-03-31T00:59", "2024-03-31T01:00", "2024-04-01T01:00", "2024-10-27T02:00"],
    );
}

#[test]
fn mistakes_are_refused() {
    for (period, words) in [
        ("times: [{start_time: 22:00, end_time: 06:00}]", "two ranges"),
        ("times: [{start_time: 09:00, end_time: 09:00}]", "must be before"),
        ("times: [{start_time: 9:00, end_time: 10:00}]", "start_time: \"9:00\""),
        ("times: [{start_time: 09:00, end_time: 24:01}]", "end_time: \"24:01\""),
        ("times: [{start_time: 09:60, end_time: 24:00}]", "is not a time"),
        ("times: [{start_time: 09:00}]", "end_time"),
        ("weekdays: ['saturday:sunday']", "begins on sunday"),
        ("weekdays: [mon]", "write monday"),
        ("days_of_month: [0]", "from 1 to 31"),
        ("days_of_month: ['1:32']", "from 1 to 31"),
        ("days_of_month: ['-5:5']", "must end with one"),
        ("days_of_month: ['28:-1']", "before it starts"),
        ("months: ['november:february']", "end of the year"),
        ("years: ['2031:2030']", "before it starts"),
        ("years: ['1:2:3']", "not valid"),
        ("location: ../../etc/passwd", "unknown time zone"),
        ("hours: [1]", "`hours`"),
    ] {
        let error = parse(&format!("{{{period}}}")).err().expect(period);
        assert!(error.contains(words), "{period}: {error}");
    }
}
