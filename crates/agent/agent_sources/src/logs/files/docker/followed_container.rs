//! What the tasks of a Docker job share.

use super::daemon_position::DaemonPosition;
use crate::logs::files::finder::{ContainerFiles, FolderWatch, LogDescription};
use agent_core::context::SourceContext;
use agent_core::status::SourceStatus;
use discovery::{DiscoveryConfig, DockerClient};
use log_stages::LogJob;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

pub const RETRY_PAUSE: Duration = Duration::from_secs(2);

pub struct DockerJob {
    /// Unique in the agent.
    pub name: String,
    /// For lines from the daemon.
    pub log_job: LogJob,
    pub discovery: DiscoveryConfig,
    pub context: SourceContext,
    /// The positions of Promtail and Alloy that are not stored yet, by key.
    pub imported: HashMap<String, DaemonPosition>,
    /// Takes the job's place in the keys of Alloy's positions.
    pub foreign_owner: Option<String>,
    /// Whether to skip what the containers have written that are stopped when they are first listed.
    pub skips_stopped: bool,
    /// The logs that the thread for files is to read.
    pub files: watch::Sender<ContainerFiles>,
    pub folders: Arc<FolderWatch>,
}

/// One container. `description` closes when it is removed.
pub struct FollowedContainer {
    pub job: Arc<DockerJob>,
    pub id: String,
    pub client: DockerClient,
    pub description: watch::Receiver<LogDescription>,
    pub status: SourceStatus,
}

impl FollowedContainer {
    /// Returns false if the container is gone, or the agent stops.
    pub async fn wait_for_change(&mut self, limit: Option<Duration>) -> bool {
        let mut stop = self.job.context.node.stop_signal();
        tokio::select! {
            () = stop.wait() => false,
            result = self.description.changed() => result.is_ok(),
            () = tokio::time::sleep(limit.unwrap_or_default()), if limit.is_some() => true,
        }
    }

    pub fn count_removal(&self) {
        self.job.context.status.count_lost_bytes(self.description.borrow().streams.tenant(), "container_removed", 0);
    }
}
