//! The stages of `loki.process`.
//!
//! A case in `stages.txt` has a title, stages, input after `<`, and after `>` what Alloy's own stages made of it.
//! `---` starts the next component.

use super::*;
use agent_core::context::LogStream;
use log_stages::PipelineLine;
use model::Labels;

fn file_with(stages: &str) -> String {
    let stages = stages.replace("---", "forward_to = [loki.process.p1.receiver] }\nloki.process \"p1\" {");
    format!("{FILE_SOURCE}\nloki.process \"p0\" {{\n{stages}\nforward_to = [loki.write.w.receiver] }}")
}

fn run_stages(stages: &str, lines: &[String]) -> Vec<String> {
    let plan = read_valid(&file_with(stages));
    let job = plan.groups().find_map(|group| group.file_jobs.first()).unwrap();
    let stream = LogStream { tenant: None, labels: Labels::from_pairs([("app", "web"), ("job", "j")]) };

    let mut output: Vec<PipelineLine> = Vec::new();
    let mut run = job.log_job().start_run(None);
    for line in lines {
        run.push(&stream, 0, line, &[], &mut output);
        run = job.log_job().start_run(Some(&run.save()));
    }
    run.finish(&mut output);
    output.into_iter().filter(|line| line.dropped_by.is_none()).map(describe_line).collect()
}

fn describe_line(mut line: PipelineLine) -> String {
    let mut text = serde_json::to_string(&line.line).unwrap();
    for (name, value) in line.stream.labels.iter().filter(|(name, _)| *name != "job") {
        text += &format!(" {name}={value}");
    }
    line.metadata.sort();
    for (name, value) in &line.metadata {
        text += &format!(" metadata:{name}={value}");
    }
    if let Some(tenant) = &line.stream.tenant {
        text += &format!(" tenant:{tenant}");
    }
    if line.time >= 1_000_000 {
        text += &format!(" ms:{}", line.time / 1_000_000);
    }
    text
}

#[test]
fn stages_give_alloys_lines() {
    for case in include_str!("stages.txt").split("\n\n") {
        let mut stages = Vec::new();
        let mut input = Vec::new();
        let mut expected = Vec::new();
        for row in case.lines().skip(1) {
            match row.split_once(' ') {
                Some(("<", line)) => input.push(serde_json::from_str(line).unwrap()),
                Some((">", line)) => expected.push(line),
                _ => stages.push(row),
            }
        }
        assert_eq!(run_stages(&stages.join("\n"), &input), expected, "{case}");
    }
}

#[test]
fn differences_and_mistakes_are_reported() {
    for (stage, expected) in [
        ("stage.drop { source = `a, b` }", "spaces in source"),
        ("stage.drop { older_than = `0s` }", "nearly all lines"),
        (r#"stage.json { expressions = {"a-b" = ""} }"#, "reads the name as JMESPath"),
        ("stage.logfmt { mapping = {a = `k`, b = `k`} }", "Alloy only one"),
        ("stage.limit { rate = 1 burst = 1 drop = true }", "its own limit"),
        ("stage.luhn { source = `a` }", "which Alloy skips"),
        ("stage.timestamp { source = `a` format = `Unix` action_on_duplicate_timestamp = `keep` }", "distinct"),
        ("stage.replace { expression = `(a)` replace = `{{ Hash .salt .Value }}` }", "Alloy leaves it"),
        ("stage.tenant { value = `a` } stage.label_keep { values = [`b`] }", "removes the tenant"),
        ("stage.template { source = `a` template = `{{ unknown .a }}` }", "not defined"),
        ("stage.truncate { rule { limit = `2B` suffix = `...` } }", "above the length"),
        ("stage.labels { values = {a = ``} source_type = `line` }", "expected extracted"),
        ("stage.pattern { pattern = `<a><b>` }", "consecutive capture"),
    ] {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, file_with(stage) + WRITERS).unwrap();
        let args = AgentArgs { alloy: Some(file.path().into()), ..AgentArgs::default() };
        let (_, findings) = AgentPlan::read(&args, &|_| None);
        assert!(findings.iter().any(|finding| finding.text.contains(expected)), "{stage}: {findings:?}");
    }
}
