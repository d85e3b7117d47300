//! The retention beyond which the rows of a push are refused.
//!
//! Senders drop refused rows, and a shortened retention may be a mistake. A row is therefore refused only if compactors
//! would destroy it too. They do that after `compactor.retention_delay`.

use control::retention::AppliedRetention;
use control::state::ControlPart;
use mesh::control_client::{Confirmation, ControlGroupClient, PartCopy, WatchOptions};
use model::{TenantId, lock};
use outbound::backoff::RetryBackoff;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tenancy::RetentionSettings;
use transport::ServiceLink;

/// How long an ingester waits for changes before it answers.
const MAX_CHANGES_WAIT: Duration = Duration::from_secs(30);
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);
const FIRST_RETRY_PAUSE: Duration = Duration::from_millis(100);
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(5);

pub struct PushRetention {
    control: ControlGroupClient,
    /// `None` until the control group has answered.
    applied: Mutex<Option<Arc<AppliedRetention>>>,
}

impl PushRetention {
    pub fn new(control: ServiceLink) -> PushRetention {
        PushRetention { control: ControlGroupClient::new(control), applied: Mutex::default() }
    }

    /// Keeps all rows while the rules of the compactors are unknown: a new retention often comes with a restart.
    pub fn of_tenant(&self, tenant: &TenantId, configured: &RetentionSettings) -> RetentionSettings {
        let forever = RetentionSettings::default();
        if *configured == forever {
            return forever;
        }
        let applied = lock(&self.applied).clone();
        applied.map_or(forever, |applied| applied.extend(tenant, configured))
    }

    pub fn set_applied(&self, applied: Arc<AppliedRetention>) {
        *lock(&self.applied) = Some(applied);
    }

    /// Follows the rules that compactors publish. Never returns.
    pub async fn follow(&self) {
        let mut copy = PartCopy::<AppliedRetention>::default();
        // An ingester that still replays its log would answer that no rules were published.
        let mut options = WatchOptions::confirmed(Confirmation::Required(CONFIRM_TIMEOUT));
        let mut backoff = RetryBackoff::new(FIRST_RETRY_PAUSE, MAX_RETRY_PAUSE);
        loop {
            match self.control.update(&copy, options).await {
                Ok(newer) => {
                    copy = newer;
                    self.set_applied(copy.part.clone());
                    options = WatchOptions::at_least(copy.part.version() + 1, MAX_CHANGES_WAIT);
                    backoff.reset();
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot read the applied retention; will retry");
                    tokio::time::sleep(backoff.next_pause()).await;
                }
            }
        }
    }
}
