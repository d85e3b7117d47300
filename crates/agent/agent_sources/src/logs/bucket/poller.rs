//! Lists the folders of the window, closes the periods behind it, and sweeps those for late objects. Times are in Unix
//! seconds.

use super::config::BucketConfig;
use super::folder_pattern::DAY;
use super::intake::ObjectIntake;
use super::late_objects::SWEEP_SECONDS;
use crate::logs::source_thread::{SourceStopped, SourceThread};
use agent_core::context::SourceContext;
use log_stages::LogJob;
use model::clock::unix_seconds;
use model::lock;
use objects::{ForeignBucket, ListedObject};
use std::collections::HashMap;
use std::ops::Range;
use std::time::{Duration, Instant};

/// A folder is listed again after its age divided by this, because stores charge for each listing.
const AGE_PER_LISTING_INTERVAL: i64 = 10;
/// A poll ends after this many failed listings in a row. Fewer may be the fault of single folders.
const MAX_FAILED_LISTINGS: usize = 3;
/// After this long, the sweep lets the next poll go first.
const MAX_SWEEP_TIME: Duration = Duration::from_secs(10);

pub struct BucketPoller {
    config: BucketConfig,
    intake: ObjectIntake,
    thread: SourceThread,
    /// For each open folder, the time of its last listing whose objects are all read.
    listed_at: HashMap<i64, i64>,
    /// The same for the folders of the sweep, by their start.
    swept_at: HashMap<i64, i64>,
}

/// The periods of the objects in a listing.
enum ListingScope {
    /// The bucket has no folders by time.
    WholeBucket,
    OpenPeriod(i64),
    ClosedPeriods(Range<i64>),
}

enum ListingOutcome {
    Failed,
    Listed { oldest_unread_period: Option<i64> },
}

impl BucketPoller {
    pub fn new(config: BucketConfig, job: LogJob, context: &SourceContext, thread: SourceThread) -> BucketPoller {
        let intake = ObjectIntake::new(&config, job, context, thread.clone());
        BucketPoller { config, intake, thread, listed_at: HashMap::new(), swept_at: HashMap::new() }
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
            self.sweep(store, now)?;
        } else if let ListingOutcome::Listed { oldest_unread_period } =
            self.read_folder(store, &self.config.folders.folder_at(0), ListingScope::WholeBucket)?
        {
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
                let outcome =
                    self.read_folder(store, &self.config.folders.folder_at(period), ListingScope::OpenPeriod(period))?;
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

    /// Lists the closed folders, the newest first. It takes a day at a time, because stores charge for each listing.
    fn sweep(&mut self, store: &ForeignBucket, now: i64) -> Result<(), SourceStopped> {
        let folders = self.config.folders.by_day();
        let Some(step) = folders.period_seconds else { return Ok(()) };
        let open_from = self.intake.open_from();
        let oldest = open_from - SWEEP_SECONDS;
        self.swept_at.retain(|start, _| start + step > oldest);

        let deadline = Instant::now() + MAX_SWEEP_TIME;
        let newest = folders.period_of(open_from - 1);
        for start in (folders.period_of(oldest)..=newest).rev().step_by(step as usize) {
            let end = open_from.min(start + step);
            let pause = ((now - end) / AGE_PER_LISTING_INTERVAL).min(DAY);
            if self.swept_at.get(&start).is_some_and(|swept_at| now - swept_at < pause) {
                continue;
            }

            let scope = ListingScope::ClosedPeriods(start.max(oldest)..end);
            let outcome = self.read_folder(store, &folders.folder_at(start), scope)?;
            // A folder that cannot be listed waits too, or it would block the older ones.
            if !matches!(outcome, ListingOutcome::Listed { oldest_unread_period: Some(_) }) {
                self.swept_at.insert(start, now);
            }
            if matches!(outcome, ListingOutcome::Failed) || Instant::now() > deadline {
                break;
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

    fn read_folder(
        &mut self,
        store: &ForeignBucket,
        folder: &str,
        scope: ListingScope,
    ) -> Result<ListingOutcome, SourceStopped> {
        let objects = match self.thread.wait_for(store.list(folder))? {
            Ok(objects) => self.select_unread(store, objects, &scope),
            Err(error) => {
                self.intake.show_error(self.config.describe_error(error));
                return Ok(ListingOutcome::Failed);
            }
        };
        let oldest_unread_period = self.intake.read_objects(store, &self.config, objects)?;
        Ok(ListingOutcome::Listed { oldest_unread_period })
    }

    /// Returns the objects with their periods in the ledger, the oldest first.
    fn select_unread(
        &self,
        store: &ForeignBucket,
        mut objects: Vec<ListedObject>,
        scope: &ListingScope,
    ) -> Vec<(i64, ListedObject)> {
        let ledger = lock(&self.intake.ledger);
        objects.retain(|object| is_log(object) && ledger.is_due(object));
        let folders = &self.config.folders;
        let period_seconds = folders.period_seconds.unwrap_or(1);
        let mut closed_folders = HashMap::new();
        if let ListingScope::ClosedPeriods(periods) = scope
            && !objects.is_empty()
        {
            let periods = periods.clone().step_by(period_seconds as usize);
            closed_folders.extend(periods.map(|period| (folders.folder_at(period), period)));
        }

        let mut unread = Vec::new();
        for object in objects {
            let arrival = ledger.lateness.arrival_of(store, &object);
            let is_late = |period: &i64| ledger.lateness.is_late(*period, period + period_seconds, arrival);
            let period = match scope {
                ListingScope::WholeBucket => {
                    Some(folders.period_of(arrival)).filter(|period| *period >= ledger.open_from())
                }
                ListingScope::OpenPeriod(period) if is_late(period) => Some(period + SWEEP_SECONDS),
                ListingScope::OpenPeriod(period) => Some(*period),
                ListingScope::ClosedPeriods(_) => {
                    find_period(&closed_folders, &object.key()).filter(is_late).map(|period| period + SWEEP_SECONDS)
                }
            };
            if let Some(period) = period
                && self.intake.stream_of(&object).is_some()
            {
                unread.push((period, object));
            }
        }
        unread.sort_by(|a, b| (a.0, &a.1.name).cmp(&(b.0, &b.1.name)));
        unread
    }
}

fn find_period(periods_by_folder: &HashMap<String, i64>, key: &str) -> Option<i64> {
    key.match_indices('/').find_map(|(at, _)| periods_by_folder.get(&key[..at]).copied())
}

/// Tools mark folders with empty objects, and copy files under hidden names.
fn is_log(object: &ListedObject) -> bool {
    object.bytes > 0 && !object.name.rsplit('/').next().is_some_and(|name| name.starts_with('.'))
}
