//! An agent with file jobs, and the files that it reads.

use crate::logs::files::{FileJob, FileJobs, FileLimits};
use agent_core::config::ConfigFile;
use agent_core::context::TenantPolicy;
use agent_core::status::SourceReport;
use discovery::{DiscoveryHub, KubernetesAccess};
use source_fixture::{AgentFixture, RecordedLine, wait_for};
use std::fs::File;
use std::io::Write;
use std::ops::Range;
use std::path::PathBuf;

pub struct FileAgent {
    pub fixture: AgentFixture,
    /// With the keys `logs`, `pods`, `docker` and `tenants`. `DIR` stands for the folder of the logs.
    pub config: String,
    pub limits: FileLimits,
    /// Without one, nothing responds.
    pub api_url: Option<String>,
    has_run: bool,
}

impl FileAgent {
    pub async fn new(config: &str) -> FileAgent {
        let fixture = AgentFixture::start().await;
        FileAgent { fixture, config: config.into(), limits: FileLimits::default(), api_url: None, has_run: false }
    }

    /// With one job, `app`, for a pattern below the folder.
    pub async fn with_pattern(pattern: &str) -> FileAgent {
        FileAgent::new(&format!("logs: [{}]", job("app", pattern, ""))).await
    }

    pub fn start(&mut self) {
        if std::mem::replace(&mut self.has_run, true) {
            self.fixture.reopen();
        }
        let file = ConfigFile::parse("agent.yaml", &self.config.replace("DIR", &self.path("").to_string_lossy()));
        let root = file.root();
        let mut context = self.fixture.context.clone();
        context.tenants = TenantPolicy::read(&root.get("tenants"));
        let mut jobs: Vec<_> =
            root.get("logs").items().iter().map(|job| FileJob::read(job).reading_times(job)).collect();
        jobs.extend(root.get("pods").feature(false).as_ref().map(FileJob::pods));
        jobs.extend(root.get("docker").feature(false).as_ref().map(FileJob::docker));
        assert_eq!(file.finish(), []);
        let url = self.api_url.clone().unwrap_or_else(|| self.fixture.server.url());
        let hub = DiscoveryHub::new(&context.node, &context.status, KubernetesAccess::at_url(&url, Some("node-1")));
        let jobs = jobs.into_iter().map(|job| (job, context.clone())).collect();
        FileJobs::with_limits(self.limits).add(jobs, &hub, &[self.path("positions.yaml")]).expect("starts");
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.fixture.folder().join("logs").join(name)
    }

    pub fn append(&self, name: &str, text: impl AsRef<[u8]>) {
        let path = self.path(name);
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("creates");
        File::options()
            .append(true)
            .create(true)
            .open(path)
            .and_then(|mut file| file.write_all(text.as_ref()))
            .expect("writes");
    }

    pub fn write(&self, name: &str, numbers: Range<usize>) {
        self.append(name, numbers.map(|number| format!("{number}\n")).collect::<String>());
    }

    pub fn rename(&self, from: &str, to: &str) {
        std::fs::rename(self.path(from), self.path(to)).expect("renames");
    }

    pub async fn wait_for_texts(&self, count: usize) -> Vec<String> {
        self.fixture.wait_for_lines(count).await.into_iter().map(|line| line.line).collect()
    }

    /// Waits for the line with this text.
    pub async fn find_line(&self, text: &str) -> RecordedLine {
        wait_for(text, || self.fixture.server.lines().into_iter().find(|line| line.line == text)).await
    }

    /// Waits for the numbers below `count`, stops, and checks that each has arrived once.
    pub async fn stop_with_numbers(&self, count: usize) {
        self.fixture.wait_for_lines(count).await;
        self.fixture.stop().await;
        let mut numbers: Vec<usize> =
            self.fixture.server.lines().iter().map(|line| line.line.parse().expect("a number")).collect();
        numbers.sort();
        assert_eq!(numbers, (0..count).collect::<Vec<_>>());
    }

    pub async fn wait_for_file(&self, name: &str, condition: impl Fn(&SourceReport) -> bool) {
        let is_wanted =
            |source: &SourceReport| source.kind == "file" && source.name.ends_with(name) && condition(source);
        wait_for(name, || self.fixture.context.status.sources().into_iter().find(is_wanted)).await;
    }

    /// Waits for a loss, and returns its tenant and bytes.
    pub async fn wait_for_loss(&self, reason: &str) -> (Option<String>, u64) {
        let find = || self.fixture.context.status.losses().into_iter().find(|loss| loss.reason == reason);
        let loss = wait_for(reason, find).await;
        (loss.tenant.map(String::from), loss.bytes)
    }

    pub async fn wait_for_positions(&self, prefix: &str, count: usize) {
        wait_for("positions", || (self.fixture.context.outbox.positions(prefix).len() == count).then_some(())).await;
    }
}

/// A job whose tenant has its name. `more` are further keys.
pub fn job(name: &str, pattern: &str, more: &str) -> String {
    format!(
        "{{job_name: {name}, static_configs: [{{labels: {{__tenant_id__: {name}, __path__: 'DIR{pattern}'}}}}], {more}}}"
    )
}

pub fn labels_text(line: &RecordedLine) -> String {
    line.labels.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" ")
}
