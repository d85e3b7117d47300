//! Counts the rows that have expired by the settings and the wall clock, but may not be destroyed yet.

use super::ledger::RetentionLedger;
use control::catalog::Catalog;
use model::duration::saturating_millis;
use model::{Signal, TenantId, TimeRange};
use serde::Serialize;
use settings::duration::format;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The rows of one tenant and signal that wait. The catalog knows only whole objects, so the sizes are upper bounds.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct HeldRows {
    pub tenant: TenantId,
    pub signal: Signal,
    pub rows: u64,
    pub bytes: u64,
    /// When the first of them may be destroyed.
    pub remaining_seconds: u64,
    pub causes: BTreeSet<String>,
}

/// The rows of one tenant in one object.
struct StoredPart {
    times: TimeRange,
    rows: u64,
    bytes: u64,
}

/// The times of the rows that one rule would destroy without the wait.
struct HeldRange {
    times: TimeRange,
    cause: String,
}

pub fn find_held_rows(catalog: &Catalog, ledger: &RetentionLedger) -> Vec<HeldRows> {
    let mut found = Vec::new();
    for ((tenant, signal), parts) in list_parts(catalog) {
        let Some(remaining) = ledger.remaining_delay(tenant, signal) else { continue };
        let mut ranges = find_held_ranges(ledger, tenant, signal);
        ranges.retain(|range| parts.iter().any(|part| part.times.overlaps(range.times)));
        if ranges.is_empty() {
            continue;
        }

        let held = || parts.iter().filter(|part| ranges.iter().any(|range| part.times.overlaps(range.times)));
        found.push(HeldRows {
            tenant: tenant.clone(),
            signal,
            rows: held().map(|part| part.rows).sum(),
            bytes: held().map(|part| part.bytes).sum(),
            remaining_seconds: remaining.as_secs(),
            causes: ranges.into_iter().map(|range| range.cause).collect(),
        });
    }
    found
}

fn list_parts(catalog: &Catalog) -> BTreeMap<(&TenantId, Signal), Vec<StoredPart>> {
    let mut parts = BTreeMap::<_, Vec<_>>::new();
    for segment in catalog.segments() {
        for entry in &segment.tenants {
            let part =
                StoredPart { times: TimeRange::new(entry.min, entry.max), rows: entry.rows, bytes: entry.size.bytes };
            parts.entry((&entry.tenant, segment.shard.signal)).or_default().push(part);
        }
    }
    for block in catalog.blocks() {
        let part = StoredPart { times: TimeRange::new(block.min, block.max), rows: block.rows, bytes: block.bytes };
        parts.entry((&block.tenant, block.signal)).or_default().push(part);
    }
    parts
}

fn find_held_ranges(ledger: &RetentionLedger, tenant: &TenantId, signal: Signal) -> Vec<HeldRange> {
    let configured = ledger.configured_rules(tenant).of_signal(signal);
    let applied = ledger.rules(tenant);
    let applied = applied.of_signal(signal);
    let oldest_kept = |now_ms: i64, period: Duration| {
        let period_ms = saturating_millis(period);
        now_ms.saturating_sub(period_ms).saturating_mul(signal.units_per_milli())
    };

    let mut ranges = Vec::new();
    let mut compare = |rule: &str, configured: Duration, applied: Option<Duration>| {
        let start = applied.map_or(i64::MIN, |period| oldest_kept(ledger.expiry_time_ms(), period));
        let end = oldest_kept(ledger.wall_ms(), configured);
        let cause = match applied {
            None => format!("{rule} {} is new", format(configured)),
            Some(period) if period != configured => format!("{rule} {} was {}", format(configured), format(period)),
            Some(_) => {
                let jump = Duration::from_secs(ledger.wall_ms().abs_diff(ledger.expiry_time_ms()) / 1000);
                format!("the clock jumped, or no compactor ran, for {}", format(jump))
            }
        };
        ranges.extend((start < end).then(|| HeldRange { times: TimeRange::new(start, end - 1), cause }));
    };

    if let Some(period) = configured.period {
        compare("retention", period, applied.period);
    }
    for (selector, keep) in &configured.shorter {
        compare(&format!("{selector}: keep"), *keep, applied.period_of(selector));
    }
    if let Some(sampling) = configured.sampling() {
        compare("sampling after", sampling.after, applied.sampling().map(|rule| rule.after));
    }
    ranges
}
