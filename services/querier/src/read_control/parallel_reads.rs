//! Does work that waits for I/O on several threads.

use crate::error::QueryError;
use model::lock;
use std::panic::resume_unwind;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::thread;
use tracing::Span;

/// How many slow items are processed at a time.
pub const MAX_PARALLEL_ITEMS: usize = 32;

/// Applies `work` to each item and returns the results in order. Items for which `takes_long` is true are processed
/// concurrently, because they mostly wait for I/O. Blocks.
pub fn map_in_parallel<I: Sync, T: Send>(
    items: &[I],
    takes_long: impl Fn(&I) -> bool,
    work: impl Fn(&I) -> Result<T, QueryError> + Sync,
) -> Result<Vec<T>, QueryError> {
    map_on_threads(MAX_PARALLEL_ITEMS, items, takes_long, work)
}

/// Like [`map_in_parallel`], with up to `max_threads` items at a time.
pub fn map_on_threads<I: Sync, T: Send>(
    max_threads: usize,
    items: &[I],
    takes_long: impl Fn(&I) -> bool,
    work: impl Fn(&I) -> Result<T, QueryError> + Sync,
) -> Result<Vec<T>, QueryError> {
    let long: Vec<usize> = (0..items.len()).filter(|at| takes_long(&items[*at])).collect();
    let results: Vec<Mutex<Option<T>>> = items.iter().map(|_| Mutex::new(None)).collect();
    run_on_threads(max_threads, &long, &|at| work(&items[at]).map(|result| *lock(&results[at]) = Some(result)))?;

    items.iter().zip(&results).map(|(item, result)| lock(result).take().map_or_else(|| work(item), Ok)).collect()
}

/// Calls `work` for each position. It is not generic, because starting threads takes much code.
fn run_on_threads(
    max_threads: usize,
    positions: &[usize],
    work: &(dyn Fn(usize) -> Result<(), QueryError> + Sync),
) -> Result<(), QueryError> {
    let next = AtomicUsize::new(0);
    let take = || positions.get(next.fetch_add(1, Relaxed)).copied();
    let some = || std::iter::from_fn(take).try_for_each(work);
    let span = Span::current();

    thread::scope(|scope| {
        // If the system refuses a thread, the others do its work.
        let threads: Vec<_> = (1..positions.len().min(max_threads))
            .map_while(|_| thread::Builder::new().spawn_scoped(scope, || span.in_scope(some)).ok())
            .collect();
        some()?;
        threads.into_iter().try_for_each(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_items_are_processed_concurrently() {
        let together = std::sync::Barrier::new(5);
        let work = |item: &usize| {
            if item.is_multiple_of(2) {
                together.wait();
            }
            if *item == 77 { Err(QueryError::bad_input("on purpose")) } else { Ok(item * 10) }
        };
        assert_eq!(
            map_in_parallel(&[0, 1, 2, 3, 4, 6, 8], |item| item.is_multiple_of(2), work).expect("done"),
            [0, 10, 20, 30, 40, 60, 80]
        );
        assert_eq!(map_in_parallel(&[], |_| true, work).expect("done"), [0usize; 0]);
        assert!(map_in_parallel(&[1, 77, 3], |_| true, work).is_err());
    }
}
