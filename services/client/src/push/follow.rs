//! Follows a log file as it grows and is rotated. A restart continues at the last position.

use super::batch::{BatchReader, PushBatch};
use super::delivery::{BatchDelivery, DeliveryAbandoned, PushDeadline};
use super::position::{FollowPosition, PositionFile, SendingBatch};
use super::report::{NoticeReport, OngoingProblem, PushReporter};
use anyhow::{Context, bail};
use follow::log_file::{FileIdentity, HEAD_BYTES, LogFile, identify, read_head};
use follow::rotation::{PreviousFile, RotatedLogs, find_rotated};
use model::clock::unix_nanos;
use std::fs::File;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;
use wire::lines::{LineDecoder, LineOptions, RepeatWindow, WindowSummary, is_compressed};

/// How often to check for new lines.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A renamed log is finished after this many checks without new lines, if the new log is not empty.
const QUIET_TICKS: u32 = 2;
/// The same if the new log is empty.
const IDLE_TICKS: u32 = 20;
const CHUNK_BYTES: usize = 64 << 10;
/// Upper bound for the size of a batch in the file.
const MAX_BATCH_BYTES: u64 = 64 << 20;

pub struct LogFollower {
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

/// Why following one file ended.
enum FileEnd {
    Stopped,
    /// The file was renamed. Its lines are stored up to this position.
    Renamed(FileIdentity, u64),
    /// The file was copied and truncated. Its lines are stored up to this position.
    Cut(FileIdentity, u64),
}

/// Why following stopped.
#[derive(Debug, thiserror::Error)]
pub enum FollowError {
    #[error(transparent)]
    Abandoned(DeliveryAbandoned),
    #[error(transparent)]
    Other(#[from] anyhow::Error),
}

impl From<std::io::Error> for FollowError {
    fn from(error: std::io::Error) -> FollowError {
        FollowError::Other(error.into())
    }
}

impl LogFollower {
    /// Follows the log until it is told to stop.
    pub async fn run(mut self, known: Option<FollowPosition>) -> (Result<(), FollowError>, BatchDelivery) {
        let result = self.follow(known).await;
        (result, self.delivery)
    }

    async fn follow(&mut self, known: Option<FollowPosition>) -> Result<(), FollowError> {
        let (mut place, mut sending) = match known {
            Some(position) => self.find_place(position).await?,
            None => (0, None),
        };
        while let Some(file) = self.open().await? {
            match self.follow_file(file, place, sending).await? {
                FileEnd::Stopped => break,
                FileEnd::Renamed(file, end) => {
                    let found = find_rotated(&self.path, &file, end, false);
                    self.previous = Some(PreviousFile { identity: file.clone(), is_gone: found.rest.is_none() });
                    self.push_rotated(RotatedLogs { rest: None, ..found }, &file, end, None).await?;
                }
                FileEnd::Cut(file, end) => {
                    let found = find_rotated(&self.path, &file, end, true);
                    self.previous = Some(PreviousFile { identity: file.clone(), is_gone: found.rest.is_none() });
                    self.push_rotated(found, &file, end, None).await?;
                }
            }
            (place, sending) = (0, None);
        }
        Ok(())
    }

    /// Returns the position at which to continue in the current file, after storing what was written to rotated files
    /// since the last run.
    async fn find_place(&mut self, position: FollowPosition) -> Result<(u64, Option<SendingBatch>), FollowError> {
        let FollowPosition { file, place, sending, window, .. } = position;
        let is_here = file.open_rest(&self.path, place).is_some();
        if is_here && file.is_file(&self.path) {
            self.restore_window(window, Some(self.path.clone()), place)?;
            return Ok((place, sending));
        }
        let mut found = find_rotated(&self.path, &file, place, false);
        if found.rest.is_none() {
            // The file was restored from a copy or is on another device.
            if is_here && file.head_len > 0 {
                self.restore_window(window, Some(self.path.clone()), place)?;
                return Ok((place, sending));
            }
            found = find_rotated(&self.path, &file, place, true);
        }
        if found.rest.is_none() && place > 0 {
            let path = self.path.display();
            self.report.print_message(&format!(
                "{path} was rotated, and the old file was not found: its lines after byte {place} are lost"
            ));
        }
        self.restore_window(window, found.rest.as_ref().map(|(path, ..)| path.clone()), place)?;
        self.previous = Some(PreviousFile { identity: file.clone(), is_gone: found.rest.is_none() });
        self.push_rotated(found, &file, place, sending).await?;
        Ok((0, None))
    }

    /// Restores the lines before `place` from the window file, or else from the log, which is now at `path`.
    fn restore_window(
        &mut self,
        saved: Option<WindowSummary>,
        path: Option<PathBuf>,
        place: u64,
    ) -> anyhow::Result<()> {
        let window = self.positions.as_mut().zip(saved).and_then(|(positions, saved)| positions.window.read(saved));
        match (window, path) {
            (Some(window), _) => self.batches.window = window,
            (None, Some(path)) => self.read_stored_lines(&path, place)?,
            (None, None) => {}
        }
        self.save_window();
        Ok(())
    }

    /// Reads a file up to `place` and sends nothing.
    fn read_stored_lines(&mut self, path: &Path, place: u64) -> anyhow::Result<()> {
        let Some((mut log, head)) = LogFile::open_at(path, 0)? else { return Ok(()) };
        self.switch_file(&head, 0);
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

    /// Stores the rest of a rotated log, and the logs that were rotated after it.
    async fn push_rotated(
        &mut self,
        found: RotatedLogs,
        file: &FileIdentity,
        place: u64,
        sending: Option<SendingBatch>,
    ) -> Result<(), FollowError> {
        if let Some((_, log, head)) = found.rest {
            self.push_log(log, &head, file, place, sending).await?;
        }
        for path in found.later {
            if let Ok(Some((log, head))) = LogFile::open_at(&path, 0) {
                let file = FileIdentity::new(&std::fs::metadata(&path)?, &head);
                self.forget_copied_lines(&head);
                self.push_log(log, &head, &file, 0, None).await?;
                self.previous = Some(PreviousFile { identity: file, is_gone: false });
            }
        }
        Ok(())
    }

    /// Stores the rest of a log that does not grow.
    async fn push_log(
        &mut self,
        mut log: LogFile,
        head: &[u8],
        file: &FileIdentity,
        place: u64,
        sending: Option<SendingBatch>,
    ) -> Result<(), FollowError> {
        self.switch_file(head, place);
        let mut stored = place;
        let mut read = place;
        loop {
            let text = log.read()?;
            let mut text = text.as_slice();
            if text.is_empty() {
                break;
            }
            // The batch that was in flight may be stored. It must be built again with the same end.
            if let Some(SendingBatch { end, seed }) = sending.filter(|sending| sending.end > read) {
                let missing = (end - read).min(text.len() as u64) as usize;
                self.batches.feed(&text[..missing]);
                read += missing as u64;
                text = &text[missing..];
                if read == end
                    && let Some(batch) = self.batches.next_repeated(seed)
                {
                    self.send_batch(&batch, file, stored).await?;
                    stored = batch.end;
                }
            }
            read += text.len() as u64;
            self.batches.feed(text);
            while let Some(batch) = self.batches.next_full() {
                self.send_batch(&batch, file, stored).await?;
                stored = batch.end;
            }
        }
        while let Some(batch) = self.batches.next_last() {
            self.send_batch(&batch, file, stored).await?;
            stored = batch.end;
        }
        self.notices.report_notices(&mut self.batches, &self.report, true);
        Ok(())
    }

    /// Opens the log. Waits until it exists. Returns `None` if told to stop.
    async fn open(&mut self) -> Result<Option<File>, FollowError> {
        let mut waiting = OngoingProblem::default();
        loop {
            match File::open(&self.path) {
                Ok(file) if file.metadata()?.is_dir() => {
                    return Err(anyhow::anyhow!("{} is a folder", self.path.display()).into());
                }
                Ok(file) => return Ok(Some(file)),
                Err(error) if waiting.should_report() => {
                    self.report.print_message(&format!(
                        "cannot open {}: {error}; waiting until it can be read",
                        self.path.display()
                    ));
                }
                Err(_) => {}
            }
            if self.wait_for_tick().await {
                return Ok(None);
            }
        }
    }

    async fn follow_file(
        &mut self,
        mut file: File,
        place: u64,
        sending: Option<SendingBatch>,
    ) -> Result<FileEnd, FollowError> {
        let head = read_head(&mut file, u64::MAX)?;
        if is_compressed(&head) {
            let path = self.path.display();
            return Err(anyhow::anyhow!("{path} is compressed and cannot grow; push it without --follow").into());
        }
        self.switch_file(&head, place);
        let mut stored = place;
        let mut read = place;
        let mut identity = identify(&mut file, stored)?;
        if let Some(SendingBatch { end, seed }) =
            sending.filter(|sending| (place..place + MAX_BATCH_BYTES).contains(&sending.end))
        {
            let mut text = vec![0; (end - place) as usize];
            if file.read_exact_at(&mut text, place).is_ok() {
                self.batches.feed(&text);
                read = end;
                if let Some(batch) = self.batches.next_repeated(seed) {
                    self.send_batch(&batch, &identity, stored).await?;
                    stored = batch.end;
                }
            }
        }
        let mut chunk = vec![0; CHUNK_BYTES];
        let mut quiet = 0;
        loop {
            if !is_unchanged(&mut file, read, &identity)? {
                return Ok(FileEnd::Cut(identity, stored));
            }
            let len = file.read_at(&mut chunk, read)?;
            read += len as u64;
            if len > 0 && read - (len as u64) < HEAD_BYTES as u64 {
                identity = identify(&mut file, read)?;
                if stored == 0 {
                    self.forget_copied_lines(&read_head(&mut file, u64::MAX)?);
                }
            }
            self.report.add_bytes_read(len as u64);
            self.batches.feed(&chunk[..len]);
            while let Some(batch) = self.batches.next_full() {
                self.send_batch(&batch, &identity, stored).await?;
                stored = batch.end;
            }
            if self.ending.borrow().is_some() {
                return Ok(FileEnd::Stopped);
            }
            if len > 0 {
                quiet = 0;
                continue;
            }
            while let Some(batch) = self.batches.next_complete() {
                self.send_batch(&batch, &identity, stored).await?;
                stored = batch.end;
            }
            self.notices.report_notices(&mut self.batches, &self.report, false);
            quiet += 1;
            if self.is_abandoned(&file, quiet) {
                while let Some(batch) = self.batches.next_last() {
                    self.send_batch(&batch, &identity, stored).await?;
                    stored = batch.end;
                }
                return Ok(FileEnd::Renamed(identity, stored));
            }
            if self.wait_for_tick().await {
                self.notices.report_notices(&mut self.batches, &self.report, true);
                return Ok(FileEnd::Stopped);
            }
        }
    }

    /// Returns whether the file was renamed and its writer has switched to the new file.
    fn is_abandoned(&self, file: &File, quiet: u32) -> bool {
        let (Ok(own), Ok(named)) = (file.metadata(), std::fs::metadata(&self.path)) else { return false };
        let is_renamed = (own.dev(), own.ino()) != (named.dev(), named.ino());
        is_renamed && (quiet >= IDLE_TICKS || quiet >= QUIET_TICKS && named.len() > 0)
    }

    /// Waits for the next check. Returns true if told to stop.
    async fn wait_for_tick(&mut self) -> bool {
        tokio::select! {
            () = sleep(POLL_INTERVAL) => {}
            _ = self.ending.changed() => {}
        }
        self.ending.borrow().is_some()
    }

    fn switch_file(&mut self, head: &[u8], place: u64) {
        let decoder = LineDecoder::resume(self.options.clone(), unix_nanos(), head, place);
        self.batches.switch_file(decoder, place);
    }

    /// Sends a batch that starts at `place`, and stores the position before and after.
    async fn send_batch(&mut self, batch: &PushBatch, file: &FileIdentity, place: u64) -> Result<(), FollowError> {
        let sending = SendingBatch { end: batch.end, seed: batch.seed };
        self.write_position(file, place, Some(sending));
        self.delivery.deliver(batch).await.map_err(FollowError::Abandoned)?;
        self.save_window();
        self.write_position(file, batch.end, None);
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

/// Returns whether the file still has the content that was read.
fn is_unchanged(file: &mut File, read: u64, known: &FileIdentity) -> std::io::Result<bool> {
    Ok(file.metadata()?.len() >= read && identify(file, known.head_len as u64)?.head_hash == known.head_hash)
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
