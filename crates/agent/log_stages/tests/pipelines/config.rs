//! What `--check` says about stages.

use crate::{app_stream, describe, push_all};
use agent_core::config::ConfigFile;
use ouro_log_stages::LogJob;

fn findings(stage: &str) -> Vec<String> {
    let file = ConfigFile::parse("f", &format!("job_name: a\npipeline_stages:\n- docker:\n- {stage}"));
    LogJob::read(&file.root());
    file.finish().iter().map(|finding| finding.to_string().replace("pipeline_stages[1].", "")).collect()
}

#[test]
fn each_mistake_is_one_finding_with_its_key() {
    for (stage, expected) in [
        ("metrics: {a: {type: Counter}}", "f:4: error: metrics: this stage is not supported; store the lines, and"),
        ("geoip: {db: a}", "f:4: error: geoip: this stage is not supported"),
        ("json:\n  expressions: {a: }", "f:5: error: expressions: a stage has one key; indent this key below `json`"),
        ("json: {}", "f:4: error: json: `expressions` is required"),
        ("docker: {x: 1}", "f:4: error: docker.x: this key is not supported"),
        ("regex:\n    expression: '('\n    source: a", "f:5: error: regex.expression: error parsing regexp"),
        ("regex: {expression: '(a)'}", "f:4: warning: regex.expression: this extracts nothing"),
        ("replace: {expression: a}", "f:4: warning: replace.expression: this replaces nothing"),
        ("timestamp: {source: a}", "f:4: error: timestamp.format: a value is required"),
        ("timestamp: {source: a, format: '%Y-%m-%d'}", "f:4: warning: timestamp.format: this is neither"),
        ("timestamp: {source: a, format: Unix, location: Mars}", "f:4: error: timestamp.location: unknown time zone"),
        ("labels: {a-b: }", "f:4: error: labels.a-b: invalid label name"),
        ("tenant: {value: a, source: b}", "f:4: error: tenant: exactly one of"),
        ("tenant: {value: a/b}", "f:4: error: tenant.value: the tenant name has '/'"),
        ("drop: {}", "f:4: error: drop: one of"),
        ("drop: {value: a}", "f:4: error: drop.value: this needs `source`"),
        ("match: {selector: '{a=\"b\"} | json', action: drop}", "f:4: error: match.selector: only a stream selector"),
        ("match: {selector: 'a=b', action: drop}", "f:4: error: match.selector: parse error"),
        ("match: {selector: '{a=\"b\"}'}", "f:4: error: match: `stages` or `action: drop` is required"),
        (
            "template: {source: a, template: '{{ uuidv4 .Value }}'}",
            "f:4: error: template.template: template: stage:1: function \"uuidv4\"",
        ),
        ("limit: {rate: 1, burst: 1}", "f:4: notice: limit: ignored"),
        ("cri: {max_partial_lines: 5}", "f:4: notice: cri.max_partial_lines: ignored"),
        ("sampling: {rate: 2}", "f:4: error: sampling.rate: expected a number from 0 to 1"),
    ] {
        let findings = findings(stage);
        assert!(findings.len() == 1 && findings[0].starts_with(expected), "{stage}: {findings:?}");
    }
}

#[test]
fn other_jmespath_is_refused_by_name() {
    for (expression, expected) in [
        ("a[*].b", "wildcards"),
        ("a.*", "wildcards"),
        ("a[?b == 'c:d']", "filters"),
        ("a[]", "flattening"),
        ("a[0:2]", "slices"),
        ("join(',', a)", "functions"),
        ("a | b", "pipes"),
        ("a.{b: c}", "multi-select hashes"),
        ("[a, b]", "multi-select lists"),
        ("a && b", "`&&`"),
        ("a.user-agent", "in quotes"),
        ("a.", "a name is missing"),
        ("\"a", "not closed"),
    ] {
        let findings = findings(&format!("json: {{expressions: {{x: {expression:?}}}}}"));
        assert!(findings.len() == 1 && findings[0].contains(expected), "{expression}: {findings:?}");
    }
}

#[test]
fn the_stages_of_a_built_in_job_run_first() {
    let file = ConfigFile::parse("f", "pipeline_stages: [output: {source: stream}]");
    let job = LogJob::built_in("pods", "pipeline_stages: [cri: {}]", &file.root());
    assert_eq!((file.finish(), job.has_stage("cri"), job.has_stage("docker")), (vec![], true, false));
    let output = push_all(&mut job.start_run(None), &app_stream(), &["2026-11-30T22:31:58Z stdout F a"]);
    assert_eq!(describe(&output[0]), "{app=web,stream=stdout} stdout");
}
