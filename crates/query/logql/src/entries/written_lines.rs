//! Writes all lines of a log query in time order, for exports.
//!
//! A line is written when its page is read, and only its place in that text is sorted. If the text gets too long, the
//! range ends earlier. What the lines of a page have in common is written once.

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

/// The labels of a line after the last stage.
pub struct StagedLine<'r, 'p>(&'r PipelineRow<'p>);

impl StagedLine<'_, '_> {
    /// Returns the value of a label of any origin.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name)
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

type LabelWriter<'w> = &'w dyn Fn(&StagedLine<'_, '_>, &mut String);

/// How lines become text: the three functions write its parts, in this order.
pub struct TextLayout<'w> {
    /// Must depend only on the labels of the stream.
    pub write_stream: LabelWriter<'w>,
    pub write_labels: LabelWriter<'w>,
    pub write_line: &'w dyn Fn(&str, &mut String),
}

/// The text that a [`TextLayout`] has written for a line, in UTF-8.
pub struct WrittenLine<'l> {
    /// Unix nanoseconds.
    pub time_ns: i64,
    /// Lines of one run have the same `prefix`. It is less than [`WrittenLines::run_count`].
    pub run: usize,
    /// The first part, or the first two.
    pub prefix: &'l [u8],
    pub rest: &'l [u8],
}

/// All lines before a time, in the order of [`select_entries`](super::select_entries). They stay charged until dropped.
pub struct WrittenLines {
    /// Unix nanoseconds, exclusive.
    pub end_ns: i64,
    text: ChunkedText,
    rows: Vec<WrittenLinePlace>,
    runs: Vec<LineRun>,
    /// Counts the prefix of a run for each of its lines, as a response has it.
    text_bytes: usize,
    memory: MemoryReservation,
}

/// Lines of one page whose texts begin alike.
struct LineRun {
    /// The stored stream, and the order of the page within that.
    order: (Labels, (u64, u64)),
    prefix: ChunkRange,
}

/// Most metadata is only a level, so a page has few different sets or many.
const MAX_SHARED_METADATA: usize = 16;

/// The runs of the page that is being read.
#[derive(Default)]
struct PageRuns<'p> {
    /// Its prefix is the unchanged stream.
    of_stream: Option<u32>,
    /// These prefixes have the metadata too. A set gets its run with its second line.
    by_metadata: Vec<(Option<&'p Labels>, Option<u32>)>,
}

impl<'p> PageRuns<'p> {
    /// Returns `None` unless an earlier line had this metadata. Readers share the sets that are equal.
    fn find_shared(&mut self, metadata: Option<&'p Labels>) -> Option<&mut Option<u32>> {
        let metadata = metadata.filter(|labels| !labels.is_empty());
        let position = self.by_metadata.iter().position(|(known, _)| match (known, metadata) {
            (Some(known), Some(metadata)) => known.ptr_eq(metadata),
            (known, metadata) => known.is_none() && metadata.is_none(),
        });
        if position.is_none() && self.by_metadata.len() < MAX_SHARED_METADATA {
            self.by_metadata.push((metadata, None));
        }
        Some(&mut self.by_metadata[position?].1)
    }
}

/// The run of a duplicate.
const NO_RUN: u32 = u32::MAX;

struct WrittenLinePlace {
    time_ns: i64,
    run: u32,
    /// Within a page, earlier rows come first in the text.
    text: ChunkRange,
    /// Hash of the stream, the stored line and its metadata. Identifies duplicates.
    id: [u64; 2],
}

/// One growing text would be copied again and again, each time into new memory.
struct ChunkedText {
    chunk_bytes: usize,
    chunks: Vec<String>,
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
        ChunkedText { chunk_bytes: expected_bytes / Self::USUAL_CHUNKS, chunks: Vec::new() }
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
        ChunkRange { chunk: chunk as u32, start: start as u32, end: text.len() as u32 }
    }

    /// Unlike `get`, this does not read the text.
    #[inline]
    fn get_bytes(&self, range: ChunkRange) -> &[u8] {
        &self.chunks[range.chunk as usize].as_bytes()[range.start as usize..range.end as usize]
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
    layout: &TextLayout<'_>,
) -> Result<WrittenLines, LogqlError> {
    let LogqlExpr::Log(log) = expr else {
        return Err(LogqlError::WrongQueryType("expected a log query, got a metric query"));
    };
    let memory = MemoryReservation::new(&options.memory);
    let mut lines = WrittenLines {
        end_ns: range_ns.end,
        text: ChunkedText::new(target_bytes),
        rows: Vec::new(),
        runs: Vec::new(),
        text_bytes: 0,
        memory,
    };
    if range_ns.is_empty() {
        return Ok(lines);
    }

    let options = &options.for_query(expr);
    let budget = options.new_budget();
    let plan = LogPlan::new(&log.stages, PlanOutput::WHOLE_ROWS, Some(options))?;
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
            lines.add_page(&page?, range_ns.start, &plan.pipeline, layout)?;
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
    #[inline]
    pub fn line(&self, position: usize) -> WrittenLine<'_> {
        let row = &self.rows[position];
        let run = row.run as usize;
        let prefix = self.text.get_bytes(self.runs[run].prefix);
        WrittenLine { time_ns: row.time_ns, run, prefix, rest: self.text.get_bytes(row.text) }
    }

    pub fn run_count(&self) -> usize {
        self.runs.len()
    }

    /// The bytes of both texts of all lines.
    pub fn text_bytes(&self) -> usize {
        self.rows.iter().map(|row| self.line_bytes(row)).sum()
    }

    /// The bytes that are compared with the target.
    pub fn size(&self) -> usize {
        self.text_bytes + size_of_val(self.rows.as_slice())
    }

    fn line_bytes(&self, row: &WrittenLinePlace) -> usize {
        self.runs[row.run as usize].prefix.len() + row.text.len()
    }

    fn add_page(
        &mut self,
        page: &LogPage,
        start_ns: i64,
        pipeline: &LogPipeline,
        layout: &TextLayout<'_>,
    ) -> Result<(), EvalError> {
        let labels = Vec::from_iter(page.labels.iter());
        let stream_id = page.labels.id().0;
        let mut row = PipelineRow::new(&labels);
        let mut runs = PageRuns::default();
        for at in pipeline.candidate_rows(page).unwrap_or_else(|| (0..page.len()).collect()) {
            if !(start_ns..self.end_ns).contains(&page.times[at]) || !pipeline.passes_line_filters(page, at) {
                continue;
            }

            let shared = if pipeline.only_filters_lines() { runs.find_shared(page.metadata(at)) } else { None };
            let (run, text) = if let Some(shared) = shared {
                let run = *shared.get_or_insert_with(|| {
                    row.load(page, at);
                    self.add_run(page, &StagedLine(&row), &[layout.write_stream, layout.write_labels])
                });
                (run, self.text.append(|out| (layout.write_line)(page.line(at), out)))
            } else {
                row.load(page, at);
                if !pipeline.run(&mut row) {
                    continue;
                }
                self.write_staged(page, &row, &mut runs, layout)
            };

            let id = stream_id ^ page.line_hash(at);
            let id = [id as u64, (id >> u64::BITS) as u64];
            let place = WrittenLinePlace { time_ns: page.times[at], run, text, id };
            self.text_bytes += self.line_bytes(&place);
            self.rows.push(place);

            // Stages can make a line many times longer, so this cannot wait for the end of the page.
            let held_bytes = self.size() + size_of_val(self.runs.as_slice());
            if held_bytes > self.memory.bytes() {
                self.memory.resize(held_bytes + held_bytes / 8)?;
            }
        }
        Ok(())
    }

    /// Returns the run and the rest of a line.
    fn write_staged(
        &mut self,
        page: &LogPage,
        row: &PipelineRow<'_>,
        runs: &mut PageRuns<'_>,
        layout: &TextLayout<'_>,
    ) -> (u32, ChunkRange) {
        let line = &StagedLine(row);
        let run = match row.unchanged_stream() {
            Some(_) => *runs.of_stream.get_or_insert_with(|| self.add_run(page, line, &[layout.write_stream])),
            None => self.add_run(page, line, &[layout.write_stream]),
        };
        let rest = self.text.append(|out| {
            (layout.write_labels)(line, out);
            (layout.write_line)(&row.line, out);
        });
        (run, rest)
    }

    fn add_run(&mut self, page: &LogPage, line: &StagedLine<'_, '_>, parts: &[LabelWriter<'_>]) -> u32 {
        let prefix = self.text.append(|out| {
            for write in parts {
                write(line, out);
            }
        });
        self.runs.push(LineRun { order: (page.labels.clone(), page.receive_order), prefix });
        self.runs.len() as u32 - 1
    }

    /// Also removes duplicates.
    fn sort(&mut self) {
        self.rows.sort_by_key(|row| row.time_ns);
        let mut seen = HashSet::new();
        for same in self.rows.chunk_by_mut(|a, b| a.time_ns == b.time_ns).filter(|same| same.len() > 1) {
            same.sort_by_key(|row| (&self.runs[row.run as usize].order, row.text));
            seen.clear();
            for row in same {
                if !seen.insert(row.id) {
                    row.run = NO_RUN;
                }
            }
            // Clearing takes as long as the set was ever large.
            seen.shrink_to_fit();
        }
        self.rows.retain(|row| row.run != NO_RUN);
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
            sum += size_of_val(same) + same.iter().map(|row| self.line_bytes(row)).sum::<usize>();
            count += same.len();
        }
        self.rows.truncate(count);

        let mut text = ChunkedText::new(bytes);
        let mut runs = Vec::new();
        let mut new_numbers = vec![None; self.runs.len()];
        for row in &mut self.rows {
            let LineRun { order, prefix } = &self.runs[row.run as usize];
            row.run = *new_numbers[row.run as usize].get_or_insert_with(|| {
                runs.push(LineRun {
                    order: order.clone(),
                    prefix: text.append(|out| out.push_str(self.text.get(*prefix))),
                });
                runs.len() as u32 - 1
            });
            let line = self.text.get(row.text);
            row.text = text.append(|out| out.push_str(line));
        }
        self.text = text;
        self.runs = runs;
        self.text_bytes = self.text_bytes();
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
            pages in prop::collection::vec((0..3u8, 0..9u64, prop::collection::vec((0..12i64, 0..4u8, 0..3usize), 0..20)), 0..12),
            stages in prop::sample::select(vec!["", r#"!= "n=1""#, "| logfmt | n > 0", r#"| line_format "x""#, r#"| logfmt | drop app="a""#, "| regexp `n=(?P<n>[12])` | label_format pod=n"]),
            target_bytes in 0..2000usize,
        ) {
            let metadata = [Labels::empty(), Labels::from_pairs([("id", "x")]), Labels::from_pairs([("pod", "y")])];
            let mut source = TestPages(Vec::new());
            for (number, (stream, order, rows)) in (0..).zip(pages) {
                let mut page = LogPage::new(Labels::from_pairs([("app", "a".into()), ("pod", stream.to_string())]));
                page.receive_order = (order, number);
                for (time, n, id) in rows {
                    page.push(time, &format!("n={n}"), metadata[id].clone());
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

            let layout = TextLayout {
                write_stream: &|line, out| out.push_str(&Labels::from_pairs(line.stream_labels()).to_string()),
                write_labels: &|line, out| {
                    let labels = Labels::from_pairs(line.stream_labels().chain(line.metadata()).chain(line.parsed_labels()));
                    out.push_str(&format!("{} {labels} ", Labels::from_pairs(line.stream_labels())));
                },
                write_line: &|line, out| out.push_str(line),
            };
            let mut written = Vec::new();
            let mut start_ns = 1;
            while start_ns < 11 {
                let part = write_lines(&source, &expr, start_ns..11, target_bytes, &options, &layout).expect("lines");
                prop_assert!(part.end_ns > start_ns);
                for line in (0..part.count()).map(|position| part.line(position)) {
                    let text = String::from_utf8([line.prefix, line.rest].concat()).expect("a text");
                    let (stream, rest) = text.split_at(text.find('}').expect("a stream") + 1);
                    written.push(format!("{}{}", line.time_ns, rest.strip_prefix(stream).expect("its stream")));
                }
                start_ns = part.end_ns;
            }
            prop_assert_eq!(written, Vec::from_iter(expected.into_iter().map(|(_, line)| line)));
        }
    }
}
