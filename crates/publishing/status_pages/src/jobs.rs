//! The periodic jobs of pages. Every querier does the `upkeep`. The owner of a page runs its `reads`, keeps its
//! `snapshots` and sends its `mails`.

mod mails;
mod reads;
pub mod snapshots;
mod upkeep;

use crate::publisher::PublishedPages;
use crate::readings::PageReadQueue;
use crate::registry::PageOptions;
use crate::sources::PageSources;
use mails::PageMailJob;
use mesh::Mesh;
use node::ProcessNode;
use reads::PageReadJob;
use scheduler::{JobPolicy, start_job};
use snapshots::PageSnapshotJob;
use std::time::Duration;
use upkeep::PageUpkeepJob;

/// Listings only look at memory.
const LISTING_INTERVAL: Duration = Duration::from_secs(2);
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(15);
/// Enough for all steps of all pages, so that none waits behind a request that hangs.
const MAX_CONCURRENT_UPKEEP: usize = 200;
const MAX_CONCURRENT_STATE_READS: usize = 8;
const MAX_CONCURRENT_HISTORY_READS: usize = 2;
const MAX_CONCURRENT_OVERLAP_READS: usize = 1;
const MAX_CONCURRENT_SNAPSHOTS: usize = 4;

impl PublishedPages {
    /// Keeps the pages fresh until the process stops. `mesh` is `None` in a single process.
    pub fn start(sources: PageSources, options: PageOptions, mesh: Option<Mesh>, node: &ProcessNode) -> PublishedPages {
        let pages = PublishedPages::new(sources, options, mesh.clone());
        start_job(node, mesh.clone(), policy("status_pages", MAX_CONCURRENT_UPKEEP), PageUpkeepJob(pages.clone()));

        for (name, queue, slots) in [
            ("page_states", PageReadQueue::States, MAX_CONCURRENT_STATE_READS),
            ("page_history", PageReadQueue::History, MAX_CONCURRENT_HISTORY_READS),
            ("page_overlaps", PageReadQueue::Overlaps, MAX_CONCURRENT_OVERLAP_READS),
        ] {
            start_job(node, mesh.clone(), policy(name, slots), PageReadJob { pages: pages.clone(), queue });
        }

        start_job(node, mesh.clone(), JobPolicy::new("page_mails", LISTING_INTERVAL), PageMailJob(pages.clone()));
        start_job(node, mesh, policy("page_snapshots", MAX_CONCURRENT_SNAPSHOTS), PageSnapshotJob(pages.clone()));
        pages
    }
}

fn policy(name: &'static str, max_concurrent_turns: usize) -> JobPolicy {
    let defaults = JobPolicy::new(name, LISTING_INTERVAL);
    JobPolicy { max_concurrent_turns, slow_turn: None, max_retry_pause: MAX_RETRY_PAUSE, ..defaults }
}
