//! The response that lists the applications of several tenants.

use insights::ApplicationStatus;
use serde::Deserialize;

#[derive(Deserialize)]
pub struct HealthListing {
    pub applications: Vec<ListedApplication>,
    pub unknown_tenants: Vec<UnknownTenant>,
}

#[derive(Deserialize)]
pub struct ListedApplication {
    pub tenant: String,
    #[serde(flatten)]
    pub status: ApplicationStatus,
}

#[derive(Deserialize)]
pub struct UnknownTenant {
    pub tenant: String,
    pub error: String,
}
