//! One derived object to write.

use control::catalog::{Catalog, CompactionLease, DerivedEntry};
use model::{Signal, TenantId, TimeRange};
use signals::DerivedKind;
use std::sync::Arc;

/// A merge of so many sources of a prompt kind takes a few seconds.
const MAX_SHORT_MERGE_SOURCES: usize = 32;

/// A compactor runs one job of each length at a time, so that new sources do not wait for minutes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobLength {
    /// Builds and small merges of prompt kinds.
    Short,
    Long,
}

/// A tenant's derived objects of one kind.
#[derive(Clone)]
pub struct DerivedScope {
    pub tenant: TenantId,
    pub signal: Signal,
    pub kind: Arc<dyn DerivedKind>,
}

impl DerivedScope {
    pub fn lease_input(&self, object: &str) -> String {
        CompactionLease::derived_input(&self.tenant, self.kind.profile().name, object)
    }
}

/// Returns the object of a [`DerivedScope::lease_input`].
pub fn leased_object(input: &str) -> &str {
    input.rsplit(':').next().unwrap_or(input)
}

pub struct DerivedJob {
    pub scope: DerivedScope,
    /// The derived objects that it replaces. Without any, it is built from its sources.
    pub inputs: Vec<Arc<DerivedEntry>>,
    /// The sources of the new object.
    pub sources: Vec<String>,
    /// The objects from which a build may inherit. It neither leases nor replaces them.
    pub ancestors: Vec<Arc<DerivedEntry>>,
}

impl DerivedJob {
    /// Leaves out the sources that have left the catalog.
    pub fn merge(scope: &DerivedScope, catalog: &Catalog, inputs: &[&Arc<DerivedEntry>]) -> DerivedJob {
        let mut inputs: Vec<_> = inputs.iter().map(|input| Arc::clone(input)).collect();
        inputs.sort_by_key(|input| input.max);
        let sources = inputs.iter().flat_map(|input| &input.sources).filter(|name| catalog.contains(name));
        DerivedJob { scope: scope.clone(), sources: sources.cloned().collect(), inputs, ancestors: Vec::new() }
    }

    pub fn length(&self) -> JobLength {
        let is_small = self.inputs.is_empty() || self.sources.len() <= MAX_SHORT_MERGE_SOURCES;
        if is_small && self.scope.kind.profile().is_prompt { JobLength::Short } else { JobLength::Long }
    }

    pub fn input_names(&self) -> Vec<String> {
        self.inputs.iter().map(|input| input.name.clone()).collect()
    }

    /// Stands for the objects that it reads.
    pub fn lease_inputs(&self) -> Vec<String> {
        let objects = if self.inputs.is_empty() { self.sources.clone() } else { self.input_names() };
        objects.iter().map(|object| self.scope.lease_input(object)).collect()
    }

    /// Returns the entry of the new object. `catalog` is the one that the job was planned with.
    pub fn to_entry(&self, catalog: &Catalog, name: String, bytes: u64, checksum: u64) -> DerivedEntry {
        let DerivedScope { tenant, signal, kind } = self.scope.clone();
        let times_of = |source: &String| match catalog.block(source) {
            Some(block) => Some(TimeRange::new(block.min, block.max)),
            None => catalog.segment(source)?.tenant(&tenant).map(|part| TimeRange::new(part.min, part.max)),
        };
        let TimeRange { min, max } = self.sources.iter().filter_map(times_of).fold(TimeRange::EMPTY, TimeRange::union);

        let highest = self.inputs.iter().map(|input| input.level).max().unwrap_or(0);
        let level = highest.saturating_add(u8::from(self.inputs.len() > 1));
        let kind = kind.profile().name.to_owned();
        DerivedEntry { name, tenant, signal, kind, level, bytes, checksum, min, max, sources: self.sources.clone() }
    }
}
