//! A round of one tenant, with its error budgets. It goes on without the bucket.

use crate::application_judge::{ApplicationJudge, read_if_available};
use crate::error::JudgeError;
use crate::judgment::JudgedRows;
use crate::statuses::WantedCauses;
use insights::{ApplicationHealth, TenantStatus};
use model::{QueryMemory, Reason, TenantId};
use services::objectives;
use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;
use tenancy::{ReadAccess, TenantAccess};
use tokio::time::timeout;

/// Several reads of a bucket that hangs can outlast the minute for which a ruler waits.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(40);
/// A querier that has just started may wait for its documents, and judging must go on without them.
const SERVICE_LISTING_TIMEOUT: Duration = Duration::from_secs(1);

impl ApplicationJudge {
    /// Judges a tenant and its error budgets for a ruler, at the Unix second `now`.
    ///
    /// # Errors
    /// Some rows cannot be read now, and those of the heads show no failure.
    pub async fn judge_round(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        memory: &QueryMemory,
        now: i64,
    ) -> Result<TenantStatus, JudgeError> {
        let mut judging = pin!(self.judge_tenant(admitted, JudgedRows::All, WantedCauses::OfOutages, memory, now));
        let early = timeout(HISTORY_TIMEOUT, &mut judging).await.ok();
        let lacks_rows = match &early {
            Some(Ok(_)) => false,
            Some(Err(error)) => matches!(error.reason(), Reason::Unavailable | Reason::Timeout),
            None => true,
        };
        if lacks_rows && let Some(status) = self.find_failures_in_heads(admitted, memory, now).await {
            return Ok(status);
        }

        let mut status = match early {
            Some(result) => result?,
            None => judging.await?,
        };
        if status.has_services {
            self.judge_budgets(admitted.tenant(), &mut status, now).await;
        }
        Ok(status)
    }

    /// Lists the tenants that have rows or declare services.
    pub async fn list_tenants(&self) -> BTreeSet<TenantId> {
        let mut tenants = self.querier.list_tenants().await;
        match timeout(SERVICE_LISTING_TIMEOUT, self.services.list_declaring_tenants()).await {
            Ok(Ok(declaring)) => tenants.extend(declaring),
            outcome => tracing::warn!(?outcome, "failed to list the tenants of services; judging only those with rows"),
        }
        tenants
    }

    /// Recent rows can show that an application fails. Without its history, they cannot show that it is well.
    async fn find_failures_in_heads(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        memory: &QueryMemory,
        now: i64,
    ) -> Option<TenantStatus> {
        let mut applications = self
            .judge_tenant(admitted, JudgedRows::Heads, WantedCauses::OfOutages, memory, now)
            .await
            .ok()?
            .applications;
        applications.retain(|one| one.health == ApplicationHealth::Failing);
        if applications.is_empty() {
            return None;
        }
        Some(TenantStatus { is_partial: true, ..TenantStatus::new(applications) })
    }

    /// Sets no verdicts if the alerts of budgets must stay as they are.
    async fn judge_budgets(&self, tenant: &TenantId, status: &mut TenantStatus, now: i64) {
        let read = async { Ok(objectives::read_objectives(&self.documents.recent().await?, tenant).await?) };
        let Some(mut objectives) = read_if_available("objectives", read).await else { return };
        // Missing data ends no alert, so that of a retired service ends with its tile.
        let tiles = BTreeSet::from_iter(status.applications.iter().map(|tile| &tile.name));
        objectives.retain(|name, _| tiles.contains(name));
        status.objectives = Some(objectives.keys().cloned().collect());

        match objectives::judge_burns(&self.services, tenant, &objectives, (now + 1) * 1000).await {
            Ok(burns) => status.burns = Some(burns),
            Err(error) => {
                tracing::warn!(%tenant, %error, "failed to judge error budgets; their alerts stay as they are")
            }
        }
    }
}
