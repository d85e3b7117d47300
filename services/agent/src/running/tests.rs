//! A reload touches only what has changed.

use super::*;
use crate::args::AgentArgs;
use agent_core::status::SourceReport;
use source_fixture::{PushRecorder, wait_for};
use std::collections::BTreeSet;
use std::io::Write;
use std::net::{TcpListener, TcpStream};
use tempfile::TempDir;

struct ReloadStory {
    agent: RunningAgent,
    server: PushRecorder,
    folder: TempDir,
}

/// `DIR` stands for the folder, and `SERVER` for the server's address.
fn read_plan(folder: &Path, server: &PushRecorder, text: &str) -> AgentPlan {
    let path = folder.join("agent.yaml");
    let text = text.replace("DIR", folder.to_str().unwrap()).replace("SERVER", &server.url()["http://".len()..]);
    std::fs::write(&path, text).unwrap();
    let listen = "127.0.0.1:0".parse().ok();
    let args = AgentArgs { config: Some(path), address: Some(server.url()), listen, ..AgentArgs::default() };
    let (plan, findings) = AgentPlan::read(&args, &|_| None);
    assert!(!findings.iter().any(|finding| finding.is_error()), "{findings:?}");
    plan
}

impl ReloadStory {
    async fn start(text: &str) -> ReloadStory {
        let folder = tempfile::tempdir().unwrap();
        let server = PushRecorder::start().await;
        let plan = read_plan(folder.path(), &server, text);
        let agent = RunningAgent::start(plan, &folder.path().join("data"), mpsc::channel(1).0).await.unwrap();
        ReloadStory { agent, server, folder }
    }

    async fn reload(&mut self, text: &str) -> Result<(), String> {
        self.agent.reload(Ok(read_plan(self.folder.path(), &self.server, text))).await
    }

    /// The first source of a job.
    fn source(&self, job: &str) -> SourceReport {
        self.agent.status.sources().into_iter().find(|source| source.job == job).unwrap()
    }

    fn syslog_address(&self, job: &str) -> String {
        self.source(job).name.replace("tcp://", "")
    }

    /// Returns the label `version` of the line, which must arrive once.
    async fn wait_for_line(&self, text: &str) -> String {
        let line = wait_for(text, || self.server.lines().into_iter().find(|line| line.line == text)).await;
        assert_eq!(self.server.lines().iter().filter(|line| line.line == text).count(), 1);
        line.labels.value("version").to_owned()
    }

    async fn send_syslog(&self, connection: &mut TcpStream, text: &str) -> String {
        writeln!(connection, "<14>1 - host app - - - {text}").unwrap();
        self.wait_for_line(text).await
    }

    async fn append(&self, name: &str, text: &str) -> String {
        let file = std::fs::File::options().create(true).append(true).open(self.folder.path().join(name));
        writeln!(file.unwrap(), "{text}").unwrap();
        self.wait_for_line(text).await
    }

    /// Waits until this many instances have a sample of `up`, or a staleness marker.
    async fn wait_for_instances(&self, count: usize, is_stale: bool) -> Vec<String> {
        wait_for("instances", || {
            let ups = self.server.samples().into_iter().filter(|sample| sample.labels.metric_name() == "up");
            let wanted = ups.filter(|sample| sample.value.is_nan() == is_stale);
            let names: BTreeSet<_> = wanted.map(|sample| sample.labels.value("instance").to_owned()).collect();
            (names.len() >= count).then(|| names.into_iter().collect())
        })
        .await
    }
}

fn syslog_job(name: &str, address: &str, version: u32) -> String {
    format!("{{job_name: {name}, syslog: {{listen_address: '{address}', labels: {{version: {version}}}}}}}")
}

#[tokio::test]
async fn listeners_change_together_or_not_at_all() {
    let kept = syslog_job("kept", "127.0.0.1:0", 1);
    let mut story = ReloadStory::start(&format!("logs: [{kept}, {}]", syslog_job("edited", "127.0.0.1:0", 1))).await;
    let mut connection = TcpStream::connect(story.syslog_address("kept")).unwrap();
    let address = story.syslog_address("edited");
    let edited = |version| syslog_job("edited", &address, version);

    story.reload(&format!("# comment\nqueue: {{max_size: 1GiB}}\nlogs: [{}, {kept}]", edited(2))).await.unwrap();
    assert_eq!(story.send_syslog(&mut TcpStream::connect(&address).unwrap(), "first").await, "2");

    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let unusable = syslog_job("unusable", &taken.local_addr().unwrap().to_string(), 1);
    let error = story.reload(&format!("logs: [{kept}, {}, {unusable}]", edited(3))).await.unwrap_err();
    assert!(error.starts_with("keeping the previous configuration: job unusable: cannot listen"), "{error}");
    assert_eq!(story.send_syslog(&mut TcpStream::connect(&address).unwrap(), "second").await, "2");
    assert_eq!(story.send_syslog(&mut connection, "third").await, "1");
    drop(connection);
    story.agent.stop().await;
}

#[tokio::test]
async fn a_changed_file_job_continues_at_its_position() {
    let job = |name, version| {
        format!("{{job_name: {name}, static_configs: [{{labels: {{__path__: 'DIR/{name}', version: {version}}}}}]}}")
    };
    let text = |version| format!("logs: [{}, {}]", job("kept", 1), job("edited", version));
    let mut story = ReloadStory::start(&text(1)).await;
    tokio::join!(story.append("kept", "a"), story.append("edited", "b"));

    story.reload(&text(2)).await.unwrap();
    assert_eq!(story.append("edited", "c").await, "2");
    assert_eq!((story.wait_for_line("b").await, story.source("kept").rows), ("1".into(), 1));
    story.agent.stop().await;
}

#[tokio::test]
async fn only_removed_and_relabeled_targets_get_staleness_markers() {
    let job = |name: &str, instances: &[&str]| {
        let group = |instance| format!("{{targets: ['SERVER'], labels: {{instance: {instance}}}}}");
        let groups: Vec<_> = instances.iter().map(group).collect();
        format!("{{job_name: {name}, scrape_interval: 200ms, static_configs: [{}]}}", groups.join(", "))
    };
    let jobs = [job("a", &["kept", "old", "removed"]), job("b", &["of_job"])].join(", ");
    let mut story =
        ReloadStory::start(&format!("metrics: [{jobs}]\nhost_metrics: {{root: DIR, instance: host, interval: 200ms}}"))
            .await;
    story.wait_for_instances(5, false).await;
    // The server refuses scrapes, and a target that started anew would fail since a later time.
    let failing_since = |story: &ReloadStory| story.source("a").last_error.unwrap().since;
    let before = failing_since(&story);

    story.reload(&format!("metrics: [{}]", job("a", &["kept", "new"]))).await.unwrap();
    assert_eq!(story.wait_for_instances(4, true).await, ["host", "of_job", "old", "removed"]);
    assert_eq!(failing_since(&story), before);
    story.agent.stop().await;
}
