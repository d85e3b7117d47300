//! The thread that reads all files.
//!
//! It works in rounds. A round may *scan* the folders for new logs and *look* at each log for new text and rotations.
//! Then each log with unread text gets a short *turn*, so that a backlog delays no other log.

mod followed_log;
mod job_logs;
mod line_splitter;
mod log_context;
mod log_lines;
mod spare_positions;

pub use job_logs::JobLogs;
pub use line_splitter::LineSplitter;

use crate::finder::{FolderScan, FolderWatch};
use crate::saved_log::SavedLog;
use crate::start::FileLimits;
use log_context::ReadResources;
use node::StopSignal;
use outbox::OutboxError;
use source_context::LogWriter;
use spare_positions::SparePositions;
use std::sync::Arc;
use std::time::{Duration, Instant};

const LOOK_INTERVAL: Duration = Duration::from_millis(250);
const SCAN_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a scan or a look is at least this many times as long, whatever happens in the folders.
const PAUSE_FACTOR: u32 = 4;
const MIN_SCAN_PAUSE: Duration = Duration::from_millis(5);
/// How long reading goes on after the stop signal. Deleted files cannot be opened again.
const MAX_DRAIN_TIME: Duration = Duration::from_millis(500);

pub struct ReaderThread {
    jobs: Vec<JobLogs>,
    spare: SparePositions,
    resources: ReadResources,
    watch: Arc<FolderWatch>,
    next_look: Instant,
    next_scan: Instant,
    earliest_scan: Instant,
}

impl ReaderThread {
    /// `spare` are the positions of no running job. `writer` stores what becomes of them.
    pub fn new(
        jobs: Vec<JobLogs>,
        spare: Vec<SavedLog>,
        writer: LogWriter,
        limits: FileLimits,
        watch: Arc<FolderWatch>,
    ) -> ReaderThread {
        let now = Instant::now();
        ReaderThread {
            jobs,
            spare: SparePositions::new(spare, writer),
            resources: ReadResources { buffer: Vec::new(), open_files: 0, limits },
            watch,
            next_look: now,
            next_scan: now,
            earliest_scan: now,
        }
    }

    pub fn run(mut self, stop: &StopSignal) -> Result<(), OutboxError> {
        self.spare.forget_missing_logs()?;
        // The first commit records from when on rotated files count.
        self.run_round()?;
        self.commit_all()?;
        while !stop.is_set() {
            let has_backlog = self.run_round()?;
            self.wait(has_backlog);
        }
        let deadline = Instant::now() + MAX_DRAIN_TIME;
        self.next_look = Instant::now();
        while self.run_round()? && Instant::now() < deadline {}
        self.commit_all()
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
            has_backlog |= job.give_turns(&mut self.resources)?;
        }
        Ok(has_backlog)
    }

    fn look(&mut self, begun: Instant) {
        for job in &mut self.jobs {
            if job.update_verdicts() {
                self.next_scan = self.next_scan.min(self.earliest_scan);
            }
            job.look(&mut self.resources, begun);
        }
        self.limit_deleted_files();
        self.next_look = begun + LOOK_INTERVAL.max(begun.elapsed() * PAUSE_FACTOR);
    }

    fn scan(&mut self, begun: Instant) -> Result<(), OutboxError> {
        let mut scan = FolderScan::new(&self.watch);
        for job in &mut self.jobs {
            job.scan(&mut scan, &mut self.spare, &mut self.resources)?;
        }
        let pause = MIN_SCAN_PAUSE.max(begun.elapsed() * PAUSE_FACTOR);
        self.earliest_scan = Instant::now() + pause.min(SCAN_INTERVAL);
        self.next_scan = begun + SCAN_INTERVAL.max(pause);
        Ok(())
    }

    /// The log that holds the most gives up first, so that a stuck tenant does not cost another its files.
    fn limit_deleted_files(&mut self) {
        loop {
            let logs = self.jobs.iter_mut().flat_map(JobLogs::logs_mut);
            let sizes: Vec<_> = logs.map(|log| (log.deleted_bytes(), log)).filter(|(bytes, _)| *bytes > 0).collect();
            let total: u64 = sizes.iter().map(|(bytes, _)| bytes).sum();
            let largest = sizes.into_iter().max_by_key(|(bytes, _)| *bytes);
            let is_over = total > self.resources.limits.max_deleted_size.0;
            if !is_over || !largest.is_some_and(|(_, log)| log.give_up_deleted_file()) {
                return;
            }
        }
    }

    fn wait(&mut self, has_backlog: bool) {
        let deadlines = self.jobs.iter().filter_map(JobLogs::commit_deadline);
        let until = deadlines.fold(self.next_look.min(self.next_scan), Instant::min);
        let pause = if has_backlog { Duration::ZERO } else { until.saturating_duration_since(Instant::now()) };
        if self.next_scan <= self.earliest_scan {
            // No event can bring the scan forward.
            std::thread::sleep(pause);
        } else if self.watch.wait(pause) {
            self.next_scan = self.earliest_scan;
        }
    }

    fn commit_all(&mut self) -> Result<(), OutboxError> {
        self.jobs.iter_mut().try_for_each(JobLogs::commit)
    }
}
