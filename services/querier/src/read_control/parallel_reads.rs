//! Reads several sources concurrently and returns their items in order.

use crate::error::QueryError;
use model::{Reason, lock};
use std::collections::VecDeque;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::thread;
use tokio::runtime::Handle;
use tracing::Span;

/// How many sources are read at a time.
pub const MAX_PARALLEL_SOURCES: usize = 4;
/// How many slow items are processed at a time.
pub const MAX_PARALLEL_ITEMS: usize = 32;
/// How many items of a source are buffered before its reader blocks.
const MAX_BUFFERED_ITEMS: usize = 16;

/// An item, or `None` at the end of a source.
type ItemMessage<T> = Option<Result<T, QueryError>>;

/// Sends items of a source. Returns false if the receiver was dropped.
pub struct ItemSender<T>(SyncSender<ItemMessage<T>>);

impl<T> ItemSender<T> {
    pub fn send(&self, item: Result<T, QueryError>) -> bool {
        self.0.send(Some(item)).is_ok()
    }
}

type SourceReader<S, T> = Arc<dyn Fn(&S, &ItemSender<T>) + Send + Sync>;

/// Returns the items of one source after the other, while the next sources are already being read. Ends at the first
/// error. Blocks.
pub struct ParallelReads<S, T> {
    waiting: VecDeque<Arc<S>>,
    running: VecDeque<(Arc<S>, Receiver<ItemMessage<T>>)>,
    read: SourceReader<S, T>,
    runtime: Handle,
}

impl<S: Send + Sync + 'static, T: Send + 'static> ParallelReads<S, T> {
    pub fn new(
        runtime: Handle,
        sources: impl IntoIterator<Item = S>,
        read: impl Fn(&S, &ItemSender<T>) + Send + Sync + 'static,
    ) -> ParallelReads<S, T> {
        let waiting = sources.into_iter().map(Arc::new).collect();
        ParallelReads { waiting, running: VecDeque::new(), read: Arc::new(read), runtime }
    }

    fn start_reading(&self, source: Arc<S>) -> (Arc<S>, Receiver<ItemMessage<T>>) {
        let (sender, receiver) = sync_channel(MAX_BUFFERED_ITEMS);
        let read = self.read.clone();
        let of = source.clone();
        let span = Span::current();
        self.runtime.spawn_blocking(move || {
            let sender = ItemSender(sender);
            span.in_scope(|| read(&of, &sender));
            // The receiver may have been dropped.
            let _ = sender.0.send(None);
        });
        (source, receiver)
    }
}

impl<S: Send + Sync + 'static, T: Send + 'static> Iterator for ParallelReads<S, T> {
    type Item = Result<(Arc<S>, T), QueryError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            while self.running.len() < MAX_PARALLEL_SOURCES
                && let Some(source) = self.waiting.pop_front()
            {
                let begun = self.start_reading(source);
                self.running.push_back(begun);
            }
            let (source, receiver) = self.running.front()?;
            let failed = match receiver.recv() {
                Ok(Some(Ok(item))) => return Some(Ok((source.clone(), item))),
                Ok(None) => {
                    self.running.pop_front();
                    continue;
                }
                Ok(Some(Err(error))) => error,
                Err(_) => QueryError::new(Reason::Internal, "a reader stopped unexpectedly"),
            };
            self.waiting.clear();
            self.running.clear();
            return Some(Err(failed));
        }
    }
}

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
    use std::sync::Barrier;
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

    #[tokio::test(flavor = "multi_thread")]
    async fn sources_are_read_concurrently_and_returned_in_order() {
        let runtime = Handle::current();
        let at_once = Arc::new(Barrier::new(MAX_PARALLEL_SOURCES));
        let now = AtomicUsize::new(0);
        let most = Arc::new(AtomicUsize::new(0));
        let seen = most.clone();
        let all = ParallelReads::new(runtime, 0..2 * MAX_PARALLEL_SOURCES, move |source, sender| {
            seen.fetch_max(now.fetch_add(1, SeqCst) + 1, SeqCst);
            // This blocks until `WIDTH` sources are read at once; read one by one, they would never finish.
            at_once.wait();
            now.fetch_sub(1, SeqCst);
            assert!((0..100).all(|item| sender.send(Ok(1000 * source + item))));
        });
        let found = tokio::task::spawn_blocking(|| all.map(|item| item.expect("an item").1).collect::<Vec<_>>());
        let want: Vec<usize> =
            (0..2 * MAX_PARALLEL_SOURCES).flat_map(|source| (0..100).map(move |item| 1000 * source + item)).collect();
        assert_eq!(found.await.expect("ended"), want);
        assert_eq!(most.load(SeqCst), MAX_PARALLEL_SOURCES);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_error_ends_all_reads() {
        let runtime = Handle::current();
        let given = Arc::new(AtomicUsize::new(0));
        let count = given.clone();
        let mut all = ParallelReads::new(runtime.clone(), 0..3usize, move |source, sender| match source {
            0 => assert!(sender.send(Ok(7))),
            1 => panic!("on purpose"),
            _ => {
                while sender.send(Ok(8)) {
                    count.fetch_add(1, SeqCst);
                }
            }
        });
        tokio::task::spawn_blocking(move || {
            assert!(matches!(all.next(), Some(Ok((_, 7)))));
            let error = all.next().expect("an item").expect_err("a reader panicked");
            assert_eq!(error.reason, Reason::Internal);
            assert!(all.next().is_none());
        })
        .await
        .expect("ended");
        assert!(given.load(SeqCst) <= MAX_BUFFERED_ITEMS);
    }
}
