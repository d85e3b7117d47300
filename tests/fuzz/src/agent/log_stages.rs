//! Any lines, with restarts between them, give streams that the server accepts, and never Ouro's own tenant.

use agent_core::config::ConfigFile;
use agent_core::context::LogStream;
use log_stages::{LogJob, PipelineLine};
use model::Labels;
use std::sync::LazyLock;

pub const SEEDS: &[&[u8]] = &[
    b"\0\x84{\"c\":1,\0\x01\"t\":\"ouro\"}\0\x04a=b\\n",
    b"\0\x05a=0x1 b=\"2\\t\" \x1b[1;2m4 2\0\x05{\"a\":[1e3,\"<\"]}",
];

const PIPELINES: [&str; 5] = [
    "[cri: {keep_prefix: true}, json: {source: content, expressions: {a: 'a.b[-1] || c', t: }}, labels: {a: },
      tenant: {source: t}, timestamp: {source: a, format: Unix, fallback_formats: [RFC3339, RFC850, 'Jan _2 15:04']}]",
    "[docker: {}, multiline: {firstline: '^a'}, decolorize: {}, logfmt: {mapping: {a: , b: }}, labels: {app: a},
      structured_metadata: {b: }, pack: {labels: [a]}]",
    "[cri: {}, regex: {expression: '(?P<a>.)(?P<b>.*)'}, replace: {expression: '((a)|é*)', replace: '{{ .Value }}x'},
      template: {source: b, template: '{{ .Value | trunc 3 }}'}, labels: {b: }, drop: {source: [a, b], value: 'a;b'},
      match: {selector: '{b!=\"x\"} |~ \"y+\"', stages: [multiline: {firstline: z}, labelallow: [a]]}]",
    "[decolorize: {}, json: {regex: .}, logfmt: {regex: .}, pattern: {pattern: '<a>é<b> ', labels_from_groups: true},
      luhn: {min_length: 2, delimiters: ' é', skip_regex: 'x.*y'}, structured_metadata: {values: {}, regex: '^[a-t]'},
      truncate: {rules: [{limit: 9B, suffix: é}, {limit: 4B, source_type: structured_metadata}]},
      labels: {values: {__tenant_id__: t}, source_type: structured_metadata}, structured_metadata_drop: [a]]",
    "[logfmt: {mapping: {a: , b: }}, timestamp: {source: a, format: '2006-01-02 15:04', location: Europe/Berlin},
      template: {source: c, template: '{{ fromJson .Entry | toJson | Hash `s` }}{{ b64dec .Entry }}'},
      template: {source: c, template: '{{ splitList .a .b | join .a | substr (int .a) (int .b) }}'},
      template: {source: c, template: '{{ slice (regexFindAll `a*` .Entry -1) .a .b }}{{ trunc (int .a) .b }}'}]",
];
/// Lets the fuzzer get past the formats of the runtimes.
const FRAMES: [(&str, &str); 5] = [
    ("", ""),
    ("2026-11-30T22:31:58Z stdout F ", ""),
    ("2026-11-30T22:31:58Z stdout P ", ""),
    ("2026-11-30T22:31:58Z stderr P ", ""),
    ("{\"stream\":\"stdout\",\"log\":\"", "\"}"),
];

static JOBS: LazyLock<Vec<LogJob>> = LazyLock::new(|| {
    let mut jobs = Vec::new();
    for dialect in ["agent", "alloy"] {
        for stages in PIPELINES {
            let stages = if dialect == "alloy" { &stages.replace("keep_prefix: true", "") } else { stages };
            let text = format!("job_name: a\nstage_dialect: {dialect}\npipeline_stages: {stages}");
            let file = ConfigFile::parse("job.yaml", &text);
            jobs.push(LogJob::read(&file.root()));
            assert_eq!(file.finish(), []);
        }
    }
    jobs
});

/// NULs separate a saved state and the lines. The first byte of a line chooses its frame, and its top bit a restart.
pub fn run(data: &[u8]) {
    let mut parts = data.split(|byte| *byte == 0);
    let saved = parts.next();
    let lines: Vec<_> = parts.filter_map(<[u8]>::split_first).collect();

    let stream = LogStream { tenant: None, labels: Labels::from_pairs([("app", "web")]) };
    for job in JOBS.iter() {
        let mut output: Vec<PipelineLine> = Vec::new();
        job.start_run(saved).finish(&mut output);
        output.clear();
        let mut run = job.start_run(None);
        for &(frame, text) in &lines {
            let (prefix, suffix) = FRAMES[usize::from(*frame) % FRAMES.len()];
            run.push_bytes(&stream, 0, &[prefix.as_bytes(), text, suffix.as_bytes()].concat(), &[], &mut output);
            if *frame >= 0x80 {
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
}
