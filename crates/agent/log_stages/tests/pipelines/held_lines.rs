//! Partial lines and multi-line blocks: their limits, their timers, and restarts.

use crate::{READ_TIME, app_stream, describe, push_all, read_stages, run_stages, texts};
use agent_core::context::{LogStream, MAX_LINE_BYTES};
use model::{Labels, TenantId};
use ouro_log_stages::{PipelineLine, PipelineRun};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::HashSet;
use std::time::{Duration, Instant};

const MULTILINE: &str = r"multiline: {firstline: '^\S'}";

fn cri(rest: &str) -> String {
    format!("2026-11-30T22:31:58Z {rest}")
}

fn docker(output: &str, log: &str) -> String {
    format!(r#"{{"log":{log:?},"stream":"{output}","time":"2026-11-30T22:31:58Z"}}"#)
}

fn flush_idle(run: &mut PipelineRun, now: Instant) -> (Vec<String>, Option<Instant>) {
    let mut output: Vec<PipelineLine> = Vec::new();
    let next = run.flush_idle(now, &mut output);
    (output.into_iter().map(|line| line.line).collect(), next)
}

#[test]
fn partial_lines_of_two_outputs_and_two_containers_do_not_mix() {
    let parts = [("stdout", "a", false), ("stderr", "x", false), ("stdout", "b", true), ("stderr", "y", true)];
    let cri_lines = parts.map(|(output, text, ends)| cri(&format!("{output} {} {text}", if ends { "F" } else { "P" })));
    let docker_lines =
        parts.map(|(output, text, ends)| docker(output, &format!("{text}{}", if ends { "\n" } else { "" })));
    for (stage, lines) in [("cri: {}", cri_lines), ("docker: {}", docker_lines)] {
        let job = read_stages(stage);
        let mut run = job.start_run(None);
        assert_eq!(push_all(&mut run, &app_stream(), &lines[..2]), []);
        assert_eq!(texts(&push_all(&mut job.start_run(None), &app_stream(), &lines[2..])), ["b", "y"]);
        let output: Vec<_> = push_all(&mut run, &app_stream(), &lines[2..]).iter().map(describe).collect();
        assert_eq!(output, ["{app=web,stream=stdout} ab", "{app=web,stream=stderr} xy"]);
    }
}

#[test]
fn lines_of_two_tenants_are_not_joined() {
    let other = LogStream { tenant: Some(TenantId::new("other").unwrap()), ..app_stream() };
    for (stage, first, second) in
        [("cri: {}", cri("stdout P a"), cri("stdout F  b")), (MULTILINE, "a".into(), " b".into())]
    {
        let mut run = read_stages(stage).start_run(None);
        push_all(&mut run, &app_stream(), &[first]);
        assert_eq!(texts(&push_all(&mut run, &other, &[second])), [" b"]);
    }
}

#[test]
fn a_joined_line_keeps_one_prefix_on_request() {
    let lines = [cri("stdout P"), "2026-11-30T22:31:59Z stdout P a P".into(), cri("stdout F b")];
    assert_eq!(texts(&run_stages("cri: {keep_prefix: true}", &lines)), [cri("stdout F a Pb")]);
    assert_eq!(texts(&run_stages("cri: {keep_prefix: true}, output: {source: content}", &lines)), ["a Pb"]);
}

#[test]
fn a_line_that_never_ends_is_bounded_and_complete() {
    let mut run = read_stages("cri: {}").start_run(None);
    let part = cri(&format!("stdout P {}", "x".repeat(16 << 10)));
    let mut output = push_all(&mut run, &app_stream(), &vec![part; 100]);
    assert!(run.save().len() < MAX_LINE_BYTES);
    run.finish(&mut output);
    assert_eq!(output.iter().map(|line| line.line.len()).max(), Some(MAX_LINE_BYTES));
    assert_eq!(texts(&output).concat().len(), 100 << 14);
}

#[test]
fn a_partial_line_is_released_after_a_minute_without_its_rest() {
    let mut run = read_stages("cri: {}").start_run(None);
    let start = Instant::now();
    let minute = start + Duration::from_secs(60);
    push_all(&mut run, &app_stream(), &[cri("stderr P last words")]);
    assert_eq!(flush_idle(&mut run, start), (vec![], Some(minute)));
    push_all(&mut run, &app_stream(), &[cri("stdout F still busy")]);
    assert_eq!(flush_idle(&mut run, minute), (vec!["last words".into()], None));
}

#[test]
fn a_character_between_two_parts_survives() {
    let job = read_stages("cri: {}");
    for split in 1..4 {
        let (start, end) = "🦀".as_bytes().split_at(split);
        let parts = [("stdout P a", start), ("stderr F ", &b"\xff"[..]), ("stdout F ", end)];
        let mut saved = None;
        let mut output: Vec<PipelineLine> = Vec::new();
        for (prefix, bytes) in parts {
            let mut run = job.start_run(saved.as_deref());
            run.push_bytes(&app_stream(), READ_TIME, &[cri(prefix).as_bytes(), bytes].concat(), &[], &mut output);
            saved = Some(run.save());
        }
        assert_eq!(texts(&output), ["\u{fffd}", "a🦀"]);
    }
}

#[test]
fn blocks_end_at_a_first_line_or_at_their_limit() {
    let lines = [" early", "a", " 1", " 2", " 3", " 4", "b", "c", " 1"];
    let output = run_stages(r"multiline: {firstline: '^\S', max_lines: 3}", &lines);
    assert_eq!(texts(&output), [" early", "a\n 1\n 2", " 3\n 4", "b", "c\n 1"]);
    assert_eq!(texts(&run_stages("", &lines)), lines);
}

#[test]
fn the_timer_of_a_block_runs_only_while_the_input_is_idle() {
    let mut run = read_stages(MULTILINE).start_run(None);
    let start = Instant::now();
    let at = |seconds| start + Duration::from_secs(seconds);
    push_all(&mut run, &app_stream(), &["a"]);
    assert_eq!(flush_idle(&mut run, at(0)), (vec![], Some(at(3))));
    // The source has paused for an hour, and then found more lines.
    assert_eq!(push_all(&mut run, &app_stream(), &[" 1"]), []);
    assert_eq!(flush_idle(&mut run, at(3600)), (vec![], Some(at(3603))));
    assert_eq!(flush_idle(&mut run, at(3602)), (vec![], Some(at(3603))));
    assert_eq!(flush_idle(&mut run, at(3603)), (vec!["a\n 1".into()], None));
}

#[test]
fn many_streams_cannot_fill_the_memory_with_blocks() {
    for line in ["a".to_owned(), "a".repeat(100_000)] {
        let mut run = read_stages(MULTILINE).start_run(None);
        let mut released = 0;
        for number in 0..200 {
            let stream = LogStream { tenant: None, labels: Labels::from_pairs([("host", number.to_string())]) };
            released += push_all(&mut run, &stream, &[&line]).len();
        }
        assert!(run.held_lines() <= 64 && run.save().len() < 1_100_000);
        assert_eq!(released + run.held_lines(), 200);
    }
}

#[test]
fn held_lines_survive_a_change_of_the_stages() {
    let mut run = read_stages(MULTILINE).start_run(None);
    push_all(&mut run, &app_stream(), &["secret"]);
    let hide = "replace: {expression: (secret), replace: x}";
    for (stages, expected) in
        [(format!("decolorize: , {MULTILINE}, {hide}"), &["x\n 1"][..]), (hide.into(), &[" 1", "x"])]
    {
        let mut run = read_stages(&stages).start_run(Some(&run.save()));
        let mut output = push_all(&mut run, &app_stream(), &[" 1"]);
        run.finish(&mut output);
        assert_eq!(texts(&output), expected);
    }
}

#[test]
fn a_saved_run_is_small_and_keeps_equal_lines_apart() {
    let job = read_stages("cri: {}");
    let lines: Vec<_> = (0..50).map(|second| format!("2026-11-30T22:31:{second:02}Z stdout F same")).collect();
    let mut saved = None;
    let mut times = HashSet::new();
    for _ in 0..3 {
        let mut run = job.start_run(saved.as_deref());
        assert!(push_all(&mut run, &app_stream(), &lines).iter().all(|line| times.insert(line.time)));
        saved = Some(run.save());
        assert!(run.save().len() < 50);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn restarts_change_nothing(parts in prop::collection::vec(("std(out|err) [PF] [ ab]{0,3}", any::<bool>()), 0..40)) {
        let stages = format!("cri: {{}}, {MULTILINE}, regex: {{expression: '(?P<x>b+)'}}, labels: {{x: }}");
        let lines: Vec<_> = parts.iter().map(|(rest, _)| cri(rest)).collect();
        let job = read_stages(&stages);
        let mut run = job.start_run(None);
        let mut output = Vec::new();
        for (line, (_, restarts)) in lines.iter().zip(&parts) {
            output.extend(push_all(&mut run, &app_stream(), &[line]));
            if *restarts {
                run = job.start_run(Some(&run.save()));
            }
        }
        run.finish(&mut output);
        prop_assert_eq!(&output, &run_stages(&stages, &lines));
        let count_letters = |text: String| text.matches(['a', 'b']).count();
        prop_assert_eq!(count_letters(texts(&output).concat()), count_letters(lines.concat()));
    }

    #[test]
    fn a_damaged_saved_run_does_not_panic(changes in prop::collection::vec((any::<usize>(), any::<u8>()), 1..4)) {
        let job = read_stages(&format!("cri: {{keep_prefix: true}}, labels: {{flags: }}, {MULTILINE}"));
        let mut run = job.start_run(None);
        push_all(&mut run, &app_stream(), &[cri("stdout F é"), cri("stdout P é")]);
        let mut saved = run.save();
        let length = saved.len();
        changes.iter().for_each(|(index, byte)| saved[index % length] = *byte);
        let mut run = job.start_run(Some(&saved));
        let mut output = push_all(&mut run, &app_stream(), &[cri("stdout F end")]);
        run.finish(&mut output);
        prop_assert!(texts(&output).concat().contains("end"));
    }
}
