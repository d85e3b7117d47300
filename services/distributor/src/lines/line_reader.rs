//! Converts a body of plain lines to pushes, in steps that each take some milliseconds.

use super::line_parameters::LineParameters;
use crate::body::DecodedLines;
use crate::error::PushError;
use crate::redaction::redact_entries;
use crate::routed_batch::BodyShard;
use axum::body::Bytes;
use encoding::error::DecodeError;
use log_stages::Redactor;
use model::clock::unix_nanos;
use std::sync::Arc;
use tenancy::{TenantAccess, WriteAccess};
use wire::lines::{
    EntryBatch, HTTP_WINDOW_LOG, InputOffset, LineDecoder, LineEntry, LineNotices, LineOptions, RepeatWindow,
    StreamInflater,
};

/// The approximate size of a part. Where a body is divided depends only on its lines. So a repeated body has the same
/// parts, and the shards recognize them by their content hash.
const PART_BYTES: usize = 1 << 20;
/// A part grows up to this size for one line of a container, which is redacted only within a part.
const MAX_PART_BYTES: usize = 4 << 20;

pub struct LineReader {
    labels: String,
    part_bytes: usize,
    max_part_bytes: usize,
    inflater: StreamInflater,
    decoder: LineDecoder,
    /// What has arrived and is not decoded yet. `None` once all of it is.
    input: Option<Bytes>,
    has_ended: bool,
    /// Why the body ends early. Lines before the damage are valid. A retry is damaged at the same place, so storing
    /// them creates no duplicates.
    damage: Option<DecodeError>,
    /// Decoded lines that are in no part yet.
    pending: Vec<LineEntry>,
    /// The beginning of the next part. These lines have their final time, which later lines may share.
    held: EntryBatch,
    /// The time of the last line that had one.
    previous_time: Option<i64>,
    window: RepeatWindow,
    body_id: Option<u64>,
    /// Set by the first part.
    offset: Option<InputOffset>,
    body_shard: Arc<BodyShard>,
    redactor: Option<Arc<Redactor>>,
    /// The buffer for decompressed input.
    text: Vec<u8>,
}

pub enum ReadStep {
    Part {
        lines: Arc<DecodedLines>,
        /// For each rule of redaction.
        match_counts: Vec<u64>,
    },
    /// There is more to do with the input so far.
    Paused,
    NeedsInput,
    Ended(Result<(), DecodeError>),
}

impl LineReader {
    pub fn new(
        admitted: &TenantAccess<WriteAccess>,
        parameters: LineParameters,
        redactor: Option<Arc<Redactor>>,
    ) -> Result<LineReader, PushError> {
        let LineParameters { labels, options, compression, body_id } = parameters;
        let limits = admitted.limits();
        let max_future_nanos =
            limits.creation_grace.map_or(i64::MAX, |grace| i64::try_from(grace.as_nanos()).unwrap_or(i64::MAX));
        // Longer lines are refused or truncated later. Keep enough of them to report their length.
        let max_line_bytes = 2 * limits.max_line_size.as_usize() + 4096;
        let part_bytes =
            PART_BYTES.min(limits.max_push_body.as_usize() / 2).min(limits.max_push_inflated.as_usize() / 4);
        Ok(LineReader {
            labels,
            part_bytes,
            max_part_bytes: MAX_PART_BYTES.min(limits.max_push_inflated.as_usize() / 3),
            inflater: StreamInflater::new(compression, HTTP_WINDOW_LOG).map_err(PushError::Body)?,
            decoder: LineDecoder::new(LineOptions { max_line_bytes, max_future_nanos, ..options }, unix_nanos()),
            input: None,
            has_ended: false,
            damage: None,
            pending: Vec::new(),
            held: EntryBatch::default(),
            previous_time: None,
            window: RepeatWindow::default(),
            body_id,
            offset: None,
            body_shard: Arc::default(),
            redactor,
            text: Vec::new(),
        })
    }

    /// Adds the next piece of the body, or its end. Call it after [`ReadStep::NeedsInput`].
    pub fn add_input(&mut self, piece: Option<Bytes>) {
        self.decoder.set_now(unix_nanos());
        self.input = piece;
        if self.input.is_none() {
            let mut text = Vec::new();
            let damage = self.inflater.finish(&mut text).err();
            self.decoder.feed(&text, &mut self.pending);
            self.end(damage);
        }
    }

    /// Whether the next step works on fewer than `bytes`. Compressed input may expand to any size.
    pub fn is_next_step_below(&self, bytes: usize) -> bool {
        self.input.is_none() && self.pending.iter().map(|entry| entry.line.len()).sum::<usize>() < bytes
    }

    pub fn step(&mut self) -> ReadStep {
        let missing_bytes = self.part_bytes.saturating_sub(self.held.estimated_bytes()).max(self.part_bytes / 3);
        let mut inflated_bytes = 0;
        loop {
            if let Some(batch) = EntryBatch::take(&mut self.pending, missing_bytes, self.max_part_bytes, self.has_ended)
            {
                return self.build_part(batch);
            }
            if self.has_ended && !self.held.entries.is_empty() {
                let batch = std::mem::take(&mut self.held);
                return self.finish_part(batch, Vec::new());
            }
            if self.has_ended {
                return ReadStep::Ended(self.damage.take().map_or(Ok(()), Err));
            }
            // Empty lines fill no part.
            if inflated_bytes >= PART_BYTES {
                return ReadStep::Paused;
            }
            let Some(input) = self.input.take() else { return ReadStep::NeedsInput };
            inflated_bytes += self.decode_some(&input);
        }
    }

    pub fn take_notices(&mut self) -> LineNotices {
        self.decoder.take_notices()
    }

    /// Decodes the beginning of `input` and keeps the rest. Returns the decompressed length.
    fn decode_some(&mut self, input: &Bytes) -> usize {
        let mut rest = &input[..];
        let inflated = self.inflater.next_text(&mut rest, &mut self.text);
        match inflated.and_then(|(text, has_more)| self.decoder.check_text(text).map(|()| (text, has_more))) {
            Ok((text, has_more)) => {
                self.decoder.feed(text, &mut self.pending);
                self.input = has_more.then(|| input.slice(input.len() - rest.len()..));
                text.len()
            }
            Err(damage) => {
                self.end(Some(damage));
                0
            }
        }
    }

    fn end(&mut self, damage: Option<DecodeError>) {
        self.decoder.finish(&mut self.pending);
        self.has_ended = true;
        self.damage = damage;
    }

    /// Gives each entry a time at which it differs from the other lines of this body and of other ones.
    fn build_part(&mut self, mut batch: EntryBatch) -> ReadStep {
        let redactor = self.redactor.as_deref();
        let offset = self.offset.get_or_insert_with(|| {
            let offset = InputOffset::of_body(self.body_id, &batch.entries);
            redactor.map_or(offset, |redactor| offset.map_hash(|hash| redactor.conceal(hash)))
        });
        offset.shift_times(&mut batch.entries);
        // Lines that become equal here are repeats for the window.
        let match_counts = match redactor {
            Some(redactor) => redact_entries(redactor, &mut batch.entries),
            None => Vec::new(),
        };
        batch.assign_times(&mut self.previous_time, unix_nanos(), &mut self.window);

        // Parts can reach different row groups, whose lines of one nanosecond must be compared by their text. So a part
        // ends where the time changes. Times of arrival, and those written with nanoseconds, differ anyway.
        batch.entries.splice(..0, self.held.entries.drain(..));
        let is_last = self.has_ended && self.pending.is_empty();
        let is_coarse = self.previous_time.is_some() && batch.entries.iter().any(|entry| entry.precision_nanos > 1);
        if is_coarse && !is_last {
            self.held = batch.split_off_last_time();
        }
        self.finish_part(batch, match_counts)
    }

    fn finish_part(&self, batch: EntryBatch, match_counts: Vec<u64>) -> ReadStep {
        let push_bytes = batch.push_len(&self.labels) as u64;
        // Times of arrival and offsets differ between bodies, but a time with nanoseconds gets no offset.
        let has_own_times = self.previous_time.is_none() || batch.entries.iter().any(|entry| entry.precision_nanos > 1);
        ReadStep::Part {
            lines: Arc::new(DecodedLines {
                labels: self.labels.clone(),
                batch,
                push_bytes,
                charged: Default::default(),
                body_shard: if has_own_times { Some(self.body_shard.clone()) } else { None },
            }),
            match_counts,
        }
    }
}
