//! The declared services of a tenant, with their state, their last two days, and what their managers should mend.

use crate::declaration::ServiceDeclaration;
use crate::directory::ServiceDirectory;
use crate::error::ServiceError;
use crate::recent_days::RecentDays;
use crate::resources::RecentResources;
use crate::states::MinuteRows;
use crate::storage::decode_former_names;
use counts::figures::TenantFigures;
use model::clock::unix_millis;
use requests::{MinuteOutcomes, RecentMinutes, STATE_MINUTES, ServiceState, UNTRUSTED_ADVICE};
use serde::Serialize;
use tenancy::{ReadAccess, TenantAccess};

#[derive(Serialize)]
pub struct ListedService {
    name: String,
    former_names: Vec<String>,
    declaration: ServiceDeclaration,
    /// `None` is unknown.
    state: Option<ServiceState>,
    #[serde(flatten)]
    days: RecentDays,
    /// `None` if it declares none.
    resources: Option<RecentResources>,
    /// Whole sentences.
    problems: Vec<String>,
}

impl ServiceDirectory {
    /// A service whose rows cannot be read is listed with that problem, so that it can still be changed.
    pub async fn list_services(&self, admitted: &TenantAccess<ReadAccess>) -> Result<Vec<ListedService>, ServiceError> {
        let view = self.documents.current().await?;
        let declarations = self.decode_with_resources(&view, admitted.tenant()).await?;
        let names = decode_former_names(&view, admitted.tenant()).await?;
        let mut figures = TenantFigures::default();
        let added = self.add_services(&declarations, &RecentDays::query(), &mut figures).await;
        let minutes =
            self.read_service_minutes(&declarations, STATE_MINUTES, unix_millis(), MinuteRows::AtLeastHeads).await;
        let used = self.read_recent_resources(&declarations).await;
        let failure = added.as_ref().err().or(minutes.as_ref().err()).or(used.as_ref().err()).map(ToString::to_string);
        let mut used = used.unwrap_or_default();
        let mut minutes = minutes.unwrap_or_default();

        let tenants = declarations.values().flat_map(ServiceDeclaration::list_tenants).cloned().collect();
        let unknown_tenants = self.find_unknown_tenants(tenants).await;

        let mut listed = Vec::new();
        for (name, declaration) in declarations {
            let days = figures.applications.get(&name).map(RecentDays::new).unwrap_or_default();
            let recent = minutes.remove(&name).unwrap_or_default().minutes;
            let mut resources = None;
            if declaration.resources.is_some() {
                resources = Some(used.remove(&name).unwrap_or_default());
            }
            let mut problems = self.describe_unknown_names(&declaration, &unknown_tenants);
            match &failure {
                Some(error) => problems.push(format!("Its figures are unknown: {error}.")),
                None => problems.extend(list_problems(&declaration, &days, &recent, resources.as_ref())),
            }
            let former_names = names.of_service(&name);
            let state = recent.judge_state();
            listed.push(ListedService { name, former_names, declaration, state, days, resources, problems });
        }
        Ok(listed)
    }
}

fn list_problems(
    declaration: &ServiceDeclaration,
    days: &RecentDays,
    recent: &RecentMinutes,
    resources: Option<&RecentResources>,
) -> Vec<String> {
    let is_silent = |minutes: &[MinuteOutcomes]| minutes.iter().all(|minute| minute.failed_share().is_none());
    let total = days.total();
    let mut problems = Vec::new();
    if declaration.requests.is_none() && declaration.probe.is_none() && resources.is_none() {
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
    if resources.is_some_and(|resources| !resources.is_known()) {
        problems.push("Its namespaces or hosts have had no metrics since yesterday. A name may be wrong.");
    }
    problems.into_iter().map(str::to_owned).collect()
}
