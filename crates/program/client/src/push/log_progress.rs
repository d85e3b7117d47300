//! How far the files of a followed log are read and stored.

use super::position::SendingBatch;
use follow::{FileId, FileIdentity, FollowOptions, LogFollower, LogId, LogKind, LogPosition, LogSet, PathSelection};
use model::clock::unix_nanos;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Instant;
use wire::lines::LineDecoder;

/// How far a file is read and stored.
#[derive(Default)]
pub struct FileProgress {
    pub id: Option<FileId>,
    pub identity: FileIdentity,
    pub read: u64,
    pub stored: u64,
    /// The batch that was in flight in the last run. It may be stored, so it must be built again with the same end.
    pub sending: Option<SendingBatch>,
}

/// The files of the log. Several may be written at once.
pub struct LogProgress {
    pub followers: LogSet,
    pub id: LogId,
    pub file: FileProgress,
    /// The other files that have not ended. A decoder may hold the start of a line.
    pub waiting: BTreeMap<FileId, (FileProgress, LineDecoder)>,
}

impl LogProgress {
    pub fn new(path: &Path, position: LogPosition) -> LogProgress {
        let mut followers = LogSet::new(FollowOptions::new(LogKind::Named, unix_nanos()));
        let id = followers.insert(path.to_owned(), position);
        LogProgress { followers, id, file: FileProgress::default(), waiting: BTreeMap::new() }
    }

    pub fn follower(&mut self) -> &mut LogFollower {
        &mut self.followers[self.id]
    }

    pub fn look(&mut self, path: &Path) {
        self.follower().look(Instant::now());
        let select = |other: &Path| if other == path { PathSelection::Matching } else { PathSelection::Other };
        self.followers.update(&[path.to_owned()].into(), &select, usize::MAX);
    }

    pub fn stored_position(&self) -> LogPosition {
        let mut position = self.followers[self.id].position();
        for (id, (file, _)) in &self.waiting {
            position.rewind(*id, file.stored);
        }
        if let Some(id) = self.file.id {
            position.rewind(id, self.file.stored);
            position.set_current_file(id);
        }
        position
    }
}
