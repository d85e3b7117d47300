//! The declared services of a tenant, with their state, their last two days, and what their managers should mend.

use crate::ServiceDirectory;
use crate::candidates::{RecentDays, UNTRUSTED_ADVICE};
use crate::declaration::ServiceDeclaration;
use crate::error::ServiceError;
use counts::figures::TenantFigures;
use model::clock::unix_millis;
use requests::{MinuteOutcomes, RecentMinutes, STATE_MINUTES, ServiceState};
use serde::Serialize;
use tenancy::{ReadAccess, TenantAccess};

#[derive(Serialize)]
pub struct ListedService {
    name: String,
    declaration: ServiceDeclaration,
    /// `None` is unknown.
    state: Option<ServiceState>,
    #[serde(flatten)]
    days: RecentDays,
    /// Whole sentences.
    problems: Vec<String>,
}

impl ServiceDirectory {
    /// A service whose rows cannot be read is listed with that problem, so that it can still be changed.
    pub async fn list_services(&self, admitted: &TenantAccess<ReadAccess>) -> Result<Vec<ListedService>, ServiceError> {
        let declarations = self.read_current_declarations(admitted.tenant()).await?;
        let mut figures = TenantFigures::default();
        let added = self.add_services(&declarations, &RecentDays::query(), &mut figures).await;
        let minutes = self.read_service_minutes(&declarations, STATE_MINUTES, unix_millis()).await;
        let failure = added.err().map(|error| error.to_string()).or(minutes.as_ref().err().map(ToString::to_string));
        let mut minutes = minutes.unwrap_or_default();

        let mut listed = Vec::new();
        for (name, declaration) in declarations {
            let days = figures.applications.get(&name).map(RecentDays::new).unwrap_or_default();
            let recent = minutes.remove(&name).unwrap_or_default();
            let problems = match &failure {
                Some(error) => vec![format!("Its figures are unknown: {error}.")],
                None => list_problems(&declaration, &days, &recent),
            };
            listed.push(ListedService { name, declaration, state: recent.judge_state(), days, problems });
        }
        Ok(listed)
    }
}

fn list_problems(declaration: &ServiceDeclaration, days: &RecentDays, recent: &RecentMinutes) -> Vec<String> {
    let is_silent = |minutes: &[MinuteOutcomes]| minutes.iter().all(|minute| minute.failed_share().is_none());
    let total = days.total();
    let mut problems = Vec::new();
    if declaration.requests.is_none() && declaration.probe.is_none() {
        problems.push("The tenant of its source was deleted. Choose another source.");
    }
    if total.untrusted_hours > 0 {
        problems.push(UNTRUSTED_ADVICE);
    } else if declaration.requests.is_some() && total.requests == 0 && is_silent(&recent.requests) {
        problems.push("Its source has had no request since yesterday. A name may be wrong, or may have changed.");
    }
    if declaration.probe.is_some() && is_silent(&recent.probes) {
        problems.push("Its probe has had no result for an hour. Its name may be wrong, or its agent may be away.");
    }
    problems.into_iter().map(str::to_owned).collect()
}
