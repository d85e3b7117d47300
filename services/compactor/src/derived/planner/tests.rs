//! Follows a tenant's objects while they are flushed, merged and derived.

use super::*;
use crate::derived::ancestors::is_ancestor;
use crate::test_catalogs::{catalog_with, segment_entry, tenant_entry, test_planner};
use control::catalog::{CatalogCommand, CatalogReply, CompactionLease, MergeInputs, ObjectName};
use signals::{DerivedAncestors, DerivedInput, DerivedProfile, DerivedSources, SignalError};
use std::io::Write;
use std::path::Path;
use std::time::Duration;

const MAX_OBJECT_BYTES: u64 = 1 << 30;
const FLUSH_INTERVAL_MS: i64 = 15_000;

struct PlannedKind {
    is_prompt: bool,
}

impl DerivedKind for PlannedKind {
    fn profile(&self) -> DerivedProfile {
        DerivedProfile {
            name: "planned",
            replaces: &["former"],
            reads_whole_sources: true,
            is_prompt: self.is_prompt,
            can_inherit: false,
            max_bytes: MAX_OBJECT_BYTES,
        }
    }

    fn build(
        &self,
        _: DerivedSources<'_>,
        _: DerivedAncestors<'_>,
        _: &Path,
        _: &mut dyn Write,
    ) -> Result<(), SignalError> {
        Ok(())
    }

    fn merge(&self, _: &[DerivedInput], _: &Path, _: &mut dyn Write) -> Result<(), SignalError> {
        Ok(())
    }
}

struct PlannedBucket {
    catalog: Catalog,
    settings: CompactorSettings,
    is_prompt: bool,
    /// Those of the jobs that run.
    lengths: &'static [JobLength],
    ancestors: Vec<Arc<DerivedEntry>>,
    now: i64,
    /// Bytes of sources that builds have read, and of derived objects.
    read_bytes: u64,
    written_bytes: u64,
}

impl PlannedBucket {
    fn new() -> PlannedBucket {
        let settings = CompactorSettings { window: Duration::from_hours(2), ..CompactorSettings::default() };
        PlannedBucket {
            catalog: catalog_with([]),
            settings,
            is_prompt: false,
            lengths: &[JobLength::Short, JobLength::Long],
            ancestors: Vec::new(),
            now: 0,
            read_bytes: 0,
            written_bytes: 0,
        }
    }

    fn apply(&mut self, command: CatalogCommand) {
        let reply = self.catalog.apply(&command.encode());
        assert!(matches!(reply, CatalogReply::Done { .. }), "{reply:?}");
    }

    fn stored_bytes(&self, names: &[String]) -> u64 {
        names.iter().filter_map(|name| self.catalog.object_bytes(name)).sum()
    }

    fn flush(&mut self, bytes: u64) {
        let mut segment = segment_entry(Signal::Logs, 0, (self.now / FLUSH_INTERVAL_MS) as u64, self.now);
        segment.bytes = bytes;
        segment.raw_bytes = 18 * bytes;
        segment.tenants[0].size.bytes = bytes;
        self.apply(CatalogCommand::Add { segment });
        self.now += FLUSH_INTERVAL_MS;
    }

    fn merge(&mut self, inputs: &MergeInputs) {
        let tenant = tenant_entry("a").tenant;
        let removed = inputs.names();
        let added = vec![BlockEntry {
            name: ObjectName::block(&tenant, Signal::Logs, self.catalog.version(), 0).to_string(),
            signal: Signal::Logs,
            tenant,
            level: inputs.level(),
            place: inputs.place().expect("a place"),
            created: inputs.created(),
            rows: 1,
            raw_bytes: 18 * self.stored_bytes(&removed),
            bytes: self.stored_bytes(&removed),
            min: 0,
            max: 1,
            flushed: inputs.flushed(),
            without: Vec::new(),
            shortened: Vec::new(),
            imports: Vec::new(),
            arrival: None,
            counts: None,
        }];
        self.apply(CatalogCommand::Replace {
            epoch: 1,
            removed,
            added,
            without: Vec::new(),
            is_repair: false,
            settled: Vec::new(),
        });
    }

    fn next_job(&self, skipped: &HashSet<String>) -> Option<DerivedJob> {
        let PlannedBucket { catalog, settings, now, ancestors, .. } = self;
        let kinds = &[(Signal::Logs, Arc::new(PlannedKind { is_prompt: self.is_prompt }) as Arc<dyn DerivedKind>)];
        self.lengths.iter().find_map(|&length| {
            DerivedPlanner { catalog, settings, kinds, length, now: *now, skipped, outdated: &[], ancestors }.next_job()
        })
    }

    /// Runs all jobs. A derived object has an eighth of the size of its sources.
    fn settle(&mut self) {
        while let Some(job) = test_planner(&self.catalog, &self.settings, self.now, &Arc::default()).next_job() {
            self.merge(&job.inputs);
        }
        self.derive_all();
    }

    fn derive_all(&mut self) {
        while let Some(job) = self.next_job(&HashSet::new()) {
            let bytes = self.stored_bytes(&job.sources);
            self.read_bytes += if job.inputs.is_empty() { bytes } else { 0 };
            self.written_bytes += bytes / 8;
            assert!(bytes / 8 <= MAX_OBJECT_BYTES);

            let name = ObjectName::derived(&job.scope.tenant, Signal::Logs, "planned", self.catalog.version());
            let added = Some(job.to_entry(&self.catalog, name.to_string(), bytes / 8, 0));
            self.apply(CatalogCommand::ReplaceDerived { epoch: 1, removed: job.input_names(), added });
        }
    }

    /// Returns how many derived objects a query reads, and how many segments and blocks they leave.
    fn count_reads(&self) -> (usize, usize) {
        let count_sources =
            |entry: &Arc<DerivedEntry>| entry.sources.iter().filter(|name| self.catalog.contains(name)).count();
        let covered: Vec<usize> =
            self.catalog.all_derived_objects().map(count_sources).filter(|count| *count > 0).collect();
        let all = self.catalog.segments().count() + self.catalog.blocks().count();
        (covered.len(), all - covered.iter().sum::<usize>())
    }
}

#[test]
fn three_terabytes_a_day_leave_few_objects_and_a_short_tail() {
    const SEGMENT_BYTES: u64 = 29 << 20;
    const FLUSHES: u64 = 480;
    let mut bucket = PlannedBucket::new();
    for _ in 0..FLUSHES {
        bucket.flush(SEGMENT_BYTES);
        bucket.settle();
        let (derived, uncovered) = bucket.count_reads();
        assert!(derived <= 18 && uncovered <= 8, "{derived} and {uncovered} at {}", bucket.now);
    }

    bucket.now *= 2;
    bucket.settle();
    assert!(matches!(bucket.count_reads(), (2..=4, 0)), "{:?}", bucket.count_reads());
    assert!(bucket.read_bytes <= 2 * FLUSHES * SEGMENT_BYTES);
    assert!(bucket.written_bytes <= FLUSHES * SEGMENT_BYTES, "each entry is written at most eight times");
}

#[test]
fn no_index_spans_most_of_the_life_of_segments() {
    let mut bucket = PlannedBucket::new();
    // Segments wait up to 70 minutes for their merge.
    for _ in 0..280 {
        bucket.flush(32 << 20);
        bucket.derive_all();
    }
    let most_sources = bucket.catalog.all_derived_objects().map(|entry| entry.sources.len()).max();
    assert!(matches!(most_sources, Some(64..=80)), "{most_sources:?}");
}

#[test]
fn an_older_kind_is_replaced_once_the_newer_one_has_all_its_sources() {
    let mut bucket = PlannedBucket { is_prompt: true, ..PlannedBucket::new() };
    bucket.flush(300 << 20);
    let job = bucket.next_job(&HashSet::new()).expect("a build");
    for kind in ["former", "later"] {
        let name = ObjectName::derived(&job.scope.tenant, Signal::Logs, kind, bucket.catalog.version());
        let entry = DerivedEntry { kind: kind.to_owned(), ..job.to_entry(&bucket.catalog, name.to_string(), 1, 0) };
        bucket.apply(CatalogCommand::ReplaceDerived { epoch: 1, removed: Vec::new(), added: Some(entry) });
    }
    let kinds = [(Signal::Logs, job.scope.kind)];
    assert!(find_replaced(&bucket.catalog, &kinds).is_empty());

    bucket.derive_all();
    let replaced = find_replaced(&bucket.catalog, &kinds);
    assert_eq!(Vec::from_iter(replaced.iter().map(|entry| entry.kind.as_str())), ["former"]);
}

#[test]
fn a_prompt_kind_leaves_no_tail_while_a_long_job_runs() {
    let mut bucket = PlannedBucket { is_prompt: true, lengths: &[JobLength::Short], ..PlannedBucket::new() };
    (0..8).for_each(|_| bucket.flush(29 << 20));
    for _ in 0..100 {
        bucket.flush(29 << 20);
        bucket.settle();
        assert_eq!(bucket.count_reads().1, 0, "at {}", bucket.now);
    }
    assert!(bucket.catalog.all_derived_objects().all(|entry| entry.sources.len() <= 32));

    bucket.lengths = &[JobLength::Short, JobLength::Long];
    bucket.settle();
    assert!(matches!(bucket.count_reads(), (..=8, 0)), "{:?}", bucket.count_reads());
}

#[test]
fn a_small_tenant_gets_none() {
    let mut bucket = PlannedBucket { is_prompt: true, ..PlannedBucket::new() };
    (0..200).for_each(|_| bucket.flush(1 << 20));
    bucket.settle();
    bucket.now *= 10;
    bucket.settle();
    assert_eq!(bucket.written_bytes, 0);
}

#[test]
fn compactors_share_a_backlog_and_begin_with_its_end() {
    let mut bucket = PlannedBucket::new();
    (0..6).for_each(|_| bucket.flush(200 << 20));
    let names: Vec<String> = bucket.catalog.segments().map(|segment| segment.name.clone()).collect();
    let mut leased = HashSet::new();
    for expected in names.rchunks(2) {
        let job = bucket.next_job(&leased).expect("a job");
        assert_eq!(job.sources, expected);
        leased.extend(job.lease_inputs());
    }
    assert!(bucket.next_job(&leased).is_none());
}

/// Returns one small block, and the object of the segments of which it replaced the first two.
fn bucket_with_ancestor() -> PlannedBucket {
    let mut bucket = PlannedBucket::new();
    bucket.settings.derive_bytes.0 = 1;
    for _ in 0..4 {
        bucket.flush(1 << 20);
    }
    bucket.derive_all();
    bucket.ancestors = bucket.catalog.all_derived_objects().cloned().collect();
    bucket.merge(&MergeInputs::from_names(&bucket.catalog, &bucket.ancestors[0].sources[..2]).expect("segments"));
    bucket
}

#[test]
fn a_small_block_inherits_at_once_and_then_frees_its_ancestor() {
    let mut bucket = bucket_with_ancestor();
    assert!(is_ancestor(&bucket.catalog, &bucket.ancestors[0]));
    assert_eq!(bucket.next_job(&HashSet::new()).expect("a build").ancestors, bucket.ancestors);
    bucket.derive_all();
    assert!(!is_ancestor(&bucket.catalog, &bucket.ancestors[0]));
}

#[test]
fn a_block_inherits_from_no_unrelated_or_much_larger_object() {
    let mut bucket = bucket_with_ancestor();
    let entry = DerivedEntry::clone(&bucket.ancestors[0]);
    for other in [
        DerivedEntry { tenant: TenantId::anonymous(), ..entry.clone() },
        DerivedEntry { kind: "former".to_owned(), ..entry.clone() },
        DerivedEntry { min: 2, max: 3, ..entry.clone() },
        DerivedEntry { bytes: 1 << 30, ..entry },
    ] {
        bucket.ancestors = vec![Arc::new(other)];
        assert!(bucket.next_job(&HashSet::new()).is_none(), "{:?}", bucket.ancestors);
    }
}

#[test]
fn a_block_waits_for_a_running_merge_of_the_same_ancestor() {
    let mut bucket = bucket_with_ancestor();
    let inputs = bucket.ancestors[0].sources[2..].to_vec();
    let lease = CompactionLease { holder: "other".into(), inputs, ..CompactionLease::default() };
    bucket.catalog.apply(&CatalogCommand::Lease(lease).encode());
    assert!(bucket.next_job(&HashSet::new()).is_none());
}
