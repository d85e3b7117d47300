//! Judges one tenant with what it has saved. Documents come from the copy in memory, and none is needed for a verdict.

use crate::application_judge::{ApplicationJudge, read_if_available};
use crate::dismissals::read_dismissals;
use crate::error::JudgeError;
use crate::marks::read_marks;
use crate::statuses::JudgedRows;
use documents::DocumentOwner;
use insights::{ApplicationHealth, ApplicationStatus, AvailabilityObjective, BurnEvidence, BurnVerdicts, TenantStatus};
use model::{QueryMemory, Reason, TenantId};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::Duration;
use tenancy::{ReadAccess, TenantAccess};
use tokio::time::timeout;

/// Several reads of a bucket that hangs can outlast the minute for which a ruler waits.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(40);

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
        let mut judging = pin!(self.judge_tenant(admitted, JudgedRows::All, memory, now));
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
        status.burns =
            read_if_available("objectives", self.judge_budgets(admitted.tenant(), &status.applications, now)).await;
        Ok(status)
    }

    /// Recent rows can show that an application fails. Without its history, they cannot show that it is well.
    async fn find_failures_in_heads(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        memory: &QueryMemory,
        now: i64,
    ) -> Option<TenantStatus> {
        // Older rulers would end the outages of the applications that are left out. Documents have versions only once
        // the feature version excludes such rulers.
        let view = read_if_available("versions", async { Ok(self.documents.recent().await?) }).await?;
        view.version(&DocumentOwner::tenant(admitted.tenant()))?;

        let mut applications = self.judge_tenant(admitted, JudgedRows::Heads, memory, now).await.ok()?.applications;
        applications.retain(|one| one.health == ApplicationHealth::Failing);
        if applications.is_empty() {
            return None;
        }
        Some(TenantStatus { applications, is_partial: true, ..TenantStatus::default() })
    }

    /// Reads the objectives only if they can matter.
    async fn judge_budgets(
        &self,
        tenant: &TenantId,
        applications: &[ApplicationStatus],
        now: i64,
    ) -> Result<BurnVerdicts, JudgeError> {
        let mut objectives = None;
        if applications.iter().any(|status| BurnEvidence::new(status, now).needs_objective()) {
            objectives = Some(objectives::read_objectives(&self.documents.recent().await?, tenant).await?);
        }

        let mut burns = BurnVerdicts::new();
        for status in applications {
            let objective = match &objectives {
                Some(objectives) => objectives.get(&status.name),
                None => Some(&AvailabilityObjective::STRICTEST),
            };
            if let Some(verdict) = objective.and_then(|objective| BurnEvidence::new(status, now).judge(objective)) {
                burns.insert(status.name.clone(), verdict);
            }
        }
        Ok(burns)
    }

    /// Marks and dismissals are read only if they can matter.
    pub(crate) async fn judge_tenant(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        rows: JudgedRows,
        memory: &QueryMemory,
        now: i64,
    ) -> Result<TenantStatus, JudgeError> {
        let mut applications = self.judge_rows(admitted, rows, Vec::new(), now).await?;

        let has_errors =
            |one: &&ApplicationStatus| matches!(one.health, ApplicationHealth::Failing | ApplicationHealth::Errors);
        let with_errors = BTreeSet::from_iter(applications.iter().filter(has_errors).map(|one| &one.name));
        if !with_errors.is_empty() {
            let read = async { read_marks(&self.documents.recent().await?, admitted.tenant(), memory).await };
            let marks = read_if_available("marks", read).await.unwrap_or_default();
            if marks.iter().any(|mark| with_errors.contains(&mark.application)) {
                let marked = self.judge_rows(admitted, rows, marks, now).await?;
                applications = keep_muted_requests(marked, &applications);
            }
        }

        let mut dismissed = BTreeSet::new();
        let silent = Vec::from_iter(applications.iter().filter(|one| one.health == ApplicationHealth::Silent));
        if !silent.is_empty() {
            let read = async { read_dismissals(&self.documents.recent().await?, admitted.tenant()).await };
            let times = read_if_available("dismissals", read).await.unwrap_or_default();
            for ApplicationStatus { name, details, .. } in silent {
                if details.as_ref().zip(times.get(name)).is_some_and(|(details, time)| details.last_seen <= *time) {
                    dismissed.insert(name.clone());
                }
            }
        }
        applications.retain(|one| !dismissed.contains(&one.name));
        Ok(TenantStatus { applications, dismissed, ..TenantStatus::default() })
    }
}

/// A failed request spends the error budget even if its error is ignored.
fn keep_muted_requests(mut marked: Vec<ApplicationStatus>, unmarked: &[ApplicationStatus]) -> Vec<ApplicationStatus> {
    let unmarked = BTreeMap::from_iter(unmarked.iter().map(|one| (&one.name, &one.details)));
    for status in &mut marked {
        if let Some(details) = &mut status.details
            && let Some(Some(original)) = unmarked.get(&status.name)
        {
            details.recent_requests = original.recent_requests;
        }
    }
    marked
}
