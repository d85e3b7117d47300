//! `ouro push --follow`: a log grows and is rotated, and the process is restarted.

use crate::push::ports::free_port;
use crate::push::program::{PushProcess, wait_for};
use crate::push::server::FakePushServer;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use tempfile::TempDir;

struct FollowedLog {
    folder: TempDir,
    port: u16,
    server: FakePushServer,
    /// All lines written so far.
    written: Vec<String>,
}

impl FollowedLog {
    fn new() -> FollowedLog {
        let folder = tempfile::tempdir().expect("a folder");
        let port = free_port();
        FollowedLog { folder, port, server: FakePushServer::start(port, &[]), written: Vec::new() }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn follow(&self) -> PushProcess {
        let log = self.path("x.log");
        PushProcess::start(self.port, &self.path("state"), &["--follow", log.to_str().expect("text")])
    }

    /// Appends unique lines to a file.
    fn write(&mut self, name: &str, count: usize) {
        let start = self.written.len();
        let lines: Vec<String> = (start..start + count).map(|number| format!("line {number}")).collect();
        self.append(name, lines);
    }

    /// Appends a line for each letter, all of one second.
    fn write_equal(&mut self, name: &str, letters: &str) {
        self.append(name, letters.chars().map(|letter| format!("2026-01-02 03:04:05 {letter}")).collect());
    }

    fn append(&mut self, name: &str, lines: Vec<String>) {
        let mut file = File::options().append(true).create(true).open(self.path(name)).expect("opens");
        file.write_all((lines.join("\n") + "\n").as_bytes()).expect("writes");
        self.written.extend(lines);
    }

    /// Waits until all lines are stored, and checks that each is stored once.
    #[track_caller]
    fn assert_stored(&self) {
        wait_for("all lines are stored", || self.server.lines().len() >= self.written.len());
        assert!(self.server.lines() == self.written, "{:?}", self.server.lines());
    }

    /// Waits until the stored position is the end of the log, and returns the path of its file.
    fn wait_for_position(&self) -> PathBuf {
        let mut files = std::fs::read_dir(self.path("state")).expect("a folder").flatten().map(|entry| entry.path());
        let path = files.find(|path| path.extension().is_some_and(|end| end == "json")).expect("a position");
        let place = format!("\"place\":{},", std::fs::metadata(self.path("x.log")).expect("a log").len());
        wait_for("the position is stored", || std::fs::read_to_string(&path).is_ok_and(|text| text.contains(&place)));
        path
    }

    fn rename(&self, from: &str, to: &str) {
        std::fs::rename(self.path(from), self.path(to)).expect("renames");
    }
}

fn truncate_file(path: &Path) {
    File::options().write(true).open(path).and_then(|file| file.set_len(0)).expect("cuts");
}

#[test]
fn a_restart_continues_at_the_last_position() {
    let mut story = FollowedLog::new();
    story.write("x.log", 20_000);
    let program = story.follow();
    story.assert_stored();
    story.write("x.log", 5);
    story.assert_stored();
    let (code, messages) = program.terminate();
    assert!(code == Some(0) && messages.contains("20005 lines are stored"), "{messages}");
    story.write("x.log", 5);
    let program = story.follow();
    story.assert_stored();
    program.kill();
    story.write("x.log", 5);
    let program = story.follow();
    story.assert_stored();
    program.kill();
}

#[test]
fn rotated_logs_are_stored_completely() {
    let mut story = FollowedLog::new();
    story.write("x.log", 5);
    let program = story.follow();
    story.assert_stored();
    // Renamed, and written to once more.
    story.rename("x.log", "x.log.1");
    story.write("x.log.1", 5);
    story.write("x.log", 5);
    story.assert_stored();
    // Copied and truncated.
    std::fs::copy(story.path("x.log"), story.path("x.log.2")).expect("copies");
    truncate_file(&story.path("x.log"));
    story.write("x.log", 2);
    story.assert_stored();
    program.kill();
    // Rotated twice while no process runs; the first file is compressed.
    story.write("x.log", 5);
    let text = std::fs::read(story.path("x.log")).expect("reads");
    std::fs::write(story.path("x.log.4.gz"), encoding::gzip::compress(&text)).expect("writes");
    std::fs::remove_file(story.path("x.log")).expect("removes");
    story.write("x.log", 5);
    story.rename("x.log", "x.log.3");
    let later = SystemTime::now() + Duration::from_secs(10);
    File::options().write(true).open(story.path("x.log.3")).and_then(|file| file.set_modified(later)).expect("dates");
    story.write("x.log", 5);
    let program = story.follow();
    story.assert_stored();
    program.kill();
}

#[test]
fn a_writer_may_stay_on_a_rotated_file() {
    let mut story = FollowedLog::new();
    story.write("x.log", 5);
    for round in 0..2 {
        let program = story.follow();
        story.assert_stored();
        if round == 0 {
            story.rename("x.log", "x.log.1");
        }
        for name in ["x.log", "x.log.1", "x.log"] {
            story.write(name, 2);
            story.assert_stored();
        }
        program.kill();
        story.write("x.log.1", 2);
    }
}

#[test]
fn the_batch_in_flight_is_repeated_exactly() {
    let mut story = FollowedLog::new();
    story.write("x.log", 5);
    drop(std::mem::replace(&mut story.server, FakePushServer::start(free_port(), &[])));
    // The batch is stored, but the process is killed before it receives the answer.
    story.server = FakePushServer::start(story.port, &[(599, "who knows")]);
    let program = story.follow();
    program.wait_for_stderr("who knows");
    program.kill();
    story.write("x.log", 5);
    let program = story.follow();
    story.assert_stored();
    program.kill();
}

#[test]
fn equal_lines_are_stored_across_restarts_and_rotations() {
    let mut story = FollowedLog::new();
    story.write_equal("x.log", "aaba");
    let program = story.follow();
    story.assert_stored();
    program.kill();
    story.write_equal("x.log", "abac");
    let program = story.follow();
    story.assert_stored();
    story.rename("x.log", "x.log.1");
    story.write_equal("x.log", "caa");
    story.assert_stored();
    story.wait_for_position();
    program.kill();
    // The earlier lines are in no file any more.
    std::fs::remove_file(story.path("x.log.1")).expect("removes");
    std::fs::remove_file(story.path("x.log")).expect("removes");
    story.write_equal("x.log", "abc");
    let program = story.follow();
    story.assert_stored();
    program.kill();
}

#[test]
fn equal_lines_in_flight_are_stored_once() {
    let mut story = FollowedLog::new();
    drop(std::mem::replace(&mut story.server, FakePushServer::start(free_port(), &[])));
    story.server = FakePushServer::start(story.port, &[(204, ""), (599, "who knows")]);
    story.write_equal("x.log", &"a".repeat(12_000));
    let program = story.follow();
    program.wait_for_stderr("who knows");
    program.kill();
    story.write_equal("x.log", "aba");
    let program = story.follow();
    story.assert_stored();
    program.kill();
    // The whole file gives the same entries.
    let log = story.path("x.log");
    assert_eq!(PushProcess::start(story.port, &story.path("state"), &[log.to_str().expect("text")]).end().0, Some(0));
    story.assert_stored();
}

#[test]
fn a_position_without_its_window_loses_no_equal_line() {
    let mut story = FollowedLog::new();
    for is_of_older_release in [true, false, false] {
        story.write_equal("x.log", "aba");
        let program = story.follow();
        story.assert_stored();
        let path = story.wait_for_position();
        program.kill();
        std::fs::remove_file(path.with_extension("lines")).expect("removes");
        if is_of_older_release {
            let text = std::fs::read_to_string(&path).expect("reads");
            std::fs::write(&path, format!("{}}}", text.split_once(",\"window\"").expect("a window").0))
                .expect("writes");
        }
    }
}

#[test]
fn a_log_that_is_replaced_by_a_longer_copy_is_stored_once() {
    let mut story = FollowedLog::new();
    story.write_equal("x.log", "aba");
    let program = story.follow();
    story.assert_stored();
    std::fs::copy(story.path("x.log"), story.path("copy")).expect("copies");
    story.write_equal("copy", "ac");
    story.rename("copy", "x.log");
    story.assert_stored();
    program.kill();
}

#[test]
fn only_one_process_follows_a_log_that_is_created_later() {
    let mut story = FollowedLog::new();
    let first = story.follow();
    first.wait_for_stderr("waiting until it can be read");
    story.write("x.log", 5);
    story.assert_stored();
    let (code, messages) = story.follow().end();
    assert!(code == Some(1) && messages.contains("another `ouro push --follow`"), "{messages}");
    first.kill();
}
