//! Valid and invalid `*.prom` files.

use super::{collect, collect_with_error, open_host_with, write_files};
use crate::host_metrics::sample_set::SampleSet;
use model::Labels;
use rustix::fs::{CWD, Mode, mkfifoat};

const SETTINGS: &str = "textfile: {directory: '/jobs/*'}";

#[test]
fn files_are_read_as_editors_save_them() {
    let root = tempfile::tempdir().unwrap();
    let text = "\u{feff}# TYPE took histogram\r\ntook_bucket{le=\"1.0\"} 2\r\n";
    write_files(root.path(), &[("jobs/a/x.prom", text), ("jobs/b/empty.prom", ""), ("jobs/a/x.prom.tmp", "{")]);
    let samples = collect(&mut open_host_with(root.path(), SETTINGS));
    assert_eq!(samples[r#"took_bucket{le="1"}"#], 2.0);
    assert!(samples[r#"node_textfile_mtime_seconds{file="/jobs/b/empty.prom"}"#] > 0.0);
}

#[test]
fn an_invalid_file_is_named_and_left_out_alone() {
    let root = tempfile::tempdir().unwrap();
    let mut host = open_host_with(root.path(), SETTINGS);
    collect_with_error(&mut host, "the folder is missing");
    for (rest, error) in [
        ("a{ 1\n", "bad.prom: line 2"),
        ("a 1", "no end"),
        ("a 1 1700000000000\n", "timestamp"),
        (&"a 1\n".repeat(50_000), "50000 samples"),
        (&"\n".repeat(8 << 20), "8 MiB"),
    ] {
        write_files(root.path(), &[("jobs/a/bad.prom", &format!("bad 1\n{rest}")), ("jobs/a/good.prom", "good 1\n")]);
        let samples = collect_with_error(&mut host, error);
        assert_eq!((samples.get("bad"), samples["good"], samples["node_textfile_scrape_error"]), (None, 1.0, 1.0));
    }
    mkfifoat(CWD, root.path().join("jobs/a/a.prom"), Mode::RUSR).unwrap();
    collect_with_error(&mut host, "not a regular file");
}

#[test]
fn a_file_cannot_set_the_labels_of_the_host() {
    let mut samples = SampleSet::new(Labels::from_pairs([("instance", "here"), ("job", "node")]));
    samples.add_exposed(&Labels::from_pairs([("job", "backup")]), 1.0);
    let (labels, _) = samples.into_samples().next().unwrap();
    assert_eq!(labels.to_string(), r#"{exported_job="backup", instance="here", job="node"}"#);
}
