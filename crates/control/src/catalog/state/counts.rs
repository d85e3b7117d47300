//! Keeps exact counts in step with the objects that they count.

mod losses;

use super::Catalog;
use crate::catalog::command::CatalogReply;
use crate::catalog::counts::{
    CountChange, CountCommand, CountProgress, CountSource, IncompleteCause, TenantCounts, arrival, changes_counts,
};
use crate::catalog::entry::{BlockEntry, SegmentEntry, TenantEntry};
use crate::catalog::gap::CatalogGap;
use crate::deletes::{DeleteRequest, DeleteRequests};
use crate::state::FeatureVersion;
use crate::state::collections::set_in_map;
use model::{Signal, TenantId, TimeRange};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// The JSON of a typical definition with its progress.
const COUNT_JSON_BYTES: usize = 1000;
const MAX_ENDED_COUNTS: usize = 20;

impl Catalog {
    pub fn all_counts(&self) -> impl Iterator<Item = (&TenantId, &Arc<TenantCounts>)> {
        self.counts.iter()
    }

    pub fn tenant_counts(&self, tenant: &TenantId) -> Option<&Arc<TenantCounts>> {
        self.counts.get(tenant)
    }

    pub fn count_progress(&self, tenant: &TenantId, name: &str) -> Option<&CountProgress> {
        self.counts.get(tenant)?.progress.get(name)
    }

    /// A tenant's segments and blocks that have rows, except those with counts.
    pub fn count_sources<'a>(&'a self, tenant: &'a TenantId, signal: Signal) -> impl Iterator<Item = CountSource<'a>> {
        let segments = self.segments().filter(move |segment| segment.shard.signal == signal);
        let segments = segments.filter_map(|segment| Some(segment_source(segment, segment.tenant(tenant)?)));
        let blocks = self.tenant_blocks(tenant, signal).iter().filter(|block| block.counts.is_none());
        segments.chain(blocks.map(|block| block_source(block))).filter(|source| !source.times.is_empty())
    }

    /// The blocks of a count, including damaged ones and loss markers.
    pub fn count_blocks<'a>(&'a self, tenant: &TenantId, name: &'a str) -> impl Iterator<Item = &'a Arc<BlockEntry>> {
        let all = self.tenant_blocks(tenant, Signal::Metrics).iter();
        all.filter(move |block| block.counts.as_ref().is_some_and(|cell| cell.count == name))
    }

    /// The time of a tenant's oldest line that some count lacks.
    pub fn oldest_uncounted_line(&self, tenant: &TenantId) -> Option<i64> {
        let cursor = self.line_counts(tenant).map(|progress| progress.cursor).min()?;
        let uncounted = self.count_sources(tenant, Signal::Logs).filter(|source| source.arrival >= cursor);
        uncounted.map(|source| source.times.min).min()
    }

    /// Whether the rows of a request must stay, because a count has not subtracted them.
    pub fn waits_for_counts(&self, tenant: &TenantId, request: &DeleteRequest) -> bool {
        changes_counts(request) && self.line_counts(tenant).any(|progress| !progress.has_subtracted(request.version))
    }

    /// Whether counting rests, because all rows of the tenant are being deleted.
    pub fn is_counting_paused(&self, tenant: &TenantId) -> bool {
        self.deletes.tenant_requests(tenant).iter().any(|request| request.is_open() && request.is_whole_tenant())
    }

    /// Returns how many objects at the start of a list can be merged without mixing counted and uncounted lines.
    pub fn evenly_counted_prefix(&self, names: &[&str]) -> usize {
        let mut first_sources = HashMap::new();
        for (position, name) in names.iter().enumerate() {
            for source in self.lines_in(name) {
                let first = first_sources.entry(source.tenant).or_insert(source);
                if self.line_counts(source.tenant).any(|own| own.has_counted(first) != own.has_counted(&source)) {
                    return position;
                }
            }
        }
        names.len()
    }

    /// Whether a merge that leaves out the rows of some requests keeps all counts exact.
    pub(super) fn counts_allow_merge(&self, inputs: &[String], without: &[(TenantId, u64)]) -> bool {
        let is_waiting = |(tenant, version): &(TenantId, u64)| {
            self.find_request(tenant, *version).is_some_and(|request| self.waits_for_counts(tenant, request))
        };
        let names = Vec::from_iter(inputs.iter().map(String::as_str));
        self.evenly_counted_prefix(&names) == names.len() && !without.iter().any(is_waiting)
    }

    /// Gives merged blocks what counts need to know of their inputs.
    pub(super) fn pass_on_count_marks(&self, removed: &[String], added: &mut [BlockEntry]) {
        let mut newest = HashMap::new();
        for source in removed.iter().flat_map(|name| self.sources_in(name)) {
            let known = newest.entry(source.tenant).or_insert(source.arrival);
            *known = source.arrival.max(*known);
        }
        let cell = removed.iter().find_map(|name| self.block(name)?.counts.clone());

        for block in added {
            let by_place = arrival(block.place.order, block.created);
            block.arrival = newest.get(&block.tenant).copied().filter(|own| *own != by_place);
            block.counts = cell.clone();
        }
    }

    /// Reports the uncounted lines that expire when objects are removed or merged. `lossless` tenants lose only repeats.
    pub(super) fn report_expired_lines(&mut self, removed: &[String], added: &[BlockEntry], lossless: &[TenantId]) {
        let mut expired = Vec::new();
        for source in removed.iter().flat_map(|name| self.lines_in(name)) {
            if lossless.contains(source.tenant) || self.line_counts(source.tenant).all(|own| own.has_counted(&source)) {
                continue;
            }
            let oldest_kept = added.iter().filter(|block| block.tenant == *source.tenant).map(|block| block.min).min();
            let gone = TimeRange::new(i64::MIN, oldest_kept.unwrap_or(i64::MAX).saturating_sub(1));
            if gone.overlaps(source.times) {
                expired.push((source.tenant.clone(), source.arrival, gone.intersect(source.times)));
            }
        }

        for (tenant, arrival, lines) in expired {
            self.change_line_counts(&tenant, |progress| {
                if arrival >= progress.cursor {
                    progress.mark_lines_incomplete(lines, IncompleteCause::Expired);
                }
            });
        }
    }

    /// Reports the requests of `earlier` that were cancelled after they had begun.
    pub(super) fn report_cancelled_deletes(&mut self, earlier: &DeleteRequests) {
        for (tenant, request) in earlier.open_requests() {
            if changes_counts(request)
                && request.has_removed_rows()
                && self.find_request(tenant, request.version).is_none()
            {
                let lines = request.range().intersect(self.stored_line_times(tenant));
                self.change_line_counts(tenant, |own| {
                    own.mark_lines_incomplete(lines, IncompleteCause::DeleteCancelled)
                });
            }
        }
    }

    /// Returns the times of a tenant's lines that a gap may have.
    fn lines_in_gap(&self, tenant: &TenantId, gap: &CatalogGap) -> TimeRange {
        if !gap.may_have_rows(tenant, Signal::Logs, TimeRange::ALL) {
            return TimeRange::EMPTY;
        }
        TimeRange::new(gap.min.max(1), if gap.max == i64::MAX { self.stored_line_times(tenant).max } else { gap.max })
    }

    /// Samples outlast the gap that they lack lines of.
    pub(super) fn report_closed_gap(&mut self, gap: &CatalogGap) {
        for tenant in Vec::from_iter(self.counts.keys().cloned()) {
            let lines = self.lines_in_gap(&tenant, gap);
            self.change_line_counts(&tenant, |own| own.mark_lines_incomplete(lines, IncompleteCause::Unreadable));
        }
    }

    pub(super) fn apply_count_command(
        &mut self,
        tenant: &TenantId,
        command: CountCommand,
        features: FeatureVersion,
    ) -> CatalogReply {
        match command {
            CountCommand::Define(rules) => {
                let revision = self.version + 1;
                self.change_counts(tenant, |counts| {
                    // Another querier may start a successor where a removed rule ends now, so its running step is refused.
                    for (name, progress) in &mut counts.progress {
                        let is_removed = counts.rules.contains_key(name) && !rules.contains_key(name);
                        if is_removed && features >= FeatureVersion::SPREAD_TENANTS {
                            progress.revision = revision;
                        }
                    }
                    // No later step would end the write of a rule that is removed before its first commit.
                    counts
                        .count_epochs
                        .retain(|name, _| rules.contains_key(name) || counts.progress.contains_key(name));
                    counts.rules = rules;
                });
                self.increment_version()
            }
            CountCommand::BeginCountWrite { name, revision } => self.begin_count_write(tenant, name, revision),
            CountCommand::BeginWrite => {
                let epoch = self.epoch() + 1;
                self.merges.epoch = epoch;
                self.change_counts(tenant, |counts| counts.write_epoch = Some(epoch));
                CatalogReply::Writing { epoch }
            }
            CountCommand::Commit(change) => self.commit_count(tenant, *change, features),
            CountCommand::BeginDelete { request, is_overdue } => self.begin_delete(tenant, request, is_overdue),
            CountCommand::ReportDamage { object, is_given_up } => self.report_damage(tenant, &object, is_given_up),
        }
    }

    pub(super) fn is_count_write(&self, epoch: u64) -> bool {
        self.counts
            .values()
            .any(|counts| counts.write_epoch.iter().chain(counts.count_epochs.values()).any(|own| *own == epoch))
    }

    /// The sample of an open interval lies after the end of the requests that have deleted the tenant's rows.
    pub(super) fn remove_counts(&mut self, tenant: &TenantId) {
        self.counts.remove(tenant);
        let blocks = self.tenant_blocks(tenant, Signal::Metrics).iter().filter(|block| block.counts.is_some());
        let names = Vec::from_iter(blocks.map(|block| block.name.clone()));
        // A lease on a missing object could not be ended.
        self.merges.held.retain(|lease| !lease.inputs.iter().any(|input| names.contains(input)));
        self.remove(&names);
    }

    pub(super) fn counts_json_bytes(&self) -> u64 {
        self.counts.values().map(|counts| (counts.progress.len() * COUNT_JSON_BYTES) as u64).sum()
    }

    fn begin_count_write(&mut self, tenant: &TenantId, name: String, revision: Option<u64>) -> CatalogReply {
        if self.count_progress(tenant, &name).map(|progress| progress.revision) != revision {
            return CatalogReply::Gone { version: self.version };
        }
        let epoch = self.epoch() + 1;
        self.merges.epoch = epoch;
        self.change_counts(tenant, |counts| {
            counts.write_epoch = None;
            counts.count_epochs.insert(name, epoch);
        });
        CatalogReply::Writing { epoch }
    }

    fn commit_count(&mut self, tenant: &TenantId, change: CountChange, features: FeatureVersion) -> CatalogReply {
        let is_writing = |counts: &Arc<TenantCounts>| {
            let epochs = [counts.count_epochs.get(&change.name).copied(), counts.write_epoch];
            change.epoch.is_some() && epochs.contains(&change.epoch)
        };
        if !change.added.is_empty() && !self.counts.get(tenant).is_some_and(is_writing) {
            return CatalogReply::Fenced { epoch: self.epoch() };
        }
        if !self.is_current(tenant, &change) {
            return CatalogReply::Gone { version: self.version };
        }
        let is_own = |block: &BlockEntry| {
            let is_of_count = block.counts.as_ref().is_some_and(|cell| cell.count == change.name);
            is_of_count && block.tenant == *tenant && block.signal == Signal::Metrics
        };
        let removes_own = change.removed.iter().filter_map(|name| self.block(name)).all(|block| is_own(block));
        if !removes_own || !change.added.iter().all(|block| is_own(block) && !self.contains(&block.name)) {
            return CatalogReply::Refused { why: format!("a block does not belong to the count {}", change.name) };
        }

        let CountChange { name, progress, is_last, removed, added, epoch, .. } = change;
        self.remove(&removed);
        for block in added {
            self.blocks.insert(Arc::new(block));
        }
        let revision = self.version + 1;
        self.change_counts(tenant, |counts| {
            counts.write_epoch.take_if(|own| Some(*own) == epoch);
            // The new revision refuses any other write of this count.
            counts.count_epochs.remove(&name);
            counts.allows_several_writers = features >= FeatureVersion::SPREAD_TENANTS;
            counts.progress.remove(&name);
            counts.ended.remove(&name);
            let list = if is_last { &mut counts.ended } else { &mut counts.progress };
            list.insert(name, CountProgress { revision, ..progress });
            if counts.ended.len() > MAX_ENDED_COUNTS {
                let oldest = counts.ended.values().map(|own| own.revision).min();
                counts.ended.retain(|_, own| Some(own.revision) != oldest);
            }
        });
        self.increment_version()
    }

    fn is_current(&self, tenant: &TenantId, change: &CountChange) -> bool {
        !self.is_counting_paused(tenant)
            && self.fork_count() == change.fork_count
            && self.count_progress(tenant, &change.name).map(|progress| progress.revision) == change.revision
            && self.cursor_fits_sources(tenant, change)
            && change.removed.iter().all(|name| self.block(name).is_some() && !self.is_being_merged(name))
    }

    /// A merge can have replaced the sources, and a rebuild can have added them in another order.
    fn cursor_fits_sources(&self, tenant: &TenantId, change: &CountChange) -> bool {
        if change.progress.cursor > self.version.cast_signed() + 1 {
            return false;
        }
        if change.sources.is_empty() {
            return true;
        }

        let before = self.count_progress(tenant, &change.name).map_or(i64::MIN, |progress| progress.cursor);
        let arrivals = before..change.progress.cursor;
        let passed = self.count_sources(tenant, Signal::Logs).filter(|source| arrivals.contains(&source.arrival));
        let names: HashSet<&str> = passed.map(|source| source.name).collect();
        names == change.sources.iter().map(String::as_str).collect()
    }

    fn begin_delete(&mut self, tenant: &TenantId, version: u64, is_overdue: bool) -> CatalogReply {
        let Some(request) = self.find_request(tenant, version) else { return CatalogReply::Withdrawn };
        // The lines may have expired meanwhile, and their samples have not.
        let samples = self.tenant_blocks(tenant, Signal::Metrics).iter().filter_map(|block| block.counts.as_ref());
        let starts =
            samples.map(|cell| (cell.first_ms - cell.interval_ms).saturating_mul(Signal::Logs.units_per_milli()) + 1);
        let first_line = starts.fold(self.stored_line_times(tenant).min, i64::min);
        let lines = request.range().intersect(TimeRange::new(first_line, i64::MAX));

        Arc::make_mut(&mut self.deletes).mark_begun(&[(tenant.clone(), version)], self.version + 1);
        self.change_line_counts(tenant, |progress| {
            if is_overdue && !progress.has_subtracted(version) {
                progress.set_subtracted(version, i64::MAX);
                progress.mark_lines_incomplete(lines, IncompleteCause::NotSubtracted);
            }
        });
        self.increment_version()
    }

    fn stored_line_times(&self, tenant: &TenantId) -> TimeRange {
        self.count_sources(tenant, Signal::Logs).fold(TimeRange::EMPTY, |all, own| all.union(own.times))
    }

    fn find_request(&self, tenant: &TenantId, version: u64) -> Option<&Arc<DeleteRequest>> {
        self.deletes.tenant_requests(tenant).iter().find(|request| request.version == version)
    }

    fn line_counts<'a>(&'a self, tenant: &TenantId) -> impl Iterator<Item = &'a CountProgress> + use<'a> {
        let all = self.counts.get(tenant).into_iter().flat_map(|counts| counts.progress.values());
        all.filter(|progress| progress.definition.counts_lines())
    }

    /// Returns the lines of each tenant in an object.
    pub fn lines_in<'a>(&'a self, name: &str) -> impl Iterator<Item = CountSource<'a>> + use<'a> {
        self.sources_in(name).into_iter().filter(|source| source.signal == Signal::Logs)
    }

    /// Returns the rows of each tenant in an object.
    pub fn sources_in(&self, name: &str) -> Vec<CountSource<'_>> {
        if let Some(segment) = self.segment(name) {
            return segment.tenants.iter().map(|part| segment_source(segment, part)).collect();
        }
        Vec::from_iter(self.block(name).map(|block| block_source(block)))
    }

    fn change_counts(&mut self, tenant: &TenantId, change: impl FnOnce(&mut TenantCounts)) {
        let mut counts = self.counts.get(tenant).cloned().unwrap_or_default();
        change(Arc::make_mut(&mut counts));
        set_in_map(&mut self.counts, tenant.clone(), Some(counts).filter(|own| **own != TenantCounts::default()));
    }

    /// A running step of a count that this changes can no longer be committed.
    fn change_line_counts(&mut self, tenant: &TenantId, change: impl Fn(&mut CountProgress)) {
        let revision = self.version + 1;
        self.change_counts(tenant, |counts| {
            for progress in counts.progress.values_mut().filter(|progress| progress.definition.counts_lines()) {
                let before = progress.clone();
                change(progress);
                if *progress != before {
                    progress.revision = revision;
                }
            }
        });
    }
}

fn segment_source<'a>(segment: &'a SegmentEntry, part: &'a TenantEntry) -> CountSource<'a> {
    CountSource {
        name: &segment.name,
        tenant: &part.tenant,
        signal: segment.shard.signal,
        arrival: arrival(segment.order, segment.created),
        created_ms: segment.created,
        rows: part.rows,
        times: TimeRange::new(part.min, part.max),
    }
}

fn block_source(block: &BlockEntry) -> CountSource<'_> {
    CountSource {
        name: &block.name,
        tenant: &block.tenant,
        signal: block.signal,
        arrival: block.arrival.unwrap_or(arrival(block.place.order, block.created)),
        created_ms: block.created,
        rows: block.rows,
        times: TimeRange::new(block.min, block.max),
    }
}

#[cfg(test)]
mod tests;
