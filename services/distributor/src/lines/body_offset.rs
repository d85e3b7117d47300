//! Keeps equal lines of different bodies apart. A CDN divides the requests of one second among many bodies, and entries
//! with the same time and line would count as one.
//!
//! Each body adds an offset to its times, below the precision with which they were written. The offset is a hash of
//! the body's id or beginning, so a retry gets the same one on any distributor. All lines of a body share it, which
//! keeps their order and lets their times compress.

use http::HeaderMap;
use log_stages::Redactor;
use wire::lines::LineEntry;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Headers whose value is new for each body and stays the same in its retries. `X-Request-Id` is not one: proxies set
/// it for each attempt.
const BODY_ID_HEADERS: [&str; 2] = ["idempotency-key", "logplex-frame-id"];
/// A body is identified by its beginning, up to this many changes from one line to a different one.
const HEAD_CHANGES: usize = 16;
const MILLISECOND_NANOS: i64 = 1_000_000;
const SECOND_NANOS: i64 = 1_000_000_000;
/// Offsets leave the last part in this many of a millisecond to the repeats within a body.
const REPEAT_ROOM_DIVISOR: i64 = 10;

/// The offset of the times of one body.
#[derive(Debug, Clone, Copy)]
pub struct BodyOffset {
    hash: u64,
    /// No line moves this far.
    limit_nanos: i64,
}

/// Returns a hash of the id that the sender gives a body, if any.
pub fn read_body_id(headers: &HeaderMap) -> Option<u64> {
    let id = BODY_ID_HEADERS.iter().find_map(|name| headers.get(*name).filter(|id| !id.is_empty()))?;
    Some(xxh3_64(id.as_bytes()))
}

impl BodyOffset {
    /// `entries` are the first part of a body, before any change.
    pub fn new(body_id: Option<u64>, entries: &[LineEntry], redactor: Option<&Redactor>) -> BodyOffset {
        let mut head_hash = 0;
        let mut previous = None;
        let mut changes = 0;
        let mut has_fractions = false;
        for entry in entries {
            let line = xxh3_64_with_seed(&entry.time.unwrap_or(0).to_le_bytes(), entry.content_hash());
            head_hash = xxh3_64_with_seed(&line.to_le_bytes(), head_hash);
            has_fractions |= entry.time.is_some() && entry.precision_nanos < SECOND_NANOS;
            if previous.is_some_and(|previous| previous != line) {
                changes += 1;
            }
            previous = Some(line);
            if changes == HEAD_CHANGES {
                break;
            }
        }

        // The batches of a CDN need the whole second: with a millisecond, one pair of equal lines in a million would
        // meet. A short body stays in the millisecond, so that a script finds its lines of the current second at once.
        // So does one with fractions, because some loggers leave out a fraction of zero.
        let limit_nanos = if changes == HEAD_CHANGES && !has_fractions { SECOND_NANOS } else { MILLISECOND_NANOS };
        let hash = body_id.unwrap_or(head_hash);
        BodyOffset { hash: redactor.map_or(hash, |redactor| redactor.conceal(hash)), limit_nanos }
    }

    /// Adds the offset to the entries that have a time of their own.
    pub fn shift_times(self, entries: &mut [LineEntry]) {
        for entry in entries {
            if let Some(time) = &mut entry.time {
                *time = time.saturating_add(self.nanos_below(entry.precision_nanos));
            }
        }
    }

    fn nanos_below(self, precision_nanos: i64) -> i64 {
        let range = match precision_nanos {
            ..=1 => return 0,
            SECOND_NANOS => self.limit_nanos,
            finer => finer.min(MILLISECOND_NANOS),
        };
        let nanos = (self.hash % range as u64) as i64;
        // Never 0, so that all lines of a second are on the same side of a window's border.
        (nanos - nanos % MILLISECOND_NANOS / REPEAT_ROOM_DIVISOR).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_stay_below_the_precision_and_leave_room_for_repeats() {
        let hashes = (0..2000u64).map(|number| xxh3_64(&number.to_le_bytes()));
        for hash in hashes.chain([0, 9, 999_999, 999_999_999]) {
            let offset = BodyOffset { hash, limit_nanos: SECOND_NANOS };
            assert_eq!(offset.nanos_below(1), 0);
            for (precision, end) in [(10, 10), (1_000, 1_000), (100_000_000, 1_000_000), (SECOND_NANOS, SECOND_NANOS)] {
                let nanos = offset.nanos_below(precision);
                assert!((1..end).contains(&nanos) && nanos % MILLISECOND_NANOS <= 900_000, "{hash}: {nanos}");
            }
        }
    }
}
