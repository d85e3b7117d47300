//! Announces and deletes subscriptions that have ended, and follows the sign-ins of owners from a provider.
//!
//! Messages stop as soon as access ends. The deletion waits, because a restore, a wrong clock or a rollout of settings
//! can make access seem lost for a while.

use super::document::Subscription;
use super::end_notice::send_end_notice;
use crate::dispatcher::DispatchServices;
use crate::error::RulerError;
use crate::ruler::Ruler;
use access::accounts::{AccessHolder, NewestSessions};
use model::TenantId;
use scheduler::{JobPolicy, NextTurn, PeriodicJob};
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// A listing reads only memory, and leaves out the tenants that need nothing.
pub const UPKEEP_POLICY: JobPolicy = JobPolicy::new("subscriptions", Duration::from_secs(5));
const DELETION_DELAY: Duration = Duration::from_hours(1);
/// As for other messages that a subscriber has refused.
const NOTICE_RETRY_PAUSE: Duration = Duration::from_mins(5);

pub struct SubscriptionUpkeep(pub Ruler);

/// By id, the subscriptions of a tenant that the last check has found to have ended.
#[derive(Default)]
pub struct EndedSubscriptions(HashMap<String, SubscriptionEnd>);

#[derive(Clone, Copy)]
struct SubscriptionEnd {
    since: Instant,
    /// `None` once the notice has arrived, so that a failed commit does not repeat it.
    notice_due: Option<Instant>,
}

impl EndedSubscriptions {
    fn note(&mut self, id: &str, last_check: &EndedSubscriptions) -> &mut SubscriptionEnd {
        let now = Instant::now();
        let end = last_check.0.get(id).copied().unwrap_or(SubscriptionEnd { since: now, notice_due: Some(now) });
        self.0.entry(id.to_owned()).or_insert(end)
    }
}

impl SubscriptionEnd {
    fn is_final(&self) -> bool {
        self.since.elapsed() >= DELETION_DELAY
    }

    async fn announce(&mut self, services: &DispatchServices, tenant: &TenantId, ended: &mut Subscription) {
        if self.notice_due.is_some_and(|due| due <= Instant::now()) {
            let has_arrived = send_end_notice(services, tenant, ended).await;
            self.notice_due = if has_arrived { None } else { Some(Instant::now() + NOTICE_RETRY_PAUSE) };
        }
        ended.is_end_announced |= self.notice_due.is_none();
    }
}

impl PeriodicJob for SubscriptionUpkeep {
    type Subject = TenantId;
    type State = EndedSubscriptions;
    type Error = RulerError;

    fn owner_key(tenant: &TenantId) -> Option<&str> {
        Some(tenant.as_str())
    }

    async fn list_subjects(&self) -> Result<Vec<TenantId>, RulerError> {
        let DispatchServices { documents, subscribers, .. } = self.services();
        let mut tenants = documents.all_parsed();
        tenants.retain(|(_, saved)| saved.subscriptions.is_some());
        if tenants.is_empty() || !subscribers.knows_credentials() {
            return Ok(Vec::new());
        }

        let table = subscribers.gate.store.table();
        let sessions = NewestSessions::new(&table);
        tenants.retain(|(tenant, saved)| {
            saved.subscription_list().iter().any(|one| self.needs_upkeep(tenant, one, &sessions))
        });
        Ok(tenants.into_iter().map(|(tenant, _)| tenant).collect())
    }

    async fn run_turn(&self, tenant: &TenantId, ended: &mut EndedSubscriptions) -> Result<NextTurn, RulerError> {
        let services = self.services();
        let gate = &services.subscribers.gate;
        // In this order, the table knows the owner of each subscription.
        let Some(saved) = services.documents.last_parsed(tenant) else { return Ok(NextTurn::AfterListing) };
        let table = if gate.is_open() { gate.store.table() } else { gate.store.current_table().await? };
        let sessions = NewestSessions::new(&table);
        let has_unreadable_tokens = !table.configured.problems.is_empty();

        let last_check = std::mem::take(ended);
        let mut kept = saved.subscription_list().to_vec();
        let mut deleted_ids = Vec::new();
        for subscription in &mut kept {
            subscription.owner.renew(&sessions, tenant);
            subscription.add_stop_key();
            let is_uncertain = has_unreadable_tokens && matches!(subscription.owner, AccessHolder::Token(_));
            if !services.subscribers.has_ended(tenant, subscription) {
                subscription.is_end_announced = false;
            } else if !is_uncertain {
                let end = ended.note(&subscription.id, &last_check);
                end.announce(services, tenant, subscription).await;
                if end.is_final() {
                    deleted_ids.push(subscription.id.clone());
                }
            }
        }

        kept.retain(|subscription| !deleted_ids.contains(&subscription.id));
        if replace_list(&self.0, tenant, saved.subscription_list(), &kept).await? {
            for id in deleted_ids {
                telemetry::audit("subscription removed", "ruler", format_args!("{id:?} of {tenant}"));
            }
        }
        Ok(NextTurn::AfterListing)
    }
}

impl SubscriptionUpkeep {
    fn services(&self) -> &DispatchServices {
        &self.0.inner.services.dispatchers.services
    }

    fn needs_upkeep(&self, tenant: &TenantId, subscription: &Subscription, sessions: &NewestSessions<'_>) -> bool {
        let mut renewed = subscription.owner.clone();
        renewed.renew(sessions, tenant);
        renewed != subscription.owner
            || subscription.is_end_announced
            || subscription.lacks_stop_key()
            || self.services().subscribers.has_ended(tenant, subscription)
    }
}

/// Returns false if there is no change, or if another one came first.
async fn replace_list(
    ruler: &Ruler,
    tenant: &TenantId,
    before: &[Subscription],
    after: &[Subscription],
) -> Result<bool, RulerError> {
    if before == after {
        return Ok(false);
    }
    let mut is_replaced = false;
    let mut edit = |list: &mut Vec<Subscription>| {
        is_replaced = list == before;
        if is_replaced {
            *list = after.to_vec();
        }
        Ok(())
    };
    ruler.change_subscriptions(tenant, &mut edit).await?;
    Ok(is_replaced)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn one_check_without_the_finding_restarts_the_delay() {
        let mut last_check = EndedSubscriptions::default();
        let mut deletions = Vec::new();
        for has_ended in [true, true, false, true, true, true] {
            let mut check = EndedSubscriptions::default();
            deletions.push(has_ended && check.note("a", &last_check).is_final());
            last_check = check;
            tokio::time::advance(DELETION_DELAY / 2).await;
        }
        assert_eq!(deletions, [false, false, false, false, false, true]);
    }
}
