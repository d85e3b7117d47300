//! Sorts any number of postings. Those that exceed its memory wait in *runs*, which are indexes in temporary files.

use super::error::PeriodIndexError;
use super::frames::Posting;
use super::merge::{PostingCursor, merge_postings};
use super::reader::PeriodIndex;
use super::writer::PeriodIndexWriter;
use std::fs::File;
use std::io::Write;
use std::path::Path;

/// 32 MiB.
const RUN_POSTINGS: usize = 1 << 21;
const MIN_RUN_POSTINGS: usize = 1 << 18;
/// This many runs are merged into one, which bounds the open files.
const MAX_RUNS: usize = 128;

pub struct PeriodIndexBuilder<'s> {
    scratch: &'s Path,
    pub(super) run_postings: usize,
    source_groups: Vec<usize>,
    /// The number of the first row group of the last source.
    first_group: usize,
    postings: Vec<Posting>,
    runs: Vec<PeriodIndex<'static>>,
}

impl<'s> PeriodIndexBuilder<'s> {
    /// `scratch` is an existing folder for unnamed temporary files.
    pub fn new(scratch: &'s Path) -> PeriodIndexBuilder<'s> {
        PeriodIndexBuilder {
            scratch,
            run_postings: RUN_POSTINGS,
            source_groups: Vec::new(),
            first_group: 0,
            postings: Vec::new(),
            runs: Vec::new(),
        }
    }

    /// Sorts in about this many bytes, if that is less than by default.
    pub fn with_memory(self, bytes: usize) -> PeriodIndexBuilder<'s> {
        PeriodIndexBuilder {
            run_postings: (bytes / size_of::<Posting>()).clamp(MIN_RUN_POSTINGS, RUN_POSTINGS),
            ..self
        }
    }

    /// Begins the next source, which has this many row groups.
    pub fn begin_source(&mut self, groups: usize) {
        self.first_group += self.source_groups.last().unwrap_or(&0);
        self.source_groups.push(groups);
    }

    /// Adds a key to a row group of the current source.
    #[inline]
    pub fn add(&mut self, key: u64, group: usize) -> Result<(), PeriodIndexError> {
        self.postings.push(Posting { key, group: (self.first_group + group) as u32 });
        if self.postings.len() == self.run_postings { self.spill_postings() } else { Ok(()) }
    }

    pub fn finish(mut self, out: &mut dyn Write) -> Result<(), PeriodIndexError> {
        if self.runs.is_empty() {
            return self.write_postings(out);
        }
        self.spill_postings()?;
        self.postings = Vec::new();
        self.merge_runs(out)
    }

    fn spill_postings(&mut self) -> Result<(), PeriodIndexError> {
        if self.runs.len() == MAX_RUNS {
            let mut file = tempfile::tempfile_in(self.scratch)?;
            self.merge_runs(&mut file)?;
            self.runs = vec![open_run(file)?];
        }
        let mut file = tempfile::tempfile_in(self.scratch)?;
        self.write_postings(&mut file)?;
        self.runs.push(open_run(file)?);
        Ok(())
    }

    fn write_postings(&mut self, out: &mut dyn Write) -> Result<(), PeriodIndexError> {
        self.postings.sort_unstable_by_key(|posting| u128::from(posting.key) << 64 | u128::from(posting.group));
        let mut writer = PeriodIndexWriter::new(out)?;
        self.postings.drain(..).try_for_each(|posting| writer.add(posting))?;
        writer.finish(&self.source_groups)
    }

    fn merge_runs(&self, out: &mut dyn Write) -> Result<(), PeriodIndexError> {
        let cursors =
            self.runs.iter().map(|run| PostingCursor::new(run, (0..run.group_count() as u32).map(Some).collect()));
        merge_postings(cursors.collect(), &self.source_groups, out)
    }
}

fn open_run(file: File) -> Result<PeriodIndex<'static>, PeriodIndexError> {
    PeriodIndex::open(file.metadata()?.len(), move |range| Ok(objects::read_at(&file, range)?.into()))
}
