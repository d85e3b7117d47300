//! The document of a link.
//!
//! Its secret is `TENANT.RANDOM`, and its id a hash of that. The secret itself is not stored.

use crate::public_dashboard::PublicDashboard;
use crate::usage_link::PublicUsage;
use access::accounts::LastingOwner;
use control::credentials::{CreatorChain, SecretHash};
use model::TenantId;
use model::clock::unix_seconds;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Serialize, Deserialize)]
pub struct StoredLink {
    pub shown: PublicDashboard,
    /// Set if the link shows use and cost instead of its dashboard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub usage: Option<PublicUsage>,
    /// The saved dashboard whose deletion ends the link. [`dashboards::LinkSource`] reads it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dashboard_id: Option<String>,
    /// `None` if `access.mode` was `open`. Anyone could have made such a link, so it works only in that mode.
    pub created_by: Option<String>,
    /// `None` also for a link that was stored without a chain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub creators: Option<CreatorChain>,
}

#[derive(Serialize)]
pub struct LinkSummary {
    pub id: String,
    title: String,
    expires: u64,
    created_by: String,
    usage_of: Option<BTreeSet<TenantId>>,
}

pub fn link_id(secret: &str) -> String {
    SecretHash::of(secret).into()
}

impl StoredLink {
    /// `shown` must be checked. The link ends at the latest with the access of its owner.
    pub fn new(mut shown: PublicDashboard, usage: Option<PublicUsage>, owner: LastingOwner) -> StoredLink {
        shown.expires = shown.expires.min(owner.expires.unwrap_or(u64::MAX));
        StoredLink { shown, usage, dashboard_id: None, created_by: owner.name, creators: owner.creators }
    }

    pub(crate) fn is_in_effect(&self, is_access_open: bool) -> bool {
        let expires = Some(self.shown.expires);
        let owner = LastingOwner { name: self.created_by.clone(), creators: self.creators.clone(), expires };
        owner.is_in_effect(is_access_open, unix_seconds())
    }

    pub(crate) fn into_summary(self, id: String) -> LinkSummary {
        LinkSummary {
            id,
            title: self.shown.title,
            expires: self.shown.expires,
            created_by: self.created_by.unwrap_or_else(|| "unauthenticated".into()),
            usage_of: self.usage.map(|usage| usage.tenants),
        }
    }
}
