//! The trait that a signal implements.

use crate::derived::DerivedKind;
use crate::error::SignalError;
use crate::head::{AdmittedBatch, HeadContext, PartTask, PayloadLocation, ShardHeadStats};
use crate::query::{EmitReply, QueryResources, ShardQuery};
use crate::stored_parts::{MergeRequest, PartContents, RowKeyVisitor, SamplingRule};
use block::{HeadPart, PartDamage, PartSections, TenantPart};
use control::deletes::DeleteRequest;
use control::state::FeatureVersion;
use model::{InvalidSetting, Matcher, Signal, TenantId, TimeRange};
use std::sync::Arc;
use tenancy::{SeriesShare, TenantLimits};
use transport::v1::MetricSeriesKeys;
use wire::batch::ShardBatch;

/// The constant properties of a signal.
#[derive(Debug, Clone, Copy)]
pub struct SignalProfile {
    pub signal: Signal,
    /// The signal gets shards once the cluster has this version, so that every ingester can hold them.
    pub min_version: FeatureVersion,
    /// Whether [`SignalStore::admit`] takes less time than waking a thread.
    pub admits_inline: bool,
    /// Whether heads encode parts before they are flushed; see [`SignalStore::part_tasks`].
    pub encodes_parts: bool,
    /// Whether the memory of a merge grows with the stored size of its inputs, and not only with their number.
    pub merge_holds_inputs: bool,
    /// The name of the setting that limits the bytes of rows in a head's answer.
    pub rows_limit: &'static str,
    /// A row adds at least this much to the load by which its tenant gets more shards.
    pub min_row_load_bytes: u64,
    /// Whether rows with equal times keep the order in which they were received. That order lasts across shards only if
    /// a shard is flushed when a tenant's route changes.
    pub keeps_receive_order: bool,
    /// Whether it has [`SignalStore::visit_rows`], by which usage counts a row or a series once.
    pub visits_rows: bool,
    /// Whether one part of a segment can have a row twice.
    pub repeats_within_part: bool,
}

/// How a signal keeps recent rows, and how it encodes, reads and merges stored ones.
///
/// Replication, the order of a flush, the catalog, compaction plans, retention, backups and the deletion of tenants
/// are the same for all signals. They rely on the rows, sizes and times in each [`TenantPart`], which are also the
/// tenant's usage.
pub trait SignalStore: Send + Sync + 'static {
    const PROFILE: SignalProfile;

    /// The recent rows of one shard, of all tenants.
    type Head: Send + Sync + 'static;
    /// The result of decoding a batch in `admit`, reused in `apply`.
    type Decoded: Send + 'static;
    /// The rows of one flush.
    type Frozen: Send + Sync + 'static;
    /// The rows of a head at one moment, including frozen ones.
    type View: Send + Sync + 'static;
    /// Reads one tenant's part of a segment or block.
    type Reader;
    /// Encodes each merged part when it is requested. Blocks.
    type Merge: Iterator<Item = Result<TenantPart, Self::Error>> + Send + 'static;
    type Error: Into<SignalError> + 'static;

    // Writing. `apply`, `freeze`, `drop_frozen` and `view` are called under the shard's lock.

    fn new_head(&self, context: &HeadContext) -> Self::Head;

    /// Checks a batch before it is logged, and removes rows that may not be stored, with a message for the sender.
    /// `share` is the shard's part of the tenant's series and limits.
    fn admit(
        head: &Self::Head,
        batch: ShardBatch,
        limits: &TenantLimits,
        share: SeriesShare,
    ) -> Result<AdmittedBatch<Self::Decoded>, Self::Error>;

    /// Adds a committed batch of log entry `index`. `decoded` is the result of `admit`, if this node still has it.
    fn apply(
        head: &Self::Head,
        index: u64,
        batch: &ShardBatch,
        decoded: Option<Self::Decoded>,
        location: PayloadLocation,
    ) -> Result<(), Self::Error>;

    fn stats(head: &Self::Head) -> ShardHeadStats;

    // Series that change their shard, if the signal limits series.

    /// Returns the tenant's series that belong to this share. Blocks.
    fn list_series_keys(_head: &Self::Head, _tenant: &TenantId, _share: SeriesShare) -> Vec<MetricSeriesKeys> {
        Vec::new()
    }

    /// Keeps room within the tenant's limits for these series of other shards, which belong to this share. Blocks.
    fn expect_series(_head: &Self::Head, _tenant: &TenantId, _share: SeriesShare, _series: Vec<MetricSeriesKeys>) {}

    // Flushing.

    /// Freezes the rows up to `through`, which must be the last applied entry.
    fn freeze(head: &Self::Head, through: u64) -> Self::Frozen;

    /// Returns one part for each tenant. Blocks.
    fn encode(frozen: &Self::Frozen) -> Result<Vec<TenantPart>, Self::Error>;

    /// Drops rows that were frozen at or before `through`.
    fn drop_frozen(head: &Self::Head, through: u64);

    // Memory that no flush frees.

    /// Called once the head has all rows and its node leads the shard. It serves until it is dropped.
    fn begin_serving(_head: &Self::Head) {}

    /// Drops state of series without recent rows. Returns whether memory is short, and a flush would let much more go.
    /// Called after a flush and on a timer. Blocks.
    fn drop_idle_series(_head: &Self::Head) -> bool {
        false
    }

    /// Drops what only saves time. Called while the heads exceed their limit. Blocks.
    fn drop_caches(_head: &Self::Head) {}

    // Reading recent rows.

    fn view(head: &Self::Head) -> Self::View;

    /// False only if the view has nothing of the tenant. Returns at once.
    fn may_have_tenant(view: &Self::View, tenant: &TenantId) -> bool;

    /// Emits the answer message by message, until `emit` returns false.
    ///
    /// Every signal must answer `SelectKind::Series`, with no message unless it has matching rows. That is how the
    /// compactor learns that a delete request is done.
    fn select(
        view: &Self::View,
        query: &ShardQuery,
        resources: &QueryResources,
        emit: EmitReply<'_>,
    ) -> Result<(), Self::Error>;

    // Head parts, if the profile has `encodes_parts`.

    /// Called twice a second, as the clock by which a head decides that pending rows are due.
    fn tick(_head: &Self::Head) {}

    /// Returns the parts that are due or being encoded, the oldest of a tenant first. They are its backlog, by which
    /// its pushes are admitted. Called after each tick, wake-up and task.
    fn part_tasks(_head: &Self::Head) -> Vec<PartTask> {
        Vec::new()
    }

    /// The memory of the head's parts. When the pool is full, the head with the most is flushed.
    fn part_bytes(_head: &Self::Head) -> u64 {
        0
    }

    /// Returns the log index at which a backlog begins, if the query should leave that to the part tasks.
    fn find_backlog(_view: &Self::View, _query: &ShardQuery) -> Option<u64> {
        None
    }

    /// Allows a view to leave out the log entries after `index`. `find_backlog` must then ignore them.
    fn end_view_at(_view: &mut Self::View, _index: u64) {}

    /// Returns the encoded parts that the querier reads by itself, and a view of the other rows. May block.
    fn split_parts(view: Self::View, _query: &ShardQuery) -> (Vec<Arc<HeadPart>>, Self::View) {
        (Vec::new(), view)
    }

    /// Frees memory that encoders have not used for a while. Called every few seconds.
    fn release_idle_buffers() {}

    // Stored rows. All of these may block.

    fn open_part(sections: Arc<dyn PartSections>) -> Result<Self::Reader, Self::Error>;

    /// Decodes the whole part and checks its checksums. Returns the number of its rows.
    fn verify(reader: &Self::Reader) -> Result<u64, Self::Error>;

    /// Reads the whole part, and returns what `open_part` must leave out. `None` if no row can be read. An error means
    /// that nothing is known, as when the store is away.
    fn find_damage(sections: Arc<dyn PartSections>) -> Result<Option<PartDamage>, Self::Error>;

    fn describe(reader: &Self::Reader) -> Result<PartContents, Self::Error>;

    /// Merges a tenant's parts, which are ordered oldest first, without expired and deleted rows.
    fn merge(&self, inputs: &[Self::Reader], request: &MergeRequest<'_>) -> Result<Self::Merge, Self::Error>;

    /// Visits the rows within the range that count as use, if the profile has `visits_rows`.
    fn visit_rows(_reader: &Self::Reader, _range: TimeRange, _visit: RowKeyVisitor<'_>) -> Result<(), Self::Error> {
        Ok(())
    }

    /// False only if a merge would remove nothing of the part for this request. Its block is then not rewritten.
    fn may_have_deleted_rows(_reader: &Self::Reader, _request: &DeleteRequest) -> Result<bool, Self::Error> {
        Ok(true)
    }

    /// The kinds of objects that the compactor derives from the parts of large tenants.
    fn derived_kinds(&self) -> Vec<Arc<dyn DerivedKind>> {
        Vec::new()
    }

    /// Checks the selector of a delete request or a shorter retention. Returns matchers that all its rows satisfy. An
    /// empty selector selects all rows.
    fn parse_selector(selector: &str) -> Result<Vec<Matcher>, Self::Error>;

    // Limits of a tenant.

    /// Checks the limits that only this signal understands. The error names the key.
    fn check_limits(_limits: &TenantLimits) -> Result<(), InvalidSetting> {
        Ok(())
    }

    /// Returns `None` if all rows are kept until they expire.
    fn sampling_rule(_limits: &TenantLimits) -> Option<SamplingRule> {
        None
    }
}
