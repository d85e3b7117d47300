//! Finds the objects with rows to delete, because of delete requests or shorter retentions. These are pure functions of
//! the catalog and the time.

use crate::due_sampling::DueSampling;
use crate::retention::{RetentionLedger, UncountedLines};
use crate::settings::CompactorSettings;
use control::catalog::{BlockEntry, Catalog, MergeInputs, SegmentEntry};
use control::deletes::{DeleteRequest, DeleteRequests};
use model::{PerSignal, Signal, TenantId};
use std::collections::BTreeMap;
use std::sync::Arc;
use tenancy::RetentionSettings;

/// Open delete requests that are old enough to rewrite objects without their rows.
#[derive(Debug, Default)]
pub struct DueDeletes {
    requests: BTreeMap<TenantId, Vec<Arc<DeleteRequest>>>,
    /// Rows that have passed a shorter retention, as delete requests.
    expired: BTreeMap<TenantId, Vec<Arc<DeleteRequest>>>,
    /// The oldest times within the retention.
    oldest_kept: BTreeMap<TenantId, PerSignal<i64>>,
    pub sampling: DueSampling,
}

impl DueDeletes {
    /// Returns all that the ledger allows to destroy.
    pub fn from_ledger(catalog: &Catalog, ledger: &RetentionLedger, settings: &CompactorSettings) -> DueDeletes {
        let now = ledger.expiry_time_ms();
        let sampling = DueSampling::new(catalog, now, settings.segment_age, |tenant, signal| {
            ledger.rules(tenant).of_signal(signal).sampling()
        });
        let mut due = DueDeletes::new(catalog.deletes(), |request| ledger.is_due(request, settings.delete_delay));
        for (tenant, own) in &mut due.requests {
            own.retain(|request| !catalog.waits_for_counts(tenant, request));
        }
        DueDeletes { sampling, ..due.with_retention(catalog, now, |tenant| ledger.rules(tenant).retention()) }
    }

    pub fn new(deletes: &DeleteRequests, is_due: impl Fn(&DeleteRequest) -> bool) -> DueDeletes {
        let mut requests: BTreeMap<TenantId, Vec<Arc<DeleteRequest>>> = BTreeMap::new();
        for (tenant, request) in deletes.open_requests().filter(|(_, request)| is_due(request)) {
            requests.entry(tenant.clone()).or_default().push(request.clone());
        }
        DueDeletes { requests, ..DueDeletes::default() }
    }

    /// Adds the rows that have passed a retention. `now` is in Unix milliseconds.
    pub fn with_retention(
        self,
        catalog: &Catalog,
        now: i64,
        retention: impl Fn(&TenantId) -> RetentionSettings,
    ) -> DueDeletes {
        let mut expired = BTreeMap::new();
        let mut oldest_kept = BTreeMap::new();
        for tenant in catalog.tenants() {
            let retention = retention(tenant);
            let uncounted = UncountedLines::of_tenant(catalog, tenant);
            let oldest_times =
                Signal::all().map(|signal| (signal, uncounted.oldest_kept(signal, retention.oldest_time(signal, now))));
            oldest_kept.insert(tenant.clone(), oldest_times.collect());

            let all = Signal::all().flat_map(|signal| delete_filter::expired_requests(&retention, signal, now));
            let all = all.map(|own| DeleteRequest { end: uncounted.oldest_kept(own.signal, own.end + 1) - 1, ..own });
            let all: Vec<Arc<DeleteRequest>> = all.map(Arc::new).collect();
            if !all.is_empty() {
                expired.insert(tenant.clone(), all);
            }
        }
        DueDeletes { expired, oldest_kept, ..self }
    }

    /// Merges leave out the rows before this time, which is in the signal's unit.
    pub fn oldest_kept(&self, tenant: &TenantId, signal: Signal) -> i64 {
        self.oldest_kept.get(tenant).and_then(|times| times.get(signal).copied()).unwrap_or(i64::MIN)
    }

    pub fn is_empty(&self) -> bool {
        self.requests.is_empty() && self.expired.is_empty()
    }

    pub fn requests(&self) -> impl Iterator<Item = (&TenantId, &Arc<DeleteRequest>)> {
        self.requests.iter().flat_map(|(tenant, own)| own.iter().map(move |request| (tenant, request)))
    }

    /// Returns the requests that may select rows of a tenant in the inputs of a merge.
    pub fn requests_for(&self, inputs: &MergeInputs, signal: Signal, tenant: &TenantId) -> Vec<Arc<DeleteRequest>> {
        requests_in_inputs(self.requests.get(tenant), inputs, signal, tenant)
    }

    /// Like `requests_for`, for rows that have passed a shorter retention.
    pub fn expired_for(&self, inputs: &MergeInputs, signal: Signal, tenant: &TenantId) -> Vec<Arc<DeleteRequest>> {
        requests_in_inputs(self.expired.get(tenant), inputs, signal, tenant)
    }

    /// Whether a request selects all rows that a tenant has in the inputs, so that they need not be read.
    pub fn deletes_everything(&self, inputs: &MergeInputs, signal: Signal, tenant: &TenantId) -> bool {
        let newest = inputs.newest_time(tenant);
        let mut own = self.requests.get(tenant).into_iter().flatten();
        own.any(|request| request.signal == signal && request.is_whole_tenant() && newest <= request.end)
    }

    pub fn affects_segment(&self, segment: &SegmentEntry) -> bool {
        self.requests().any(|(tenant, request)| segment_has_rows(segment, tenant, request))
    }

    /// Whether all rows of some tenant in a segment have passed its retention, or the time of a shorter one.
    pub fn has_expired_part(&self, segment: &SegmentEntry) -> bool {
        let signal = segment.shard.signal;
        segment.tenants.iter().filter(|part| part.rows > 0).any(|part| {
            let mut shorter = self.expired.get(&part.tenant).into_iter().flatten();
            part.max < self.oldest_kept(&part.tenant, signal)
                || shorter.any(|passed| passed.signal == signal && part.max <= passed.end)
        })
    }

    pub fn affects_block(&self, block: &BlockEntry) -> bool {
        self.has_request_for(block) || self.is_fully_expired(block)
    }

    fn has_request_for(&self, block: &BlockEntry) -> bool {
        self.requests().any(|(tenant, request)| block_has_rows(block, tenant, request))
    }

    /// Returns the requests for which a block must be searched. Empty if it is rewritten whatever a search finds.
    pub fn requests_to_search(&self, block: &BlockEntry) -> Vec<Arc<DeleteRequest>> {
        let own = self.requests.get(&block.tenant).into_iter().flatten();
        let requests: Vec<_> = own.filter(|request| block_has_rows(block, &block.tenant, request)).cloned().collect();
        let is_rewritten = self.is_fully_expired(block) || requests.iter().any(|request| request.query.is_empty());
        if is_rewritten { Vec::new() } else { requests }
    }

    /// Whether a block has no rows left that a shorter retention applies to.
    pub fn has_no_expired_rows(&self, block: &BlockEntry) -> bool {
        let mut own = self.expired.get(&block.tenant).into_iter().flatten();
        own.all(|passed| passed.signal != block.signal || block.shortened.contains(&passed.version))
    }

    /// Whether all rows of a block have passed a shorter retention and it was not rewritten since. One rewrite is
    /// enough.
    fn is_fully_expired(&self, block: &BlockEntry) -> bool {
        let mut own = self.expired.get(&block.tenant).into_iter().flatten();
        own.any(|passed| {
            passed.signal == block.signal && block.max <= passed.end && !block.shortened.contains(&passed.version)
        })
    }
}

fn requests_in_inputs(
    requests: Option<&Vec<Arc<DeleteRequest>>>,
    inputs: &MergeInputs,
    signal: Signal,
    tenant: &TenantId,
) -> Vec<Arc<DeleteRequest>> {
    let is_within = |request: &&Arc<DeleteRequest>| {
        let in_blocks = inputs.blocks.iter().any(|block| request_covers_block(block, tenant, request));
        request.signal == signal
            && (in_blocks || inputs.segments.iter().any(|segment| segment_has_rows(segment, tenant, request)))
    };
    requests.into_iter().flatten().filter(is_within).cloned().collect()
}

/// Whether an object may still have rows of a request. Those of a gap would be visible again once it is filled.
pub fn has_rows_left(catalog: &Catalog, tenant: &TenantId, request: &DeleteRequest) -> bool {
    catalog.gaps().any(|gap| gap.can_be_filled() && gap.may_have_rows(tenant, request.signal, request.range()))
        || catalog.segments().any(|segment| segment_has_rows(segment, tenant, request))
        || catalog.tenant_blocks(tenant, request.signal).iter().any(|block| block_has_rows(block, tenant, request))
}

/// A request for all data of a tenant also covers segments that have only metric metadata and no rows.
fn segment_has_rows(segment: &SegmentEntry, tenant: &TenantId, request: &DeleteRequest) -> bool {
    let is_bare = |segment: &SegmentEntry| segment.tenant(tenant).is_some_and(|entry| entry.max < entry.min);
    segment.shard.signal == request.signal
        && (segment.has_rows(tenant, request.range()) || (request.is_whole_tenant() && is_bare(segment)))
}

pub fn block_has_rows(block: &BlockEntry, tenant: &TenantId, request: &DeleteRequest) -> bool {
    request_covers_block(block, tenant, request) && !block.without.contains(&request.version)
}

/// Whether a request selects rows that a block has, or had before it was rewritten.
fn request_covers_block(block: &BlockEntry, tenant: &TenantId, request: &DeleteRequest) -> bool {
    let is_bare = request.is_whole_tenant() && block.tenant == *tenant && block.max < block.min;
    block.signal == request.signal && (is_bare || block.has_rows(tenant, request.range()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_catalogs::{catalog_with, replace_by_block, segment_entry, test_planner};
    use control::catalog::{CatalogCommand, CatalogGap, CatalogReply, HistoryId, LogRange, ObjectName};
    use model::{ShardId, TimeRange};
    use std::time::Duration;
    use tenancy::ShorterRetention;

    fn request_delete(catalog: &mut Catalog, tenant: &str, signal: Signal, start: i64, end: i64, created: i64) -> u64 {
        let tenant = TenantId::new(tenant).expect("a name");
        let query = "{a=\"b\"}".into();
        let command = control::deletes::DeleteCommand::Request { tenant, signal, query, start, end, created };
        match catalog.apply(&CatalogCommand::Delete { command, epoch: None }.encode()) {
            CatalogReply::Delete { reply: control::deletes::DeleteReply::Accepted { request }, .. } => request.version,
            other => panic!("{other:?}"),
        }
    }

    /// Returns the names of the objects that are rewritten next, at time 1000.
    fn next_job_names(catalog: &Catalog, delay: i64) -> Vec<String> {
        let due = Arc::new(DueDeletes::new(catalog.deletes(), |request| request.created + delay <= 1000));
        let settings = CompactorSettings { segment_age: Duration::ZERO, ..CompactorSettings::default() };
        test_planner(catalog, &settings, 1000, &due).next_job().map(|job| job.names()).unwrap_or_default()
    }

    #[test]
    fn a_part_of_a_segment_expires_with_its_newest_row() {
        let segment = segment_entry(Signal::Metrics, 0, 0, 0);
        let catalog = catalog_with([segment.clone()]);
        let keep = Duration::from_millis(100);
        for signal in [Signal::Metrics, Signal::Logs] {
            let whole = RetentionSettings::default().with_period(signal, keep);
            let shorter = vec![ShorterRetention::new(signal, "{a=\"b\"}", keep)];
            for retention in [whole, RetentionSettings { shorter, ..RetentionSettings::default() }] {
                let due_at = |now| DueDeletes::default().with_retention(&catalog, now, |_| retention.clone());
                assert!(!due_at(101).has_expired_part(&segment), "{retention:?}");
                assert_eq!(due_at(102).has_expired_part(&segment), signal == Signal::Metrics, "{retention:?}");
            }
        }
    }

    #[test]
    fn a_block_past_a_shorter_retention_is_rewritten_once() {
        let check = |owner: &str, selector: (Signal, &str), now, marked, want: usize| {
            let kept = |tenant: &TenantId| {
                let rule = ShorterRetention::new(selector.0, selector.1, Duration::from_millis(100));
                let shorter = if tenant.as_str() == owner { vec![rule] } else { Vec::new() };
                RetentionSettings { shorter, ..RetentionSettings::default() }
            };
            let first = segment_entry(Signal::Metrics, 0, 0, 0);
            let mut catalog = replace_by_block(catalog_with([first.clone()]), "a", &[&first.name]);
            if marked {
                // The catalog entry records that the block was rewritten.
                let entry = catalog.blocks().next().expect("a block").clone();
                let passed = delete_filter::expired_requests(&kept(&entry.tenant), Signal::Metrics, now);
                let shortened = passed.iter().map(|passed| passed.version).collect();
                let name = ObjectName::block(&entry.tenant, Signal::Metrics, 1, 77).to_string();
                let added = vec![BlockEntry { name, shortened, level: 2, ..(*entry).clone() }];
                let removed = vec![entry.name.clone()];
                catalog.apply(
                    &CatalogCommand::Replace {
                        epoch: 1,
                        removed,
                        added,
                        without: Vec::new(),
                        is_repair: false,
                        settled: Vec::new(),
                    }
                    .encode(),
                );
            }
            let due = DueDeletes::new(catalog.deletes(), |_| true).with_retention(&catalog, now, kept);
            let settings = CompactorSettings::default();
            let due = Arc::new(due);
            let found =
                test_planner(&catalog, &settings, now, &due).next_job().map(|job| job.names()).unwrap_or_default();
            assert_eq!(found.len(), want, "{owner} {selector:?} at {now}, marked: {marked}");
        };
        let up = (Signal::Metrics, "up");
        check("a", up, 102, false, 1); // its newest row has the time 1
        check("a", up, 101, false, 0);
        check("a", up, 102, true, 0);
        check("b", up, 102, false, 0);
        check("a", (Signal::Logs, "{a=\"b\"}"), 102, false, 0);
    }

    #[test]
    fn objects_with_deleted_rows_are_rewritten_when_due() {
        let check = |tenant: &str, signal, (start, end), delay, want: usize| {
            let mut catalog =
                catalog_with([segment_entry(Signal::Logs, 0, 0, 0), segment_entry(Signal::Logs, 0, 1, 0)]);
            request_delete(&mut catalog, tenant, signal, start, end, 900);
            assert_eq!(next_job_names(&catalog, delay).len(), want, "{tenant} {signal} {start}–{end} after {delay}");
        };
        check("a", Signal::Logs, (1, 5), 100, 2);
        check("a", Signal::Logs, (1, 5), 101, 0);
        check("a", Signal::Logs, (2, 5), 0, 0);
        check("a", Signal::Metrics, (1, 5), 0, 0);
        check("b", Signal::Logs, (1, 5), 0, 0);
    }

    #[test]
    fn a_request_waits_only_for_a_gap_whose_rows_can_return() {
        let entries = LogRange { shard: ShardId::new(Signal::Logs, 0), after: 0, through: 1 };
        let lost = CatalogGap::lost(entries, HistoryId::UNNAMED, None, TimeRange::ALL);
        for (gap, waits) in [(CatalogGap::missing(entries, 9), true), (lost, false)] {
            let mut catalog = Catalog::default();
            catalog.apply(&CatalogCommand::OpenGap { gap }.encode());
            request_delete(&mut catalog, "a", Signal::Logs, 0, 9, 0);
            let (tenant, request) = catalog.deletes().open_requests().next().expect("a request");
            assert_eq!((catalog.gaps().count(), has_rows_left(&catalog, tenant, request)), (1, waits));
        }
    }

    #[test]
    fn deletes_and_merges_take_turns() {
        let segments = [0, 1, 2].map(|after| segment_entry(Signal::Logs, 0, after, 0));
        let deleted = segment_entry(Signal::Metrics, 0, 0, 0);
        let catalog = catalog_with(segments.into_iter().chain([deleted.clone()]));
        let mut catalog = replace_by_block(catalog, "a", &[&deleted.name]);
        request_delete(&mut catalog, "a", Signal::Metrics, 0, 9, 0);
        let due = Arc::new(DueDeletes::new(catalog.deletes(), |_| true));

        for (prefers_deletes, fan_in, want) in
            [(true, 3, Signal::Metrics), (false, 3, Signal::Logs), (false, 4, Signal::Metrics)]
        {
            let settings = CompactorSettings { segment_age: Duration::ZERO, fan_in, ..CompactorSettings::default() };
            let mut planner = test_planner(&catalog, &settings, 1000, &due);
            planner.prefers_deletes = prefers_deletes;
            assert_eq!(planner.next_job().map(|job| job.signal), Some(want));
        }
    }

    #[test]
    fn a_block_is_rewritten_until_it_has_no_deleted_rows() {
        let catalog = catalog_with([segment_entry(Signal::Logs, 0, 0, 0)]);
        let name = catalog.segments().next().expect("one").name.clone();
        let mut catalog = replace_by_block(catalog, "a", &[&name]);
        let tenant = TenantId::new("a").expect("a name");
        let version = request_delete(&mut catalog, "a", Signal::Logs, 0, 9, 0);
        let old = catalog.blocks().next().expect("one").clone();
        assert_eq!(next_job_names(&catalog, 0), [old.name.as_str()]);
        let removed = vec![old.name.clone()];
        let inputs = MergeInputs::from_names(&catalog, &removed).expect("it is there");
        let without = vec![version];
        let rewritten = BlockEntry { name: "new".into(), level: inputs.level(), without, ..(*old).clone() };
        let without = vec![(tenant.clone(), version)];
        let replace = CatalogCommand::Replace {
            epoch: 1,
            removed,
            added: vec![rewritten],
            without,
            is_repair: false,
            settled: Vec::new(),
        };
        let mut withdrawn = catalog.clone();
        assert!(has_rows_left(&catalog, &tenant, &catalog.deletes().tenant_requests(&tenant)[0]));
        assert!(matches!(catalog.apply(&replace.encode()), CatalogReply::Done { .. }));
        assert!(next_job_names(&catalog, 0).is_empty());
        assert!(!has_rows_left(&catalog, &tenant, &catalog.deletes().tenant_requests(&tenant)[0]));
        // A block merged from it must record that too, or it would be rewritten again.
        let again = MergeInputs::from_names(&catalog, &["new".to_owned()]).expect("it is there");
        let due = DueDeletes::new(catalog.deletes(), |_| true);
        assert_eq!(due.requests_for(&again, Signal::Logs, &tenant).len(), 1);
        // A request that was cancelled meanwhile is not applied.
        let cancel =
            control::deletes::DeleteCommand::Cancel { tenant, signal: Signal::Logs, request: version, force: false };
        withdrawn.apply(&CatalogCommand::Delete { command: cancel.clone(), epoch: None }.encode());
        assert_eq!(withdrawn.apply(&replace.encode()), CatalogReply::Withdrawn);
        // A request that was applied cannot be cancelled.
        let late = catalog.apply(&CatalogCommand::Delete { command: cancel, epoch: None }.encode());
        assert!(matches!(late, CatalogReply::Delete { reply: control::deletes::DeleteReply::Begun, .. }), "{late:?}");
    }
}
