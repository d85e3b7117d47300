//! Stores a log file as it grows and is rotated. A restart continues at the last position.

use super::batch::{BatchReader, PushBatch};
use super::delivery::{BatchDelivery, DeliveryAbandoned, PushDeadline};
use super::log_progress::{FileProgress, LogProgress};
use super::position::{FollowPosition, PositionFile, SendingBatch};
use super::report::{NoticeReport, OngoingProblem, PushReporter};
use anyhow::{Context, anyhow, bail};
use follow::{FileEnd, FileId, FollowError, FollowEvent, LogFile, LogFollower, LogPosition, PreviousFile};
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

impl GrowingLog {
    /// Follows the log until it is told to stop.
    pub async fn run(mut self, known: Option<FollowPosition>) -> (Result<(), GrowingLogError>, BatchDelivery) {
        let result = self.follow(known).await;
        (result, self.delivery)
    }

    async fn follow(&mut self, mut known: Option<FollowPosition>) -> Result<(), GrowingLogError> {
        let resume = |known: &FollowPosition| {
            known.log.clone().unwrap_or_else(|| LogPosition::in_file(known.file.clone(), known.place))
        };
        let position = known.as_ref().map_or_else(|| LogPosition::start(unix_nanos()), resume);
        let known_file = position.current_file();
        let mut log = LogProgress::new(&self.path, position);
        let mut buffer = Vec::new();
        let mut unreadable = OngoingProblem::default();
        self.look_ahead(&mut log, &mut unreadable)?;
        let mut has_looked = true;

        while self.ending.borrow().is_none() {
            match log.follower().read(&mut buffer, Instant::now())? {
                FollowEvent::Switched(id) => {
                    if let Some(known) = known.take_if(|_| known_file != Some(id)) {
                        self.resume_after_lost_file(known)?;
                    }
                    self.switch_to(id, &mut log, known.take()).await?;
                }
                FollowEvent::Text(text) => self.push_text(text, &mut log).await?,
                FollowEvent::FileEnded(id, end) => self.finish_file(id, end, &mut log).await?,
                FollowEvent::Idle if !has_looked => {
                    self.look_ahead(&mut log, &mut unreadable)?;
                    has_looked = true;
                    continue;
                }
                FollowEvent::Idle => self.pause(&mut log).await?,
            }
            has_looked = false;
        }
        self.notices.report_notices(&mut self.batches, &self.report, true);
        Ok(())
    }

    fn look_ahead(&self, log: &mut LogProgress, unreadable: &mut OngoingProblem) -> anyhow::Result<()> {
        let path = self.path.display();
        log.look(&self.path);
        let follower = log.follower();
        let problem = match follower.problem() {
            Some(FollowError::NotAFile) if self.path.is_dir() => bail!("{path} is a folder"),
            Some(FollowError::NotAFile) => bail!("{path} is not a regular file"),
            Some(FollowError::Compressed) => bail!("{path} is compressed and cannot grow; push it without --follow"),
            Some(FollowError::Io(error)) => Some(error.to_string()),
            None if follower.is_gone() => self.path.metadata().err().map(|error| error.to_string()),
            None => None,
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
    async fn switch_to(
        &mut self,
        id: FileId,
        log: &mut LogProgress,
        known: Option<FollowPosition>,
    ) -> Result<(), GrowingLogError> {
        if log.file.id == Some(id) {
            return Ok(());
        }
        self.send_batches(BatchReader::next_complete, log).await?;
        self.notices.report_notices(&mut self.batches, &self.report, true);

        let (file, decoder) = match log.waiting.remove(&id) {
            Some(waiting) => waiting,
            None => self.start_file(id, log.follower(), known)?,
        };
        let decoder = self.batches.switch_file(decoder, file.stored);
        let previous = std::mem::replace(&mut log.file, file);
        log.waiting.extend(previous.id.map(|id| (id, (previous, decoder))));
        Ok(())
    }

    fn start_file(
        &mut self,
        id: FileId,
        follower: &LogFollower,
        known: Option<FollowPosition>,
    ) -> anyhow::Result<(FileProgress, LineDecoder)> {
        let current = follower.current_file().ok_or_else(|| anyhow!("{} has no open file", self.path.display()))?;
        let head = follower.read_head()?;
        // A decoder that continues in the middle checks nothing.
        LineDecoder::new(self.options.clone(), unix_nanos()).check_text(&head)?;
        match &known {
            Some(known) => self.restore_window(known.window, Some((current.path, &head)), current.offset)?,
            None if current.offset == 0 => self.forget_copied_lines(&head),
            None => {}
        }
        let sending = known.and_then(|known| known.sending);
        let file = FileProgress {
            id: Some(id),
            identity: current.identity.clone(),
            read: current.offset,
            stored: current.offset,
            sending,
        };
        Ok((file, self.start_decoder(&head, current.offset)))
    }

    fn resume_after_lost_file(&mut self, known: FollowPosition) -> anyhow::Result<()> {
        let FollowPosition { file, place, window, .. } = known;
        if place > 0 {
            let path = self.path.display();
            self.report.print_message(&format!(
                "{path} was rotated, and the old file was not found: its lines after byte {place} are lost"
            ));
        }
        self.previous = Some(PreviousFile { identity: file, is_gone: true });
        self.restore_window(window, None, place)
    }

    async fn push_text(&mut self, mut text: &[u8], log: &mut LogProgress) -> Result<(), GrowingLogError> {
        if let Some(current) = log.followers[log.id].current_file() {
            log.file.identity.clone_from(current.identity);
        }
        self.batches.check_text(text).map_err(anyhow::Error::from)?;
        self.report.add_bytes_read(text.len() as u64);
        if let Some(SendingBatch { end, seed }) = log.file.sending.filter(|sending| sending.end > log.file.read) {
            let (repeated, rest) = text.split_at((end - log.file.read).min(text.len() as u64) as usize);
            self.batches.feed(repeated);
            log.file.read += repeated.len() as u64;
            if log.file.read < end {
                return Ok(());
            }
            if let Some(batch) = self.batches.next_repeated(seed) {
                self.send_batch(&batch, log).await?;
            }
            text = rest;
        }
        log.file.read += text.len() as u64;
        self.batches.feed(text);
        self.send_batches(BatchReader::next_full, log).await
    }

    /// Stores a last line without a newline.
    async fn finish_file(&mut self, id: FileId, end: FileEnd, log: &mut LogProgress) -> Result<(), GrowingLogError> {
        let current = log.file.id;
        if current != Some(id) && !log.waiting.contains_key(&id) {
            return Ok(());
        }
        self.switch_to(id, log, None).await?;
        self.send_batches(BatchReader::next_last, log).await?;
        self.notices.report_notices(&mut self.batches, &self.report, true);

        let is_gone = matches!(end, FileEnd::Deleted | FileEnd::Lost);
        self.previous = Some(PreviousFile { identity: std::mem::take(&mut log.file).identity, is_gone });
        match current.filter(|current| *current != id) {
            Some(current) => self.switch_to(current, log, None).await,
            None => Ok(()),
        }
    }

    /// Stores the complete lines, and waits for the next check or the signal to stop.
    async fn pause(&mut self, log: &mut LogProgress) -> Result<(), GrowingLogError> {
        self.send_batches(|batches| batches.next_after_pause(Instant::now()), log).await?;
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
        self.batches.switch_file(self.start_decoder(head, 0), 0);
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

    fn start_decoder(&self, head: &[u8], place: u64) -> LineDecoder {
        LineDecoder::resume(self.options.clone(), unix_nanos(), head, place)
    }

    async fn send_batches(
        &mut self,
        next: fn(&mut BatchReader) -> Option<PushBatch>,
        log: &mut LogProgress,
    ) -> Result<(), GrowingLogError> {
        while let Some(batch) = next(&mut self.batches) {
            self.send_batch(&batch, log).await?;
        }
        Ok(())
    }

    /// Sends the next batch of a file, and stores the position before and after.
    async fn send_batch(&mut self, batch: &PushBatch, log: &mut LogProgress) -> Result<(), GrowingLogError> {
        let sending = SendingBatch { end: batch.end, seed: batch.seed };
        self.write_position(log, Some(sending));
        self.delivery.deliver(batch).await.map_err(GrowingLogError::Abandoned)?;
        self.save_window();
        log.file.stored = batch.end;
        self.write_position(log, None);
        Ok(())
    }

    fn save_window(&mut self) {
        self.stored_window = self.batches.window.summary();
        if let Some(positions) = &mut self.positions {
            // If this fails, a restart notices it and reads the lines from the log.
            let _ = positions.window.write(&self.batches.window);
        }
    }

    fn write_position(&mut self, log: &LogProgress, sending: Option<SendingBatch>) {
        let Some(positions) = &self.positions else { return };
        let path = self.path.display().to_string();
        let position = FollowPosition {
            path,
            file: log.file.identity.clone(),
            place: log.file.stored,
            sending,
            window: Some(self.stored_window),
            log: Some(log.stored_position()),
        };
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
