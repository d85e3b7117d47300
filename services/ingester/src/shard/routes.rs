//! The route of each tenant, as one leader of a shard knows it. `route_changes` has the protocol.

use model::TenantId;
use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tenancy::SeriesShare;
use tokio::sync::{OnceCell, OwnedRwLockReadGuard, RwLock};
use tokio::time::Instant;

/// Distributors learn of a change within this time. Until it has passed, the previous route is only outdated.
const LEARNING_TIME: Duration = Duration::from_secs(2);
/// Distributors disagree for good about a route that was left three times within this time, as they do with different
/// settings. For `DISPUTE_TIME`, its batches are then stored without a change, so that pushes do not keep waiting for flushes.
const QUICK_CHANGES_TIME: Duration = Duration::from_secs(15);
const DISPUTE_TIME: Duration = Duration::from_secs(60);
/// Forgetting a tenant is safe, since a new leader knows none. It costs a change at the next push.
const IDLE_TIME: Duration = Duration::from_secs(3600);

#[derive(Default)]
pub struct ShardRoutes {
    tenants: HashMap<TenantId, RouteHistory>,
    /// Idle tenants are forgotten when there are more.
    max_tenants: usize,
}

struct RouteHistory {
    current: Arc<CurrentRoute>,
    /// The previous routes within `DISPUTE_TIME`, and when they were left. Oldest first.
    left: VecDeque<(u64, Instant)>,
    /// The shards that have asked this one to yield.
    other_shards: BTreeSet<u32>,
    last_use: Instant,
}

pub struct CurrentRoute {
    id: u64,
    /// Held by the tenant's appends, whatever their route.
    appends: Arc<RwLock<()>>,
    earlier_rows_through: OnceCell<u64>,
    /// Set once the other shards have yielded, with the series that this one gets, if it was told.
    pub taken: OnceCell<Option<SeriesShare>>,
}

/// What happens to a batch.
pub enum RouteVerdict {
    Store(RoutePermit),
    NeedsRoute,
}

/// Must be kept until its batch is applied.
#[derive(Default)]
pub struct RoutePermit {
    _append: Option<OwnedRwLockReadGuard<()>>,
    pub share: Option<SeriesShare>,
}

impl CurrentRoute {
    fn new(id: u64, appends: Arc<RwLock<()>>) -> Arc<CurrentRoute> {
        Arc::new(CurrentRoute { id, appends, earlier_rows_through: OnceCell::new(), taken: OnceCell::new() })
    }

    /// Returns the last entry with rows of other routes, once their appends have ended. `last_entry` returns the last one
    /// with any rows of the tenant.
    pub async fn end_earlier_appends(&self, last_entry: impl FnOnce() -> u64) -> u64 {
        let find = async || {
            drop(self.appends.write().await);
            last_entry()
        };
        *self.earlier_rows_through.get_or_init(find).await
    }
}

impl ShardRoutes {
    pub fn knows(&self, tenant: &TenantId) -> bool {
        self.tenants.contains_key(tenant)
    }

    /// Takes the first route of a tenant that has no rows in other shards. It may have some here, up to that entry.
    pub fn take_first(&mut self, tenant: &TenantId, route: u64, earlier_rows_through: u64, now: Instant) {
        if !self.knows(tenant) {
            let current = &self.find_or_add(tenant, route, now).current;
            // Nobody else has them yet.
            let _ = current.earlier_rows_through.set(earlier_rows_through);
            let _ = current.taken.set(None);
        }
    }

    pub fn admit(&mut self, tenant: &TenantId, route: u64, now: Instant) -> RouteVerdict {
        let Some(history) = self.tenants.get_mut(tenant) else { return RouteVerdict::NeedsRoute };
        history.last_use = now;
        let current = &history.current;
        if current.id == route
            && let Some(share) = current.taken.get().copied()
            && let Ok(guard) = current.appends.clone().try_read_owned()
        {
            return RouteVerdict::Store(RoutePermit { _append: Some(guard), share });
        }

        let changes = history.left.iter().filter(|(id, left)| *id == route && now - *left < DISPUTE_TIME);
        let changes = Vec::from_iter(changes.map(|(_, left)| *left));
        if changes.windows(3).any(|three| three[2] - three[0] <= QUICK_CHANGES_TIME) {
            return RouteVerdict::Store(RoutePermit::default());
        }
        RouteVerdict::NeedsRoute
    }

    /// Makes a route the current one, for the shard with this index. Returns `None` if it is outdated.
    pub fn change(&mut self, tenant: &TenantId, route: u64, asking: u32, now: Instant) -> Option<Arc<CurrentRoute>> {
        let history = self.find_or_add(tenant, route, now);
        history.last_use = now;
        history.left.retain(|(_, left)| now - *left < DISPUTE_TIME);
        if history.current.id != route {
            if history.left.iter().any(|(id, left)| *id == route && now - *left < LEARNING_TIME) {
                return None;
            }
            history.left.push_back((history.current.id, now));
            history.current = CurrentRoute::new(route, history.current.appends.clone());
        }
        history.other_shards.insert(asking);
        Some(history.current.clone())
    }

    pub fn is_current(&self, tenant: &TenantId, route: &Arc<CurrentRoute>) -> bool {
        self.tenants.get(tenant).is_some_and(|history| Arc::ptr_eq(&history.current, route))
    }

    pub fn other_shards(&self, tenant: &TenantId) -> BTreeSet<u32> {
        self.tenants.get(tenant).map(|history| history.other_shards.clone()).unwrap_or_default()
    }

    fn find_or_add(&mut self, tenant: &TenantId, route: u64, now: Instant) -> &mut RouteHistory {
        if self.tenants.len() > self.max_tenants {
            self.tenants.retain(|_, history| now - history.last_use < IDLE_TIME);
            self.max_tenants = 2 * self.tenants.len();
        }
        self.tenants.entry(tenant.clone()).or_insert_with(|| RouteHistory {
            current: CurrentRoute::new(route, Arc::default()),
            left: VecDeque::new(),
            other_shards: BTreeSet::new(),
            last_use: now,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    fn is_stored(routes: &mut ShardRoutes, route: u64, now: Instant) -> bool {
        matches!(routes.admit(&TenantId::anonymous(), route, now), RouteVerdict::Store(_))
    }

    #[test]
    fn only_the_taken_route_is_stored_and_the_previous_one_cannot_return_at_once() {
        let tenant = TenantId::anonymous();
        let now = Instant::now();
        let mut routes = ShardRoutes::default();
        routes.take_first(&tenant, 1, 0, now);
        routes.take_first(&tenant, 2, 0, now);
        assert!(is_stored(&mut routes, 1, now) && !is_stored(&mut routes, 2, now));

        let second = routes.change(&tenant, 2, 5, now).expect("a new route");
        assert!(!is_stored(&mut routes, 1, now) && !is_stored(&mut routes, 2, now));
        second.taken.set(None).expect("not taken yet");
        assert!(is_stored(&mut routes, 2, now));

        assert!(routes.change(&tenant, 1, 6, now).is_none());
        assert!(routes.change(&tenant, 1, 7, now + LEARNING_TIME).is_some());
        assert!(!routes.is_current(&tenant, &second));
        assert_eq!(routes.other_shards(&tenant), BTreeSet::from([5, 7]));
    }

    #[tokio::test]
    async fn a_change_waits_for_the_appends_of_the_previous_route() {
        let tenant = TenantId::anonymous();
        let now = Instant::now();
        let mut routes = ShardRoutes::default();
        routes.take_first(&tenant, 1, 0, now);
        let append = routes.admit(&tenant, 1, now);
        let second = routes.change(&tenant, 2, 0, now).expect("a new route");
        assert_eq!(second.end_earlier_appends(|| 8).now_or_never(), None);
        drop(append);
        assert_eq!(second.end_earlier_appends(|| 9).await, 9);
        assert_eq!(second.end_earlier_appends(|| 10).await, 9, "later rows have this route");
    }

    #[test]
    fn routes_that_distributors_keep_disagreeing_about_are_both_stored() {
        let tenant = TenantId::anonymous();
        let mut now = Instant::now();
        let mut routes = ShardRoutes::default();
        routes.take_first(&tenant, 1, 0, now);
        for route in [2, 1, 2, 1, 2] {
            assert!(!is_stored(&mut routes, route, now));
            routes.change(&tenant, route, 0, now).expect("not outdated").taken.set(None).expect("not taken yet");
            now += LEARNING_TIME;
        }
        assert!(is_stored(&mut routes, 1, now) && is_stored(&mut routes, 2, now));
        assert!(!is_stored(&mut routes, 1, now + DISPUTE_TIME));
    }
}
