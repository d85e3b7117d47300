//! Finds the pages of a row group that can have the texts of a selection.

use super::LogPartState;
use crate::error::LogStoreError;
use crate::index::{RowGroupEntry, SEARCH_SECTION};
use crate::search_keys::{
    HAS_ALL_SYLLABLES, HAS_COLORS, KeyScope, KeyTable, MARKS_COLORS, Stripes, query_for_syllables, query_for_text,
    required_texts,
};
use crate::selection::LineSelection;
use block::period_index::KeyQuery;
use log_columns::TextCondition;
use std::ops::Range;

/// The tables of row groups that are further apart are prefetched without those between them.
const MAX_PREFETCH_DISTANCE: usize = 8;

pub struct IndexSearch(Option<KeyTest>);

/// A condition on the keys of a row group, and on the labels of its streams, which have none.
enum KeyTest {
    Text {
        keys: KeyQuery,
        syllables: Option<KeyQuery>,
        in_streams: Option<String>,
    },
    All(Vec<KeyTest>),
    Any(Vec<KeyTest>),
    /// Rows with colours pass it anyway.
    WithoutColors(Box<KeyTest>),
}

/// Which of the optional keys a table has.
#[derive(Clone, Copy)]
struct TableMarks {
    has_syllables: bool,
    marks_colors: bool,
}

impl KeyTest {
    /// Returns `None` if it could rule out no row.
    fn new(condition: &TextCondition, selection: &LineSelection) -> Option<KeyTest> {
        let of_part = |part| KeyTest::new(part, selection);
        match condition {
            TextCondition::Has(required) => Some(KeyTest::Text {
                keys: query_for_text(required, selection, KeyScope::RowGroup)?,
                syllables: query_for_syllables(required),
                in_streams: if required.may_be_in_stream { Some(required.text.clone()) } else { None },
            }),
            TextCondition::All(parts) => {
                let parts: Vec<KeyTest> = parts.iter().filter_map(of_part).collect();
                if parts.is_empty() { None } else { Some(KeyTest::All(parts)) }
            }
            TextCondition::Any(parts) => parts.iter().map(of_part).collect::<Option<_>>().map(KeyTest::Any),
            TextCondition::WithoutColors(inner) => Some(KeyTest::WithoutColors(Box::new(of_part(inner)?))),
        }
    }

    fn has_syllables(&self) -> bool {
        match self {
            KeyTest::Text { syllables, .. } => syllables.is_some(),
            KeyTest::All(parts) | KeyTest::Any(parts) => parts.iter().any(KeyTest::has_syllables),
            KeyTest::WithoutColors(inner) => inner.has_syllables(),
        }
    }

    fn ignores_colors(&self) -> bool {
        match self {
            KeyTest::Text { .. } => false,
            KeyTest::All(parts) | KeyTest::Any(parts) => parts.iter().any(KeyTest::ignores_colors),
            KeyTest::WithoutColors(_) => true,
        }
    }

    fn to_query(&self, is_in_streams: &dyn Fn(&str) -> bool, marks: TableMarks) -> KeyQuery {
        let of_parts = |parts: &[KeyTest]| parts.iter().map(|part| part.to_query(is_in_streams, marks)).collect();
        match self {
            KeyTest::Text { in_streams: Some(text), .. } if is_in_streams(text) => KeyQuery::All(Vec::new()),
            KeyTest::Text { keys, syllables: Some(syllables), .. } if marks.has_syllables => {
                KeyQuery::All(vec![keys.clone(), syllables.clone()])
            }
            KeyTest::Text { keys, .. } => keys.clone(),
            KeyTest::All(parts) => KeyQuery::All(of_parts(parts)),
            KeyTest::Any(parts) => KeyQuery::Any(of_parts(parts)),
            KeyTest::WithoutColors(inner) if marks.marks_colors => {
                KeyQuery::Any(vec![inner.to_query(is_in_streams, marks), KeyQuery::key(HAS_COLORS)])
            }
            KeyTest::WithoutColors(_) => KeyQuery::All(Vec::new()),
        }
    }
}

impl IndexSearch {
    pub fn new(inner: &LogPartState, selection: &LineSelection) -> IndexSearch {
        if !inner.reads_key_tables {
            return IndexSearch(None);
        }
        IndexSearch(required_texts(selection).and_then(|condition| KeyTest::new(&condition, selection)))
    }

    pub fn prefetch(&self, inner: &LogPartState, groups: &[usize]) {
        if self.0.is_none() {
            return;
        }
        let mut groups = groups.to_vec();
        groups.sort_unstable();
        for near in groups.chunk_by(|before, next| next - before <= MAX_PREFETCH_DISTANCE) {
            let [first, last] = [near[0], near[near.len() - 1]].map(|number| &inner.index.groups[number]);
            inner.prefetch(SEARCH_SECTION, first.key_table.start..last.key_table.end);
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
        let stripes = self.find_stripes(inner, entry, wanted_streams)?;
        let page_rows = inner.index.page_rows as usize;
        let mut pages = vec![false; entry.page_count()];
        let mut end = 0;
        for run in &entry.runs {
            let start = end;
            end += run.rows as usize;
            if wanted_streams[run.stream as usize] {
                for (page, is_kept) in
                    pages.iter_mut().enumerate().take(end.div_ceil(page_rows)).skip(start / page_rows)
                {
                    *is_kept = stripes.has_page(page, entry.page_count());
                }
            }
        }
        Ok(pages)
    }

    fn find_stripes(
        &self,
        inner: &LogPartState,
        entry: &RowGroupEntry,
        wanted_streams: &[bool],
    ) -> Result<Stripes, LogStoreError> {
        let Some(test) = self.0.as_ref().filter(|_| !entry.key_table.is_empty()) else { return Ok(Stripes::ALL) };
        let is_in_streams = |text: &str| {
            let streams = entry.runs.iter().map(|run| run.stream as usize).filter(|stream| wanted_streams[*stream]);
            streams.filter_map(|stream| inner.index.streams.get(stream)).any(|labels| labels.as_str().contains(text))
        };
        let mut table = KeyTable::open(entry.key_directory_len, |range| inner.read_key_table(entry, range))?;

        let marks_colors =
            test.ignores_colors() && table.find_stripes(&KeyQuery::key(MARKS_COLORS), Stripes::ALL)? != Stripes::NONE;
        let marks = TableMarks { has_syllables: false, marks_colors };

        // Most searches end with the first condition, and then need not read the page with the mark.
        let stripes = table.find_stripes(&test.to_query(&is_in_streams, marks), Stripes::ALL)?;
        if !test.has_syllables() || table.find_stripes(&KeyQuery::key(HAS_ALL_SYLLABLES), stripes)? == Stripes::NONE {
            return Ok(stripes);
        }
        table.find_stripes(&test.to_query(&is_in_streams, TableMarks { has_syllables: true, ..marks }), stripes)
    }
}

impl LogPartState {
    /// `range` is relative to the table.
    pub(super) fn read_key_table(
        &self,
        entry: &RowGroupEntry,
        range: Range<u64>,
    ) -> Result<bytes::Bytes, LogStoreError> {
        let table = &entry.key_table;
        if range.end > table.end - table.start {
            return Err(LogStoreError::corrupt("a page of keys extends past its table"));
        }
        self.read(SEARCH_SECTION, table.start + range.start..table.start + range.end)
    }
}
