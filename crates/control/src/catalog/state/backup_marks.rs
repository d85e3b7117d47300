//! Records which backups were taken of this catalog.
//!
//! Versions, log indexes and the installation's id all repeat after a volume was rolled back, and the id changes with a
//! rebuild. A random number in the catalog does neither: only the descendants of a catalog have it.

use super::Catalog;
use crate::catalog::command::CatalogReply;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A mark is needed until the next backup succeeds. This leaves room for months of failed attempts, in 20 kB.
const MAX_BACKUP_MARKS: usize = 1000;

/// A random number that `ouro backup` adds to the catalog before it takes a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct BackupMark(pub u64);

impl Catalog {
    pub fn has_backup_mark(&self, mark: BackupMark) -> bool {
        self.backup_marks.contains(&mark)
    }

    pub(super) fn mark_backup(&mut self, mark: BackupMark) -> CatalogReply {
        // A catalog of version 0 may still wait for its rebuild, which any change would prevent.
        if self.version == 0 || self.has_backup_mark(mark) {
            return CatalogReply::Done { version: self.version };
        }

        let marks = Arc::make_mut(&mut self.backup_marks);
        if marks.len() == MAX_BACKUP_MARKS {
            marks.remove(0);
        }
        marks.push(mark);
        // The leader copies an announced change to the bucket within seconds, so a rebuilt catalog has the mark.
        self.announce_change()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::CatalogCommand;
    use crate::state::{ControlPart, FeatureVersion};

    fn mark_command(number: usize) -> Vec<u8> {
        CatalogCommand::MarkBackup { mark: BackupMark(number as u64) }.encode()
    }

    #[test]
    fn a_new_catalog_and_an_older_cluster_take_no_mark() {
        for (version, features) in [(0, FeatureVersion::BACKUP_MARKS), (1, FeatureVersion::LOG_FORKS)] {
            let before = Catalog { version, ..Catalog::default() };
            let mut catalog = before.clone();
            catalog.apply_command(&mark_command(1), features);
            assert_eq!(catalog, before);
        }
    }

    #[test]
    fn the_newest_marks_reach_copies_of_the_catalog() {
        let mut catalog = Catalog { version: 1, ..Catalog::default() };
        for number in 0..=MAX_BACKUP_MARKS {
            catalog.apply(&mark_command(number));
        }
        let mut copy = Catalog::default();
        for change in catalog.changes_since(&Catalog::default()) {
            copy.apply_change(serde_json::from_slice(&serde_json::to_vec(&change).unwrap()).unwrap());
        }
        assert_eq!(copy, catalog);
        assert_eq!([0, 1].map(|number| copy.has_backup_mark(BackupMark(number))), [false, true]);
    }
}
