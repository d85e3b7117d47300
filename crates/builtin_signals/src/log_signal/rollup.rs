//! Rollups of logs as a kind of derived objects.

use crate::error::BuiltinSignalError;
use block::BlockError;
use bytes::Bytes;
use logs::{LogPartReader, LogStoreError};
use signals::{DerivedAncestors, DerivedInput, DerivedKind, DerivedProfile, DerivedSources, SignalError};
use std::io::Write;
use std::ops::Range;
use std::path::Path;
use stored_logs::rollup::{
    FrameLimit, REPLACED_ROLLUP_KINDS, ROLLUP_KIND, RollupDirectory, RollupSection, RollupSource, RollupWriter,
};

const MAX_ROLLUP_BYTES: u64 = 2 << 30;
/// A merge reads at least this much of a section at a time.
const READ_BYTES: u64 = 2 << 20;

pub struct RollupKind(pub FrameLimit);

impl DerivedKind for RollupKind {
    fn profile(&self) -> DerivedProfile {
        DerivedProfile {
            name: ROLLUP_KIND,
            replaces: &REPLACED_ROLLUP_KINDS,
            reads_whole_sources: true,
            is_prompt: true,
            can_inherit: false,
            max_bytes: MAX_ROLLUP_BYTES,
        }
    }

    fn build(
        &self,
        sources: DerivedSources<'_>,
        _: DerivedAncestors<'_>,
        _: &Path,
        out: &mut dyn Write,
    ) -> Result<(), SignalError> {
        let mut writer = RollupWriter::new(self.0);
        for part in sources {
            let source = LogPartReader::open(part?).and_then(|reader| RollupSource::compute_within(&reader, self.0));
            write_bytes(source.and_then(|source| writer.add_source(source)), out)?;
        }
        write_bytes(writer.finish(), out)
    }

    fn merge(&self, inputs: &[DerivedInput], _: &Path, out: &mut dyn Write) -> Result<(), SignalError> {
        let mut writer = RollupWriter::new(self.0);
        inputs.iter().try_for_each(|input| copy_sources(input, &mut writer, out))?;
        write_bytes(writer.finish(), out)
    }
}

fn copy_sources(input: &DerivedInput, writer: &mut RollupWriter, out: &mut dyn Write) -> Result<(), SignalError> {
    let size = input.object.size().map_err(BlockError::from)?;
    let read = |range: Range<u64>| input.object.read(range).map_err(|error| LogStoreError::Block(error.into()));
    let directory = RollupDirectory::read(size, input.positions.len(), read).map_err(BuiltinSignalError::from)?;

    // For each section, the offset and the bytes of the last read.
    let mut buffers = RollupSection::ALL.map(|_| (0u64, Bytes::new()));
    for (span, _) in directory.sources.iter().zip(&input.positions).filter(|(_, position)| position.is_some()) {
        let source = RollupSource::copy(span, |section, range| {
            let (offset, bytes) = &mut buffers[section.position()];
            if range.start < *offset || range.end > *offset + bytes.len() as u64 {
                *bytes = read(range.start..range.end.max(size.min(range.start + READ_BYTES)))?;
                *offset = range.start;
            }
            let frame = bytes.get((range.start - *offset) as usize..(range.end - *offset) as usize);
            Ok(frame.unwrap_or_default().to_vec())
        });
        write_bytes(source.and_then(|source| writer.add_source(source)), out)?;
    }
    Ok(())
}

fn write_bytes(bytes: Result<Vec<u8>, LogStoreError>, out: &mut dyn Write) -> Result<(), SignalError> {
    Ok(out.write_all(&bytes.map_err(BuiltinSignalError::from)?)?)
}
