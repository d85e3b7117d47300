//! Runs the plan of a search. It begins on one querier, and most end there.

use crate::error::QueryError;
use crate::log_execution::batch_scheduler::{BatchScheduler, SharedSearch};
use crate::log_execution::ordered_pages::{OrderedPages, empty_scan};
use crate::log_execution::read_observers::{ReadObservers, SourceKind};
use crate::log_plan::index_pruning::prune_searched_objects;
use crate::log_plan::search_order::{ScopedObject, SearchPlan};
use eval::source::{LogDirection, LogRead, PageIter, PageScans, SearchOptions, SourceError};
use std::time::Instant;

/// A search reads this many objects before it asks the period indexes of all others. One for a common word ends there.
const FIRST_LOOKUP_OBJECTS: usize = 64;

/// Returns the scans of heads and objects, in the order of the search. Blocks.
pub fn run_search<'a>(
    plan: SearchPlan,
    read: &LogRead,
    options: SearchOptions,
    observers: &ReadObservers,
) -> Result<PageScans<'a>, QueryError> {
    let SearchPlan { head_lines, mut objects } = plan;
    let mut heads: Vec<Result<PageIter<'a>, SourceError>> = Vec::new();
    for (scope, lines) in head_lines {
        observers.record(&scope, SourceKind::Heads, lines.head_count, observers.place);
        heads.push(Ok(observers.present_pages(&scope, lines.pages)));
    }
    let Some(tenant) = objects.first().map(|first| first.scope.tenant.clone()) else {
        return Ok(Box::new(heads.into_iter()));
    };

    let later = objects.split_off(FIRST_LOOKUP_OBJECTS.min(objects.len()));
    let pages = OrderedPages::new(&tenant.rows, options.clone(), prune_searched_objects(objects)?, observers.clone());
    let direction = options.direction;
    let shared = SharedSearch {
        rows: tenant.rows.clone(),
        options,
        peers_add_tenant: tenant.labeler.added().has_tenant && read.depends_on_tenant_label,
        observers: observers.clone(),
    };
    let mut search = ObjectSearch { pages, later, shared: Some(shared), started: None, scheduler: None };

    let stored =
        std::iter::from_fn(move || -> Option<Result<PageIter<'a>, SourceError>> { search.next_scan().transpose() });
    Ok(match direction {
        LogDirection::Backward => Box::new(heads.into_iter().chain(stored)),
        LogDirection::Forward => Box::new(stored.chain(heads)),
    })
}

struct ObjectSearch {
    pages: OrderedPages,
    /// The objects whose period indexes are not asked yet.
    later: Vec<ScopedObject>,
    /// `None` once it is decided whether the search is divided.
    shared: Option<SharedSearch>,
    started: Option<Instant>,
    scheduler: Option<BatchScheduler>,
}

impl ObjectSearch {
    fn next_scan(&mut self) -> Result<Option<PageIter<'static>>, SourceError> {
        // Not before the first scan, whose lines may set the cutoff.
        if let Some(started) = self.started
            && let Some(shared) =
                self.shared.take_if(|shared| started.elapsed() >= shared.rows.backends.splits.share_search_after)
            && (shared.observers.searched.is_some() || !shared.rows.backends.peers.available().is_empty())
        {
            self.add_later_objects()?;
            self.scheduler = Some(BatchScheduler::new(shared, &mut self.pages));
        }
        if let Some(scheduler) = &mut self.scheduler {
            return Ok(scheduler.next_scan(&mut self.pages)?);
        }

        self.started.get_or_insert_with(Instant::now);
        let scan = self.pages.next_scan()?;
        if scan.is_some() || self.later.is_empty() {
            return Ok(scan);
        }
        self.add_later_objects()?;
        Ok(Some(empty_scan()))
    }

    /// Adds those that neither the cutoff nor an index rules out. Blocks.
    fn add_later_objects(&mut self) -> Result<(), QueryError> {
        let range = self.pages.useful_range();
        let mut objects = std::mem::take(&mut self.later);
        objects.retain(|object| object.may_have_lines(range));
        self.pages.append_objects(prune_searched_objects(objects)?);
        Ok(())
    }
}
