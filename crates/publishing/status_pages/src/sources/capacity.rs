//! The used and the available capacity of a tenant's hosts.

use super::PageSources;
use crate::definition::SHOWN_DAYS;
use crate::error::PageError;
use crate::readings::{CapacityAmount, CapacityReading};
use counts::figures::{DAY_MS, FigureQuery, FigureStep, HOUR_MS, ResourceKind, TenantResources};
use model::TenantId;
use page_html::format::DAY_SECONDS;

impl PageSources {
    /// `now` is in Unix seconds.
    pub(super) async fn read_capacity(&self, tenant: &TenantId, now: i64) -> Result<CapacityReading, PageError> {
        let end_ms = (now / DAY_SECONDS + 1) * DAY_MS;
        let query = FigureQuery::new(end_ms - SHOWN_DAYS * DAY_MS, end_ms, FigureStep::Day);
        let TenantResources { limits, steps } =
            self.services.counts.read_resources(&self.admit(tenant)?, &query).await?;

        let mut reading = CapacityReading {
            counted_until: limits.counted_until_ms.map(|time| now.min(time / 1000)),
            is_incomplete: !limits.incomplete.is_empty(),
            ..CapacityReading::default()
        };
        for (key, days) in steps.by_key.iter().filter(|(key, _)| key.kind == ResourceKind::Host) {
            // A host that was there for half of the day is half of a host.
            let reported_ms = &steps.reported_ms[&(key.kind, key.cluster.clone())];
            for ((day, host), [cpu_ms, memory_ms]) in (limits.start_ms / DAY_MS..).zip(days).zip(reported_ms) {
                for (sums, amount, duration) in [
                    (&mut reading.cores, host.cpu, *cpu_ms),
                    (&mut reading.memory_bytes, host.memory, memory_ms / HOUR_MS as f64),
                ] {
                    if amount.available > 0.0 && duration > 0.0 {
                        let average =
                            CapacityAmount { used: amount.used / duration, available: amount.available / duration };
                        sums.entry(day).or_default().add(average);
                    }
                }
            }
        }
        Ok(reading)
    }
}
