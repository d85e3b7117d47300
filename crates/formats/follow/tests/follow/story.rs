//! A log with its writer and its follower. The test decides when the follower runs.

use ouro_follow::{
    FileEnd, FollowEvent, FollowLoss, FollowOptions, LogFollower, LogId, LogKind, LogPosition, LogSet, PathSelection,
};
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tempfile::TempDir;

pub struct LogStory {
    folder: TempDir,
    logs: LogSet,
    id: LogId,
    pub written: String,
    pub read: Vec<u8>,
    pub ends: Vec<FileEnd>,
    pub losses: Vec<FollowLoss>,
    lines: usize,
    now: Instant,
}

impl LogStory {
    pub fn new() -> LogStory {
        let folder = tempfile::tempdir().expect("a folder");
        let mut logs = LogSet::new(FollowOptions::new(LogKind::Pattern, 0));
        let id = logs.insert(folder.path().join("x.log"), LogPosition::start(0));
        let now = Instant::now();
        LogStory {
            folder,
            logs,
            id,
            written: String::new(),
            read: Vec::new(),
            ends: Vec::new(),
            losses: Vec::new(),
            lines: 0,
            now,
        }
    }

    pub fn follower(&mut self) -> &mut LogFollower {
        &mut self.logs[self.id]
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn write(&mut self, name: &str, count: usize) {
        let text: String = (self.lines..self.lines + count).map(|number| format!("line {number:07}\n")).collect();
        self.lines += count;
        self.append(name, &text);
    }

    pub fn append(&mut self, name: &str, text: &str) {
        let mut file = File::options().append(true).create(true).open(self.path(name)).expect("opens");
        file.write_all(text.as_bytes()).expect("writes");
        self.written.push_str(text);
    }

    pub fn rename(&self, from: &str, to: &str) {
        std::fs::rename(self.path(from), self.path(to)).expect("renames");
    }

    pub fn remove(&self, name: &str) {
        std::fs::remove_file(self.path(name)).expect("removes");
    }

    pub fn copy(&self, from: &str, to: &str) {
        std::fs::copy(self.path(from), self.path(to)).expect("copies");
    }

    pub fn truncate(&self) {
        File::create(self.path("x.log")).expect("truncates");
    }

    /// As `gzip` and logrotate do with `keeps_time`, and as the kubelet does without.
    pub fn compress(&self, name: &str, keeps_time: bool) {
        let modified = self.path(name).metadata().and_then(|about| about.modified()).expect("a time");
        let mut file = File::create(self.path(&format!("{name}.gz"))).expect("creates");
        file.write_all(&encoding::gzip::compress(&std::fs::read(self.path(name)).expect("reads"))).expect("writes");
        if keeps_time {
            file.set_modified(modified).expect("dates");
        }
        self.remove(name);
    }

    pub fn restart(&mut self) {
        let position = self.follower().position();
        self.logs.remove(self.id);
        self.id = self.logs.insert(self.path("x.log"), position);
    }

    pub fn look(&mut self) {
        self.logs[self.id].look(self.now);
        let path = self.path("x.log");
        let select = |other: &Path| if other == path { PathSelection::Matching } else { PathSelection::Other };
        self.logs.update(&[path.clone()].into(), &select, usize::MAX);
        self.losses.extend(self.logs[self.id].take_losses());
    }

    /// Looks once as a job whose pattern matches these names. Returns the logs that it adds.
    pub fn update_with(&mut self, names: &[&str], select: &dyn Fn(&Path) -> PathSelection) -> Vec<PathBuf> {
        self.logs[self.id].look(self.now);
        let matching = names.iter().map(|name| self.path(name)).collect();
        let added = self.logs.update(&matching, select, usize::MAX).added;
        added.into_iter().map(|id| self.logs[id].path().to_owned()).collect()
    }

    /// Takes one event. Returns false if there was none.
    pub fn step(&mut self) -> bool {
        match self.logs[self.id].read(&mut Vec::new(), self.now).expect("reads") {
            FollowEvent::Text(text) => self.read.extend_from_slice(text),
            FollowEvent::FileEnded(_, end) => self.ends.push(end),
            FollowEvent::Switched(_) => {}
            FollowEvent::Idle => return false,
        }
        self.losses.extend(self.logs[self.id].take_losses());
        true
    }

    /// Reads all that there is while no time passes.
    pub fn read_now(&mut self) {
        loop {
            self.look();
            if !self.step() {
                self.look();
                if !self.step() {
                    return;
                }
            }
            while self.step() {}
        }
    }

    pub fn catch_up(&mut self) {
        for _ in 0..3 {
            self.read_now();
            self.now += Duration::from_secs(10);
        }
    }

    #[track_caller]
    pub fn assert_complete(&mut self) {
        self.catch_up();
        let read = String::from_utf8_lossy(&self.read);
        let difference = read.lines().zip(self.written.lines()).find(|(read, written)| read != written);
        assert!(read == self.written, "{} of {} bytes; {difference:?}", read.len(), self.written.len());
        assert_eq!(self.losses, []);
    }
}
