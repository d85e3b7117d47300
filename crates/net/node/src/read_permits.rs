//! Read permits, shared fairly: no tenant can hold all of them, however many or long its queries are.
//!
//! Some permits, a few more than there are cores, are available to all tenants. Additional ones are reserved for
//! tenants that hold none, so the first query of a tenant starts immediately even if others run many long queries.
//! Waiting queries are served in this order: first the tenant with the fewest permits, then the one that was served
//! least recently.

use model::lock;
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex};
use tokio::sync::oneshot;

/// Cheap to clone.
#[derive(Debug, Clone)]
pub struct ReadPermits(Arc<Mutex<ReadPermitsState>>);

/// A permit for one read, released on drop.
#[derive(Debug)]
pub struct ReadPermit {
    places: ReadPermits,
    holder: Arc<str>,
}

/// The number of running and waiting reads.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ReadCounts {
    pub running: usize,
    pub waiting: usize,
}

#[derive(Debug)]
struct ReadPermitsState {
    /// Permits available to any tenant.
    shared: usize,
    /// All permits, including those reserved for tenants without one.
    all: usize,
    taken: usize,
    holders: HashMap<Arc<str>, PermitHolder>,
    /// Number of times that any tenant was served.
    turns: u64,
}

#[derive(Debug, Default)]
struct PermitHolder {
    places: usize,
    waiting: VecDeque<oneshot::Sender<ReadPermit>>,
    /// The turn in which this tenant was last served or started to wait.
    served: u64,
}

impl ReadPermits {
    /// Creates `shared` permits for all tenants, and `reserved` more for tenants that hold none.
    pub fn new(shared: usize, reserved: usize) -> ReadPermits {
        let all = shared.saturating_add(reserved).max(1);
        let (taken, holders, turns) = Default::default();
        ReadPermits(Arc::new(Mutex::new(ReadPermitsState { shared, all, taken, holders, turns })))
    }

    /// Waits for a permit. Dropping the future leaves the queue.
    pub async fn acquire(&self, holder: &str) -> ReadPermit {
        loop {
            let turn = {
                let mut state = lock(&self.0);
                if state.may_start(holder) {
                    return self.grant(&mut state, holder.into());
                }
                let (sender, receiver) = oneshot::channel();
                state.turns += 1;
                let new = PermitHolder { served: state.turns, ..PermitHolder::default() };
                state.holders.entry(holder.into()).or_insert(new).waiting.push_back(sender);
                receiver
            };
            // The sender is only dropped together with the state, which outlives this future.
            if let Ok(place) = turn.await {
                return place;
            }
        }
    }

    /// Returns one of the shared permits if one is free now. For work that another member could do instead.
    pub fn try_acquire(&self, holder: &str) -> Option<ReadPermit> {
        let mut state = lock(&self.0);
        (state.taken < state.shared).then(|| self.grant(&mut state, holder.into()))
    }

    pub fn counts(&self) -> ReadCounts {
        let state = lock(&self.0);
        let waiting = |holder: &PermitHolder| holder.waiting.iter().filter(|waiter| !waiter.is_closed()).count();
        ReadCounts { running: state.taken, waiting: state.holders.values().map(waiting).sum() }
    }

    fn grant(&self, state: &mut ReadPermitsState, holder: Arc<str>) -> ReadPermit {
        state.taken += 1;
        state.holders.entry(holder.clone()).or_default().places += 1;
        ReadPermit { places: self.clone(), holder }
    }

    fn release(&self, holder: &Arc<str>) {
        let mut served = Vec::new();
        let mut state = lock(&self.0);
        state.taken -= 1;
        state.turns += 1;
        let turn = state.turns;
        if let Some(entry) = state.holders.get_mut(holder) {
            (entry.places, entry.served) = (entry.places - 1, turn);
        }
        while let Some((holder, waiter)) = state.next_waiter() {
            served.push((waiter, self.grant(&mut state, holder)));
        }
        state.holders.retain(|_, entry| entry.places > 0 || !entry.waiting.is_empty());
        drop(state);
        for (waiter, place) in served {
            // If the waiter is gone, this drops the permit, and the next waiter gets it.
            drop(waiter.send(place));
        }
    }
}

impl ReadPermitsState {
    fn may_start(&self, holder: &str) -> bool {
        let has_none = self.holders.get(holder).is_none_or(|entry| entry.places == 0);
        self.taken < if has_none { self.all } else { self.shared }
    }

    /// Removes and returns the next waiter if a permit is available for it.
    fn next_waiter(&mut self) -> Option<(Arc<str>, oneshot::Sender<ReadPermit>)> {
        for entry in self.holders.values_mut() {
            entry.waiting.retain(|waiter| !waiter.is_closed());
        }
        let waiting = self.holders.iter().filter(|(name, entry)| !entry.waiting.is_empty() && self.may_start(name));
        let (name, _) = waiting.min_by_key(|(_, entry)| (entry.places, entry.served))?;
        let name = name.clone();
        let waiter = self.holders.get_mut(&name)?.waiting.pop_front()?;
        Some((name, waiter))
    }
}

impl Drop for ReadPermit {
    fn drop(&mut self) {
        self.places.release(&self.holder);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;
    use std::task::Poll;
    use tokio::task::yield_now;

    /// Polls a future once; returns whether it is pending.
    async fn waits(future: &mut (impl Future + Unpin)) -> bool {
        poll_fn(|context| Poll::Ready(std::pin::Pin::new(&mut *future).poll(context).is_pending())).await
    }

    #[tokio::test]
    async fn a_tenant_without_permits_does_not_wait_for_others() {
        let places = ReadPermits::new(2, 1);
        let heavy = [places.acquire("a").await, places.acquire("a").await];
        assert!(
            waits(&mut Box::pin(places.acquire("a"))).await,
            "the reserved permit is not for a tenant that has one"
        );
        assert!(places.try_acquire("b").is_none(), "nor for work that others can do");
        let cheap = places.acquire("b").await;
        assert!(waits(&mut Box::pin(places.acquire("b"))).await && waits(&mut Box::pin(places.acquire("c"))).await);
        assert_eq!(places.counts(), ReadCounts { running: 3, waiting: 0 });
        drop((heavy, cheap));
        assert_eq!(places.counts(), ReadCounts::default());
        assert!(lock(&places.0).holders.is_empty(), "tenants without permits are removed");
    }

    #[tokio::test]
    async fn tenants_are_served_in_turn() {
        let places = ReadPermits::new(1, 0);
        let first = places.acquire("a").await;
        let order: Arc<Mutex<Vec<&str>>> = Arc::default();
        let mut tasks = tokio::task::JoinSet::new();
        for name in ["a", "a", "a", "b", "b", "c"] {
            let places = places.clone();
            let order = order.clone();
            tasks.spawn(async move {
                let _place = places.acquire(name).await;
                order.lock().expect("not poisoned").push(name);
            });
            yield_now().await;
        }
        assert_eq!(places.counts(), ReadCounts { running: 1, waiting: 6 });
        drop(first);
        tasks.join_all().await;
        assert_eq!(*order.lock().expect("not poisoned"), ["b", "c", "a", "b", "a", "a"]);
    }

    #[tokio::test]
    async fn an_abandoned_wait_blocks_no_other() {
        let places = ReadPermits::new(1, 0);
        let first = places.acquire("a").await;
        let mut left = Box::pin(places.acquire("b"));
        assert!(waits(&mut left).await);
        assert_eq!(places.counts().waiting, 1);
        drop(left);
        assert_eq!(places.counts().waiting, 0);
        // Drop the future after the permit was sent, but before it was received.
        let mut late = Box::pin(places.acquire("b"));
        assert!(waits(&mut late).await);
        drop(first);
        drop(late);
        assert_eq!(places.counts(), ReadCounts::default());
        assert!(places.try_acquire("c").is_some());
    }
}
