//! For tests of the agent's sources: a real outbox in a temporary folder, and a server that records what arrives.

mod recorder;

pub use recorder::{PushRecorder, RecordedLine, RecordedPush, RecordedSample};

use agent_core::config::{ConfigFile, ConfigValue};
use agent_core::context::{OutputRoute, SampleWriter, SourceContext, TenantPolicy};
use agent_core::outbox::{Destination, DestinationUrl, MIN_MAX_SIZE, Outbox};
use agent_core::status::StatusBoard;
use journal::faults::DiskFaults;
use model::Labels;
use node::ProcessNode;
use outbound::ConnectionConfig;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;

/// A bound for a machine under load. Tests do not take this long.
const MAX_WAIT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// An agent without sources. Its queue is the smallest possible: a tenant has room for 2 MiB.
pub struct AgentFixture {
    pub context: SourceContext,
    pub server: PushRecorder,
    /// The faults of the disk below the queue.
    pub disk: Arc<DiskFaults>,
    folder: TempDir,
}

impl AgentFixture {
    pub async fn start() -> AgentFixture {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let server = PushRecorder::start().await;
        let disk = Arc::default();
        AgentFixture { context: open_context(folder.path(), &server, &disk), server, disk, folder }
    }

    /// A folder for the files of the test.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Stops all sources as a signal does, and sends what they have committed unless the server refuses it.
    pub async fn stop(&self) {
        let late = self.context.node.drain(MAX_WAIT).await;
        assert!(late.is_empty(), "tasks did not stop: {late:?}");
        self.context.samples.flush().await;
        self.context.outbox.close(MAX_WAIT).await;
    }

    /// Stops as a crash does: what the sources have not committed by now is forgotten.
    pub async fn crash(&self) {
        self.context.outbox.close(Duration::ZERO).await;
        self.context.node.drain(MAX_WAIT).await;
    }

    /// After `stop` or `crash`, opens the same queue again. The test then starts its sources with the new context.
    pub fn reopen(&mut self) {
        self.context = open_context(self.folder.path(), &self.server, &self.disk);
    }

    /// Waits until at least `count` distinct lines have arrived, and returns them.
    pub async fn wait_for_lines(&self, count: usize) -> Vec<RecordedLine> {
        wait_for(&format!("{count} lines"), || Some(self.server.lines()).filter(|lines| lines.len() >= count)).await
    }

    /// The rows that were counted as lost for a reason.
    pub fn lost_rows(&self, reason: &str) -> u64 {
        self.context.status.losses().iter().filter(|loss| loss.reason == reason).map(|loss| loss.rows).sum()
    }
}

/// Calls `find` until it returns something.
///
/// # Panics
/// After two minutes.
pub async fn wait_for<T>(what: &str, mut find: impl FnMut() -> Option<T>) -> T {
    let deadline = std::time::Instant::now() + MAX_WAIT;
    loop {
        if let Some(found) = find() {
            return found;
        }
        assert!(std::time::Instant::now() < deadline, "gave up waiting for {what}");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Reads settings that must have no finding.
pub fn read_settings<T>(text: &str, read: impl FnOnce(&ConfigValue<'_>) -> T) -> T {
    let file = ConfigFile::parse("agent.yaml", text);
    let settings = read(&file.root());
    assert_eq!(file.finish(), [], "{text}");
    settings
}

/// Starts a server on a free port, and returns its URL.
pub async fn serve_routes(routes: axum::Router) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    tokio::spawn(async move { axum::serve(listener, routes).await });
    url
}

fn open_context(folder: &Path, server: &PushRecorder, disk: &Arc<DiskFaults>) -> SourceContext {
    let destination = Destination::new("main", DestinationUrl::Server(server.url()), None, ConnectionConfig::default());
    let status = StatusBoard::default();
    let outbox =
        Outbox::open_with(&folder.join("queue"), MIN_MAX_SIZE, vec![destination], status.clone(), Arc::clone(disk));
    let outbox = outbox.expect("the queue opens");
    let routes: Arc<[OutputRoute]> = Arc::new([OutputRoute::to("main")]);
    let samples = SampleWriter::new(outbox.clone(), status.clone(), Arc::clone(&routes));
    let node = ProcessNode::new(1);
    node.spawn("samples", samples.clone().flush_until(node.stop_signal()));
    SourceContext {
        agent_stop: node.stop_signal(),
        node,
        outbox,
        status,
        routes,
        samples,
        external_labels: Labels::empty(),
        tenants: TenantPolicy::default(),
    }
}
