//! Gives the lines of different inputs different nanoseconds. An input is the body of a request, or an object in a
//! bucket. A CDN divides the requests of one second among many inputs. Entries with the same time and line would count
//! as one, and others with the same time would have to be compared by their text.
//!
//! Each input adds an offset to its times, below the precision with which they were written. The offset is a hash of
//! the input's name or beginning, so any distributor or agent finds the same one again. All lines of an input share it,
//! which keeps their order and lets their times compress.
//!
//! Offsets must never change: an input that is sent again after an upgrade would be stored twice.

use super::LineEntry;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// A body is identified by its beginning, up to this many changes from one line to a different one.
const HEAD_CHANGES: usize = 16;
/// The number of lines that decide the precision of an object.
pub const OBJECT_HEAD_LINES: usize = HEAD_CHANGES + 1;
const MICROSECOND_NANOS: i64 = 1_000;
const MILLISECOND_NANOS: i64 = 1_000_000;
const SECOND_NANOS: i64 = 1_000_000_000;
/// Offsets leave the last part in this many of a millisecond to the repeats within a body.
const REPEAT_ROOM_DIVISOR: i64 = 10;

/// The offset of the times of one input.
#[derive(Debug, Clone, Copy)]
pub struct InputOffset {
    hash: u64,
    /// No line moves this far.
    limit_nanos: i64,
}

impl InputOffset {
    /// `entries` are the first part of a body, before any change.
    pub fn of_body(body_id: Option<u64>, entries: &[LineEntry]) -> InputOffset {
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
        InputOffset { hash: body_id.unwrap_or(head_hash), limit_nanos }
    }

    /// `entries` are at least the first [`OBJECT_HEAD_LINES`] of an object, or all that it has.
    pub fn of_object(key: &str, entries: &[LineEntry]) -> InputOffset {
        let dated = entries.iter().take(OBJECT_HEAD_LINES).filter(|entry| entry.time.is_some());
        let precision_nanos = dated.map(|entry| entry.precision_nanos).min().unwrap_or(MILLISECOND_NANOS);
        let offset = InputOffset { hash: xxh3_64(key.as_bytes()), limit_nanos: precision_nanos };
        if entries.len() >= OBJECT_HEAD_LINES && precision_nanos == SECOND_NANOS {
            offset
        } else {
            offset.within_millisecond()
        }
    }

    pub fn within_millisecond(self) -> InputOffset {
        InputOffset { limit_nanos: self.limit_nanos.min(MILLISECOND_NANOS), ..self }
    }

    /// Returns another offset of the same range.
    pub fn map_hash(self, map: impl FnOnce(u64) -> u64) -> InputOffset {
        InputOffset { hash: map(self.hash), ..self }
    }

    /// Returns the offset for a time in Unix nanoseconds whose text is unknown. Its last zeros tell its precision.
    pub fn nanos_at(self, time: i64) -> i64 {
        let precision_nanos =
            [SECOND_NANOS, MILLISECOND_NANOS, MICROSECOND_NANOS].into_iter().find(|unit| time % unit == 0);
        self.nanos_below(precision_nanos.unwrap_or(1))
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
        let range = match precision_nanos.min(self.limit_nanos) {
            ..=1 => return 0,
            SECOND_NANOS => SECOND_NANOS,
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
    use crate::lines::{LineDecoder, LineOptions};

    #[test]
    fn offsets_stay_below_the_precision_and_leave_room_for_repeats() {
        let hashes = (0..2000u64).map(|number| xxh3_64(&number.to_le_bytes()));
        for hash in hashes.chain([0, 9, 999_999, 999_999_999]) {
            let offset = InputOffset { hash, limit_nanos: SECOND_NANOS };
            assert_eq!(offset.nanos_below(1), 0);
            for (precision, end) in [(10, 10), (1_000, 1_000), (100_000_000, 1_000_000), (SECOND_NANOS, SECOND_NANOS)] {
                let nanos = offset.nanos_below(precision);
                assert!((1..end).contains(&nanos) && nanos % MILLISECOND_NANOS <= 900_000, "{hash}: {nanos}");
            }
        }
    }

    #[test]
    fn an_object_has_the_offset_of_a_body_with_its_key_as_id() {
        for fraction in ["", ".0", ".000", ".123", ".000000", ".123456", ".000000000"] {
            for lines in [1, OBJECT_HEAD_LINES - 1, OBJECT_HEAD_LINES, 50] {
                let mut decoder = LineDecoder::new(LineOptions::default(), i64::MAX / 2);
                let mut entries = Vec::new();
                for number in 0..lines {
                    decoder.feed(format!("2026-01-02T03:04:05{fraction}Z {number}\n").as_bytes(), &mut entries);
                }
                decoder.finish(&mut entries);

                let written = entries[0].time.expect("a time");
                let of_object = InputOffset::of_object("key", &entries).nanos_at(written);
                InputOffset::of_body(Some(xxh3_64(b"key")), &entries).shift_times(&mut entries);
                assert_eq!(entries[0].time, Some(written + of_object), "{lines} lines with {fraction:?}");
            }
        }
    }
}
