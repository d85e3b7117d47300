//! Stores a log file as it grows and is rotated. A restart continues at the last position.

use super::batch::{BatchReader, PushBatch};
use super::delivery::{BatchDelivery, DeliveryAbandoned, PushDeadline};
use super::position::{FollowPosition, PositionFile, SendingBatch};
use super::report::{NoticeReport, OngoingProblem, PushReporter};
use anyhow::{Context, anyhow, bail};
use follow::{FileEnd, FileIdentity, FollowError, FollowEvent, LogFile, LogFollower, LogPosition};
use follow::{MissingLogPolicy, PreviousFile};
use model::clock::unix_nanos;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::time::sleep;
use wire::lines::{LineDecoder, LineOptions, RepeatWindow, WindowSummary};

/// How often to check for new lines.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub struct GrowingLog {
    pub path: PathBuf,
    pub options: LineOptions,
    /// Reads all files of the log in turn, so that it sees equal lines on both sides of a rotation.
    pub batches: BatchReader,
    /// The state of `batches.window` after the last batch that was stored.
    pub stored_window: WindowSummary,
    pub previous: Option<PreviousFile>,
    pub delivery: BatchDelivery,
    /// `None` if positions cannot be stored.
    pub positions: Option<PositionFile>,
    pub report: PushReporter,
    pub ending: watch::Receiver<PushDeadline>,
    pub notices: NoticeReport,
    pub unwritable: OngoingProblem,
}

/// Why following stopped.
#[derive(Debug, thiserror::Error)]
pub enum GrowingLogError {
    #[error(transparent)]
    Abandoned(DeliveryAbandoned),
    #[error(transparent)]
    Other(#[from] anyhow::Error),
}

impl From<std::io::Error> for GrowingLogError {
    fn from(error: std::io::Error) -> GrowingLogError {
        GrowingLogError::Other(error.into())
    }
}

/// How far the current file is read and stored.
#[derive(Default)]
struct FileProgress {
    identity: FileIdentity,
    read: u64,
    stored: u64,
    /// The batch that was in flight in the last run. It may be stored, so it must be built again with the same end.
    sending: Option<SendingBatch>,
}

impl GrowingLog {
    /// Follows the log until it is told to stop.
    pub async fn run(mut self, known: Option<FollowPosition>) -> (Result<(), GrowingLogError>, BatchDelivery) {
        let result = self.follow(known).await;
        (result, self.delivery)
    }

    async fn follow(&mut self, mut known: Option<FollowPosition>) -> Result<(), GrowingLogError> {
        let resume = |known: &FollowPosition| LogPosition::in_file(known.file.clone(), known.place);
        let position = known.as_ref().map_or_else(|| LogPosition::start(unix_nanos()), resume);
        let mut follower = LogFollower::new(self.path.clone(), position, MissingLogPolicy::KeepReading);
        let mut file = FileProgress::default();
        let mut buffer = Vec::new();
        let mut unreadable = OngoingProblem::default();
        let mut has_looked = false;
        while self.ending.borrow().is_none() {
            match follower.read(&mut buffer, Instant::now())? {
                FollowEvent::FileStarted => file = self.start_file(&follower, known.take())?,
                FollowEvent::Text(text) => {
                    if let Some(current) = follower.current_file() {
                        file.identity.clone_from(current.identity);
                    }
                    self.push_text(text, &mut file).await?;
                }
                FollowEvent::FileEnded(end) => {
                    if let Some(known) = known.take() {
                        file.identity = self.resume_after_lost_file(known)?;
                    }
                    self.finish_file(end, &mut file).await?;
                }
                FollowEvent::Idle if !has_looked => {
                    self.look_ahead(&mut follower, &mut unreadable)?;
                    has_looked = true;
                    continue;
                }
                FollowEvent::Idle => self.pause(&mut file).await?,
            }
            has_looked = false;
        }
        self.notices.report_notices(&mut self.batches, &self.report, true);
        Ok(())
    }

    fn look_ahead(&self, follower: &mut LogFollower, unreadable: &mut OngoingProblem) -> anyhow::Result<()> {
        let path = self.path.display();
        let problem = match follower.look_ahead(&|_| None) {
            Err(FollowError::NotAFile) if self.path.is_dir() => bail!("{path} is a folder"),
            Err(FollowError::NotAFile) => bail!("{path} is not a regular file"),
            Err(FollowError::Compressed) => bail!("{path} is compressed and cannot grow; push it without --follow"),
            Err(FollowError::Io(error)) => Some(error),
            Ok(_) if follower.current_file().is_none() => std::fs::metadata(&self.path).err(),
            Ok(_) => None,
        };
        match problem {
            Some(error) if unreadable.should_report() => {
                self.report.print_message(&format!("cannot open {path}: {error}; waiting until it can be read"));
            }
            Some(_) => {}
            None => drop(unreadable.resolve()),
        }
        for loss in follower.take_losses().iter().filter(|loss| loss.bytes > 0) {
            self.report.print_message(&format!("{path} was rotated, and at least {} bytes of it are lost", loss.bytes));
        }
        Ok(())
    }

    /// `known` is the position of the last run, which is in this file.
    fn start_file(&mut self, follower: &LogFollower, known: Option<FollowPosition>) -> anyhow::Result<FileProgress> {
        let current = follower.current_file().ok_or_else(|| anyhow!("{} has no open file", self.path.display()))?;
        let head = follower.read_head()?;
        match &known {
            Some(known) => self.restore_window(known.window, Some((current.path, &head)), current.offset)?,
            None => self.forget_copied_lines(&head),
        }
        self.switch_file(&head, current.offset);
        let sending = known.and_then(|known| known.sending);
        Ok(FileProgress { identity: current.identity.clone(), read: current.offset, stored: current.offset, sending })
    }

    fn resume_after_lost_file(&mut self, known: FollowPosition) -> anyhow::Result<FileIdentity> {
        let FollowPosition { file, place, window, .. } = known;
        if place > 0 {
            let path = self.path.display();
            self.report.print_message(&format!(
                "{path} was rotated, and the old file was not found: its lines after byte {place} are lost"
            ));
        }
        self.restore_window(window, None, place)?;
        Ok(file)
    }

    async fn push_text(&mut self, mut text: &[u8], file: &mut FileProgress) -> Result<(), GrowingLogError> {
        self.report.add_bytes_read(text.len() as u64);
        if let Some(SendingBatch { end, seed }) = file.sending.filter(|sending| sending.end > file.read) {
            let (repeated, rest) = text.split_at((end - file.read).min(text.len() as u64) as usize);
            self.batches.feed(repeated);
            file.read += repeated.len() as u64;
            if file.read < end {
                return Ok(());
            }
            if let Some(batch) = self.batches.next_repeated(seed) {
                self.send_batch(&batch, file).await?;
            }
            text = rest;
        }
        file.read += text.len() as u64;
        self.batches.feed(text);
        self.send_batches(BatchReader::next_full, file).await
    }

    async fn finish_file(&mut self, end: FileEnd, file: &mut FileProgress) -> Result<(), GrowingLogError> {
        self.send_batches(BatchReader::next_last, file).await?;
        self.notices.report_notices(&mut self.batches, &self.report, true);
        let is_gone = matches!(end, FileEnd::Deleted | FileEnd::Lost);
        self.previous = Some(PreviousFile { identity: file.identity.clone(), is_gone });
        Ok(())
    }

    /// Stores the complete lines, and waits for the next check or the signal to stop.
    async fn pause(&mut self, file: &mut FileProgress) -> Result<(), GrowingLogError> {
        self.send_batches(BatchReader::next_complete, file).await?;
        self.notices.report_notices(&mut self.batches, &self.report, false);
        tokio::select! {
            () = sleep(POLL_INTERVAL) => {}
            _ = self.ending.changed() => {}
        }
        Ok(())
    }

    /// Restores the lines before `place` from the window file, or else from the log.
    /// `file` has the path and the first bytes.
    fn restore_window(
        &mut self,
        saved: Option<WindowSummary>,
        file: Option<(&Path, &[u8])>,
        place: u64,
    ) -> anyhow::Result<()> {
        let window = self.positions.as_mut().zip(saved).and_then(|(positions, saved)| positions.window.read(saved));
        match (window, file) {
            (Some(window), _) => self.batches.window = window,
            (None, Some((path, head))) => self.read_stored_lines(path, head, place)?,
            (None, None) => {}
        }
        self.save_window();
        Ok(())
    }

    /// Reads a file up to `place` and sends nothing.
    fn read_stored_lines(&mut self, path: &Path, head: &[u8], place: u64) -> anyhow::Result<()> {
        let mut log = LogFile::new(File::open(path)?)?;
        self.switch_file(head, 0);
        let mut left = place;
        while left > 0 {
            let text = log.read()?;
            if text.is_empty() {
                break;
            }
            let len = left.min(text.len() as u64);
            left -= len;
            self.batches.feed(&text[..len as usize]);
            while self.batches.next_full().is_some() {}
        }
        while self.batches.next_last().is_some() {}
        Ok(())
    }

    /// Forgets the lines of the previous file if the one that begins with `head` is a copy of it. They then get the
    /// same times again, and are not stored twice.
    fn forget_copied_lines(&mut self, head: &[u8]) {
        if self.previous.as_ref().is_some_and(|previous| previous.is_copied_in(head)) {
            self.batches.window = RepeatWindow::default();
            self.save_window();
        }
    }

    fn switch_file(&mut self, head: &[u8], place: u64) {
        let decoder = LineDecoder::resume(self.options.clone(), unix_nanos(), head, place);
        self.batches.switch_file(decoder, place);
    }

    async fn send_batches(
        &mut self,
        next: fn(&mut BatchReader) -> Option<PushBatch>,
        file: &mut FileProgress,
    ) -> Result<(), GrowingLogError> {
        while let Some(batch) = next(&mut self.batches) {
            self.send_batch(&batch, file).await?;
        }
        Ok(())
    }

    /// Sends the next batch of a file, and stores the position before and after.
    async fn send_batch(&mut self, batch: &PushBatch, file: &mut FileProgress) -> Result<(), GrowingLogError> {
        let sending = SendingBatch { end: batch.end, seed: batch.seed };
        self.write_position(&file.identity, file.stored, Some(sending));
        self.delivery.deliver(batch).await.map_err(GrowingLogError::Abandoned)?;
        self.save_window();
        file.stored = batch.end;
        self.write_position(&file.identity, file.stored, None);
        Ok(())
    }

    fn save_window(&mut self) {
        self.stored_window = self.batches.window.summary();
        if let Some(positions) = &mut self.positions {
            // If this fails, a restart notices it and reads the lines from the log.
            let _ = positions.window.write(&self.batches.window);
        }
    }

    fn write_position(&mut self, file: &FileIdentity, place: u64, sending: Option<SendingBatch>) {
        let Some(positions) = &self.positions else { return };
        let path = self.path.display().to_string();
        let position = FollowPosition { path, file: file.clone(), place, sending, window: Some(self.stored_window) };
        match positions.write(&position) {
            Ok(()) => drop(self.unwritable.resolve()),
            Err(error) if self.unwritable.should_report() => {
                let path = positions.path.display();
                self.report
                    .print_message(&format!("cannot write {path}: {error}; lines may be stored twice after a restart"));
            }
            Err(_) => {}
        }
    }
}

/// Opens the position file of a log and reads the position.
///
/// # Errors
/// Fails if another process follows the same log to the same target.
pub fn open_positions(
    folder: &Path,
    log: &Path,
    target: &str,
    report: &PushReporter,
) -> anyhow::Result<(Option<PositionFile>, Option<FollowPosition>)> {
    let positions = match PositionFile::open(folder, log, target) {
        Ok(positions) => positions,
        Err(error) => {
            report.print_message(&format!(
                "{error:#}; a restart would store the log again (set another folder with --state)"
            ));
            return Ok((None, None));
        }
    };
    positions.lock().with_context(|| log.display().to_string())?;
    let known = positions.read().unwrap_or_else(|error| {
        report.print_message(&format!("{error:#}; storing the log from its beginning"));
        None
    });
    Ok((Some(positions), known))
}

/// Returns the absolute path of a log. Symbolic links are resolved in the folder, but not in the file name.
pub fn absolute(path: &Path) -> anyhow::Result<PathBuf> {
    let path = std::path::absolute(path)?;
    let (Some(folder), Some(name)) = (path.parent(), path.file_name()) else {
        bail!("{} is not a file", path.display())
    };
    Ok(folder.canonicalize().unwrap_or_else(|_| folder.to_owned()).join(name))
}
