//! Starts the jobs, and the thread that reads for all of them.

use crate::docker::{ContainerFiles, DockerJob};
use crate::finder::{FolderWatch, LogFinder, PodFinder, TargetFinder};
use crate::job::{FileJob, JobKind};
use crate::promtail_positions::{ImportedPositions, import_positions};
use crate::reader::{JobLogs, ReaderThread};
use crate::saved_log::SavedLog;
use discovery::DiscoveryHub;
use model::ByteSize;
use outbox::OverflowPolicy;
use rustix::process::{Resource, getrlimit};
use source_context::SourceContext;
use std::collections::HashSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{oneshot, watch};

#[derive(Debug, thiserror::Error)]
pub enum FileLogsError {
    #[error("cannot take over Promtail's positions from {}: {source}; repair or remove the file", path.display())]
    PromtailPositions { path: PathBuf, source: io::Error },
    #[error("cannot start reading files: {0}")]
    Start(#[from] io::Error),
}

/// For all jobs together.
#[derive(Debug, Clone, Copy)]
pub struct FileLimits {
    /// Further logs are opened for each read. By default, half of what the process may open.
    pub max_open_files: usize,
    /// The space on disk that deleted files may take because they are not read yet.
    pub max_deleted_size: ByteSize,
    /// How long the deleted log of an unknown pod waits for its tenant.
    pub max_pod_wait: Duration,
}

impl Default for FileLimits {
    fn default() -> FileLimits {
        let allowed = getrlimit(Resource::Nofile).current.map_or(usize::MAX, |count| count as usize);
        FileLimits {
            max_open_files: allowed / 2,
            max_deleted_size: ByteSize::mib(1024),
            max_pod_wait: Duration::from_secs(3600),
        }
    }
}

/// Must be called within the runtime, once. All contexts have the same node and outbox.
pub fn start_file_jobs(
    jobs: Vec<(FileJob, SourceContext)>,
    hub: &DiscoveryHub,
    promtail_positions: Option<PathBuf>,
) -> Result<(), FileLogsError> {
    start_file_jobs_with_limits(jobs, hub, promtail_positions, FileLimits::default())
}

pub fn start_file_jobs_with_limits(
    jobs: Vec<(FileJob, SourceContext)>,
    hub: &DiscoveryHub,
    promtail_positions: Option<PathBuf>,
    limits: FileLimits,
) -> Result<(), FileLogsError> {
    let Some((_, context)) = jobs.first().cloned() else { return Ok(()) };
    let import = |path: PathBuf| {
        import_positions(&path, &context.outbox).map_err(|source| FileLogsError::PromtailPositions { path, source })
    };
    let mut imported = promtail_positions.map(import).transpose()?.unwrap_or_default();
    let mut writer = context.log_writer(OverflowPolicy::PauseSource);
    imported.changes.drain(..).for_each(|(key, value)| writer.set_position(&key, Some(value)));
    let mut saved = SavedLog::load_all(&context.outbox);
    saved.append(&mut imported.logs);
    let watch = Arc::new(FolderWatch::new()?);
    let mut names = HashSet::new();
    let mut running = Vec::new();
    for (job, context) in jobs {
        let name = unique_name(job.log_job.name(), &mut names);
        let finder = start_finder(&name, &job, &context, hub, &watch, &imported);
        let own = saved.extract_if(.., |log| log.job == name).collect();
        running.push(JobLogs::new(name, &job, context, finder, own));
    }
    let reader = ReaderThread::new(running, saved, writer, limits, Arc::clone(&watch));
    spawn_reader(reader, &context, watch)
}

/// Positions are kept by job, and two files may have a job of the same name.
fn unique_name(name: &str, taken: &mut HashSet<String>) -> String {
    let mut unique = name.to_owned();
    while !taken.insert(unique.clone()) {
        unique.push('+');
    }
    unique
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
            LogFinder::Targets(TargetFinder::new(log_job, context.clone(), watch_targets(), has_pods))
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
                files,
                folders: Arc::clone(folders),
            };
            context.node.spawn(format!("containers of {name}"), docker.run(watch_targets()));
            LogFinder::Docker(receiver)
        }
    }
}

fn spawn_reader(reader: ReaderThread, context: &SourceContext, watch: Arc<FolderWatch>) -> Result<(), FileLogsError> {
    let (end_sender, end) = oneshot::channel::<()>();
    let mut stop = context.node.stop_signal();
    let thread_stop = stop.clone();
    std::thread::Builder::new().name("files".into()).spawn(move || {
        // Only a closed queue is an error, and its owner reports why.
        let _ = reader.run(&thread_stop);
        drop(end_sender);
    })?;
    context.node.spawn("files", async move {
        stop.wait().await;
        watch.wake();
        let _ = end.await;
    });
    Ok(())
}
