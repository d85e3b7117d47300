//! Equal lines of different sources, and the marks and line ends of their programs.

use crate::{READ_TIME, app_stream, push_all, read_stages, run_stages, texts};
use agent_core::context::LogStream;
use ouro_log_stages::LogJob;
use std::collections::{HashMap, HashSet};
use wire::lines::InputOffset;

const TIMESTAMP: &str = "regex: {expression: '(?P<time>.+)'}, timestamp: {source: time, format: UnixNs}";
const SECOND: i64 = 1_700_000_000_000_000_000;

fn without_filename() -> LogJob {
    read_stages(&format!("{TIMESTAMP}, labeldrop: [filename]"))
}

/// The stored times of three equal lines of a file, with a restart after the second.
fn times_of_file(job: &LogJob, number: usize, time: i64) -> Vec<i64> {
    let stream = LogStream { tenant: None, labels: app_stream().labels.with("filename", &format!("/{number}.log")) };
    let line = time.to_string();
    let mut run = job.start_run(None);
    let mut lines = push_all(&mut run, &stream, &[&line, &line]);
    lines.extend(push_all(&mut job.start_run(Some(&run.save())), &stream, &[&line]));
    lines.iter().map(|line| line.time).collect()
}

#[test]
fn equal_lines_of_many_files_stay_distinct_within_their_millisecond() {
    for time in [SECOND, SECOND + 123_456] {
        let job = without_filename();
        let times: HashSet<i64> = (0..1000).flat_map(|number| times_of_file(&job, number, time)).collect();
        assert_eq!(times.len(), 3000);
        assert!(times.iter().all(|time| (SECOND..SECOND + 1_000_000).contains(time)));
    }
}

#[test]
fn each_reading_gives_the_same_times() {
    let job = without_filename();
    let [first, second] = [1, 2].map(|number| times_of_file(&job, number, SECOND));
    assert!(first.is_sorted() && first != second);
    assert_eq!(times_of_file(&job, 2, SECOND), second);
    assert_eq!(times_of_file(&without_filename(), 2, SECOND), second);
}

#[test]
fn a_file_with_its_own_stream_or_with_fine_times_gets_no_offset() {
    assert_eq!(times_of_file(&read_stages(TIMESTAMP), 1, SECOND)[0], SECOND);
    assert_eq!(times_of_file(&without_filename(), 1, SECOND + 5000)[0], SECOND + 5000);
}

#[test]
fn containers_with_equal_labels_get_distinct_times() {
    let [first, second] = ["a", "b"].map(|id| {
        let mut run = read_stages(TIMESTAMP).start_run(None).with_source(id);
        push_all(&mut run, &app_stream(), &[SECOND.to_string()])[0].time
    });
    assert_ne!(first, second);
}

#[test]
fn stages_see_no_byte_order_mark_and_no_final_carriage_return() {
    let cri = |rest| format!("2026-01-01T00:00:00Z stdout {rest}");
    for (unwrap, lines) in [
        ("", vec!["\u{feff}<a\rb>\r\r".to_owned()]),
        ("cri: {},", vec![cri("F \u{feff}<a\rb>\r")]),
        ("cri: {},", vec![cri("P \u{feff}<a\r"), cri("P b>\r"), cri("F ")]),
        ("docker: {},", vec![r#"{"log":"\ufeff<a\rb>\r\r\n"}"#.to_owned()]),
    ] {
        let stages = format!("{unwrap} regex: {{expression: '^<(?P<text>[^>]+)>$'}}, output: {{source: text}}");
        assert_eq!(texts(&run_stages(&stages, &lines)), ["a\rb"], "{lines:?}");
    }
}

#[test]
fn an_unsorted_object_keeps_its_order_and_gets_the_same_times_after_a_restart() {
    let written: Vec<i64> = (0..300).map(|number| SECOND + number * 7 % 50 * 1_000_000).collect();
    let lines: Vec<String> = written.iter().map(i64::to_string).collect();
    let job = read_stages(TIMESTAMP);
    for key in ["a", "b", "c"] {
        let [whole, interrupted] = [lines.len(), 70].map(|lines_per_run| {
            let mut saved: Option<Vec<u8>> = None;
            let mut times = Vec::new();
            for lines in lines.chunks(lines_per_run) {
                let mut run = job.start_run(saved.as_deref());
                run.set_offset(InputOffset::of_object(key, &[]));
                times.extend(push_all(&mut run, &app_stream(), lines).iter().map(|line| line.time));
                saved = Some(run.save());
            }
            times
        });
        assert_eq!(whole, interrupted);

        let mut last_times = HashMap::new();
        for (written, stored) in written.iter().zip(whole) {
            let before = last_times.insert(written, stored).unwrap_or(*written);
            assert!(before < stored && stored < written + 1_000_000, "{key}: {stored}");
        }
    }
}

#[test]
fn read_times_survive_a_restart_and_differ_between_hosts() {
    let times = ["web-1", "web-2"].map(|host| {
        let job = read_stages("").with_clock(wire::lines::LineClock::new(&Default::default()), host);
        let mut run = job.start_run(None).with_source("x.log");
        let mut output = Vec::new();
        for line in ["2001-02-03T04:05:06Z failed", "without a time"] {
            let time = run.read_time(line, READ_TIME);
            run.push(&app_stream(), time, line, &[], &mut output);
            run = job.start_run(Some(&run.save())).with_source("x.log");
        }
        assert_eq!(output[1].time, output[0].time + 1);
        output[0].time
    });
    assert_ne!(times[0], times[1]);
    assert_eq!(times.map(|time| time / 1_000_000), [981_173_106_000; 2]);
}
