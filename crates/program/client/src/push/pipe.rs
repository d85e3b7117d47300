//! Reads the output of a running program, which must never wait for an unreachable server.

use super::batch::BatchReader;
use super::buffer::LineBuffer;
use super::report::{NoticeReport, OngoingProblem, PushReporter};
use encoding::error::DecodeError;
use std::fs::File;
use std::io::Read;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::{Duration, Instant};
use wire::lines::StreamInflater;

/// How long lines wait for others before a batch is sent. Only the time in which there is no input counts, so that a
/// piped file is read like the file itself, however long that takes.
const BATCH_AGE: Duration = Duration::from_millis(500);
const CHUNK_BYTES: usize = 64 << 10;
/// Maximum number of chunks that are read ahead.
const MAX_CHUNKS_AHEAD: usize = 16;

/// Reads a pipe into a buffer. Runs in a thread of its own.
pub struct PipeReader {
    pub chunks: Receiver<std::io::Result<Vec<u8>>>,
    pub inflater: StreamInflater,
    pub batches: BatchReader,
    pub report: PushReporter,
    pub address: String,
    pub limit: model::ByteSize,
    pub notices: NoticeReport,
}

impl PipeReader {
    /// Reads until the end of the input, or until told to stop.
    pub fn run(mut self, buffer: &LineBuffer, stop: &AtomicBool) -> anyhow::Result<()> {
        let mut full = OngoingProblem::default();
        let read = self.read(buffer, stop, &mut full);
        while let Some(batch) = self.batches.next_last() {
            self.offer_batch(buffer, batch, &mut full);
        }
        self.notices.report_notices(&mut self.batches, &self.report, true);
        buffer.end();
        read
    }

    fn read(&mut self, buffer: &LineBuffer, stop: &AtomicBool, full: &mut OngoingProblem) -> anyhow::Result<()> {
        let mut waited = Duration::ZERO;
        while !stop.load(Ordering::Relaxed) {
            let start = Instant::now();
            let received = self.chunks.recv_timeout(BATCH_AGE - waited);
            waited += start.elapsed();
            match received {
                Ok(chunk) => {
                    let chunk = chunk?;
                    self.report.add_bytes_read(chunk.len() as u64);
                    self.add_chunk(&chunk, buffer, full)?;
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    let mut text = Vec::new();
                    let complete = self.inflater.finish(&mut text);
                    self.batches.feed(&text);
                    return Ok(complete?);
                }
            }
            if waited >= BATCH_AGE {
                while let Some(batch) = self.batches.next_after_pause(Instant::now()) {
                    self.offer_batch(buffer, batch, full);
                }
                self.notices.report_notices(&mut self.batches, &self.report, false);
                waited = Duration::ZERO;
            }
        }
        Ok(())
    }

    fn add_chunk(
        &mut self,
        mut data: &[u8],
        buffer: &LineBuffer,
        full: &mut OngoingProblem,
    ) -> Result<(), DecodeError> {
        let mut text = Vec::new();
        loop {
            let more = self.inflater.inflate(&mut data, &mut text)?;
            self.batches.check_text(&text)?;
            self.batches.feed(&text);
            text.clear();
            while let Some(batch) = self.batches.next_full() {
                self.offer_batch(buffer, batch, full);
            }
            if !more {
                return Ok(());
            }
        }
    }

    fn offer_batch(&mut self, buffer: &LineBuffer, batch: super::batch::PushBatch, full: &mut OngoingProblem) {
        if buffer.offer(batch) {
            if full.resolve().is_some() {
                self.report.print_message(&format!(
                    "the buffer has space again; {} lines were dropped so far",
                    buffer.dropped()
                ));
            }
        } else if full.should_report() {
            let Self { limit, address, .. } = self;
            let dropped = buffer.dropped();
            self.report.print_message(&format!(
                "the buffer is full ({limit}, --buffer): new lines are dropped until {address} responds, {dropped} so far"
            ));
        }
    }
}

/// Reads the input in a separate thread, because a blocking read cannot be cancelled.
pub fn read_chunks(mut input: File) -> Receiver<std::io::Result<Vec<u8>>> {
    let (sender, chunks) = sync_channel(MAX_CHUNKS_AHEAD);
    std::thread::spawn(move || {
        loop {
            let mut chunk = vec![0; CHUNK_BYTES];
            let read = match input.read(&mut chunk) {
                Ok(0) => return,
                Ok(len) => {
                    chunk.truncate(len);
                    Ok(chunk)
                }
                Err(error) if error.kind() == std::io::ErrorKind::Interrupted => continue,
                Err(error) => Err(error),
            };
            let is_last = read.is_err();
            if sender.send(read).is_err() || is_last {
                return;
            }
        }
    });
    chunks
}
