//! Jobs from YAML, with lines through them.

mod config;
mod held_lines;
mod sources;
mod stages;
mod streams;

use agent_core::config::ConfigFile;
use agent_core::context::LogStream;
use model::Labels;
use ouro_log_stages::{LogJob, PipelineLine, PipelineRun};

/// When the source has read each line.
const READ_TIME: i64 = 1_000_000_000_000_000_000;

fn read_job(keys: &str) -> LogJob {
    let file = ConfigFile::parse("job.yaml", &format!("job_name: test\n{keys}"));
    let job = LogJob::read(&file.root());
    assert_eq!(file.finish(), [], "{keys}");
    job
}

fn read_stages(stages: &str) -> LogJob {
    read_job(&format!("pipeline_stages: [{stages}]"))
}

fn app_stream() -> LogStream {
    LogStream { tenant: None, labels: Labels::from_pairs([("app", "web")]) }
}

fn push_all(run: &mut PipelineRun, stream: &LogStream, lines: &[impl AsRef<str>]) -> Vec<PipelineLine> {
    let mut output = Vec::new();
    for line in lines {
        run.push(stream, READ_TIME, line.as_ref(), &[], &mut output);
    }
    output
}

/// Pushes the lines and ends the input.
fn run_stages(stages: &str, lines: &[impl AsRef<str>]) -> Vec<PipelineLine> {
    let mut run = read_stages(stages).start_run(None);
    let mut output = push_all(&mut run, &app_stream(), lines);
    run.finish(&mut output);
    output
}

fn texts(lines: &[PipelineLine]) -> Vec<&str> {
    lines.iter().map(|line| line.line.as_str()).collect()
}

/// Formats a line as `tenant{labels} line name=value`.
fn describe(line: &PipelineLine) -> String {
    if let Some(stage) = &line.dropped_by {
        return format!("dropped by {stage}");
    }
    let tenant = line.stream.tenant.as_ref().map_or("", |tenant| tenant.as_str());
    let labels: Vec<_> = line.stream.labels.iter().map(|(name, value)| format!("{name}={value}")).collect();
    let metadata: Vec<_> = line.metadata.iter().map(|(name, value)| format!(" {name}={value}")).collect();
    format!("{tenant}{{{}}} {}{}", labels.join(","), line.line, metadata.concat())
}

/// Each case is a line and the description of its result.
#[track_caller]
fn check(stages: &str, cases: &[(&str, &str)]) {
    let (lines, expected): (Vec<&str>, Vec<&str>) = cases.iter().copied().unzip();
    let described: Vec<_> = run_stages(stages, &lines).iter().map(describe).collect();
    assert_eq!(described, expected, "{stages}");
}
