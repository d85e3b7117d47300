//! Stores the verdicts of a tenant as series.

use crate::error::RulerError;
use crate::memory_account::MemoryReservation;
use crate::record::{self, RecordedValue};
use crate::ruler::Ruler;
use crate::storage::QueryTenants;
use insights::{ApplicationStatus, STATUS_SELECTOR};
use model::{Labels, TenantId};
use std::collections::HashSet;

pub struct HealthSeries {
    ruler: Ruler,
    tenant: TenantId,
    /// The series that have no stale marker yet. `None` if only a query can tell.
    live: Option<HashSet<Labels>>,
}

impl HealthSeries {
    pub fn new(ruler: Ruler, tenant: TenantId) -> HealthSeries {
        HealthSeries { ruler, tenant, live: None }
    }

    /// `time_ms` is that of the samples.
    pub async fn store(&mut self, applications: &[ApplicationStatus], time_ms: i64) -> Result<(), RulerError> {
        let current: HashSet<Labels> = applications.iter().flat_map(ApplicationStatus::to_series).collect();
        let previous = match self.live.take() {
            // If all applications are gone, the tenant may have been deleted. Stale markers would bring it back.
            Some(known) if known.is_empty() || !current.is_empty() => known,
            _ => self.query_live(time_ms).await?,
        };

        let mut samples = Vec::from_iter(current.iter().map(|labels| (labels.clone(), RecordedValue::Float(1.0))));
        samples.extend(previous.difference(&current).map(|labels| (labels.clone(), RecordedValue::stale())));
        if !samples.is_empty() {
            let body = encoding::snappy::compress(&record::encode_push(&samples, time_ms));
            self.ruler.inner.backend.push_health(&self.tenant, body, self.ruler.settings().timeout).await?;
        }
        self.live = Some(current);
        Ok(())
    }

    async fn query_live(&self, time_ms: i64) -> Result<HashSet<Labels>, RulerError> {
        let storage = &self.ruler.inner.services.evaluator.storage;
        let tenants = QueryTenants { owner: &self.tenant, sources: &[] };
        let samples =
            storage.query_floats(tenants, STATUS_SELECTOR, time_ms, &mut MemoryReservation::default()).await?;
        Ok(samples.into_iter().map(|(labels, _)| Labels::from_pairs(labels)).collect())
    }
}
