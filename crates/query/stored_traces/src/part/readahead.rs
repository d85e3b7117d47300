//! Prefetches the sections that a query turns out to need.
//!
//! Which columns a query reads depends on the text filters, the cache and the spans. So a scan announces its next row
//! groups, and a section is prefetched for all of them once half of those opened so far had to read it.

use model::lock;
use std::ops::Range;
use std::sync::Mutex;
use traces::{SpanSection, TracePartReader};

const SECTIONS: usize = SpanSection::ALL.len();

#[derive(Default)]
pub(crate) struct SectionReadahead(Mutex<AnnouncedGroups>);

#[derive(Default)]
struct AnnouncedGroups {
    groups: Vec<(TracePartReader, Range<usize>)>,
    opened: usize,
    /// For each section, how many of the opened row groups have read it.
    reads: [usize; SECTIONS],
    is_prefetched: [bool; SECTIONS],
}

impl AnnouncedGroups {
    fn prefetch_if_common(&mut self, section: SpanSection) {
        let reads = self.reads[section as usize];
        if reads > 0 && 2 * reads >= self.opened && !std::mem::replace(&mut self.is_prefetched[section as usize], true)
        {
            self.groups.iter().for_each(|(reader, groups)| reader.prefetch_sections(groups.clone(), &[section]));
        }
    }
}

impl SectionReadahead {
    /// Replaces the announced row groups, and prefetches of them what the previous ones have needed.
    pub fn announce(&self, groups: Vec<(TracePartReader, Range<usize>)>) {
        let mut announced = lock(&self.0);
        announced.groups = groups;
        announced.is_prefetched = [false; SECTIONS];
        SpanSection::ALL.into_iter().for_each(|section| announced.prefetch_if_common(section));
        announced.opened = 0;
        announced.reads = [0; SECTIONS];
    }

    pub(super) fn count_row_group(&self) {
        lock(&self.0).opened += 1;
    }

    pub(super) fn count_read(&self, section: SpanSection) {
        let mut announced = lock(&self.0);
        announced.reads[section as usize] += 1;
        announced.prefetch_if_common(section);
    }
}
