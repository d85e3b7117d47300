//! Remembers which objects a job has read, and how far.
//!
//! Each object belongs to a *period*, named by its start in Unix seconds: that of its folder, or else the hour in which
//! it was written. A period is *closed* once it is behind the window and all its objects are read. Its objects are then
//! forgotten.

use super::share::{BucketShare, BucketShareHistory};
use agent_core::context::LogWriter;
use agent_core::outbox::Outbox;
use model::clock::unix_seconds;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap, HashSet};

/// Finished objects are saved in groups of this size, so that a commit rewrites only the last group of a period.
const GROUP_OBJECTS: usize = 128;

/// The hash of an object's key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ObjectId(u64);

impl ObjectId {
    pub fn of(key: &str) -> ObjectId {
        ObjectId(xxhash_rust::xxh3::xxh3_64(key.as_bytes()))
    }
}

/// The position in an object that is partly read.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ObjectProgress {
    pub period: i64,
    /// When reading began, in Unix nanoseconds. Times are detected relative to this, also after a restart.
    pub started: i64,
    /// The number of the last line that was taken, starting at 1.
    pub line_number: u64,
    pub pipeline: Option<Vec<u8>>,
    /// False if a release that adds no offset to the times began the object. It is then finished without one.
    pub has_offset: bool,
}

pub struct ObjectLedger {
    key_prefix: String,
    /// All periods before this are closed.
    open_from: i64,
    shares: BucketShareHistory,
    finished: HashSet<ObjectId>,
    finished_by_period: BTreeMap<i64, Vec<ObjectId>>,
    unfinished: HashMap<ObjectId, ObjectProgress>,
}

impl ObjectLedger {
    /// `first_period` applies only if nothing is saved.
    pub fn load(
        outbox: &Outbox,
        key_prefix: String,
        first_period: i64,
        share: BucketShare,
        writer: &mut LogWriter,
    ) -> ObjectLedger {
        let saved = outbox.positions(&key_prefix);
        let mut ledger = ObjectLedger {
            key_prefix,
            open_from: first_period,
            // Releases that save no shares have read all objects.
            shares: BucketShareHistory::new(if saved.is_empty() { share } else { BucketShare::WHOLE }),
            finished: HashSet::new(),
            finished_by_period: BTreeMap::new(),
            unfinished: HashMap::new(),
        };
        for (key, value) in saved {
            if ledger.restore(&key[ledger.key_prefix.len()..], &value).is_none() {
                tracing::warn!(key, "ignoring an invalid position");
            }
        }

        ledger.shares.change_to(share, unix_seconds() as i64, ledger.open_from);
        writer.set_position(&format!("{}shares", ledger.key_prefix), postcard::to_stdvec(&ledger.shares).ok());
        ledger.write_open_from(writer);
        ledger
    }

    pub fn open_from(&self) -> i64 {
        self.open_from
    }

    /// Whether this agent still has to read an object. `written` is in Unix seconds.
    pub fn is_due(&self, object: ObjectId, written: i64) -> bool {
        self.unfinished.contains_key(&object)
            || !self.finished.contains(&object) && self.shares.contains(object.0, written)
    }

    pub fn progress(&self, object: ObjectId) -> Option<&ObjectProgress> {
        self.unfinished.get(&object)
    }

    pub fn set_progress(&mut self, object: ObjectId, progress: ObjectProgress, writer: &mut LogWriter) {
        writer.set_position(&self.progress_key(object), postcard::to_stdvec(&progress).ok());
        self.unfinished.insert(object, progress);
    }

    pub fn finish(&mut self, object: ObjectId, period: i64, writer: &mut LogWriter) {
        self.remove_progress(object, writer);
        self.finished.insert(object);
        let objects = self.finished_by_period.entry(period).or_default();
        objects.push(object);
        let group = (objects.len() - 1) / GROUP_OBJECTS;
        let value = objects[group * GROUP_OBJECTS..].iter().flat_map(|object| object.0.to_le_bytes()).collect();
        writer.set_position(&self.group_key(period, group), Some(value));
    }

    /// Closes the periods before `period`. Returns how many of their objects were deleted when they were partly read.
    pub fn close_before(&mut self, period: i64, writer: &mut LogWriter) -> usize {
        self.open_from = period;
        self.write_open_from(writer);
        let open = self.finished_by_period.split_off(&period);
        for (closed, objects) in std::mem::replace(&mut self.finished_by_period, open) {
            for group in 0..objects.len().div_ceil(GROUP_OBJECTS) {
                writer.set_position(&self.group_key(closed, group), None);
            }
            objects.iter().for_each(|object| _ = self.finished.remove(object));
        }
        let abandoned = self.unfinished.iter().filter(|(_, progress)| progress.period < period);
        let abandoned: Vec<ObjectId> = abandoned.map(|(object, _)| *object).collect();
        abandoned.iter().for_each(|object| self.remove_progress(*object, writer));
        abandoned.len()
    }

    /// Must get the groups of a period in their order.
    fn restore(&mut self, name: &str, value: &[u8]) -> Option<()> {
        match name.split('/').collect::<Vec<_>>()[..] {
            ["open_from"] => self.open_from = i64::from_le_bytes(value.try_into().ok()?),
            ["shares"] => self.shares = postcard::from_bytes(value).ok()?,
            ["progress", id] => {
                // Older releases do not write the last field, which the zero supplies. Excess bytes are ignored.
                let value = [value, &[0]].concat();
                self.unfinished.insert(ObjectId(id.parse().ok()?), postcard::from_bytes(&value).ok()?);
            }
            ["finished", period, _] => {
                let objects = value.as_chunks().0.iter().map(|bytes| ObjectId(u64::from_le_bytes(*bytes)));
                self.finished_by_period.entry(period.parse().ok()?).or_default().extend(objects.clone());
                self.finished.extend(objects);
            }
            _ => return None,
        }
        Some(())
    }

    fn remove_progress(&mut self, object: ObjectId, writer: &mut LogWriter) {
        if self.unfinished.remove(&object).is_some() {
            writer.set_position(&self.progress_key(object), None);
        }
    }

    fn write_open_from(&self, writer: &mut LogWriter) {
        writer.set_position(&format!("{}open_from", self.key_prefix), Some(self.open_from.to_le_bytes().into()));
    }

    fn progress_key(&self, object: ObjectId) -> String {
        format!("{}progress/{}", self.key_prefix, object.0)
    }

    fn group_key(&self, period: i64, group: usize) -> String {
        format!("{}finished/{period}/{group:08}", self.key_prefix)
    }
}
