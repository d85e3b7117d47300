//! Period indexes as a kind of derived objects. Those of logs and traces differ only in their keys.

use crate::deleted_rows::select_by_text;
use crate::error::BuiltinSignalError;
use block::period_index::{PERIOD_INDEX_KIND, PeriodIndex, PeriodIndexBuilder, PeriodIndexError, merge_indexes};
use block::{ObjectSource, PartSections};
use control::deletes::DeleteRequest;
use logs::LogPartReader;
use model::ByteSize;
use signals::{DerivedAncestors, DerivedInput, DerivedKind, DerivedProfile, DerivedSources, SignalError};
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use traces::TracePartReader;

/// A lookup costs the same in an index of any size, so they are as large as derived objects can be.
const MAX_INDEX_BYTES: u64 = 4 << 30;

/// Each has the memory in which its keys are sorted.
pub enum PeriodIndexKind {
    Logs(ByteSize),
    Traces(ByteSize),
}

impl DerivedKind for PeriodIndexKind {
    fn profile(&self) -> DerivedProfile {
        let is_logs = matches!(self, PeriodIndexKind::Logs(_));
        DerivedProfile {
            name: if is_logs { logs::LOG_INDEX_KIND } else { PERIOD_INDEX_KIND },
            replaces: if is_logs { &logs::REPLACED_LOG_INDEX_KINDS } else { &[] },
            reads_whole_sources: is_logs,
            is_prompt: false,
            can_inherit: is_logs,
            max_bytes: MAX_INDEX_BYTES,
        }
    }

    fn build(
        &self,
        sources: DerivedSources<'_>,
        ancestors: DerivedAncestors<'_>,
        scratch: &Path,
        out: &mut dyn Write,
    ) -> Result<(), SignalError> {
        let (PeriodIndexKind::Logs(memory) | PeriodIndexKind::Traces(memory)) = self;
        let mut builder = PeriodIndexBuilder::new(scratch).with_memory(memory.as_usize());
        if let PeriodIndexKind::Logs(_) = self {
            for ancestor in ancestors {
                let index = open_index(&**ancestor).map_err(BuiltinSignalError::from)?;
                builder.add_ancestor(index, &logs::FINGERPRINT_KEYS).map_err(BuiltinSignalError::from)?;
            }
        }
        for part in sources {
            match self {
                PeriodIndexKind::Logs(_) => add_logs(&mut builder, part?)?,
                PeriodIndexKind::Traces(_) => add_traces(&mut builder, part?)?,
            }
        }
        Ok(builder.finish(out).map_err(BuiltinSignalError::from)?)
    }

    fn merge(&self, inputs: &[DerivedInput], _: &Path, out: &mut dyn Write) -> Result<(), SignalError> {
        let opened: Result<Vec<_>, _> = inputs.iter().map(open_input).collect();
        Ok(opened.and_then(|inputs| merge_indexes(&inputs, out)).map_err(BuiltinSignalError::from)?)
    }

    fn find_unaffected(
        &self,
        object: &dyn ObjectSource,
        source_count: usize,
        request: &DeleteRequest,
    ) -> Result<Vec<usize>, SignalError> {
        let query = match self {
            PeriodIndexKind::Logs(_) => logs::period_query(&select_by_text(request)?),
            PeriodIndexKind::Traces(_) => None,
        };
        let Some(query) = query else { return Ok(Vec::new()) };

        let found = open_index(object).and_then(|index| index.find_groups(&query, &vec![true; source_count]));
        let groups = found.map_err(BuiltinSignalError::from)?;
        Ok((0..source_count).filter(|source| !groups[*source].contains(&true)).collect())
    }
}

fn add_logs(builder: &mut PeriodIndexBuilder<'_>, part: Arc<dyn PartSections>) -> Result<(), BuiltinSignalError> {
    let reader = LogPartReader::open(part)?;
    let groups = reader.group_row_counts().count();
    builder.begin_source(groups);
    for group in 0..groups {
        let fingerprint = reader.group_fingerprint(group)?;
        if fingerprint.is_some_and(|fingerprint| builder.inherit_keys(group, fingerprint)) {
            continue;
        }

        let mut keys = reader.period_keys(group)?;
        if let Some(fingerprint) = fingerprint {
            keys.insert(keys.partition_point(|key| *key < fingerprint), fingerprint);
        }
        builder.add_keys(group, keys)?;
    }
    Ok(())
}

fn add_traces(builder: &mut PeriodIndexBuilder<'_>, part: Arc<dyn PartSections>) -> Result<(), BuiltinSignalError> {
    // The part's own index finds the row groups, so all count as one. That makes each id smaller.
    builder.begin_source(1);
    let traces = TracePartReader::open(part)?.trace_index()?;
    Ok(builder.add_keys(0, traces.entries().map(|(hash, _)| hash).collect())?)
}

fn open_input(input: &DerivedInput) -> Result<(PeriodIndex<'_>, Vec<bool>), PeriodIndexError> {
    let index = open_index(&*input.object)?;
    Ok((index, input.positions.iter().map(Option::is_some).collect()))
}

fn open_index(object: &dyn ObjectSource) -> Result<PeriodIndex<'_>, PeriodIndexError> {
    PeriodIndex::open(object.size()?, move |range| Ok(object.read(range)?))
}
