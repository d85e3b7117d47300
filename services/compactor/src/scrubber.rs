//! Reads all objects again and again, slowly, to find damage while backups still have intact copies.
//!
//! The holder of the janitor lease goes through the catalog in the order of names. Every compactor also reads the objects
//! that it knows as damaged, to notice when they are restored.

use crate::counters::CompactorCounters;
use crate::derived::check_derived;
use crate::error::CompactorError;
use crate::merger::BlockMerger;
use control::catalog::Catalog;
use objects::VersionedObject;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const PROGRESS_FOLDER: &str = "control/scrub-progress";
const LEGACY_PROGRESS_OBJECT: &str = "control/scrub";
/// An object counts at least this much, which bounds the rate of requests.
const MIN_COUNTED_BYTES: u64 = 32 << 10;
/// Objects are read again after one `compactor.interval` for each of these, up to a week at the default interval.
/// In a pass, each object counts at least this much, or a small store would be read whole at every interval.
const BYTES_PER_IDLE_INTERVAL: u64 = 16 << 20;
const MAX_IDLE_INTERVALS: u64 = 1000;

/// What the next holder of the lease continues with.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct ScrubProgress {
    /// The last object of the running pass. Empty between passes.
    after: String,
    damaged: Vec<String>,
}

pub struct ObjectScrubber {
    merger: Arc<BlockMerger>,
    counters: Arc<CompactorCounters>,
    /// The progress in the bucket. `None` while another compactor holds the lease.
    saved: Option<ScrubProgress>,
    /// When each object that was damaged at its last check is read again.
    rechecks: BTreeMap<String, Instant>,
    next_pass: Instant,
    /// When `compactor.scrub_rate` allows the next read.
    next_read: Instant,
}

impl ObjectScrubber {
    pub fn new(merger: Arc<BlockMerger>, counters: Arc<CompactorCounters>) -> ObjectScrubber {
        let now = Instant::now();
        // Perhaps only a querier has met their damage.
        let rechecks = merger.settings.accepted_losses.iter().map(|name| (name.clone(), now)).collect();
        ObjectScrubber { merger, counters, saved: None, rechecks, next_pass: now, next_read: now }
    }

    /// Never returns. An interruption repeats the reads of one interval.
    pub async fn run(mut self) {
        loop {
            let deadline = Instant::now() + self.merger.settings.interval;
            if let Err(error) = self.scrub_until(deadline).await {
                tracing::warn!(%error, "checking objects failed, retrying after compactor.interval");
            }
            sleep_until(deadline).await;
        }
    }

    async fn scrub_until(&mut self, deadline: Instant) -> Result<(), CompactorError> {
        if !self.counters.leads() {
            self.saved = None;
        } else if self.saved.is_none() {
            let progress = self.load_progress().await?;
            self.rechecks.extend(progress.damaged.iter().map(|name| (name.clone(), Instant::now())));
            self.saved = Some(progress);
        }
        let catalog = self.merger.control.catalog(0).await?;
        self.recheck_damaged(&catalog, deadline).await?;

        let Some(saved) = self.saved.clone() else { return Ok(()) };
        let after = self.continue_pass(&catalog, saved.after.clone(), deadline).await?;
        let progress = ScrubProgress { after, damaged: self.rechecks.keys().cloned().collect() };
        if progress != saved {
            let json = serde_json::to_vec(&progress).unwrap_or_default();
            progress_object().write(&self.merger.store, json.into()).await?;
            self.saved = Some(progress);
        }
        Ok(())
    }

    /// Without readable progress, a pass starts from the beginning.
    async fn load_progress(&self) -> Result<ScrubProgress, CompactorError> {
        let json = progress_object().read(&self.merger.store).await?.unwrap_or_default();
        Ok(serde_json::from_slice(&json).unwrap_or_default())
    }

    async fn recheck_damaged(&mut self, catalog: &Catalog, deadline: Instant) -> Result<(), CompactorError> {
        let now = Instant::now();
        for name in self.merger.damaged.names() {
            self.rechecks.entry(name).or_insert(now);
        }
        self.rechecks.retain(|name, _| catalog.contains(name));

        let mut due: Vec<_> = self.rechecks.iter().map(|(name, time)| (*time, name.clone())).collect();
        due.sort();
        for (time, name) in due {
            if time > now || self.next_read >= deadline {
                break;
            }
            self.check(&name).await?;
        }
        Ok(())
    }

    /// Checks the objects that follow `after`. Returns where to continue.
    async fn continue_pass(
        &mut self,
        catalog: &Catalog,
        mut after: String,
        deadline: Instant,
    ) -> Result<String, CompactorError> {
        if self.merger.settings.scrub_rate.0 == 0 || Instant::now() < self.next_pass {
            return Ok(after);
        }

        let segments = catalog.segments().map(|segment| (&segment.name, segment.bytes));
        let mut objects: Vec<_> = segments.chain(catalog.blocks().map(|block| (&block.name, block.bytes))).collect();
        objects.extend(catalog.all_derived_objects().map(|entry| (&entry.name, entry.bytes)));
        let total_bytes = objects.iter().map(|(_, bytes)| BYTES_PER_IDLE_INTERVAL.max(*bytes)).sum();
        objects.retain(|(name, _)| **name > after);
        node::run_blocking(|| objects.sort_unstable());

        for (name, _) in objects {
            if self.next_read >= deadline {
                return Ok(after);
            }
            self.check(name).await?;
            after.clone_from(name);
        }
        self.counters.scrub_passes.fetch_add(1, Ordering::Relaxed);
        self.next_pass = Instant::now() + self.idle_time(total_bytes);
        Ok(String::new())
    }

    /// Checks an object when the rate allows it. One that cannot be checked must not stop the pass, so it is tried again
    /// like a damaged one.
    async fn check(&mut self, name: &str) -> Result<(), CompactorError> {
        sleep_until(self.next_read).await;
        let BlockMerger { control, damaged, settings, store, .. } = &*self.merger;
        let catalog = control.catalog(0).await?;
        let Some(bytes) = catalog.object_bytes(name) else { return Ok(()) };

        let checked = match catalog.derived_object(name) {
            Some(entry) => check_derived(&self.merger, &self.counters, entry).await.map(|()| false),
            None if self.rechecks.contains_key(name) => damaged.check(&catalog, name).await,
            None => damaged.scrub(&catalog, name).await,
        };
        let pause_micros = (bytes.max(MIN_COUNTED_BYTES) * 1_000_000).checked_div(settings.scrub_rate.0);
        self.next_read = Instant::now() + Duration::from_micros(pause_micros.unwrap_or(0));
        match &checked {
            Ok(_) => _ = self.counters.scrubbed_bytes.fetch_add(bytes, Ordering::Relaxed),
            Err(error) => {
                // This fails if the whole store is away.
                store.check_owner().await?;
                self.counters.failures.fetch_add(1, Ordering::Relaxed);
                tracing::warn!(object = name, %error, "cannot check an object");
            }
        }

        if matches!(checked, Ok(false)) {
            self.rechecks.remove(name);
        } else if damaged.get(name).is_some_and(|object| object.has_intact_bytes()) {
            // Nothing can be restored. An upgraded compactor reads it when it starts.
            self.rechecks.insert(name.to_owned(), Instant::now() + self.idle_time(u64::MAX));
        } else {
            self.rechecks.insert(name.to_owned(), Instant::now() + self.idle_time(bytes));
        }
        Ok(())
    }

    fn idle_time(&self, bytes: u64) -> Duration {
        self.merger.settings.interval * (bytes / BYTES_PER_IDLE_INTERVAL).min(MAX_IDLE_INTERVALS) as u32
    }
}

fn progress_object() -> VersionedObject {
    VersionedObject::new(PROGRESS_FOLDER).with_legacy_name(LEGACY_PROGRESS_OBJECT)
}
