//! The stream and the tenant of a line, also if its writer means harm.

use crate::{READ_TIME, app_stream, check, describe, push_all, read_job, read_stages, run_stages};
use agent_core::context::{LogStream, TenantPolicy};
use model::{Labels, TenantId};
use ouro_log_stages::{LogTargetError, PipelineLine};
use std::collections::HashSet;

const HOST_LABEL: &str = "logfmt: {mapping: {host: }}, labels: {host: }";

fn tenant_stream(name: &str) -> LogStream {
    LogStream { tenant: TenantId::new(name).ok(), ..app_stream() }
}

#[test]
fn a_target_is_relabeled() {
    let job = read_job(
        "relabel_configs: [{source_labels: [__meta_skip], regex: true, action: drop}, \
         {source_labels: [__meta_name], target_label: app}]",
    );
    let target = Labels::from_pairs([("__meta_name", "web"), ("__path__", "/a.log")]);
    let (stream, relabeled) = job.stream_of(&target, &TenantPolicy::default()).unwrap();
    assert_eq!((stream, relabeled.get("__path__")), (app_stream(), Some("/a.log")));
    let skipped = target.with("__meta_skip", "true");
    assert_eq!(job.stream_of(&skipped, &TenantPolicy::default()), Err(LogTargetError::Dropped));
    assert!(read_job("").stream_of(&Labels::empty(), &TenantPolicy::default()).is_ok());
}

#[test]
fn only_the_operator_gives_a_target_its_tenant() {
    let copy = "{source_labels: [__sd_x], target_label: __tenant_id__}";
    for (rule, name, value, expected) in [
        (copy, "__sd_x", "team", Some("team")),
        (copy, "__sd_x", "ouro", None),
        (copy, "__sd_x", "not valid", None),
        ("{action: labelmap, regex: '__sd_(.+)'}", "__sd___tenant_id__", "victim", None),
        ("{target_label: __tenant_id__, replacement: ouro}", "a", "b", Some("ouro")),
        ("", "__tenant_id__", "static", Some("static")),
        ("", "__meta_kubernetes_namespace", "ouro", Some("ouro.namespace")),
    ] {
        let job = read_job(&format!("relabel_configs: [{rule}]"));
        let (stream, _) = job.stream_of(&Labels::from_pairs([(name, value)]), &TenantPolicy::default()).unwrap();
        assert_eq!(stream.tenant.as_ref().map(TenantId::as_str), expected, "{rule} {value}");
    }
}

#[test]
fn a_line_chooses_a_tenant_only_through_a_stage_for_it() {
    let parse = "logfmt: {mapping: {t: , __tenant_id__: t}}";
    check(parse, &[("t=a", "{app=web} t=a")]);
    check("tenant: {value: fixed}", &[("x", "fixed{app=web} x")]);
    for stage in
        ["tenant: {source: t}", "labels: {__tenant_id__: }", "labels: {t: }, tenant: {label: t}, labeldrop: [t]"]
    {
        check(
            &format!("{parse}, {stage}"),
            &[
                ("t=a", "a{app=web} t=a"),
                ("none", "{app=web} none"),
                ("t=ouro", "{app=web} t=ouro refused_tenant=ouro"),
                ("t=a|b", "{app=web} t=a|b refused_tenant=a|b"),
            ],
        );
    }
}

#[test]
fn lines_can_create_only_so_many_tenants() {
    let job = read_job("max_label_values: 2\npipeline_stages: [logfmt: {mapping: {t: }}, tenant: {source: t}]");
    let mut run = job.start_run(None);
    let output = push_all(&mut run, &tenant_stream("own"), &["t=a", "t=b", "t=c", "t=a"]);
    assert_eq!(describe(&output[2]), "own{app=web} t=c refused_tenant=c");
    assert_eq!(run.tenants(), ["a", "b", "own"].map(|name| TenantId::new(name).ok()));
}

#[test]
fn excess_label_values_become_metadata() {
    let job = read_stages(HOST_LABEL);
    let flood: Vec<_> = (0..1500).map(|number| format!("host=h{number}")).collect();
    let output = push_all(&mut job.start_run(None), &tenant_stream("a"), &flood);
    assert_eq!(output.iter().map(|line| &line.stream).collect::<HashSet<_>>().len(), 1001);
    let next = |tenant, line| describe(&push_all(&mut job.start_run(None), &tenant_stream(tenant), &[line])[0]);
    assert_eq!(next("a", "host=new"), "a{app=web} host=new host=new");
    assert_eq!(next("a", "host=h7"), "a{app=web,host=h7} host=h7");
    assert_eq!(next("b", "host=new"), "b{app=web,host=new} host=new");

    let unlimited = read_job(&format!("max_label_values: 0\npipeline_stages: [{HOST_LABEL}]"));
    assert!(
        push_all(&mut unlimited.start_run(None), &app_stream(), &flood).iter().all(|line| line.metadata.is_empty())
    );
}

#[test]
fn streams_stay_within_the_limits_of_the_server() {
    let many = (0..50).map(|number| (format!("a{number:02}"), "x".to_owned()));
    let odd = [("pod", "p".to_owned()), ("app.name", "x".into()), ("long", "x".repeat(4097))];
    let labels = Labels::from_pairs(many.chain(odd.map(|(name, value)| (name.to_owned(), value))));
    let stream = LogStream { tenant: None, labels };
    let line = push_all(&mut read_stages(HOST_LABEL).start_run(None), &stream, &["host=h"]).remove(0);
    let labels = &line.stream.labels;
    assert_eq!((labels.len(), labels.get("pod"), labels.get("host")), (32, Some("p"), Some("h")));
    assert!(labels.get("app.name").is_none() && labels.get("long").is_none());
    assert_eq!(line.metadata.len(), 54 - 32);
}

#[test]
fn metadata_stays_within_the_limit_of_the_server() {
    let mut output: Vec<PipelineLine> = Vec::new();
    let line = format!("host={}", "é".repeat(100_000));
    read_stages(HOST_LABEL).start_run(None).push(&app_stream(), READ_TIME, &line, &[("pid", "7")], &mut output);
    let [pid, (_, host)] = &output[0].metadata[..] else { panic!("{:?}", output[0].metadata.len()) };
    assert_eq!((&output[0].stream, pid), (&app_stream(), &("pid".into(), "7".into())));
    assert!((59 << 10..60 << 10).contains(&host.len()));
}

#[test]
fn a_label_that_is_removed_again_does_not_separate_blocks() {
    let stages = format!("{HOST_LABEL}, labeldrop: [host], multiline: {{firstline: first}}");
    assert_eq!(run_stages(&stages, &["host=a first", "host=b"]).len(), 1);
}

#[test]
fn lines_of_one_stream_share_their_labels() {
    let lines =
        ["stdout", "stderr", "stdout", "stderr"].map(|output| format!("2026-11-30T22:31:58Z {output} F host=a"));
    for stages in ["cri: {}".to_owned(), format!("cri: {{}}, {HOST_LABEL}")] {
        let labels: Vec<_> = run_stages(&stages, &lines).into_iter().map(|line| line.stream.labels).collect();
        assert!(labels[0].ptr_eq(&labels[2]) && labels[1].ptr_eq(&labels[3]) && labels[0] != labels[1]);
    }
}
