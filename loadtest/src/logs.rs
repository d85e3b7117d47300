//! Generates logs of a package index: Traefik's JSON access logs, and Python applications with tracebacks.
//!
//! A body is `PushRequest{streams=1{labels=1, entries=2{timestamp=1{seconds=1, nanos=2}, line=2}}}`. Each lane has its
//! own node, and a fixed set of bodies whose ids, times and durations are filled in at each push.

mod line;
pub mod packages;
mod stream;
pub(crate) mod words;

use crate::corpus::{BodyId, PushBody};
use crate::draft::{BodyDraft, fill_varint};
use crate::seed::{LineIds, LineOrigin, SeededRng};
use crate::template::CompressedTemplate;
use line::LinePlan;
use packages::PackageNames;
use sample_data::hashing::hash_parts;
use std::sync::OnceLock;
pub use stream::{GeneratedStream, StreamContent};
use words::ServiceProfile;

/// Nanoseconds between two rows of a body.
pub const ROW_STEP_NANOS: i64 = 1009;

/// The lowest number of nanoseconds that takes five bytes as a varint; see [`LogGenerator::next_base_time`].
const MIN_FIVE_BYTE_NANOS: i64 = 1 << 28;
const SECOND_NANOS: i64 = 1_000_000_000;
/// Placeholders have a fixed size, so all requests of a template take between 10 and 100 ms.
const TEMPLATE_DURATION_DIGITS: usize = 8;

/// The kinds of placeholders.
mod field {
    pub const STAMP: u8 = 0;
    pub const ID: u8 = 1;
    pub const TIME: u8 = 2;
    pub const START: u8 = 3;
    pub const DURATION: u8 = 4;
    pub const PYTHON_TIME: u8 = 5;
}

/// Generates log bodies.
pub struct LogGenerator {
    seed: u64,
    ids: LineIds,
    batch: u32,
    templates: u32,
    lanes: Vec<LogLane>,
}

struct LogLane {
    streams: Vec<GeneratedStream>,
    bodies: Vec<BodyPlan>,
}

/// The plan of one of a lane's bodies: the number of rows of each stream, and the compressed template once it was
/// needed.
struct BodyPlan {
    /// For each stream, the index after its last row. The rows are ordered by stream.
    row_ends: Vec<u32>,
    template: OnceLock<CompressedTemplate>,
}

/// The expected result of reading a row back.
#[derive(Debug, PartialEq)]
pub struct ExpectedLine<'a> {
    pub stream: &'a GeneratedStream,
    pub time: i64,
    pub line: String,
}

impl LogGenerator {
    pub fn new(seed: u64, streams: u32, lanes: u32, batch: u32, templates: u32) -> LogGenerator {
        let lanes = (0..lanes).map(|lane| {
            let own = (lane..streams).step_by(lanes as usize);
            let streams: Vec<GeneratedStream> = own.map(|number| GeneratedStream::new(seed, lane, number)).collect();
            let plan =
                |template| BodyPlan::new(&mut SeededRng::new(&[seed, 2, lane.into(), template]), streams.len(), batch);
            let bodies = (0..u64::from(templates)).map(plan).collect();
            LogLane { streams, bodies }
        });
        LogGenerator { seed, ids: LineIds::new(seed), batch, templates, lanes: lanes.collect() }
    }

    pub fn lanes(&self) -> u32 {
        self.lanes.len() as u32
    }

    pub fn batch(&self) -> u32 {
        self.batch
    }

    /// The selector for all streams of a lane.
    pub fn selector(&self, lane: u32) -> String {
        format!("{{node=\"{}\"}}", stream::node_name(lane))
    }

    /// The time from a body's base time to the end of its last row, in nanoseconds.
    pub fn span(&self) -> i64 {
        i64::from(self.batch) * ROW_STEP_NANOS
    }

    /// Returns a base time close to `now` and after the body with the base time `last`.
    ///
    /// Placeholders have a fixed size, so seconds and nanoseconds must take the same number of bytes in every row.
    /// Therefore times whose nanoseconds are below 2^28 are avoided by compressing each second into its remaining part.
    /// The result is up to 0.3 s before the true time, and never after it.
    pub fn next_base_time(&self, now: i64, last: Option<i64>) -> i64 {
        let now = now - MIN_FIVE_BYTE_NANOS;
        let usable = SECOND_NANOS - MIN_FIVE_BYTE_NANOS - self.span();
        let second = now.div_euclid(SECOND_NANOS);
        let fraction = now.rem_euclid(SECOND_NANOS);
        let squeezed = second * SECOND_NANOS
            + MIN_FIVE_BYTE_NANOS
            + (i128::from(fraction) * i128::from(usable) / i128::from(SECOND_NANOS)) as i64;
        let Some(next) = last.map(|last| last + self.span() + 2) else { return squeezed };
        if squeezed >= next {
            squeezed
        } else if next.rem_euclid(SECOND_NANOS) < MIN_FIVE_BYTE_NANOS {
            next.div_euclid(SECOND_NANOS) * SECOND_NANOS + MIN_FIVE_BYTE_NANOS
        } else if next.rem_euclid(SECOND_NANOS) + self.span() >= SECOND_NANOS {
            (next.div_euclid(SECOND_NANOS) + 1) * SECOND_NANOS + MIN_FIVE_BYTE_NANOS
        } else {
            next
        }
    }

    pub fn body(&self, place: BodyId, base: i64) -> PushBody {
        let template = self.plan(place).template.get_or_init(|| CompressedTemplate::new(&self.draft(place)));
        let mut row = 0;
        let mut values = self.row_values(place, row, base);
        let payload = template.fill(|hole, slot| {
            if row != hole.row {
                row = hole.row;
                values = self.row_values(place, row, base);
            }
            values.fill_placeholder(hole.kind, slot);
        });
        PushBody { rows: self.batch, raw_len: template.raw_len, payload }
    }

    /// Decodes the id in `line`. `None` if there is none, or if it was not generated with this seed.
    pub fn origin(&self, line: &str) -> Option<LineOrigin> {
        let marks = ["request_X-Request-Id\":\"", "request_id=", "request_id\": \""];
        let id =
            marks.iter().find_map(|mark| line.find(mark).and_then(|at| LineIds::parse(&line[at + mark.len()..])))?;
        self.ids.decode(id)
    }

    /// Returns the expected row at index `row` of a body with this base time.
    pub fn row(&self, place: BodyId, row: u32, base: i64) -> Option<ExpectedLine<'_>> {
        let stream = self.stream(place, row)?;
        let values = self.row_values(place, row, base);
        let line = values.format_line(&mut self.rng(place, row), stream.service, stream.content, PackageNames::Popular);
        Some(ExpectedLine { stream, time: values.time, line })
    }

    /// Returns a line of a lane that follows no template. It depends only on the seed and the arguments.
    pub fn unique_row(&self, lane: u32, time: i64, packages: PackageNames) -> ExpectedLine<'_> {
        let mut rng = SeededRng::new(&[self.seed, 4, time as u64]);
        let streams = &self.lanes[lane as usize].streams;
        let stream = &streams[rng.skewed_index(streams.len())];
        let values = RowValues { id: rng.next_u128(), time, duration: 10_000_000 + rng.below(90_000_000) };
        ExpectedLine { stream, time, line: values.format_line(&mut rng, stream.service, stream.content, packages) }
    }

    fn plan(&self, place: BodyId) -> &BodyPlan {
        &self.lanes[place.lane as usize].bodies[(place.number % self.templates) as usize]
    }

    fn stream(&self, place: BodyId, row: u32) -> Option<&GeneratedStream> {
        let at = self.plan(place).row_ends.partition_point(|end| *end <= row);
        self.lanes[place.lane as usize].streams.get(at)
    }

    fn rng(&self, place: BodyId, row: u32) -> SeededRng {
        SeededRng::new(&[self.seed, 3, place.lane.into(), (place.number % self.templates).into(), row.into()])
    }

    /// Builds the uncompressed body with placeholders.
    fn draft(&self, place: BodyId) -> BodyDraft {
        let mut body = BodyDraft::default();
        let mut row = 0;
        for (stream, end) in self.lanes[place.lane as usize].streams.iter().zip(&self.plan(place).row_ends) {
            if row == *end {
                continue;
            }
            let mut message = BodyDraft::default();
            message.add_string_field(1, stream.label_text());
            while row < *end {
                message.add_message_field(2, &self.entry(place, stream, row));
                row += 1;
            }
            body.add_message_field(1, &message);
        }
        body
    }

    fn entry(&self, place: BodyId, stream: &GeneratedStream, row: u32) -> BodyDraft {
        let mut stamp = BodyDraft::default();
        stamp.add_bytes(&[1 << 3]);
        stamp.add_placeholder(row, field::STAMP, 11);
        let plan = LinePlan {
            service: stream.service,
            content: stream.content,
            packages: PackageNames::Popular,
            duration_digits: TEMPLATE_DURATION_DIGITS,
        };
        let mut text = BodyDraft::default();
        line::write_line(&mut text, &mut self.rng(place, row), plan, row);
        let mut entry = BodyDraft::default();
        entry.add_message_field(1, &stamp);
        entry.add_message_field(2, &text);
        entry
    }

    fn row_values(&self, place: BodyId, row: u32, base: i64) -> RowValues {
        let origin =
            LineOrigin { tenant: place.tenant as u16, lane: place.lane as u16, number: place.number, row: row as u16 };
        let id = self.ids.encode(origin);
        let duration = 10_000_000 + hash_parts(&[id as u64]) % 90_000_000;
        RowValues { id, time: base + i64::from(row) * ROW_STEP_NANOS, duration }
    }
}

impl BodyPlan {
    /// Assigns rows to streams. The first streams of a lane get the most.
    fn new(rng: &mut SeededRng, streams: usize, batch: u32) -> BodyPlan {
        let mut row_ends = vec![0u32; streams];
        for _ in 0..batch {
            row_ends[rng.skewed_index(streams)] += 1;
        }
        let mut sum = 0;
        for end in &mut row_ends {
            sum += *end;
            *end = sum;
        }
        BodyPlan { row_ends, template: OnceLock::new() }
    }
}

/// The values for the placeholders of one row.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RowValues {
    /// The id of the request.
    pub id: u128,
    /// Unix nanoseconds.
    pub time: i64,
    /// The nanoseconds that the request took.
    pub duration: u64,
}

impl RowValues {
    /// Returns a line with these values. `rng` determines the rest of it.
    pub(crate) fn format_line(
        &self,
        rng: &mut SeededRng,
        service: &'static ServiceProfile,
        content: StreamContent,
        packages: PackageNames,
    ) -> String {
        let duration_digits = self.duration.max(1).ilog10() as usize + 1;
        let mut draft = BodyDraft::default();
        line::write_line(&mut draft, rng, LinePlan { service, content, packages, duration_digits }, 0);
        let line = draft.fill(|hole, slot| self.fill_placeholder(hole.kind, slot));
        String::from_utf8(line).expect("lines are text")
    }

    fn fill_placeholder(&self, what: u8, slot: &mut [u8]) {
        match what {
            field::STAMP => {
                fill_varint(self.time.div_euclid(SECOND_NANOS) as u64, &mut slot[..5]);
                slot[5] = 2 << 3;
                fill_varint(self.time.rem_euclid(SECOND_NANOS) as u64, &mut slot[6..]);
            }
            field::ID => LineIds::write(self.id, slot),
            field::TIME => line::write_time(self.time, slot),
            field::START => line::write_time(self.time - self.duration as i64, slot),
            field::PYTHON_TIME => line::write_python_time(self.time, slot),
            _ => line::write_digits(self.duration, slot),
        }
    }
}

#[cfg(test)]
mod tests;
