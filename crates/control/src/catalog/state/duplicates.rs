//! Takes rows that were sent twice out of their tenant's usage.
//!
//! A row is a *copy* if an earlier object or row group has it too. Each row is counted with exactly one segment, so each
//! segment is *checked* for copies once, before its merge. What happens to the rows afterwards does not matter.

use super::Catalog;
use crate::catalog::command::CatalogReply;
use crate::catalog::counts::CountSource;
use crate::catalog::entry::SegmentEntry;
use crate::catalog::usage::DuplicateUsage;
use model::{Signal, TenantId};
use std::collections::HashMap;
use std::sync::Arc;

impl Catalog {
    /// Returns the segments whose copies still count as use.
    pub fn unchecked_segments(&self) -> impl Iterator<Item = &Arc<SegmentEntry>> {
        self.segments().filter(|segment| self.is_unchecked(segment))
    }

    pub fn is_unchecked(&self, segment: &SegmentEntry) -> bool {
        // All parts of a segment are checked together.
        segment.tenants.first().is_some_and(|part| self.intake.is_unchecked(segment, &part.tenant))
    }

    /// Returns a tenant's parts of the [`Self::unchecked_segments`].
    pub fn unchecked_parts<'a>(&'a self, tenant: &'a TenantId, signal: Signal) -> Vec<CountSource<'a>> {
        let is_unchecked = |name| self.segment(name).is_some_and(|segment| self.is_unchecked(segment));
        self.count_sources(tenant, signal).filter(|part| is_unchecked(part.name)).collect()
    }

    /// Returns the other parts whose rows this one may repeat, the earliest first. Loss markers are left out.
    pub fn earlier_parts<'a>(&'a self, part: &CountSource<'a>) -> Vec<CountSource<'a>> {
        let mut earlier = Vec::from_iter(self.count_sources(part.tenant, part.signal));
        earlier.retain(|other| other.rows > 0 && other.name != part.name && other.may_have_first_copies(part));
        earlier.sort_by_key(|other| (other.arrival, other.name));
        earlier
    }

    /// Returns the usage of some copies in a part of a segment. Spans share the bytes of their resources, so a copy has
    /// no size of its own.
    pub fn estimate_copies(&self, part: &CountSource<'_>, rows: u64) -> DuplicateUsage {
        let part_bytes = |segment: &Arc<SegmentEntry>| Some(segment.raw_bytes_of(segment.tenant(part.tenant)?));
        DuplicateUsage::with_average_size(rows, part.rows, self.segment(part.name).and_then(part_bytes).unwrap_or(0))
    }

    pub(super) fn record_copies(&mut self, name: &str, copies: &[(TenantId, DuplicateUsage)]) -> CatalogReply {
        let Some(segment) = self.segment(name).filter(|segment| self.is_unchecked(segment)).cloned() else {
            return CatalogReply::Done { version: self.version };
        };

        let copies: HashMap<_, _> = copies.iter().map(|(tenant, own)| (tenant, *own)).collect();
        for part in &segment.tenants {
            self.intake.record_copies(&segment, &part.tenant, copies.get(&part.tenant).copied().unwrap_or_default());
        }
        self.increment_version()
    }
}

#[cfg(test)]
mod tests;
