//! The thread that owns the log on disk. After a failure, it saves what little it can until the disk works again.

use crate::outbox::delivery::DeliveryContext;
use crate::outbox::disk_log::{ClosedLog, DiskLog, DiskLogError, LogFolder, LostBodies};
use journal::JournalError;
use std::fs::DirBuilder;
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender};
use std::time::{Duration, Instant};

/// How often an idle writer records finished bodies, and any writer gives back space.
const TICK_INTERVAL: Duration = Duration::from_secs(5);
/// How often positions are saved while the disk is full. A crash repeats the lines that were sent since.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(50);
const MIN_RETRY_PAUSE: Duration = Duration::from_secs(1);
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(60);
/// An attempt may read the whole log, so the pause after it is this many times as long.
const RETRY_PAUSE_FACTOR: u32 = 10;
/// This position exists while rows may be only in memory, so that the next process can count their loss.
const IN_MEMORY_KEY: &str = "outbox/in_memory";

/// Asks for the unsaved commits to be stored. It is dropped when they are, or when that has failed.
pub type SaveRequest = SyncSender<()>;

pub struct OutboxWriter {
    folder: LogFolder,
    delivery: Arc<DeliveryContext>,
    log: Option<DiskLog>,
    closed: Option<ClosedLog>,
    next_tick: Instant,
    next_retry: Instant,
    /// Whether the last attempt to save positions has failed too.
    is_reserve_spent: bool,
}

impl OutboxWriter {
    /// Fails only for mistakes that waiting does not correct, such as a wrong path.
    pub fn open(folder: LogFolder, delivery: Arc<DeliveryContext>) -> Result<OutboxWriter, DiskLogError> {
        delivery.state.lock().has_unread_log = may_have_log(&folder.path);
        let now = Instant::now();
        let mut writer = OutboxWriter {
            folder,
            delivery,
            log: None,
            closed: None,
            next_tick: now + TICK_INTERVAL,
            next_retry: now,
            is_reserve_spent: false,
        };

        match writer.open_log().and_then(|log| Ok(log.check_room()?)) {
            Ok(()) => {}
            Err(error) if is_disk_failure(&error) => writer.record_failure(&error),
            Err(error) => return Err(error),
        }
        Ok(writer)
    }

    /// Runs until the sender of `requests` is dropped.
    pub fn run(mut self, requests: &Receiver<SaveRequest>) {
        loop {
            let request = match requests.recv_timeout(if self.is_failing() { PROGRESS_INTERVAL } else { TICK_INTERVAL })
            {
                Err(RecvTimeoutError::Disconnected) => return self.close(),
                request => request.ok(),
            };
            if !self.is_failing() {
                self.attempt(OutboxWriter::save_commits);
            }
            if self.is_failing() {
                self.work_around_failure();
            } else {
                drop(request);
                self.attempt(OutboxWriter::maintain_log);
            }
        }
    }

    fn is_failing(&self) -> bool {
        self.delivery.state.lock().is_disk_failing()
    }

    /// Returns whether the step has succeeded.
    fn attempt(&mut self, step: fn(&mut OutboxWriter) -> Result<(), DiskLogError>) -> bool {
        step(self).inspect_err(|error| self.record_failure(error)).is_ok()
    }

    fn record_failure(&mut self, error: &DiskLogError) {
        let why = match error {
            DiskLogError::Journal(JournalError::Full { disk: true, .. }) => "the disk of --data is full".to_owned(),
            DiskLogError::Journal(JournalError::Full { .. }) => "queue.max_size is reached".to_owned(),
            error => {
                // Only opening the log again shows what is on disk.
                self.close_log();
                error.to_string()
            }
        };
        self.delivery.record_disk_failure(&why);
    }

    fn save_commits(&mut self) -> Result<(), DiskLogError> {
        let log = self.open_log()?;
        log.save_commits(false)?;
        Ok(log.save_flag(IN_MEMORY_KEY, false)?)
    }

    fn maintain_log(&mut self) -> Result<(), DiskLogError> {
        self.clean(false)?;
        if Instant::now() >= self.next_tick {
            self.next_tick = Instant::now() + TICK_INTERVAL;
            self.open_log()?.shrink()?;
        }
        Ok(())
    }

    fn work_around_failure(&mut self) {
        let begun = Instant::now();
        if begun >= self.next_retry {
            let has_recovered = self.attempt(OutboxWriter::recover);
            let pause = (begun.elapsed() * RETRY_PAUSE_FACTOR).clamp(MIN_RETRY_PAUSE, MAX_RETRY_PAUSE);
            self.next_retry = Instant::now() + pause;
            self.is_reserve_spent = false;
            if has_recovered {
                return;
            }
        }
        if self.log.is_some() && !self.is_reserve_spent {
            self.is_reserve_spent = !self.attempt(OutboxWriter::save_progress);
        }
    }

    fn save_progress(&mut self) -> Result<(), DiskLogError> {
        let log = self.open_log()?;
        log.save_flag(IN_MEMORY_KEY, true)?;
        Ok(log.save_progress()?)
    }

    fn recover(&mut self) -> Result<(), DiskLogError> {
        self.clean(true)?;
        let log = self.open_log()?;
        log.check_room()?;
        log.save_flag(IN_MEMORY_KEY, true)?;
        self.save_commits()?;

        self.delivery.state.lock().end_disk_failure();
        tracing::info!("the queue is on disk again");
        // Commits that came during the last write have not waited for the disk.
        self.save_commits()
    }

    fn close(mut self) {
        let save_all = |writer: &mut OutboxWriter| {
            let log = writer.open_log()?;
            log.save_progress()?;
            log.save_commits(true)?;
            Ok(log.save_flag(IN_MEMORY_KEY, false)?)
        };
        if !self.attempt(save_all) {
            let unsent_rows = self.delivery.state.lock().queues.memory_rows();
            tracing::error!(unsent_rows, "cannot save the queue; files are read again from the last saved positions");
        }
    }

    fn clean(&mut self, is_urgent: bool) -> Result<(), DiskLogError> {
        match self.open_log()?.clean(is_urgent) {
            Ok(damaged) => self.count_damaged(damaged),
            Err(JournalError::Full { .. }) => {}
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    fn count_damaged(&self, bodies: LostBodies) {
        for (key, rows) in bodies {
            self.delivery.status.count_lost_rows(key.tenant.as_ref(), "queue_damaged", rows);
        }
    }

    fn close_log(&mut self) {
        if let Some(log) = self.log.take() {
            self.closed = Some(log.close());
        }
    }

    /// Opens the log unless it is open with the current size limit.
    fn open_log(&mut self) -> Result<&mut DiskLog, DiskLogError> {
        let max_bytes = self.delivery.state.lock().max_bytes;
        if let Some(log) = self.log.take_if(|log| log.max_size.0 == max_bytes) {
            return Ok(self.log.insert(log));
        }

        self.close_log();
        let (log, lost) = self.open_or_replace()?;
        self.count_damaged(lost);
        if self.closed.take().is_none() && log.has_position(IN_MEMORY_KEY) {
            tracing::warn!("the previous agent ended while it sent from memory; rows may be lost or repeated");
            self.delivery.status.count_lost_bytes(None, "queue_not_saved", 0);
        }
        self.delivery.start_idle_queues();
        Ok(self.log.insert(log))
    }

    /// An agent that cannot start needs a person on its node. So a damaged queue is set aside.
    fn open_or_replace(&self) -> Result<(DiskLog, LostBodies), DiskLogError> {
        let path = &self.folder.path;
        let io_error = |action, source| JournalError::Io { action, path: path.clone(), source };
        let open = || {
            // The queue has the lines of all tenants.
            DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(|error| io_error("create", error))?;
            DiskLog::open(&self.folder, &self.delivery.state, self.closed.as_ref())
        };
        let damage = match open() {
            Err(DiskLogError::Journal(damage @ JournalError::Corrupt { .. })) => damage,
            result => return result,
        };

        let aside = path.with_extension("damaged");
        // Usually there is no earlier one.
        let _ = std::fs::remove_dir_all(&aside);
        std::fs::rename(path, &aside).map_err(|error| io_error("move", error))?;
        tracing::error!(error = %damage, moved_to = %aside.display(), "queue is damaged; starting an empty one");
        self.delivery.status.count_lost_bytes(None, "queue_damaged", 0);
        open()
    }
}

fn may_have_log(folder: &Path) -> bool {
    match std::fs::read_dir(folder) {
        Ok(mut entries) => {
            !entries.all(|entry| entry.is_ok_and(|entry| entry.path().extension().is_none_or(|end| end != "log")))
        }
        Err(error) => error.kind() != ErrorKind::NotFound,
    }
}

fn is_disk_failure(error: &DiskLogError) -> bool {
    use ErrorKind::{AlreadyExists, NotADirectory, NotFound, PermissionDenied};
    match error {
        DiskLogError::Journal(JournalError::Io { source, .. }) => {
            !matches!(source.kind(), AlreadyExists | NotADirectory | NotFound | PermissionDenied)
        }
        error => matches!(error, DiskLogError::Journal(JournalError::Full { .. } | JournalError::Poisoned { .. })),
    }
}
