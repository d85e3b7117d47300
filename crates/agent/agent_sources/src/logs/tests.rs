//! Tests of the keys of all three sources, and what their tests share.

use crate::logs::SourceJob;
use agent_core::config::{ConfigFile, FindingLevel};
use agent_core::context::SourceContext;
use discovery::{DiscoveryHub, KubernetesAccess};
use source_fixture::{AgentFixture, RecordedLine, read_settings, wait_for};

/// Reads a job that has no mistakes.
pub fn read_job(text: &str) -> SourceJob {
    read_settings(text, SourceJob::read).expect("the job has a source")
}

pub fn texts(lines: &[RecordedLine]) -> Vec<&str> {
    lines.iter().map(|line| line.line.as_str()).collect()
}

/// Waits until a source shows an error that contains `text`.
pub async fn wait_for_error(fixture: &AgentFixture, text: &str) {
    let errors = || fixture.context.status.sources().into_iter().filter_map(|source| source.last_error);
    wait_for(text, || errors().find(|error| error.text.contains(text))).await;
}

pub fn loss_events(fixture: &AgentFixture, reason: &str) -> u64 {
    fixture.context.status.losses().iter().filter(|loss| loss.reason == reason).map(|loss| loss.events).sum()
}

/// Text that does not shrink in the queue.
pub fn noise(seed: usize, bytes: usize) -> String {
    let word =
        |index: usize| format!("{:016x}", xxhash_rust::xxh3::xxh3_64_with_seed(&index.to_le_bytes(), seed as u64));
    (0..bytes / 16).map(word).collect()
}

fn error_keys(source: &str) -> Vec<String> {
    let file = ConfigFile::parse("job.yaml", &format!("{{job_name: a, {source}}}"));
    assert!(SourceJob::read(&file.root()).is_some());
    let errors = file.finish().into_iter().filter(|finding| finding.level == FindingLevel::Error);
    errors.map(|finding| finding.key).collect()
}

/// For jobs that do not ask Kubernetes.
pub fn idle_hub(context: &SourceContext) -> DiscoveryHub {
    DiscoveryHub::new(&context.node, &context.status, KubernetesAccess::default())
}

#[test]
fn promtails_keys_are_accepted() {
    for source in [
        "journal: ",
        "journal: {json: false, max_age: 12h, path: /var/log/journal, matches: _TRANSPORT=kernel, labels: {a: b}}",
        "syslog: {listen_address: ':1514', listen_protocol: udp, idle_timeout: 60s, label_structured_data: yes, \
         labels: {a: b}, use_incoming_timestamp: true, use_rfc5424_message: false, max_message_length: 4096, \
         syslog_format: rfc3164}",
        "syslog: {listen_address: '[::1]:6514', tls_config: {cert_file: a, key_file: b, ca_file: c}}",
    ] {
        assert_eq!(error_keys(source), [""; 0], "{source}");
    }
    assert!(SourceJob::read(&ConfigFile::parse("job.yaml", "{job_name: a, static_configs: []}").root()).is_none());
}

#[test]
fn mistakes_are_reported_by_their_key() {
    for (source, key) in [
        ("journal: {matches: unit}", "journal.matches"),
        ("journal: {}, bucket: {url: x}", "bucket"),
        ("syslog: {}", "syslog.listen_address"),
        ("syslog: {listen_address: localhost}", "syslog.listen_address"),
        ("syslog: {listen_address: ':1', listen_protocol: sctp}", "syslog.listen_protocol"),
        ("syslog: {listen_address: ':1', max_connections: 0}", "syslog.max_connections"),
        ("syslog: {listen_address: ':1', tls_config: {ca_file: a}}", "syslog.tls_config"),
        (
            "syslog: {listen_address: ':1', listen_protocol: udp, tls_config: {cert_file: a, key_file: b}}",
            "syslog.tls_config",
        ),
        ("bucket: {url: /folder}", "bucket.url"),
        ("bucket: {url: 's3://b', options: {endpont: x}}", "bucket.options.endpont"),
        ("bucket: {url: 's3://b', folders: '%H'}", "bucket.folders"),
        ("bucket: {url: 's3://b', poll_interval: 0s}", "bucket.poll_interval"),
        ("bucket: {url: 's3://b', timezone: Nowhere}", "bucket.timezone"),
    ] {
        assert_eq!(error_keys(source), [key], "{source}");
    }
}
