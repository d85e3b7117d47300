//! Polls a future again at once if it has woken itself.
//!
//! hyper passes each piece of a request's body to the handler through a channel, within one task. tokio takes a task that
//! is woken while it runs for one that yields, and wakes another thread for it.

use futures::task::AtomicWaker;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::AcqRel};
use std::task::{Context, Poll, Wake, Waker};

/// Enough for a body of a few pieces. After so many polls, other tasks have their turn.
const MAX_POLLS_IN_A_ROW: usize = 4;

const WAITING: u8 = 0;
const POLLING: u8 = 1;
const WOKEN: u8 = 2;

/// Passes a wake-up on to the task, unless that is polling the future.
#[derive(Default)]
struct WakeRelay {
    state: AtomicU8,
    task: AtomicWaker,
}

impl Wake for WakeRelay {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.state.swap(WOKEN, AcqRel) == WAITING {
            self.task.wake();
        }
    }
}

pub async fn absorb_own_wakes<F: Future>(future: F) -> F::Output {
    let mut future = pin!(future);
    let relay = Arc::new(WakeRelay::default());
    let waker = Waker::from(relay.clone());
    poll_fn(|task| {
        relay.task.register(task.waker());
        for _ in 0..MAX_POLLS_IN_A_ROW {
            relay.state.swap(POLLING, AcqRel);
            let polled = future.as_mut().poll(&mut Context::from_waker(&waker));
            if polled.is_ready() || relay.state.swap(WAITING, AcqRel) == POLLING {
                return polled;
            }
        }
        task.waker().wake_by_ref();
        Poll::Pending
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::{Cell, RefCell};

    #[test]
    fn only_later_and_endless_wakes_reach_the_task() {
        for (own_wakes, want_polls, is_task_woken) in [(0, 1, false), (3, 4, false), (99, 4, true)] {
            let polls = Cell::new(0);
            let last_waker = RefCell::new(Waker::noop().clone());
            let mut future = pin!(absorb_own_wakes(poll_fn(|context| {
                last_waker.replace(context.waker().clone());
                if polls.replace(polls.get() + 1) < own_wakes {
                    context.waker().wake_by_ref();
                }
                Poll::<()>::Pending
            })));
            let task = Arc::new(WakeRelay::default());
            let was_woken = || task.state.swap(WAITING, AcqRel) == WOKEN;

            assert!(future.as_mut().poll(&mut Context::from_waker(&task.clone().into())).is_pending());
            assert_eq!((polls.get(), was_woken()), (want_polls, is_task_woken));
            last_waker.borrow().wake_by_ref();
            assert!(was_woken());
        }
    }
}
