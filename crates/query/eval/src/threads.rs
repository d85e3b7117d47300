//! Runs work in parallel on idle threads.

use std::panic::resume_unwind;
use std::thread;

/// Reserves one more thread if one is idle, until the returned value is dropped.
pub type SpareThreads = dyn Fn() -> Option<Box<dyn Send>> + Send + Sync;

/// The maximum number of threads that a query uses in addition to its own.
pub const MAX_EXTRA_THREADS: usize = 15;

/// Divides work with `split`, whose parameter is the maximum number of runs, and calls `work` for each run, in parallel
/// on as many threads as are idle. Returns the results in the order of the runs.
///
/// # Errors
/// Those of `split`.
pub fn run_parallel<R: Send, T: Send, E>(
    spare: &SpareThreads,
    split: impl FnOnce(usize) -> Result<Vec<R>, E>,
    work: impl Fn(R) -> T + Sync,
) -> Result<Vec<T>, E> {
    let work = &work;
    let mut threads: Vec<_> = std::iter::from_fn(spare).take(MAX_EXTRA_THREADS).collect();
    let mut runs = split(1 + threads.len())?.into_iter();
    let Some(first) = runs.next() else { return Ok(Vec::new()) };
    threads.truncate(runs.len());
    Ok(thread::scope(|scope| {
        let others: Vec<_> = runs.map(|run| scope.spawn(move || work(run))).collect();
        let first = work(first);
        let others = others.into_iter().map(|other| other.join().unwrap_or_else(|panic| resume_unwind(panic)));
        std::iter::once(first).chain(others).collect()
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    #[test]
    fn one_run_per_reserved_thread() {
        let lent = Arc::new(AtomicUsize::new(0));
        struct Lent(Arc<AtomicUsize>);
        impl Drop for Lent {
            fn drop(&mut self) {
                self.0.fetch_sub(1, Relaxed);
            }
        }
        let count = lent.clone();
        let spare = move || {
            let is_idle = count.fetch_update(Relaxed, Relaxed, |lent| (lent < 3).then_some(lent + 1)).is_ok();
            is_idle.then(|| Box::new(Lent(count.clone())) as Box<dyn Send>)
        };
        let all = run_parallel(&spare, |ways| Ok::<_, ()>((0..ways).collect()), |run| (run, lent.load(Relaxed)));
        assert_eq!(all, Ok(vec![(0, 3), (1, 3), (2, 3), (3, 3)]));
        // Unused threads are released before the work begins.
        assert_eq!(run_parallel(&spare, |_| Ok::<_, ()>(vec![7, 8]), |_| lent.load(Relaxed)), Ok(vec![1, 1]));
        assert_eq!(run_parallel(&spare, |_| Ok::<Vec<()>, ()>(Vec::new()), |()| ()), Ok(Vec::new()));
        assert_eq!(run_parallel(&spare, |_| Err::<Vec<()>, _>("no"), |()| ()), Err("no"));
        assert_eq!(lent.load(Relaxed), 0);
    }
}
