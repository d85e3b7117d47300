//! The availability that a tenant's services should reach, and what is left of their error `budgets`. `burns` finds
//! those that are spent fast.
//!
//! Each objective is a document, whose id is the name of its service. The caller checks all rights.

mod budgets;
mod burns;
#[cfg(test)]
mod tests;

pub use budgets::{ErrorBudget, list_budgets};
pub use burns::judge_burns;

use crate::error::ServiceError;
use documents::{DocumentError, DocumentKind, DocumentOwner, DocumentView, SavedDocument, SavedDocuments};
use insights::{AvailabilityObjective, TenantObjectives};
use model::TenantId;
use serde::Deserialize;

const MAX_NAME_BYTES: usize = 256;
const MIN_PERCENT: f64 = 90.0;
const MAX_PERCENT: f64 = 99.999;
const MAX_DAYS: u16 = 90;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ObjectiveChange {
    pub application: String,
    /// Only an explicit null removes it.
    #[serde(deserialize_with = "Option::deserialize")]
    pub objective: Option<AvailabilityObjective>,
}

/// Takes no request once the documents are migrated.
pub async fn read_objectives(view: &DocumentView, tenant: &TenantId) -> Result<TenantObjectives, DocumentError> {
    let mut objectives = TenantObjectives::new();
    for (application, document) in view.read_all(&DocumentOwner::tenant(tenant), DocumentKind::Objective).await? {
        objectives.insert(application, document.decode()?);
    }
    Ok(objectives)
}

pub async fn change_objective(
    documents: &SavedDocuments,
    tenant: &TenantId,
    change: ObjectiveChange,
) -> Result<(), ServiceError> {
    change.check()?;
    let document = change.objective.as_ref().map(SavedDocument::encode).transpose()?;
    let owner = DocumentOwner::tenant(tenant);
    Ok(documents.set(&owner, DocumentKind::Objective, &change.application, document).await?)
}

impl ObjectiveChange {
    pub fn check(&self) -> Result<(), ServiceError> {
        if !(1..=MAX_NAME_BYTES).contains(&self.application.len()) {
            let why = format!("the name of a service has 1 to {MAX_NAME_BYTES} bytes");
            return Err(ServiceError::Invalid(why));
        }
        let Some(objective) = self.objective else { return Ok(()) };

        if !(MIN_PERCENT..=MAX_PERCENT).contains(&objective.percent) || !(1..=MAX_DAYS).contains(&objective.days) {
            let allowed = format!("{MIN_PERCENT} to {MAX_PERCENT} percent over 1 to {MAX_DAYS} days");
            return Err(ServiceError::Invalid(format!("an objective is {allowed}")));
        }
        Ok(())
    }
}
