//! Reads the parts of segments and blocks for one count. All of this blocks.

use crate::error::CompactorError;
use crate::repeats::ChunkCache;
use block::{BlockError, ObjectSource, SegmentReader};
use control::catalog::counts::CountSource;
use control::catalog::usage::DuplicateUsage;
use control::catalog::{Catalog, SegmentEntry};
use logs::repeats::{ComparedPart, RunReadError, settle_parts};
use logs::{LogPartReader, LogStoreError};
use model::{ByteSize, TenantId, TimeRange};
use objects::ObjectStorage;
use signals::{RegisteredSignal, RowKeySource, RowKeyVisitor, SignalError, count_active_series, count_copies};
use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// The parts of small tenants lie side by side, so a few cached chunks spare each of them its own requests.
const CACHE_SIZE: ByteSize = ByteSize(4 << 20);

pub(super) struct StoredRows {
    signal: Arc<dyn RegisteredSignal>,
    store: ObjectStorage,
    max_list_bytes: usize,
    row_group: ByteSize,
    chunks: ChunkCache,
    /// Those of several tenants, whose directories can be large.
    segments: RefCell<HashMap<String, Arc<SegmentReader>>>,
    unreadable: RefCell<BTreeSet<String>>,
}

struct StoredKeySource<'a> {
    rows: &'a StoredRows,
    part: CountSource<'a>,
}

impl StoredRows {
    pub fn new(
        signal: Arc<dyn RegisteredSignal>,
        store: ObjectStorage,
        max_list_bytes: usize,
        row_group: ByteSize,
    ) -> StoredRows {
        StoredRows {
            signal,
            store,
            max_list_bytes,
            row_group,
            chunks: ChunkCache::new(CACHE_SIZE),
            segments: RefCell::default(),
            unreadable: RefCell::default(),
        }
    }

    /// Returns the objects that are damaged or lost. The counts lack some or all of their rows.
    pub fn into_unreadable(self) -> BTreeSet<String> {
        self.unreadable.into_inner()
    }

    /// Reads only the `times` of each part.
    pub fn count_active_series(&self, parts: &[CountSource<'_>], window: i64) -> Result<u64, CompactorError> {
        count_active_series(&self.list_key_sources(parts), window, self.max_list_bytes)
    }

    /// Leaves out the tenants without copies.
    pub fn count_copies(
        &self,
        catalog: &Catalog,
        segment: &SegmentEntry,
    ) -> Result<Vec<(TenantId, DuplicateUsage)>, CompactorError> {
        let mut found = Vec::new();
        if self.signal.profile().visits_rows {
            for part in catalog.sources_in(&segment.name).into_iter().filter(|part| part.rows > 0) {
                let earlier = self.list_key_sources(&catalog.earlier_parts(&part));
                let rows = count_copies(&self.list_key_sources(&[part]), &earlier, self.max_list_bytes)?;
                found.push((part.tenant.clone(), catalog.estimate_copies(&part, rows)));
            }
        }
        for part in catalog.lines_in(&segment.name).filter(|part| part.rows > 0) {
            found.push((part.tenant.clone(), self.count_repeated_lines(catalog, &part)?));
        }
        found.retain(|(_, copies)| copies.rows > 0);
        Ok(found)
    }

    fn list_key_sources<'a>(&'a self, parts: &[CountSource<'a>]) -> Vec<StoredKeySource<'a>> {
        parts.iter().map(|part| StoredKeySource { rows: self, part: *part }).collect()
    }

    fn count_repeated_lines<'a>(
        &self,
        catalog: &'a Catalog,
        part: &CountSource<'a>,
    ) -> Result<DuplicateUsage, CompactorError> {
        if let Some(recorded) = catalog.repeats(part.tenant, part.name) {
            return Ok(recorded.usage());
        }

        let mut earlier = catalog.earlier_parts(part);
        loop {
            let error = match self.compare_lines(part, &earlier) {
                Ok(copies) => return Ok(copies),
                Err(error) => error,
            };
            let name = error.object.clone();
            self.skip_unreadable(part.tenant, &name, error.into())?;
            let Some(position) = earlier.iter().position(|other| other.name == name) else {
                return Ok(DuplicateUsage::default());
            };
            earlier.remove(position);
        }
    }

    fn compare_lines(
        &self,
        part: &CountSource<'_>,
        earlier: &[CountSource<'_>],
    ) -> Result<DuplicateUsage, RunReadError> {
        let mut parts = Vec::new();
        for other in earlier {
            parts.push(ComparedPart { name: other.name.to_owned(), times: other.times, is_wanted: false });
        }
        parts.push(ComparedPart { name: part.name.to_owned(), times: part.times, is_wanted: true });

        let open = |name: &str| self.open_lines(name, part.tenant);
        let positions = settle_parts(&parts, self.row_group, &open)?.pop().unwrap_or_default();
        let rows = positions.iter().map(|range| range.end - range.start).sum();
        if rows == 0 {
            return Ok(DuplicateUsage::default());
        }
        let measured = open(part.name).and_then(|reader| reader.without_repeats(positions).measure_repeats());
        let raw_bytes = measured.map_err(|source| RunReadError { object: part.name.to_owned(), source })?;
        Ok(DuplicateUsage { rows, raw_bytes })
    }

    fn open_lines(&self, name: &str, tenant: &TenantId) -> Result<LogPartReader, LogStoreError> {
        let sections = self.open_object(name)?.tenant_sections(tenant);
        LogPartReader::open(sections.ok_or(LogStoreError::Corrupt { why: "it has no rows of the tenant" })?)
    }

    fn open_object(&self, name: &str) -> Result<Arc<SegmentReader>, BlockError> {
        if let Some(segment) = self.segments.borrow().get(name) {
            return Ok(segment.clone());
        }

        // With the size in the catalog, a truncated object would fail like a store that is away.
        let object = self.store.object(name);
        let size_bytes = ObjectSource::size(&object)?;
        let reader = Arc::new(SegmentReader::open(self.chunks.open(object, size_bytes))?);
        if reader.directory().parts.len() > 1 {
            self.segments.borrow_mut().insert(name.to_owned(), reader.clone());
        }
        Ok(reader)
    }

    /// Fails only if a retry may succeed. An unreadable object must not stop merges, or the counts of other objects.
    fn skip_unreadable(&self, tenant: &TenantId, name: &str, error: CompactorError) -> Result<(), CompactorError> {
        if error.is_transient() {
            return Err(error);
        }
        if self.unreadable.borrow_mut().insert(name.to_owned()) {
            tracing::warn!(%tenant, %error, "usage is counted without an object");
        }
        Ok(())
    }
}

impl StoredKeySource<'_> {
    fn read_rows(&self, range: TimeRange, visit: RowKeyVisitor<'_>) -> Result<(), SignalError> {
        let object = self.rows.open_object(self.part.name)?;
        let Some(sections) = object.tenant_sections(self.part.tenant) else { return Ok(()) };
        self.rows.signal.visit_rows(sections, range, visit)
    }
}

impl RowKeySource for StoredKeySource<'_> {
    type Error = CompactorError;

    fn times(&self) -> TimeRange {
        self.part.times
    }

    fn may_repeat_itself(&self) -> bool {
        self.rows.signal.profile().repeats_within_part
    }

    fn visit_rows(&self, range: TimeRange, visit: RowKeyVisitor<'_>) -> Result<(), CompactorError> {
        let CountSource { tenant, name, times, .. } = self.part;
        let Err(source) = self.read_rows(range.intersect(times), visit) else { return Ok(()) };
        self.rows.skip_unreadable(tenant, name, CompactorError::Usage { name: name.to_owned(), source })
    }
}
