//! Finds rotated log files.

use super::log_file::{FileIdentity, HEAD_BYTES, LogFile};
use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// What a log contained before it was rotated.
pub struct RotatedLogs {
    /// The previous file at the position up to which it is stored, with its first bytes. `None` if it was not found.
    pub rest: Option<(PathBuf, LogFile, Vec<u8>)>,
    /// Files that were rotated later, oldest first.
    pub later: Vec<PathBuf>,
}

/// The file of a log that was read last.
pub struct PreviousFile {
    pub identity: FileIdentity,
    /// Whether it is not among the rotated files.
    pub is_gone: bool,
}

impl PreviousFile {
    /// Returns whether the next file, which begins with `head`, is a copy of this one: from `rsync`, an editor, or a
    /// compression that is not finished. The same few lines do not show that, because a program may write them before
    /// and after a rotation.
    pub fn is_copied_in(&self, head: &[u8]) -> bool {
        if !self.identity.is_start_of(head) {
            return false;
        }
        let known = head[..self.identity.head_len].split_inclusive(|byte| *byte == b'\n');
        let lines: Vec<&[u8]> = known.filter(|line| line.ends_with(b"\n")).collect();
        let distinct = lines.iter().collect::<HashSet<_>>().len();
        let is_varied = self.identity.head_len == HEAD_BYTES && 2 * distinct > lines.len();
        distinct > 1 && (self.is_gone || is_varied)
    }
}

/// Searches the folder of `log` for its previous file; with `copies` also for plain and compressed copies of it.
pub fn find_rotated(log: &Path, known: &FileIdentity, place: u64, copies: bool) -> RotatedLogs {
    let files = list_rotated(log);
    let find = |same: bool| {
        files.iter().enumerate().filter(|(_, (_, path))| known.is_file(path) == same).find_map(|(at, (_, path))| {
            let (rest, head) = known.open_rest(path, place)?;
            Some((at, path.clone(), rest, head))
        })
    };
    let copy = || if copies && known.head_len > 0 { find(false) } else { None };
    let (later, rest) = match find(true).or_else(copy) {
        Some((at, path, rest, head)) => (at + 1, Some((path, rest, head))),
        None => (files.len(), None),
    };
    RotatedLogs { rest, later: files.into_iter().skip(later).map(|(_, path)| path).collect() }
}

/// Returns the rotated files of a log, oldest first.
fn list_rotated(log: &Path) -> Vec<(SystemTime, PathBuf)> {
    let folder = log.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let (Some(name), Ok(entries)) = (log.file_name().and_then(|name| name.to_str()), std::fs::read_dir(folder)) else {
        return Vec::new();
    };
    let rotated =
        entries.flatten().filter(|entry| entry.file_name().to_str().is_some_and(|other| is_rotated(name, other)));
    let mut files: Vec<_> =
        rotated.filter_map(|entry| Some((entry.metadata().ok()?.modified().ok()?, entry.path()))).collect();
    files.sort();
    files
}

/// Rotated files of `access.log` are `access.log.1`, `access.log-20261220.gz`, `access.log.old` or
/// `access-2026-12-20.log`.
fn is_rotated(name: &str, other: &str) -> bool {
    let other = [".gz", ".zst", ".xz", ".bz2"].iter().find_map(|end| other.strip_suffix(end)).unwrap_or(other);
    let (stem, extension) = name.rsplit_once('.').unwrap_or((name, ""));
    let behind = other.strip_prefix(name);
    let within = || other.strip_prefix(stem)?.strip_suffix(extension)?.strip_suffix('.');
    let Some(mark) = behind.or_else(within).filter(|mark| !mark.is_empty()) else { return false };
    matches!(mark, ".old" | ".bak" | ".prev")
        || mark.starts_with(['.', '-', '_']) && mark[1..].bytes().all(|byte| b"0123456789.-_T".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log_file::identify;
    use std::fs::File;
    use std::time::Duration;

    #[test]
    fn rotated_files_are_recognized_by_name() {
        for other in
            ["access.log.1", "access.log.2.gz", "access.log-20261220", "access.log.old", "access-2026-12-20.log"]
        {
            assert!(is_rotated("access.log", other), "{other}");
        }
        for other in ["access.log", "access_errors.log", "access.log.swp", "error.log.1", "access.log1x", "other", ""] {
            assert!(!is_rotated("access.log", other), "{other}");
        }
        assert!(is_rotated("messages", "messages-20261220.xz") && !is_rotated("messages", "messages"));
    }

    #[test]
    fn copies_are_told_from_files_with_equal_lines() {
        let about = std::fs::metadata(".").expect("a folder");
        let varied: String = (0..200).map(|number| format!("line {number}\n")).collect();
        for (text, is_gone, is_copy) in [
            (varied, false, true),
            ("a\nb\na\n".into(), true, true),
            ("a\nb\na\n".into(), false, false),
            ("a\nb\n".repeat(300), false, false),
            ("equal\n".repeat(300), true, false),
        ] {
            let identity = FileIdentity::new(&about, &text.as_bytes()[..text.len().min(HEAD_BYTES)]);
            let previous = PreviousFile { identity, is_gone };
            assert_eq!(previous.is_copied_in(format!("{text}more\n").as_bytes()), is_copy, "{text:?} {is_gone}");
            assert!(!previous.is_copied_in(format!("other\n{text}").as_bytes()));
        }
    }

    #[test]
    fn the_rest_of_a_rotated_log_is_found() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = |name: &str| folder.path().join(name);
        let write = |name: &str, bytes: &[u8], age: u64| {
            std::fs::write(path(name), bytes).expect("writes");
            let time = SystemTime::now() - Duration::from_secs(age);
            File::options().write(true).open(path(name)).and_then(|file| file.set_modified(time)).expect("dates");
        };
        write("x.log", b"one\ntwo\n", 0);
        let known = identify(&mut File::open(path("x.log")).expect("opens"), 4).expect("reads");
        let found = || {
            let RotatedLogs { rest, later } = find_rotated(&path("x.log"), &known, 4, true);
            let name = |path: &Path| path.file_name().expect("a name").to_string_lossy().into_owned();
            let rest = rest
                .map(|(path, mut log, _)| (name(&path), String::from_utf8(log.read().expect("reads")).expect("text")));
            (rest, later.iter().map(|path| name(path)).collect::<Vec<_>>())
        };
        // Copied before it is truncated.
        write("x.log.1", b"one\ntwo\n", 10);
        write("x.log", b"new\n", 0);
        assert_eq!(found(), (Some(("x.log.1".into(), "two\n".into())), vec![]));
        // Compressed, with later files after it.
        std::fs::remove_file(path("x.log.1")).expect("removes");
        write("x.log.3.gz", &wire::gzip::compress(b"one\ntwo\n"), 30);
        write("x.log.2", b"three\n", 20);
        write("x.log.1", b"four\n", 10);
        assert_eq!(found(), (Some(("x.log.3.gz".into(), "two\n".into())), vec!["x.log.2".into(), "x.log.1".into()]));
        // Deleted: it is unknown which of the other files are stored already.
        std::fs::remove_file(path("x.log.3.gz")).expect("removes");
        assert_eq!(found(), (None, vec![]));
    }
}
