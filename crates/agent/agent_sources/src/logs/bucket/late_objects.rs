//! Tells the objects that may have appeared after their folder was closed. Times are in Unix seconds.
//!
//! The ledger forgets most objects of a closed folder, but not the *late* ones, which have arrived long after the
//! folder's time. So an object in a closed folder is unread if it is late and the ledger does not know it.

use super::folder_pattern::DAY;
use model::clock::{since_epoch, unix_nanos};
use objects::{ForeignBucket, ListedObject};
use serde::{Deserialize, Serialize};

/// Folders are swept for this long after they were closed. Each day of it costs a listing of all its objects a day.
pub const SWEEP_SECONDS: i64 = 92 * DAY;
const SECOND_NANOS: i64 = 1_000_000_000;

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct LatenessRule {
    /// The rule holds only for the window with which it was made.
    pub window_seconds: i64,
    /// When the rule was made, in Unix nanoseconds. Objects that were there and in an open folder have been read.
    made_nanos: i64,
    /// The first period that was open then.
    first_period: i64,
    /// In the periods before it, the objects that have arrived since this time are late.
    closed_late_from: i64,
}

impl LatenessRule {
    pub fn new(window_seconds: i64, first_period: i64, closed_late_from: i64) -> LatenessRule {
        LatenessRule { window_seconds, made_nanos: unix_nanos(), first_period, closed_late_from }
    }

    /// Returns the rule for another window. No object of the closed periods becomes late by it.
    pub fn with_window(self, window_seconds: i64, open_from: i64) -> LatenessRule {
        if open_from == self.first_period {
            return LatenessRule::new(window_seconds, open_from, self.closed_late_from);
        }
        LatenessRule::new(window_seconds, open_from, self.made_at().max(open_from + self.window_seconds / 2))
    }

    pub fn made_at(&self) -> i64 {
        self.made_nanos / SECOND_NANOS
    }

    /// Returns when an object has appeared. A local file may have been copied or moved with its time of modification.
    pub fn arrival_of(&self, store: &ForeignBucket, object: &ListedObject) -> i64 {
        let changed = store.change_time(object).filter(|changed| *changed > self.made_nanos);
        written_at(object).max(changed.unwrap_or(0) / SECOND_NANOS)
    }

    /// Takes the start and the end of the object's period.
    pub fn is_late(&self, period: i64, end: i64, arrival: i64) -> bool {
        if period < self.first_period {
            return arrival >= self.closed_late_from;
        }
        // The other half of the window allows for slow uploads, and for the store's clock.
        arrival >= self.made_at().max(end + self.window_seconds / 2)
    }
}

pub fn written_at(object: &ListedObject) -> i64 {
    since_epoch(object.modified).as_secs() as i64
}
