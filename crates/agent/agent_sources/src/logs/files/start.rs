//! Starts the jobs, and the thread that reads for all of them.

use crate::logs::files::docker::DockerJob;
use crate::logs::files::finder::{ContainerFiles, FolderWatch, LogFinder, PodFinder, TargetFinder};
use crate::logs::files::foreign_positions::{ForeignPositionsError, ImportedPositions, import_positions};
use crate::logs::files::job::{FileJob, JobKind};
use crate::logs::files::limits::FileLimits;
use crate::logs::files::reader::{JobLogs, ReaderInbox, ReaderThread, RunningJob, SparePositions};
use crate::logs::files::saved_log::{SavedLog, first_start_key};
use agent_core::context::SourceContext;
use agent_core::outbox::OverflowPolicy;
use discovery::DiscoveryHub;
use model::lock;
use node::StopSignal;
use std::collections::HashMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use tokio::sync::{oneshot, watch};

#[derive(Debug, thiserror::Error)]
pub enum FileLogsError {
    #[error(transparent)]
    ForeignPositions(#[from] ForeignPositionsError),
    #[error("cannot start reading files: {0}")]
    Start(#[from] io::Error),
}

/// The file jobs of an agent. Each runs until the node of its context stops, and the others do not notice that.
#[derive(Default)]
pub struct FileJobs {
    limits: FileLimits,
    /// By the unique name of each running job.
    stop_signals: HashMap<String, StopSignal>,
    /// `None` until there is a job.
    reader: Option<ReaderHandle>,
}

#[derive(Clone)]
struct ReaderHandle {
    inbox: Arc<Mutex<ReaderInbox>>,
    watch: Arc<FolderWatch>,
}

impl FileJobs {
    pub fn with_limits(limits: FileLimits) -> FileJobs {
        FileJobs { limits, ..FileJobs::default() }
    }

    /// Starts further jobs. Must be called within the runtime, when the positions of stopped jobs are in the outbox.
    /// All contexts have the same outbox.
    pub fn add(
        &mut self,
        jobs: Vec<(FileJob, SourceContext)>,
        hub: &DiscoveryHub,
        foreign_positions: &[PathBuf],
    ) -> Result<(), FileLogsError> {
        let Some((_, context)) = jobs.first().cloned() else { return Ok(()) };
        let reader = self.reader.clone().map_or_else(|| spawn_reader(self.limits), Ok)?;
        self.reader = Some(reader.clone());
        self.stop_signals.retain(|_, stop| !stop.is_set());

        let mut imported = import_positions(foreign_positions, &context.outbox)?;
        let mut writer = context.log_writer(OverflowPolicy::PauseSource);
        imported.changes.drain(..).for_each(|(key, value)| writer.set_position(&key, Some(value)));
        let mut saved = SavedLog::load_all(&context.outbox);
        saved.retain(|log| !self.stop_signals.contains_key(&log.job));
        saved.append(&mut imported.logs);

        let mut running = Vec::new();
        for (job, context) in jobs {
            let stop = context.node.stop_signal();
            let name = self.reserve_name(job.log_job.name(), &stop);
            let finder = start_finder(&name, &job, &context, hub, &reader.watch, &imported);
            let own = saved.extract_if(.., |log| log.job == name).collect();
            let end = spawn_end_task(&context, Arc::clone(&reader.watch));
            running.push(RunningJob { logs: JobLogs::new(name, &job, context, finder, own, &self.limits), stop, end });
        }

        let mut inbox = lock(&reader.inbox);
        inbox.jobs.append(&mut running);
        inbox.spare = Some(SparePositions::new(saved, writer));
        reader.watch.wake();
        Ok(())
    }

    /// Positions are kept by job, and two files may have a job of the same name.
    fn reserve_name(&mut self, name: &str, stop: &StopSignal) -> String {
        let mut unique = name.to_owned();
        while self.stop_signals.contains_key(&unique) {
            unique.push('+');
        }
        self.stop_signals.insert(unique.clone(), stop.clone());
        unique
    }
}

fn start_finder(
    name: &str,
    job: &FileJob,
    context: &SourceContext,
    hub: &DiscoveryHub,
    folders: &Arc<FolderWatch>,
    imported: &ImportedPositions,
) -> LogFinder {
    let log_job = job.log_job.clone();
    let watch_targets = || hub.watch_log_targets(job.log_job.name(), &job.discovery);
    match job.kind.clone() {
        JobKind::Targets => {
            let has_pods = job.discovery.has_kubernetes();
            LogFinder::Targets(TargetFinder::new(
                log_job,
                context.clone(),
                watch_targets(),
                has_pods,
                job.options.is_per_label_set,
            ))
        }
        JobKind::Pods(pods) => {
            let node_name = hub.node_name().unwrap_or_default();
            LogFinder::Pods(PodFinder::new(log_job, pods, context, node_name, hub.watch_pods()))
        }
        JobKind::Docker { daemon_job } => {
            let (files, receiver) = watch::channel(ContainerFiles::default());
            let docker = DockerJob {
                name: name.to_owned(),
                log_job: daemon_job,
                discovery: job.discovery.clone(),
                context: context.clone(),
                imported: imported.containers.clone(),
                foreign_owner: job.options.foreign_owner.clone(),
                skips_stopped: job.options.skips_stopped_containers
                    && context.outbox.position(&first_start_key(name)).is_none(),
                files,
                folders: Arc::clone(folders),
            };
            context.node.spawn(format!("containers of {name}"), docker.run(watch_targets()));
            LogFinder::Docker(receiver)
        }
    }
}

fn spawn_reader(limits: FileLimits) -> io::Result<ReaderHandle> {
    let handle = ReaderHandle { inbox: Arc::default(), watch: Arc::new(FolderWatch::new()?) };
    let ReaderHandle { inbox, watch } = handle.clone();
    std::thread::Builder::new().name("files".into()).spawn(move || {
        // Only a closed queue is an error, and its owner reports why.
        let _ = ReaderThread::new(limits, watch).run(&inbox);
    })?;
    Ok(handle)
}

/// The node of a job waits for this task, and so until the sender is dropped.
fn spawn_end_task(context: &SourceContext, watch: Arc<FolderWatch>) -> oneshot::Sender<()> {
    let (sender, end) = oneshot::channel();
    let mut stop = context.node.stop_signal();
    context.node.spawn("files", async move {
        stop.wait().await;
        watch.wake();
        let _ = end.await;
    });
    sender
}
