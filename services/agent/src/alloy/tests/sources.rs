//! Sources, rules and writers.

use super::*;
use model::Labels;
use rand::{RngExt, SeedableRng, rngs::StdRng};

/// Each component appends its number to a label. The model passes a line along `forward_to`, as Alloy does.
#[test]
fn a_line_takes_each_path_of_a_random_graph() {
    const WRITER: usize = 6;
    for seed in 0..40 {
        let mut random = StdRng::seed_from_u64(seed);
        let kinds = Vec::from_iter((0..WRITER).map(|n| if n == 0 || random.random() { "process" } else { "relabel" }));
        let receiver = |&n: &usize| {
            kinds.get(n).map_or("loki.write.w.receiver,".into(), |kind| format!("loki.{kind}.p{n}.receiver,"))
        };
        let mut received = vec![Vec::new(); WRITER + 1];
        received[0].push(String::new());

        let mut text = FILE_SOURCE.to_owned();
        for (n, kind) in kinds.iter().enumerate() {
            let first = random.random_range(n + 1..=WRITER);
            let next = Vec::from_iter((first..=WRITER).filter(|other| *other == first || random.random()));
            // `own` must not reach the next component.
            let body = match *kind {
                "relabel" => r#"rule { source_labels = ["way"] target_label = "way" replacement = "${1}N" }"#,
                _ => {
                    r#"stage.template { source = "own" template = "{{cat .own .way}}N" } stage.labels { values = {way = "own"} }"#
                }
            };
            let receivers = String::from_iter(next.iter().map(receiver));
            text +=
                &format!("\nloki.{kind} \"pN\" {{ {body} forward_to = [{receivers}] }}").replace('N', &n.to_string());
            let sent = Vec::from_iter(received[n].iter().map(|way| format!("{way}{n}")));
            for other in &next {
                received[*other].extend(sent.clone());
            }
        }

        let shown = preview(&read_valid(&text), &["x"]);
        let mut ways = Vec::from_iter(shown.split("way=\"").skip(1).filter_map(|rest| rest.split('"').next()));
        ways.sort();
        received[WRITER].sort();
        assert_eq!(ways, received[WRITER], "{text}");
    }
}

#[test]
fn labels_of_samples_are_set_in_alloys_order() {
    let plan = read_valid(
        r#"discovery.relabel "t" {
          targets = [{__address__ = "a:1"}, {__address__ = "b:1", job = "own"}]
          rule { source_labels = ["job"] target_label = "seen" replacement = "<$1>" }
          rule { source_labels = ["missing"] target_label = "__metrics_path__" }
        }
        prometheus.scrape "s" { targets = discovery.relabel.t.output forward_to = [prometheus.relabel.r.receiver] }
        prometheus.relabel "r" {
          rule { source_labels = ["site"] target_label = "seen" replacement = "<$1>" }
          forward_to = [prometheus.remote_write.w.receiver]
        }"#,
    );
    let targets = preview(&plan, &[]).replace(", ", ",");
    for expected in ["http://a:1/metrics", r#"job="prometheus.scrape.s",seen="<>""#, r#"job="own",seen="<own>""#] {
        assert!(targets.contains(expected), "{targets}");
    }
    let up = Labels::from_pairs([("__name__", "up")]);
    assert_eq!(plan.imported[0].routes[0].sample_rules.relabel(&up), Some(up.with("seen", "<>").with("site", "$a")));
}

#[test]
fn events_have_the_labels_of_alloy() {
    let component = r#"loki.source.kubernetes_events "e" { forward_to = [loki.write.w.receiver] MORE }"#;
    for (more, job) in
        [("", "loki.source.kubernetes_events"), (r#"job_name = "k8s" namespaces = ["a"] log_format = "json""#, "k8s")]
    {
        let plan = read_valid(&component.replace("MORE", more));
        let want = Labels::from_pairs([("instance", "loki.source.kubernetes_events.e"), ("job", job)]);
        assert_eq!(plan.imported[0].source_jobs[0].source.labels(), &want);
    }
    assert!(read(&component.replace("MORE", r#"namespaces = ["../a"]"#)).1.contains("the name of a namespace"));
}

#[test]
fn each_kind_of_source_becomes_a_job() {
    let plan = read_valid(
        r#"discovery.docker "d" { host = "unix:///none" filter { name = "label" values = ["a"] } }
        loki.relabel "r" { forward_to = [] rule { target_label = "ruled" replacement = "yes" } }
        loki.source.docker "d" { host = "unix:///none" targets = discovery.docker.d.targets forward_to = [loki.write.w.receiver] }
        loki.source.journal "j" { relabel_rules = loki.relabel.r.rules forward_to = [loki.write.w.receiver] }
        loki.source.syslog "s" { listener { address = "127.0.0.1:1" } listener { address = "127.0.0.1:2" } forward_to = [loki.write.w.receiver] }
        prometheus.exporter.unix "u" {}
        discovery.kubernetes "k" { role = "pod" }
        prometheus.scrape "s" {
          targets = array.concat(prometheus.exporter.unix.u.targets, discovery.kubernetes.k.targets)
          forward_to = [prometheus.remote_write.w.receiver]
        }"#,
    );
    assert!(plan.summary().starts_with("valid; log jobs: 4, scrape jobs: 1, host metrics;"), "{}", plan.summary());
    assert!(preview(&plan, &[]).replace(", ", ",").contains(r#"job="loki.source.journal.j",ruled="yes""#));
    assert!(plan.imported.iter().all(|group| !group.tenants.by_namespace));
    assert!(plan.foreign_positions[1].ends_with("loki.source.journal.j/positions.yml"));
}
