//! Counts each row that a tenant has sent of one signal once, wherever its copies are.
//!
//! The catalog knows the copies in checked segments. Each other segment is compared with the earlier objects, as a
//! compactor will do it, and the heads with all objects. Hidden and expired rows count, as they do in a flush.

use super::keyed_rows::{compare_head_samples, count_new_spans, count_part_copies, encode_sample_hints};
use super::sent_lines::{count_new_lines, count_repeated_lines};
use super::{FLUSH_RETRY_PAUSE, has_flushed_rows};
use crate::backends::shard_heads::HeadQuery;
use crate::error::QueryError;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use control::catalog::Catalog;
use control::catalog::usage::{DuplicateUsage, SignalUsage};
use model::{Signal, TenantId, TimeRange};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use transport::v1::{PartUse, SelectKind};

/// Only all samples of several heads show which of them two have. Their times take 16 MB.
const MAX_FETCHED_SAMPLES: u64 = 1_000_000;

/// A tenant's rows of one signal and day.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SentRows {
    /// All flushed rows, and those of heads that are not known to repeat another.
    pub sent: SignalUsage,
    /// The copies among the flushed rows.
    pub duplicates: DuplicateUsage,
}

/// What leaders have counted of a tenant and signal.
#[derive(Clone, Copy, Default)]
pub struct HeadTotals {
    /// The series are the most in one head, since shards can have the same ones.
    pub usage: SignalUsage,
    pub shards: usize,
}

pub struct UsageComparison {
    pub tenant: TenantId,
    pub signal: Signal,
    pub days: RangeInclusive<i64>,
    /// Has none of the rows in `heads`.
    pub catalog: Arc<Catalog>,
    /// `None` if no head has rows, or `days` do not include today.
    pub heads: Option<HeadTotals>,
    pub today: i64,
}

impl SentRows {
    fn flushed(catalog: &Catalog, tenant: &TenantId, signal: Signal, day: i64) -> SentRows {
        let (sent, duplicates) = catalog.flushed_usage(tenant, signal, day);
        SentRows { sent, duplicates }
    }

    fn add_heads(&mut self, heads: SignalUsage) {
        self.sent.rows += heads.rows;
        self.sent.raw_bytes += heads.raw_bytes;
        self.sent.series = self.sent.series.max(heads.series);
    }
}

impl UsageComparison {
    /// Returns today's rows by the counts of the catalog and the leaders alone.
    pub fn add_up_today(&self) -> SentRows {
        let mut today = SentRows::flushed(&self.catalog, &self.tenant, self.signal, self.today);
        today.add_heads(self.heads.unwrap_or_default().usage);
        today
    }

    /// Returns the days of which the catalog lacks rows or copies. Blocks.
    pub fn count_sent_rows(&self, rows: &TenantRows) -> Result<BTreeMap<i64, SentRows>, QueryError> {
        let UsageComparison { tenant, signal, .. } = self;
        let Some(heads) = self.heads else { return self.count_flushed_rows(rows, &self.catalog) };
        let snapshot = self.take_snapshot(rows, heads)?;
        let mut by_day = self.count_flushed_rows(rows, &snapshot.catalog)?;

        let flushed = SentRows::flushed(&snapshot.catalog, tenant, *signal, self.today);
        let today = by_day.entry(self.today).or_insert(flushed);
        match *signal {
            Signal::Logs => today.add_heads(count_new_lines(rows, snapshot)?),
            Signal::Traces => today.add_heads(count_new_spans(rows, snapshot)?),
            _ => {
                // The snapshot has only some samples. A flush since the leaders' count changes neither sum.
                let compared = compare_head_samples(rows, snapshot)?;
                today.sent = self.add_up_today().sent;
                today.sent.rows = today.sent.rows.saturating_sub(compared.copies);
                if heads.shards > 1 {
                    today.sent.series = today.sent.series.max(compared.series);
                }
            }
        }
        Ok(by_day)
    }

    fn count_flushed_rows(&self, rows: &TenantRows, catalog: &Catalog) -> Result<BTreeMap<i64, SentRows>, QueryError> {
        let mut by_day = BTreeMap::new();
        for part in catalog.unchecked_parts(&self.tenant, self.signal) {
            let day = part.usage_day();
            if !self.days.contains(&day) {
                continue;
            }
            let copies = match self.signal {
                Signal::Logs => count_repeated_lines(rows, catalog, &part)?,
                _ => count_part_copies(rows, catalog, &part)?,
            };
            let own = by_day.entry(day).or_insert_with(|| SentRows::flushed(catalog, &self.tenant, self.signal, day));
            own.duplicates = own.duplicates.plus(copies);
        }
        Ok(by_day)
    }

    /// Asks until no head has rows that the catalog has counted.
    fn take_snapshot(&self, rows: &TenantRows, heads: HeadTotals) -> Result<RowSnapshot, QueryError> {
        let hints = encode_sample_hints();
        let all = rows.head_query(SelectKind::Rows, &[], TimeRange::ALL);
        let query = match self.signal {
            Signal::Metrics => HeadQuery { range: self.select_sample_times(heads), argument: &hints, ..all },
            _ => HeadQuery { parts: PartUse::Encode, ..all },
        };
        loop {
            let snapshot = rows.snapshot(&HeadQuery { max_bytes: rows.budget.remaining_read(), ..query })?;
            if !snapshot.heads.heads.iter().any(|head| has_flushed_rows(&snapshot.catalog, head.shard, head.flushed)) {
                return Ok(snapshot);
            }
            rows.budget.check()?;
            std::thread::sleep(FLUSH_RETRY_PAUSE);
        }
    }

    /// A leader counts each of its samples once, and few of them are older than the newest stored one.
    fn select_sample_times(&self, heads: HeadTotals) -> TimeRange {
        if heads.shards > 1 && heads.usage.rows <= MAX_FETCHED_SAMPLES {
            return TimeRange::ALL;
        }
        let stored = self.catalog.count_sources(&self.tenant, self.signal);
        TimeRange::new(i64::MIN, stored.map(|part| part.times.max).max().unwrap_or(i64::MIN))
    }
}
