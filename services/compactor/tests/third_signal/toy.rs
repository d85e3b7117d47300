//! A third signal, as one implementation of one trait. A row is a time and a word, and a selector is such a word.

use block::{ObjectSource, PartDamage, PartSections, TenantPart};
use control::deletes::DeleteRequest;
use control::state::FeatureVersion;
use model::{Labels, Matcher, Reason, Signal, TenantId, TimeRange};
use signals::{
    AdmittedBatch, DerivedAncestors, DerivedInput, DerivedKind, DerivedProfile, DerivedSources, EmitReply, HeadContext,
    MergeRequest, PartContents, PayloadLocation, QueryResources, RowKeyVisitor, ShardHeadStats, ShardQuery,
    SignalError, SignalProfile, SignalStore,
};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};
use tenancy::{SeriesShare, TenantLimits};
use wire::batch::ShardBatch;

pub const TOY: Signal = Signal::from_code(8).expect("a valid code");
const ROWS_SECTION: u8 = 1;

/// Bodies and sections are JSON arrays of these.
pub type ToyRow = (i64, String);
type ToyTenantRows = BTreeMap<TenantId, Vec<ToyRow>>;

/// With `HAS_BUG`, it cannot decode a part that has [`ODD_WORD`].
pub struct ToySignal<const MIN_VERSION: u32 = { FeatureVersion::SUPPORTED.0 }, const HAS_BUG: bool = false>;
pub type BuggyToySignal = ToySignal<{ FeatureVersion::SUPPORTED.0 }, true>;
pub const ODD_WORD: &str = "odd";

#[derive(Default)]
pub struct ToyHead(Mutex<HeadRows>);

#[derive(Default)]
struct HeadRows {
    /// With the index of their log entry.
    rows: Vec<(u64, TenantId, ToyRow)>,
    frozen_through: u64,
}

impl ToyHead {
    fn lock(&self) -> MutexGuard<'_, HeadRows> {
        self.0.lock().expect("not poisoned")
    }
}

impl HeadRows {
    fn rows_after(&self, after: u64) -> ToyTenantRows {
        let mut tenants = ToyTenantRows::new();
        for (_, tenant, row) in self.rows.iter().filter(|(index, ..)| *index > after) {
            tenants.entry(tenant.clone()).or_default().push(row.clone());
        }
        tenants
    }
}

impl<const MIN_VERSION: u32, const HAS_BUG: bool> SignalStore for ToySignal<MIN_VERSION, HAS_BUG> {
    const PROFILE: SignalProfile = SignalProfile {
        signal: TOY,
        min_version: FeatureVersion(MIN_VERSION),
        admits_inline: false,
        encodes_parts: false,
        merge_holds_inputs: false,
        rows_limit: "limits.query_memory",
        min_row_load_bytes: 0,
        keeps_receive_order: false,
        visits_rows: true,
        repeats_within_part: true,
    };

    type Head = ToyHead;
    type Decoded = Vec<ToyRow>;
    type Frozen = ToyTenantRows;
    type View = ToyTenantRows;
    type Reader = Vec<ToyRow>;
    type Merge = std::option::IntoIter<Result<TenantPart, SignalError>>;
    type Error = SignalError;

    fn new_head(&self, _: &HeadContext) -> ToyHead {
        ToyHead::default()
    }

    fn admit(
        _: &ToyHead,
        batch: ShardBatch,
        _: &TenantLimits,
        _: SeriesShare,
    ) -> Result<AdmittedBatch<Vec<ToyRow>>, SignalError> {
        Ok(AdmittedBatch { decoded: Some(decode_batch(&batch)?), ..AdmittedBatch::unchanged(batch) })
    }

    fn apply(
        head: &ToyHead,
        index: u64,
        batch: &ShardBatch,
        decoded: Option<Vec<ToyRow>>,
        _: PayloadLocation,
    ) -> Result<(), SignalError> {
        let rows = decoded.map_or_else(|| decode_batch(batch), Ok)?;
        head.lock().rows.extend(rows.into_iter().map(|row| (index, batch.header.tenant.clone(), row)));
        Ok(())
    }

    fn stats(head: &ToyHead) -> ShardHeadStats {
        let head = head.lock();
        let active_rows = head.rows.iter().filter(|(index, ..)| *index > head.frozen_through).count() as u64;
        ShardHeadStats { rows: head.rows.len() as u64, active_rows, ..ShardHeadStats::default() }
    }

    fn freeze(head: &ToyHead, through: u64) -> ToyTenantRows {
        let mut head = head.lock();
        let after = std::mem::replace(&mut head.frozen_through, through);
        head.rows_after(after)
    }

    fn encode(frozen: &ToyTenantRows) -> Result<Vec<TenantPart>, SignalError> {
        frozen.iter().map(|(tenant, rows)| encode_part(tenant, rows)).collect()
    }

    fn drop_frozen(head: &ToyHead, through: u64) {
        head.lock().rows.retain(|(index, ..)| *index > through);
    }

    fn view(head: &ToyHead) -> ToyTenantRows {
        head.lock().rows_after(0)
    }

    fn may_have_tenant(view: &ToyTenantRows, tenant: &TenantId) -> bool {
        view.contains_key(tenant)
    }

    fn select(
        view: &ToyTenantRows,
        query: &ShardQuery,
        _: &QueryResources,
        emit: EmitReply<'_>,
    ) -> Result<(), SignalError> {
        let rows = view.get(&query.tenant).into_iter().flatten().filter(|(time, _)| query.range.contains(*time));
        signals::emit_labels(rows.map(|(_, word)| Labels::from_pairs([("word", word)])).collect(), emit);
        Ok(())
    }

    fn open_part(sections: Arc<dyn PartSections>) -> Result<Vec<ToyRow>, SignalError> {
        let len = sections.len(ROWS_SECTION).unwrap_or(0);
        serde_json::from_slice(&sections.read(ROWS_SECTION, 0..len).map_err(internal)?).map_err(internal)
    }

    fn verify(rows: &Vec<ToyRow>) -> Result<u64, SignalError> {
        if HAS_BUG && rows.iter().any(|(_, word)| word == ODD_WORD) {
            return Err(internal(std::io::Error::other("a word is odd")));
        }
        Ok(rows.len() as u64)
    }

    fn find_damage(sections: Arc<dyn PartSections>) -> Result<Option<PartDamage>, SignalError> {
        let Ok(rows) = Self::open_part(sections) else { return Ok(None) };
        Ok(Some(if Self::verify(&rows).is_ok() { PartDamage::default() } else { PartDamage::wholly_undecodable() }))
    }

    fn describe(_: &Vec<ToyRow>) -> Result<PartContents, SignalError> {
        Ok(PartContents { series: 0, sizes: Vec::new() })
    }

    fn merge(&self, inputs: &[Vec<ToyRow>], request: &MergeRequest<'_>) -> Result<Self::Merge, SignalError> {
        let is_deleted = |(time, word): &ToyRow| {
            let mut deletes = request.deletes.iter();
            deletes.any(|delete| delete.range().contains(*time) && (delete.query.is_empty() || delete.query == *word))
        };
        let mut rows = inputs.concat();
        Self::verify(&rows)?;
        rows.retain(|row| request.range.contains(row.0) && !is_deleted(row));
        let part = if rows.is_empty() { None } else { Some(encode_part(request.tenant, &rows)) };
        Ok(part.into_iter())
    }

    /// Each word is a series.
    fn visit_rows(rows: &Vec<ToyRow>, range: TimeRange, visit: RowKeyVisitor<'_>) -> Result<(), SignalError> {
        for (time, word) in rows.iter().filter(|(time, _)| range.contains(*time)) {
            visit(xxhash_rust::xxh3::xxh3_64(word.as_bytes()), &[*time]);
        }
        Ok(())
    }

    fn may_have_deleted_rows(rows: &Vec<ToyRow>, request: &DeleteRequest) -> Result<bool, SignalError> {
        Ok(rows.iter().any(|(_, word)| *word == request.query))
    }

    fn derived_kinds(&self) -> Vec<Arc<dyn DerivedKind>> {
        vec![Arc::new(ToyIndex)]
    }

    fn parse_selector(_: &str) -> Result<Vec<Matcher>, SignalError> {
        Ok(Vec::new())
    }
}

/// A JSON array with the rows of each source.
struct ToyIndex;

impl DerivedKind for ToyIndex {
    fn profile(&self) -> DerivedProfile {
        DerivedProfile {
            name: "words",
            replaces: &[],
            reads_whole_sources: true,
            is_prompt: false,
            can_inherit: true,
            max_bytes: 1 << 20,
        }
    }

    fn build(
        &self,
        sources: DerivedSources<'_>,
        ancestors: DerivedAncestors<'_>,
        _: &Path,
        out: &mut dyn Write,
    ) -> Result<(), SignalError> {
        for ancestor in ancestors {
            read_index(&**ancestor)?;
        }
        let rows = sources.map(|part| <ToySignal>::open_part(part?)).collect::<Result<Vec<_>, _>>()?;
        serde_json::to_writer(out, &rows).map_err(internal)
    }

    fn merge(&self, inputs: &[DerivedInput], _: &Path, out: &mut dyn Write) -> Result<(), SignalError> {
        let mut merged = Vec::new();
        for DerivedInput { object, positions } in inputs {
            let sources = read_index(&**object)?;
            for (rows, position) in sources.into_iter().zip(positions).filter(|(_, position)| position.is_some()) {
                assert_eq!(*position, Some(merged.len() as u32));
                merged.push(rows);
            }
        }
        serde_json::to_writer(out, &merged).map_err(internal)
    }

    fn find_unaffected(
        &self,
        object: &dyn ObjectSource,
        source_count: usize,
        request: &DeleteRequest,
    ) -> Result<Vec<usize>, SignalError> {
        let sources = read_index(object)?;
        Ok((0..source_count).filter(|source| sources[*source].iter().all(|(_, word)| *word != request.query)).collect())
    }
}

fn read_index(object: &dyn ObjectSource) -> Result<Vec<Vec<ToyRow>>, SignalError> {
    let json = object.size().and_then(|size| object.read(0..size)).map_err(internal)?;
    serde_json::from_slice(&json).map_err(internal)
}

fn decode_batch(batch: &ShardBatch) -> Result<Vec<ToyRow>, SignalError> {
    serde_json::from_slice(&batch.body().map_err(internal)?).map_err(internal)
}

fn encode_part(tenant: &TenantId, rows: &[ToyRow]) -> Result<TenantPart, SignalError> {
    Ok(TenantPart {
        tenant: tenant.clone(),
        rows: rows.len() as u64,
        raw_bytes: rows.iter().map(|(_, word)| word.len() as u64).sum(),
        series: BTreeSet::from_iter(rows.iter().map(|(_, word)| word)).len() as u64,
        free_rows: 0,
        times: rows.iter().map(|(time, _)| TimeRange::new(*time, *time)).fold(TimeRange::EMPTY, TimeRange::union),
        sections: vec![(ROWS_SECTION, serde_json::to_vec(rows).map_err(internal)?.into())],
    })
}

fn internal(error: impl std::error::Error + Send + Sync + 'static) -> SignalError {
    SignalError::new(Reason::Internal, error)
}
