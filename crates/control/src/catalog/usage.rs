//! What each tenant sends and stores. Rows are counted when their segment enters the catalog.
//!
//! A row that is sent again is in two segments. Such copies are counted apart, and reports show the difference.

mod records;
mod several_shards;

use crate::catalog::counts::CountSource;
use crate::catalog::entry::{SegmentEntry, TenantEntry};
use crate::catalog::state::Catalog;
use crate::state::FeatureVersion;
use crate::state::collections::{OrdMap, map_changes, set_in_map, value_change};
use model::{Signal, TenantId};
use records::TenantIntake;
pub use records::{DuplicateUsage, SignalUsage, TenantUsage};
use serde::{Deserialize, Serialize};
pub use several_shards::{ACTIVE_WINDOW_MS, UsageSeriesCount};
use std::collections::BTreeMap;

pub const DAY_MS: i64 = 86_400_000;
/// The compactor has this many days to copy a day to the bucket.
const RECENT_DAYS: usize = 3;

pub type DayUsage = BTreeMap<TenantId, TenantUsage>;

/// By days since 1970, in UTC.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct RecentIntake(Vec<(i64, OrdMap<TenantId, TenantIntake>)>);

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IntakeChange {
    /// All other days are dropped.
    Days(Vec<i64>),
    Tenant(i64, TenantId, Option<TenantIntake>),
}

impl RecentIntake {
    pub(crate) fn changes_since(&self, older: &RecentIntake) -> impl Iterator<Item = IntakeChange> + use<> {
        let days = |intake: &RecentIntake| Vec::from_iter(intake.0.iter().map(|(day, _)| *day));
        let mut changes = Vec::from_iter(value_change(&days(older), &days(self)).map(IntakeChange::Days));
        for (day, tenants) in &self.0 {
            let before = older.tenants_of(*day);
            let changed = map_changes(&before, tenants);
            changes.extend(changed.map(|(tenant, intake)| IntakeChange::Tenant(*day, tenant, intake)));
        }
        changes.into_iter()
    }

    pub(crate) fn apply_change(&mut self, change: IntakeChange) {
        match change {
            IntakeChange::Days(days) => self.0 = days.into_iter().map(|day| (day, self.tenants_of(day))).collect(),
            IntakeChange::Tenant(day, tenant, intake) => {
                drop(set_in_map(find_or_push(&mut self.0, day), tenant, intake))
            }
        }
    }

    fn tenants_of(&self, day: i64) -> OrdMap<TenantId, TenantIntake> {
        self.0.iter().find(|(known, _)| *known == day).map(|(_, tenants)| tenants.clone()).unwrap_or_default()
    }

    pub(crate) fn add_segment(&mut self, segment: &SegmentEntry, features: FeatureVersion) {
        let tenants = find_or_push(&mut self.0, segment.usage_day());
        for part in &segment.tenants {
            let raw_bytes = segment.raw_bytes_of(part);
            let rows = part.rows.saturating_sub(part.size.free_rows);
            let intake = tenants.entry(part.tenant.clone()).or_default();
            intake.add_rows(segment.shard.signal, rows, raw_bytes);
            if features >= FeatureVersion::SPREAD_TENANTS {
                intake.add_flush(segment.shard, segment.order, part.size.series);
            } else {
                intake.add_series_by_shard(segment.shard, part.size.series);
            }
        }
        self.0.drain(..self.0.len().saturating_sub(RECENT_DAYS));
    }

    /// Returns `None` if the day is no longer recent, or the tenant has sent nothing on it.
    fn find_mut(&mut self, day: i64, tenant: &TenantId) -> Option<&mut TenantIntake> {
        self.0.iter_mut().find(|(known, _)| *known == day)?.1.get_mut(tenant)
    }

    fn find(&self, day: i64, tenant: &TenantId) -> Option<&TenantIntake> {
        self.0.iter().find(|(known, _)| *known == day)?.1.get(tenant)
    }

    /// Whether a tenant's part of a segment was counted on a recent day, and its copies were not taken off yet.
    pub(crate) fn is_unchecked(&self, segment: &SegmentEntry, tenant: &TenantId) -> bool {
        let shards = self.find(segment.usage_day(), tenant).and_then(|own| own.shards.get(&segment.shard.signal));
        shards.is_some_and(|shards| shards.unchecked_orders.contains(&segment.order))
    }

    /// Changes nothing for a part that is checked already.
    pub(crate) fn record_copies(&mut self, segment: &SegmentEntry, tenant: &TenantId, copies: DuplicateUsage) {
        if let Some(intake) = self.find_mut(segment.usage_day(), tenant) {
            intake.record_copies(segment.shard.signal, segment.order, copies);
        }
    }
}

fn find_or_push<K: PartialEq, V: Default>(pairs: &mut Vec<(K, V)>, key: K) -> &mut V {
    let at = pairs.iter().position(|(known, _)| *known == key).unwrap_or(pairs.len());
    pairs.extend((at == pairs.len()).then(|| (key, V::default())));
    &mut pairs[at].1
}

/// Returns a part's own size. For an entry without sizes, `total` is divided by rows.
fn share_of(total: u64, segment: &SegmentEntry, part: &TenantEntry, size: impl Fn(&TenantEntry) -> u64) -> u64 {
    match part.size.bytes {
        0 => (u128::from(total) * u128::from(part.rows) / u128::from(segment.rows.max(1))) as u64,
        _ => size(part),
    }
}

impl SegmentEntry {
    /// The day on which its rows count as use.
    pub fn usage_day(&self) -> i64 {
        self.created.div_euclid(DAY_MS)
    }

    /// The size of a tenant's rows before encoding.
    pub fn raw_bytes_of(&self, part: &TenantEntry) -> u64 {
        share_of(self.raw_bytes, self, part, |part| part.size.raw_bytes)
    }
}

impl CountSource<'_> {
    /// The day on which its rows count as use.
    pub fn usage_day(&self) -> i64 {
        self.created_ms.div_euclid(DAY_MS)
    }
}

impl Catalog {
    /// Returns the bytes that each tenant has in segments and blocks now.
    pub fn stored_usage(&self) -> DayUsage {
        let mut usage = DayUsage::new();
        let mut add = |tenant: &TenantId, signal: Signal, bytes: u64| {
            usage.entry(tenant.clone()).or_default().update(signal, |own| own.stored_bytes += bytes);
        };
        for (tenant, signal, blocks) in self.blocks_by_tenant() {
            add(tenant, signal, blocks.iter().map(|block| block.bytes).sum());
        }
        for segment in self.segments() {
            let directory = segment.bytes.saturating_sub(segment.tenants.iter().map(|part| part.size.bytes).sum());
            let size = |part: &TenantEntry| part.size.bytes + directory / segment.tenants.len() as u64;
            segment
                .tenants
                .iter()
                .for_each(|part| add(&part.tenant, segment.shard.signal, share_of(segment.bytes, segment, part, size)));
        }
        usage
    }

    /// The days of which [`Catalog::update_usage`] knows what was sent.
    pub fn recent_usage_days(&self) -> impl Iterator<Item = i64> {
        self.intake.0.iter().map(|(day, _)| *day)
    }

    /// Returns what a tenant has flushed on a recent day, and the copies in the checked segments among that.
    pub fn flushed_usage(&self, tenant: &TenantId, signal: Signal, day: i64) -> (SignalUsage, DuplicateUsage) {
        let Some(intake) = self.intake.find(day, tenant) else { return Default::default() };
        let sent = intake.by_signal().find(|(own, _)| *own == signal).map(|(_, sent)| sent);
        (sent.unwrap_or_default(), intake.duplicates(signal))
    }

    /// Updates a saved report. What was sent and its duplicates only rise, because a rebuilt catalog may know less.
    pub fn update_usage(&self, report: &mut DayUsage, day: i64, today: i64) {
        if day == today {
            report.values_mut().for_each(TenantUsage::clear_stored_bytes);
            for (tenant, stored) in self.stored_usage() {
                let own = report.entry(tenant).or_default();
                for (signal, stored) in stored.by_signal() {
                    own.update(signal, |own| own.stored_bytes = stored.stored_bytes);
                }
            }
        }
        for (tenant, intake) in self.intake.0.iter().filter(|(known, _)| *known == day).flat_map(|(_, tenants)| tenants)
        {
            let own = report.entry(tenant.clone()).or_default();
            for (signal, sent) in intake.by_signal() {
                own.raise_sent(signal, sent, intake.duplicates(signal));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::{CatalogCommand, PartSize};
    use crate::state::ControlPart;
    use model::ShardId;

    const SIZE: PartSize = PartSize { raw_bytes: 70, bytes: 40, series: 5, free_rows: 0 };

    /// Adds a segment while some replicas are of 0.4.0.
    fn add(catalog: &mut Catalog, shard: (Signal, u32), day: i64, size: PartSize) {
        add_at(catalog, shard, day, size, FeatureVersion::EMPTIED_FOLDERS);
    }

    /// Adds a segment of two tenants twice, as a leader does that gets no reply.
    fn add_at(
        catalog: &mut Catalog,
        (signal, index): (Signal, u32),
        day: i64,
        size: PartSize,
        features: FeatureVersion,
    ) {
        let shard = ShardId { signal, index };
        let name = catalog.version().to_string();
        let tenants = [(TenantId::anonymous(), 1), (TenantId::ouro(), 3)]
            .map(|(tenant, rows)| TenantEntry { tenant, rows, min: 0, max: 0, size })
            .into();
        let after = catalog.shard(shard).through;
        let created = day * DAY_MS;
        let segment = SegmentEntry {
            name,
            shard,
            level: 0,
            after,
            through: after + 1,
            term: 1,
            created,
            order: 0,
            rows: 4,
            raw_bytes: 140,
            bytes: 100,
            tenants,
        };
        let command = CatalogCommand::Add { segment }.encode();
        (0..2).for_each(|_| drop(catalog.apply_command(&command, features)));
    }

    #[test]
    fn rows_are_counted_once_on_their_day() {
        let mut catalog = Catalog::default();
        let mut report = DayUsage::new();
        [SIZE, PartSize::default()].into_iter().for_each(|size| add(&mut catalog, (Signal::Logs, 0), 7, size));
        [0, 0, 1].into_iter().for_each(|shard| add(&mut catalog, (Signal::Metrics, shard), 7, SIZE));
        let mut restored = Catalog::default();
        restored.apply(&CatalogCommand::Restore { catalog: Box::new(catalog.clone()) }.encode());
        restored.update_usage(&mut report, 7, 7);
        let want = TenantUsage {
            log_lines: 2,
            log_bytes: 70 + 35,
            samples: 3,
            series: 10,
            stored_log_bytes: 50 + 25,
            stored_metric_bytes: 150,
            ..TenantUsage::default()
        };
        for today in 8..11 {
            add(&mut catalog, (Signal::Logs, 0), today, SIZE);
            catalog.update_usage(&mut report, 7, today);
            assert_eq!(report[&TenantId::anonymous()], want);
        }
        assert!(catalog.recent_usage_days().eq(8..11));
    }

    #[test]
    fn the_series_of_several_shards_wait_for_a_count() {
        let tenant = TenantId::anonymous();
        let flush = |catalog: &mut Catalog, shard, day, series| {
            let size = PartSize { series, ..SIZE };
            add_at(catalog, (Signal::Metrics, shard), day, size, FeatureVersion::SPREAD_TENANTS);
        };
        let used_series = |catalog: &Catalog| {
            let mut report = DayUsage::new();
            catalog.update_usage(&mut report, 7, 7);
            report[&tenant].series
        };
        let find_due = |catalog: &Catalog| catalog.due_series_counts().into_iter().find(|due| due.tenant == tenant);

        let mut catalog = Catalog::default();
        flush(&mut catalog, 0, 7, 90);
        assert!(find_due(&catalog).is_none());
        flush(&mut catalog, 1, 7, 30);
        assert_eq!(used_series(&catalog), 90);

        // A flush during a count needs another one, which may find fewer in its own time.
        let first = find_due(&catalog).expect("due");
        flush(&mut catalog, 1, 7, 40);
        catalog.apply(&CatalogCommand::RecordSeries { count: first, series: 100 }.encode());
        let second = find_due(&catalog).expect("due");
        assert_eq!((second.day, second.after_order, second.through_order), (7, 2, 3));
        catalog.apply(&CatalogCommand::RecordSeries { count: second, series: 95 }.encode());
        assert_eq!((used_series(&catalog), find_due(&catalog)), (100, None));
    }

    #[test]
    fn a_later_signal_adds_a_field_and_changes_no_other() {
        let mut catalog = Catalog::default();
        let mut check = |signal, intake: &str, usage: &str| {
            add(&mut catalog, (signal, 0), 7, SIZE);
            let mut report = DayUsage::new();
            catalog.update_usage(&mut report, 7, 7);
            let tenant = TenantId::anonymous();
            let want = format!(r#"{{"lines":0,"bytes":0,"samples":1,"series":[[0,5]]{intake}}}"#);
            assert_eq!(serde_json::to_string(&catalog.intake.0[0].1[&tenant]).expect("encodes"), want);
            let released = r#""log_lines":0,"log_bytes":0,"samples":1,"series":5,"stored_log_bytes":0"#;
            let want = format!(r#"{{{released},"stored_metric_bytes":50{usage}}}"#);
            assert_eq!(serde_json::to_string(&report[&tenant]).expect("encodes"), want);
        };
        check(Signal::Metrics, "", "");
        check(
            Signal::from_name("traces").expect("a reserved name"),
            r#","signals":{"traces":{"rows":1,"raw_bytes":70,"series":[[0,5]]}}"#,
            r#","signals":{"traces":{"rows":1,"raw_bytes":70,"series":5,"stored_bytes":50}}"#,
        );
    }
}
