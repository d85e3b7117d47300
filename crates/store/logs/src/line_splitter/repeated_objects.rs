//! Splits the JSON at the end of a line only once, if many lines end alike. Package installers send such user agents.

use super::LineSplitter;
use crate::column::TextSpan;
use hashbrown::HashMap;
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_64;

/// A shorter object is split faster than it is found.
const MIN_OBJECT_BYTES: usize = 96;
/// More would not stay in the CPU cache.
const MAX_OBJECTS: usize = 1 << 14;
/// A miss costs one credit, and a hit earns this many.
const CREDITS_PER_HIT: u32 = 2;
const MAX_CREDITS: u32 = 2048;
/// When the credits are used up, this many long lines are not looked up.
const PAUSED_LINES: u32 = 16 * MAX_CREDITS;

/// The ends of the lines of one row group, from their first brace on.
#[derive(Default)]
pub(super) struct RepeatedObjects {
    by_hash: HashMap<u64, RememberedObject>,
    /// Counted from the brace.
    spans: Vec<TextSpan>,
    /// [`MAX_CREDITS`] minus the credits that are left.
    debt: u32,
    paused_lines: u32,
}

struct RememberedObject {
    /// In the text of the row group.
    text: Range<u32>,
    template: u32,
    /// In [`RepeatedObjects::spans`].
    spans: Range<u32>,
}

/// The end of a line, from its first brace on.
#[derive(Clone, Copy)]
pub(super) struct LineObject {
    /// In the line.
    start: usize,
    hash: u64,
}

impl RepeatedObjects {
    pub fn clear(&mut self) {
        self.by_hash.clear();
        self.spans.clear();
    }

    /// Returns `None` if looking it up would not pay. A line that is all JSON has its own time, and never repeats.
    pub fn find_object(&mut self, line: &[u8]) -> Option<LineObject> {
        if line.len() <= MIN_OBJECT_BYTES || line[0] == b'{' {
            return None;
        }
        if self.paused_lines > 0 {
            self.paused_lines -= 1;
            return None;
        }

        self.debt += 1;
        if self.debt > MAX_CREDITS {
            self.debt = 0;
            self.paused_lines = PAUSED_LINES;
        }
        let start = memchr::memchr(b'{', &line[..line.len() - MIN_OBJECT_BYTES])?;
        Some(LineObject { start, hash: xxh3_64(&line[start..]) })
    }

    /// A large stream gets a try of its own.
    pub fn begin_stream(&mut self, rows: u32) {
        if rows > MAX_CREDITS {
            self.debt = 0;
            self.paused_lines = 0;
        }
    }
}

impl LineSplitter {
    /// Returns the template of an earlier line with the same object, if the rest matches too. `spans` then has the values.
    pub(super) fn match_repeated_object(&mut self, raw: &[u8], line: &[u8], object: LineObject) -> Option<u32> {
        let objects = &mut self.objects;
        let known = objects.by_hash.get(&object.hash)?;
        let spans = &objects.spans[known.spans.start as usize..known.spans.end as usize];
        let template = &self.templates[known.template as usize];
        if !template.match_before_brace(line, object.start, template.slots.len() - spans.len(), &mut self.spans)
            || raw[known.text.start as usize..known.text.end as usize] != line[object.start..]
        {
            return None;
        }

        let start = object.start as u32;
        self.spans.extend(spans.iter().map(|span| (span.0 + start, span.1 + start)));
        objects.debt = objects.debt.saturating_sub(1 + CREDITS_PER_HIT);
        self.misses = self.misses.saturating_sub(1);
        Some(known.template)
    }

    /// Remembers the values in `spans` of the line that is at `place` in the text of the row group.
    pub(super) fn remember_object(&mut self, object: LineObject, place: Range<u32>, at: u32) {
        let template = &self.templates[at as usize];
        // An object that stayed whole gets a better template once it is frequent.
        let Some(first_slot) = template.first_json_slot.filter(|_| !template.is_sorted) else { return };
        let start = object.start as u32;
        let (before, own) = self.spans.split_at(first_slot);
        if before.last().is_some_and(|span| span.1 > start) || own.first().is_none_or(|span| span.0 <= start) {
            return;
        }

        let objects = &mut self.objects;
        if objects.by_hash.len() == MAX_OBJECTS || objects.spans.len() > 32 * MAX_OBJECTS {
            objects.clear();
        }
        let first = objects.spans.len() as u32;
        objects.spans.extend(own.iter().map(|span| (span.0 - start, span.1 - start)));
        let spans = first..objects.spans.len() as u32;
        objects
            .by_hash
            .insert(object.hash, RememberedObject { text: place.start + start..place.end, template: at, spans });
    }
}
