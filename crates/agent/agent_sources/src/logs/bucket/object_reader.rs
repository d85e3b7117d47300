//! Passes the lines of one object to the pipeline.
//!
//! Compressed data cannot be entered in the middle. So an object that was partly read is decoded from its start, and
//! the lines up to its position are passed over. So are those that an object had before it grew.

use super::late_objects::written_at;
use super::ledger::{FinishedVersion, ObjectId, ObjectProgress};
use super::line_decoder::{ObjectDecoder, TextDigest};
use super::object_writer::BucketObjectWriter;
use crate::logs::source_thread::{SourceStopped, SourceThread};
use agent_core::context::LogStream;
use encoding::error::DecodeError;
use log_stages::{PipelineLine, PipelineRun};
use objects::{ForeignBucket, ListedObject, ObjectStorageError};
use wire::lines::{InputOffset, LineEntry, LineNotices, LineOptions, OBJECT_HEAD_LINES};

const RANGE_BYTES: u64 = 1 << 20;
/// The structured metadata with an object's key. It keeps equal lines of different objects distinct.
const OBJECT_METADATA: &str = "object";

#[derive(Debug)]
pub enum ObjectFailure {
    Stopped,
    Store(ObjectStorageError),
    Damaged(DecodeError),
}

impl From<SourceStopped> for ObjectFailure {
    fn from(_: SourceStopped) -> ObjectFailure {
        ObjectFailure::Stopped
    }
}

pub struct ObjectReader<'r, 'l> {
    pub object: &'r ListedObject,
    pub stream: &'r LogStream,
    pub progress: ObjectProgress,
    pub run: PipelineRun,
    pub writer: &'r mut BucketObjectWriter<'l>,
    pub thread: &'r SourceThread,
    /// Whether the first lines have decided the offset of the times.
    pub has_read_head: bool,
    /// The text of an earlier version, whose lines are sent already if this version begins with it.
    pub earlier_text: Option<TextDigest>,
    /// The text that was decoded.
    pub text: TextDigest,
    pub rows: u64,
    /// The bytes of the object that are not decoded yet.
    pub unread_bytes: u64,
    pub notices: LineNotices,
}

impl ObjectReader<'_, '_> {
    /// Afterwards, the caller must [`finish`](Self::finish) or [`suspend`](Self::suspend).
    pub fn read(&mut self, store: &ForeignBucket, options: &LineOptions) -> Result<(), ObjectFailure> {
        if let Some(earlier) = self.earlier_text
            && self.digest_start(store, options, earlier.bytes)? != earlier
        {
            self.earlier_text = None;
        }

        let mut decoder = self.start_decoder(options)?;
        let mut entries = Vec::new();
        let result = self.read_ranges(store, &mut decoder, &mut entries);
        if let Err(ObjectFailure::Damaged(_)) = result {
            decoder.salvage(&mut entries);
        }
        self.notices = decoder.take_notices();
        self.text = decoder.digest();
        // After other failures, the lines that wait for the rest of the head are left to the next reading.
        if matches!(
            result,
            Ok(()) | Err(ObjectFailure::Damaged(_) | ObjectFailure::Store(ObjectStorageError::NotFound { .. }))
        ) {
            self.push_entries(&mut decoder, &mut entries)?;
        }
        result
    }

    /// Records that the object is not read again unless it changes.
    pub fn finish(&mut self) {
        self.run.finish(&mut self.writer.lines);
        let version = FinishedVersion { bytes: self.object.bytes, written: written_at(self.object), text: self.text };
        self.writer.finish(ObjectId::of(&self.object.name), self.progress.period, version);
    }

    /// Records where the next reading continues.
    pub fn suspend(&mut self) {
        if self.rows > 0 {
            let progress = ObjectProgress { pipeline: Some(self.run.save()), ..self.progress };
            self.writer.set_progress(ObjectId::of(&self.object.name), progress);
        }
    }

    fn start_decoder(&self, options: &LineOptions) -> Result<ObjectDecoder, ObjectFailure> {
        ObjectDecoder::new(self.object, options, self.progress.started).map_err(ObjectFailure::Damaged)
    }

    /// Returns the digest of the first `bytes` of the text, or of less if it ends or is damaged before.
    fn digest_start(
        &self,
        store: &ForeignBucket,
        options: &LineOptions,
        bytes: u64,
    ) -> Result<TextDigest, ObjectFailure> {
        let mut decoder = self.start_decoder(options)?;
        decoder.limit_digest(bytes);
        for start in (0..self.object.bytes).step_by(RANGE_BYTES as usize) {
            let end = self.object.bytes.min(start + RANGE_BYTES);
            let range = self.thread.wait_for(store.get_range(self.object, start..end))?;
            let mut input: &[u8] = &range.map_err(ObjectFailure::Store)?;
            loop {
                match decoder.feed(&mut input, &mut Vec::new()) {
                    Ok(true) if decoder.digest().bytes < bytes => self.thread.check_stop()?,
                    Ok(false) if decoder.digest().bytes < bytes => break,
                    _ => return Ok(decoder.digest()),
                }
            }
        }
        // The reading that follows reports any damage.
        let _ = decoder.finish(&mut Vec::new());
        Ok(decoder.digest())
    }

    fn read_ranges(
        &mut self,
        store: &ForeignBucket,
        decoder: &mut ObjectDecoder,
        entries: &mut Vec<LineEntry>,
    ) -> Result<(), ObjectFailure> {
        for start in (0..self.object.bytes).step_by(RANGE_BYTES as usize) {
            let end = self.object.bytes.min(start + RANGE_BYTES);
            let range = self.thread.wait_for(store.get_range(self.object, start..end))?;
            let mut input: &[u8] = &range.map_err(ObjectFailure::Store)?;
            let mut has_more = true;
            while has_more {
                has_more = decoder.feed(&mut input, entries).map_err(ObjectFailure::Damaged)?;
                self.unread_bytes = self.object.bytes - end + input.len() as u64;
                if self.has_read_head || entries.len() >= OBJECT_HEAD_LINES {
                    self.push_entries(decoder, entries)?;
                }
                self.thread.check_stop()?;
            }
        }
        decoder.finish(entries).map_err(ObjectFailure::Damaged)
    }

    fn push_entries(&mut self, decoder: &mut ObjectDecoder, entries: &mut Vec<LineEntry>) -> Result<(), SourceStopped> {
        let key = self.object.key();
        if !self.has_read_head && self.progress.has_offset {
            self.run.set_offset(InputOffset::of_object(&key, entries));
        }
        self.has_read_head = true;

        let mut metadata = Vec::new();
        for entry in &std::mem::take(entries) {
            let time = decoder.time_of(entry);
            if entry.line_number <= self.progress.line_number {
                continue;
            }
            metadata.clear();
            metadata.extend(entry.metadata.iter().map(|(name, value)| (*name, value.as_str())));
            metadata.push((OBJECT_METADATA, &key));
            if self.earlier_text.is_some_and(|earlier| entry.end_offset <= earlier.bytes) {
                // The run must count the line, or a later equal one would get the same time.
                self.run.push(self.stream, time, &entry.line, &metadata, &mut Vec::<PipelineLine>::new());
                continue;
            }
            self.run.push(self.stream, time, &entry.line, &metadata, &mut self.writer.lines);
            self.progress.line_number = entry.line_number;
            self.rows += 1;
            if self.writer.lines.is_full() {
                self.suspend();
                self.writer.commit()?;
                self.thread.wait_for_room(&self.run, &self.writer.lines)?;
            }
        }
        Ok(())
    }
}
