//! Examines the parts that queries could not read, and remembers what is left of them.

use crate::error::QueryError;
use crate::object_cache::object_alias::new_alias;
use crate::object_cache::subrange_cache::SubrangeCache;
use crate::object_cache::subrange_cache::cached_object::CachedObject;
use block::SegmentReader;
use control::catalog::Catalog;
use integrity::{PartCondition, PartFinding, SalvagedObject};
use model::{TenantId, lock};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use telemetry::Exposition;
use tokio::time::Instant;

/// A part is examined again after one second for each of these bytes in its object, because it may have been restored.
const RECHECK_BYTES_PER_SECOND: u64 = 128 << 10;
pub const MIN_RECHECK_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub struct SalvagedPart {
    pub alias: String,
    /// `None` if no row can be read.
    pub reader: Option<Arc<SegmentReader>>,
    pub finding: PartFinding,
    recheck_at: Instant,
}

/// The name of an object in the bucket, and a tenant.
pub type StoredPartKey = (String, TenantId);

pub struct SalvagedParts {
    subranges: SubrangeCache,
    known: Mutex<BTreeMap<StoredPartKey, SalvagedPart>>,
    /// Locked during an examination, so that the panels of a dashboard cause only one.
    last_serial: Mutex<u64>,
}

impl SalvagedParts {
    pub fn new(subranges: SubrangeCache) -> SalvagedParts {
        SalvagedParts { subranges, known: Mutex::default(), last_serial: Mutex::default() }
    }

    pub fn get(&self, key: &StoredPartKey) -> Option<SalvagedPart> {
        lock(&self.known).get(key).cloned()
    }

    /// Returns `None` if the part has got another alias since.
    pub fn open_alias(&self, alias: &str) -> Option<Arc<SegmentReader>> {
        lock(&self.known).values().find(|part| part.alias == alias)?.reader.clone()
    }

    pub fn forget(&self, key: &StoredPartKey) {
        lock(&self.known).remove(key);
    }

    /// Reads a whole part from the store, unless another query has done so meanwhile. Returns `None` if the catalog does
    /// not list it. Blocks.
    pub fn examine(&self, catalog: &Catalog, key: &StoredPartKey) -> Result<Option<SalvagedPart>, QueryError> {
        let (name, tenant) = key;
        let mut listed = PartFinding::list_parts(catalog, name);
        listed.retain(|part| part.tenant == *tenant);
        if listed.is_empty() {
            return Ok(None);
        }
        let mut serial = lock(&self.last_serial);
        let before = self.get(key);
        if before.as_ref().is_some_and(|part| Instant::now() < part.recheck_at) {
            return Ok(before);
        }

        *serial += 1;
        let alias = new_alias(name, *serial);
        let object = CachedObject::open(&self.subranges, &alias, None, Arc::default());
        let examined = SalvagedObject::examine(object, listed, &builtin_signals::default_registry());
        let SalvagedObject { reader, mut findings } =
            examined.map_err(|error| QueryError::new(error.reason(), format!("segment {name}: {error}")))?;
        let Some(finding) = findings.pop() else { return Ok(None) };

        let pause = Duration::from_secs(catalog.object_bytes(name).unwrap_or(0) / RECHECK_BYTES_PER_SECOND);
        let recheck_at = Instant::now() + pause.max(MIN_RECHECK_INTERVAL);
        let part = match before.filter(|before| before.finding == finding) {
            // Running queries and the caches have the old alias.
            Some(before) => SalvagedPart { recheck_at, ..before },
            None => {
                tracing::error!(%tenant, %finding, "an object that a query could not read was examined");
                let reader = reader.filter(|reader| reader.directory().part(tenant).is_some()).map(Arc::new);
                SalvagedPart { alias, reader, finding, recheck_at }
            }
        };
        lock(&self.known).insert(key.clone(), part.clone());
        Ok(Some(part))
    }

    /// Forgets the parts that need no further examination, and returns the one that has waited longest for it.
    pub fn next_recheck(&self, catalog: &Catalog) -> Option<StoredPartKey> {
        let is_due = |part: &SalvagedPart| part.recheck_at <= Instant::now();
        let is_settled = |part: &SalvagedPart| is_due(part) && part.finding.condition == PartCondition::Intact;
        let mut known = lock(&self.known);
        known.retain(|(name, _), part| catalog.contains(name) && !is_settled(part));
        known
            .iter()
            .filter(|(_, part)| is_due(part))
            .min_by_key(|(_, part)| part.recheck_at)
            .map(|(key, _)| key.clone())
    }

    /// The names of the objects that lack rows.
    pub fn list_losses(&self) -> Vec<String> {
        let known = lock(&self.known);
        known
            .iter()
            .filter(|(_, part)| part.finding.condition.lacks_rows())
            .map(|((name, _), _)| name.clone())
            .collect()
    }

    pub fn is_empty(&self) -> bool {
        lock(&self.known).is_empty()
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        // For a moment, a loss marker and the one that has replaced it may both be known.
        let known = lock(&self.known);
        let findings = known.values().map(|part| ((&part.finding.object, &part.finding.tenant), &part.finding));
        integrity::write_damage_metric(findings.collect::<BTreeMap<_, _>>().into_values(), "querier", out);
    }
}
