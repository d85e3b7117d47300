//! The lines of a log whose end has not come yet. Several of its files may be written at once, so each can have one.

use crate::logs::files::line_splitter::LineSplitter;
use follow::FileId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The order of the fields is part of the format on disk.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct UnfinishedLines {
    /// Without the current file.
    by_file: BTreeMap<FileId, LineSplitter>,
    /// It goes on in the first file after this one; `None` stands for any.
    carried: Option<(Option<FileId>, LineSplitter)>,
    current_file: Option<FileId>,
    /// `SavedLog` stores it apart from the others.
    #[serde(skip)]
    pub current: LineSplitter,
}

impl UnfinishedLines {
    pub fn in_file(current_file: Option<FileId>) -> UnfinishedLines {
        UnfinishedLines { current_file, ..UnfinishedLines::default() }
    }

    pub fn switch_to(&mut self, file: FileId) {
        let previous = std::mem::take(&mut self.current);
        match self.current_file.replace(file) {
            _ if previous.held_bytes() == 0 => {}
            Some(id) => drop(self.by_file.insert(id, previous)),
            None => self.carried = Some((None, previous)),
        }
        self.current = self.take_waiting(file).unwrap_or_default();
    }

    /// Returns a line that has to be stored as it is.
    pub fn end_file(&mut self, file: FileId, may_go_on: bool) -> Option<LineSplitter> {
        let own = if self.current_file == Some(file) {
            std::mem::take(&mut self.current)
        } else {
            self.by_file.remove(&file)?
        };
        if !may_go_on || own.held_bytes() == 0 {
            return Some(own);
        }
        self.carried.replace((Some(file), own)).map(|(_, earlier)| earlier)
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut LineSplitter> {
        let carried = self.carried.iter_mut().map(|(_, line)| line);
        carried.chain(self.by_file.values_mut()).chain([&mut self.current])
    }

    pub fn held_bytes(&self) -> u64 {
        let carried = self.carried.iter().map(|(_, line)| line);
        carried.chain(self.by_file.values()).chain([&self.current]).map(LineSplitter::held_bytes).sum()
    }

    fn take_waiting(&mut self, file: FileId) -> Option<LineSplitter> {
        self.by_file.remove(&file).or_else(|| {
            let (_, mut line) = self.carried.take_if(|(after, _)| *after < Some(file))?;
            line.start_file();
            Some(line)
        })
    }
}
