//! Follows the containers of a Docker job. A container's log is read from its file if possible, else from the daemon.

mod daemon_log;
mod daemon_position;
mod followed_container;

pub use daemon_position::DaemonPosition;
pub use followed_container::DockerJob;

use crate::logs::files::finder::{ContainerFiles, LogDescription, LogStreams};
use crate::logs::files::saved_log::{decode, encode};
use agent_core::outbox::OutboxCommit;
use daemon_log::DaemonLog;
use discovery::{ContainerDetails, TargetSet};
use followed_container::{FollowedContainer, RETRY_PAUSE};
use futures::FutureExt;
use model::Labels;
use model::clock::unix_time;
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::task::JoinSet;

const ID_LABEL: &str = "__meta_docker_container_id";

impl DockerJob {
    pub async fn run(self, mut targets: watch::Receiver<TargetSet>) {
        let job = Arc::new(self);
        let mut stop = job.context.node.stop_signal();
        let mut containers = HashMap::new();
        let mut tasks = JoinSet::new();
        let mut skips_stopped = job.skips_stopped;
        let start = DaemonPosition::after_second(unix_time().as_secs());
        targets.mark_changed();
        loop {
            tokio::select! {
                () = stop.wait() => break,
                Some(_) = tasks.join_next() => continue,
                Ok(()) = targets.changed() => {}
            }
            let set = targets.borrow_and_update().clone();
            if skips_stopped {
                job.skip_stopped_containers(&set, &start).await;
                skips_stopped = !set.is_synced;
            }
            containers = job.follow_targets(&set, containers, &mut tasks);
            let list = |files: &mut ContainerFiles| files.list_containers(containers.keys().cloned(), set.is_synced);
            job.files.send_modify(list);
            if set.is_synced {
                job.forget_removed_containers(&set).await;
            }
        }
        tasks.join_all().await;
    }

    fn follow_targets(
        self: &Arc<Self>,
        set: &TargetSet,
        mut known: HashMap<String, watch::Sender<LogDescription>>,
        tasks: &mut JoinSet<()>,
    ) -> HashMap<String, watch::Sender<LogDescription>> {
        let mut containers = HashMap::new();
        for target in set.targets.iter() {
            let id = target.value(ID_LABEL);
            let Some((description, client)) = self.describe(target).zip(self.discovery.docker_client(target)) else {
                continue;
            };
            if let Some(sender) = known.remove(id) {
                sender.send_if_modified(|old| std::mem::replace(old, description) != *old);
                containers.insert(id.to_owned(), sender);
            } else if !containers.contains_key(id) {
                let name = target.value("__meta_docker_container_name").trim_start_matches('/');
                let tenant = description.streams.tenant().cloned();
                let status = self.context.status.register("container", self.log_job.name(), name, tenant);
                let (sender, description) = watch::channel(description);
                let container =
                    FollowedContainer { job: Arc::clone(self), id: id.to_owned(), client, description, status };
                tasks.spawn(container.run().boxed());
                containers.insert(id.to_owned(), sender);
            }
        }
        containers
    }

    fn describe(&self, target: &Labels) -> Option<LogDescription> {
        let [stdout, stderr] = ["stdout", "stderr"].map(|output| {
            let labels = target.with("__meta_docker_container_log_stream", output);
            self.log_job.stream_of(&labels, &self.context.tenants).ok().map(|(stream, _)| stream)
        });
        let has_ended = has_ended(target);
        Some(LogDescription { streams: LogStreams::by_output(stdout, stderr)?, is_traefik: false, has_ended })
    }

    async fn forget_removed_containers(&self, set: &TargetSet) {
        let prefix = DaemonPosition::key(&self.name, "");
        let exists = |key: &str| set.targets.iter().any(|target| key[prefix.len()..] == *target.value(ID_LABEL));
        let keys = self.context.outbox.positions(&prefix).into_iter().map(|(key, _)| key);
        let positions: Vec<_> = keys.filter(|key| !exists(key)).map(|key| (key, None)).collect();
        if !positions.is_empty() {
            // A closed queue ends the agent.
            let _ = self.context.outbox.commit(OutboxCommit { bodies: Vec::new(), positions }).await;
        }
    }

    /// Alloy has sent their logs, and has dropped their positions when they stopped.
    async fn skip_stopped_containers(&self, set: &TargetSet, start: &DaemonPosition) {
        let mut positions = Vec::new();
        for target in set.targets.iter() {
            let id = target.value(ID_LABEL);
            if has_ended(target) && self.find_position(id).is_none() {
                positions.push((DaemonPosition::key(&self.name, id), Some(encode(start))));
            }
        }
        if !positions.is_empty() {
            // A closed queue ends the agent.
            let _ = self.context.outbox.commit(OutboxCommit { bodies: Vec::new(), positions }).await;
        }
    }

    fn find_position(&self, id: &str) -> Option<DaemonPosition> {
        let owners = [self.name.as_str(), self.foreign_owner.as_deref().unwrap_or_default(), ""];
        owners.into_iter().find_map(|owner| self.load_position(&DaemonPosition::key(owner, id)))
    }

    fn load_position(&self, key: &str) -> Option<DaemonPosition> {
        match self.context.outbox.position(key) {
            Some(bytes) => decode(key, &bytes),
            None => self.imported.get(key).cloned(),
        }
    }
}

fn has_ended(target: &Labels) -> bool {
    matches!(target.value("__meta_docker_container_state"), "exited" | "dead" | "removing")
}

impl FollowedContainer {
    async fn run(mut self) {
        let Some(details) = self.inspect().await else { return };
        // The two kinds of positions cannot be converted, so a container stays with the daemon.
        let position = self.job.find_position(&self.id);
        match self.readable_file(&details).filter(|_| position.is_none()) {
            _ if details.log_driver == "none" => {}
            Some(path) => self.announce_file(path).await,
            None => DaemonLog::new(self, details.has_tty, position.unwrap_or_default()).run().await,
        }
    }

    async fn inspect(&mut self) -> Option<ContainerDetails> {
        let mut stop = self.job.context.node.stop_signal();
        loop {
            let result = tokio::select! {
                () = stop.wait() => return None,
                result = self.client.inspect_container(&self.id) => result,
            };
            match result {
                Ok(Some(details)) => return Some(details),
                Ok(None) => break,
                Err(error) => self.status.record_error(format!("cannot inspect the container: {error}")),
            }
            if !self.wait_for_change(Some(RETRY_PAUSE)).await {
                return None;
            }
        }
        self.count_removal();
        None
    }

    /// A daemon without a socket may be on another machine.
    fn readable_file(&self, details: &ContainerDetails) -> Option<PathBuf> {
        let is_local_json = details.log_driver == "json-file" && self.client.socket().is_some();
        details.log_path.clone().filter(|path| is_local_json && path.is_file() && std::fs::File::open(path).is_ok())
    }

    async fn announce_file(self, path: PathBuf) {
        // The file has its own entry on the status page.
        let FollowedContainer { job, id, mut description, status, .. } = self;
        drop(status);
        let mut stop = job.context.node.stop_signal();
        loop {
            let newest = description.borrow_and_update().clone();
            job.files.send_modify(|files| files.set_file(&id, path.clone(), newest));
            job.folders.wake();
            tokio::select! {
                () = stop.wait() => return,
                result = description.changed() => if result.is_err() { return },
            }
        }
    }
}
