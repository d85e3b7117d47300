//! Lists the folders of the window, and closes the periods behind it. Times are in Unix seconds.

use super::config::BucketConfig;
use super::intake::ObjectIntake;
use super::ledger::ObjectId;
use crate::logs::source_thread::{SourceStopped, SourceThread};
use agent_core::context::SourceContext;
use log_stages::LogJob;
use model::clock::{since_epoch, unix_seconds};
use model::lock;
use objects::{ForeignBucket, ListedObject};
use std::collections::HashMap;

/// A folder is listed again after its age divided by this, because stores charge for each listing.
const AGE_PER_LISTING_INTERVAL: i64 = 10;
/// A poll ends after this many failed listings in a row. Fewer may be the fault of single folders.
const MAX_FAILED_LISTINGS: usize = 3;

pub struct BucketPoller {
    config: BucketConfig,
    intake: ObjectIntake,
    thread: SourceThread,
    /// For each open folder, the time of its last listing whose objects are all read.
    listed_at: HashMap<i64, i64>,
}

enum ListingOutcome {
    Failed,
    Listed { oldest_unread_period: Option<i64> },
}

impl BucketPoller {
    pub fn new(config: BucketConfig, job: LogJob, context: &SourceContext, thread: SourceThread) -> BucketPoller {
        let intake = ObjectIntake::new(&config, job, context, thread.clone());
        BucketPoller { config, intake, thread, listed_at: HashMap::new() }
    }

    pub fn run(mut self) {
        let mut store = None;
        while self.poll_and_wait(&mut store).is_ok() {}
        // If the queue has failed, the next start reads these lines again.
        let _ = self.intake.commit();
    }

    pub fn poll(&mut self, store: &ForeignBucket, now: i64) -> Result<(), SourceStopped> {
        if let Some(period_seconds) = self.config.folders.period_seconds {
            self.poll_folders(store, now, period_seconds)?;
        } else if let ListingOutcome::Listed { oldest_unread_period } = self.read_folder(store, None)? {
            self.close_before(oldest_unread_period.unwrap_or(now), now);
        }
        self.intake.end_poll()
    }

    fn poll_and_wait(&mut self, store: &mut Option<ForeignBucket>) -> Result<(), SourceStopped> {
        if store.is_none() {
            *store = self.config.open_store().map_err(|why| self.intake.status.record_error(why)).ok();
        }
        match store {
            Some(store) => self.poll(store, unix_seconds() as i64)?,
            None => self.intake.commit()?,
        }
        self.thread.sleep(self.config.poll_interval)
    }

    fn poll_folders(&mut self, store: &ForeignBucket, now: i64, period_seconds: i64) -> Result<(), SourceStopped> {
        let first_period = self.config.folders.period_of(self.intake.open_from());
        let mut failed_listings = 0;
        let mut are_all_read = true;
        for period in (first_period..=now).step_by(period_seconds as usize) {
            let end = period + period_seconds;
            if self.is_listing_due(period, end, now) {
                let outcome = self.read_folder(store, Some(period))?;
                failed_listings = if let ListingOutcome::Failed = outcome { failed_listings + 1 } else { 0 };
                match outcome {
                    ListingOutcome::Listed { oldest_unread_period: None } => _ = self.listed_at.insert(period, now),
                    _ if failed_listings == MAX_FAILED_LISTINGS => break,
                    _ => are_all_read = false,
                }
            }
            if are_all_read {
                self.close_before(end, now);
            }
        }
        Ok(())
    }

    /// A folder gets one last listing when it is behind the window.
    fn is_listing_due(&self, period: i64, end: i64, now: i64) -> bool {
        let Some(&listed_at) = self.listed_at.get(&period) else { return true };
        let window_end = end + self.config.window.as_secs() as i64;
        listed_at < window_end && (now >= window_end || now - listed_at >= (now - end) / AGE_PER_LISTING_INTERVAL)
    }

    /// Closes the periods before `period`, as far as they are behind the window.
    fn close_before(&mut self, period: i64, now: i64) {
        let window_start = self.config.folders.period_of(now - self.config.window.as_secs() as i64);
        if period.min(window_start) > self.intake.open_from() {
            self.intake.close_before(period.min(window_start));
            self.listed_at.retain(|period, _| *period >= self.intake.open_from());
        }
    }

    /// `period` is `None` if the bucket has no folders by time.
    fn read_folder(&mut self, store: &ForeignBucket, period: Option<i64>) -> Result<ListingOutcome, SourceStopped> {
        let folder = self.config.folders.folder_at(period.unwrap_or_default());
        let objects = match self.thread.wait_for(store.list(&folder))? {
            Ok(objects) => self.select_unread(objects, period),
            Err(error) => {
                self.intake.show_error(self.config.describe_error(error));
                return Ok(ListingOutcome::Failed);
            }
        };
        let oldest_unread_period = self.intake.read_objects(store, &self.config, objects)?;
        Ok(ListingOutcome::Listed { oldest_unread_period })
    }

    /// Returns the objects with their periods, the oldest first.
    fn select_unread(&self, objects: Vec<ListedObject>, folder_period: Option<i64>) -> Vec<(i64, ListedObject)> {
        let ledger = lock(&self.intake.ledger);
        let mut unread = Vec::new();
        for object in objects {
            let written = since_epoch(object.modified).as_secs() as i64;
            let period = folder_period.unwrap_or_else(|| self.config.folders.period_of(written));
            let is_open = folder_period.is_some() || period >= ledger.open_from();
            if is_open && is_log(&object) && ledger.is_due(ObjectId::of(&object.name), written) {
                unread.push((period, object));
            }
        }
        unread.sort_by(|a, b| (a.0, &a.1.name).cmp(&(b.0, &b.1.name)));
        unread
    }
}

/// Tools mark folders with empty objects, and copy files under hidden names.
fn is_log(object: &ListedObject) -> bool {
    object.bytes > 0 && !object.name.rsplit('/').next().is_some_and(|name| name.starts_with('.'))
}
