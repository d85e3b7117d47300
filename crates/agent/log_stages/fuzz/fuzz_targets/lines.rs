//! Any lines, with restarts between them, give streams that the server accepts, and never Ouro's own tenant.
#![no_main]

use agent_core::config::ConfigFile;
use libfuzzer_sys::fuzz_target;
use log_stages::{LogJob, PipelineLine};
use model::Labels;
use agent_core::context::LogStream;
use std::sync::LazyLock;

const PIPELINES: [&str; 3] = [
    "[cri: {keep_prefix: true}, json: {source: content, expressions: {a: 'a.b[-1] || c', t: }}, labels: {a: },
      tenant: {source: t}, timestamp: {source: a, format: Unix, fallback_formats: [RFC3339, RFC850, 'Jan _2 15:04']}]",
    "[docker: {}, multiline: {firstline: '^a'}, decolorize: {}, logfmt: {mapping: {a: , b: }}, labels: {app: a},
      structured_metadata: {b: }, pack: {labels: [a]}]",
    "[cri: {}, regex: {expression: '(?P<a>.)(?P<b>.*)'}, replace: {expression: '((a)|é*)', replace: '{{ .Value }}x'},
      template: {source: b, template: '{{ .Value | trunc 3 }}'}, labels: {b: }, drop: {source: [a, b], value: 'a;b'},
      match: {selector: '{b!=\"x\"} |~ \"y+\"', stages: [multiline: {firstline: z}, labelallow: [a]]}]",
];
/// Lets the fuzzer get past the formats of the runtimes.
const FRAMES: [(&str, &str); 5] = [
    ("", ""),
    ("2026-11-30T22:31:58Z stdout F ", ""),
    ("2026-11-30T22:31:58Z stdout P ", ""),
    ("2026-11-30T22:31:58Z stderr P ", ""),
    ("{\"stream\":\"stdout\",\"log\":\"", "\"}"),
];

static JOBS: LazyLock<[LogJob; 3]> = LazyLock::new(|| {
    PIPELINES.map(|stages| {
        let file = ConfigFile::parse("job.yaml", &format!("job_name: a\npipeline_stages: {stages}"));
        let job = LogJob::read(&file.root());
        assert_eq!(file.finish(), []);
        job
    })
});

fuzz_target!(|input: (Option<&[u8]>, Vec<(u8, bool, &[u8])>)| {
    let (saved, lines) = input;
    let stream = LogStream { tenant: None, labels: Labels::from_pairs([("app", "web")]) };
    for job in JOBS.iter() {
        let mut output: Vec<PipelineLine> = Vec::new();
        job.start_run(saved).finish(&mut output);
        output.clear();
        let mut run = job.start_run(None);
        for (frame, restarts, text) in &lines {
            let (prefix, suffix) = FRAMES[usize::from(*frame) % FRAMES.len()];
            run.push_bytes(&stream, 0, &[prefix.as_bytes(), text, suffix.as_bytes()].concat(), &[], &mut output);
            if *restarts {
                run = job.start_run(Some(&run.save()));
            }
        }
        run.finish(&mut output);
        for PipelineLine { stream, metadata, .. } in &output {
            assert!(stream.tenant.as_ref().is_none_or(|tenant| tenant.as_str() != "ouro"));
            assert!(!stream.labels.is_empty() && stream.labels.iter().all(|(_, value)| value.len() <= 4096));
            assert!(metadata.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() <= 64 << 10);
        }
    }
});
