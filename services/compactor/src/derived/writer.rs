//! Writes a derived object to a temporary file, and uploads it. An interruption leaves only an unreferenced object.

use super::job::{DerivedJob, DerivedScope};
use crate::buffered_object::BufferedObject;
use crate::error::CompactorError;
use crate::lease::HeldLease;
use crate::merger::BlockMerger;
use block::{ObjectSource, PartSections, SegmentReader};
use control::catalog::{Catalog, DerivedEntry, ObjectName};
use model::Reason;
use node::{ComputePools, WorkKind};
use objects::UploadBody;
use signals::{DerivedInput, SignalError};
use std::cell::Cell;
use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Instant;
use xxhash_rust::xxh3::Xxh3;

const WRITE_BUFFER_BYTES: usize = 256 << 10;
/// A build has one source open. It runs beside a merge, so it reads in pieces as small as those of a merge of so many.
const EQUIVALENT_MERGE_INPUTS: usize = 16;

/// Returns the entry of the uploaded object. `catalog` is the one that the job was planned with.
pub async fn write_object(
    merger: &BlockMerger,
    catalog: &Catalog,
    job: &DerivedJob,
    lease: &HeldLease,
) -> Result<DerivedEntry, CompactorError> {
    let DerivedScope { tenant, signal, kind } = &job.scope;
    let name = ObjectName::derived(tenant, *signal, kind.profile().name, lease.epoch).to_string();
    let open_source =
        |name: &String| BufferedObject::new(merger.store.object(name), catalog.object_bytes(name).unwrap_or(0));
    let sources = job.sources.iter().map(open_source).collect();
    let inputs = open_inputs(merger, job);

    let caller = Arc::new(());
    let task = DerivedTask {
        scope: job.scope.clone(),
        ancestors: job.ancestors.iter().map(|entry| Arc::new(merger.store.object(&entry.name)) as _).collect(),
        scratch: merger.scratch.clone(),
        max_whole_bytes: merger.settings.max_whole_read_bytes(EQUIVALENT_MERGE_INPUTS),
        compute: merger.compute.clone(),
        caller: Arc::downgrade(&caller),
        step_start: Cell::default(),
    };
    let written = merger.compute.run(WorkKind::DerivedObjects, move || task.run(sources, &inputs)).await;
    let (body, checksum) = written.map_err(|source| CompactorError::Derive { name: name.clone(), source })?;

    let entry = job.to_entry(catalog, name, body.size_bytes() as u64, checksum);
    lease.check_valid()?;
    merger.store.put_body(&entry.name, body).await?;
    Ok(entry)
}

fn open_inputs(merger: &BlockMerger, job: &DerivedJob) -> Vec<DerivedInput> {
    let positions: HashMap<&String, u32> = job.sources.iter().zip(0..).collect();
    let open = |input: &Arc<DerivedEntry>| DerivedInput {
        object: Arc::new(merger.store.object(&input.name)),
        positions: input.sources.iter().map(|source| positions.get(source).copied()).collect(),
    };
    job.inputs.iter().map(open).collect()
}

/// The blocking part of a job.
struct DerivedTask {
    scope: DerivedScope,
    ancestors: Vec<Arc<dyn ObjectSource>>,
    scratch: PathBuf,
    max_whole_bytes: u64,
    compute: ComputePools,
    /// Dropped when the lease is lost or the process stops.
    caller: Weak<()>,
    step_start: Cell<Option<Instant>>,
}

impl DerivedTask {
    /// Returns the bytes of the object and their checksum.
    fn run(&self, sources: Vec<BufferedObject>, inputs: &[DerivedInput]) -> Result<(UploadBody, u64), SignalError> {
        std::fs::create_dir_all(&self.scratch)?;
        let file = HashedFile { task: self, file: tempfile::tempfile_in(&self.scratch)?, len: 0, hasher: Xxh3::new() };
        let mut out = BufWriter::with_capacity(WRITE_BUFFER_BYTES, file);
        if inputs.is_empty() {
            let mut parts = sources.into_iter().map(|source| self.open_part(source));
            self.scope.kind.build(&mut parts, &self.ancestors, &self.scratch, &mut out)?;
        } else {
            self.scope.kind.merge(inputs, &self.scratch, &mut out)?;
        }

        let HashedFile { file, len, hasher, .. } = out.into_inner().map_err(io::Error::from)?;
        Ok((UploadBody::File(Arc::new(file), len), hasher.digest()))
    }

    fn open_part(&self, source: BufferedObject) -> Result<Arc<dyn PartSections>, SignalError> {
        self.end_step()?;
        let reader = SegmentReader::open(source)?;
        let sections = match self.scope.kind.profile().reads_whole_sources {
            true => reader.load_sections(&self.scope.tenant, self.max_whole_bytes, &self.scratch)?,
            false => reader.tenant_sections(&self.scope.tenant),
        };
        sections.ok_or_else(|| SignalError::new(Reason::Internal, "a source has no rows of the tenant"))
    }

    /// Gives way to flushes, and fails if the job is no longer wanted.
    fn end_step(&self) -> io::Result<()> {
        if let Some(start) = self.step_start.get() {
            self.compute.give_way_to_flushes(start.elapsed());
        }
        self.step_start.set(Some(Instant::now()));
        self.caller.upgrade().map(drop).ok_or_else(|| io::Error::other("the job was stopped"))
    }
}

struct HashedFile<'a> {
    task: &'a DerivedTask,
    file: File,
    len: usize,
    hasher: Xxh3,
}

impl Write for HashedFile<'_> {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        self.task.end_step()?;
        self.file.write_all(data)?;
        self.hasher.update(data);
        self.len += data.len();
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
