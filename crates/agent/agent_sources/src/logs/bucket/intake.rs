//! Reads the objects that the poller finds, and records what has become of each.

use super::config::BucketConfig;
use super::ledger::{ObjectId, ObjectLedger, ObjectProgress};
use super::object_reader::{ObjectFailure, ObjectReader};
use crate::logs::source_thread::{SourceStopped, SourceThread};
use crate::logs::stream_cache::StreamCache;
use agent_core::context::{LogWriter, SourceContext};
use agent_core::outbox::OverflowPolicy;
use agent_core::status::{SourceStatus, StatusBoard};
use log_stages::LogJob;
use model::clock::{unix_nanos, unix_seconds};
use objects::{ForeignBucket, ListedObject, ObjectStorageError};
use wire::lines::{LineNotices, NoticeKind};

const KEY_LABEL: &str = "__bucket_key";
const INVALID_KEY_REASON: &str = "object_key_invalid";

pub struct ObjectIntake {
    pub ledger: ObjectLedger,
    pub status: SourceStatus,
    job: LogJob,
    streams: StreamCache,
    writer: LogWriter,
    thread: SourceThread,
    board: StatusBoard,
    /// Shows the errors of single objects and folders, which the success of others must not hide.
    failure_status: Option<SourceStatus>,
    has_poll_failed: bool,
    logged_notices: Vec<NoticeKind>,
}

impl ObjectIntake {
    pub fn new(config: &BucketConfig, job: LogJob, context: &SourceContext, thread: SourceThread) -> ObjectIntake {
        let mut writer = context.log_writer(OverflowPolicy::PauseSource);
        let first_period = config.folders.period_of(unix_seconds() as i64 - config.max_age.as_secs() as i64);
        ObjectIntake {
            ledger: ObjectLedger::load(&context.outbox, format!("bucket/{:?}/", job.name()), first_period, &mut writer),
            status: context.status.register("bucket", job.name(), &settings::redact_text(&config.store.url), None),
            streams: StreamCache::new(&job, &config.labels, context),
            job,
            writer,
            thread,
            board: context.status.clone(),
            failure_status: None,
            has_poll_failed: false,
            logged_notices: Vec::new(),
        }
    }

    /// Returns whether the object is finished. If not, a later call continues it.
    pub fn read_object(
        &mut self,
        store: &ForeignBucket,
        config: &BucketConfig,
        object: &ListedObject,
        period: i64,
    ) -> Result<bool, SourceStopped> {
        let id = ObjectId::of(&object.name);
        let key = object.key();
        let Some(stream) = self.streams.stream_of(&[(KEY_LABEL, &key)]).cloned() else {
            self.ledger.finish(id, period, &mut self.writer);
            return self.commit_if_due().map(|()| true);
        };
        let first = ObjectProgress { period, started: unix_nanos(), line_number: 0, pipeline: None, has_offset: true };
        let progress = self.ledger.progress(id).cloned().unwrap_or(first);
        let mut reader = ObjectReader {
            object,
            stream: &stream,
            run: self.job.start_run(progress.pipeline.as_deref()),
            progress,
            writer: &mut self.writer,
            ledger: &mut self.ledger,
            thread: &self.thread,
            has_read_head: false,
            rows: 0,
            unread_bytes: object.bytes,
            notices: LineNotices::default(),
        };
        let failure = reader.read(store, &config.line_options).err();
        let loss_reason = failure.as_ref().and_then(|failure| loss_reason(failure, object));
        let is_finished = failure.is_none() || loss_reason.is_some();
        if is_finished {
            reader.finish()
        } else {
            reader.suspend()
        }
        let ObjectReader { run, rows, unread_bytes, notices, .. } = reader;
        if let Some(reason) = loss_reason {
            self.board.count_lost_bytes(stream.tenant.as_ref(), reason, unread_bytes);
        }
        self.show_lines(object, rows, &notices);
        match failure {
            None => {}
            Some(ObjectFailure::Stopped) => return Err(SourceStopped),
            Some(ObjectFailure::Store(_)) if loss_reason == Some(INVALID_KEY_REASON) => {
                // The status shows only the last error.
                tracing::warn!(job = self.job.name(), ?key, "skipping an object whose key cannot be requested");
                self.show_error(format!("the key {key:?} cannot be requested; copy the object to a plain key"));
            }
            Some(ObjectFailure::Store(error)) => {
                self.show_error(config.describe_error(error).replace(&object.name, &key))
            }
            Some(ObjectFailure::Damaged(error)) => self.show_error(format!("{key}: {error}")),
        }
        self.commit_if_due()?;
        self.thread.wait_for_room(&run, &self.writer).map(|()| is_finished)
    }

    pub fn close_before(&mut self, period: i64) {
        for _ in 0..self.ledger.close_before(period, &mut self.writer) {
            self.board.count_lost_bytes(None, "object_deleted", 0);
        }
    }

    pub fn show_error(&mut self, text: String) {
        let register = || self.board.register("bucket", self.job.name(), "unreadable objects", None);
        self.failure_status.get_or_insert_with(register).record_error(text);
        self.has_poll_failed = true;
    }

    pub fn end_poll(&mut self) -> Result<(), SourceStopped> {
        if !std::mem::take(&mut self.has_poll_failed) {
            self.failure_status.iter().chain([&self.status]).for_each(|status| status.record_success(0));
        }
        self.commit()
    }

    pub fn commit(&mut self) -> Result<(), SourceStopped> {
        Ok(self.writer.commit_blocking()?)
    }

    /// Logs each kind of notice once, since all objects of a job usually have the same format.
    fn show_lines(&mut self, object: &ListedObject, rows: u64, notices: &LineNotices) {
        if rows > 0 {
            self.status.record_success(rows);
        }
        for notice in notices.iter() {
            if !self.logged_notices.contains(&notice.kind) {
                self.logged_notices.push(notice.kind);
                tracing::warn!(job = self.job.name(), object = object.key(), %notice, "unusual lines in an object");
            }
        }
    }

    fn commit_if_due(&mut self) -> Result<(), SourceStopped> {
        if self.writer.is_due() { self.commit() } else { Ok(()) }
    }
}

/// Returns `None` if another attempt may succeed.
fn loss_reason(failure: &ObjectFailure, object: &ListedObject) -> Option<&'static str> {
    match failure {
        ObjectFailure::Damaged(_) => Some("object_damaged"),
        ObjectFailure::Store(ObjectStorageError::NotFound { .. }) if object.has_unusual_key() => {
            Some(INVALID_KEY_REASON)
        }
        ObjectFailure::Store(ObjectStorageError::NotFound { .. }) => Some("object_deleted"),
        ObjectFailure::Store(_) | ObjectFailure::Stopped => None,
    }
}
