//! Uses a set of logs as the agent does: lines and positions are committed together, and a kill loses the rest.

use ouro_follow::{FileId, FollowEvent, FollowOptions, LogId, LogKind, LogPosition, LogSet, PathSelection};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

#[derive(Clone, Default)]
pub struct AgentOutput {
    /// With the path of their log.
    pub lines: Vec<(String, PathBuf)>,
    unfinished: BTreeMap<(PathBuf, FileId), String>,
}

pub struct ModelAgent {
    pub output: AgentOutput,
    /// The logs that have reported a loss.
    pub losses: Vec<PathBuf>,
    pub now: Instant,
    folder: PathBuf,
    select: fn(&Path) -> PathSelection,
    logs: LogSet,
    current_files: BTreeMap<LogId, FileId>,
    committed: (AgentOutput, Vec<(PathBuf, LogPosition)>),
}

fn new_set() -> LogSet {
    LogSet::new(FollowOptions::new(LogKind::Pattern, 0))
}

impl ModelAgent {
    pub fn new(folder: PathBuf, select: fn(&Path) -> PathSelection) -> ModelAgent {
        ModelAgent {
            output: AgentOutput::default(),
            losses: Vec::new(),
            now: Instant::now(),
            folder,
            select,
            logs: new_set(),
            current_files: BTreeMap::new(),
            committed: Default::default(),
        }
    }

    pub fn look(&mut self) {
        for id in self.current_files.keys() {
            self.logs[*id].look(self.now);
        }
    }

    pub fn scan(&mut self) {
        self.look();
        let paths = std::fs::read_dir(&self.folder).into_iter().flatten().flatten().map(|entry| entry.path());
        let matching = paths.filter(|path| (self.select)(path) == PathSelection::Matching).collect();
        let changes = self.logs.update(&matching, &self.select, usize::MAX);
        self.current_files.extend(changes.added.into_iter().map(|id| (id, FileId::default())));
    }

    /// Takes up to `events` of each log.
    pub fn read(&mut self, events: usize) {
        let mut buffer = Vec::new();
        for (id, current) in &mut self.current_files {
            let log = &mut self.logs[*id];
            for _ in 0..events {
                match log.read(&mut buffer, self.now).expect("reads") {
                    FollowEvent::Switched(file) => *current = file,
                    FollowEvent::Text(text) => self.output.push(log.path(), *current, text),
                    FollowEvent::FileEnded(..) => {}
                    FollowEvent::Idle => break,
                }
            }
            self.losses.extend(log.take_losses().iter().map(|_| log.path().to_owned()));
        }
    }

    pub fn catch_up(&mut self) {
        for _ in 0..3 {
            self.now += Duration::from_secs(30);
            self.scan();
            self.read(usize::MAX);
        }
        self.commit();
    }

    pub fn close_files(&mut self) {
        self.current_files.keys().for_each(|id| self.logs[*id].close_files());
    }

    pub fn commit(&mut self) {
        self.read(0);
        let logs = self.current_files.keys().map(|id| &self.logs[*id]);
        self.committed = (self.output.clone(), logs.map(|log| (log.path().to_owned(), log.position())).collect());
    }

    pub fn kill(&mut self) {
        let (output, positions) = self.committed.clone();
        self.output = output;
        self.logs = new_set();
        let ids = positions.into_iter().map(|(path, position)| self.logs.insert(path, position));
        self.current_files = ids.map(|id| (id, FileId::default())).collect();
    }
}

impl AgentOutput {
    fn push(&mut self, log: &Path, file: FileId, text: &[u8]) {
        let held = self.unfinished.entry((log.to_owned(), file)).or_default();
        held.push_str(std::str::from_utf8(text).expect("text"));
        let end = held.rfind('\n').map_or(0, |last| last + 1);
        self.lines.extend(held.drain(..end).as_str().lines().map(|line| (line.to_owned(), log.to_owned())));
    }
}
