//! Deletes subscriptions that have ended, and follows the sign-ins of owners from a provider.
//!
//! Messages stop as soon as access ends. The deletion waits, because a restore, a wrong clock or a rollout of settings
//! can make access seem lost for a while.

use super::document::Subscription;
use crate::error::RulerError;
use crate::ruler::Ruler;
use access::accounts::{AccessHolder, NewestSessions};
use model::TenantId;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

const CHECK_INTERVAL: Duration = Duration::from_secs(30);
const DELETION_DELAY: Duration = Duration::from_hours(1);

/// By id, since when each check has found that a subscription has ended.
#[derive(Default)]
struct EndedSubscriptions(HashMap<String, Instant>);

impl EndedSubscriptions {
    /// Notes a subscription that has ended, and returns whether to delete it.
    fn note(&mut self, id: &str, last_check: &EndedSubscriptions) -> bool {
        let since = last_check.0.get(id).copied().unwrap_or_else(Instant::now);
        self.0.insert(id.to_owned(), since);
        since.elapsed() >= DELETION_DELAY
    }
}

/// Runs on every ruler, until the process stops.
pub async fn maintain_subscriptions(ruler: Ruler) {
    let mut ended = EndedSubscriptions::default();
    loop {
        node::sleep_aligned(CHECK_INTERVAL).await;
        ended = check_tenants(&ruler, &ended).await.unwrap_or_else(|error| {
            tracing::debug!(%error, "failed to check the owners of subscriptions; will retry");
            EndedSubscriptions::default()
        });
    }
}

async fn check_tenants(ruler: &Ruler, last_check: &EndedSubscriptions) -> Result<EndedSubscriptions, RulerError> {
    let mut ended = EndedSubscriptions::default();
    let mut tenants = ruler.inner.documents.all_parsed();
    tenants.retain(|(_, saved)| saved.subscriptions.is_some());
    if tenants.is_empty() {
        return Ok(ended);
    }

    let subscribers = &ruler.inner.services.dispatchers.services.subscribers;
    let gate = &subscribers.gate;
    let table = if gate.is_open() { gate.store.table() } else { gate.store.current_table().await? };
    let sessions = NewestSessions::new(&table);
    let has_unreadable_tokens = !table.configured.problems.is_empty();

    for (tenant, saved) in tenants {
        let mut kept = saved.subscription_list().to_vec();
        for subscription in &mut kept {
            subscription.owner.renew(&sessions, &tenant);
        }
        let deleted = Vec::from_iter(kept.extract_if(.., |subscription| {
            let is_uncertain = has_unreadable_tokens && matches!(subscription.owner, AccessHolder::Token(_));
            !is_uncertain && subscribers.has_ended(&tenant, subscription) && ended.note(&subscription.id, last_check)
        }));
        let replaced = replace_list(ruler, &tenant, saved.subscription_list(), &kept).await;
        if let Err(error) = &replaced {
            tracing::debug!(%tenant, %error, "failed to update subscriptions; will retry");
        }
        if replaced.unwrap_or(false) {
            for Subscription { id, .. } in deleted {
                telemetry::audit("subscription removed", "ruler", format_args!("{id:?} of {tenant}"));
            }
        }
    }
    Ok(ended)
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
            deletions.push(has_ended && check.note("a", &last_check));
            last_check = check;
            tokio::time::advance(DELETION_DELAY / 2).await;
        }
        assert_eq!(deletions, [false, false, false, false, false, true]);
    }
}
