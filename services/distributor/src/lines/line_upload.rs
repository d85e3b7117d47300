//! Stores a body of plain lines in parts while it arrives, so that bodies of any length need little memory.

use super::line_reader::{LineReader, ReadStep};
use crate::body::{DecodedLines, PushContent};
use crate::distributor::{Distributor, PushRequest, PushResult};
use crate::error::PushError;
use crate::refusals::record_failed_push;
use axum::body::{Body, Bytes};
use encoding::compression::BodyEncoding;
use encoding::error::DecodeError;
use http::HeaderMap;
use http_body_util::BodyExt;
use std::fmt::Write as _;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tenancy::{RequestCaller, TenantAccess, TenantRight, WriteAccess};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep, timeout};
use wire::batch::BodyFormat;

/// A tenant has one turn for each such part of `distributor.inflight`. A body that is being read holds one, for its
/// pending lines and those that it remembers.
const INFLIGHT_BYTES_PER_TURN: u64 = 2 << 20;
const MIN_TURNS: u64 = 8;
/// Decompressing zstd takes as much again.
const ZSTD_TURNS: u32 = 2;
const ZSTD_FIRST_BYTE: u8 = 0x28;
/// A part asks again sooner than a refused sender, so bodies that have begun go before new ones.
const PART_RETRY_PAUSE: Duration = Duration::from_millis(50);
/// How long one part waits while its tenant is overloaded. That outlasts a flush, and a CDN's regular burst.
const MAX_OVERLOAD_WAIT: Duration = Duration::from_mins(2);

/// A body of lines that is being stored.
pub struct LineUpload {
    distributor: Arc<Distributor>,
    caller: RequestCaller,
    admitted: TenantAccess<WriteAccess>,
    turn: Option<OwnedSemaphorePermit>,
    stored: StoredParts,
    /// One sentence per line.
    notices: String,
}

/// The result of a whole body, and remarks about its lines.
pub struct UploadResult {
    pub pushed: Result<PushResult, PushError>,
    /// One sentence per line.
    pub notices: String,
}

#[derive(Debug, Default)]
struct StoredParts {
    parts: u64,
    rows: u64,
    refused_rows: u64,
    refused: Option<String>,
}

impl LineUpload {
    pub fn new(
        distributor: Arc<Distributor>,
        caller: RequestCaller,
        admitted: TenantAccess<WriteAccess>,
    ) -> LineUpload {
        LineUpload { distributor, caller, admitted, turn: None, stored: StoredParts::default(), notices: String::new() }
    }

    /// Reads the body to its end. Lines before an error are stored.
    pub async fn run(mut self, reader: LineReader, body: Body) -> UploadResult {
        let pushed = match self.read(Box::new(reader), body).await {
            Ok(()) => Ok(self.stored.into_pushed()),
            Err(error) => Err(self.stored.add_stored_lines(error)),
        };
        UploadResult { pushed, notices: self.notices }
    }

    async fn read(&mut self, mut reader: Box<LineReader>, mut body: Body) -> Result<(), PushError> {
        let mut step = ReadStep::NeedsInput;
        loop {
            match step {
                ReadStep::NeedsInput => reader.add_input(self.receive_piece(&mut body).await?),
                ReadStep::Paused => {}
                ReadStep::Part { lines, match_counts } => {
                    let rows = lines.batch.entries.len() as u64;
                    self.distributor.counters().count_redactions(self.admitted.tenant(), &match_counts);
                    self.caller.recheck(self.admitted.tenant(), TenantRight::Write)?;
                    let pushed = push_part(&self.distributor, &self.admitted, lines, self.stored.parts == 0).await?;
                    self.stored.add(rows, pushed);
                }
                ReadStep::Ended(result) => {
                    for notice in reader.take_notices().iter() {
                        // Writing to a string does not fail.
                        let _ = writeln!(self.notices, "{notice}");
                    }
                    return result.map_err(PushError::Body);
                }
            }
            let is_small = reader.is_next_step_below(self.distributor.settings().offload.as_usize());
            let offload = if is_small { None } else { Some(self.admitted.tenant()) };
            (step, reader) = self.distributor.run_check(offload, move || Ok((reader.step(), reader))).await?;
        }
    }

    /// Returns the next piece of the body, or `None` at its end. The first piece waits for a turn of the tenant.
    async fn receive_piece(&mut self, body: &mut Body) -> Result<Option<Bytes>, PushError> {
        let limit = self.distributor.settings().read_timeout;
        while let Some(frame) = timeout(limit, body.frame()).await.map_err(|_| PushError::ReadTimeout { limit })? {
            let frame = frame.map_err(|error| PushError::Incomplete { why: error.to_string() })?;
            let Some(piece) = frame.into_data().ok().filter(|piece| !piece.is_empty()) else { continue };
            if self.turn.is_none() {
                self.turn = Some(self.wait_for_turn(if piece[0] == ZSTD_FIRST_BYTE { ZSTD_TURNS } else { 1 }).await?);
            }
            return Ok(Some(piece));
        }
        Ok(None)
    }

    async fn wait_for_turn(&self, turns: u32) -> Result<OwnedSemaphorePermit, PushError> {
        let settings = self.distributor.settings();
        let tenant = self.admitted.tenant();
        let state = self.distributor.tenant_states().get_or_create(tenant, self.admitted.limits().ingestion_burst.0);
        let limit = (settings.inflight.0 / INFLIGHT_BYTES_PER_TURN).clamp(MIN_TURNS, u16::MAX.into()) as usize;
        let all_turns = state.upload_turns.get_or_init(|| Arc::new(Semaphore::new(limit))).clone();

        // The bodies of a burst wait for as long as those before them advance, and the leaders keep up.
        let mut turn = pin!(all_turns.acquire_many_owned(turns));
        let too_many = || PushError::TooManyUploads { tenant: tenant.clone(), limit };
        loop {
            let parts_before = state.uploaded_parts.load(Relaxed);
            if let Ok(turn) = timeout(settings.read_timeout, &mut turn).await {
                return turn.map_err(|_| too_many());
            }
            self.distributor.overloads().check(tenant, BodyFormat::LokiPush.signal())?;
            if state.uploaded_parts.load(Relaxed) == parts_before {
                return Err(too_many());
            }
        }
    }
}

/// Stores one part.
async fn push_part(
    distributor: &Arc<Distributor>,
    admitted: &TenantAccess<WriteAccess>,
    lines: Arc<DecodedLines>,
    is_first: bool,
) -> Result<PushResult, PushError> {
    let mut retries = PartRetries { distributor, admitted, is_first, begun: Instant::now(), is_reported: false };
    loop {
        let headers = HeaderMap::new();
        let content = PushContent::Lines(Arc::clone(&lines));
        // The parts of an upload are stored one by one.
        let push = PushRequest {
            content,
            encoding: BodyEncoding::None,
            headers,
            body: Body::empty(),
            may_linger: false,
            has_verdicts: false,
        };
        if let Some(pushed) = retries.settle(distributor.push(admitted.clone(), push).await).await? {
            return Ok(pushed);
        }
    }
}

/// After the first part, an upload retries while the server is busy or the rate is exceeded: if it failed instead, the
/// client would start again from the first part.
struct PartRetries<'a> {
    distributor: &'a Distributor,
    admitted: &'a TenantAccess<WriteAccess>,
    is_first: bool,
    begun: Instant,
    is_reported: bool,
}

impl PartRetries<'_> {
    /// Takes the result of an attempt. Returns `None` when the next one is due.
    async fn settle(&mut self, attempt: Result<PushResult, PushError>) -> Result<Option<PushResult>, PushError> {
        let tenant = self.admitted.tenant();
        let Err(error) = attempt else {
            let state =
                self.distributor.tenant_states().get_or_create(tenant, self.admitted.limits().ingestion_burst.0);
            state.uploaded_parts.fetch_add(1, Relaxed);
            return attempt.map(Some);
        };

        let read_timeout = self.distributor.settings().read_timeout;
        let (pause, max_wait) = match (&error, error.retry_after()) {
            // The parts of the tenant's other bodies hold that memory, as in a burst.
            (PushError::TenantBusy { .. }, _) => (PART_RETRY_PAUSE, MAX_OVERLOAD_WAIT),
            (PushError::Overloaded { .. }, _) if !self.is_first => (PART_RETRY_PAUSE, MAX_OVERLOAD_WAIT),
            (_, Some(pause)) if !self.is_first => (pause, read_timeout),
            _ => return Err(error),
        };
        if self.begun.elapsed() + pause >= max_wait {
            return Err(error);
        }

        // Operators must also learn of a tenant that is only slowed.
        if matches!(error, PushError::Overloaded { .. }) && !self.is_reported {
            record_failed_push(self.distributor, tenant, &error);
            self.is_reported = true;
        }
        sleep(pause).await;
        Ok(None)
    }
}

impl StoredParts {
    fn add(&mut self, rows: u64, pushed: PushResult) {
        self.parts += 1;
        self.rows += rows.saturating_sub(pushed.refused_rows);
        self.refused_rows += pushed.refused_rows;
        self.refused = self.refused.take().or(pushed.refused);
    }

    fn into_pushed(self) -> PushResult {
        let all = self.rows + self.refused_rows;
        let refused = self.refused.map(|text| match self.parts {
            1 => text,
            // The first part's text ends with its own count. Replace it by the total.
            _ => {
                let text = text
                    .rsplit_once(" (")
                    .filter(|(_, count)| count.ends_with("rows refused)"))
                    .map_or(&*text, |(t, _)| t);
                format!("{text} ({} of {all} rows refused)", self.refused_rows)
            }
        });
        PushResult { refused, refused_rows: self.refused_rows, ..PushResult::default() }
    }

    /// Adds the number of stored lines to errors that the sender must fix in the body.
    fn add_stored_lines(&self, error: PushError) -> PushError {
        let mention = |why: String| format!("{why}; the {} lines before are stored", self.rows);
        match error {
            error if self.rows == 0 => error,
            PushError::Body(DecodeError::Gzip { why }) => PushError::Body(DecodeError::Gzip { why: mention(why) }),
            PushError::Body(DecodeError::Zstd { why }) => PushError::Body(DecodeError::Zstd { why: mention(why) }),
            PushError::Body(DecodeError::Snappy { why }) => PushError::Body(DecodeError::Snappy { why: mention(why) }),
            error => error,
        }
    }
}
