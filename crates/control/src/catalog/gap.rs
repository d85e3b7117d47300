//! Rows that the catalog cannot place: after a rebuild, because another history has written their objects, or because
//! they were lost before their flush.
//!
//! The catalog accounts for every log index below the flush position of a shard, and for every block of an ended lease.
//! Either it has listed the rows, or it has a gap for them. The janitor deletes nothing that lies in a gap.

use crate::catalog::history::HistoryId;
use crate::catalog::object_name::{ObjectName, block_prefix};
use crate::state::FeatureVersion;
use model::{ShardId, Signal, TenantId, TimeRange};
use serde::{Deserialize, Serialize};

const LOST_SUFFIX: &str = ".lost";
const LOST_CAUSE: &str = "stands for rows that a damaged journal has lost";

/// After a rebuild, a shard continues at a multiple of this. No lost log was that far ahead of its known segments.
pub const SKIPPED_ENTRIES: u64 = 1 << 32;

/// The log entries of a shard with `after < index <= through`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogRange {
    pub shard: ShardId,
    pub after: u64,
    pub through: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum GapKind {
    /// The directory of the segment with these entries is damaged, so its tenants are unknown.
    DamagedSegment(LogRange),
    /// These entries were flushed, and the bucket has no segment of them.
    MissingSegments(LogRange),
    /// Entries that the lost log may never have had. A segment that reaches the bucket late finds its place here.
    SkippedEntries(LogRange),
    /// No copy of the catalog lists this block, and no other object is known to have its rows. The tenant is `None` if
    /// its directory is damaged.
    UnlistedBlock { signal: Signal, tenant: Option<TenantId> },
    /// A segment of another history. The tenants are `None` if its directory is damaged.
    UnlistedSegment { signal: Signal, tenants: Option<Vec<TenantId>> },
    /// Damaged log entries that were never flushed. The tenants are `None` if no head has applied them.
    LostEntries { signal: Signal, tenants: Option<Vec<TenantId>> },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CatalogGap {
    /// The name of the object. Without one, that of a segment with these entries and the term 0. That of lost
    /// entries ends in `.lost`.
    pub name: String,
    pub kind: GapKind,
    /// The rows lie between these times, in the signal's unit.
    pub min: i64,
    pub max: i64,
}

impl LogRange {
    /// Returns `None` if the name is not that of a segment.
    pub fn of_segment(name: &str) -> Option<LogRange> {
        match ObjectName::parse(name)? {
            ObjectName::Segment { shard, after, through, .. } => Some(LogRange { shard, after, through }),
            _ => None,
        }
    }

    pub fn contains(self, other: LogRange) -> bool {
        self.shard == other.shard && self.after <= other.after && other.through <= self.through
    }

    pub(crate) fn overlaps(self, other: LogRange) -> bool {
        self.shard == other.shard && self.after < other.through && other.after < self.through
    }

    fn placeholder_name(self) -> String {
        let LogRange { shard, after, through } = self;
        ObjectName::Segment { shard, after, through, term: 0 }.to_string()
    }
}

impl CatalogGap {
    /// Returns the gap of flushed entries whose rows are not later than `max`.
    pub fn missing(entries: LogRange, max: i64) -> CatalogGap {
        CatalogGap { name: entries.placeholder_name(), kind: GapKind::MissingSegments(entries), min: i64::MIN, max }
    }

    pub fn skipped(entries: LogRange) -> CatalogGap {
        let TimeRange { min, max } = TimeRange::EMPTY;
        CatalogGap { name: entries.placeholder_name(), kind: GapKind::SkippedEntries(entries), min, max }
    }

    /// Returns the gap of lost entries within this range. A segment will have the other entries, so it reserves none.
    pub fn lost(within: LogRange, history: HistoryId, tenants: Option<Vec<TenantId>>, times: TimeRange) -> CatalogGap {
        let LogRange { shard, after, through } = within;
        let segment = ObjectName::Segment { shard, after, through, term: history.tag_term(0) }.to_string();
        let name = format!("{}{LOST_SUFFIX}", segment.trim_end_matches(".seg"));
        CatalogGap {
            name,
            kind: GapKind::LostEntries { signal: shard.signal, tenants },
            min: times.min,
            max: times.max,
        }
    }

    /// Returns the gap in a form that a cluster of this version accepts. Below [`FeatureVersion::LOST_ENTRIES`], lost
    /// entries stand as a segment that cannot be found, which fails the same queries.
    pub fn for_version(mut self, version: FeatureVersion) -> CatalogGap {
        if version < FeatureVersion::LOST_ENTRIES
            && let GapKind::LostEntries { signal, tenants } = self.kind
        {
            self.kind = GapKind::UnlistedSegment { signal, tenants };
        }
        self
    }

    pub fn entries(&self) -> Option<LogRange> {
        match self.kind {
            GapKind::DamagedSegment(entries) | GapKind::MissingSegments(entries) | GapKind::SkippedEntries(entries) => {
                Some(entries)
            }
            GapKind::UnlistedBlock { .. } | GapKind::UnlistedSegment { .. } | GapKind::LostEntries { .. } => None,
        }
    }

    pub fn signal(&self) -> Signal {
        match self.kind {
            GapKind::DamagedSegment(entries) | GapKind::MissingSegments(entries) | GapKind::SkippedEntries(entries) => {
                entries.shard.signal
            }
            GapKind::UnlistedBlock { signal, .. }
            | GapKind::UnlistedSegment { signal, .. }
            | GapKind::LostEntries { signal, .. } => signal,
        }
    }

    /// Whether answers lack rows because of it.
    pub fn lacks_rows(&self) -> bool {
        !matches!(self.kind, GapKind::SkippedEntries(_))
    }

    /// Whether an object may still bring its rows back.
    pub fn can_be_filled(&self) -> bool {
        // The kind does not tell: see `for_version`.
        !self.name.ends_with(LOST_SUFFIX)
    }

    /// The tenants with rows in it, if they are known.
    pub fn tenants(&self) -> Option<&[TenantId]> {
        match &self.kind {
            GapKind::UnlistedBlock { tenant, .. } => tenant.as_ref().map(std::slice::from_ref),
            GapKind::UnlistedSegment { tenants, .. } | GapKind::LostEntries { tenants, .. } => tenants.as_deref(),
            GapKind::DamagedSegment(_) | GapKind::MissingSegments(_) | GapKind::SkippedEntries(_) => None,
        }
    }

    pub fn may_concern(&self, tenant: &TenantId) -> bool {
        match &self.kind {
            GapKind::DamagedSegment(_) | GapKind::MissingSegments(_) => true,
            GapKind::SkippedEntries(_) => false,
            GapKind::UnlistedBlock { tenant: Some(own), .. } => own == tenant,
            GapKind::UnlistedBlock { tenant: None, .. } => self.name.starts_with(&block_prefix(tenant)),
            GapKind::UnlistedSegment { tenants, .. } | GapKind::LostEntries { tenants, .. } => {
                tenants.as_ref().is_none_or(|own| own.contains(tenant))
            }
        }
    }

    pub fn may_have_rows(&self, tenant: &TenantId, signal: Signal, range: TimeRange) -> bool {
        self.signal() == signal && TimeRange::new(self.min, self.max).overlaps(range) && self.may_concern(tenant)
    }

    /// Returns what is left before and after a segment that it contains.
    pub(crate) fn without(&self, segment: LogRange) -> Vec<CatalogGap> {
        let Some(entries) = self.entries() else { return Vec::new() };
        let before = LogRange { through: segment.after, ..entries };
        let behind = LogRange { after: segment.through, ..entries };

        let mut rest = Vec::new();
        for entries in [before, behind].into_iter().filter(|entries| entries.after < entries.through) {
            rest.push(match self.lacks_rows() {
                true => CatalogGap::missing(entries, self.max),
                false => CatalogGap::skipped(entries),
            });
        }
        rest
    }

    /// Says what is wrong with the object of [`Self::name`].
    pub fn cause(&self) -> &'static str {
        match self.kind {
            GapKind::UnlistedSegment { .. } if !self.can_be_filled() => LOST_CAUSE,
            GapKind::DamagedSegment(_)
            | GapKind::UnlistedBlock { tenant: None, .. }
            | GapKind::UnlistedSegment { tenants: None, .. } => "is damaged",
            GapKind::MissingSegments(_) => "stands for segments that are missing",
            GapKind::SkippedEntries(_) => "stands for log entries that a rebuild has skipped",
            GapKind::LostEntries { .. } => LOST_CAUSE,
            GapKind::UnlistedBlock { .. } | GapKind::UnlistedSegment { .. } => "is in no copy of the catalog",
        }
    }
}
