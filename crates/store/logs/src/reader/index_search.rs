//! Finds the pages of a row group that can have the texts of a selection.

use super::LogPartState;
use super::filter_lookup::FilterReader;
use super::lines::PagePrefix;
use crate::error::LogStoreError;
use crate::index::{DATA_SECTION, FILTERS_SECTION, IDS_SECTION, SEARCH_SECTION};
use crate::search_index::{IndexAccess, IndexContents, KeyTest};
use crate::selection::LineSelection;
use crate::word_filter::{FilterProbes, FilterVerdict};
use log_columns::{RequiredText, TextCondition};
use std::sync::Arc;

/// The filters of row groups that are further apart are prefetched without those between them.
const MAX_PREFETCH_DISTANCE: usize = 8;

pub struct IndexSearch {
    test: Option<KeyTest>,
    /// For the row groups of older releases.
    probes: FilterProbes,
}

struct GroupIndex<'s> {
    inner: &'s LogPartState,
    group: usize,
    wanted_streams: &'s [bool],
    filter: FilterReader<'s>,
}

impl IndexSearch {
    pub fn new(selection: &LineSelection) -> IndexSearch {
        let mut probes = FilterProbes::default();
        selection.contains.iter().for_each(|text| probes.add(text.as_bytes()));

        let in_line = |text: &String| {
            Some(TextCondition::Has(RequiredText { text: text.clone(), is_whole: false, may_be_in_stream: false }))
        };
        let of_texts = TextCondition::all(selection.contains.iter().map(in_line));
        let condition = selection.hints.condition.as_deref().or(of_texts.as_ref());
        IndexSearch { test: condition.and_then(KeyTest::new), probes }
    }

    pub fn prefetch(&self, inner: &LogPartState, groups: &[usize]) {
        let mut groups = groups.to_vec();
        groups.sort_unstable();
        for near in groups.chunk_by(|before, next| next - before <= MAX_PREFETCH_DISTANCE) {
            let [first, last] = [near[0], near[near.len() - 1]].map(|number| &inner.index.groups[number]);
            if self.test.is_some() {
                inner.prefetch(SEARCH_SECTION, first.search_index.start..last.search_index.end);
            }
            if !self.probes.is_empty() {
                inner.prefetch(FILTERS_SECTION, first.filter.start..last.filter.end);
            }
        }
    }

    /// Returns a flag for each page. Those without rows of the wanted streams are cleared too.
    pub fn find_pages(
        &self,
        inner: &LogPartState,
        group: usize,
        wanted_streams: &[bool],
    ) -> Result<Vec<bool>, LogStoreError> {
        let entry = &inner.index.groups[group];
        let page_rows = inner.index.page_rows as usize;
        let mut pages = vec![false; entry.pages.len()];
        let mut end = 0;
        for run in &entry.runs {
            let start = end;
            end += run.rows as usize;
            if wanted_streams[run.stream as usize] {
                pages[start / page_rows..end.div_ceil(page_rows)].fill(true);
            }
        }

        let mut index = GroupIndex { inner, group, wanted_streams, filter: FilterReader::new(inner, group) };
        if entry.search_index.is_empty() {
            match self.probes.look_up(|key| index.may_have_key(key))? {
                FilterVerdict::Absent => pages.fill(false),
                FilterVerdict::OnlyInPool(id) => index.keep_pages_with_id(id, &mut pages)?,
                FilterVerdict::Possible => {}
            }
        } else if let Some(test) = &self.test {
            test.keep_pages(&mut index, &mut pages)?;
        }
        Ok(pages)
    }
}

impl IndexAccess for GroupIndex<'_> {
    fn contents(&self) -> IndexContents {
        self.inner.index.groups[self.group].index_contents
    }

    fn may_have_key(&mut self, key: u64) -> Result<bool, LogStoreError> {
        self.filter.may_contain(key)
    }

    fn keep_pages_with_id(&mut self, id: u128, pages: &mut [bool]) -> Result<(), LogStoreError> {
        let entry = &self.inner.index.groups[self.group];
        self.inner.prefetch(IDS_SECTION, entry.ids.clone());
        let mut reader = self.inner.open_group(self.group)?;
        let Some(position) = reader.find_id(self.inner, id)? else {
            pages.fill(false);
            return Ok(());
        };

        self.inner.prefetch(DATA_SECTION, entry.dictionaries.end..entry.pages.last().map_or(0, |last| last.end));
        for (page, is_kept) in pages.iter_mut().enumerate().filter(|(_, is_kept)| **is_kept) {
            let prefix = PagePrefix { page, rows: usize::MAX, times: Arc::default(), has_exact_times: true };
            let mut lines = reader.open_page(self.inner, prefix);
            *is_kept = false;
            for (number, channel) in lines.layout.channels.iter().enumerate() {
                let has_ids = channel.columns.iter().any(|column| column.is_pooled());
                *is_kept |= has_ids && lines.channel(number)?.has_id(position)?;
            }
        }
        Ok(())
    }

    fn is_in_streams(&self, text: &str) -> bool {
        let index = &self.inner.index;
        let streams = index.groups[self.group].runs.iter().map(|run| run.stream as usize);
        let mut selected =
            streams.filter(|stream| self.wanted_streams[*stream]).filter_map(|stream| index.streams.get(stream));
        selected.any(|labels| labels.as_str().contains(text))
    }
}
