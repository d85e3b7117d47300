//! The applications of many tenants, from their stored verdicts.
//!
//! Each tenant is read alone, so its limits and failures affect no other. The worst tenants are then judged again, since
//! series have no reasons, and so are those that have no stored verdicts.

use crate::application_judge::{ApplicationJudge, read_if_available};
use crate::error::JudgeError;
use crate::judgment::JudgedRows;
use crate::statuses::WantedCauses;
use futures::{StreamExt, stream};
use insights::{ApplicationHealth, ApplicationStatus};
use model::{QueryMemory, TenantId};
use serde::Serialize;
use std::sync::Arc;
use std::time::Duration;
use tenancy::{ReadAccess, TenantAccess};
use tokio::time::{Instant, timeout_at};

const MAX_TENANTS_WITH_DETAILS: usize = 30;
const MAX_CONCURRENT_TENANTS: usize = 8;
/// For reading all stored verdicts, and again for judging the tenants that have none.
const STEP_TIMEOUT: Duration = Duration::from_secs(15);
/// A large tenant must not delay the answer for its reasons.
const DETAILS_TIMEOUT: Duration = Duration::from_secs(3);
/// A row without its name and namespace, in memory and as JSON.
const ROW_BYTES: usize = 500;

struct HealthListingRequest {
    judge: ApplicationJudge,
    memory: Arc<QueryMemory>,
}

#[derive(Default, Serialize)]
pub struct HealthListing {
    applications: Vec<ListedApplication>,
    unknown_tenants: Vec<UnknownTenant>,
}

#[derive(Serialize)]
struct ListedApplication {
    tenant: TenantId,
    #[serde(flatten)]
    status: ApplicationStatus,
}

#[derive(Serialize)]
struct UnknownTenant {
    tenant: TenantId,
    error: String,
}

struct TenantVerdicts {
    admitted: TenantAccess<ReadAccess>,
    applications: Vec<ApplicationStatus>,
    /// Why there are no applications.
    error: Option<JudgeError>,
}

impl ApplicationJudge {
    /// Lists the applications at the Unix second `now`, and charges them to `memory`.
    pub async fn list_health(
        &self,
        admitted: Vec<TenantAccess<ReadAccess>>,
        memory: Arc<QueryMemory>,
        now: i64,
    ) -> HealthListing {
        let request = &HealthListingRequest { judge: self.clone(), memory };
        // This brings the copy up to date. The person may just have saved a mark through another querier.
        read_if_available("versions", async { Ok(self.documents.current().await?) }).await;

        let deadline = Instant::now() + STEP_TIMEOUT;
        let reads = stream::iter(admitted).map(|admitted| read_stored(request, admitted, now, deadline));
        let mut tenants: Vec<_> = reads.buffer_unordered(MAX_CONCURRENT_TENANTS).collect().await;
        tenants.sort_by_key(|one| (one.applications.is_empty(), one.worst_health(), one.admitted.tenant().clone()));

        let begun = Instant::now();
        let mut judgements = Vec::new();
        for (rank, tenant) in tenants.iter_mut().enumerate() {
            if tenant.applications.is_empty() {
                judgements.push(tenant.judge_again(request, now, begun + STEP_TIMEOUT));
            } else if rank < MAX_TENANTS_WITH_DETAILS {
                judgements.push(tenant.judge_again(request, now, begun + DETAILS_TIMEOUT));
            }
        }
        stream::iter(judgements).buffer_unordered(MAX_CONCURRENT_TENANTS).count().await;
        build_listing(tenants)
    }
}

/// A tenant whose series cannot be read is judged like one that has none.
async fn read_stored(
    request: &HealthListingRequest,
    admitted: TenantAccess<ReadAccess>,
    now: i64,
    deadline: Instant,
) -> TenantVerdicts {
    let read = request.judge.read_stored_statuses(&admitted, now);
    let applications = load_within_limits(request, deadline, read).await.unwrap_or_default();
    TenantVerdicts { admitted, applications, error: None }
}

impl TenantVerdicts {
    fn worst_health(&self) -> Option<ApplicationHealth> {
        self.applications.iter().map(|one| one.health).min()
    }

    /// Keeps the stored verdicts if this fails.
    async fn judge_again(&mut self, request: &HealthListingRequest, now: i64, deadline: Instant) {
        let judge = async {
            Ok(request
                .judge
                .judge_tenant(&self.admitted, JudgedRows::All, WantedCauses::All, &request.memory, now)
                .await?
                .applications)
        };
        match load_within_limits(request, deadline, Box::pin(judge)).await {
            // The stored verdicts of an earlier time can outlast the rows that they rest on.
            Ok(applications) if !applications.is_empty() => self.applications = applications,
            Err(error) if self.applications.is_empty() => self.error = Some(error),
            _ => {}
        }
    }
}

async fn load_within_limits(
    request: &HealthListingRequest,
    deadline: Instant,
    load: impl Future<Output = Result<Vec<ApplicationStatus>, JudgeError>>,
) -> Result<Vec<ApplicationStatus>, JudgeError> {
    if Instant::now() >= deadline {
        return Err(JudgeError::Late);
    }
    let applications = timeout_at(deadline, load).await.map_err(|_| JudgeError::Late)??;
    for one in &applications {
        let label_bytes = one.name.len() + one.badge.len() + one.namespace.as_ref().map_or(0, String::len);
        request.memory.charge((ROW_BYTES + 2 * label_bytes) as u64)?;
    }
    Ok(applications)
}

fn build_listing(tenants: Vec<TenantVerdicts>) -> HealthListing {
    let mut listing = HealthListing::default();
    for TenantVerdicts { admitted, applications, error } in tenants {
        let tenant = admitted.tenant();
        if let Some(error) = error {
            listing.unknown_tenants.push(UnknownTenant { tenant: tenant.clone(), error: error.to_string() });
        }
        for status in applications {
            listing.applications.push(ListedApplication { tenant: tenant.clone(), status });
        }
    }
    listing.applications.sort_by(|a, b| a.sort_key().cmp(&b.sort_key()));
    listing
}

impl ListedApplication {
    fn sort_key(&self) -> (ApplicationHealth, &TenantId, &str) {
        (self.status.health, &self.tenant, &self.status.name)
    }
}
