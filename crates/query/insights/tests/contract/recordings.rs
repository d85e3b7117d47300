//! Scores the rules on the logs of real programs in tests/recordings. `--nocapture` shows a row for each program.
//!
//! `RECORDINGS` names another folder, such as one with programs that the rules have not seen yet.

use crate::rounds::JudgedLog;
use serde_json::Value;
use std::path::{Path, PathBuf};

const MAX_DELAY_MINUTES: i64 = 10;
const MAX_RECORDING_BYTES: usize = 64 << 20;
/// The outages that the rules do not find in time. These programs log neither their successes nor most of their failures.
const MISSED: [&str; 6] =
    ["bind9/busy", "bind9/quiet", "dnsmasq/busy", "dnsmasq/quiet", "mariadb/busy", "mariadb/quiet"];

#[derive(Default)]
struct RunScore {
    /// The first red tile that no fault explains.
    false_alarm: Option<String>,
    /// The minutes from the fault to the first red tile, and its sentence.
    alarm: Option<(i64, String)>,
    ended_early: bool,
}

fn score_run(path: &Path) -> RunScore {
    let file = std::fs::read(path).expect("a recording");
    let text = encoding::gzip::decompress(&file, MAX_RECORDING_BYTES).expect("a gzip file");
    let text = String::from_utf8_lossy(&text);
    let (header, rows) = text.split_once('\n').expect("a header");
    let header: Value = serde_json::from_str(header).expect("a header in JSON");
    let start_ms = header["start_unix_ms"].as_i64().expect("a start");
    let second_of = |name: &str| Some((start_ms + header[name].as_i64()?) / 1000);

    let mut lines = Vec::new();
    for (offset_ms, line) in rows.lines().filter_map(|row| row.split_once('\t')) {
        lines.push(((start_ms + offset_ms.parse::<i64>().expect("milliseconds")) / 1000, line.to_owned()));
    }
    let fault = second_of("event_ms").zip(second_of("mended_ms"));

    let mut log = JudgedLog::new(lines);
    let mut score = RunScore::default();
    for now in (start_ms / 1000 + 60..=second_of("end_ms").expect("an end")).step_by(60) {
        let red = log.judge(now).filter(|verdict| verdict.health.is_broken()).and_then(|verdict| verdict.finding);
        match (red, fault.filter(|(begin, _)| now > *begin)) {
            (Some(finding), Some((begin, _))) => _ = score.alarm.get_or_insert(((now - begin + 30) / 60, finding.text)),
            (Some(finding), None) => _ = score.false_alarm.get_or_insert(finding.text),
            (None, Some((_, end))) => score.ended_early |= score.alarm.is_some() && now < end,
            (None, None) => {}
        }
    }
    score
}

#[test]
fn real_outages_are_red_and_their_healthy_twins_are_not() {
    let own = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/recordings");
    let folder = std::env::var_os("RECORDINGS").map_or(own, PathBuf::from);
    let entries = std::fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path());
    let mut programs = Vec::from_iter(entries.filter(|path| path.join("busy-faulty.log.gz").exists()));
    programs.sort();
    assert!(!programs.is_empty());

    let mut missed = Vec::new();
    let mut wrong = Vec::new();
    let mut found_at_both_rates = 0;
    for program in &programs {
        let missed_before = missed.len();
        for rate in ["busy", "quiet"] {
            let name = format!("{}/{rate}", program.file_name().expect("a name").display());
            let [faulty, healthy] =
                ["faulty", "healthy"].map(|twin| score_run(&program.join(format!("{rate}-{twin}.log.gz"))));
            match &faulty.alarm {
                Some((minutes, text)) => println!("{name:24} red after {minutes:2} min: {text}"),
                None => println!("{name:24} never red"),
            }

            if faulty.alarm.is_none_or(|(minutes, _)| minutes > MAX_DELAY_MINUTES) {
                missed.push(name.clone());
            }
            if faulty.ended_early {
                wrong.push(format!("{name}: not red until the repair"));
            }
            wrong.extend(
                [faulty.false_alarm, healthy.false_alarm].into_iter().flatten().map(|text| format!("{name}: {text}")),
            );
        }
        found_at_both_rates += usize::from(missed.len() == missed_before);
    }
    println!("{found_at_both_rates} of {} programs are red at both rates", programs.len());
    assert_eq!((wrong, missed), (Vec::new(), MISSED.map(String::from).to_vec()));
}
