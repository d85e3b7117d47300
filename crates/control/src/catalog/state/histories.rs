//! Decides which unlisted objects are the catalog's own, and may therefore be deleted.

use super::Catalog;
use crate::catalog::command::CatalogReply;
use crate::catalog::entry::BlockEntry;
use crate::catalog::history::{HistoryCommand, HistoryEnd, HistoryId, epoch_of_next_history};
use crate::catalog::object_name::ObjectName;
use std::sync::Arc;

impl Catalog {
    pub fn history(&self) -> HistoryId {
        HistoryId::of_number(self.epoch())
    }

    /// Whether this is the current history, or one that it continues.
    pub fn has_history(&self, id: HistoryId) -> bool {
        id == self.history() || self.ended_histories.iter().any(|end| end.history() == id)
    }

    /// Whether one of those histories has written the object, even if the catalog has not seen that.
    pub fn has_history_of(&self, name: &str) -> bool {
        ObjectName::parse(name).is_some_and(|name| self.has_history(name.history()))
    }

    /// How far the current history has come. `None` if it cannot have produced any object.
    pub fn history_end(&self) -> Option<HistoryEnd> {
        if self.version == 0 && self.merges.epoch == 0 {
            return None;
        }
        let flushed = self.shards().map(|(shard, entry)| (shard, entry.through)).collect();
        Some(HistoryEnd { epoch: self.epoch(), flushed })
    }

    /// Begins a history that continues from `ends`. Leases go on, and so the version stays the same.
    pub fn begin_history(&mut self, ends: impl IntoIterator<Item = HistoryEnd>, random: u32) -> CatalogReply {
        let Some(epoch) = epoch_of_next_history(self.epoch(), random) else {
            return CatalogReply::Refused { why: format!("no id is left for a history after epoch {}", self.epoch()) };
        };
        self.merges.epoch = epoch;
        Arc::make_mut(&mut self.ended_histories).extend(ends);
        CatalogReply::Done { version: self.version }
    }

    /// Whether an object has been replaced, has expired or was abandoned, so that not even a delayed command can add it.
    /// That holds for an own segment if its shard has been flushed past its start, and for other own objects if the lease
    /// of their epoch has ended. It never holds within a gap. Objects with other names are not Ouro's.
    pub fn is_obsolete(&self, name: &str) -> bool {
        let Some(parsed) = ObjectName::parse(name) else { return false };
        if self.contains(name) {
            return false;
        }
        if self.discarded.contains_key(name) {
            return true;
        }
        if !self.has_produced(&parsed) {
            // A derived object has no rows of its own, but may have deleted text. It goes once its sources are decided.
            let folder = name.trim_end_matches(|char| char != '/').to_owned();
            return matches!(parsed, ObjectName::Derived { .. }) && self.gaps_under(folder).next().is_none();
        }

        let is_accounted_for = match parsed {
            ObjectName::Segment { shard, after, .. } => after < self.shard(shard).through,
            ObjectName::Block { epoch, .. } | ObjectName::Derived { epoch, .. } => self.has_lease_ended(epoch),
        };
        is_accounted_for && !self.is_in_gap(name)
    }

    /// Whether this is a segment or block of another history, of which the catalog has no record.
    pub fn is_unknown(&self, name: &str) -> bool {
        if self.contains(name) || self.gaps.contains_key(name) || self.discarded.contains_key(name) {
            return false;
        }
        match ObjectName::parse(name) {
            None | Some(ObjectName::Derived { .. }) => false,
            Some(parsed) => !self.has_produced(&parsed),
        }
    }

    /// The objects of other histories that wait for their deletion.
    pub fn discarded_objects(&self) -> impl Iterator<Item = &String> {
        self.discarded.keys()
    }

    /// Call it for each object that the catalog lets go. Its name alone would not show that to the janitor.
    pub(super) fn discard_if_unknown(&mut self, name: &str) {
        if self.is_unknown(name) {
            self.discarded.insert(name.to_owned(), self.version);
        }
    }

    pub(super) fn apply_history_command(&mut self, command: HistoryCommand) -> CatalogReply {
        match command {
            HistoryCommand::Begin { after, random } => {
                if after == self.history() {
                    return self.begin_history(self.history_end(), random);
                }
            }
            HistoryCommand::KeepUnknown { gaps } => {
                for gap in gaps {
                    if self.is_unknown(&gap.name) {
                        self.gaps.insert(gap.name.clone(), Arc::new(gap));
                    }
                }
                return self.announce_change();
            }
            HistoryCommand::Discard { names } => {
                for name in names {
                    self.discard_if_unknown(&name);
                }
            }
            HistoryCommand::ForgetDiscarded { names } => {
                for name in names {
                    self.discarded.remove(&name);
                }
            }
            HistoryCommand::Reclaim { epoch, gaps, blocks } => return self.reclaim(epoch, &gaps, blocks),
        }
        CatalogReply::Done { version: self.version }
    }

    /// The rows arrive as late ones. Open delete requests have waited for the gaps, and now apply to the blocks.
    fn reclaim(&mut self, epoch: u64, gaps: &[String], blocks: Vec<BlockEntry>) -> CatalogReply {
        if !self.has_lease(epoch) {
            return CatalogReply::Fenced { epoch: self.epoch() };
        }
        if !gaps.iter().all(|name| self.gaps.contains_key(name)) {
            return CatalogReply::Gone { version: self.version };
        }
        if blocks.is_empty() {
            self.record_closed_gaps(gaps);
            return self.close_gaps(gaps);
        }

        for block in blocks {
            if block.has_reclaimed_counts() {
                self.report_reclaimed_counts(&block);
            }
            self.insert_imported(BlockEntry { arrival: Some(self.version.cast_signed() + 1), ..block });
        }
        for name in gaps {
            self.gaps.remove(name);
            self.discard_if_unknown(name);
        }
        self.announce_change()
    }

    fn has_produced(&self, name: &ObjectName) -> bool {
        name.history() == self.history() || self.ended_histories.iter().any(|end| end.includes(name))
    }
}

#[cfg(test)]
mod tests;
