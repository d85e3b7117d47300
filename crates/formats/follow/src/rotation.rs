//! Finds rotated log files by their names.

use crate::folder_cache::FolderCache;
use crate::open_file::modified_nanos;
use std::cmp::Reverse;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

const COMPRESSED_ENDINGS: [&str; 4] = [".gz", ".zst", ".xz", ".bz2"];
/// A mark with this many digits is a date, and not a count.
const MIN_DATE_DIGITS: usize = 8;
/// As `SYMLOOP_MAX` of POSIX.
const MAX_LINKS: usize = 8;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RotatedFile {
    pub path: PathBuf,
    pub inode: u64,
    /// Unix nanoseconds.
    pub modified: i64,
    /// Whether it has a name like `app-2.log`, which the log of a second process may have too.
    pub is_doubtful: bool,
    /// The digits of its mark.
    digits: String,
}

/// Returns the rotated files of a log, oldest first. They may be next to it or, for a link, next to its target.
pub fn list_rotated(log: &Path, folders: &FolderCache) -> Vec<RotatedFile> {
    let follow_link = |path: &PathBuf| Some(folder_of(path).join(std::fs::read_link(path).ok()?));
    let names = std::iter::successors(Some(log.to_owned()), follow_link).take(MAX_LINKS);
    let mut files: Vec<RotatedFile> = names.flat_map(|name| list_next_to(&name, folders)).collect();
    // While a file is being compressed, only the plain one is complete.
    files.sort_by(|a, b| a.path.cmp(&b.path));
    files.dedup_by(|file, before| is_compressed_name(&file.path) && file.path.with_extension("") == before.path);
    // The kubelet gives a file a new time when it compresses it, so dates in names are more reliable.
    if files.iter().all(|file| file.digits.len() >= MIN_DATE_DIGITS) {
        files.sort_by(|a, b| (&a.digits, a.modified).cmp(&(&b.digits, b.modified)));
    } else {
        files.sort_by_key(|file| (file.modified, Reverse(file.digits.parse::<u64>().ok())));
    }
    files
}

/// Returns whether the log or one of its rotated files may still exist.
pub fn has_files(log: &Path, folders: &FolderCache) -> bool {
    log.try_exists().unwrap_or(true) || !list_rotated(log, folders).is_empty()
}

pub fn is_compressed_name(path: &Path) -> bool {
    COMPRESSED_ENDINGS.iter().any(|ending| path.as_os_str().as_encoded_bytes().ends_with(ending.as_bytes()))
}

/// Returns the logs of which `path` is a rotated file, if they exist: `app.log` for `app.log.1` and `app.1.log.gz`.
/// Plain files like `app.2.log` and `app-2026-12-20.log` give none, because programs also write to such names.
pub fn live_names(path: &Path) -> Vec<PathBuf> {
    let Some(name) = path.file_name().and_then(|name| name.to_str()) else { return Vec::new() };
    let plain = strip_compression(name);
    let extension = plain.rfind('.').map_or("", |dot| &plain[dot..]);
    let mut names = Vec::new();
    for (start, _) in plain.match_indices(['.', '-', '_']) {
        names.push(plain[..start].to_owned());
        if plain != name {
            names.push(format!("{}{extension}", &plain[..start]));
        }
    }
    names.iter().filter(|live| find_mark(live, name).is_some()).map(|live| path.with_file_name(live)).collect()
}

/// It is called for each pair of logs, so it first compares bytes without taking the paths apart.
pub fn has_rotated_name(log: &Path, other: &Path) -> bool {
    let bytes = log.as_os_str().as_encoded_bytes();
    let stem_end = bytes.iter().rposition(|byte| matches!(byte, b'.' | b'/')).filter(|end| bytes[*end] == b'.');
    if !other.as_os_str().as_encoded_bytes().starts_with(&bytes[..stem_end.unwrap_or(bytes.len())]) {
        return false;
    }
    let names = log.file_name().and_then(|name| name.to_str()).zip(other.file_name().and_then(|name| name.to_str()));
    log.parent() == other.parent() && names.is_some_and(|(name, other)| find_mark(name, other).is_some())
}

pub fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn list_next_to(log: &Path, folders: &FolderCache) -> Vec<RotatedFile> {
    let Some(name) = log.file_name().and_then(|name| name.to_str()) else { return Vec::new() };
    let describe = |other: String| {
        let mark = find_mark(name, &other)?;
        let path = log.with_file_name(&other);
        let about = path.symlink_metadata().ok().filter(|about| about.is_file())?;
        let digits: String = mark.chars().filter(char::is_ascii_digit).collect();
        let is_doubtful =
            !other.starts_with(name) && strip_compression(&other) == other && digits.len() < MIN_DATE_DIGITS;
        Some(RotatedFile { path, inode: about.ino(), modified: modified_nanos(&about), is_doubtful, digits })
    };
    let stem = name.rsplit_once('.').map_or(name, |(stem, _)| stem);
    folders.find_names(folder_of(log), stem).into_iter().filter_map(describe).collect()
}

fn strip_compression(name: &str) -> &str {
    COMPRESSED_ENDINGS.iter().find_map(|ending| name.strip_suffix(ending)).unwrap_or(name)
}

/// Returns what a rotation has added to `name` to make `other`. Rotated files of `access.log` are `access.log.1`,
/// `access.log-20261220.gz`, `access.log.old` or `access-2026-12-20.log`.
fn find_mark<'a>(name: &str, other: &'a str) -> Option<&'a str> {
    let other = strip_compression(other);
    let (stem, extension) = name.rsplit_once('.').unwrap_or((name, ""));
    let within = || other.strip_prefix(stem)?.strip_suffix(extension)?.strip_suffix('.');
    let mark = other.strip_prefix(name).or_else(within)?;
    let is_numeric = |rest: &str| rest.bytes().all(|byte| b"0123456789.-_T".contains(&byte));
    let is_mark =
        matches!(mark, ".old" | ".bak" | ".prev") || mark.strip_prefix(['.', '-', '_']).is_some_and(is_numeric);
    is_mark.then_some(mark)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::File;
    use std::time::{Duration, SystemTime};

    #[test]
    fn rotated_files_are_recognized_by_name() {
        for other in
            ["access.log.1", "access.log.2.gz", "access.log-20261220", "access.log.old", "access-2026-12-20.log"]
        {
            assert!(find_mark("access.log", other).is_some(), "{other}");
        }
        for other in ["access.log", "access_errors.log", "access.log.swp", "error.log.1", "access.log1x", "other", ""] {
            assert!(find_mark("access.log", other).is_none(), "{other}");
        }
        assert!(find_mark("messages", "messages-20261220.xz").is_some() && find_mark("messages", "messages").is_none());
    }

    #[test]
    fn only_certain_names_lead_to_a_live_log() {
        let leads_to_log = |name: &str| live_names(Path::new(name)).contains(&PathBuf::from("app.log"));
        for name in ["app.log.1", "app.log.20261226-101010.gz", "app.1.log.gz", "app-2026-12-20.log.gz"] {
            assert!(leads_to_log(name), "{name}");
        }
        for name in ["app.log", "app.2.log", "app-2026-12-20.log", "app.error.log", "é"] {
            assert!(!leads_to_log(name), "{name}");
        }
    }

    /// `files` are in the expected order, each with its age in seconds.
    fn check_order(files: &[(&str, u64)], ignored: &[&str]) {
        let folder = tempfile::tempdir().unwrap();
        let now = SystemTime::now();
        for (name, age) in files.iter().copied().chain(ignored.iter().map(|name| (*name, 0))) {
            File::create(folder.path().join(name)).unwrap().set_modified(now - Duration::from_secs(age)).unwrap();
        }
        let listed: Vec<_> = list_rotated(&folder.path().join("0.log"), &FolderCache::default())
            .into_iter()
            .map(|file| file.path)
            .collect();
        assert_eq!(listed, files.iter().map(|(name, _)| folder.path().join(name)).collect::<Vec<_>>());
    }

    #[test]
    fn rotated_files_are_listed_oldest_first() {
        check_order(&[("0.log.1", 9), ("0.log.2", 8)], &["0.log", "1.log"]);
        check_order(&[("0.log.10.gz", 5), ("0.log.9.gz", 5), ("0.log.1", 5)], &["0.log.1.gz"]);
        check_order(&[("0.log.20261226-101010.gz", 1), ("0.log.20261226-101020", 7)], &["0.log.20261226-101020.tmp"]);
    }
}
