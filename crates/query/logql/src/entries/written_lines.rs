//! Writes all lines of a log query in time order, for exports.
//!
//! A line is written when its page is read, and only its place in that text is sorted. If the text gets too long, the
//! range ends earlier.

use crate::ast::LogqlExpr;
use crate::error::LogqlError;
use crate::options::LogqlOptions;
use crate::pipeline::LogPipeline;
use crate::plan::{LogPlan, PlanOutput};
use crate::row::PipelineRow;
use eval::error::EvalError;
use eval::source::{LogDirection, LogSource, SearchOptions};
use hashbrown::HashSet;
use line_reading::CLASS_VERSION;
use model::{Labels, LogPage, MemoryReservation, TimeCutoff, TimeRange};
use std::ops::Range;

/// A line after the last stage.
pub struct StagedLine<'r, 'p>(&'r PipelineRow<'p>);

impl StagedLine<'_, '_> {
    /// Unix nanoseconds.
    pub fn time_ns(&self) -> i64 {
        self.0.time
    }

    pub fn text(&self) -> &str {
        &self.0.line
    }

    /// Returns the value of a label of any origin.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name)
    }

    /// Returns the stream, unless a stage has changed its labels.
    pub fn unchanged_stream(&self) -> Option<&Labels> {
        self.0.unchanged_stream()
    }

    pub fn stream_labels(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.stream_labels()
    }

    pub fn metadata(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.metadata_labels()
    }

    /// Includes fields without a value.
    pub fn parsed_labels(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.parsed_labels().chain(self.0.empty_fields().map(|name| (name, "")))
    }
}

/// Appends a line to a text.
pub type StagedLineWriter<'w> = &'w mut dyn FnMut(&StagedLine<'_, '_>, &mut String);

/// All lines before a time, in the order of [`select_entries`](super::select_entries). They stay charged until dropped.
pub struct WrittenLines {
    /// Unix nanoseconds, exclusive.
    pub end_ns: i64,
    text: ChunkedText,
    rows: Vec<WrittenLinePlace>,
    /// The stream of each page, and its order within that.
    pages: Vec<(Labels, (u64, u64))>,
    memory: MemoryReservation,
}

struct WrittenLinePlace {
    time_ns: i64,
    page: u32,
    /// Within a page, earlier rows come first in the text.
    text: ChunkRange,
    /// Hash of the stream, the stored line and its metadata. Identifies duplicates.
    id: [u64; 2],
}

/// One growing text would be copied again and again, each time into new memory.
struct ChunkedText {
    chunk_bytes: usize,
    chunks: Vec<String>,
    len: usize,
}

/// A chunk has a small part of the target, and one further line.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ChunkRange {
    chunk: u32,
    start: u32,
    end: u32,
}

impl ChunkRange {
    fn len(self) -> usize {
        (self.end - self.start) as usize
    }
}

impl ChunkedText {
    const USUAL_CHUNKS: usize = 64;

    fn new(expected_bytes: usize) -> ChunkedText {
        ChunkedText { chunk_bytes: expected_bytes / Self::USUAL_CHUNKS, chunks: Vec::new(), len: 0 }
    }

    fn append(&mut self, write: impl FnOnce(&mut String)) -> ChunkRange {
        match self.chunks.last() {
            None => self.chunks.push(String::new()),
            // The last line of a chunk mostly fits into the extra room.
            Some(last) if last.len() >= self.chunk_bytes => {
                self.chunks.push(String::with_capacity(self.chunk_bytes * 5 / 4));
            }
            Some(_) => {}
        }
        let chunk = self.chunks.len() - 1;
        let text = &mut self.chunks[chunk];
        let start = text.len();
        write(text);
        self.len += text.len() - start;
        ChunkRange { chunk: chunk as u32, start: start as u32, end: text.len() as u32 }
    }

    fn get(&self, range: ChunkRange) -> &str {
        &self.chunks[range.chunk as usize][range.start as usize..range.end as usize]
    }
}

/// Writes the first lines of a range: all if they take less than one and a half times `target_bytes`, and otherwise
/// at least that many bytes. Lines with equal times stay together.
///
/// # Errors
/// Fails for a metric query, and if the lines of one time exceed the query's memory.
pub fn write_lines(
    source: &dyn LogSource,
    expr: &LogqlExpr,
    range_ns: Range<i64>,
    target_bytes: usize,
    options: &LogqlOptions,
    write: StagedLineWriter<'_>,
) -> Result<WrittenLines, LogqlError> {
    let LogqlExpr::Log(log) = expr else {
        return Err(LogqlError::WrongQueryType("expected a log query, got a metric query"));
    };
    let memory = MemoryReservation::new(&options.memory);
    let mut lines = WrittenLines {
        end_ns: range_ns.end,
        text: ChunkedText::new(target_bytes),
        rows: Vec::new(),
        pages: Vec::new(),
        memory,
    };
    if range_ns.is_empty() {
        return Ok(lines);
    }

    let options = &options.for_query(expr);
    let budget = options.new_budget();
    let plan = LogPlan::new(&log.stages, PlanOutput::WHOLE_ROWS, options.now)?;
    let mut read = plan.read(log, TimeRange::new(range_ns.start, range_ns.end - 1), options);
    read.selection.hints.class_version = Some(CLASS_VERSION);
    let cutoff = TimeCutoff::new(false);
    let search = SearchOptions {
        direction: LogDirection::Forward,
        limit: None,
        cutoff: Some(cutoff.clone()),
        encode_task: None,
    };

    let mut kept_bytes = target_bytes;
    for scan in source.search_lines(&read, &search)? {
        for page in scan? {
            budget.check_cancelled()?;
            lines.add_page(&page?, range_ns.start, &plan.pipeline, write)?;
            if lines.size() > kept_bytes + kept_bytes / 2 {
                lines.keep_first(target_bytes);
                cutoff.tighten(lines.end_ns);
                kept_bytes = target_bytes.max(lines.size());
            }
        }
    }
    budget.check_cancelled()?;
    lines.sort();
    Ok(lines)
}

impl WrittenLines {
    pub fn count(&self) -> usize {
        self.rows.len()
    }

    /// # Panics
    /// There are not so many lines.
    pub fn line(&self, position: usize) -> &str {
        self.text.get(self.rows[position].text)
    }

    /// The bytes of all lines.
    pub fn text_bytes(&self) -> usize {
        self.rows.iter().map(|row| row.text.len()).sum()
    }

    /// The bytes that are compared with the target.
    pub fn size(&self) -> usize {
        self.text.len + size_of_val(self.rows.as_slice())
    }

    fn add_page(
        &mut self,
        page: &LogPage,
        start_ns: i64,
        pipeline: &LogPipeline,
        write: StagedLineWriter<'_>,
    ) -> Result<(), EvalError> {
        let labels = Vec::from_iter(page.labels.iter());
        let stream_id = page.labels.id().0;
        let mut row = PipelineRow::new(&labels);
        let rows_before = self.rows.len();
        for at in pipeline.candidate_rows(page).unwrap_or_else(|| (0..page.len()).collect()) {
            if !(start_ns..self.end_ns).contains(&page.times[at]) || !pipeline.passes_line_filters(page, at) {
                continue;
            }
            row.load(page, at);
            if !pipeline.run(&mut row) {
                continue;
            }

            let text = self.text.append(|out| write(&StagedLine(&row), out));
            let id = stream_id ^ page.line_hash(at);
            let id = [id as u64, (id >> u64::BITS) as u64];
            self.rows.push(WrittenLinePlace { time_ns: row.time, page: self.pages.len() as u32, text, id });
            // Stages can make a line many times longer, so this cannot wait for the end of the page.
            if self.size() > self.memory.bytes() {
                self.memory.resize(self.size() + self.size() / 8)?;
            }
        }
        if self.rows.len() > rows_before {
            self.pages.push((page.labels.clone(), page.receive_order));
        }
        Ok(())
    }

    /// Also removes duplicates.
    fn sort(&mut self) {
        self.rows.sort_by_key(|row| row.time_ns);
        let mut seen = HashSet::new();
        for same in self.rows.chunk_by_mut(|a, b| a.time_ns == b.time_ns).filter(|same| same.len() > 1) {
            same.sort_by_key(|row| (&self.pages[row.page as usize], row.text));
            seen.clear();
            for row in same {
                if !seen.insert(row.id) {
                    row.page = u32::MAX;
                }
            }
            // Clearing takes as long as the set was ever large.
            seen.shrink_to_fit();
        }
        self.rows.retain(|row| row.page != u32::MAX);
    }

    /// Ends the range at the first time after about `bytes`.
    fn keep_first(&mut self, bytes: usize) {
        self.sort();
        let mut sum = 0;
        let mut count = 0;
        for same in self.rows.chunk_by(|a, b| a.time_ns == b.time_ns) {
            if sum >= bytes.max(1) {
                self.end_ns = same[0].time_ns;
                break;
            }
            sum += size_of_val(same) + same.iter().map(|row| row.text.len()).sum::<usize>();
            count += same.len();
        }
        self.rows.truncate(count);

        let mut text = ChunkedText::new(bytes);
        for row in &mut self.rows {
            let line = self.text.get(row.text);
            row.text = text.append(|out| out.push_str(line));
        }
        self.text = text;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::select_entries;
    use eval::source::{PageIter, PageSource, SourceError};
    use log_columns::LineSelection;
    use proptest::prelude::*;

    struct TestPages(Vec<LogPage>);

    impl PageSource for TestPages {
        fn pages(&self, _: &LineSelection) -> Result<PageIter<'_>, SourceError> {
            Ok(Box::new(self.0.iter().cloned().map(Ok)))
        }
    }

    proptest! {
        #[test]
        fn parts_of_any_size_have_the_lines_of_a_search(
            pages in prop::collection::vec((0..3u8, 0..9u64, prop::collection::vec((0..12i64, 0..4u8, 0..2u8), 0..20)), 0..12),
            stages in prop::sample::select(vec!["", r#"!= "n=1""#, "| logfmt | n > 0", r#"| line_format "x""#]),
            target_bytes in 0..2000usize,
        ) {
            let mut source = TestPages(Vec::new());
            for (number, (stream, order, rows)) in (0..).zip(pages) {
                let mut page = LogPage::new(Labels::from_pairs([("app", "a".into()), ("pod", stream.to_string())]));
                page.receive_order = (order, number);
                for (time, n, id) in rows {
                    page.push(time, &format!("n={n}"), Labels::from_pairs([("id", "x".repeat(id.into()))]));
                }
                source.0.push(page);
            }
            let expr = crate::parse(&format!(r#"{{app="a"}} {stages}"#)).expect("a query");
            let options = LogqlOptions::default();

            let mut expected = Vec::new();
            for stream in select_entries(&source, &expr, 1, 11, 1000, LogDirection::Forward, &options).expect("lines") {
                for entry in &stream.entries {
                    expected.push((entry.position, format!("{} {} {}", entry.time_ns, stream.labels, entry.line)));
                }
            }
            expected.sort();

            let mut write = |line: &StagedLine<'_, '_>, out: &mut String| {
                let labels = Labels::from_pairs(line.stream_labels().chain(line.metadata()).chain(line.parsed_labels()));
                out.push_str(&format!("{} {labels} {}", line.time_ns(), line.text()));
            };
            let mut written = Vec::new();
            let mut start_ns = 1;
            while start_ns < 11 {
                let part = write_lines(&source, &expr, start_ns..11, target_bytes, &options, &mut write).expect("lines");
                prop_assert!(part.end_ns > start_ns);
                written.extend((0..part.count()).map(|position| part.line(position).to_owned()));
                start_ns = part.end_ns;
            }
            prop_assert_eq!(written, Vec::from_iter(expected.into_iter().map(|(_, line)| line)));
        }
    }
}
