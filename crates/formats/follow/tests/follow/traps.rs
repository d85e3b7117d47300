//! Single cases in which followers lose or repeat text.

use crate::story::LogStory;
use ouro_follow::{FileEnd, FollowError, FollowLoss, LossCause, PathSelection};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Once;

fn story_with(lines: usize) -> LogStory {
    let mut story = LogStory::new();
    story.write("x.log", lines);
    story.assert_complete();
    story
}

#[test]
fn a_renamed_file_is_read_until_its_writer_has_left() {
    let mut story = story_with(5);
    story.rename("x.log", "x.log.1");
    story.truncate();
    story.read_now();
    story.write("x.log.1", 5);
    story.write("x.log", 5);
    story.assert_complete();
    assert_eq!(story.ends, [FileEnd::Renamed]);
}

#[test]
fn text_that_a_slow_writer_adds_to_a_finished_file_is_read() {
    let mut story = story_with(5);
    story.rename("x.log", "x.log.1");
    story.write("x.log", 5);
    story.assert_complete();
    story.write("x.log.1", 5);
    story.assert_complete();
    story.write("x.log.1", 5);
    story.rename("x.log.1", "x.log.2");
    story.rename("x.log", "x.log.1");
    story.write("x.log", 5);
    story.assert_complete();
}

#[test]
fn a_file_that_was_truncated_and_has_regrown_while_stopped_is_read_from_its_copy() {
    let mut story = story_with(200);
    story.write("x.log", 10);
    story.copy("x.log", "x.log.1");
    story.truncate();
    story.write("x.log", 500);
    story.restart();
    story.assert_complete();
    assert_eq!(story.ends, [FileEnd::Copied]);
}

#[test]
fn a_copy_without_the_last_lines_is_not_read_again() {
    for lines in [2, 200] {
        let mut story = story_with(lines);
        story.copy("x.log", "x.log.1");
        story.write("x.log", 1);
        story.assert_complete();
        File::open(story.path("x.log.1")).and_then(|copy| copy.set_modified(std::time::SystemTime::now())).unwrap();
        story.truncate();
        story.write("x.log", 3);
        story.assert_complete();
    }
}

#[test]
fn a_copy_that_is_under_way_is_not_read() {
    let mut story = story_with(5);
    story.copy("x.log", "x.log.2");
    story.truncate();
    story.write("x.log", 5);
    story.copy("x.log", "x.log.1");
    story.assert_complete();
    story.truncate();
    story.assert_complete();
}

#[test]
fn files_with_the_same_long_header_are_told_apart() {
    let header: String = (0..200).map(|number| format!("# column {number}\n")).collect();
    let mut story = LogStory::new();
    for name in ["x.log.3", "x.log.2", "x.log.1"] {
        story.append("x.log", &header);
        story.write("x.log", 50);
        story.restart();
        story.assert_complete();
        story.write("x.log", 5);
        story.copy("x.log", name);
        story.truncate();
    }
    story.assert_complete();
}

#[test]
fn a_reused_inode_is_read_from_its_start() {
    let mut story = story_with(5);
    story.restart();
    // The same inode with other text, which is all that a follower can see of a reuse.
    story.truncate();
    story.write("x.log", 10);
    story.catch_up();
    assert_eq!(story.read, story.written.as_bytes());
    assert_eq!(story.losses, [FollowLoss { cause: LossCause::Truncated, bytes: 0 }]);
}

#[test]
fn equal_text_after_a_truncation_is_read_again() {
    let mut story = LogStory::new();
    for _ in 0..3 {
        story.append("x.log", "started\ndone\n");
        story.catch_up();
        story.truncate();
        story.catch_up();
    }
    assert_eq!(story.read, story.written.as_bytes());
}

#[test]
fn files_that_were_seen_survive_their_deletion() {
    let mut story = LogStory::new();
    for _ in 0..5 {
        story.truncate();
        story.look();
        story.write("x.log", 5);
        story.remove("x.log");
        story.look();
    }
    assert_eq!(story.follower().deleted_bytes(), story.written.len() as u64);
    story.assert_complete();
    assert_eq!(story.follower().open_files(), 0);
}

#[test]
fn what_is_lost_with_deleted_files_is_reported() {
    let mut story = LogStory::new();
    for lines in [1, 2] {
        story.write("x.log", lines);
        story.look();
        story.remove("x.log");
    }
    assert!(story.follower().give_up_deleted_file());
    story.look();
    story.restart();
    story.write("x.log", 1);
    story.catch_up();
    assert_eq!(story.read, b"line 0000003\n");
    assert_eq!(story.losses.iter().map(|loss| loss.bytes).collect::<Vec<_>>(), [13, 26]);
    assert_eq!(story.losses[0].cause, LossCause::GivenUp);
}

#[test]
fn a_damaged_rotated_file_is_reported_and_passed() {
    let mut story = LogStory::new();
    story.write("x.log.1", 50_000);
    story.compress("x.log.1", true);
    File::options().write(true).open(story.path("x.log.1.gz")).and_then(|file| file.set_len(90_000)).unwrap();
    story.write("x.log", 1);
    story.catch_up();
    assert!(story.read.starts_with(b"line 0000000\n") && story.read.ends_with(b"line 0050000\n"));
    assert_eq!(story.losses, [FollowLoss { cause: LossCause::Unreadable, bytes: 0 }]);
}

#[test]
fn a_hole_is_skipped() {
    let mut story = LogStory::new();
    File::create(story.path("x.log")).and_then(|file| file.write_all_at(b"after\n", 1 << 30)).unwrap();
    story.catch_up();
    assert!(story.read.ends_with(b"after\n") && story.read.len() < 4 << 20);
}

#[test]
fn holes_between_texts_and_at_the_end_are_skipped() {
    let mut story = LogStory::new();
    let file = File::create(story.path("x.log")).unwrap();
    file.write_all_at(b"before\n", 0).unwrap();
    file.write_all_at(b"after\n", 1 << 28).unwrap();
    file.set_len(1 << 29).unwrap();
    story.catch_up();
    assert!(story.read.len() < 8 << 20 && story.follower().lag_bytes() == 0);
    story.read.retain(|byte| *byte != 0);
    assert_eq!(story.read, b"before\nafter\n");
}

#[test]
fn rotated_files_are_found_next_to_the_target_of_a_link() {
    let mut story = LogStory::new();
    std::fs::create_dir(story.path("pod")).unwrap();
    std::os::unix::fs::symlink("pod/0.log", story.path("x.log")).unwrap();
    story.write("pod/0.log", 5);
    story.assert_complete();
    for name in ["pod/0.log.20261226-101010", "pod/0.log.20261226-101020"] {
        story.write("pod/0.log", 5);
        story.rename("pod/0.log", name);
    }
    story.restart();
    story.assert_complete();
}

#[test]
fn the_log_of_another_process_is_not_taken_for_a_rotated_file() {
    let mut story = story_with(5);
    std::fs::write(story.path("x-2.log"), "other\n").unwrap();
    story.rename("x.log", "x.log.1");
    story.write("x.log", 5);
    story.assert_complete();
}

#[test]
fn a_log_that_cannot_be_opened_for_a_while_is_not_read_again() {
    let mut story = story_with(5);
    story.assert_complete();
    story.restart();
    // A loop of links fails even for root.
    story.rename("x.log", "aside");
    std::os::unix::fs::symlink("x.log", story.path("x.log")).unwrap();
    story.look();
    assert!(matches!(story.follower().problem(), Some(FollowError::Io(_))));
    story.rename("aside", "x.log");
    story.write("x.log", 5);
    story.assert_complete();
    assert_eq!(story.losses, []);
}

#[test]
fn a_named_pipe_is_refused_without_waiting() {
    let mut story = LogStory::new();
    rustix::fs::mkfifoat(rustix::fs::CWD, story.path("x.log"), rustix::fs::Mode::RWXU).unwrap();
    story.look();
    assert!(matches!(story.follower().problem(), Some(FollowError::NotAFile)));
}

#[test]
fn an_early_copy_with_a_hole_is_told_from_the_copies_before_it() {
    let mut story = LogStory::new();
    let writer = File::create(story.path("x.log")).unwrap();
    let mut offset = 0;
    let mut write = |text: &str| {
        writer.write_all_at(text.as_bytes(), offset).unwrap();
        offset += text.len() as u64;
    };
    let mut expected = String::new();
    for round in 0..12 {
        let text: String = (0..200).map(|number| format!("{round} {number}\n")).collect();
        write(&text);
        story.look();
        story.copy("x.log", &format!("x.log.{}", 20 - round));
        // It is seen, but not read before the truncation.
        write("lost\n");
        story.look();
        story.truncate();
        story.read_now();
        expected += &text;
    }
    story.read.retain(|byte| *byte != 0);
    assert_eq!(story.read, expected.as_bytes());
    assert_eq!(story.losses, [FollowLoss { cause: LossCause::Truncated, bytes: 5 }; 12]);
    assert_eq!(story.ends, [FileEnd::Lost; 12]);
}

#[test]
fn the_first_rotations_to_a_subfolder_may_come_between_two_looks() {
    let mut story = story_with(5);
    std::fs::create_dir(story.path("old")).unwrap();
    for name in ["old/x.log.2", "old/x.log.1"] {
        story.rename("x.log", name);
        story.compress(name, true);
        story.write("x.log", 5);
    }
    story.assert_complete();
}

#[test]
fn equal_text_that_is_written_after_a_deletion_is_read_again() {
    let mut story = story_with(200);
    story.remove("x.log");
    story.read_now();
    // The file system's own clock tells this from a rewrite. A longer wait does no harm.
    std::thread::sleep(std::time::Duration::from_millis(1100));
    story.append("x.log", &story.written.clone());
    story.assert_complete();
}

#[test]
fn the_targets_that_a_link_had_meanwhile_are_read() {
    let mut story = LogStory::new();
    for day in 1..=4 {
        let target = format!("app-2026120{day}.log");
        story.write(&target, 5);
        std::os::unix::fs::symlink(&target, story.path("next")).expect("links");
        story.rename("next", "x.log");
        if day == 1 {
            story.assert_complete();
            story.restart();
        }
    }
    story.assert_complete();
}

#[test]
fn a_copy_with_the_same_time_takes_the_place_of_a_file() {
    let mut story = story_with(5);
    story.copy("x.log", "next");
    for name in ["x.log", "next"] {
        File::open(story.path(name)).and_then(|file| file.set_modified(std::time::UNIX_EPOCH)).expect("dates");
    }
    story.rename("x.log", "aside");
    story.rename("next", "x.log");
    story.assert_complete();
    story.write("x.log", 5);
    story.assert_complete();
}

#[test]
fn a_file_that_is_being_shredded_continues_in_its_compressed_copy() {
    let noise = Vec::from_iter((0..4096u32).map(|index| (index * 167 + 13) as u8));
    // The file has 65 bytes.
    for remains in [&noise[..65], &noise, &[]] {
        for (sees_rename, restarts) in [(false, false), (true, false), (false, true), (true, true)] {
            let mut story = LogStory::new();
            story.write("x.log", 3);
            story.read_now();
            story.write("x.log", 2);
            story.look();
            story.rename("x.log", "x.log.1");
            story.truncate();
            if sees_rename {
                story.look();
            }

            let text = std::fs::read(story.path("x.log.1")).expect("reads");
            std::fs::write(story.path("x.log.1.gz"), encoding::gzip::compress(&text)).expect("writes");
            std::fs::write(story.path("x.log.1"), remains).expect("overwrites");
            if restarts {
                story.restart();
            }
            story.read_now();

            story.remove("x.log.1");
            story.write("x.log", 1);
            story.assert_complete();
        }
    }
}

/// Rotates twice, and compresses `x.log.1`. `finish` gets that file in the middle of an update: after the search of
/// `x.log`, and before those of its rotated files.
fn check_change_during_update(finish: fn(&Path)) {
    let mut story = story_with(5);
    story.rename("x.log", "x.log.2");
    story.write("x.log.1", 5);
    story.write("x.log", 5);
    let plain = story.path("x.log.1");
    let text = std::fs::read(&plain).expect("reads");
    std::fs::write(story.path("x.log.1.gz"), encoding::gzip::compress(&text)).expect("writes");

    let [other, other_rotated] = ["yy.log", "yy.log.1"].map(|name| story.path(name));
    std::fs::write(&other, "now\n").expect("writes");
    std::fs::write(&other_rotated, "before\n").expect("writes");
    let once = Once::new();
    let select = |path: &Path| {
        if path == other_rotated {
            once.call_once(|| finish(&plain));
        }
        PathSelection::Matching
    };
    let added = story.update_with(&["x.log", "x.log.1", "x.log.1.gz", "yy.log"], &select);

    assert!(once.is_completed());
    assert_eq!(added, [other]);
    story.assert_complete();
}

#[test]
fn a_file_whose_compression_ends_during_an_update_is_no_log() {
    check_change_during_update(|plain| std::fs::remove_file(plain).expect("removes"));
}

#[test]
fn a_file_that_is_emptied_after_its_search_is_sought_again() {
    check_change_during_update(|plain| std::fs::write(plain, "").expect("empties"));
}
