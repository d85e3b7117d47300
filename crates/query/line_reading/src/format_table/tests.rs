//! The samples of the table get their readings, and the rules of a program have samples.

use super::*;
use crate::{LinePattern, LineReader, MaskedValues, PatternKind};

fn read_sample(sample: &str) -> LineReader {
    let mut reader = LineReader::default();
    reader.read_line(&sample.replace('␛', "\x1b"), None, None);
    reader
}

fn describe(sample: &str) -> String {
    let LineReader { pattern, duration, .. } = read_sample(sample);
    let doubt = if pattern.has_level { "" } else { "?" };
    let mut parts = vec![format!("{}{doubt} {:?}", pattern.severity.name(), pattern.kind), pattern.title.clone()];
    parts.push(pattern.endpoint);
    if let Some(duration) = duration {
        parts.push(format!("{:.2} ms{}", duration.seconds * 1e3, if duration.is_unit_guessed { "?" } else { "" }));
    }

    let starts = [TitleMeaning::FailedStart, TitleMeaning::Start, TitleMeaning::LikelyStart];
    parts.extend(starts.iter().find(|start| start.is_in(&pattern.title)).map(|start| format!("{start:?}")));
    parts.retain(|part| !part.is_empty());
    parts.join(" · ")
}

#[test]
fn samples_get_their_readings() {
    assert_eq!(rules(">").count(), rules("=").count());
    let wrong = rules(">").zip(rules("=")).filter(|(sample, reading)| describe(sample) != *reading);
    let wrong: Vec<_> = wrong.map(|(sample, _)| format!("> {sample}\n= {}", describe(sample))).collect();
    assert!(wrong.is_empty(), "read differently:\n{}", wrong.join("\n"));
}

/// Whether a `detected_level` fits the reading of a line. It knows only marks and words, and a reading knows more.
fn agrees(detected: Option<LogLevel>, pattern: &LinePattern) -> bool {
    let is_decided_by_status = pattern.request_or_check().is_some_and(|[.., status]| status >= "400");
    let is_lowered = is_client_fault(&pattern.title) || TitleMeaning::Refusal.is_in(&pattern.title);
    match detected.map(LineSeverity::from) {
        Some(severity) if severity == pattern.severity => true,
        Some(LineSeverity::Error) if pattern.severity == LineSeverity::Warning => is_lowered,
        // A line of a stack trace is counted with its exception.
        Some(_) => is_decided_by_status || pattern.kind == PatternKind::Untitled,
        None => !pattern.has_level || pattern.severity == LineSeverity::Info,
    }
}

#[test]
fn the_detected_level_of_each_sample_agrees_with_its_reading() {
    let fields = ["level", "severity"].map(str::to_owned);
    let mut wrong = Vec::new();
    for block in TABLE.split("\n> ").skip(1) {
        let mut lines = block.lines();
        let sample = lines.next().expect("a sample");
        let detected = wire::discover::level_in_line(&sample.replace('␛', "\x1b"), &fields);
        let name = detected.map_or(crate::UNKNOWN_LEVEL, LogLevel::name);
        let is_right = match lines.nth(1).and_then(|line| line.strip_prefix("~ ")) {
            Some(want) => name == want,
            None => agrees(detected, &read_sample(sample).pattern),
        };
        if !is_right {
            wrong.push(format!("> {sample}\n= {}\n~ {name}", describe(sample)));
        }
    }
    assert!(wrong.is_empty(), "detected otherwise:\n{}", wrong.join("\n"));
}

#[test]
fn columns_are_read_by_their_names() {
    let names = "timestamp x-edge-result-type sc-bytes sc-status time-taken cs-uri-stem x-host-header cs-method";
    for (names, line, want) in [
        (names, "1798560385 Error 503 200 0.071 /cart www.example.org GET", "info GET /cart 200 www.example.org/cart"),
        (names, "1798560385 Error 200 502 0.071 /cart - POST", "error POST /cart 502 /cart"),
        (names, "1798560385 Hit 200 200 0.071 /healthz - GET", "info check"),
        ("c-ip sc-status", "192.0.2.7 503", "error <_> <_> 503 "),
    ] {
        for delimiter in ["\t", " ", ","] {
            let metadata = model::Labels::from_pairs([(wire::lines::COLUMNS_METADATA, names)]);
            let mut reader = LineReader::default();
            reader.read_line(&line.replace(' ', delimiter), Some(&metadata), None);
            let LinePattern { severity, kind, title, endpoint, .. } = reader.pattern;
            let request = if kind == PatternKind::Check { "check".to_owned() } else { format!("{title} {endpoint}") };
            assert_eq!(format!("{} {request}", severity.name()), want);
            assert_eq!(reader.duration.map(|duration| duration.seconds), line.contains("0.071").then_some(0.071));
        }
    }
}

#[test]
fn the_values_of_an_error_restore_its_text() {
    for sample in rules(">").filter(|sample| !sample.contains(['{', '=', '␛'])) {
        let LineReader { pattern, values, .. } = read_sample(sample);
        let text = MaskedValues(values.into()).fill(&pattern.title);
        assert!(!pattern.is_error() || pattern.request().is_some() || sample.contains(&text), "{text}");
    }
}

#[test]
fn each_rule_of_a_program_matches_one_of_its_samples() {
    for entry in TABLE.split("\n[").skip(1) {
        let samples: Vec<_> = entry.lines().filter_map(|line| line.strip_prefix("> ")).collect();
        for (key, rule) in entry.lines().skip(1).filter_map(|line| line.split_once(' ')) {
            let has_layout = |layout, sample| LineLayout::parse(layout).expect("a layout").matches(sample);
            let is_used = samples.iter().any(|sample| match key {
                "#" | ">" | "=" | "~" => true,
                "placeholder" | "own_source" => rule.split(' ').any(|word| sample.contains(&format!("\"{word}\""))),
                "field" | "level" => rule.split(' ').skip(1).any(|name| sample.contains(name.trim_end_matches('?'))),
                "access" | "json_access" | "record" | "request" | "response" | "cause" | "millis" => {
                    has_layout(rule, sample)
                }
                "unit" | "scale" => has_layout(rule.split_once(' ').expect("a layout").1, sample),
                "failure_end" => read_sample(sample).pattern.title.ends_with(rule),
                "frame" => read_sample(sample).pattern.title.is_empty(),
                _ => {
                    let title = read_sample(sample).pattern.title;
                    MEANING_KEYS.contains(&key) && Regex::new(rule).expect("a phrase").is_match(title.as_bytes())
                }
            });
            assert!(is_used, "{key} {rule}");
        }
    }
}
