//! What `--check` says about file jobs.

use crate::logs::files::FileJob;
use agent_core::config::ConfigFile;

#[test]
fn jobs_that_would_read_nothing_are_reported() {
    for (keys, expected) in [
        (
            "kubernetes_sd_configs: [{role: pod}]",
            "warning: kubernetes_sd_configs: no rule of relabel_configs sets __path__",
        ),
        ("static_configs: [{targets: [localhost]}]", "warning: static_configs: a target has no label __path__"),
        (
            "static_configs: [{labels: {__path__: '/a/{b'}}]",
            "error: static_configs: invalid __path__: a `{` has no `}`",
        ),
        ("", "warning: this job has no targets"),
    ] {
        let file = ConfigFile::parse("p", &format!("job_name: a\n{keys}"));
        FileJob::read(&file.root());
        let findings: Vec<_> = file.finish().iter().map(ToString::to_string).collect();
        assert!(findings.len() == 1 && findings[0].contains(expected), "{findings:?}");
    }
}
