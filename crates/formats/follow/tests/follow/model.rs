//! Random operations on a real folder. No line may be read twice. Each must be read, unless its last file was destroyed
//! before the agent had caught up. If the agent had seen such a line, it must report a loss.
//!
//! `OURO_FROM` sets the first seed. A failure prints the seed and its operations.

use crate::model_agent::ModelAgent;
use ::model::labels::batch_id;
use ouro_follow::PathSelection;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::TempDir;

const LOGS: [&str; 4] = ["web", "web-1", "app.log", "app-2.log"];
/// It looks like a rotated file.
const EXCLUDED: &str = "app.log.99";
const STEPS: usize = 40;

struct ModelFile {
    name: String,
    /// The log that it comes from.
    log: &'static str,
    text: String,
    /// It stays with the file through renames. Copies have none.
    writer: Option<File>,
}

struct FolderModel {
    seed: u64,
    draws: u64,
    root: TempDir,
    agent: ModelAgent,
    matches_all: bool,
    has_dates: bool,
    files: Vec<ModelFile>,
    counter: usize,
    written: BTreeSet<String>,
    /// The lines that were on disk when the agent caught up.
    required: BTreeSet<String>,
    /// The lines that the agent has seen.
    seen: BTreeSet<String>,
    has_destroyed: bool,
    history: Vec<String>,
}

fn select_all(path: &Path) -> PathSelection {
    match path.parent() {
        _ if path.ends_with(EXCLUDED) => PathSelection::Excluded,
        Some(folder) if folder.ends_with("logs") => PathSelection::Matching,
        _ => PathSelection::Other,
    }
}

fn select_live(path: &Path) -> PathSelection {
    match select_all(path) {
        PathSelection::Matching if !LOGS.iter().any(|log| path.ends_with(log)) => PathSelection::Other,
        selection => selection,
    }
}

impl FolderModel {
    fn new(seed: u64) -> FolderModel {
        let root = tempfile::tempdir().expect("a folder");
        let folder = root.path().join("logs");
        fs::create_dir(&folder).expect("creates");
        let matches_all = seed & 1 == 0;
        let agent = ModelAgent::new(folder, if matches_all { select_all } else { select_live });
        FolderModel {
            seed,
            draws: 0,
            root,
            agent,
            matches_all,
            has_dates: seed & 2 == 0,
            files: Vec::new(),
            counter: 0,
            written: BTreeSet::new(),
            required: BTreeSet::new(),
            seen: BTreeSet::new(),
            has_destroyed: false,
            history: Vec::new(),
        }
    }

    fn draw(&mut self, below: usize) -> usize {
        self.draws += 1;
        batch_id("", &(self.seed << 20 | self.draws).to_le_bytes()).0 as usize % below
    }

    fn path(&self, name: &str) -> PathBuf {
        self.root.path().join("logs").join(name)
    }

    fn find(&self, name: &str) -> Option<usize> {
        self.files.iter().position(|file| file.name == name)
    }

    fn open_live(&mut self, log: &'static str) -> usize {
        self.find(log).unwrap_or_else(|| {
            self.history.push(format!("create {log}"));
            let writer = File::options().append(true).create(true).open(self.path(log)).expect("opens");
            self.files.push(ModelFile { name: log.into(), log, text: String::new(), writer: Some(writer) });
            self.files.len() - 1
        })
    }

    /// The agent may run in the middle of a write.
    fn append(&mut self, index: usize) {
        let Some(mut writer) = self.files[index].writer.take() else { return };
        // One line is too little to tell a copy from a file with the same line.
        let count = [1, 2, 3, 30][self.draw(4)] + usize::from(self.files[index].text.is_empty());
        let log = self.files[index].log;
        let text: String = (self.counter..self.counter + count).map(|number| format!("{log} {number:036}\n")).collect();
        self.history.push(format!("append {}+{count} to {}", self.counter, self.files[index].name));
        self.counter += count;

        let (first, second) = text.split_at(text.len() - self.draw(20));
        writer.write_all(first.as_bytes()).expect("writes");
        if self.files[index].text.len() > 1 {
            self.maybe_run_agent();
        }
        writer.write_all(second.as_bytes()).expect("writes");
        self.written.extend(text.lines().map(String::from));
        self.files[index].text += &text;
        self.files[index].writer = Some(writer);
    }

    fn rename(&mut self, index: usize, name: String) {
        self.history.push(format!("rename {} to {name}", self.files[index].name));
        fs::rename(self.path(&self.files[index].name), self.path(&name)).expect("renames");
        self.files[index].name = name;
    }

    /// Returns a free name for the next rotated file.
    fn make_room(&mut self, log: &str) -> String {
        self.counter += 1;
        if self.has_dates {
            return format!("{log}.20261226-{:06}", self.counter);
        }
        let number_of = |file: &ModelFile| file.name.trim_end_matches(".gz").rsplit('.').next()?.parse::<u32>().ok();
        for number in (1..=self.files.iter().filter_map(number_of).max().unwrap_or(0)).rev() {
            for ending in ["", ".gz"] {
                if let Some(index) = self.find(&format!("{log}.{number}{ending}")) {
                    self.rename(index, format!("{log}.{}{ending}", number + 1));
                }
            }
        }
        format!("{log}.1")
    }

    /// The agent may run while the file is empty or half written.
    fn write_slowly(&mut self, name: &str, bytes: &[u8]) -> File {
        let (first, second) = bytes.split_at(bytes.len().min([0, 100, 1100][self.draw(3)]));
        self.history.push(format!("write {} of {} bytes to {name}", first.len(), bytes.len()));
        let mut file = File::create(self.path(name)).expect("creates");
        file.write_all(first).expect("writes");
        self.maybe_run_agent();
        file.write_all(second).expect("writes");
        self.history.push("write the rest".into());
        self.maybe_run_agent();
        file
    }

    fn copy(&mut self, index: usize) {
        let log = self.files[index].log;
        let name = self.make_room(log);
        let text = self.files[index].text.clone();
        self.write_slowly(&name, text.as_bytes());
        self.files.push(ModelFile { name, log, text, writer: None });
    }

    fn truncate(&mut self, index: usize) {
        self.history.push(format!("truncate {}", self.files[index].name));
        File::create(self.path(&self.files[index].name)).expect("truncates");
        self.files[index].text.clear();
    }

    fn compress(&mut self, index: usize) {
        let ModelFile { name, log, text, .. } = self.files.remove(index);
        let plain = self.path(&name);
        let name = format!("{name}.gz");
        let file = self.write_slowly(&name, &encoding::gzip::compress(text.as_bytes()));
        file.set_modified(plain.metadata().and_then(|about| about.modified()).expect("a time")).expect("dates");
        fs::remove_file(plain).expect("removes");
        self.files.push(ModelFile { name, log, text, writer: None });
    }

    /// Deletes a file, truncates it, or gives its inode to a new file of `log`.
    fn destroy(&mut self, index: usize, log: &'static str) {
        self.has_destroyed = true;
        match self.draw(3) {
            0 => self.catch_up(),
            1 => self.let_agent_see(index),
            _ => {}
        }
        match self.draw(3) {
            0 if self.files[index].writer.is_some() => return self.truncate(index),
            1 if self.find(log).is_none() => {
                self.truncate(index);
                self.rename(index, log.into());
            }
            _ => {
                self.history.push(format!("delete {}", self.files[index].name));
                fs::remove_file(self.path(&self.files[index].name)).expect("removes");
            }
        }
        self.files.remove(index);
        let live = self.open_live(log);
        self.append(live);
    }

    fn hide_folder(&mut self) {
        self.history.push("the folder goes".into());
        let away = self.root.path().join("away");
        fs::rename(self.path(""), &away).expect("renames");
        (0..self.draw(6)).for_each(|_| self.run_agent());
        fs::rename(&away, self.path("")).expect("renames");
        self.history.push("the folder returns".into());
    }

    fn catch_up(&mut self) {
        self.history.push("catch up".into());
        self.agent.catch_up();
        self.required.extend(self.files.iter().flat_map(|file| file.text.lines()).map(String::from));
    }

    fn let_agent_see(&mut self, index: usize) {
        self.history.push("see".into());
        self.agent.now += Duration::from_secs(30);
        self.agent.scan();
        self.agent.commit();
        self.seen.extend(self.files[index].text.lines().map(String::from));
    }

    fn maybe_run_agent(&mut self) {
        if self.draw(4) == 0 {
            self.run_agent();
        }
    }

    fn run_agent(&mut self) {
        let plans = [
            "look read",
            "scan",
            "scan commit",
            "scan step commit",
            "scan read",
            "scan read commit",
            "wait scan read commit",
            "close",
            "kill",
            "kill",
        ];
        let plan = plans[self.draw(plans.len())];
        self.history.push(format!("    {plan}"));
        for action in plan.split(' ') {
            match action {
                "look" => self.agent.look(),
                "scan" => self.agent.scan(),
                "step" => self.agent.read(2),
                "read" => self.agent.read(usize::MAX),
                "commit" => self.agent.commit(),
                "wait" => self.agent.now += Duration::from_secs(11),
                "close" => self.agent.close_files(),
                _ => self.agent.kill(),
            }
        }
    }

    fn step(&mut self, logs: &[&'static str]) {
        let log = logs[self.draw(logs.len())];
        let any = self.draw(self.files.len());
        let name = &self.files[any].name;
        let is_compressible = !LOGS.contains(&name.as_str()) && !name.ends_with(".gz");

        match (self.draw(20), self.find(log)) {
            (0..4, _) => {
                let live = self.open_live(log);
                self.append(live);
            }
            (4..6, _) => self.append(any),
            (6..8, Some(live)) => {
                let name = self.make_room(log);
                self.rename(live, name);
            }
            (8, Some(live)) => self.copy(live),
            (9, Some(live)) => {
                self.copy(live);
                self.truncate(live);
            }
            (6..10, None) => drop(self.open_live(log)),
            (10..12, _) if is_compressible => self.compress(any),
            (12, _) if self.seed & 4 == 0 => self.destroy(any, log),
            (13, _) => self.hide_folder(),
            (14, Some(live)) if self.matches_all && self.seed & 8 == 0 => {
                // Nothing but a look ties a name like this to the copies of the file.
                self.catch_up();
                self.rename(live, format!("other{}", self.draws));
            }
            (15, _) => fs::write(self.path(EXCLUDED), format!("excluded {}\n", self.draws)).expect("writes"),
            _ => self.run_agent(),
        }
    }

    fn verify(&self) -> Result<(), String> {
        let mut read = BTreeSet::new();
        for (line, path) in &self.agent.output.lines {
            if !self.written.contains(line) || !read.insert(line.clone()) {
                return Err(format!("surplus line {line:?} of {path:?}"));
            }
            if LOGS.iter().any(|log| path.ends_with(log) && line.split(' ').next() != Some(log)) {
                return Err(format!("line {line:?} under the name {path:?}"));
            }
        }
        match (self.required.difference(&read).next(), self.agent.losses.first()) {
            (Some(line), _) => Err(format!("missing line {line:?}")),
            (None, Some(log)) if !self.has_destroyed => Err(format!("false loss of {log:?}")),
            (None, None) if !self.seen.is_subset(&read) => Err("a loss is not reported".into()),
            _ => Ok(()),
        }
    }
}

fn check_seeds(count: u64) {
    let first: u64 = std::env::var("OURO_FROM").map_or(0, |text| text.parse().expect("a number"));
    for seed in first..first + count {
        let mut model = FolderModel::new(seed);
        let logs = [&LOGS[..2], &LOGS[2..], &LOGS[2..3]][model.draw(3)];
        for log in logs {
            model.open_live(log);
        }
        model.catch_up();

        // Stopping early gives short stories too, which are easier to read.
        (0..STEPS - model.draw(STEPS / 2)).for_each(|_| model.step(logs));
        model.catch_up();
        if let Err(error) = model.verify() {
            panic!("seed {seed}: {error}\n{}", model.history.join("\n"));
        }
    }
}

#[test]
fn each_line_is_read_once() {
    check_seeds(300);
}

#[test]
#[ignore = "takes minutes; the step long_tests runs it"]
fn each_line_is_read_once_for_many_seeds() {
    check_seeds(10_000);
}
