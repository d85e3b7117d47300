//! `ouro push` with the output of a program, and with files.

use crate::push::ports::free_port;
use crate::push::program::{PushProcess, wait_for};
use crate::push::server::FakePushServer;
use std::collections::HashSet;

fn lines(count: usize) -> Vec<String> {
    // The hexadecimal digits do not compress well.
    (0..count).map(|number| format!("line {number} {:x}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15))).collect()
}

#[test]
fn an_unreachable_server_does_not_block_the_program() {
    let port = free_port();
    let folder = tempfile::tempdir().expect("a folder");
    let lines = lines(100_000);
    let mut program = PushProcess::start(port, folder.path(), &[]);
    program.wait_for_stderr("cannot connect to http://127.0.0.1:");
    // Much more than fits into a pipe.
    program.write(&(lines.join("\n") + "\n"));
    assert!(program.said().contains("--buffer") && program.said().contains("--address"), "{}", program.said());
    let server = FakePushServer::start(port, &[]);
    program.wait_for_stderr("responds again");
    let (code, messages) = program.end();
    assert_eq!((code, server.lines() == lines), (Some(0), true), "{messages}");
    assert!(messages.contains("100000 lines are stored"), "{messages}");
}

#[test]
fn lines_beyond_the_buffer_are_dropped_and_counted() {
    let port = free_port();
    let folder = tempfile::tempdir().expect("a folder");
    let lines = lines(200_000);
    let mut program = PushProcess::start(port, folder.path(), &["--buffer", "1MiB"]);
    program.write(&(lines.join("\n") + "\n"));
    program.wait_for_stderr("the buffer is full (1 MiB, --buffer)");
    let server = FakePushServer::start(port, &[]);
    let (code, messages) = program.end();
    let stored = server.lines();
    let last = messages.lines().last().expect("says why");
    let dropped: usize = last.split(' ').find_map(|word| word.parse().ok()).expect("a number");
    assert_eq!((code, stored.len() + dropped), (Some(1), lines.len()), "{messages}");
    let known: HashSet<&String> = stored.iter().collect();
    assert!(lines.iter().filter(|line| known.contains(line)).eq(&stored), "in their order, each once");
    assert!(dropped > 0 && last.contains("were dropped"), "{messages}");
}

#[test]
fn the_wait_for_an_unreachable_server_is_limited() {
    let port = free_port();
    let folder = tempfile::tempdir().expect("a folder");
    let mut program = PushProcess::start(port, folder.path(), &["--wait", "200ms"]);
    program.write("one\ntwo\n");
    let (code, messages) = program.end();
    assert_eq!(code, Some(1), "{messages}");
    assert!(
        messages.contains("0 lines are stored") && messages.contains("2 buffered lines are not stored"),
        "{messages}"
    );
    let log = folder.path().join("x.log");
    std::fs::write(&log, "one\ntwo\n").expect("writes");
    let (code, messages) =
        PushProcess::start(port, folder.path(), &["--wait", "200ms", log.to_str().expect("text")]).end();
    assert!(code == Some(1) && messages.contains("lines from 1 on are not stored"), "{messages}");
}

#[test]
fn retries_store_nothing_twice() {
    let port = free_port();
    let folder = tempfile::tempdir().expect("a folder");
    let answers = [(503, "starting"), (429, "slow down"), (599, "it is stored, but who knows"), (500, "oops")];
    let server = FakePushServer::start(port, &answers);
    let mut program = PushProcess::start(port, folder.path(), &[]);
    program.write("one\ntwo\n");
    let (code, messages) = program.end();
    assert_eq!((code, server.lines()), (Some(0), vec!["one".to_owned(), "two".to_owned()]), "{messages}");
    assert!(messages.contains("answered 503: starting"), "{messages}");
}

#[test]
fn equal_lines_are_stored_across_pauses() {
    let port = free_port();
    let folder = tempfile::tempdir().expect("a folder");
    let server = FakePushServer::start(port, &[]);
    let mut program = PushProcess::start(port, folder.path(), &[]);
    for count in [2, 4] {
        program.write(&"2026-01-02 03:04:05 tick\n".repeat(2));
        wait_for("the lines are stored", || server.lines().len() == count);
    }
    let (code, messages) = program.end();
    assert!(code == Some(0) && messages.contains("4 lines are stored"), "{messages}");
}

#[test]
fn refused_lines_are_reported_and_the_others_stored() {
    let port = free_port();
    let folder = tempfile::tempdir().expect("a folder");
    let lines: Vec<String> = (0..30_000).map(|number| format!("line {number}")).collect();
    let why = "max entry size exceeded [line_too_long] (1 of 10000 rows refused)";
    let server = FakePushServer::start(port, &[(204, ""), (400, why)]);
    let log = folder.path().join("x.log");
    std::fs::write(&log, lines.join("\n")).expect("writes");
    let (code, messages) = PushProcess::start(port, folder.path(), &[log.to_str().expect("text")]).end();
    let without = [&lines[..10_000], &lines[10_001..]].concat();
    assert_eq!((code, server.lines() == without), (Some(1), true), "{messages}");
    assert!(messages.contains("of lines 10001 to 20000, 1 refused: max entry size exceeded"), "{messages}");
    assert!(messages.contains("29999 lines are stored") && messages.contains("1 lines were refused"), "{messages}");
}

#[test]
fn large_batches_are_split() {
    let port = free_port();
    let folder = tempfile::tempdir().expect("a folder");
    let server = FakePushServer::start(port, &[(413, "too large"), (204, ""), (413, "too large")]);
    let log = folder.path().join("x.log");
    std::fs::write(&log, "one\ntwo\nthree\n").expect("writes");
    let (code, messages) = PushProcess::start(port, folder.path(), &[log.to_str().expect("text")]).end();
    assert_eq!((code, server.lines().join(" ").as_str()), (Some(0), "one two three"), "{messages}");
}

#[test]
fn encodings_and_compression_are_detected() {
    let folder = tempfile::tempdir().expect("a folder");
    let text = "2026-01-02 03:04:05 für\r\n2026-01-02 03:04:06 alle";
    let utf_16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let gzip = encoding::gzip::compress(text.as_bytes());
    for (name, bytes) in [("x.log", utf_16), ("x.log.gz", gzip)] {
        let port = free_port();
        let server = FakePushServer::start(port, &[]);
        let log = folder.path().join(name);
        std::fs::write(&log, bytes).expect("writes");
        let (code, messages) = PushProcess::start(port, folder.path(), &[log.to_str().expect("text")]).end();
        assert_eq!(
            (code, server.lines().join("|").as_str()),
            (Some(0), "2026-01-02 03:04:05 für|2026-01-02 03:04:06 alle")
        );
        assert!(messages.contains("from 2026-01-02T03:04:05Z to 2026-01-02T03:04:06Z"), "{messages}");
        assert_eq!(server.times()[0], 1_767_323_045_000_000_000);
    }
}
