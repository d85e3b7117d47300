//! Reads the objects that the poller finds on several threads, and records what has become of each.

use super::config::BucketConfig;
use super::ledger::{ObjectId, ObjectLedger, ObjectProgress};
use super::line_decoder::TextDigest;
use super::object_reader::{ObjectFailure, ObjectReader};
use super::object_writer::BucketObjectWriter;
use crate::logs::source_thread::{SourceStopped, SourceThread};
use crate::logs::stream_cache::StreamCache;
use agent_core::context::{LogStream, LogWriter, SourceContext};
use agent_core::outbox::OverflowPolicy;
use agent_core::status::SourceStatus;
use log_stages::LogJob;
use model::clock::{since_epoch, unix_nanos, unix_time};
use model::lock;
use objects::{ForeignBucket, ListedObject, ObjectStorageError};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};
use wire::lines::{LineNotices, NoticeKind};

const KEY_LABEL: &str = "__bucket_key";
const INVALID_KEY_REASON: &str = "object_key_invalid";

pub struct ObjectIntake {
    pub ledger: Mutex<ObjectLedger>,
    pub status: SourceStatus,
    job: LogJob,
    streams: Mutex<StreamCache>,
    /// For the positions that belong to no object.
    writer: LogWriter,
    thread: SourceThread,
    context: SourceContext,
    /// Shows the errors of single objects and folders, which the success of others must not hide.
    failure_status: OnceLock<SourceStatus>,
    has_poll_failed: AtomicBool,
    logged_notices: Mutex<Vec<NoticeKind>>,
}

/// The objects of one listing, which the threads take one by one.
struct ListingWork {
    /// With their periods.
    waiting: std::vec::IntoIter<(i64, ListedObject)>,
    lag_bytes: u64,
    oldest_unread_period: Option<i64>,
}

impl ObjectIntake {
    pub fn new(config: &BucketConfig, job: LogJob, context: &SourceContext, thread: SourceThread) -> ObjectIntake {
        let mut writer = context.log_writer(OverflowPolicy::PauseSource);
        let key_prefix = format!("bucket/{:?}/", job.name());
        ObjectIntake {
            ledger: Mutex::new(ObjectLedger::load(&context.outbox, key_prefix, config, &mut writer)),
            status: context.status.register("bucket", job.name(), &settings::redact_text(&config.store.url), None),
            streams: Mutex::new(StreamCache::new(&job, &config.labels, context)),
            job,
            writer,
            thread,
            context: context.clone(),
            failure_status: OnceLock::new(),
            has_poll_failed: AtomicBool::new(false),
            logged_notices: Mutex::default(),
        }
    }

    pub fn open_from(&self) -> i64 {
        lock(&self.ledger).open_from()
    }

    /// Returns `None` if the rules drop the object. It does not count as read, so other rules can still take it.
    pub fn stream_of(&self, object: &ListedObject) -> Option<LogStream> {
        lock(&self.streams).stream_of(&[(KEY_LABEL, &object.key())]).cloned()
    }

    /// Takes objects with their periods, and commits what it reads. Returns the oldest period that is not finished.
    pub fn read_objects(
        &mut self,
        store: &ForeignBucket,
        config: &BucketConfig,
        objects: Vec<(i64, ListedObject)>,
    ) -> Result<Option<i64>, SourceStopped> {
        let lag_bytes = objects.iter().map(|(_, object)| object.bytes).sum();
        self.status.set_lag_bytes(lag_bytes);
        if objects.is_empty() {
            return Ok(None);
        }
        // After a crash, the positions of objects are of use only with the first period and the shares.
        self.commit()?;

        let threads = config.threads.min(objects.len());
        let work = Mutex::new(ListingWork { waiting: objects.into_iter(), lag_bytes, oldest_unread_period: None });
        std::thread::scope(|scope| {
            let others: Vec<_> = (1..threads).map(|_| scope.spawn(|| self.run_thread(store, config, &work))).collect();
            let mut result = self.run_thread(store, config, &work);
            for other in others {
                result = result.and(other.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
            }
            result
        })?;
        Ok(lock(&work).oldest_unread_period)
    }

    fn run_thread(
        &self,
        store: &ForeignBucket,
        config: &BucketConfig,
        work: &Mutex<ListingWork>,
    ) -> Result<(), SourceStopped> {
        let mut writer = BucketObjectWriter::new(self.context.log_writer(OverflowPolicy::PauseSource), &self.ledger);
        loop {
            let Some((period, object)) = lock(work).waiting.next() else { return writer.commit() };
            let Ok(is_finished) = self.read_object(store, config, &object, period, &mut writer) else {
                writer.commit()?;
                return Err(SourceStopped);
            };

            let mut work = lock(work);
            if is_finished {
                work.lag_bytes -= object.bytes;
                self.status.set_lag_bytes(work.lag_bytes);
            } else if work.oldest_unread_period.is_none_or(|oldest| period < oldest) {
                work.oldest_unread_period = Some(period);
            }
        }
    }

    /// Returns whether the object is finished. If not, a later call continues it.
    fn read_object(
        &self,
        store: &ForeignBucket,
        config: &BucketConfig,
        object: &ListedObject,
        period: i64,
        writer: &mut BucketObjectWriter<'_>,
    ) -> Result<bool, SourceStopped> {
        // Objects appear as a whole, but a local file may still be growing.
        if store.is_local() && unix_time().abs_diff(since_epoch(object.modified)) < config.poll_interval {
            return Ok(false);
        }

        let id = ObjectId::of(&object.name);
        let key = object.key();
        let Some(stream) = self.stream_of(object) else { return Ok(true) };
        let first = ObjectProgress { period, started: unix_nanos(), line_number: 0, pipeline: None, has_offset: true };
        let progress = lock(&self.ledger).progress(id).cloned().unwrap_or(first);
        let earlier_text = lock(&self.ledger).earlier_text(id);
        let mut reader = ObjectReader {
            object,
            stream: &stream,
            run: self.job.start_run(progress.pipeline.as_deref()),
            progress,
            writer,
            thread: &self.thread,
            has_read_head: false,
            earlier_text,
            text: TextDigest::default(),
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
            self.context.status.count_lost_bytes(stream.tenant.as_ref(), reason, unread_bytes);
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
        writer.commit_if_due()?;
        self.thread.wait_for_room(&run, &writer.lines).map(|()| is_finished)
    }

    pub fn close_before(&mut self, period: i64) {
        for _ in 0..lock(&self.ledger).close_before(period, &mut self.writer) {
            self.context.status.count_lost_bytes(None, "object_deleted", 0);
        }
    }

    pub fn show_error(&self, text: String) {
        let register = || self.context.status.register("bucket", self.job.name(), "unreadable objects", None);
        self.failure_status.get_or_init(register).record_error(text);
        self.has_poll_failed.store(true, Ordering::Relaxed);
    }

    pub fn end_poll(&mut self) -> Result<(), SourceStopped> {
        if !self.has_poll_failed.swap(false, Ordering::Relaxed) {
            self.status.record_success(0);
            if let Some(status) = self.failure_status.get() {
                status.record_success(0);
            }
        }
        self.commit()
    }

    pub fn commit(&mut self) -> Result<(), SourceStopped> {
        Ok(self.writer.commit_blocking()?)
    }

    /// Logs each kind of notice once, since all objects of a job usually have the same format.
    fn show_lines(&self, object: &ListedObject, rows: u64, notices: &LineNotices) {
        if rows > 0 {
            self.status.record_success(rows);
        }
        let mut logged = lock(&self.logged_notices);
        for notice in notices.iter() {
            if !logged.contains(&notice.kind) {
                logged.push(notice.kind);
                tracing::warn!(job = self.job.name(), object = object.key(), %notice, "unusual lines in an object");
            }
        }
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
