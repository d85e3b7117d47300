//! Gives a time to each line of a log that is collected unattended. All times are in Unix nanoseconds.
//!
//! It finds the same times as [`LineDecoder`](super::LineDecoder). But nobody reads its notices, so it leaves out the
//! times that are likely wrong, and checks an assumed time zone against the time at which the file was written.

use super::LineOptions;
use super::line_time::{LineTimeReader, SeenTime};
use super::notices::LineNotices;
use super::stack_traces::{MAX_PADDING, padding};
use super::syslog::read_syslog;
use super::timestamps::SECOND_NANOS;
use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};
use std::ops::RangeInclusive;

/// 2001-01-01. A clock that was never set starts in 1970, 1980 or 2000.
const MIN_TIME: i64 = 978_307_200 * SECOND_NANOS;
/// A date without a year that seems older than eleven months more likely comes from a clock that is ahead.
const MAX_YEARLESS_AGE_NANOS: i64 = 335 * 86_400 * SECOND_NANOS;
/// The seconds from a line's time until it is in its file, if the program buffers little. Each further second makes it
/// likelier that a file which was copied hours after its last line passes for one of another zone.
const WRITE_DELAY_SECONDS: RangeInclusive<i64> = -5..=90;
/// The offsets of all time zones are whole hours, or else have these minutes.
const ZONE_HOURS: RangeInclusive<i64> = -12..=14;
const ODD_ZONE_MINUTES: [i64; 13] = [-570, -210, -150, 210, 270, 330, 345, 390, 525, 570, 630, 765, 825];
/// Requests are logged out of order, so the newest time is searched for in this many last lines with one.
const MAX_TAIL_LINES: usize = 32;

/// Reads the times of the lines of one log, in their order.
#[derive(Debug, Clone)]
pub struct LineClock {
    /// The time for the next line if that has none. Clear it when all lines are read: a later one is new.
    pub previous: Option<i64>,
    times: LineTimeReader,
    max_future_nanos: i64,
    /// The configured zone, if the log may have another.
    assumed_zone: Option<TimeZone>,
    /// If not, local times do not count.
    knows_zone: bool,
    /// When the file was last written.
    modified: Option<i64>,
    /// The indentation of the last line with a time.
    record_padding: usize,
    /// Nobody reads them. They are kept because only the first of a kind allocates.
    notices: LineNotices,
}

impl LineClock {
    /// Of the options, those about times apply.
    pub fn new(options: &LineOptions) -> LineClock {
        LineClock {
            previous: None,
            times: LineTimeReader::new(options, 0),
            max_future_nanos: options.max_future_nanos,
            assumed_zone: None,
            knows_zone: true,
            modified: None,
            record_padding: 0,
            notices: LineNotices::default(),
        }
    }

    /// Uses the configured zone only until [`read_tail`](Self::read_tail) shows that the log has another.
    pub fn assuming_zone(self) -> LineClock {
        LineClock { assumed_zone: Some(self.times.zone().clone()), ..self }
    }

    /// Uses only times that state their zone.
    pub fn without_zone(self) -> LineClock {
        LineClock { knows_zone: false, ..self }
    }

    /// Returns the line's own time, or else that of the previous line, or else `now`.
    pub fn read_line(&mut self, line: &str, now: i64) -> i64 {
        self.previous = self.find_own_time(line, now).or(self.previous);
        self.previous.unwrap_or(now)
    }

    /// Takes the next lines. If the first ones have no time and no line before them, they get that of the first that has.
    pub fn look_ahead<'l>(&mut self, mut lines: impl Iterator<Item = &'l str>, now: i64) {
        if self.previous.is_none() {
            let mut ahead = self.clone();
            self.previous = lines.find_map(|line| ahead.find_own_time(line, now));
        }
    }

    /// Reads what the first lines of a file say about its later ones.
    pub fn read_head(&mut self, head: &str) {
        for line in head.lines() {
            self.read_directive(line);
        }
    }

    /// Takes the last lines of a file, and when it was last written. That time completes dates without a year. If the
    /// newest local time differs from it by the offset of a zone, the log has that zone.
    pub fn read_tail(&mut self, tail: &str, modified: i64) {
        self.modified = Some(modified);
        let Some(assumed_zone) = self.assumed_zone.clone() else { return };
        let Some(TailTime { newest, ends_with_time }) = self.find_newest_local_time(tail, modified) else { return };
        let Ok(written_at) = Timestamp::from_nanosecond(modified.into()) else { return };
        let lead_seconds = newest / SECOND_NANOS - written_at.as_second();
        let known_offset = self.times.zone().to_offset(written_at);

        if let Some(offset) = find_zone_offset(lead_seconds) {
            // Lines without a time may be hours newer, as with a job that runs on the hour.
            if offset < known_offset && !ends_with_time {
                self.knows_zone = false;
                return;
            }
            // A named zone also knows when its clocks have changed.
            let is_assumed = assumed_zone.to_offset(written_at) == offset;
            self.times.set_zone(if is_assumed { assumed_zone } else { TimeZone::fixed(offset) });
            self.knows_zone = true;
            return;
        }

        // No line is written before its time.
        let delay_seconds = i64::from(known_offset.seconds()) - lead_seconds;
        if delay_seconds < -WRITE_DELAY_SECONDS.end() {
            self.knows_zone = false;
        }
    }

    fn read_directive(&mut self, line: &str) {
        if self.times.read_directive(line) {
            self.assumed_zone = None;
            self.knows_zone = true;
        }
    }

    fn find_own_time(&mut self, line: &str, now: i64) -> Option<i64> {
        self.read_directive(line);
        // A time in a stack trace is part of its message.
        let line_padding = padding(line);
        if self.previous.is_some() && line_padding > self.record_padding.max(MAX_PADDING) {
            return None;
        }

        self.times.set_now(now);
        let seen = find_time(&mut self.times, line)?;
        let written = seen.written.as_ref()?;
        if !self.knows_zone && written.is_local() {
            return None;
        }

        let mut earliest = MIN_TIME;
        if written.lacks_year() {
            let modified = self.modified.map_or(now, |modified| modified.min(now));
            self.times.set_now(modified);
            earliest = earliest.max(modified.saturating_sub(MAX_YEARLESS_AGE_NANOS));
        }
        let time = self.times.resolve(&seen, 0, &mut self.notices)?;
        // The server would refuse the line.
        if time < earliest || time > now.saturating_add(self.max_future_nanos) {
            return None;
        }
        self.record_padding = line_padding;
        Some(time)
    }

    /// Reads the time as if it were in UTC. Returns `None` if the last time states its zone.
    fn find_newest_local_time(&mut self, tail: &str, modified: i64) -> Option<TailTime> {
        let mut times = self.times.clone();
        times.set_zone(TimeZone::UTC);
        times.set_now(modified.saturating_add(ZONE_HOURS.end() * 3600 * SECOND_NANOS));

        let mut newest = None;
        let mut ends_with_time = false;
        let mut dated_lines = 0;
        for (from_end, line) in tail.lines().rev().enumerate() {
            let Some(seen) = find_time(&mut times, line) else { continue };
            if dated_lines == MAX_TAIL_LINES || seen.written.as_ref().is_some_and(|written| !written.is_local()) {
                break;
            }
            dated_lines += 1;
            ends_with_time |= from_end == 0;
            newest = newest.max(times.resolve(&seen, 0, &mut self.notices));
        }
        Some(TailTime { newest: newest?, ends_with_time })
    }
}

struct TailTime {
    newest: i64,
    ends_with_time: bool,
}

fn find_time<'l>(times: &mut LineTimeReader, line: &'l str) -> Option<SeenTime<'l>> {
    let line = line.trim_start_matches('\u{feff}').trim_end_matches('\r');
    match read_syslog(line) {
        Some(message) => times.find(message.text, message.time),
        None => times.find(line, None),
    }
}

/// Returns the offset of the zone whose clocks were about `lead_seconds` ahead of UTC when a line was written.
fn find_zone_offset(lead_seconds: i64) -> Option<Offset> {
    let minutes = ZONE_HOURS.map(|hours| hours * 60).chain(ODD_ZONE_MINUTES);
    let mut offsets = minutes.map(|minutes| minutes * 60);
    let seconds = offsets.find(|offset| WRITE_DELAY_SECONDS.contains(&(offset - lead_seconds)))?;
    Offset::from_seconds(seconds.try_into().ok()?).ok()
}

#[cfg(test)]
mod tests;
