//! The thread that reads all files.
//!
//! It works in rounds. A round may *scan* the folders for new logs and *look* at each log for new text and rotations.
//! Then each log with unread text gets a short *turn*, so that a backlog delays no other log.

mod followed_log;
mod job_logs;
mod log_context;
mod log_lines;
mod scope_logs;
mod spare_positions;

pub use job_logs::JobLogs;
pub use spare_positions::SparePositions;

use crate::logs::files::finder::{FolderScan, FolderWatch};
use crate::logs::files::limits::FileLimits;
use agent_core::outbox::OutboxError;
use log_context::ReadResources;
use model::lock;
use node::StopSignal;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

const LOOK_INTERVAL: Duration = Duration::from_millis(250);
const SCAN_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a scan or a look is at least this many times as long, whatever happens in the folders.
const PAUSE_FACTOR: u32 = 4;
const MIN_SCAN_PAUSE: Duration = Duration::from_millis(5);
/// How long reading goes on after the stop signal. Deleted files cannot be opened again.
const MAX_DRAIN_TIME: Duration = Duration::from_millis(500);

pub struct RunningJob {
    pub logs: JobLogs,
    pub stop: StopSignal,
    /// Is closed when the job has committed its last lines.
    pub end: oneshot::Sender<()>,
}

/// What the thread takes over at its next round.
#[derive(Default)]
pub struct ReaderInbox {
    pub jobs: Vec<RunningJob>,
    pub spare: Option<SparePositions>,
}

pub struct ReaderThread {
    jobs: Vec<RunningJob>,
    spare: Option<SparePositions>,
    resources: ReadResources,
    watch: Arc<FolderWatch>,
    next_look: Instant,
    next_scan: Instant,
    earliest_scan: Instant,
}

impl ReaderThread {
    pub fn new(limits: FileLimits, watch: Arc<FolderWatch>) -> ReaderThread {
        let now = Instant::now();
        ReaderThread {
            jobs: Vec::new(),
            spare: None,
            resources: ReadResources { buffer: Vec::new(), open_files: 0, limits },
            watch,
            next_look: now,
            next_scan: now,
            earliest_scan: now,
        }
    }

    /// Ends when no job is left, and nobody else has the inbox.
    pub fn run(mut self, inbox: &Arc<Mutex<ReaderInbox>>) -> Result<(), OutboxError> {
        loop {
            let is_closed = Arc::strong_count(inbox) == 1;
            let news = std::mem::take(&mut *lock(inbox));
            self.start_jobs(news)?;
            self.finish_stopped_jobs()?;
            if is_closed && self.jobs.is_empty() {
                return Ok(());
            }
            let has_backlog = self.run_round()?;
            self.wait(has_backlog);
        }
    }

    fn start_jobs(&mut self, news: ReaderInbox) -> Result<(), OutboxError> {
        let Some(spare) = news.spare else { return Ok(()) };
        self.spare.insert(spare).forget_missing_logs()?;
        self.jobs.extend(news.jobs);

        // The first commit records from when on rotated files count.
        self.next_scan = Instant::now();
        self.run_round()?;
        self.jobs.iter_mut().try_for_each(|job| job.logs.commit())
    }

    fn finish_stopped_jobs(&mut self) -> Result<(), OutboxError> {
        if !self.jobs.iter().any(|job| job.stop.is_set()) {
            return Ok(());
        }
        let deadline = Instant::now() + MAX_DRAIN_TIME;
        self.next_scan = Instant::now();
        while self.run_round()? && Instant::now() < deadline {}

        for job in self.jobs.extract_if(.., |job| job.stop.is_set()) {
            job.logs.finish(&mut self.resources)?;
            drop(job.end);
        }
        Ok(())
    }

    /// Returns whether some log has more to read.
    fn run_round(&mut self) -> Result<bool, OutboxError> {
        let now = Instant::now();
        let is_scan_due = now >= self.next_scan;
        if is_scan_due || now >= self.next_look {
            self.look(now);
        }
        if is_scan_due {
            self.scan(now)?;
        }
        let mut has_backlog = false;
        for job in &mut self.jobs {
            has_backlog |= job.logs.give_turns(&mut self.resources)?;
        }
        Ok(has_backlog)
    }

    fn look(&mut self, begun: Instant) {
        for job in &mut self.jobs {
            let has_news = job.logs.update_verdicts();
            if job.logs.look(&mut self.resources, begun) || has_news {
                self.next_scan = self.next_scan.min(self.earliest_scan);
            }
        }
        self.limit_deleted_files();
        self.next_look = begun + LOOK_INTERVAL.max(begun.elapsed() * PAUSE_FACTOR);
    }

    fn scan(&mut self, begun: Instant) -> Result<(), OutboxError> {
        let mut scan = FolderScan::new(&self.watch);
        for job in &mut self.jobs {
            if let Some(spare) = &mut self.spare {
                job.logs.scan(&mut scan, spare, &mut self.resources)?;
            }
        }
        let pause = MIN_SCAN_PAUSE.max(begun.elapsed() * PAUSE_FACTOR);
        self.earliest_scan = Instant::now() + pause.min(SCAN_INTERVAL);
        self.next_scan = begun + SCAN_INTERVAL.max(pause);
        Ok(())
    }

    /// The log that holds the most gives up first, so that a stuck tenant does not cost another its files.
    fn limit_deleted_files(&mut self) {
        loop {
            let jobs = self.jobs.iter().enumerate();
            let sizes: Vec<_> = jobs
                .flat_map(|(index, job)| job.logs.deleted_bytes().map(move |(bytes, id)| (bytes, index, id)))
                .collect();
            let total: u64 = sizes.iter().map(|(bytes, ..)| bytes).sum();
            let Some((_, index, id)) = sizes.into_iter().max() else { return };
            let is_over = total > self.resources.limits.max_deleted_size.0;
            if !is_over || !self.jobs[index].logs.give_up_deleted_file(id) {
                return;
            }
        }
    }

    fn wait(&mut self, has_backlog: bool) {
        let deadlines = self.jobs.iter().filter_map(|job| job.logs.commit_deadline());
        let until = deadlines.fold(self.next_look.min(self.next_scan), Instant::min);
        let pause = if has_backlog { Duration::ZERO } else { until.saturating_duration_since(Instant::now()) };
        if self.next_scan <= self.earliest_scan {
            // No event can bring the scan forward.
            std::thread::sleep(pause);
        } else if self.watch.wait(pause) {
            self.next_scan = self.earliest_scan;
        }
    }
}
